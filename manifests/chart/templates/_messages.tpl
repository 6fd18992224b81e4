{{/*
The Deployment of the messages as an entry of fivespot.managers; empty if there is none. One serves the namespaces of all
managers, so that the operators get one message. A dry run sends nothing. Takes a list: the root context, the managers.
*/}}
{{- define "fivespot.messenger" -}}
{{- $values := (first .).Values }}
{{- if and (last .) ($values.messages | default dict).secret (not (has "--dry-run" ($values.extraArgs | default list))) }}
{{- $namespaces := list }}
{{- range last . }}
  {{- $namespaces = concat $namespaces (.namespaces | default list) | uniq }}
{{- end }}
{{- $name := printf "%s-messages" $values.namePrefix }}
{{- $component := trimPrefix "5spot-" $name }}
{{- dict
  "name" $name
  "prefix" $values.namePrefix
  "account" $name
  "service" $component
  "lease" (printf "%s-leader" $name)
  "labels" (dict "app.kubernetes.io/name" "fivespot" "app.kubernetes.io/component" $component)
  "controllers" (list "messages")
  "namespaces" $namespaces
  "primary" false
  "machines" false
  "fleet" false
  "messages" true
  "secureMetrics" (first (last .)).secureMetrics | toJson }}
{{- end }}
{{- end }}

{{/* What the messages may read. */}}
{{- define "fivespot.messageRules" -}}
- {apiGroups: [5spot.finos.org], resources: [scheduledmachines, scheduledcapacities], verbs: [list, watch]}
{{- end }}

{{/* All that the messages may write. Both objects are created by requests that name them. Takes the manager. */}}
{{- define "fivespot.messageStateRules" -}}
- {apiGroups: [coordination.k8s.io], resources: [leases], resourceNames: [{{ .lease }}], verbs: [get, create, update]}
- {apiGroups: [""], resources: [configmaps], resourceNames: [{{ .name }}], verbs: [get, create, patch]}
{{- end }}
