{{- /* Combinations of values that cannot work. values.schema.json checks each value by itself. */}}
{{- with .Values }}
{{- if and .namespaces (eq (toString .metrics.secure) "true") }}
  {{- fail "metrics.secure: reviewing tokens is a cluster-wide right, which a release with `namespaces` does not get; set it to auto" }}
{{- end }}
{{- if and .ui.actions (not .ui.enabled) }}
  {{- fail "ui.actions: the web page is off; set ui.enabled too" }}
{{- end }}
{{- if and .namespaces .ui.enabled }}
  {{- fail "ui.enabled: reviewing tokens is a cluster-wide right, which a release with `namespaces` does not get; run `fivespot ui` instead" }}
{{- end }}
{{- if and (or .metrics.certSecret .metrics.readers) (or .namespaces (eq (toString .metrics.secure) "false")) }}
  {{- fail "metrics.certSecret and metrics.readers: metrics are not secure in this release; remove both" }}
{{- end }}
{{- if and .monitoring.tokenSecret (or .namespaces (eq (toString .metrics.secure) "false")) }}
  {{- fail "monitoring.tokenSecret: metrics are not secure in this release, so they need no token; remove it" }}
{{- end }}
{{- if not (or .rbac.clusterRoles .namespaces) }}
  {{- fail "rbac.clusterRoles: without ClusterRoles, `namespaces` must say where to work" }}
{{- end }}
{{- if and .rbac.enumerated (not (contains "name: 5spot-scheduledmachine-controller" .rbac.enumerated)) }}
  {{- fail "rbac.enumerated: must be the output of `fivespot rbac`; pass the file with --set-file" }}
{{- end }}
{{- range $name, $value := .messages }}
  {{- if and $value (has $.Values.layout (list "provider" "agent")) }}
    {{- fail (printf "messages.%s: has no effect with `layout: %s`; set it in the main installation" $name $.Values.layout) }}
  {{- else if and $value (not $.Values.messages.secret) }}
    {{- fail (printf "messages.%s: messages are off; name the Secret with their destinations in messages.secret" $name) }}
  {{- end }}
{{- end }}
{{- $accounts := list }}
{{- range include "fivespot.managers" $ | fromJsonArray }}
  {{- if has .account $accounts }}
    {{- fail (printf "serviceAccount.name: that is the account of Deployment %s; choose another name" .name) }}
  {{- end }}
  {{- $accounts = append $accounts .account }}
{{- end }}
{{- $watched := .namespaces }}
{{- range $name, $namespaces := .extraManagers }}
  {{- if not $.Values.namespaces }}
    {{- fail "extraManagers: without `namespaces` the first manager serves the whole cluster; list its namespaces there" }}
  {{- end }}
  {{- range $namespaces }}
    {{- if has . $watched }}
      {{- fail (printf "extraManagers.%s: another manager serves namespace %s; list it once" $name .) }}
    {{- end }}
  {{- end }}
  {{- $watched = concat $watched $namespaces }}
{{- end }}
{{- range $name, $value := omit (.fleet | default dict) "enabled" }}
  {{- if and $value (or (eq $.Values.layout "provider") (not (include "fivespot.fleet" $ | fromJsonArray))) }}
    {{- fail (printf "fleet.%s: this release has no fleet Deployment; set fleet.enabled, or set it in the one that has" $name) }}
  {{- end }}
{{- end }}
{{- range and .namespaces .calendarNamespaces }}
  {{- if not (has . $watched) }}
    {{- fail (printf "calendarNamespaces: %s is not watched; add it to `namespaces`" .) }}
  {{- end }}
{{- end }}
{{- $running := eq .layout "provider" | ternary list (include "fivespot.providers" $ | fromJsonArray) }}
{{- if and .calendarNamespaces (not (has "changefreezeschedule" $running)) }}
  {{- fail "calendarNamespaces: this release does not run changefreezeschedule; set it in a release whose `providers` include that kind" }}
{{- end }}
{{- if and .prometheus.endpoints (not (has "prometheusschedule" $running)) }}
  {{- fail "prometheus.endpoints: this release does not run prometheusschedule; set it in a release whose `providers` include that kind" }}
{{- end }}
{{- range $name, $endpoint := .prometheus.endpoints }}
  {{- if and .credentialsSecret (hasPrefix "http:" .url) }}
    {{- fail (printf "prometheus.endpoints.%s.url: credentials are only sent over TLS; use an https URL" $name) }}
  {{- end }}
{{- end }}
{{- range $name, $value := omit .admissionPolicies "install" "required" }}
  {{- if and $value (or (not $.Values.admissionPolicies.install) (eq $.Values.layout "provider")) }}
    {{- fail (printf "admissionPolicies.%s: this release installs no policies; set it in the one that does" $name) }}
  {{- end }}
{{- end }}
{{- if and (eq .layout "agent") (or .namespaces .monitoring.prometheusRule .monitoring.dashboard .exchangeData) }}
  {{- fail "namespaces, monitoring and exchangeData: have no effect with `layout: agent`; set them in the main installation" }}
{{- end }}
{{- if eq .layout "provider" }}
  {{- if not (and .provider.object .provider.plural) }}
    {{- fail "provider.object and provider.plural: `layout: provider` needs both, such as night_shift_provider:PROVIDER and nightshifts" }}
  {{- end }}
  {{- if eq .namePrefix "5spot" }}
    {{- fail "namePrefix: 5spot belongs to the main installation; use the name of your provider" }}
  {{- end }}
  {{- $ignored := dict "providers" .providers "ui.enabled" .ui.enabled "exchangeData" .exchangeData "rbac.enumerated" .rbac.enumerated }}
  {{- range $name, $value := set $ignored "limits" (values .limits | compact) }}
    {{- if $value }}
      {{- fail (printf "%s: has no effect with `layout: provider`; set it in the main installation" $name) }}
    {{- end }}
  {{- end }}
{{- else if .provider.object }}
  {{- fail "provider.object: a provider of your own needs a release with `layout: provider`" }}
{{- end }}
{{- end }}
