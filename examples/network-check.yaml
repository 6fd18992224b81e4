# Shows which lent servers reach the Pods of other nodes. Step 6 of docs/guides/lend-a-server.md has the commands.
# This Pod runs on a permanent node. On a lent one, that server would reach it without the network.
apiVersion: v1
kind: Pod
metadata: {name: network-peer}
spec:
  affinity:
    nodeAffinity:
      requiredDuringSchedulingIgnoredDuringExecution:
        nodeSelectorTerms: [{matchExpressions: [{key: node.cluster.x-k8s.io/pool, operator: NotIn, values: [lab]}]}]
  tolerations: [{key: node-role.kubernetes.io/control-plane, operator: Exists}]
  terminationGracePeriodSeconds: 1
  automountServiceAccountToken: false
  containers:
    - name: peer
      image: busybox:1.37
      command: [busybox, httpd, -f, -p, "8080", -h, /bin]
---
# Each of these Pods is Ready while it reaches the address in PEER. A Service would prove less, because a firewall
# can admit connections to Services and still drop those to Pods.
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: network-check}
spec:
  selector: {matchLabels: {app: network-check}}
  updateStrategy: {rollingUpdate: {maxUnavailable: 100%}}
  template:
    metadata: {labels: {app: network-check}}
    spec:
      nodeSelector: {node.cluster.x-k8s.io/pool: lab}
      tolerations: [{key: example.com/lent, operator: Exists}]
      terminationGracePeriodSeconds: 1
      automountServiceAccountToken: false
      containers:
        - name: check
          image: busybox:1.37
          command: [sleep, "86400"]
          readinessProbe:
            exec: {command: [sh, -c, 'nc -w 2 "$PEER" 8080 </dev/null']}
            periodSeconds: 3
            timeoutSeconds: 5
