# Lets the user cluster-api configure the agent. Apply it to the workload cluster; see
# docs/operate/workload-clusters.md.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: 5spot-arm-reclaim, namespace: 5spot-system}
rules:
  - {apiGroups: [""], resources: [configmaps], verbs: [get, create, patch, delete]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: 5spot-arm-reclaim, namespace: 5spot-system}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: 5spot-arm-reclaim}
subjects: [{apiGroup: rbac.authorization.k8s.io, kind: User, name: cluster-api}]
