# Lets the user cluster-api read the source of spec.kata. Apply it to the workload cluster; see
# docs/operate/workload-clusters.md.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: 5spot-read-kata, namespace: 5spot-system}
rules:
  - {apiGroups: [""], resources: [configmaps], resourceNames: [kata-settings], verbs: [list, watch]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: 5spot-read-kata, namespace: 5spot-system}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: 5spot-read-kata}
subjects: [{apiGroup: rbac.authorization.k8s.io, kind: User, name: cluster-api}]
