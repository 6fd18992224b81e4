# A bare-metal server that is installed anew for each weekend: Cluster API 1.11 and its Metal3 provider 1.13, or newer.
# It needs a Cluster "prod" and, in the same namespace, an available BareMetalHost with the label below.
# METAL3 OVERWRITES THE HOST'S ROOT DISK AT EACH OPENING. Lend only hosts that their owner reinstalls anyway.
apiVersion: spotschedules.5spot.finos.org/v1alpha1
kind: TimeBasedSpotSchedule
metadata:
  name: rack-weekends
spec:
  timezone: Europe/Berlin
  windows:
    - days: [sat-sun]
      start: "00:00"
      end: "24:00"
  # Time to boot the host and write the image. Deprovisioning boots it too, and by default then powers it off. Measure
  # both, and with a deadline, allow for the second in handback.reserve.
  leadTime: 30m
---
apiVersion: 5spot.finos.org/v1beta1
kind: ScheduledMachine
metadata:
  name: rack-1
spec:
  clusterName: prod
  schedule:
    apiVersion: spotschedules.5spot.finos.org/v1alpha1
    kind: TimeBasedSpotSchedule
    name: rack-weekends
  gracefulShutdownTimeout: 0s
  nodeDrainTimeout: 15m
  nodeTaints:
    - key: example.com/lent
      effect: NoSchedule
  machineTemplate:
    # The version of kubeadm and the kubelet in the image.
    version: v1.34.4
  bootstrapSpec:
    apiVersion: bootstrap.cluster.x-k8s.io/v1beta2
    kind: KubeadmConfig
    spec:
      joinConfiguration:
        nodeRegistration:
          # cloud-init fills these in on the host. Keep the label, because the provider finds the Node by it.
          name: "{{ ds.meta_data.name }}"
          kubeletExtraArgs:
            - name: node-labels
              value: "metal3.io/uuid={{ ds.meta_data.uuid }}"
  infrastructureSpec:
    apiVersion: infrastructure.cluster.x-k8s.io/v1beta2
    kind: Metal3Machine
    spec:
      # The host gets its address by DHCP. For a static one, name a Metal3DataTemplate in dataTemplate.
      # Without a selector, Metal3 takes any available BareMetalHost of the namespace. Two ScheduledMachines that select
      # one host need the same spec.hostID.
      hostSelector:
        matchLabels:
          example.com/host: rack-1
      image:
        url: https://images.example.com/node-v1.34.4.raw
        checksum: https://images.example.com/node-v1.34.4.raw.sha256sum
        checksumType: sha256
        diskFormat: raw
      # This removes partition tables, not data. Encrypt the disk if the owner must not read what Pods left.
      automatedCleaningMode: metadata
