# What a ScheduledMachine may ask for. The schema says most of it too; the policy adds what a schema cannot know (who is
# asking, and which groups this cluster allows), and holds where an older schema is installed.
#
# The controller creates the Machine and the embedded objects with its own rights. Without the three authorizer checks,
# whoever may write a ScheduledMachine could create objects that RBAC denies them. CEL has no discovery, so the resource
# of an embedded object is guessed as the lower-case kind + "s"; grant `create` on that name where a kind's plural is
# irregular.
#
# The template of a ScheduledMachineSet is judged here too, by the same rules, so rules read variables.spec, never
# object.spec. The set's controller needs no right on Machines: its author was checked, and `create` on
# members.sets.5spot.finos.org, which no server serves, stands in for the three checks.
#
# To allow kinds of another group: add it to the lists below and to those of controller-policy.yaml, and grant get,
# list, watch, create and delete on them by a ClusterRole labelled 5spot.finos.org/aggregate-to-controller: "true".
#
# To allow a label or annotation key that is denied because it gives power over nodes, deletions or a ClusterTopology: add
# it to the variable permittedKeys, as the whole key or as a prefix that ends with "/".
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: scheduledmachine-validation
  labels:
    app.kubernetes.io/name: fivespot
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      # Without subresources: a status is never judged.
      - apiGroups: [5spot.finos.org]
        apiVersions: ["*"]
        operations: [CREATE, UPDATE]
        resources: [scheduledmachines, scheduledmachinesets]
  matchConditions:
    # The garbage collector and the controller must be able to take finalizers off; neither may create infrastructure.
    - name: not-being-deleted
      expression: "!has(object.metadata.deletionTimestamp)"
    # An object stored before a rule existed still takes labels, annotations and finalizers.
    - name: new-or-changed-spec
      expression: oldObject == null || object.spec != oldObject.spec
    # Stopping a machine is never refused, whatever else is wrong with the object and whoever asks. Clearing the kill
    # switch and enabling again are judged, so that nobody has a machine made by stopping and starting one.
    - name: more-than-a-stop
      expression: >-
        oldObject == null || request.resource.resource == 'scheduledmachinesets'
        || !([object.spec, oldObject.spec].all(spec, spec.all(field,
        field in ['killSwitch', 'enabled'] || object.spec[?field] == oldObject.spec[?field]))
        && (object.spec.?killSwitch == oldObject.spec.?killSwitch || object.spec.?killSwitch.orValue(false))
        && (object.spec.?enabled == oldObject.spec.?enabled || !object.spec.?enabled.orValue(true)))
    - name: more-than-a-stop-of-a-set
      expression: >-
        oldObject == null || request.resource.resource != 'scheduledmachinesets'
        || !(size(object.spec) == size(oldObject.spec)
        && object.spec.all(field, field == 'template' || object.spec[?field] == oldObject.spec[?field])
        && object.spec.template.?metadata == oldObject.spec.template.?metadata
        && size(object.spec.template.spec) == size(oldObject.spec.template.spec)
        && object.spec.template.spec.all(field, object.spec.template.spec[?field] == oldObject.spec.template.spec[?field]
        || (field == 'killSwitch' && object.spec.template.spec.killSwitch)
        || (field == 'enabled' && !object.spec.template.spec.enabled)))
  variables:
    # For administrators: keys that are permitted although the last rule on keys denies them. A whole key, or a prefix
    # that ends with "/", such as ['node-restriction.kubernetes.io/', 'pre-drain.delete.hook.machine.cluster.x-k8s.io/backup'].
    - name: permittedKeys
      expression: "[]"
    - name: spec
      expression: "request.resource.resource == 'scheduledmachinesets' ? object.spec.template.spec : object.spec"
    - name: forASet
      expression: >-
        request.resource.resource == 'scheduledmachines'
        && '5spot.finos.org/set' in object.metadata.?labels.orValue({})
        && authorizer.group('sets.5spot.finos.org').resource('members').namespace(request.namespace).check('create').allowed()
    - name: bootstrapGroup
      expression: >-
        variables.spec.bootstrapSpec.apiVersion.contains('/') ? variables.spec.bootstrapSpec.apiVersion.split('/')[0] : ''
    - name: bootstrapResource
      expression: variables.spec.bootstrapSpec.kind.lowerAscii() + 's'
    - name: infrastructureGroup
      expression: >-
        variables.spec.infrastructureSpec.apiVersion.contains('/')
        ? variables.spec.infrastructureSpec.apiVersion.split('/')[0] : ''
    - name: infrastructureResource
      expression: variables.spec.infrastructureSpec.kind.lowerAscii() + 's'
    - name: durationPattern
      expression: >-
        '^[+]?(0|(0*[0-9]{1,5}([.][0-9]*)?h|0*[0-9]{1,9}([.][0-9]*)?m?s|0*[0-9]{1,6}([.][0-9]*)?m'
        + '|0*[0-9]{1,15}([.][0-9]*)?[nuµμ]s|[.][0-9]+([nuµμm]?s|m|h))+)$'
    - name: gracefulShutdownTimeout
      expression: "has(variables.spec.gracefulShutdownTimeout) ? variables.spec.gracefulShutdownTimeout : '0s'"
    - name: nodeDrainTimeout
      expression: "has(variables.spec.nodeDrainTimeout) ? variables.spec.nodeDrainTimeout : '0s'"
    - name: taints
      expression: "has(variables.spec.nodeTaints) ? variables.spec.nodeTaints : []"
    # Label and annotation keys of all three templates.
    - name: templateKeys
      expression: >-
        (has(variables.spec.machineTemplate) && has(variables.spec.machineTemplate.labels)
        ? variables.spec.machineTemplate.labels.map(key, key) : [])
        + (has(variables.spec.machineTemplate) && has(variables.spec.machineTemplate.annotations)
        ? variables.spec.machineTemplate.annotations.map(key, key) : [])
        + (has(variables.spec.bootstrapSpec.metadata) && has(variables.spec.bootstrapSpec.metadata.labels)
        ? variables.spec.bootstrapSpec.metadata.labels.map(key, key) : [])
        + (has(variables.spec.bootstrapSpec.metadata) && has(variables.spec.bootstrapSpec.metadata.annotations)
        ? variables.spec.bootstrapSpec.metadata.annotations.map(key, key) : [])
        + (has(variables.spec.infrastructureSpec.metadata) && has(variables.spec.infrastructureSpec.metadata.labels)
        ? variables.spec.infrastructureSpec.metadata.labels.map(key, key) : [])
        + (has(variables.spec.infrastructureSpec.metadata) && has(variables.spec.infrastructureSpec.metadata.annotations)
        ? variables.spec.infrastructureSpec.metadata.annotations.map(key, key) : [])
    # Keys with power beyond the machine: deletion hooks hold up a deletion, a kill switch's too. Cluster API copies the
    # node labels to nodes, where workloads and admission rules trust them. Topology keys claim a Machine for one.
    - name: deniedKeys
      expression: >-
        variables.templateKeys.filter(key, (key.startsWith('pre-drain.delete.hook.')
        || key.startsWith('pre-terminate.delete.hook.')
        || key.startsWith('node-restriction.kubernetes.io/') || key.contains('.node-restriction.kubernetes.io/')
        || key == 'node-role.kubernetes.io/control-plane' || key == 'node-role.kubernetes.io/master'
        || key.startsWith('topology.cluster.x-k8s.io/'))
        && !variables.permittedKeys.exists(permitted, key == permitted
        || (permitted.endsWith('/') && key.startsWith(permitted))))
  validations:
    - expression: >-
        variables.forASet
        || authorizer.group('cluster.x-k8s.io').resource('machines').namespace(request.namespace).check('create').allowed()
      messageExpression: >-
        'spec: you may not create machines.cluster.x-k8s.io in namespace ' + request.namespace
        + ', so a ScheduledMachine may not do it for you'
      message: "spec: you may not create Machines, so a ScheduledMachine may not do it for you"
      reason: Forbidden

    - expression: >-
        size(variables.spec.clusterName) <= 63 && variables.spec.clusterName.matches('^[A-Za-z0-9][A-Za-z0-9._-]*$')
      message: >-
        spec.clusterName must be 1 to 63 letters, digits, '.', '_' and '-', beginning with a letter or digit

    - expression: variables.spec.schedule.apiVersion.startsWith('spotschedules.5spot.finos.org/')
      message: spec.schedule.apiVersion must be of the group spotschedules.5spot.finos.org

    - expression: >-
        variables.gracefulShutdownTimeout.matches(variables.durationPattern)
        && duration(variables.gracefulShutdownTimeout) <= duration('24h')
      message: spec.gracefulShutdownTimeout must be a duration such as 90m or 1h30m, and at most 24h
    - expression: >-
        variables.nodeDrainTimeout.matches(variables.durationPattern)
        && duration(variables.nodeDrainTimeout) <= duration('24h')
      message: spec.nodeDrainTimeout must be a duration such as 90m or 1h30m, and at most 24h

    - expression: variables.bootstrapGroup != ''
      message: >-
        spec.bootstrapSpec.apiVersion must name a group and a version, such as bootstrap.cluster.x-k8s.io/v1beta2; core
        versions are refused
    - expression: >-
        variables.bootstrapGroup == '' || variables.bootstrapGroup in ['bootstrap.cluster.x-k8s.io', 'k0smotron.io']
      message: spec.bootstrapSpec.apiVersion must be of the group bootstrap.cluster.x-k8s.io or k0smotron.io
      reason: Forbidden
    - expression: variables.spec.bootstrapSpec.kind != ''
      message: spec.bootstrapSpec.kind must not be empty
    - expression: >-
        !has(variables.spec.bootstrapSpec.metadata) || (!has(variables.spec.bootstrapSpec.metadata.name)
        && !has(variables.spec.bootstrapSpec.metadata.namespace))
      message: >-
        spec.bootstrapSpec.metadata.name and .namespace must not be set: they are the ScheduledMachine's own
    - expression: >-
        variables.bootstrapGroup == '' || variables.spec.bootstrapSpec.kind == '' || variables.forASet
        || authorizer.group(variables.bootstrapGroup).resource(variables.bootstrapResource)
        .namespace(request.namespace).check('create').allowed()
      messageExpression: >-
        'spec.bootstrapSpec: you may not create ' + variables.bootstrapResource + '.' + variables.bootstrapGroup
        + ' in namespace ' + request.namespace + ', so a ScheduledMachine may not do it for you'
      message: "spec.bootstrapSpec: you may not create that resource, so a ScheduledMachine may not do it for you"
      reason: Forbidden

    - expression: variables.infrastructureGroup != ''
      message: >-
        spec.infrastructureSpec.apiVersion must name a group and a version, such as
        infrastructure.cluster.x-k8s.io/v1beta2; core versions are refused
    - expression: >-
        variables.infrastructureGroup == ''
        || variables.infrastructureGroup in ['infrastructure.cluster.x-k8s.io', 'k0smotron.io']
      message: spec.infrastructureSpec.apiVersion must be of the group infrastructure.cluster.x-k8s.io or k0smotron.io
      reason: Forbidden
    - expression: variables.spec.infrastructureSpec.kind != ''
      message: spec.infrastructureSpec.kind must not be empty
    - expression: >-
        !has(variables.spec.infrastructureSpec.metadata) || (!has(variables.spec.infrastructureSpec.metadata.name)
        && !has(variables.spec.infrastructureSpec.metadata.namespace))
      message: >-
        spec.infrastructureSpec.metadata.name and .namespace must not be set: they are the ScheduledMachine's own
    - expression: >-
        variables.infrastructureGroup == '' || variables.spec.infrastructureSpec.kind == '' || variables.forASet
        || authorizer.group(variables.infrastructureGroup).resource(variables.infrastructureResource)
        .namespace(request.namespace).check('create').allowed()
      messageExpression: >-
        'spec.infrastructureSpec: you may not create ' + variables.infrastructureResource + '.'
        + variables.infrastructureGroup + ' in namespace ' + request.namespace
        + ', so a ScheduledMachine may not do it for you'
      message: "spec.infrastructureSpec: you may not create that resource, so a ScheduledMachine may not do it for you"
      reason: Forbidden

    - expression: >-
        variables.templateKeys.all(key, key in ['cluster.x-k8s.io/watch-filter', 'cluster.x-k8s.io/skip-remediation']
        || !(key.startsWith('kubernetes.io/') || key.startsWith('k8s.io/')
        || key.startsWith('cluster.x-k8s.io/') || key.startsWith('5spot.finos.org/')))
      message: >-
        labels and annotations of spec.machineTemplate, spec.bootstrapSpec and spec.infrastructureSpec must not begin
        with the reserved prefixes kubernetes.io/, k8s.io/, cluster.x-k8s.io/, 5spot.finos.org/, except
        cluster.x-k8s.io/watch-filter and cluster.x-k8s.io/skip-remediation

    - expression: size(variables.deniedKeys) == 0
      messageExpression: >-
        'labels and annotations of spec.machineTemplate, spec.bootstrapSpec and spec.infrastructureSpec must not give power '
        + 'over nodes, deletions or topologies: ' + variables.deniedKeys.join(', ')
        + '; an administrator can permit a key in the policy (permittedKeys)'
      message: >-
        labels and annotations of spec.machineTemplate, spec.bootstrapSpec and spec.infrastructureSpec must not give power
        over nodes, deletions or topologies; an administrator can permit a key in the policy (permittedKeys)
      reason: Forbidden

    - expression: >-
        variables.taints.all(taint, size(taint.key) <= 253
        && taint.key.matches('^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'))
      message: "spec.nodeTaints: keys must be qualified names of at most 253 characters, such as example.com/spot"
    - expression: "variables.taints.all(taint, !has(taint.value) || size(taint.value) <= 63)"
      message: "spec.nodeTaints: values must be at most 63 characters"
    - expression: >-
        !variables.taints.exists(taint, taint.key.startsWith('5spot.finos.org/')
        || taint.key.startsWith('kubernetes.io/') || taint.key.startsWith('node.kubernetes.io/')
        || taint.key.startsWith('node-role.kubernetes.io/')
        || taint.key.startsWith('node.cloudprovider.kubernetes.io/')
        || taint.key.startsWith('node.cluster.x-k8s.io/'))
      message: >-
        spec.nodeTaints: keys must not begin with the reserved prefixes 5spot.finos.org/, kubernetes.io/,
        node.kubernetes.io/, node-role.kubernetes.io/, node.cloudprovider.kubernetes.io/, node.cluster.x-k8s.io/
    - expression: >-
        variables.taints.all(taint, variables.taints.exists_one(other,
        other.key == taint.key && other.effect == taint.effect))
      message: "spec.nodeTaints: the same key must not occur with the same effect twice"
