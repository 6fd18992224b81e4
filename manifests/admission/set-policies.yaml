# Who may write a ScheduledMachineSet: whoever may do to ScheduledMachines what the set does. policy.yaml judges its
# template. A host can change no kind, label or annotation of the objects that are created, so the template suffices.
#
# Who may make a ScheduledMachine a member, or write the set's record on it: only the set's account. Otherwise whoever may
# edit one could have the set delete it, or take back a stop. Anybody may remove these marks.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: scheduledmachineset-validation
  labels:
    app.kubernetes.io/name: fivespot
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [5spot.finos.org]
        apiVersions: ["*"]
        operations: [CREATE, UPDATE, DELETE]
        resources: [scheduledmachinesets]
      - apiGroups: [5spot.finos.org]
        apiVersions: ["*"]
        operations: [UPDATE]
        resources: [scheduledmachines]
  matchConditions:
    - name: new-or-changed-spec-or-marks
      expression: >-
        request.resource.resource == 'scheduledmachinesets'
        ? request.operation != 'UPDATE' || object.spec != oldObject.spec
        : !(object.metadata.?labels[?'5spot.finos.org/set']
        in [optional.none(), oldObject.metadata.?labels[?'5spot.finos.org/set']]
        && object.metadata.?annotations[?'5spot.finos.org/set-applied']
        in [optional.none(), oldObject.metadata.?annotations[?'5spot.finos.org/set-applied']])
    # As in policy.yaml, a stop is never refused.
    - name: more-than-a-stop
      expression: >-
        request.operation != 'UPDATE' || request.resource.resource != 'scheduledmachinesets'
        || !(size(object.spec) == size(oldObject.spec)
        && object.spec.all(field, field == 'template' || object.spec[?field] == oldObject.spec[?field])
        && object.spec.template.?metadata == oldObject.spec.template.?metadata
        && size(object.spec.template.spec) == size(oldObject.spec.template.spec)
        && object.spec.template.spec.all(field, object.spec.template.spec[?field] == oldObject.spec.template.spec[?field]
        || (field == 'killSwitch' && object.spec.template.spec.killSwitch)
        || (field == 'enabled' && !object.spec.template.spec.enabled)))
  variables:
    - name: writesASet
      expression: request.resource.resource == 'scheduledmachinesets' && request.operation != 'DELETE'
  validations:
    - expression: >-
        request.resource.resource == 'scheduledmachinesets'
        || authorizer.group('sets.5spot.finos.org').resource('members').namespace(request.namespace).check('create').allowed()
      message: >-
        only the set writes the label 5spot.finos.org/set and the annotation 5spot.finos.org/set-applied; to add a member,
        list it in spec.hosts of a set with spec.adopt
      reason: Forbidden
    - expression: >-
        !variables.writesASet
        || authorizer.group('5spot.finos.org').resource('scheduledmachines').namespace(request.namespace).check('create').allowed()
      message: "spec: you may not create ScheduledMachines in this namespace, so a set may not do it for you"
      reason: Forbidden
    - expression: >-
        !variables.writesASet
        || authorizer.group('5spot.finos.org').resource('scheduledmachines').namespace(request.namespace).check('patch').allowed()
      message: "spec: you may not patch ScheduledMachines in this namespace, so a set may not do it for you"
      reason: Forbidden
    - expression: >-
        !variables.writesASet || !object.spec.adopt
        || authorizer.group('5spot.finos.org').resource('scheduledmachines').namespace(request.namespace).check('delete').allowed()
      message: "spec: you may not delete ScheduledMachines in this namespace, so a set may not do it for you"
      reason: Forbidden
    # Members have no owner reference, so the request would remove the machines that it means to keep.
    - expression: >-
        request.operation != 'DELETE' || oldObject.spec.whenRemoved == 'Keep'
        || (dyn(request.options).?propagationPolicy.orValue('') != 'Orphan'
        && !dyn(request.options).?orphanDependents.orValue(false))
      message: "to delete a set and keep its ScheduledMachines, first set spec.whenRemoved to Keep"
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: scheduledmachineset-validation
  labels:
    app.kubernetes.io/name: fivespot
spec:
  policyName: scheduledmachineset-validation
  validationActions: [Deny]
---
# What the account of the set controller may do, by whatever process uses its token:
#
# - It writes only ScheduledMachines with the label of a set, or gives them that label, and deletes only disabled ones.
# - It changes no finalizer, owner, hold or reclaim of theirs.
# - Of a set it changes its own finalizer, and nothing else.
#
# Where it runs under another ServiceAccount, change the match condition.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: scheduledmachineset-controller
  labels:
    app.kubernetes.io/name: fivespot
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [5spot.finos.org]
        apiVersions: ["*"]
        operations: [CREATE, UPDATE, DELETE]
        resources: [scheduledmachines, scheduledmachinesets]
  matchConditions:
    - name: the-manager
      expression: request.userInfo.username in ['system:serviceaccount:5spot-system:5spot-fleet']
  variables:
    - name: isSet
      expression: request.resource.resource == 'scheduledmachinesets'
    - name: before
      expression: "request.operation == 'CREATE' ? dyn({}) : oldObject.metadata"
    - name: after
      expression: "request.operation == 'DELETE' ? oldObject.metadata : object.metadata"
    - name: ownFinalizers
      expression: "variables.isSet ? ['5spot.finos.org/scheduledmachineset'] : []"
  validations:
    - expression: >-
        variables.isSet || '5spot.finos.org/set' in variables.before.?labels.orValue({})
        || '5spot.finos.org/set' in variables.after.?labels.orValue({})
      message: the account of the set controller writes only ScheduledMachines with the label 5spot.finos.org/set
      reason: Forbidden
    - expression: request.operation != 'DELETE' || (!variables.isSet && !oldObject.spec.enabled)
      message: the account of the set controller deletes only disabled ScheduledMachines
      reason: Forbidden
    - expression: >-
        variables.after.?ownerReferences == variables.before.?ownerReferences
        && variables.after.?finalizers.orValue([]).filter(each, !(each in variables.ownFinalizers))
        == variables.before.?finalizers.orValue([]).filter(each, !(each in variables.ownFinalizers))
        && [variables.before.?annotations.orValue({}), variables.after.?annotations.orValue({})].all(annotations,
        annotations.all(key, !(key in ['cluster.x-k8s.io/paused', '5spot.finos.org/reclaim', '5spot.finos.org/emergency-reclaim']
        || key.startsWith('5spot.finos.org/reclaim.'))
        || variables.after.?annotations[?key] == variables.before.?annotations[?key]))
      message: the account of the set controller changes no owner, hold or reclaim, and no finalizer but its own
      reason: Forbidden
    - expression: >-
        !variables.isSet || (request.operation == 'UPDATE' && object.spec == oldObject.spec
        && variables.after.?labels == variables.before.?labels
        && variables.after.?annotations == variables.before.?annotations)
      message: the account of the set controller changes nothing of a set but its own finalizer
      reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: scheduledmachineset-controller
  labels:
    app.kubernetes.io/name: fivespot
spec:
  policyName: scheduledmachineset-controller
  validationActions: [Deny]
