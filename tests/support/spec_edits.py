"""An edit of each field of the specs that the admission policies judge, apart from the two that stop a machine.

The tests of the policies make every one of them, and a unit test holds the tables to the definitions. So whoever adds
a field has to decide here whether it uses the kubeconfig of the workload cluster.
"""

from support.machines import bootstrap, infrastructure, reference, taint

ACCESS_EDITS = {
    "killIfCommands": ["trader"],
    "killIfArguments": ["trader.py"],
    "nodeTaints": [taint("example.com/lent")],
    "kata": {"kind": "ConfigMap", "name": "kata"},
    "kubeconfigSecretRef": {"name": "other"},
}
"""Fields of a ScheduledMachine whose author must be allowed to get the kubeconfig."""

PLAIN_EDITS = {
    "schedule": reference(name="other"),
    "bootstrapSpec": bootstrap(spec={"edited": True}),
    "infrastructureSpec": infrastructure(spec={"size": "small"}),
    "machineTemplate": {"labels": {"a": "b"}},
    "hostID": "serial-7",
    "owners": {"users": ["ana"]},
    "priority": 1,
    "gracefulShutdownTimeout": "1s",
    "nodeDrainTimeout": "7m",
    "handback": {"deadline": "30m", "onScheduleFailure": "HandBack", "announce": True, "enforceOnHost": True},
    "readyTimeout": "40m",
    "emergencyReclaim": {"until": "NextOpening"},
}
"""Those that need no right on a Secret."""

MACHINE_EDITS = {"clusterName": "other", **ACCESS_EDITS, **PLAIN_EDITS}

SET_EDITS = {
    "template": {"metadata": {"labels": {"a": "b"}}},
    "hosts": [{"name": "a"}, {"name": "b"}],
    "maxStarting": 1,
    "adopt": True,
    "whenRemoved": "Keep",
}

HOST_EDITS = {
    "schedule": {"apiVersion": "spotschedules.5spot.finos.org/v1alpha1", "kind": "ManualSchedule", "name": "own"},
    "name": "b",
    "hostID": "serial-7",
    "owners": {"groups": ["lab"]},
    "labels": {"a": "b"},
    "priority": 1,
    "bootstrap": {"a": 1},
    "infrastructure": {"a": 1},
}
"""None of them may set a field of :data:`ACCESS_EDITS`, which the policy looks for in the template alone."""

CAPACITY_EDITS = {
    "schedule": {"name": "another"},
    "capacity": {"activeValue": 50},
    "template": {"image": "b"},
    "handback": {"timeout": "3m"},
    "readyTimeout": "40m",
    "nodeName": "desk",
    "overrides": [{"name": "tonight", "active": True, "until": "2027-01-31T23:00:00Z"}],
}
FIXED_IN_A_CAPACITY = ("target", "scaleTargetRef")
