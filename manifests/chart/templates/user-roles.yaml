{{- /* Kinds are listed by name: a wildcard would include their status, and let users forge a schedule's verdict. */}}
{{- if and .Values.rbac.clusterRoles (ne .Values.layout "agent") }}
{{- $schedules := list .Values.provider.plural }}
{{- $machines := list }}
{{- $grants := list }}
{{- if ne .Values.layout "provider" }}
  {{- $schedules = list }}
  {{- range $path, $_ := .Files.Glob "files/crds/*schedules.yaml" }}
    {{- $schedules = append $schedules (base $path | trimSuffix ".yaml") }}
  {{- end }}
  {{- $scheduled := list }}
  {{- range $path := include "fivespot.files" (list . "files/crds/scheduled*.yaml") | fromJsonArray }}
    {{- $scheduled = append $scheduled (base $path | trimSuffix ".yaml") }}
  {{- end }}
  {{- $machines = list (dict "apiGroups" (list "5spot.finos.org") "resources" $scheduled) }}
  {{- with (.Files.Get "files/crds/schedulegrants.yaml" | fromYaml).spec }}
    {{- $grants = list (dict "apiGroups" (list .group) "resources" (list .names.plural)) }}
  {{- end }}
{{- end }}
{{- $editable := append $machines (dict "apiGroups" (list "spotschedules.5spot.finos.org") "resources" $schedules) }}
{{- $read := list "get" "list" "watch" }}
{{- $write := concat $read (list "create" "update" "patch" "delete" "deletecollection") }}

{{- /* A ScheduleGrant gives other namespaces access, so, like a RoleBinding, only an admin may write one. */}}
{{- range $level := list "view" "edit" "admin" }}
  {{- $rules := list }}
  {{- range $editable }}
    {{- $rules = append $rules (merge (dict "verbs" (eq $level "view" | ternary $read $write)) .) }}
  {{- end }}
  {{- range $grants }}
    {{- $rules = append $rules (merge (dict "verbs" (eq $level "admin" | ternary $write $read)) .) }}
  {{- end }}
  {{- if and $machines (eq $level "admin") }}
    {{- /* Kubernetes lets an admin bind the owner's role only with all of its verbs. */}}
    {{- $rules = append $rules (fromYaml "{apiGroups: [5spot.finos.org], resources: [scheduledmachines], verbs: [reclaim]}") }}
  {{- end }}
  {{- $labels := and $.Values.rbac.aggregateUserRoles (dict (printf "rbac.authorization.k8s.io/aggregate-to-%s" $level) "true") }}
  {{- include "fivespot.grant" (dict "name" (printf "%s-%s" $.Values.namePrefix $level) "labels" $labels "rules" $rules) }}
{{- end }}

{{- if (include "fivespot.managers" . | fromJsonArray | first).secureMetrics }}
  {{- include "fivespot.grant" (dict
    "name" (printf "%s-metrics-reader" .Values.namePrefix)
    "rules" (fromYamlArray "[{nonResourceURLs: [/metrics], verbs: [get]}]")
    "accounts" .Values.metrics.readers) }}
{{- end }}
{{- end }}
