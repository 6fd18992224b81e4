# The role for the owners of servers, and the policy that confines it. They are one file, because the role alone would
# allow any change of any ScheduledMachine. Bind the role in a namespace:
#
#   kubectl -n lab create rolebinding owners --clusterrole=5spot-owner --group=staff
#
# The verb `reclaim`, which no request has, marks those whom the policy confines. Whoever may also `update` a
# ScheduledMachine is not confined, since that allows all that a patch can do.
#
# Where the managers run under other ServiceAccounts, change the match condition.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: scheduledmachine-owner
  labels:
    app.kubernetes.io/name: fivespot
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [5spot.finos.org]
        apiVersions: ["*"]
        operations: [UPDATE]
        resources: [scheduledmachines]
  matchConditions:
    # The managers are left out, so that they go on working if the role is bound to everybody.
    - name: has-only-the-owners-role
      expression: >-
        !(request.userInfo.username in ['system:serviceaccount:5spot-system:5spot-controller'])
        && !(request.userInfo.username in ['system:serviceaccount:5spot-system:5spot-fleet'])
        && [authorizer.requestResource.check('reclaim')].exists(marked, marked.allowed() || marked.errored())
        && !authorizer.requestResource.check('update').allowed()
  variables:
    - name: user
      expression: request.userInfo.username
    - name: prefix
      expression: "'5spot.finos.org/reclaim.'"
    - name: before
      expression: oldObject.metadata.?annotations.orValue({})
    - name: after
      expression: object.metadata.?annotations.orValue({})
    # Keys whose value is removed or replaced, and keys that get a value.
    - name: dropped
      expression: variables.before.filter(key, variables.after[?key] != variables.before[?key])
    - name: written
      expression: variables.after.filter(key, variables.after[?key] != variables.before[?key])
    # The keys of the requester's reclaims, before and after. The author is what precedes the last "|" of the value.
    - name: own
      expression: >-
        [variables.before, variables.after].map(annotations, annotations.filter(key, key.startsWith(variables.prefix)
        && annotations[key].startsWith(variables.user + '|') && annotations[key].lastIndexOf('|') == size(variables.user)))
    # Who has applied which part of the spec, before and after. GitOps tools prune by it.
    - name: appliers
      expression: >-
        [oldObject, object].map(each, each.metadata.?managedFields.orValue([])
        .filter(entry, entry.operation == 'Apply' && 'f:spec' in entry.fieldsV1)
        .map(entry, [entry.manager, entry.fieldsV1['f:spec']]))
  validations:
    - expression: >-
        variables.user in oldObject.spec.?owners.?users.orValue([])
        || oldObject.spec.?owners.?groups.orValue([]).exists(group, group in request.userInfo.groups)
      message: this server is not yours, since spec.owners names neither you nor one of your groups
      reason: Forbidden
    - expression: >-
        object.spec == oldObject.spec
        && object.metadata.?labels == oldObject.metadata.?labels
        && object.metadata.?finalizers == oldObject.metadata.?finalizers
        && object.metadata.?ownerReferences == oldObject.metadata.?ownerReferences
        && object.metadata.?generateName == oldObject.metadata.?generateName
        && size(variables.appliers[0]) == size(variables.appliers[1])
        && variables.appliers[0].all(applier, applier in variables.appliers[1])
        && variables.dropped.all(key, key.startsWith(variables.prefix))
        && variables.written.all(key, key.startsWith(variables.prefix))
      message: an owner changes nothing but annotations 5spot.finos.org/reclaim.NAME
      reason: Forbidden
    - expression: variables.dropped.all(key, key in variables.own[0])
      message: an owner does not change or end somebody else's reclaim
      reason: Forbidden
    - expression: variables.written.all(key, key in variables.own[1] && size(variables.after[key]) <= 4096)
      message: >-
        the value of a reclaim is your own name as `kubectl auth whoami` shows it, one "|" and a JSON object, in at most
        4096 characters
      reason: Forbidden
    # An owner who has used up their bookings can still take the server back, with one reclaim that has no start.
    - expression: >-
        size(variables.own[1]) <= 16 || size(variables.own[1]) <= size(variables.own[0])
        || (size(variables.own[1]) == 17 && variables.own[1].exists_one(key, !variables.after[key].contains('"from":')))
      message: you have 16 reclaims and bookings on this server; end one first
      reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: scheduledmachine-owner
  labels:
    app.kubernetes.io/name: fivespot
spec:
  policyName: scheduledmachine-owner
  validationActions: [Deny]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: 5spot-owner
  labels:
    app.kubernetes.io/name: fivespot
rules:
  - apiGroups: [5spot.finos.org]
    resources: [scheduledmachines]
    verbs: [get, list, watch, patch, reclaim]
  - apiGroups: [spotschedules.5spot.finos.org]
    resources:
      - capitalmarketsschedules
      - changefreezeschedules
      - compositeschedules
      - manualschedules
      - mirroredschedules
      - prometheusschedules
      - timebasedspotschedules
    verbs: [get, list, watch]
