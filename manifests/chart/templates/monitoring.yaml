{{- $values := .Values.monitoring }}
{{- if $values.serviceMonitor }}
{{- $managers := include "fivespot.managers" . | fromJsonArray }}
{{- range $manager := $managers }}
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
{{ include "fivespot.metadata" (dict "name" .name "namespace" $.Release.Namespace "labels" $values.labels) }}
spec:
  selector:
    matchLabels:
      {{- toYaml .labels | nindent 6 }}
  endpoints:
    - port: metrics
      path: /metrics
      interval: 30s
      honorLabels: true
      {{- if .secureMetrics }}
      scheme: https
      {{- with $values.tokenSecret }}
      authorization:
        credentials: {name: {{ quote . }}, key: token}
      {{- else }}
      bearerTokenFile: /var/run/secrets/kubernetes.io/serviceaccount/token
      {{- end }}
      tlsConfig:
        {{- with $.Values.metrics.certSecret }}
        {{- /* A certificate from before the Services of the fleet and the messages existed does not name them. */}}
        serverName: {{ or $manager.fleet $manager.messages | ternary (first $managers).service $manager.service }}.{{ $.Release.Namespace }}.svc
        ca:
          secret: {name: {{ quote . }}, key: ca.crt}
        {{- else }}
        insecureSkipVerify: true
        {{- end }}
      {{- end }}
{{- end }}
{{- end }}

{{- if $values.prometheusRule }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
{{ include "fivespot.metadata" (dict "name" (printf "%s-controller" .Values.namePrefix) "namespace" .Release.Namespace "labels" $values.labels) }}
spec:
  {{- (.Files.Get "files/monitoring/prometheus-rule.yaml" | fromYaml).spec | toYaml | nindent 2 }}
{{- end }}

{{- if $values.dashboard }}
{{- $labels := merge dict $values.labels (dict "grafana_dashboard" "1") }}
---
apiVersion: v1
kind: ConfigMap
{{ include "fivespot.metadata" (dict "name" (printf "%s-dashboard" .Values.namePrefix) "namespace" .Release.Namespace "labels" $labels) }}
data:
  fivespot.json: |
    {{- .Files.Get "files/monitoring/dashboard.json" | trim | nindent 4 }}
{{- end }}
