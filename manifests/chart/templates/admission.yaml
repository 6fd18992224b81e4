{{- /*
The policies stay as long as the definitions do. Otherwise anyone could store a ScheduledMachine unchecked after an
uninstall, and the next installation would create its machine.
*/}}
{{- if and .Values.admissionPolicies.install (has .Values.layout (list "combined" "split")) }}
{{- $managers := include "fivespot.managers" . | fromJsonArray }}
{{- $fleet := .Values.fleet | default dict }}
{{- $values := .Values.admissionPolicies }}

{{- /* Passages of files/admission, and what replaces each. */}}
{{- $edits := dict }}
{{- $accounts := dict "controller" $values.extraAccounts }}
{{- if not (include "fivespot.besideFiveSpot" .) }}
  {{- $_ := set $accounts "fleet" $values.extraFleetAccounts }}
{{- end }}
{{- range $role, $extra := $accounts }}
  {{- $users := list }}
  {{- range $managers }}
    {{- if eq $role "fleet" | ternary .fleet .machines }}
      {{- $users = append $users (printf "'system:serviceaccount:%s:%s'" $.Release.Namespace .account) }}
    {{- end }}
  {{- end }}
  {{- range $extra }}
    {{- $users = append $users (printf "'system:serviceaccount:%s'" .) }}
  {{- end }}
  {{- $_ := set $edits (printf "['system:serviceaccount:5spot-system:5spot-%s']" $role) (printf "[%s]" (join ", " $users)) }}
{{- end }}
{{- with without ($fleet.capacityGroups | default list) "banlieue.io" "cluster.x-k8s.io" }}
  {{- $match := "apiGroups: [banlieue.io" }}
  {{- $_ := set $edits $match (prepend . $match | join ", ") }}
{{- end }}
{{- $_ := set $edits "name: 5spot-owner" (printf "name: %s-owner" .Values.namePrefix) }}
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
{{- range $path := include "fivespot.files" (list . "files/admission/*.yaml") | fromJsonArray }}
  {{- $text = printf "%s\n---\n%s" $text ($.Files.Get $path) }}
{{- end }}
{{- range $old, $new := $edits }}
  {{- if not (contains $old $text) }}
    {{- fail (printf "files/admission must contain this text: %s" $old) }}
  {{- end }}
  {{- $text = replace $old $new $text }}
{{- end }}
{{- range splitList "\n---\n" $text | compact }}
{{- if ne (fromYaml .).kind "ClusterRole" }}
{{- include "fivespot.kept" (list $ .) }}
{{- else if $.Values.rbac.clusterRoles }}
---
{{ fromYaml . | toYaml }}
{{- end }}
{{- end }}
{{- end }}
