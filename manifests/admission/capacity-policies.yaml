# The controller writes the target of a ScheduledCapacity with its own rights, so the author must have them too. CEL has
# no discovery: the resource is guessed as the lower-case kind + "s", as in policy.yaml.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: scheduledcapacity-validation
  labels:
    app.kubernetes.io/name: fivespot
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [5spot.finos.org]
        apiVersions: ["*"]
        operations: [CREATE, UPDATE]
        resources: [scheduledcapacities]
  matchConditions:
    # As with a ScheduledMachine, whoever may edit it may stop it. Starting it again is judged.
    - name: more-than-a-stop
      expression: >-
        oldObject == null
        || !([object.spec, oldObject.spec].all(spec, spec.all(field,
        field in ['killSwitch', 'enabled'] || object.spec[?field] == oldObject.spec[?field]))
        && (object.spec.killSwitch == oldObject.spec.killSwitch || object.spec.killSwitch)
        && (object.spec.enabled == oldObject.spec.enabled || !object.spec.enabled))
  variables:
    - name: owns
      expression: has(object.spec.target)
    - name: apiVersion
      expression: "variables.owns ? object.spec.target.apiVersion : object.spec.scaleTargetRef.apiVersion"
    - name: group
      expression: "variables.apiVersion.contains('/') ? variables.apiVersion.split('/')[0] : ''"
    - name: resource
      expression: "(variables.owns ? object.spec.target.kind : object.spec.scaleTargetRef.kind).lowerAscii() + 's'"
    - name: name
      expression: "variables.owns ? object.metadata.name : object.spec.scaleTargetRef.name"
    - name: target
      expression: variables.resource + '.' + variables.group + ' ' + variables.name + ' in namespace ' + request.namespace
  validations:
    - expression: >-
        !variables.owns || ['create', 'patch'].all(verb, authorizer.group(variables.group).resource(variables.resource)
        .namespace(request.namespace).name(variables.name).check(verb).allowed())
      messageExpression: >-
        'spec.target: you may not create and patch ' + variables.target + ', so a ScheduledCapacity may not do it for you'
      reason: Forbidden
    - expression: >-
        variables.owns || ['patch', 'update'].exists(verb, authorizer.group(variables.group).resource(variables.resource)
        .subresource('scale').namespace(request.namespace).name(variables.name).check(verb).allowed())
      messageExpression: >-
        'spec.scaleTargetRef: you may not scale ' + variables.target + ', so a ScheduledCapacity may not do it for you'
      reason: Forbidden
    # After an edit from ranges to values, the controller removes the annotations.
    - expression: >-
        !(has(object.spec.capacity.activeRange) || (oldObject != null && has(oldObject.spec.capacity.activeRange)))
        || ['patch', 'update'].exists(verb, authorizer.group(variables.group)
        .resource(variables.resource).namespace(request.namespace).name(variables.name).check(verb).allowed())
      messageExpression: >-
        'spec.capacity.activeRange: you may not annotate ' + variables.target
        + ', so a ScheduledCapacity may not do it for you'
      reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: scheduledcapacity-validation
  labels:
    app.kubernetes.io/name: fivespot
spec:
  policyName: scheduledcapacity-validation
  validationActions: [Deny]
---
# What the fleet's account may do to targets, apart from scaling them: write objects that a ScheduledCapacity of their name
# controls, and of all others only set the autoscaler's two annotations, or remove both.
# A restored target, which has both marks and no controller,
# can be given another ScheduledCapacity of its name than the recorded one, in the write that sizes it.
# Its spec can also change without that: on OpenShift a new owner needs the right to delete, and a hand-back cannot wait.
# Groups of --capacity-groups belong in the list below.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: scheduledcapacity-controller
  labels:
    app.kubernetes.io/name: fivespot
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [banlieue.io, cluster.x-k8s.io]
        apiVersions: ["*"]
        operations: [CREATE, UPDATE]
        resources: ["*"]
  matchConditions:
    - name: the-fleet
      expression: request.userInfo.username in ['system:serviceaccount:5spot-system:5spot-fleet']
  variables:
    - name: judged
      expression: "request.operation == 'CREATE' ? object : oldObject"
    - name: owned
      expression: >-
        variables.judged.metadata.?ownerReferences.orValue([]).exists(owner,
        owner.apiVersion.startsWith('5spot.finos.org/') && owner.kind == 'ScheduledCapacity'
        && owner.name == variables.judged.metadata.name && owner.?controller.orValue(false))
    - name: annotations
      expression: object.metadata.?annotations.orValue({})
    - name: oldAnnotations
      expression: variables.judged.metadata.?annotations.orValue({})
    - name: owners
      expression: object.metadata.?ownerReferences.orValue([])
    - name: oldOwners
      expression: variables.judged.metadata.?ownerReferences.orValue([])
    - name: restored
      expression: >-
        ['5spot.finos.org/template-hash', '5spot.finos.org/scheduled-capacity-uid'].all(key, key in variables.oldAnnotations)
        && !variables.oldOwners.exists(owner, owner.?controller.orValue(false))
    - name: adopts
      expression: >-
        variables.restored
        && size(variables.owners) == size(variables.oldOwners) + 1
        && variables.oldOwners.all(owner, owner in variables.owners)
        && variables.owners.exists(owner, owner.apiVersion.startsWith('5spot.finos.org/') && owner.kind == 'ScheduledCapacity'
        && owner.name == object.metadata.name && owner.?controller.orValue(false)
        && owner.uid != variables.oldAnnotations['5spot.finos.org/scheduled-capacity-uid'])
    - name: range
      expression: >-
        ['cluster.x-k8s.io/cluster-api-autoscaler-node-group-min-size',
        'cluster.x-k8s.io/cluster-api-autoscaler-node-group-max-size']
  validations:
    - expression: request.operation != 'CREATE' || variables.owned
      message: the fleet's account creates only targets that a ScheduledCapacity of the same name controls
      reason: Forbidden
    - expression: >-
        request.operation == 'CREATE' || variables.owned || variables.adopts
        || ((variables.restored || object.?spec == oldObject.?spec)
        && object.metadata.?labels == oldObject.metadata.?labels
        && variables.owners == variables.oldOwners
        && object.metadata.?finalizers == oldObject.metadata.?finalizers
        && variables.annotations.all(key, key in variables.range
        || variables.oldAnnotations[?key] == optional.of(variables.annotations[key]))
        && variables.oldAnnotations.all(key, key in variables.annotations
        || (key in variables.range && variables.range.all(limit, !(limit in variables.annotations)))))
      message: the fleet's account changes nothing of another's object but its scale and the autoscaler's range
      reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: scheduledcapacity-controller
  labels:
    app.kubernetes.io/name: fivespot
spec:
  policyName: scheduledcapacity-controller
  validationActions: [Deny]
