# A Job that prints "hello" on a lent server of the guide, and stays for an hour.
apiVersion: batch/v1
kind: Job
metadata: {name: hello}
spec:
  podFailurePolicy:  # an eviction does not count as a failure
    rules:
      - {action: Ignore, onPodConditions: [{type: DisruptionTarget, status: "True"}]}
      - {action: Ignore, onPodConditions: [{type: TerminatedByKueue, status: "True"}]}
  template:
    spec:
      nodeSelector: {node.cluster.x-k8s.io/pool: lab}  # asks for a lent node
      tolerations: [{key: example.com/lent, operator: Exists}]  # lets it run there
      restartPolicy: Never
      containers:
        - name: hello
          image: busybox:1.37
          command: [sh, -c, "trap 'exit 1' TERM; echo hello; sleep 3600 & wait"]
