# An EC2 instance for the working day: Cluster API 1.11 and its AWS provider 2.11, or newer.
# It needs a Cluster "prod" on AWS that runs the cloud controller manager, and the instance profile below.
# The instance is terminated, not stopped. Keep data on PersistentVolumes, and pin the machine to their zone with
# machineTemplate.failureDomain.
apiVersion: spotschedules.5spot.finos.org/v1alpha1
kind: TimeBasedSpotSchedule
metadata:
  name: cloud-days
spec:
  timezone: America/New_York
  windows:
    - days: [mon-fri]
      start: "08:00"
      end: "18:00"
  # Each opening needs capacity and quota again. Open early, or set capacityReservationId in the AWSMachine.
  leadTime: 10m
---
apiVersion: 5spot.finos.org/v1beta1
kind: ScheduledMachine
metadata:
  name: cloud-1
spec:
  clusterName: prod
  schedule:
    apiVersion: spotschedules.5spot.finos.org/v1alpha1
    kind: TimeBasedSpotSchedule
    name: cloud-days
  gracefulShutdownTimeout: 5m
  nodeDrainTimeout: 10m
  machineTemplate:
    # Also selects the AMI, unless ami.id names one. Set that: otherwise the image is looked up at each opening, and
    # public images of old versions are deleted.
    version: v1.34.4
  bootstrapSpec:
    apiVersion: bootstrap.cluster.x-k8s.io/v1beta2
    kind: KubeadmConfig
    spec:
      joinConfiguration:
        nodeRegistration:
          # cloud-init fills this in on the instance. Keep this name and the argument below, because Cluster API cannot
          # find or drain a Node without a provider ID.
          name: "{{ ds.meta_data.local_hostname }}"
          kubeletExtraArgs:
            - name: cloud-provider
              value: external
  infrastructureSpec:
    apiVersion: infrastructure.cluster.x-k8s.io/v1beta2
    kind: AWSMachine
    spec:
      instanceType: m6i.xlarge
      # clusterawsadm creates this profile.
      iamInstanceProfile: nodes.cluster-api-provider-aws.sigs.k8s.io
      rootVolume:
        size: 50
