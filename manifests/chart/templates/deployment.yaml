{{- $values := .Values }}
{{- range $manager := include "fivespot.managers" . | fromJsonArray }}
{{- $volumes := include "fivespot.volumes" (list $values $manager) | fromYaml }}
---
apiVersion: apps/v1
kind: Deployment
{{ include "fivespot.metadata" (dict "name" .name "namespace" $.Release.Namespace "labels" .labels) }}
spec:
  replicas: {{ $values.replicas }}
  selector:
    matchLabels:
      {{- toYaml .labels | nindent 6 }}
  template:
    metadata:
      labels:
        {{- merge dict .labels $values.podLabels | toYaml | nindent 8 }}
      annotations:
        {{- merge (dict "kubectl.kubernetes.io/default-container" "manager") $values.podAnnotations | toYaml | nindent 8 }}
        {{- if .exchangeData }}
        checksum/exchange-data: {{ sha256sum $values.exchangeData | quote }}
        {{- end }}
    spec:
      serviceAccountName: {{ quote .account }}
      terminationGracePeriodSeconds: 45
      enableServiceLinks: false
      securityContext:
        {{- toYaml $values.podSecurityContext | nindent 8 }}
      {{- range $field, $value := pick $values "priorityClassName" "imagePullSecrets" "nodeSelector" "tolerations" "affinity" }}
      {{- if $value }}
      {{- dict $field $value | toYaml | nindent 6 }}
      {{- end }}
      {{- end }}
      {{- with $values.topologyKeys }}
      topologySpreadConstraints:
        {{- range . }}
        - topologyKey: {{ quote . }}
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              {{- toYaml $manager.labels | nindent 14 }}
        {{- end }}
      {{- end }}
      containers:
        - name: manager
          {{- with $values.image }}
          image: {{ include "fivespot.image" $ | quote }}
          imagePullPolicy: {{ .pullPolicy }}
          {{- end }}
          command: [fivespot]
          args:
            {{- include "fivespot.args" (list $values $manager) | nindent 12 }}
          env:
            {{- include "fivespot.env" $values | nindent 12 }}
            {{- if and .messages $values.trustedCA.configMap }}
            {{- /* Webhooks are called with the requests library, which does not read SSL_CERT_FILE. */}}
            - name: REQUESTS_CA_BUNDLE
              value: /etc/fivespot/trusted-ca/{{ $values.trustedCA.key }}
            {{- end }}
          ports:
            - name: metrics
              containerPort: 8080
            - name: health
              containerPort: 8081
            {{- if .ui }}
            - name: ui
              containerPort: {{ $values.ui.port }}
            {{- end }}
          startupProbe:
            httpGet:
              path: /healthz
              port: health
            periodSeconds: 2
            failureThreshold: 60
          livenessProbe:
            httpGet:
              path: /healthz
              port: health
            periodSeconds: 10
            timeoutSeconds: 5
          readinessProbe:
            httpGet:
              path: /readyz
              port: health
            periodSeconds: 5
            timeoutSeconds: 5
          terminationMessagePolicy: FallbackToLogsOnError
          resources:
            {{- toYaml $values.resources | nindent 12 }}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - name: tmp
              mountPath: /tmp
            {{- range $name, $_ := $volumes }}
            - name: {{ $name }}
              mountPath: /etc/fivespot/{{ $name }}
              readOnly: true
            {{- end }}
            {{- with $values.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
      volumes:
        - name: tmp
          emptyDir:
            medium: Memory
            sizeLimit: 16Mi
        {{- range $name, $source := $volumes }}
        - name: {{ $name }}
          {{- toYaml $source | nindent 10 }}
        {{- end }}
        {{- with $values.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
---
apiVersion: v1
kind: Service
{{ include "fivespot.metadata" (dict "name" .service "namespace" $.Release.Namespace "labels" .labels) }}
spec:
  selector:
    {{- toYaml .labels | nindent 4 }}
  ports:
    - name: metrics
      port: 8080
      targetPort: metrics
    {{- if .ui }}
    - name: ui
      port: {{ $values.ui.port }}
      targetPort: ui
    {{- end }}
{{- if $values.podDisruptionBudget }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
{{ include "fivespot.metadata" (dict "name" .name "namespace" $.Release.Namespace) }}
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      {{- toYaml .labels | nindent 6 }}
{{- end }}
{{- end }}
