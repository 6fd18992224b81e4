# The controller of ScheduledCapacities, in the Deployment 5spot-fleet. It deletes nothing, and has no right on Machines
# or Secrets. For other targets, bind a role with the same verbs to the account, or use the chart's `fleet` values.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: 5spot-scheduledcapacity-controller
  labels:
    app.kubernetes.io/name: fivespot
rules:
  # ScheduledMachines are read for spec.nodeName.
  - apiGroups: [5spot.finos.org]
    resources: [scheduledcapacities, scheduledmachines]
    verbs: [list, watch]
  - apiGroups: [5spot.finos.org]
    resources: [scheduledcapacities/status]
    verbs: [patch]
  # The admission policy limits the patch to the autoscaler's annotations.
  - apiGroups: [cluster.x-k8s.io]
    resources: [machinedeployments, machinedeployments/scale, machinepools, machinepools/scale]
    verbs: [get, patch]
  - apiGroups: [banlieue.io]
    resources: [virtualmachinepools]
    verbs: [get, create, patch]
  - apiGroups: [spotschedules.5spot.finos.org]
    resources: ["*"]
    verbs: [list, watch]
  - apiGroups: [admissionregistration.k8s.io]
    resources: [validatingadmissionpolicies, validatingadmissionpolicybindings]
    resourceNames: [scheduledcapacity-validation, scheduledcapacity-controller]
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: 5spot-scheduledcapacity-controller
  labels:
    app.kubernetes.io/name: fivespot
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: 5spot-scheduledcapacity-controller
subjects:
  - kind: ServiceAccount
    name: 5spot-fleet
    namespace: 5spot-system
