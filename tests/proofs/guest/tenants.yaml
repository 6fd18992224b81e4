# What the cluster runs on the guest. No drain evicts the Pods of a DaemonSet, so the guard has to stop them.
# A Pod that reads /orders/NAME passes each line to the guest's program `work`.
apiVersion: v1
kind: Secret
metadata: {name: credentials, namespace: $namespace}
stringData: {password: invented}
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: results}
spec:
  capacity: {storage: 1Gi}
  accessModes: [ReadWriteOnce]
  local: {path: /srv/results}
  nodeAffinity:
    required:
      nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: Exists}]}]
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: results
  namespace: $namespace
spec:
  accessModes: [ReadWriteOnce]
  resources: {requests: {storage: 1Gi}}
  volumeName: results
---
# A Guaranteed Pod with all the memory that the Node offers. The kernel would rather kill a process of the owner's.
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: training, namespace: $namespace}
spec:
  selector: {matchLabels: {app: training}}
  template:
    metadata: {labels: {app: training}}
    spec:
      tolerations: [{operator: Exists}]
      containers:
        - name: training
          image: $image
          command:
            - sh
            - -c
            - |
              busybox dd if=/dev/zero of=/scratch/batch bs=1M count=$scratch_mib
              busybox dd if=/dev/zero of=/dev/shm/batch bs=1M count=$shm_mib
              [ -e /orders/training ] || { echo trained >/results/model; busybox sync; busybox mkfifo /orders/training; }
              while :; do if read -r order </orders/training; then work $$order & fi; done
          resources: {limits: {cpu: 900m, memory: $allocatable}}
          volumeMounts:
            - {name: work, mountPath: /bin/work}
            - {name: orders, mountPath: /orders}
            - {name: scratch, mountPath: /scratch}
            - {name: credentials, mountPath: /credentials}
            - {name: results, mountPath: /results}
      volumes:
        - {name: work, hostPath: {path: /usr/local/bin/work}}
        - {name: orders, hostPath: {path: /srv/orders}}
        - {name: scratch, emptyDir: {medium: Memory}}
        - {name: credentials, secret: {secretName: credentials}}
        - {name: results, persistentVolumeClaim: {claimName: results}}
---
# A Pod without limits.
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: greedy, namespace: $namespace}
spec:
  selector: {matchLabels: {app: greedy}}
  template:
    metadata: {labels: {app: greedy}}
    spec:
      tolerations: [{operator: Exists}]
      containers:
        - name: greedy
          image: $image
          command:
            - sh
            - -c
            - |
              busybox mkfifo /orders/greedy
              while :; do if read -r order </orders/greedy; then work $$order & fi; done
          volumeMounts:
            - {name: work, mountPath: /bin/work}
            - {name: orders, mountPath: /orders}
      volumes:
        - {name: work, hostPath: {path: /usr/local/bin/work}}
        - {name: orders, hostPath: {path: /srv/orders}}
---
# As storage drivers do, it moves a child out of the Pods' cgroup into a scope of its own. The child ignores SIGTERM.
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: driver, namespace: $namespace}
spec:
  selector: {matchLabels: {app: driver}}
  template:
    metadata: {labels: {app: driver}}
    spec:
      tolerations: [{operator: Exists}]
      hostPID: true
      hostNetwork: true
      containers:
        - name: driver
          image: $image
          command:
            - sh
            - -c
            - |
              busybox chroot /host /usr/bin/systemd-run --scope --unit=pod-child \
                /bin/sh -c 'trap "" TERM; exec /bin/sleep 7200' &
              exec sleep 7200
          env: [{name: SYSTEMD_IGNORE_CHROOT, value: "1"}]
          volumeMounts: [{name: host, mountPath: /host, mountPropagation: HostToContainer}]
      volumes: [{name: host, hostPath: {path: /}}]
