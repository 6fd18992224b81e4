# Adds fivespot's health checks to the ConfigMap argocd-cm. See docs/operate/gitops.md.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
configMapGenerator:
  - name: argocd-cm
    behavior: merge
    files:
      - resource.customizations.health.5spot.finos.org_ScheduledMachine=scheduledmachine.lua
      - resource.customizations.health.5spot.finos.org_ScheduledMachineSet=scheduledmachine.lua
      - resource.customizations.health.5spot.finos.org_ScheduledCapacity=scheduledmachine.lua
      - resource.customizations.health.spotschedules.5spot.finos.org_CapitalMarketsSchedule=schedule.lua
      - resource.customizations.health.spotschedules.5spot.finos.org_ChangeFreezeSchedule=schedule.lua
      - resource.customizations.health.spotschedules.5spot.finos.org_CompositeSchedule=schedule.lua
      - resource.customizations.health.spotschedules.5spot.finos.org_ManualSchedule=schedule.lua
      - resource.customizations.health.spotschedules.5spot.finos.org_MirroredSchedule=schedule.lua
      - resource.customizations.health.spotschedules.5spot.finos.org_PrometheusSchedule=schedule.lua
      - resource.customizations.health.spotschedules.5spot.finos.org_TimeBasedSpotSchedule=schedule.lua
