# Valid inputs, by target. A string stands for its bytes, anything else for its JSON.
watch-lines:
  - type: MODIFIED
    object: &object
      apiVersion: v1
      kind: Namespace
      metadata:
        name: web
        namespace: team
        uid: u1
        resourceVersion: "7"
        generation: 2
        deletionTimestamp: "2027-03-01T08:00:00Z"
        deletionGracePeriodSeconds: 0
        finalizers: []
        labels: {app: web}
        annotations: {note: "a \"b\" }"}
        ownerReferences: [{apiVersion: v1, kind: Node, name: a, uid: u0, controller: true}]
        managedFields: [{manager: kubectl, fieldsV1: {"f:spec": {}}}]
      spec: {finalizers: [kubernetes]}
  - {type: BOOKMARK, object: {metadata: {resourceVersion: "9"}}}
  - type: ERROR
    object: &status
      kind: Status
      status: Failure
      message: 'widgets "web" is invalid'
      reason: Invalid
      code: 422
      details:
        name: web
        retryAfterSeconds: 1
        causes: [{reason: FieldValueInvalid, message: 'Invalid value: "large": too large', field: spec.size}]
lists:
  - {kind: List, metadata: {resourceVersion: "9", continue: abc, remainingItemCount: 1}, items: [*object]}
status:
  - *status
  - "<html><title>502 Bad Gateway</title></html>"
headers:
  - "120"
  - "Mon, 01 Mar 2027 08:00:00 +0100"
  - '299 - "unknown field \"spec.size\"", 299 - "v1beta1 is deprecated"'
http-responses:
  - "HTTP/1.1 200 OK\r\nWarning: 299 - \"unknown field\"\r\nContent-Length: 2\r\n\r\n{}"
  - "HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n2;a=b\r\n{}\r\n1\r\n\n\r\n0\r\nSum: 1\r\n\r\n"
  - "HTTP/1.0 503 Unavailable\r\nConnection: close\r\n\r\nlater"
  - "HTTP/1.1 204 No Content\r\n\r\n"
  - !!binary SFRUUC8xLjEgMjAwIE9LDQpDb250ZW50LUVuY29kaW5nOiBnemlwDQoNCh+LCAAAAAAAAgOrrgUAQ7+mowIAAAA=
kubeconfig:
  - current-context: a
    contexts: [{name: a, context: {cluster: a, user: a, namespace: team}}]
    clusters:
      - name: a
        cluster: {server: "https://[::1]:6443/a", insecure-skip-tls-verify: true, tls-server-name: a, proxy-url: "http://a:1"}
    users: [{name: a, user: {token: e30.eyJleHAiOjQwMDAwMDAwMDB9.c2ln, as: b, as-groups: [c], as-user-extra: {d: [e]}}}]
  # Without TLS no plugin is run, whatever becomes of its command.
  - |
    current-context: &name a
    contexts:
    - {name: *name, context: {cluster: a, user: a}}
    clusters:
    - name: a
      cluster: {server: "localhost:8080", certificate-authority-data: YQ==}
    users:
    - name: a
      user: &user
        tokenFile: token
        exec: {command: ./missing, args: [a], env: [{name: A, value: secret-value}]}
yaml-files:
  - |
    kind: &name TimeBasedSpotSchedule
    metadata: &user {name: *name, generation: 0x1}
    spec:
      <<: *user
      windows: [{days: [mon-fri], start: 08:00, end: "18:00", weight: 1.5}]
    ---
    enabled: true
provider-status:
  - status:
      active: true
      observedGeneration: 3
      lastTransitionTime: "2027-03-01T08:00:00.5+01:00"
      conditions: [{type: Other, status: "False"}, {type: Ready, status: "True", reason: Open, message: closes at 18:00}]
override-records:
  - - {name: a, active: true, state: InForce, until: nextTransition, startedAt: "2027-03-01T07:00:00Z",
       endsAt: "2027-03-01T17:00:00Z", baseActive: false, openEnded: false}
leases:
  - metadata: {name: a, uid: u, resourceVersion: "1", annotations: {members: "a,b"}}
    spec: {holderIdentity: b, leaseDurationSeconds: 15, leaseTransitions: 3, renewTime: "2027-03-01T08:00:00.000000Z"}
scheduled-machines:
  - spec:
      schedule: {apiVersion: spotschedules.5spot.finos.org/v1alpha1, kind: ManualSchedule, name: hours}
      clusterName: prod
      enabled: true
      priority: 50
      gracefulShutdownTimeout: 05m
      nodeDrainTimeout: 0s
      bootstrapSpec: {apiVersion: bootstrap.cluster.x-k8s.io/v1beta1, kind: A, spec: {token: abcdef}}
      infrastructureSpec:
        {apiVersion: infrastructure.cluster.x-k8s.io/v1beta1, kind: B, metadata: {labels: {a: b}}, spec: {size: large}}
      machineTemplate: {labels: {example.com/a: b}, annotations: {a: b}, version: v1.37.2}
      nodeTaints: [{key: example.com/a, value: b, effect: NoSchedule}]
    status:
      phase: Active
      shutdownRequestedTime: "2027-03-01T08:00:00Z"
      replacements: {count: 1, lastTime: "2027-03-01T08:00:00Z", uid: u}
      spotSchedule: {active: true, reference: {kind: ManualSchedule, name: hours}}
      bootstrapRef: {apiVersion: bootstrap.cluster.x-k8s.io/v1beta1, kind: A, name: web, uid: u}
TimeBasedSpotSchedule:
  - timezone: Europe/Berlin
    windows:
      - {days: [mon-fri], start: "22:00", end: "06:00"}
      - {from: sat 06:00, until: sun 21:00}
    exceptions: [{date: "2027-03-02", windows: [{start: "08:00", end: "12:00"}]}]
    validFrom: "2027-01-01T00:00:00Z"
    validUntil: "2028-01-01T00:00:00Z"
    leadTime: 15m
    lagTime: 1h
  - windows: [{recurrence: {rule: FREQ=MONTHLY;INTERVAL=2;BYDAY=-1SU, startDate: "2027-03-28"}, start: "01:30", end: "03:30"}]
  - daysOfWeek: [mon-wed, "fri,sun"]
    hoursOfDay: [9-17]
    overrides: &overrides
      - {name: a, active: true, from: "2027-03-01T07:00:00Z", until: nextTransition, reason: a release}
      - {name: b, active: false, until: "2027-03-02T07:00:00Z"}
CapitalMarketsSchedule:
  - timezone: Asia/Hong_Kong
    sessions: [{days: [mon-fri], open: "09:30", close: "16:00", breaks: [{start: "12:00", end: "13:00"}]}]
    holidays: ["2027-03-02"]
    earlyCloses: [{date: "2027-03-03", close: "12:00"}, {date: "2027-03-05", closeHour: 13}]
    lateOpens: [{date: "2027-03-04", open: "10:00"}]
    specialSessions: [{date: "2027-03-06", open: "10:00", close: "12:00"}]
    leadTime: 30m
  - {exchange: XNYS, leadTime: 30m, holidays: ["2027-03-02"], validFrom: "2027-01-01T00:00:00Z"}
ChangeFreezeSchedule:
  - timezone: America/New_York
    dates: ["2027-03-15"]
    freezes: [{name: year end, from: "2027-12-20", until: "2028-01-03T08:00:00Z"}]
    windows: [{from: fri 18:00, until: mon 06:00}]
    validFrom: "2027-01-01T00:00:00Z"
    leadTime: 2h
    lagTime: 1h
    overrides: *overrides
calendar-feeds:
  - |
    BEGIN:VCALENDAR
    VERSION:2.0
    BEGIN:VEVENT
    UID:a
    SUMMARY:Month end\, all
      systems
    CATEGORIES:freeze,finance
    DTSTART;TZID=Europe/Berlin:20270129T180000
    DURATION:P2DT12H
    RRULE:FREQ=MONTHLY;INTERVAL=1;BYDAY=-1FR;COUNT=12
    EXDATE;TZID=Europe/Berlin:20270326T180000
    RDATE:20270402T160000Z
    END:VEVENT
    BEGIN:VEVENT
    UID:a
    SEQUENCE:1
    RECURRENCE-ID:20270430T160000Z
    DTSTART;VALUE=DATE:20270501
    DTEND;VALUE=DATE:20270503
    END:VEVENT
    END:VCALENDAR
  - |
    BEGIN:VCALENDAR
    BEGIN:VTIMEZONE
    TZID:Ours
    BEGIN:STANDARD
    DTSTART:19700101T000000
    TZOFFSETFROM:+0200
    TZOFFSETTO:+0100
    END:STANDARD
    END:VTIMEZONE
    BEGIN:VEVENT
    UID:a
    DTSTART;TZID=Ours:20270305T180000
    DURATION:PT2H
    RRULE:FREQ=WEEKLY
    RDATE:20270401T160000Z
    END:VEVENT
    BEGIN:VEVENT
    UID:a
    RECURRENCE-ID;RANGE=THISANDFUTURE:20270312T170000Z
    DTSTART:20270313T170000Z
    END:VEVENT
    END:VCALENDAR
    BEGIN:VCALENDAR
    METHOD:CANCEL
    BEGIN:VEVENT
    UID:a
    SEQUENCE:2
    RECURRENCE-ID:20270319T170000Z
    END:VEVENT
    END:VCALENDAR
CompositeSchedule:
  - {all: [{kind: ManualSchedule, name: a}], not: [{kind: ManualSchedule, name: b}], leadTime: 15m}
  - {atLeast: 1, of: [{kind: Tide, name: a}, {kind: Tide, name: b}], lagTime: 1h, overrides: *overrides}
MirroredSchedule:
  - {source: {namespace: calendars, kind: ManualSchedule, name: a}}
PrometheusSchedule:
  - {query: 'sum(jobs{pool="linux"})', activateAbove: 20, deactivateBelow: 5, for: 1m, interval: 1m}
  - {query: 'jobs{pool="linux"}', activateAbove: 20, for: 5m, maxAge: 2m, onEmpty: Inactive, overrides: *overrides}
schedule-state:
  - threshold:
      active: false
      ruleHash: "39fc9dcf"  # of the last PrometheusSchedule above
      pending: {active: true, since: "2027-03-01T07:58:00Z", lastSeenTime: "2027-03-01T07:59:30Z"}
    result: {active: false, closingTime: "2027-03-01T07:30:00Z", openingTime: "2027-03-01T09:00:00Z"}
prometheus-responses:
  - {status: success, data: {resultType: scalar, result: [1803888000, "+Inf"]}}
  - {status: success, warnings: [], data: {resultType: vector, result: [{metric: {a: b}, value: [1803888000, "1.5"]}]}}
ManualSchedule:
  - {enabled: true, overrides: *overrides}
grammars:
  - mon-wed, fri
  - 9-17,22-6
  - "18:30"
  - fri 21:00
  - "2027-03-28"
  - "2027-03-28T01:00:00.5+01:00"
  - America/New_York
  - FREQ=YEARLY;BYMONTH=3;BYDAY=MO,TU;BYSETPOS=-1;UNTIL=20300101
durations: [90m, 2h30m, 3d, 0s]
