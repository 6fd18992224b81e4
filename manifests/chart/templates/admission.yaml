{{- /*
The policies stay as long as the definitions do. Otherwise anyone could store a ScheduledMachine unchecked after an
uninstall, and the next installation would create its machine.
*/}}
{{- if and .Values.admissionPolicies.install (has .Values.layout (list "combined" "split")) }}
{{- $manager := include "fivespot.managers" . | fromJsonArray | first }}
{{- $values := .Values.admissionPolicies }}

{{- /* Passages of files/admission, and what replaces each. */}}
{{- $edits := dict }}
{{- $users := list }}
{{- range prepend $values.extraAccounts (printf "%s:%s" .Release.Namespace $manager.account) }}
  {{- $users = append $users (printf "'system:serviceaccount:%s'" .) }}
{{- end }}
{{- $_ := set $edits "'system:serviceaccount:5spot-system:5spot-controller'" (join ", " $users) }}
{{- $_ := set $edits `expression: "[]"` (printf "expression: %q" (toJson $values.permittedKeys)) }}
{{- range $kind, $groups := dict "bootstrap" $values.extraBootstrapGroups "infrastructure" $values.extraInfrastructureGroups }}
  {{- if $groups }}
    {{- $rule := printf "variables.%sGroup in [" $kind }}
    {{- $_ := set $edits $rule (printf "%s'%s', " $rule (join "', '" $groups)) }}
    {{- $message := printf "must be of the group %s.cluster.x-k8s.io" $kind }}
    {{- $_ := set $edits $message (prepend $groups $message | join ", ") }}
  {{- end }}
{{- end }}
{{- with concat $values.extraBootstrapGroups $values.extraInfrastructureGroups | uniq }}
  {{- $match := "apiGroups: [cluster.x-k8s.io" }}
  {{- $_ := set $edits $match (prepend . $match | join ", ") }}
{{- end }}

{{- $text := "" }}
{{- range $path, $_ := .Files.Glob "files/admission/*.yaml" }}
  {{- $text = printf "%s\n---\n%s" $text ($.Files.Get $path) }}
{{- end }}
{{- range $old, $new := $edits }}
  {{- if ne (splitList $old $text | len) 2 }}
    {{- fail (printf "files/admission must contain this text exactly once: %s" $old) }}
  {{- end }}
  {{- $text = replace $old $new $text }}
{{- end }}
{{- range splitList "\n---\n" $text | compact }}
{{- include "fivespot.kept" (list $ .) }}
{{- end }}
{{- end }}
