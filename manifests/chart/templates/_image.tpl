{{- /*
The image of every container. `./dev release` records the image that it pushed in an annotation of Chart.yaml.
As a default of image.digest, that digest would override a user's image.tag, and `helm upgrade --reuse-values` would
keep the old image.
*/ -}}
{{- define "fivespot.image" -}}
{{- $image := .Values.image -}}
{{- $released := index .Chart.Annotations "5spot.finos.org/image" | default "" -}}
{{- if $image.digest -}}
{{ $image.repository }}@{{ $image.digest }}
{{- else if and (not $image.tag) (hasPrefix (print $image.repository "@") $released) -}}
{{ $released }}
{{- else -}}
{{ $image.repository }}:{{ $image.tag | default .Chart.AppVersion }}
{{- end -}}
{{- end -}}
