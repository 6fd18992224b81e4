# The objects that `kubeadm init` would have left for `kubeadm join`. HostCluster fills in the variables.
apiVersion: v1
kind: ConfigMap
metadata: {name: cluster-info, namespace: kube-public}
data:
  kubeconfig: |
    apiVersion: v1
    kind: Config
    clusters:
      - name: ""
        cluster: {server: "$url", certificate-authority-data: $authority}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: kubeadm-config, namespace: kube-system}
data:
  ClusterConfiguration: |
    apiVersion: kubeadm.k8s.io/v1beta4
    kind: ClusterConfiguration
    kubernetesVersion: v$version
---
apiVersion: v1
kind: ConfigMap
metadata: {name: kubelet-config, namespace: kube-system}
data:
  kubelet: |
    apiVersion: kubelet.config.k8s.io/v1beta1
    kind: KubeletConfiguration
    # Leave the machine's cgroups, kernel settings and disks alone.
    protectKernelDefaults: true
    cgroupDriver: cgroupfs
    cgroupsPerQOS: false
    enforceNodeAllocatable: [none]
    failSwapOn: false
    oomScoreAdj: 0
    localStorageCapacityIsolation: false
    resolvConf: ""
    # Keep the one image, and evict nothing because of the machine's load.
    imageGCHighThresholdPercent: 100
    evictionHard: {memory.available: "0%"}
    # The API server has no client certificate. The port is in the host's network, which only its tunnel reaches.
    authentication: {anonymous: {enabled: true}}
    authorization: {mode: AlwaysAllow}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: cluster-info}
rules:
  - {apiGroups: [""], resources: [configmaps], resourceNames: [cluster-info], verbs: [get]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: cluster-info, namespace: kube-public}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: cluster-info}
subjects: [{kind: User, name: "system:anonymous"}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: join}
rules:
  - {apiGroups: [""], resources: [configmaps], resourceNames: [kubeadm-config, kubelet-config], verbs: [get]}
  - {apiGroups: [""], resources: [nodes], verbs: [get]}
  - {apiGroups: [certificates.k8s.io], resources: [certificatesigningrequests], verbs: [create, get, list, watch]}
  - {apiGroups: [certificates.k8s.io], resources: [certificatesigningrequests/nodeclient], verbs: [create]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: join}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: join}
subjects: [{kind: Group, name: "system:bootstrappers:kubeadm:default-node-token"}]
---
# k0smotron's account, for `connect` and `doctor` to find. As after `clusterctl init`, it may read no control plane.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: k0smotron, labels: {cluster.x-k8s.io/provider: infrastructure-k0sproject-k0smotron}}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: "system:discovery"}
subjects: [{kind: ServiceAccount, namespace: k0smotron, name: k0smotron-controller-manager-infrastructure}]
