{{- if eq .Values.layout "agent" }}
{{- $name := printf "%s-reclaim-agent" .Values.namePrefix }}
{{- $labels := dict "app.kubernetes.io/name" "fivespot" "app.kubernetes.io/component" "reclaim-agent" }}
{{- $account := printf "%s:%s" .Release.Namespace $name }}
---
apiVersion: v1
kind: ServiceAccount
{{ include "fivespot.metadata" (dict "name" $name "namespace" .Release.Namespace) }}

{{- include "fivespot.grant" (dict
  "name" $name
  "rules" (fromYamlArray `[{apiGroups: [""], resources: [nodes], verbs: [patch]}]`)
  "accounts" (list $account)) }}

{{- include "fivespot.grant" (dict
  "name" $name
  "namespace" "5spot-system"
  "rules" (fromYamlArray `[{apiGroups: [""], resources: [configmaps], verbs: [list, watch]}]`)
  "accounts" (list $account)) }}

{{- /* RBAC cannot say "its own Node". The API server takes the Node's name from the Pod to which the token is bound. */}}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
{{ include "fivespot.metadata" (dict "name" $name) }}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - {apiGroups: [""], apiVersions: ["*"], operations: [UPDATE], resources: [nodes]}
  matchConditions:
    - name: the-agent
      expression: request.userInfo.username == 'system:serviceaccount:{{ $account }}'
  variables:
    - name: own
      expression: >-
        ['5spot.finos.org/reclaim-requested', '5spot.finos.org/reclaim-reason', '5spot.finos.org/reclaim-requested-at',
        '5spot.finos.org/reclaim-watching', '5spot.finos.org/reclaim-scanned-at']
    - name: new
      expression: object.metadata.?annotations.orValue({})
    - name: old
      expression: oldObject.metadata.?annotations.orValue({})
  validations:
    - expression: >-
        request.userInfo.?extra[?'authentication.kubernetes.io/node-name'].orValue([]) == [object.metadata.name]
      message: the agent marks only the Node on which its Pod runs
      reason: Forbidden
    - expression: >-
        object.?spec == oldObject.?spec
        && object.metadata.?labels == oldObject.metadata.?labels
        && object.metadata.?finalizers == oldObject.metadata.?finalizers
        && object.metadata.?ownerReferences == oldObject.metadata.?ownerReferences
        && variables.old.all(key, key in variables.new)
        && variables.new.all(key, key in variables.own || variables.old[?key] == optional.of(variables.new[key]))
      message: the agent only sets its own annotations
      reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
{{ include "fivespot.metadata" (dict "name" $name) }}
spec:
  policyName: {{ quote $name }}
  validationActions: [Deny]
---
apiVersion: apps/v1
kind: DaemonSet
{{ include "fivespot.metadata" (dict "name" $name "namespace" .Release.Namespace "labels" $labels) }}
spec:
  selector:
    matchLabels:
      {{- toYaml $labels | nindent 6 }}
  template:
    metadata:
      labels:
        {{- toYaml $labels | nindent 8 }}
    spec:
      serviceAccountName: {{ quote $name }}
      nodeSelector:
        5spot.finos.org/reclaim-agent: enabled
      hostPID: true
      enableServiceLinks: false
      terminationGracePeriodSeconds: 5
      securityContext:
        {{- toYaml .Values.podSecurityContext | nindent 8 }}
      {{- range $field, $value := merge (omit .Values.agent "resources") (pick .Values "imagePullSecrets") }}
      {{- if $value }}
      {{- dict $field $value | toYaml | nindent 6 }}
      {{- end }}
      {{- end }}
      containers:
        - name: agent
          {{- with .Values.image }}
          image: {{ include "fivespot.image" $ | quote }}
          imagePullPolicy: {{ .pullPolicy }}
          {{- end }}
          command: [fivespot]
          args: {{ concat (list "agent" "--health-port=8081") .Values.extraArgs | toJson }}
          env:
            - name: NODE_NAME
              valueFrom:
                fieldRef: {fieldPath: spec.nodeName}
            {{- with .Values.extraEnv }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          ports:
            - {name: health, containerPort: 8081}
          # Both follow the scans. The host's owner may keep it busy, so a slow answer is no failure.
          startupProbe:
            httpGet: {path: /healthz, port: health}
            periodSeconds: 5
            timeoutSeconds: 5
            failureThreshold: 36
          livenessProbe:
            httpGet: {path: /healthz, port: health}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 3
          readinessProbe:
            httpGet: {path: /readyz, port: health}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 2
          terminationMessagePolicy: FallbackToLogsOnError
          resources:
            {{- toYaml .Values.agent.resources | nindent 12 }}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
{{- end }}
