-- Argo CD health check of a ScheduledMachine, a set of them or a ScheduledCapacity. What is down by schedule is healthy.
local status = obj.status or {}
local conditions = {}
for _, condition in ipairs(status.conditions or {}) do
  conditions[condition.type] = condition
end

local function holds(name)
  return conditions[name] ~= nil and conditions[name].status == "True"
end

local ready, launchable = conditions.Ready, conditions.Launchable or {}
if ready == nil or status.observedGeneration ~= obj.metadata.generation then
  return { status = "Progressing", message = "Waiting for the controller" }
end
if status.phase == "Error" or holds("Stalled") or ready.reason == "HostsInTrouble" then
  return { status = "Degraded", message = status.message }
end
if holds("Late") then
  return { status = "Degraded", message = conditions.Late.message }
end
if launchable.status == "False" and launchable.reason ~= "UnknownFields" then
  return { status = "Degraded", message = launchable.message }
end
for _, name in ipairs({ "ChildClusterReachable", "NodeTainted", "KataConfigured", "ReclaimArmed" }) do
  if conditions[name] ~= nil and conditions[name].status == "False" then
    return { status = "Degraded", message = conditions[name].message }
  end
end
if (conditions.MachineReady or {}).status == "Unknown" or ready.reason == "TargetUnreachable" then
  return { status = "Degraded", message = status.message }
end
if holds("Paused") or ready.reason == "HostsPaused" or ready.reason == "Stopped" then
  return { status = "Suspended", message = (conditions.Paused or ready).message }
end
-- A schedule that is merely missing may be created later in the same sync.
if ready.reason == "ProviderNotReady" or ready.reason == "ProviderUnreadable" then
  return { status = "Degraded", message = ready.message }
end
-- A grace period may last for hours, and must not hold up a sync.
if holds("Ready") and not holds("Reconciling") or ready.reason == "GracePeriodActive" then
  return { status = "Healthy", message = ready.message }
end
return { status = "Progressing", message = ready.message }
