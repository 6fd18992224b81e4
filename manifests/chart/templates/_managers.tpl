{{/* The included providers to run, as a JSON list. Each has a role in files/rbac. */}}
{{- define "fivespot.providers" -}}
{{- $included := list }}
{{- range $path, $_ := .Files.Glob "files/rbac/*schedule-controller.yaml" }}
  {{- $included = append $included (base $path | trimSuffix "-controller.yaml") }}
{{- end }}
{{- range .Values.providers }}
  {{- if not (has . $included) }}
    {{- fail (printf "providers: %s is not one of %s" . (join ", " $included)) }}
  {{- end }}
{{- end }}
{{- .Values.providers | default $included | toJson }}
{{- end }}

{{/*
The Deployments of the layout, as a JSON list. The first runs the machine controller, or the release's own provider.
Each gets only the settings of its own controllers, so that it has no flag, file or right that it does not use.
*/}}
{{- define "fivespot.managers" -}}
{{- $providers := include "fivespot.providers" . | fromJsonArray }}
{{- $layouts := dict
  "combined" (dict "controller" (prepend $providers "scheduledmachine"))
  "split" (dict "controller" (list "scheduledmachine") "providers" $providers)
  "agent" dict
  "provider" (dict "provider" list) }}
{{- $managers := list }}
{{- range $role, $controllers := get $layouts .Values.layout }}
  {{- $name := printf "%s-%s" $.Values.namePrefix $role }}
  {{- $primary := ne $role "providers" }}
  {{- $machines := eq $role "controller" }}
  {{- $ui := and $machines $.Values.ui.enabled }}
  {{- /* The name of a Service cannot start with a digit. */}}
  {{- $component := trimPrefix "5spot-" $name }}
  {{- $managers = append $managers (dict
    "name" $name
    "account" (and $primary $.Values.serviceAccount.name | default $name)
    "service" $component
    "lease" (printf "%s-leader" (ternary $.Values.namePrefix $name $machines))
    "labels" (dict "app.kubernetes.io/name" "fivespot" "app.kubernetes.io/component" $component)
    "controllers" $controllers
    "primary" $primary
    "machines" $machines
    "ui" $ui
    "exchangeData" (and (or $ui (without $controllers "scheduledmachine")) (not (empty $.Values.exchangeData)))
    "calendarNamespaces" (has "changefreezeschedule" $controllers | ternary $.Values.calendarNamespaces list)
    "prometheus" (has "prometheusschedule" $controllers | ternary $.Values.prometheus.endpoints dict)
    "secureMetrics" (and (not $.Values.namespaces) (ne (toString $.Values.metrics.secure) "false"))) }}
{{- end }}
{{- toJson $managers }}
{{- end }}

{{/* The metadata of an object. Takes a dict: name, and optionally namespace and labels. */}}
{{- define "fivespot.metadata" -}}
metadata:
  name: {{ quote .name }}
  {{- with .namespace }}
  namespace: {{ quote . }}
  {{- end }}
  labels:
    {{- merge (dict "app.kubernetes.io/name" "fivespot") (.labels | default dict) | toYaml | nindent 4 }}
{{- end }}

{{/* An object that outlives the release if crds.keep says so. Takes a list: the root context, the object as YAML. */}}
{{- define "fivespot.kept" }}
{{- $object := last . | fromYaml }}
{{- if (first .).Values.crds.keep }}
  {{- $_ := merge $object.metadata (dict "annotations" (dict "helm.sh/resource-policy" "keep")) }}
{{- end }}
---
{{ toYaml $object }}
{{- end }}
