# The controller of ScheduledMachineSets. It writes ScheduledMachines, and has no right on any kind of Cluster API.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: 5spot-scheduledmachineset-controller
  labels:
    app.kubernetes.io/name: fivespot
rules:
  - apiGroups: [5spot.finos.org]
    resources: [scheduledmachinesets]
    verbs: [list, watch, patch]
  - apiGroups: [5spot.finos.org]
    resources: [scheduledmachinesets/status]
    verbs: [patch]
  - apiGroups: [5spot.finos.org]
    resources: [scheduledmachines]
    verbs: [get, list, watch, create, patch, delete]
  # No server serves this. The admission policy takes it for the right to create Machines, so grant it to nobody else.
  - apiGroups: [sets.5spot.finos.org]
    resources: [members]
    verbs: [create]
  # Whether the admission policies are in force.
  - apiGroups: [admissionregistration.k8s.io]
    resources: [validatingadmissionpolicies, validatingadmissionpolicybindings]
    resourceNames: [scheduledmachineset-validation, scheduledmachineset-controller]
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: 5spot-scheduledmachineset-controller
  labels:
    app.kubernetes.io/name: fivespot
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: 5spot-scheduledmachineset-controller
subjects:
  - kind: ServiceAccount
    name: 5spot-fleet
    namespace: 5spot-system
