"""The lab of the manual with a permanent node, and the means to act while a rehearsal runs."""

import asyncio
import json
from dataclasses import replace

import pytest
from click.testing import CliRunner

from fivespot.api import names
from fivespot.cli.main import cli
from fivespot.cli.setup.rehearse import command
from fivespot.controllers.scheduledmachineset import SETS
from fivespot.lending.kinds import SCHEDULED_MACHINES
from fivespot.providers.manual.provider import MANUAL_SCHEDULES
from fivespot.runtime import Key, merge_patch
from fivespot.runtime.resources import NODES, PODS
from fivespot.testing.clusterapi import SIMULATED_LABEL
from fivespot.testing.faults import RequestInfo, Rule
from system.cli.lab import address


class Recorder:
    """Notes the requests of the command. As a fault it also stands for a process that was killed."""

    def __init__(self):
        self.requests = []
        self.killed = False
        self.pod_status = {}

    async def apply(self, request, handler):
        seen = RequestInfo.of(request)
        if request.header("user-agent") == "cli":
            if self.killed:
                await asyncio.Event().wait()
            if not request.parameter("dryRun"):
                self.requests.append((seen, request.body))
        for prefix, status in self.pod_status.items():
            if seen.resource == "pods/status" and seen.name.startswith(prefix):
                body = json.loads(request.body)
                request = replace(request, body=json.dumps({**body, "status": status}).encode())
        return await handler(request)


class Theatre:
    """``lab`` with what the tests of rehearsals share."""

    def __init__(self, lab):
        self.lab, self.rig, self.client = lab, lab.rig, lab.rig.client
        self.recorder = Recorder()
        self.rig.cluster.faults.add(Rule(self.recorder))
        self._tasks = []
        node = {
            "metadata": {"name": "permanent", "labels": {SIMULATED_LABEL: ""}},
            "status": {"conditions": [{"type": "Ready", "status": "True"}]},
        }
        self.rig.do(self.client.create(NODES, node))

    def lend(self, *scripts, **handback):
        self.lab.lend(*scripts, **handback)
        self.rig.wait(30)

    @property
    def seconds(self):
        async def read():
            return self.rig.cluster.elapsed

        return self.rig.do(read())

    def host(self, number):
        return self.lab._hosts[address(number)]

    def lent(self):
        """The servers on which the cluster's programs run."""

        async def read():
            return [number for number in range(1, 41) if self.host(number).running]

        return self.rig.do(read())

    def rehearse(self, arguments):
        """Return the exit code, and the outcomes by the names of the servers."""
        self.result = self.rig.run(f"rehearse {arguments} --yes -o json")
        servers = json.loads(self.result.stdout)["servers"]
        return self.result.exit_code, {each["machine"].removeprefix("default/"): each for each in servers}

    def answer(self, arguments, typed):
        """Run the command as at a terminal."""
        with pytest.MonkeyPatch.context() as patch:
            patch.setattr(command, "attended", lambda: True)
            return CliRunner().invoke(cli, ["rehearse", *arguments.split()], input=f"{typed}\n")

    def edit_template(self, **spec):
        self.rig.of(SETS, "lab").edit(template={"spec": spec})
        self.rig.wait(10)

    def copy(self, original, name, *, on, **changes):
        """Add a ScheduledMachine like a host's, on a switch of its own."""
        self.rig.of(MANUAL_SCHEDULES, name).add({"enabled": on})
        spec = self.rig.of(SCHEDULED_MACHINES, original).get()["spec"]
        schedule = {**spec["schedule"], "kind": MANUAL_SCHEDULES.kind, "name": name}
        self.rig.of(SCHEDULED_MACHINES, name).add({**spec, "schedule": schedule, **changes})
        self.rig.wait(10)

    def meanwhile(self, work):
        """Start a coroutine, which goes on while the next command runs."""

        async def start():
            self._tasks.append(asyncio.create_task(work))

        self.rig.do(start())

    async def until(self, check):
        while not check():
            await asyncio.sleep(0.25)

    async def patch(self, resource, name, **change):
        await self.client.patch(resource, Key("default", name), merge_patch(change))

    def created(self, resource):
        requests = self.recorder.requests
        return [
            json.loads(body) for seen, body in requests if (seen.verb, seen.resource) == ("create", resource.plural)
        ]

    def patches(self, resource):
        return [
            body for seen, body in self.recorder.requests if (seen.verb, seen.resource) == ("patch", resource.plural)
        ]

    def writes(self):
        reads = ("", "get", "list", "watch")
        return [seen for seen, _ in self.recorder.requests if seen.verb not in reads and "review" not in seen.resource]

    def left(self):
        """The objects of rehearsals that exist."""
        return sorted(
            f"{resource.kind}/{obj.key.name}"
            for resource in (SCHEDULED_MACHINES, MANUAL_SCHEDULES, PODS)
            for obj in self.rig.do(self.client.list(resource, "default"))
            if names.LABEL_REHEARSAL in obj.head.labels and not (resource == PODS and obj.head.deleting)
        )

    def finish(self):
        for task in self._tasks:
            task.result()


@pytest.fixture
def theatre(lab):
    theatre = Theatre(lab)
    yield theatre
    theatre.finish()
