"""What the API server stored on a day in the life of lent servers. It reads JSON, and imports nothing that decides."""

from __future__ import annotations

from collections import defaultdict
from dataclasses import dataclass, field
from datetime import datetime
from math import inf

from .histories import History
from .life_objects import START
from .life_plan import Server
from .recipients import Received
from .spans import Spans

__all__ = ["CHILDREN", "Lending", "Notes", "Seen", "Stop", "one_server"]

CHILDREN = ("machines", "k0sworkerconfigs", "simulatedmachines")


def one_server(first, second):
    """Whether two specs mean one server: by ``hostID`` if both have one, else by address and port."""
    if first.host_id and second.host_id:
        return first.host_id == second.host_id
    return bool(first.address) and (first.address.lower(), first.port) == (second.address.lower(), second.port)


@dataclass(frozen=True)
class Seen:
    """A stored ScheduledMachine.

    :ivar side: whose terms it has.
    :ivar misspelt: its reference names no schedule.
    :ivar names_port: its spec has the port, although that may be the default.
    :ivar kept: it says that its deletion waits for a reclaim.
    :ivar late: the status and the reason of condition Late.
    :ivar totals: of its history: seconds ready, activations, late starts, hand-backs and late hand-backs.
    """

    uid: str
    set_name: str
    side: str
    misspelt: bool
    server: Server
    names_port: bool
    hands_back: bool
    enabled: bool
    deleting: bool
    held: bool
    kept: bool
    phase: str
    reasons: frozenset[str]
    message: str
    unresolved: bool
    late: tuple[str, str] | None
    close: float | None
    deadline: float | None
    totals: tuple[int, ...]


@dataclass
class Lending:
    """A server in the cluster: from the creation of a Machine until its three objects are gone, across restores.

    :ivar job: a Pod holds its drain for as long as it may.
    :ivar released: when the drain ended.
    :ivar provisioned: its Machine has had a providerID.
    :ivar ended_on_host: when its guard stopped by itself, for the deadline or a take-back.
    :ivar unhealthy: whether a health check has asked for its replacement.
    """

    name: str
    side: str
    server: Server
    created: float
    names_port: bool = False
    deleted: float = inf
    released: float = inf
    gone: float = inf
    job: bool = False
    provisioned: bool = False
    ended_on_host: float = inf
    unhealthy: History[bool] = field(default_factory=History, repr=False, compare=False)

    @property
    def remediated(self):
        return self.deleted in Spans.where(self.unhealthy)

    def __str__(self):
        return f"{self.name} (from {self.created:.1f})"


@dataclass
class Stop:
    """A reclaim, an emergency or a kill switch, as its author meant it.

    :ivar booked: when it was made, if it is a booking. One that is cancelled in time ends before it begins.
    """

    kind: str
    name: str
    server: Server
    begin: float
    end: float = inf
    booked: float | None = None

    @property
    def made(self):
        return self.begin if self.booked is None else self.booked


@dataclass
class Notes:
    """The notes of a day.

    :ivar seen: by name; None while there is no such ScheduledMachine.
    :ivar stored: by name, whether a Machine is stored.
    :ivar broken: by side, whether something is wrong with a schedule.
    :ivar certain: by side, whether its close is certain despite that.
    :ivar frozen: whether the Cluster is paused, or the administrator's stop is in force.
    :ivar arriving: whether a restore or a move is under way.
    :ivar former: by set, the totals that it keeps of its former hosts.
    :ivar departed: the last state of each ScheduledMachine that went since the last restore or move.
    :ivar deleted_by_hand: the uids of those that a user deleted.
    :ivar lists: by set, the name and server of each host; none once the set is being deleted.
    :ivar vanished: the time, name and uid of each ScheduledMachine whose deletion was completed.
    :ivar warned: the uids of those with a Warning that a reclaim was not met.
    :ivar copies: the time and name of each Machine that was restored after its lending had ended.
    :ivar kept_down: each server whose guard stopped by itself, with the time from then to that window's close.
    :ivar messages: what operators and owners have received.
    :ivar carrying: a restore or a move is removing or bringing an object, which changes nothing on a server.
    """

    log: list[str]
    seen: dict[str, History[Seen | None]] = field(default_factory=lambda: defaultdict(History))
    stored: dict[str, History[bool]] = field(default_factory=lambda: defaultdict(History))
    lendings: list[Lending] = field(default_factory=list)
    stops: list[Stop] = field(default_factory=list)
    broken: dict[str, History[bool]] = field(default_factory=lambda: defaultdict(History))
    certain: dict[str, History[bool]] = field(default_factory=lambda: defaultdict(History))
    attended: History[bool] = field(default_factory=History)
    frozen: History[bool] = field(default_factory=History)
    arriving: History[bool] = field(default_factory=History)
    former: dict[str, tuple[int, ...]] = field(default_factory=dict)
    departed: list[Seen] = field(default_factory=list)
    deleted_by_hand: set[str] = field(default_factory=set)
    lists: dict[str, History[tuple]] = field(default_factory=lambda: defaultdict(History))
    vanished: list[tuple[float, str, str]] = field(default_factory=list)
    warned: set[str] = field(default_factory=set)
    copies: list[tuple[float, str]] = field(default_factory=list)
    kept_down: list[tuple[Server, Spans]] = field(default_factory=list)
    messages: list[Received] = field(default_factory=list)
    carrying: bool = False
    _objects: dict[str, set[str]] = field(default_factory=lambda: defaultdict(set))

    def when(self, name, test=lambda seen: True):
        """Return the time in which a ScheduledMachine existed and passed a test."""
        return Spans((begin, end) for begin, end, seen in self.seen[name].spans() if seen and test(seen))

    def present(self):
        return {name: history.now for name, history in sorted(self.seen.items()) if history.now}

    def lent(self, name):
        return next((each for each in self.lendings if each.name == name and each.gone == inf), None)

    def note(self, at, what):
        self.log.append(f"{at:8.1f} {what}")

    def follow(self, at, plural, event):
        """Note a change of the store."""
        if plural == "scheduledmachines":
            self._scheduled_machine(at, event.new.name, None if event.deleted else _read(event.new.decode()))
            if event.deleted:
                self.departed = [] if self.carrying else [*self.departed, _read(event.new.decode())]
            if event.deleted and not self.carrying:
                self.vanished.append((at, event.new.name, event.new.uid))
        elif plural == "events":
            body = event.new.decode()
            if (body.get("type"), body.get("reason")) == ("Warning", "ReclaimUnmet"):
                self.warned.add((body.get("regarding") or body["involvedObject"])["uid"])
        elif plural == "scheduledmachinesets":
            self.lists[event.new.name].record(at, () if event.deleted else _hosts(event.new.decode()))
            former = (event.new.decode().get("status") or {}).get("formerHosts") or {}
            self.former[event.new.name] = _totals(former.get("total") or {}, *(former.get("leaving") or {}).values())
            if event.deleted:
                del self.former[event.new.name]
            if event.deleted and self.carrying:
                self.departed = []
        elif plural in CHILDREN:
            self._child(at, plural, event)

    def _scheduled_machine(self, at, name, seen):
        before = self.seen[name].now if self.seen[name] else None
        if _summary(before) != _summary(seen):
            self.note(at, f"{name}: {_summary(seen)} | {seen.message if seen else ''}")
        self.seen[name].record(at, seen)

    def _child(self, at, plural, event):
        name, lending = event.new.name, self.lent(event.new.name)
        (self._objects[name].discard if event.deleted else self._objects[name].add)(plural)
        if plural == "machines":
            self.stored[name].record(at, not event.deleted)
        if self.carrying and (event.deleted or event.old is None):
            return
        # B9.2: a Machine that only makes a provider release its object can never start.
        releasing = "5spot.finos.org/releasing" in event.new.decode()["metadata"].get("annotations", {})
        if event.old is None and plural == "machines" and not releasing:
            seen = next(seen for _, _, seen in reversed(list(self.seen[name].spans())) if seen)
            self.lendings.append(Lending(name, seen.side, seen.server, at, seen.names_port))
            self.note(at, f"{name}: CREATED on {seen.server}")
        if event.old is None and plural == "simulatedmachines" and lending is not None:
            # The spec can be edited while the creations are under way. This object has the address that is joined.
            lending.server = _server(event.new.decode()["spec"], {"hostID": lending.server.host_id})
            lending.names_port = "port" in event.new.decode()["spec"]
        if lending is None or event.old is None:
            return
        if plural == "machines" and event.new.decode()["spec"].get("providerID"):
            lending.provisioned = True
        if plural == "machines":
            lending.unhealthy.record(at, _is_unhealthy(event.new.decode()))
        going = event.deleted or "deletionTimestamp" in event.new.decode()["metadata"]
        if going and plural == "machines" and lending.deleted == inf:
            lending.deleted = at
            self.note(at, f"{name}: DELETED")
        if going and plural == "simulatedmachines":
            lending.released = min(lending.released, at)
        if not self._objects[name]:
            lending.gone = at
            self.note(at, f"{name}: GONE")


def _is_unhealthy(machine):
    conditions = (machine.get("status") or {}).get("conditions") or ()
    return any((each["type"], each["status"]) == ("HealthCheckSucceeded", "False") for each in conditions)


def _summary(seen):
    if seen is None:
        return "does not exist"
    flags = {"misspelt": seen.misspelt, "disabled": not seen.enabled, "deleting": seen.deleting, "held": seen.held}
    flags["unresolved"] = seen.unresolved
    shown = " ".join(flag for flag, value in flags.items() if value)
    return f"{seen.phase} close={seen.close} late={seen.late} counted={seen.totals[4]} {shown}"


def _read(obj):
    metadata, spec, status = obj["metadata"], obj["spec"], obj.get("status") or {}
    conditions = {each["type"]: (each["status"], each["reason"]) for each in status.get("conditions") or ()}
    infrastructure, (side, _, typo) = spec["infrastructureSpec"]["spec"], spec["schedule"]["name"].partition("-")
    return Seen(
        uid=metadata["uid"],
        set_name=metadata.get("labels", {}).get("5spot.finos.org/set", ""),
        side=side,
        misspelt=bool(typo),
        server=_server(infrastructure, spec),
        names_port="port" in infrastructure,
        hands_back=spec["handback"].get("onScheduleFailure") != "Keep",
        enabled=spec.get("enabled", True),
        deleting="deletionTimestamp" in metadata,
        held="cluster.x-k8s.io/paused" in metadata.get("annotations", {}),
        kept="keptFor" in status,
        phase=status.get("phase", ""),
        reasons=frozenset(reason for _, reason in conditions.values()),
        message=status.get("message", ""),
        unresolved=conditions.get("SpotScheduleResolved", ("",))[0] == "False",
        late=conditions.get("Late"),
        close=_seconds(status.get("handbackClose")),
        deadline=_seconds(status.get("handbackDeadline")),
        totals=_totals(status.get("history") or {}),
    )


def _server(infrastructure, spec):
    return Server(infrastructure.get("address", ""), infrastructure.get("port", 22), spec.get("hostID", ""))


def _hosts(obj):
    hosts = () if "deletionTimestamp" in obj["metadata"] else obj["spec"]["hosts"]
    return tuple((host["name"], _server(host.get("infrastructure", {}), host)) for host in hosts)


def _totals(*records):
    months = [line.split() for record in records for line in record.get("months", "").splitlines()]
    return tuple(sum(int(month[column]) for month in months) for column in range(1, 6))


def _seconds(text):
    return text and (datetime.fromisoformat(text) - START).total_seconds()
