{{- /* For some namespaces: a Role in each, and a read-only ClusterRole for definitions and policies, which have none. */}}
{{- if .Values.namespaces }}
{{- range $manager := include "fivespot.managers" . | fromJsonArray }}
  {{- $accounts := list (printf "%s:%s" $.Release.Namespace $manager.account) }}
  {{- $namespaced := list }}
  {{- $clusterWide := list }}
  {{- range $rules := include "fivespot.roles" (list $ $manager) | fromJson }}
    {{- range $rules }}
      {{- if empty (without .apiGroups "apiextensions.k8s.io" "admissionregistration.k8s.io") }}
        {{- $clusterWide = append $clusterWide . }}
      {{- else }}
        {{- $namespaced = append $namespaced . }}
      {{- end }}
    {{- end }}
  {{- end }}
  {{- range $manager.namespaces }}
    {{- include "fivespot.grant" (dict "name" $manager.name "namespace" . "rules" (uniq $namespaced) "accounts" $accounts) }}
  {{- end }}
  {{- if and $clusterWide $.Values.rbac.clusterRoles }}
    {{- $name := printf "%s-definitions" (ternary $manager.prefix $manager.name $manager.primary) }}
    {{- include "fivespot.grant" (dict "name" $name "rules" $clusterWide "accounts" $accounts) }}
  {{- end }}
{{- end }}
{{- end }}
