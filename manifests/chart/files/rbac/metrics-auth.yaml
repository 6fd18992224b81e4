# For --metrics-secure: the manager asks the API server who is reading /metrics, and whether they may.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: 5spot-metrics-auth
  labels:
    app.kubernetes.io/name: fivespot
rules:
  - apiGroups: [authentication.k8s.io]
    resources: [tokenreviews]
    verbs: [create]
  - apiGroups: [authorization.k8s.io]
    resources: [subjectaccessreviews]
    verbs: [create]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: 5spot-metrics-auth
  labels:
    app.kubernetes.io/name: fivespot
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: 5spot-metrics-auth
subjects:
  - kind: ServiceAccount
    name: 5spot-controller
    namespace: 5spot-system
  - kind: ServiceAccount
    name: 5spot-fleet
    namespace: 5spot-system
