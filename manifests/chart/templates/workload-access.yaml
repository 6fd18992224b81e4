{{- /*
Each namespace has a policy of its own, because the manager tells by its age which objects have passed it. It goes with
the release: a later one has another id, and objects are admitted again.
*/}}
{{- $access := .Values.workloadAccess | default dict }}
{{- $managers := include "fivespot.managers" . | fromJsonArray }}
{{- $fleet := list }}
{{- range $managers }}
  {{- if .fleet }}
    {{- $fleet = append $fleet (printf "system:serviceaccount:%s:%s" $.Release.Namespace .account) }}
  {{- end }}
{{- end }}
{{- $served := list }}

{{- range $manager := $managers }}
{{- $account := printf "%s:%s" $.Release.Namespace .account }}
{{- $policies := list }}
{{- range $namespace := include "fivespot.workloadNamespaces" (list $.Values $manager) | fromJsonArray }}
{{- $name := printf "scheduledmachine-workload-access-%s" $namespace }}
{{- $policies = append $policies $name }}
{{- $served = append $served $namespace }}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
{{ include "fivespot.metadata" (dict "name" $name) }}
spec:
  failurePolicy: Fail
  matchConstraints:
    namespaceSelector:
      matchLabels:
        kubernetes.io/metadata.name: {{ quote $namespace }}
    resourceRules:
      - apiGroups: [5spot.finos.org]
        apiVersions: ["*"]
        operations: [CREATE, UPDATE]
        resources: [scheduledmachines, scheduledmachines/status, scheduledmachinesets]
      - apiGroups: [""]
        apiVersions: ["*"]
        operations: [CREATE, UPDATE, DELETE]
        resources: [secrets]
  matchConditions:
    # The manager is judged for Secrets, and everybody else for the rest.
    - name: an-author-or-the-manager
      expression: >-
        (request.resource.resource == 'secrets') == (request.userInfo.username == 'system:serviceaccount:{{ $account }}')
  variables:
    - name: isSecret
      expression: request.resource.resource == 'secrets'
    - name: bySet
      expression: request.userInfo.username in {{ toJson $fleet }}
    # The object as it would be, and as it is.
    - name: states
      expression: "[dyn(object), dyn(oldObject)].filter(state, state != null)"
    - name: specs
      expression: >-
        variables.states.map(state,
        request.resource.resource == 'scheduledmachinesets' ? state.spec.template.spec : state.spec)
    # What access depends on. Other edits, stops among them, are not judged.
    - name: asked
      expression: >-
        variables.specs.map(spec, [dyn(spec.?kubeconfigSecretRef.orValue({})), dyn(spec.?kata.orValue({})),
        dyn(spec.?killIfCommands.orValue([])), dyn(spec.?killIfArguments.orValue([])), dyn(spec.?nodeTaints.orValue([]))])
    - name: marks
      expression: >-
        variables.states.map(state, ['5spot.finos.org/admitted', '5spot.finos.org/set-admission'].map(key,
        state.metadata.?annotations[?key].orValue('')))
    # A further host is a further ScheduledMachine, and so is one that the set begins to adopt.
    - name: hosts
      expression: >-
        variables.states.map(state, [dyn(state.spec.?hosts.orValue([]).map(host, host.name)), dyn(state.spec.?adopt.orValue(false))])
    - name: judged
      expression: >-
        variables.asked.exists(fields, fields.exists(field, size(field) > 0))
        && (request.operation == 'CREATE' || variables.asked[0] != variables.asked[1]
        || variables.specs[0].clusterName != variables.specs[1].clusterName || variables.marks[0] != variables.marks[1]
        || variables.hosts[0] != variables.hosts[1])
    # Without a field of access, the kubeconfig of the old spec is used to undo what that spec did.
    - name: secrets
      expression: variables.specs.map(spec, string(spec.?kubeconfigSecretRef.?name.orValue(spec.clusterName + '-kubeconfig')))
    - name: kubeconfigs
      expression: >-
        variables.asked[0].exists(field, size(field) > 0) || variables.secrets[0] == variables.secrets[1]
        ? [variables.secrets[0]] : [variables.secrets[1], variables.secrets[0]]
  validations:
    # Of a set's ScheduledMachines, the set's author is judged and not its controller.
    - expression: >-
        variables.isSecret || variables.bySet || !variables.judged || variables.kubeconfigs.all(name,
        authorizer.group('').resource('secrets').namespace(request.namespace).name(name).check('get').allowed())
      messageExpression: >-
        'spec: kubeconfigSecretRef, killIfCommands, killIfArguments, nodeTaints and kata use Secret ' + variables.kubeconfigs.join(' and ')
        + ' in namespace ' + request.namespace + ', which you may not get; ask for that right, or name a Secret of your own'
      message: "spec: you may not get the Secret with the kubeconfig of the workload cluster"
      reason: Forbidden
    # A template without such fields passes for any author, and this rule cannot see which members it reaches. So the
    # set's controller marks a write that would remove fields which the set did not write.
    - expression: >-
        variables.isSecret || !variables.bySet || !variables.judged || variables.marks[0][1] != 'unchecked'
      message: >-
        spec: a set does not remove a kubeconfigSecretRef, killIfCommands, killIfArguments, nodeTaints or kata that it has not written;
        add them to the set's template, or remove them from the ScheduledMachine itself
      reason: Forbidden
    - expression: >-
        variables.isSecret || request.operation == 'CREATE' || !dyn(object).?status.?kubeconfig.hasValue()
        || dyn(object).status.kubeconfig == dyn(oldObject).?status.?kubeconfig.orValue({})
        || authorizer.group('').resource('secrets').namespace(request.namespace)
        .name(dyn(object).status.kubeconfig.?name.orValue('')).check('get').allowed()
      message: "status.kubeconfig: you may not get that Secret"
      reason: Forbidden
    # The type keeps it from being filled with a ServiceAccount's token.
    - expression: >-
        !variables.isSecret || variables.states.all(secret, secret.type == '5spot.finos.org/kata'
        && size(secret.metadata.?finalizers.orValue([])) == 0
        && secret.?data.orValue({}).all(key, key in ['kata.toml', 'kata.toml.base64'])
        && size(secret.metadata.?ownerReferences.orValue([])) == 1
        && secret.metadata.ownerReferences.all(owner, owner.apiVersion.startsWith('5spot.finos.org/')
        && owner.kind == 'ScheduledMachine' && owner.name + '-kata' == secret.metadata.name))
      message: the manager's account writes no Secret but NAME-kata, of type 5spot.finos.org/kata, that ScheduledMachine NAME owns
      reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
{{ include "fivespot.metadata" (dict "name" $name) }}
spec:
  policyName: {{ $name }}
  validationActions: [Deny]

{{- include "fivespot.grant" (dict
  "name" (printf "%s-workload-access" $manager.name)
  "namespace" $namespace
  "rules" (fromYamlArray `[{apiGroups: [""], resources: [secrets], verbs: [get, list, watch, create, delete]}]`)
  "accounts" (list $account)) }}
{{- end }}

{{- with $policies }}
{{- include "fivespot.grant" (dict
  "name" (printf "%s-workload-policies" $manager.name)
  "rules" (list (dict
    "apiGroups" (list "admissionregistration.k8s.io")
    "resources" (list "validatingadmissionpolicies" "validatingadmissionpolicybindings")
    "resourceNames" .
    "verbs" (list "get")))
  "accounts" (list $account)) }}
{{- end }}
{{- end }}

{{- range $access.namespaces }}
  {{- if not (has . $served) }}
    {{- fail (printf "workloadAccess.namespaces: no machine controller of this release works in %s; see `namespaces` and `layout`" .) }}
  {{- end }}
{{- end }}
{{- if and $served (not .Values.rbac.clusterRoles) }}
  {{- fail "workloadAccess.namespaces: it needs admission policies and a ClusterRole, which `rbac.clusterRoles: false` rules out" }}
{{- end }}
{{- if and (or $access.servers $access.kataNamespaces) (not $served) }}
  {{- fail "workloadAccess.servers and kataNamespaces: have no effect without workloadAccess.namespaces" }}
{{- end }}
