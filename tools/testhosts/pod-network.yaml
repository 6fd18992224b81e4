# kube-proxy and Flannel, with the host's programs in place of their images. pod_network.py fills in the variables.
# No container is privileged, so none can change a setting of the machine.
- apiVersion: discovery.k8s.io/v1
  kind: EndpointSlice
  metadata: {name: api-server, namespace: default, labels: {kubernetes.io/service-name: kubernetes}}
  addressType: IPv4
  endpoints: [{addresses: [$router]}]
  ports: [{name: https, port: $router_port}]

- apiVersion: v1
  kind: ServiceAccount
  metadata: {name: pod-network, namespace: kube-system}

- apiVersion: rbac.authorization.k8s.io/v1
  kind: ClusterRoleBinding
  metadata: {name: pod-network}
  roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: cluster-admin}
  subjects: [{kind: ServiceAccount, name: pod-network, namespace: kube-system}]

- apiVersion: v1
  kind: ConfigMap
  metadata: {name: flannel, namespace: kube-system}
  data:
    flannel: $cni_program
    net-conf.json: '{"Network": "$pod_network", "EnableNFTables": $nftables, "Backend": {"Type": "vxlan"}}'
    10-flannel.conflist: |
      {
        "name": "cbr0",
        "cniVersion": "0.3.1",
        "plugins": [{"type": "flannel"}, {"type": "portmap", "capabilities": {"portMappings": true}}]
      }

- apiVersion: apps/v1
  kind: DaemonSet
  metadata: {name: kube-proxy, namespace: kube-system}
  spec:
    selector: {matchLabels: {app: kube-proxy}}
    template:
      metadata: {labels: {app: kube-proxy}}
      spec: &pod
        hostNetwork: true
        serviceAccountName: pod-network
        priorityClassName: system-node-critical
        tolerations: [{operator: Exists}]
        volumes:
          - {name: usr, hostPath: {path: /usr}}
          - {name: lib, hostPath: {path: /lib}}
          - {name: lib64, hostPath: {path: /lib64, type: DirectoryOrCreate}}
          - {name: opt, hostPath: {path: /opt}}
          - {name: alternatives, hostPath: {path: /etc/alternatives, type: DirectoryOrCreate}}
          - {name: lock, hostPath: {path: /run/xtables.lock, type: FileOrCreate}}
          - {name: settings, hostPath: {path: /proc/sys/net/ipv4/conf}}
          - {name: cni, hostPath: {path: /etc/cni/net.d}}
          - {name: subnet, hostPath: {path: /run/flannel, type: DirectoryOrCreate}}
          - {name: config, configMap: {name: flannel, defaultMode: 0755}}
        containers:
          - &container
            name: kube-proxy
            image: $image
            command:
              - sh
              - -ec
              - |
                # A privileged kube-proxy sets this itself.
                [ $mode != iptables ] || echo 1 >/settings/all/route_localnet
                export KUBERNETES_SERVICE_HOST=127.0.0.1 KUBERNETES_SERVICE_PORT=$loopback_port
                exec kube-proxy --proxy-mode=$mode --cluster-cidr=$pod_network --oom-score-adj=0 \
                  --conntrack-max-per-core=0 --conntrack-tcp-timeout-established=0 --conntrack-tcp-timeout-close-wait=0
            env:
              - {name: PATH, value: "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/bin"}
              - {name: LD_LIBRARY_PATH, value: /opt/programs/lib}
              - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
              - {name: POD_NAMESPACE, value: kube-system}
            securityContext: {capabilities: {add: [NET_ADMIN, NET_RAW]}}
            volumeMounts:
              - {name: usr, mountPath: /usr, readOnly: true}
              - {name: lib, mountPath: /lib, readOnly: true}
              - {name: lib64, mountPath: /lib64, readOnly: true}
              - {name: opt, mountPath: /opt}
              - {name: alternatives, mountPath: /etc/alternatives, readOnly: true}
              - {name: lock, mountPath: /run/xtables.lock}
              - {name: settings, mountPath: /settings}
              - {name: cni, mountPath: /etc/cni/net.d}
              - {name: subnet, mountPath: /run/flannel}
              - {name: config, mountPath: /etc/kube-flannel}

- apiVersion: apps/v1
  kind: DaemonSet
  metadata: {name: flannel, namespace: kube-system}
  spec:
    selector: {matchLabels: {app: flannel}}
    template:
      metadata: {labels: {app: flannel}}
      spec:
        <<: *pod
        # Flannel's own manifest has two as well. Other Pods start while they run.
        initContainers:
          - {<<: *container, name: program, command: [cp, -f, /etc/kube-flannel/flannel, /opt/cni/bin]}
          - {<<: *container, name: config, command: [cp, -f, /etc/kube-flannel/10-flannel.conflist, /etc/cni/net.d]}
        containers:
          - {<<: *container, name: flanneld, command: [flanneld, --ip-masq, --kube-subnet-mgr]}
