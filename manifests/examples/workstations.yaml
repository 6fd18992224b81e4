# Workstations join a kubeadm cluster on weekday nights, and are back at 07:00.
# docs/guides/workstations.md explains this file. It needs a Cluster "prod" and the Secret "lab-ssh".
apiVersion: spotschedules.5spot.finos.org/v1alpha1
kind: TimeBasedSpotSchedule
metadata: {name: nights}
spec:
  timezone: Europe/Berlin  # EDIT
  windows:
    - {days: [mon-fri], start: "19:00", end: "07:00"}
---
apiVersion: 5spot.finos.org/v1alpha1
kind: ScheduledMachineSet
metadata: {name: lab}
spec:
  template:
    spec:
      clusterName: prod
      schedule: {apiVersion: spotschedules.5spot.finos.org/v1alpha1, kind: TimeBasedSpotSchedule, name: nights}
      handback:
        # The server is back when the schedule closes, even if the schedule breaks during the night.
        deadline: 0s
        # The guard on the server stops the jobs on time even if the cluster is down, and confirms that.
        enforceOnHost: true
        # A label of the Node tells Jobs how many minutes are left.
        announce: true
      # When you take a server back by hand, its drain begins at once, and not after five minutes.
      gracefulShutdownTimeout: 0s
      # Without a taint, any production Pod could land on somebody's desk.
      nodeTaints: [{key: example.com/lent, effect: NoSchedule}]
      # Jobs select the lent Nodes by this label.
      machineTemplate:
        labels: {node.cluster.x-k8s.io/pool: lab}
      bootstrapSpec:
        apiVersion: bootstrap.cluster.x-k8s.io/v1beta2
        kind: KubeadmConfig
        spec:
          joinConfiguration:
            nodeRegistration:
              # kubeadm does not choose if the owner has a second container runtime.
              criSocket: unix:///run/containerd/containerd.sock
              kubeletExtraArgs:
                # Swap can stay on. With cgroup v2, Pods do not use it.
                - {name: fail-swap-on, value: "false"}
                # By default, the kubelet takes no Pods once a disk is 85% full. This flag replaces all its defaults.
                # EDIT both 20Gi: the disk space that an owner must still have free in the morning, plus a few GiB.
                - name: eviction-hard
                  value: nodefs.available<20Gi,imagefs.available<20Gi,nodefs.inodesFree<5%,imagefs.inodesFree<5%,memory.available<100Mi
                # A disk that is over 85% full keeps its unused images.
                - {name: image-gc-high-threshold, value: "100"}
                # Kubernetes still evicts Pods from a failed permanent node when most workstations are off.
                - {name: node-labels, value: node.kubernetes.io/exclude-disruption=true}
      infrastructureSpec:
        apiVersion: infrastructure.cluster.x-k8s.io/v1beta2
        kind: RemoteMachine
        spec:
          user: lending
          useSudo: true
          sshKeyRef: {name: lab-ssh}
  hosts:
    - {name: lab-1, hostID: SN-4711, labels: {workstation-login: ana}, infrastructure: {address: 192.0.2.41}}  # EDIT
