"""The context of a decision: its own object, and the other objects and outside sources that it may read."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import datetime
from typing import Any, Final, Protocol, TypeAlias, TypeVar, TypeVarTuple

from fivespot.contract import Reference, Resolution
from fivespot.runtime import Key, Resource
from fivespot.runtime._explain import MisuseError
from fivespot.runtime.objects import EVERYTHING, Selector

T = TypeVar("T")
Arguments = TypeVarTuple("Arguments")


class Schedules:
    """The type of :data:`SCHEDULES`."""

    def __repr__(self) -> str:
        return "SCHEDULES"


SCHEDULES: Final = Schedules()
"""All kinds of the schedules' API group. A kind is watched while a decision reads it, and need not be installed."""


OWN_NAMESPACE: Final = "<own namespace>"
"""Stands for the namespace in which the provider runs, in a :class:`Selection` and in :meth:`Context.get`.

Outside a Pod, that is the namespace of the kubeconfig's context."""


def resolve_namespace(namespace: str, own: str) -> str:
    """Return ``own`` for :data:`OWN_NAMESPACE`, and any other namespace as it is."""
    return own if namespace == OWN_NAMESPACE else namespace


@dataclass(frozen=True, slots=True)
class Selection:
    """A part of a resource. To a decision, objects outside of it do not exist.

    :param namespaces: each is watched on its own, so a Role there is enough; None for all that the manager watches.
        :data:`OWN_NAMESPACE` is the one in which the provider runs.
    :param name: only the object of this name. The provider's roles then allow no other, which no selector achieves.
    """

    resource: Resource
    selector: Selector = EVERYTHING
    namespaces: tuple[str, ...] | None = None
    name: str = ""


Readable: TypeAlias = Schedules | Resource | Selection
"""Schedules, or a resource whose objects are read whole."""


@dataclass(frozen=True, slots=True)
class Index:
    """A way to find objects other than by name.

    :param values: returns the values under which an object is found; must not raise.
    """

    resource: Resource
    name: str
    values: Callable[[Mapping[str, Any]], Iterable[str]]


class Poller(Protocol):
    """A loop of the provider's own that asks an outside source, for what :meth:`Context.shared` cannot do.

    That may be a stream, or an interval for each schedule. Pass the class as ``poller`` of the provider. It is called
    with the ``ManagerContext`` and a function that takes the key of a schedule. Call that function for each new answer,
    also if it equals the last, and never after a request that failed.

    An answer counts for ten minutes after that call. Then the schedule stops being Ready, and its overrides go on
    working. To change the time, give the class an attribute ``max_age`` in seconds; ``math.inf`` suits a poller that
    drops old answers itself.

    If ``run`` raises an error, all schedules stop being Ready. A new poller is made after a second, doubling to a
    minute, and the verdicts return once that has run for 30 seconds.
    """

    async def run(self) -> None:
        """Poll until cancelled. It is called again in each term as leader."""

    def latest(self, key: Key, request: Any, /) -> Any:
        """Return the latest answer to an object's request, which is polled from now on in place of its earlier one."""

    def forget(self, key: Key, /) -> None:
        """Stop polling for an object."""


class DependencyReader(Protocol):
    """The source of everything that a context reads. All answers come from caches, without waiting."""

    def schedule(self, namespace: str, reference: Reference, field: str, /) -> Resolution: ...

    def get(self, resource: Resource, key: Key, /) -> Mapping[str, Any] | None: ...

    def find(self, index: Index, namespace: str, value: str, /) -> Sequence[Mapping[str, Any]]: ...

    def latest(self, request: Any, /) -> Any: ...

    def wake_only_for(self, keys: Iterable[Key], /) -> None:
        """Ignore changes of all other objects until the next decision, for which the caller has to set a time."""


class NoDependencies:
    """A reader without objects: for providers that declare none, and as the base of readers in tests."""

    def schedule(self, namespace: str, reference: Reference, field: str, /) -> Resolution:
        raise MisuseError(f"{reference} cannot be read: declare SCHEDULES in the provider's reads")

    def get(self, resource: Resource, key: Key, /) -> Mapping[str, Any] | None:
        raise MisuseError(f"{resource} cannot be read: declare it in the provider's reads")

    def find(self, index: Index, namespace: str, value: str, /) -> Sequence[Mapping[str, Any]]:
        raise MisuseError(f"{index.resource} cannot be read: declare it in the provider's reads")

    def latest(self, request: Any, /) -> Any:
        raise MisuseError("nothing is polled: declare the provider's poller")

    def wake_only_for(self, keys: Iterable[Key], /) -> None:
        """Do nothing, since nothing is watched."""


@dataclass(frozen=True, slots=True)
class Context:
    """One object at the moment of its decision.

    :ivar active: this provider's last verdict, before overrides; None when that is not known (the first
        decision, or the first one of this process while an override is in force).
    :ivar since: when ``active`` last changed; None when ``active`` is None.
    :ivar reader: reads any namespace. Outside its object's namespace, a provider must check that the read is allowed.
    :ivar status: the stored status, with the fields that earlier decisions put there (:attr:`Verdict.status`).
    :ivar undecided_for: seconds for which decisions have given no verdict, for one and the same reason.
    :ivar monotonic: the controller's clock in seconds, for a decision to limit its work. In a timeline it stands still.
    :ivar state: the value of the provider's ``lifespan``; None without one, and in a timeline.
    """

    namespace: str
    name: str
    uid: str = ""
    generation: int = 0
    active: bool | None = None
    since: datetime | None = None
    reader: DependencyReader = field(default_factory=NoDependencies)
    status: Mapping[str, Any] = field(default_factory=dict)
    undecided_for: float = 0.0
    monotonic: Callable[[], float] = field(default=lambda: 0.0, compare=False)
    state: Any = field(default=None, compare=False)
    _share: Callable[..., Awaitable[Any]] | None = field(default=None, compare=False, repr=False)

    def schedule(self, kind: str, name: str, *, field: str = "the reference") -> Resolution:
        """The verdict of another schedule of the namespace, by the rules of the provider contract.

        :param field: the field that names the schedule, for messages, such as ``spec.base``.
        :returns: resolved; unresolved, for a reason that lies with the other schedule; or unreadable, which says
            nothing about it.
        :raises ValueError: the provider does not declare that it reads schedules.
        """
        return self.reader.schedule(self.namespace, Reference(kind, name), field)

    def get(self, resource: Resource, name: str, *, namespace: str = "") -> Mapping[str, Any] | None:
        """An object of the namespace, None when there is none. Treat it as read-only.

        :param namespace: another namespace, such as :data:`OWN_NAMESPACE`. Never take it from a spec, whose author may
            have no rights there.
        :raises NoVerdict: objects of that resource cannot be read at present; do not catch it.
        :raises ValueError: the provider does not declare that it reads them.
        """
        return self.reader.get(resource, Key(namespace or self.namespace, name))

    async def shared(
        self, fetch: Callable[[*Arguments], Awaitable[T]], *arguments: *Arguments, max_age: float | None = None
    ) -> T:
        """The answer of ``await fetch(*arguments)``, for all schedules of the kind that pass the same arguments.

        The SDK calls ``fetch`` once in each ``poll``, cancels it after ``timeout``, and retries it when it fails. The
        schedules are decided again at each answer. An answer counts for ``max_age``. After that, and before the first
        one, the error of the last call is raised here. Treat the answer as read-only.

        If the ``until`` of the verdict has passed since the answer was asked for, the SDK asks again and repeats the
        decision. If the source still gives the old answer, it is asked once more, up to five seconds after ``until``.

        With a ``Context`` that a test has made, ``fetch`` is simply called.

        :param fetch: an ``async`` function that is defined outside ``decide``. It should let its errors propagate.
        :param arguments: hashable values, such as strings, tuples and the session in :attr:`state`.
        :param max_age: seconds, more than one poll; by default three polls. From three polls on, the verdict's message
            says why the source fails. Answers are kept in memory, so a restart or a new leader begins without one.
        :raises TypeError: ``fetch`` is made anew in each decision, an argument is the spec or is not hashable, or
            ``max_age`` is too short.
        """
        answer: T = await (fetch(*arguments) if self._share is None else self._share(fetch, arguments, max_age))
        return answer

    def latest(self, request: Any) -> Any:
        """The latest answer of the provider's :class:`Poller`; the object is decided again at each new one.

        :raises ValueError: the provider has no poller.
        """
        return self.reader.latest(request)
