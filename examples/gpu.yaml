# Two guarded servers for the demo. Apply it after docs/guides/tutorial.md, whose schedule it follows.
apiVersion: 5spot.finos.org/v1alpha1
kind: ScheduledMachineSet
metadata: {name: gpu}
spec:
  template:
    spec:
      clusterName: prod
      schedule: {apiVersion: spotschedules.5spot.finos.org/v1alpha1, kind: TimeBasedSpotSchedule, name: nights}
      handback: {deadline: 0s, enforceOnHost: true}  # back at 07:00, even if all else is down
      owners: {users: [robotics@example.com]}
      nodeTaints: [{key: example.com/lent, effect: NoSchedule}]  # only Pods that tolerate it run there
      bootstrapSpec:
        apiVersion: bootstrap.cluster.x-k8s.io/v1beta2
        kind: KubeadmConfig
        spec:
          joinConfiguration:
            nodeRegistration:
              criSocket: unix:///run/containerd/containerd.sock
              kubeletExtraArgs:
                - {name: fail-swap-on, value: "false"}
      infrastructureSpec:
        apiVersion: infrastructure.cluster.x-k8s.io/v1beta2
        kind: RemoteMachine
        spec:
          user: admin
          useSudo: true
          sshKeyRef: {name: gpu-ssh}
  hosts:
    - {name: gpu-1, hostID: SN-4711, infrastructure: {address: 192.0.2.41}}
    - {name: gpu-2, hostID: SN-4712, infrastructure: {address: 192.0.2.42}}
