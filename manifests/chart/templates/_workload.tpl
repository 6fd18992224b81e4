{{/* The namespaces in which a manager has access to workload clusters, as JSON. Takes a list: .Values, the manager. */}}
{{- define "fivespot.workloadNamespaces" -}}
{{- $manager := last . }}
{{- $found := list }}
{{- range ((first .).workloadAccess | default dict).namespaces }}
  {{- if and $manager.machines (or (not $manager.namespaces) (has . $manager.namespaces)) }}
    {{- $found = append $found . }}
  {{- end }}
{{- end }}
{{- toJson $found }}
{{- end }}

{{/* The arguments of a manager for that access. Takes the same list. */}}
{{- define "fivespot.workloadArgs" -}}
{{- $access := (first .).workloadAccess }}
{{- with include "fivespot.workloadNamespaces" . | fromJsonArray }}
- --workload-namespaces={{ join "," . }}
{{- with $access.servers }}
- {{ printf "--workload-servers=%s" (join "," .) | quote }}
{{- end }}
{{- with $access.kataNamespaces }}
- --kata-namespaces={{ join "," . }}
{{- end }}
{{- end }}
{{- end }}
