{{/* The rules of a role in files/rbac, as a JSON list. Takes a list: the root context, the file's name without .yaml. */}}
{{- define "fivespot.rules" -}}
{{- $root := first . }}
{{- $role := $root.Files.Get (printf "files/rbac/%s.yaml" (last .)) | splitList "\n---" | first | fromYaml }}
{{- range splitList "\n---" $root.Values.rbac.enumerated }}
  {{- $enumerated := fromYaml . }}
  {{- if and $enumerated.rules (eq $enumerated.metadata.name $role.metadata.name) }}
    {{- $role = $enumerated }}
  {{- end }}
{{- end }}
{{- toJson $role.rules }}
{{- end }}

{{/* The rules that a manager needs wherever it works, as JSON by role. Takes a list: the root context, the manager. */}}
{{- define "fivespot.roles" -}}
{{- $root := first . }}
{{- $values := $root.Values }}
{{- $manager := last . }}
{{- $roles := dict "runtime" (include "fivespot.rules" (list $root "runtime") | fromJsonArray) }}
{{- range without $manager.controllers "messages" }}
  {{- $name := printf "%s-controller" . }}
  {{- $_ := set $roles $name (include "fivespot.rules" (list $root $name) | fromJsonArray) }}
{{- end }}
{{- if eq $values.layout "provider" }}
  {{- $roles = dict "provider" (include "fivespot.providerRules" $values.provider | fromYamlArray) }}
{{- end }}
{{- if $manager.messages }}
  {{- $roles = dict "messages" (include "fivespot.messageRules" . | fromYamlArray) }}
{{- end }}
{{- with and $manager.fleet (include "fivespot.capacityRules" ($values.fleet | default dict) | fromYamlArray) }}
  {{- $_ := set $roles "capacity-targets" . }}
{{- end }}
{{- if $manager.ui }}
  {{- $_ := set $roles "ui" (fromYamlArray "[{apiGroups: [events.k8s.io], resources: [events], verbs: [list, watch]}, {apiGroups: [5spot.finos.org], resources: [scheduledcapacities], verbs: [list, watch]}]") }}
{{- end }}
{{- if or $manager.secureMetrics $manager.ui }}
  {{- /* The messages have a copy, so that their plain manifests can be added to an installation without changing it. */}}
  {{- $_ := set $roles (ternary "messages-metrics-auth" "metrics-auth" $manager.messages) (include "fivespot.rules" (list $root "metrics-auth") | fromJsonArray) }}
{{- end }}
{{- if and $manager.primary $values.rbac.extraRules }}
  {{- $_ := set $roles "extra-rules" $values.rbac.extraRules }}
{{- end }}
{{- toJson $roles }}
{{- end }}

{{/* The rules on the further targets of ScheduledCapacities. Takes .Values.fleet. */}}
{{- define "fivespot.capacityRules" -}}
{{- with .capacityGroups }}
- {apiGroups: {{ toJson . }}, resources: ["*"], verbs: [get, create, patch]}
{{- end }}
{{- range .scaleTargets }}
{{- $parts := splitn "." 2 . }}
- {apiGroups: [{{ quote $parts._1 }}], resources: [{{ quote $parts._0 }}], verbs: [get]}
- {apiGroups: [{{ quote $parts._1 }}], resources: ["{{ $parts._0 }}/scale"], verbs: [get, patch]}
{{- end }}
{{- end }}

{{/* The rules of a team's own provider. Takes .Values.provider. */}}
{{- define "fivespot.providerRules" -}}
- apiGroups: [spotschedules.5spot.finos.org]
  resources: [{{ ternary "*" .plural .readsSchedules | quote }}]
  verbs: [list, watch]
- apiGroups: [spotschedules.5spot.finos.org]
  resources: [{{ .plural }}/status]
  verbs: [patch]
- apiGroups: [events.k8s.io]
  resources: [events]
  verbs: [create, patch]
{{- if .readsSchedules }}
- apiGroups: [apiextensions.k8s.io]
  resources: [customresourcedefinitions]
  verbs: [get, list, watch]
{{- end }}
{{- end }}

{{/* A role and its binding. Takes a dict: name, rules, accounts as NAMESPACE:NAME, and a namespace for a Role. */}}
{{- define "fivespot.grant" }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ if not .namespace }}Cluster{{ end }}Role
{{ include "fivespot.metadata" . }}
rules:
  {{- toYaml .rules | nindent 2 }}
{{- if .accounts }}
{{- include "fivespot.binding" . }}
{{- end }}
{{- end }}

{{/* The binding of a role of the same name. Takes the dict of fivespot.grant. */}}
{{- define "fivespot.binding" }}
{{- $kind := empty .namespace | ternary "ClusterRole" "Role" }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ $kind }}Binding
{{ include "fivespot.metadata" . }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: {{ $kind }}
  name: {{ .name }}
subjects:
  {{- range .accounts }}
  - kind: ServiceAccount
    name: {{ splitList ":" . | last | quote }}
    namespace: {{ splitList ":" . | first | quote }}
  {{- end }}
{{- end }}
