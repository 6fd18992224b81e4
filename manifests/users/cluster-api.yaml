# The rights of the user cluster-api, whose certificate `fivespot connect` stores for Cluster API, its kubeadm provider and
# k0smotron. Apply this to the cluster that the servers join. `fivespot connect NAME --only user` prints it.
# To revoke the user, delete it, and the bindings of any Roles that you added.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: 5spot-cluster-api
rules:
  # Each of the three probes its connection. The first two also look for their own Pod, and do not connect if they may not.
  - {nonResourceURLs: [/], verbs: [get]}
  - {apiGroups: [""], resources: [pods], verbs: [get]}
  # k0smotron sets the provider ID. Cluster API labels, cordons and deletes the Node.
  - {apiGroups: [""], resources: [nodes], verbs: [get, list, watch, patch, update, delete]}
  # The drain, and the wait for volumes to be detached.
  - {apiGroups: [""], resources: [namespaces], verbs: [list, watch]}
  - {apiGroups: [""], resources: [pods, persistentvolumes], verbs: [list]}
  - {apiGroups: [""], resources: [pods/eviction], verbs: [create]}
  - {apiGroups: [apps], resources: [daemonsets], verbs: [get]}
  - {apiGroups: [storage.k8s.io], resources: [volumeattachments], verbs: [list]}
  # `fivespot connect` identifies the cluster, and reads its address and CA.
  - {apiGroups: [""], resources: [namespaces], resourceNames: [kube-system], verbs: [get]}
  - {apiGroups: [""], resources: [configmaps], resourceNames: [cluster-info], verbs: [get]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: 5spot-cluster-api
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: 5spot-cluster-api}
subjects: [{apiGroup: rbac.authorization.k8s.io, kind: User, name: cluster-api}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: 5spot-cluster-api
  namespace: kube-system
rules:
  # Join tokens. Their names are random, so RBAC cannot keep this rule from the other Secrets of the namespace.
  - {apiGroups: [""], resources: [secrets], verbs: [create, get, update]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: 5spot-cluster-api
  namespace: kube-system
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: 5spot-cluster-api}
subjects: [{apiGroup: rbac.authorization.k8s.io, kind: User, name: cluster-api}]
