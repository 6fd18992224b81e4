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
"true" where the cluster has 5-Spot's ScheduledCapacity and fleet.enabled does not take it over. The release then has
nothing of either kind. Ours never comes without ScheduledMachineSet, so the list of kinds tells, which Argo CD passes to
`helm template` too; `lookup` finds nothing there.
*/}}
{{- define "fivespot.besideFiveSpot" -}}
{{- $served := .Capabilities.APIVersions }}
{{- $theirs := and ($served.Has "5spot.finos.org/v1alpha1/ScheduledCapacity") (not ($served.Has "5spot.finos.org/v1alpha1/ScheduledMachineSet")) }}
{{- if and $theirs (ne (dig "fleet" "enabled" "auto" .Values.AsMap | toString) "true") }}true{{ end }}
{{- end }}

{{/* The files that the release uses, as a JSON list of paths. Takes a list: the root context, a pattern. */}}
{{- define "fivespot.files" -}}
{{- $root := first . }}
{{- $paths := list }}
{{- $beside := include "fivespot.besideFiveSpot" $root }}
{{- range $path, $_ := $root.Files.Glob (last .) }}
  {{- if not (and $beside (regexMatch "/(scheduledcapacities|scheduledmachinesets|capacity-policies|set-policies).yaml$" $path)) }}
    {{- $paths = append $paths $path }}
  {{- end }}
{{- end }}
{{- toJson $paths }}
{{- end }}

{{/*
The controllers of the fleet Deployment, as a JSON list; empty if there is none. By default only a release that installs
all that they need has one, so that values which were written before it existed keep working.
*/}}
{{- define "fivespot.fleet" -}}
{{- $enabled := dig "fleet" "enabled" "auto" .Values.AsMap | toString }}
{{- $complete := and .Values.crds.install .Values.admissionPolicies.install .Values.rbac.clusterRoles (not (include "fivespot.besideFiveSpot" .)) }}
{{- $controllers := list }}
{{- if or (eq $enabled "true") (and (eq $enabled "auto") $complete) }}
  {{- range $path, $_ := .Files.Glob "files/rbac/{scheduledcapacity,scheduledmachineset}-controller.yaml" }}
    {{- $controllers = append $controllers (base $path | trimSuffix "-controller.yaml") }}
  {{- end }}
{{- end }}
{{- toJson $controllers }}
{{- end }}

{{/*
The Deployments of the release, as a JSON list: those of the layout, and the same again for each of extraManagers. The
first runs the machine controller, or the release's own provider. Each gets only the settings of its own controllers, so
that it has no flag, file or right that it does not use.
*/}}
{{- define "fivespot.managers" -}}
{{- $providers := include "fivespot.providers" . | fromJsonArray }}
{{- $fleet := include "fivespot.fleet" . | fromJsonArray }}
{{- $layouts := dict
  "combined" (dict "controller" (prepend $providers "scheduledmachine") "fleet" $fleet)
  "split" (dict "controller" (list "scheduledmachine") "fleet" $fleet "providers" $providers)
  "agent" dict
  "provider" (dict "provider" list) }}
{{- $managers := list }}
{{- range $extra, $namespaces := set (.Values.extraManagers | default dict | deepCopy) "" .Values.namespaces }}
{{- $prefix := list $.Values.namePrefix $extra | compact | join "-" }}
{{- range $role, $controllers := get $layouts $.Values.layout }}
{{- if or $controllers (ne $role "fleet") }}
  {{- $name := printf "%s-%s" $prefix $role }}
  {{- $primary := has $role (list "controller" "provider") }}
  {{- $machines := eq $role "controller" }}
  {{- $ui := and $machines $.Values.ui.enabled }}
  {{- /* The name of a Service cannot start with a digit. */}}
  {{- $component := trimPrefix "5spot-" $name }}
  {{- $calendars := list }}
  {{- range has "changefreezeschedule" $controllers | ternary $.Values.calendarNamespaces list }}
    {{- if or (not $namespaces) (has . $namespaces) }}
      {{- $calendars = append $calendars . }}
    {{- end }}
  {{- end }}
  {{- $managers = append $managers (dict
    "name" $name
    "prefix" $prefix
    "account" (and $primary (not $extra) $.Values.serviceAccount.name | default $name)
    "service" $component
    "lease" (printf "%s-leader" (ternary $prefix $name $machines))
    "labels" (dict "app.kubernetes.io/name" "fivespot" "app.kubernetes.io/component" $component)
    "controllers" $controllers
    "namespaces" $namespaces
    "primary" $primary
    "machines" $machines
    "fleet" (eq $role "fleet")
    "messages" false
    "ui" $ui
    "exchangeData" (and (ne $role "fleet") (or $ui (without $controllers "scheduledmachine")) (not (empty $.Values.exchangeData)))
    "calendarNamespaces" $calendars
    "prometheus" (has "prometheusschedule" $controllers | ternary $.Values.prometheus.endpoints dict)
    "secureMetrics" (and (not $.Values.namespaces) (ne (toString $.Values.metrics.secure) "false"))) }}
{{- end }}
{{- end }}
{{- end }}
{{- with include "fivespot.messenger" (list . $managers) }}
  {{- $managers = append $managers (fromJson .) }}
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
