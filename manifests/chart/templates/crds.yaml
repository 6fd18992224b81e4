{{- /* These are templates because Helm never upgrades the contents of a chart's crds/ folder. */}}
{{- if and .Values.crds.install (has .Values.layout (list "combined" "split")) }}
{{- range $path, $_ := .Files.Glob "files/crds/*.yaml" }}
{{- include "fivespot.kept" (list $ ($.Files.Get $path)) }}
{{- end }}
{{- end }}
