-- Argo CD health check of a ScheduledMachine, a set of them or a ScheduledCapacity. What is down by schedule is healthy.
local status = obj.status or {}
local conditions = {}
for _, condition in ipairs(status.conditions or {}) do
  conditions[condition.type] = condition
end

local function holds(name)
  return conditions[name] ~= nil and conditions[name].status == "True"
end

local ready = conditions.Ready
if ready == nil or status.observedGeneration ~= obj.metadata.generation then
  return { status = "Progressing", message = "Waiting for the controller" }
end
if status.phase == "Error" or holds("Stalled") then
  return { status = "Degraded", message = status.message }
end
-- A schedule that is merely missing may be created later in the same sync.
if ready.reason == "ProviderNotReady" or ready.reason == "ProviderUnreadable" then
  return { status = "Degraded", message = ready.message }
end
if ready.reason == "HostsInTrouble" and (status.late or 0) + (status.notLaunchable or 0) > 0 then
  return { status = "Degraded", message = status.message }
end
if holds("Paused") then
  return { status = "Suspended", message = conditions.Paused.message }
end
-- A grace period may last for hours, and must not hold up a sync.
if holds("Ready") or ready.reason == "GracePeriodActive" then
  return { status = "Healthy", message = ready.message }
end
return { status = "Progressing", message = ready.message }
