"""The cluster and the servers of a :class:`Story`, and what people and outages do to them."""

from __future__ import annotations

import asyncio
import json
from contextlib import AsyncExitStack, asynccontextmanager
from dataclasses import replace
from datetime import UTC
from functools import cache, partial

import yaml
from aiohttp.test_utils import make_mocked_request

from fivespot.api import names, scheduledmachineset
from fivespot.cli.daily.hold.annotation import Annotator, EndAndReason
from fivespot.cli.daily.hold.holds import set_holds
from fivespot.cli.daily.hold.reclaims import set_reclaims
from fivespot.cli.shared.cluster.selection import Selection
from fivespot.cli.shared.cluster.session import Session
from fivespot.controllers import scheduledmachineset as sets
from fivespot.lending.kinds import SCHEDULED_MACHINES
from fivespot.providers.registry import shipped_provider, shipped_resource
from fivespot.runtime import Client, Connection, Key, merge_patch
from fivespot.runtime.clock import InlineOffload
from fivespot.runtime.objects import rfc3339, rfc3339_micro
from fivespot.runtime.resources import LEASES
from fivespot.testing._objects import SECRETS
from fivespot.testing.cluster import EmbeddedCluster
from fivespot.testing.cluster.rights import Rights
from fivespot.testing.cluster.transport import ServerTransport
from fivespot.testing.clusterapi import KindFamily, SimulatedHosts
from fivespot.testing.clusterapi.core import MACHINES
from fivespot.testing.clusterapi.workload import NODES, PODS
from fivespot.testing.faults import Fail, RequestInfo, Rule
from fivespot.testing.system import EmbeddedSystem
from fivespot.ui import TokenViewers, UiSettings, WebUi
from fivespot.views.leaders import CLUSTER_API_LEASE, MANAGER_LEASE
from harness.manager import MANIFESTS
from support.rare_timers import RARE_CLOCK_CHECKS
from support.shipped_roles import allow_viewing

from .optional_fields import as_written
from .truth_plan import (
    ADDRESSES,
    CLUSTER_API_DOWN,
    COPY,
    DELETION,
    HOST,
    MANAGER_DOWN,
    PROVIDER_DOWN,
    REQUESTS_FAIL,
    ZONE,
)

_FAMILY = KindFamily("Remote", remote=True, bootstrap_kind="KubeadmConfig")
_HOURS, _MARKETS, _COMPOSITES = map(
    shipped_resource, ("TimeBasedSpotSchedule", "CapitalMarketsSchedule", "CompositeSchedule")
)
_XETRA = {"exchange": "XETR", "leadTime": "2h", "lagTime": "1h15m"}
"""Its session is from 09:00 to 17:45 in Berlin, so that the margins leave the hours of the other schedule."""
_BRIEF_HOURS = {"windows": [{"days": ["mon-fri"], "start": "19:00", "end": "19:03"}]}
_TIMINGS = replace(RARE_CLOCK_CHECKS, max_requeue_delay=3600.0)
_LEASES = {MANAGER_DOWN: MANAGER_LEASE, CLUSTER_API_DOWN: CLUSTER_API_LEASE}
_FAULTS = {
    REQUESTS_FAIL: [Rule(Fail(500), verb=verb, resource=MACHINES.plural) for verb in ("create", "delete")],
    PROVIDER_DOWN: [Rule(Fail(500), resource=f"{_MARKETS.plural}/status")],
}


@cache
def _owners_role():
    documents = yaml.safe_load_all((MANIFESTS / "admission" / "owner-policy.yaml").read_text())
    return next(each for each in documents if each["kind"] == "ClusterRole")


def _typed(kind, **more):
    return {"apiVersion": kind.api_version, "kind": kind.kind, **more}


def _hours(opens, closes):
    return {"timezone": ZONE.key, "windows": [{"days": ["mon-fri"], "start": f"{opens}:00", "end": f"{closes:02}:00"}]}


class Site:
    """A running cluster with the set of a story."""

    def __init__(self, story, system, servers, stack):
        self.story = story
        self.system = system
        self.cluster = system.cluster
        self.client = system.cluster.client
        self.servers = servers
        self.hosts = list(story.hosts)
        self.operator = Session(self.cluster.connect("operator"))
        self.user = Session(self._owners_connection()) if story.owner else self.operator
        self._stack = stack
        self._schedule = _COMPOSITES if story.exchange else _HOURS
        self._running = {CLUSTER_API_DOWN: system.cluster_api}
        self._with_job = set()

    @classmethod
    @asynccontextmanager
    async def open(cls, story, start):
        servers, providers = SimulatedHosts(), [shipped_provider(_COMPOSITES.kind)] * story.exchange
        async with (
            EmbeddedCluster(start=start.astimezone(UTC), seed=story.seed, stride=36000) as cluster,
            EmbeddedSystem(cluster, family=_FAMILY, hosts=servers, providers=providers) as system,
            AsyncExitStack() as stack,
        ):
            site = cls(story, system, servers, stack)
            await site._set_up()
            yield site

    async def _set_up(self):
        await self.cluster.install(scheduledmachineset.definition())
        await self.system.add_cluster("default")
        await self.start(MANAGER_DOWN)
        allow_viewing(self.cluster, "fleet")
        self._fleet = (await self._stack.enter_async_context(self.cluster.manager(sets.build, name="fleet"))).manager
        self._machines, self._nodes = map(self._fleet.context.cache.informer, (MACHINES, NODES))
        for lease in _LEASES.values():
            await self.cluster.namespace(lease.namespace)
            await self.client.create(LEASES, {"metadata": lease._asdict(), "spec": {"leaseDurationSeconds": 15}})
        await self._create(SECRETS, "ssh")
        if self.story.exchange:
            await self._create(_MARKETS, "xetra", spec=_XETRA)
        outside_sessions = {"not": [{"kind": _MARKETS.kind, "name": "xetra"}]}
        await self._create(self._schedule, "nights", spec=outside_sessions if self.story.exchange else _hours(19, 7))
        await self._create(sets.SETS, "lab", spec=self._set())

    @property
    def now(self):
        return self.cluster.clock.now().astimezone(ZONE).replace(microsecond=0)

    def server(self, host):
        return self.servers[ADDRESSES[host]]

    async def look(self, record):
        """Note what there is to see of a host. A busy cluster gives each new Node a job that a drain waits for."""
        server = self.server(record.host)
        machine, node = self._machines.get(Key("default", record.host)), self._nodes.get(Key("", server.node))
        record.note(self.now, server, machine, node)
        if self.story.busy and server.node and server.node not in self._with_job:
            self._with_job.add(server.node)
            job = {"nodeName": server.node, "containers": [{"name": "job", "image": "job"}]}
            labels = {"cluster.x-k8s.io/drain": "wait-completed"}
            await self._create(PODS, f"job-{len(self._with_job)}", labels, spec=job)

    async def renew_leases(self):
        """Stand in for the elections, whose renewals every two seconds would be most of the work of a night."""
        for outage in self._running:
            renewal = {"spec": {"holderIdentity": "leader", "renewTime": rfc3339_micro(self.cluster.clock.now())}}
            await self.client.patch(LEASES, _LEASES[outage], merge_patch(renewal))

    async def machine_names(self):
        return [obj.key.name for obj in await self.client.list(SCHEDULED_MACHINES)]

    # What happens

    async def stop(self, outage):
        if outage in self._running:
            await self._running.pop(outage).kill()
        elif outage in _FAULTS:
            self.cluster.faults.add(*_FAULTS[outage])
        else:
            self.server(HOST).fail(outage)

    async def start(self, outage):
        """End an outage."""
        if outage == MANAGER_DOWN:
            manager = self.system.manager(timings=_TIMINGS)
        elif outage == CLUSTER_API_DOWN:
            manager = self.cluster.manager(name="cluster-api", setup=self.system._add_cluster_api)
        elif outage in _FAULTS:
            self.cluster.faults.clear()
            return
        else:
            self.server(HOST).recover()
            return
        self._running[outage] = await self._stack.enter_async_context(manager)

    async def act(self, act):
        """Do what somebody asks for. Returns the answer of ``reclaim``, if it is that."""
        if act.what == "hours":
            await self._edit(_HOURS, "nights", _BRIEF_HOURS if self.story.is_brief else _hours(*self.story.new_hours))
        elif act.what.startswith("override"):
            override = {"name": "by-hand", "active": act.what == "override on", "until": rfc3339(act.end)}
            override |= {"from": rfc3339(act.start)} if act.start > act.at else {}
            await self._edit(self._schedule, "nights", {"overrides": [override]})
        elif act.what in ("remove", "duplicate"):
            await self.list_hosts([*self.hosts, COPY] if act.what == "duplicate" else self.hosts[1:])
        elif HOST not in await self.machine_names():
            self.story.acts.remove(act)
        elif act.what == DELETION:
            if (machine := self._machines.get(Key("default", HOST))) is None:
                self.story.acts.remove(act)
            else:
                await self.client.delete(MACHINES, machine.key, uid=machine.head.uid)
        elif act.what in ("kill switch", "disable"):
            await self._edit(
                SCHEDULED_MACHINES, HOST, {"enabled": False} if act.what == "disable" else {"killSwitch": True}
            )
        elif act.what == "hold":
            await self.hold(EndAndReason(act.end.isoformat()))
        else:
            terms = EndAndReason(act.end.isoformat(), start=act.start.isoformat() if act.what == "booking" else None)
            [answer] = await set_reclaims(await self._annotator(self.user), terms, at_once=act.what == "reclaim now")
            assert not answer.failed, answer
            return answer
        return None

    async def hold(self, terms):
        await set_holds(await self._annotator(self.operator), terms=terms)

    async def list_hosts(self, hosts):
        self.hosts = hosts
        await self._edit(sets.SETS, "lab", self._set())

    async def confirm(self, host, uid):
        annotation = {"metadata": {"annotations": {names.ANNOTATION_CONFIRMED: uid}}}
        await self.client.patch(SCHEDULED_MACHINES, Key("default", host), merge_patch(annotation))

    # The web page

    @asynccontextmanager
    async def page(self):
        """Run the page that the user would see. Yields a function that opens it, and returns its rows.

        An operator has the panel of HOST open, which is among the rows as "panel".
        """
        context, viewers, rows = self._fleet.context, TokenViewers("truth"), {}
        settings = UiSettings(tick=partial(asyncio.sleep, 1), as_user=not self.story.owner)
        page = WebUi(context.cache, context.client, InlineOffload(), viewers, settings)

        async def receive(line):
            update = json.loads(line)
            rows.update({row["id"]: row for row in update.get("rows", ())})
            if update.get("detail"):
                rows["panel"] = {**update["detail"], "type": "panel"}

        async def show():
            path = "/stream" if self.story.owner else f"/stream?machine=default/{HOST}"
            request = make_mocked_request("GET", path, {"Authorization": f"Bearer {viewers.token}"})
            await (await page.open_stream(request))(receive)

        def open_page():
            tasks.append(group.create_task(show()))
            return rows

        async with asyncio.TaskGroup() as group:
            tasks = [group.create_task(page._sources.run()), group.create_task(page._forecaster.run())]
            yield open_page
            for task in tasks:
                task.cancel()

    # Details

    def _set(self):
        server = {"createAfterSeconds": 30, "deleteAfterSeconds": 10, "sshKeyRef": {"name": "ssh"}}
        spec = {
            "clusterName": "prod",
            "schedule": _typed(self._schedule, name="nights"),
            "machineTemplate": {"version": "v1.34.4"},
            "gracefulShutdownTimeout": f"{self.story.grace.seconds}s",
            "owners": {"users": ["embedded"]},
            "bootstrapSpec": _typed(_FAMILY.bootstrap, spec={}),
            "infrastructureSpec": _typed(_FAMILY.machine, spec=server),
        }
        if self.story.terms != "plain":
            guarded = self.story.terms == "guard"
            spec["handback"] = {"deadline": "0s", "onScheduleFailure": "HandBack", "enforceOnHost": guarded}
        lines = [
            {"name": host, "hostID": f"SN-{ADDRESSES[host]}", "infrastructure": {"address": ADDRESSES[host]}}
            for host in self.hosts
        ]
        return {"template": {"spec": as_written(spec, self.story.seed)}, "hosts": lines}

    async def _create(self, kind, name, labels=None, **body):
        metadata = {"name": name, "namespace": "default", "labels": labels or {}}
        await self.client.create(kind, {"metadata": metadata, **body})

    async def _edit(self, kind, name, spec):
        await self.client.patch(kind, Key("default", name), merge_patch({"spec": spec}))

    async def _annotator(self, session):
        session.refresh()
        return await Annotator.begin(session, Selection((HOST,)), force=True, dry_run=False, step=lambda _: None)

    def _owners_connection(self):
        rights, handle = Rights("owner"), self.cluster.server.handle
        rights.bind([_owners_role()])

        async def authorize(request):
            resource = RequestInfo.of(request).resource
            if resource == "selfsubjectaccessreviews":
                verb = json.loads(bytes(request.body))["spec"]["resourceAttributes"]["verb"]
                allowed = {"status": {"allowed": verb in _owners_role()["rules"][0]["verbs"]}}
                return replace(await handle(request), body=json.dumps(allowed).encode())
            return await (handle(request) if resource == "selfsubjectreviews" else rights.guard(handle, request))

        transport = ServerTransport(authorize, user_agent="owner")
        client = Client(transport, field_manager="owner", clock=self.cluster.clock)
        return Connection(client, transport, "default", False, "in-process", "the embedded API server")
