{{- /* These are templates because Helm never upgrades the contents of a chart's crds/ folder. */}}
{{- if and .Values.crds.install (has .Values.layout (list "combined" "split")) }}
{{- range $path := include "fivespot.files" (list . "files/crds/*.yaml") | fromJsonArray }}
{{- include "fivespot.kept" (list $ ($.Files.Get $path)) }}
{{- end }}
{{- end }}
