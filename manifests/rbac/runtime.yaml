# What every reconciler needs, whichever kinds it serves.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: 5spot-runtime
  labels:
    app.kubernetes.io/name: fivespot
rules:
  # Which kinds are installed, in which versions.
  - apiGroups: [apiextensions.k8s.io]
    resources: [customresourcedefinitions]
    verbs: [get, list, watch]
  - apiGroups: [events.k8s.io]
    resources: [events]
    verbs: [create, patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: 5spot-runtime
  labels:
    app.kubernetes.io/name: fivespot
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: 5spot-runtime
subjects:
  - kind: ServiceAccount
    name: 5spot-controller
    namespace: 5spot-system
  - kind: ServiceAccount
    name: 5spot-fleet
    namespace: 5spot-system
