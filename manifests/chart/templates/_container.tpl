{{/* The arguments of a manager. Takes a list: .Values, the manager. */}}
{{- define "fivespot.args" -}}
{{- $values := first . }}
{{- $manager := last . }}
{{- $fleet := $values.fleet | default dict -}}
- manager
- --enable-leader-election
{{- if ne ($values.client | default "fivespot") "fivespot" }}
- --client={{ $values.client }}
{{- end }}
{{- if ne $manager.lease "5spot-leader" }}
- --lease-name={{ $manager.lease }}
{{- end }}
{{- if eq $values.layout "provider" }}
- --provider={{ $values.provider.object }}
{{- else if or (eq $values.layout "split") $values.providers $manager.fleet $manager.messages }}
- --controllers={{ join "," $manager.controllers }}
{{- end }}
{{- with $manager.namespaces }}
- --namespaces={{ join "," . }}
{{- end }}
{{- if and (or $manager.machines $manager.fleet) $values.admissionPolicies.required }}
- --require-admission-policy
{{- end }}
{{- with and $manager.fleet $fleet.capacityGroups }}
- --capacity-groups={{ prepend . "banlieue.io" | uniq | join "," }}
{{- end }}
{{- with and $manager.fleet $values.limits.readyTimeout }}
- --ready-timeout={{ . }}
{{- end }}
{{- if $manager.machines }}
{{- range $name, $limit := $values.limits }}
{{- if $limit }}
- --{{ kebabcase $name }}={{ kindIs "string" $limit | ternary $limit (int64 $limit) }}
{{- end }}
{{- end }}
{{- end }}
{{- include "fivespot.workloadArgs" . }}
{{- if $manager.exchangeData }}
- --exchange-data=/etc/fivespot/exchange-data/exchanges.json
{{- end }}
{{- with $manager.calendarNamespaces }}
- --calendar-namespaces={{ join "," . }}
{{- end }}
{{- range $name, $endpoint := $manager.prometheus }}
- {{ printf "--prometheus=%s=%s" $name .url | quote }}
{{- if .credentialsSecret }}
- --prometheus-credentials={{ $name }}=/etc/fivespot/prometheus-{{ $name }}
{{- end }}
{{- with .namespaces }}
- --prometheus-namespaces={{ $name }}={{ join "," . }}
{{- end }}
{{- range $key, $value := .headers }}
- {{ printf "--prometheus-header=%s=%s=%s" $name $key $value | quote }}
{{- end }}
{{- range $key, $given := .parameters }}
{{- range kindIs "slice" $given | ternary $given (list $given) }}
- {{ printf "--prometheus-parameter=%s=%s=%s" $name $key . | quote }}
{{- end }}
{{- end }}
{{- end }}
{{- with and $manager.prometheus $values.prometheus.maxQueriesPerNamespace }}
- --max-queries-per-namespace={{ int64 . }}
{{- end }}
{{- if $manager.secureMetrics }}
- --metrics-secure
{{- end }}
{{- if $values.metrics.certSecret }}
- --metrics-cert-dir=/etc/fivespot/metrics-tls
{{- end }}
{{- if $manager.ui }}
- --ui
- --ui-port={{ $values.ui.port }}
{{- if $values.ui.actions }}
- --ui-actions
{{- end }}
{{- if $values.ui.certSecret }}
- --ui-cert-dir=/etc/fivespot/ui-tls
{{- end }}
{{- end }}
{{- if $manager.messages }}
- --message-destinations=/etc/fivespot/messages
- --message-state={{ $manager.name }}
{{- with $values.messages.timezone }}
- --message-timezone={{ . }}
{{- end }}
{{- with $values.messages.ownerDomains }}
- --owner-domains={{ join "," . }}
{{- end }}
{{- end }}
{{- with and (or $manager.ui $manager.messages) $values.contact }}
- {{ printf "--contact=%s" . | quote }}
{{- end }}
{{- /* extraArgs may choose controllers or a Lease, so the fleet has its own. A dry run holds for the whole release. */}}
{{- if and $manager.fleet (has "--dry-run" ($values.extraArgs | default list)) }}
- --dry-run
{{- end }}
{{- range $manager.fleet | ternary $fleet.extraArgs ($manager.messages | ternary list $values.extraArgs) }}
- {{ quote . }}
{{- end }}
{{- end }}

{{/* The environment of a manager. Takes .Values. */}}
{{- define "fivespot.env" -}}
- name: POD_NAME
  valueFrom:
    fieldRef:
      fieldPath: metadata.name
- name: POD_NAMESPACE
  valueFrom:
    fieldRef:
      fieldPath: metadata.namespace
{{- $env := .extraEnv | default list }}
{{- with .proxy.http }}
  {{- $env = append $env (dict "name" "HTTP_PROXY" "value" .) }}
{{- end }}
{{- with .proxy.https }}
  {{- $env = append $env (dict "name" "HTTPS_PROXY" "value" .) }}
{{- end }}
{{- $names := list }}
{{- range $env }}
  {{- $names = append $names (upper .name) }}
{{- end }}
{{- if and (or (has "HTTP_PROXY" $names) (has "HTTPS_PROXY" $names)) (not (has "NO_PROXY" $names)) }}
- name: NO_PROXY
  value: {{ prepend .proxy.noProxy "$(KUBERNETES_SERVICE_HOST)" | join "," | quote }}
{{- end }}
{{- if .trustedCA.configMap }}
- name: SSL_CERT_FILE
  value: /etc/fivespot/trusted-ca/{{ .trustedCA.key }}
{{- end }}
{{- with $env }}
{{ toYaml . }}
{{- end }}
{{- end }}

{{/* The sources of the volumes to mount at /etc/fivespot/NAME, by name. Takes a list: .Values, the manager. */}}
{{- define "fivespot.volumes" -}}
{{- $values := first . }}
{{- $manager := last . }}
{{- with $values.metrics.certSecret }}
metrics-tls: {secret: {secretName: {{ quote . }}}}
{{- end }}
{{- with and $manager.ui $values.ui.certSecret }}
ui-tls: {secret: {secretName: {{ quote . }}}}
{{- end }}
{{- if $manager.messages }}
{{- /* Without the Secret the Pod still starts, and reports that it is missing. */}}
messages: {secret: {secretName: {{ quote $values.messages.secret }}, optional: true}}
{{- end }}
{{- if $manager.exchangeData }}
exchange-data: {configMap: {name: {{ $values.namePrefix }}-exchange-data}}
{{- end }}
{{- range $name, $endpoint := $manager.prometheus }}
{{- with .credentialsSecret }}
prometheus-{{ $name }}: {secret: {secretName: {{ quote . }}}}
{{- end }}
{{- end }}
{{- with $values.trustedCA.configMap }}
trusted-ca: {configMap: {name: {{ quote . }}}}
{{- end }}
{{- end }}
