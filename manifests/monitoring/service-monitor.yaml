# Needs the Prometheus Operator; apply it on its own.
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: 5spot-controller
  namespace: 5spot-system
  labels:
    app.kubernetes.io/name: fivespot
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: fivespot
      app.kubernetes.io/component: controller
  endpoints:
    - port: metrics
      path: /metrics
      interval: 30s
      # The label `namespace` of a metric is that of a machine or schedule, not that of the manager.
      honorLabels: true
      scheme: https
      # Prometheus' own account, which needs the ClusterRole 5spot-metrics-reader.
      bearerTokenFile: /var/run/secrets/kubernetes.io/serviceaccount/token
      tlsConfig:
        # The certificate is self-signed unless the manager has --metrics-cert-dir.
        insecureSkipVerify: true
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: 5spot-fleet
  namespace: 5spot-system
  labels:
    app.kubernetes.io/name: fivespot
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: fivespot
      app.kubernetes.io/component: fleet
  endpoints:
    - port: metrics
      path: /metrics
      interval: 30s
      honorLabels: true
      scheme: https
      bearerTokenFile: /var/run/secrets/kubernetes.io/serviceaccount/token
      tlsConfig:
        insecureSkipVerify: true
