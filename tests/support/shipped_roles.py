"""The roles that shipped controllers have in memory, and every exception to them.

After :func:`enforce`, a manager on an ``EmbeddedCluster`` has the roles of the shipped controllers that it starts, with
OwnerReferencesPermissionEnforcement. Managers of one name share an account, so a test's own controller needs a manager
with another name. A process on the served control plane has the roles of :func:`shipped_accounts`.

The exceptions that add a right are under "Exceptions" below. These are not restricted at all:

- Connections to workload clusters, whose rights come with the tenant's kubeconfig.
- The agent's watcher, which is no manager. ``tests/real/test_agent_policy.py`` tests its role.
- Programs with a cluster of their own in another process, such as the demo and the benchmarks.
- Processes that a test gives the administrator's kubeconfig, or an account of its own.
"""

from __future__ import annotations

import re
from collections import defaultdict
from functools import cache, wraps
from typing import TYPE_CHECKING, Any
from weakref import WeakKeyDictionary

import yaml

from fivespot.api import names
from fivespot.controllers.policies import BINDINGS, POLICIES
from fivespot.providers.sdk.controller import _ProviderController
from fivespot.runtime import Controller, ElectionSettings, Manager, Resource
from fivespot.testing.cluster import EmbeddedCluster, RunningManager
from fivespot.testing.cluster.rights import Rights
from harness import MANIFESTS

if TYPE_CHECKING:
    import pytest

Json = dict[str, Any]

_CALENDARS = "calendar-feeds/role.yaml"
_MESSAGES = "messages/messages.yaml"


@cache
def _documents(file: str) -> list[Json]:
    return list(yaml.load_all((MANIFESTS / file).read_text(), Loader=getattr(yaml, "CSafeLoader", yaml.SafeLoader)))


def _roles_in(file: str) -> list[Json]:
    return [body for body in _documents(file) if "rules" in body]


def _role(group: str, resources: list[str], *verbs: str) -> Json:
    return {"kind": "ClusterRole", "rules": [{"apiGroups": [group], "resources": resources, "verbs": verbs}]}


# Exceptions ----------------------------------------------------------------------------------------------------------


def _in_every_namespace(file: str) -> list[Json]:
    """Widen the Roles for calendar feeds and for the state of messages, whose namespaces the tests choose."""
    return [{**role, "kind": "ClusterRole"} for role in _roles_in(file)]


def _for_lease(election: ElectionSettings) -> Json:
    """Move the Role for leader election to the Lease that the test has chosen."""
    [role] = _roles_in("rbac/leader-election.yaml")
    rules = [rule | {"resourceNames": [election.name]} if "resourceNames" in rule else rule for rule in role["rules"]]
    return {**role, "metadata": {"namespace": election.namespace}, "rules": rules}


def _for_workload_access() -> list[Json]:
    """Grant in every namespace what the chart grants in ``workloadAccess.namespaces``. Fast tests have no Helm."""
    template = (MANIFESTS / "chart" / "templates" / "workload-access.yaml").read_text()
    [on_secrets] = re.findall(r'"rules" \(fromYamlArray `(.+)`\)', template)
    on_policies = _role(POLICIES.group, [POLICIES.plural, BINDINGS.plural], "get")
    return [{"kind": "ClusterRole", "rules": yaml.safe_load(on_secrets)}, on_policies]


def _for_guest(controller: Controller) -> list[Json]:
    """Let a test's own provider, or the demo's stand-in for pools, work in a manager with shipped controllers."""
    if isinstance(controller, _ProviderController):
        group, plural = names.PROVIDER_GROUP, controller._load().resource.plural
    elif controller.name == "machinedeployment":
        group, plural = names.CLUSTER_API_GROUP, "machinedeployments"
    else:
        return []
    return [_role(group, [plural], "list", "watch"), _role(group, [f"{plural}/status"], "patch")]


def allow_scaling(cluster: EmbeddedCluster, kind: Resource) -> None:
    """Let the default manager scale a test's own kind, as the chart's ``fleet.scaleTargets`` does."""
    roles = [_role(kind.group, [kind.plural], "get"), _role(kind.group, [f"{kind.plural}/scale"], "get", "patch")]
    _grant(cluster, "manager", roles)


def allow_creating(cluster: EmbeddedCluster, group: str) -> None:
    """Let the default manager own targets of another group, as the chart's ``fleet.capacityGroups`` does."""
    _grant(cluster, "manager", [_role(group, ["*"], "get", "create", "patch")])


def allow_adopting(cluster: EmbeddedCluster, kind: Resource) -> None:
    """Let the default manager change the owners of targets, as it may where owner references need no rights."""
    _grant(cluster, "manager", [_role(kind.group, [kind.plural], "delete")])


def allow_viewing(cluster: EmbeddedCluster, name: str) -> None:
    """Let a manager read everything, because a test borrows its cache for the page or for ``top``."""
    _grant(cluster, name, [_role("*", ["*"], "get", "list", "watch")])


def allow_mutant_to_delete(patch: pytest.MonkeyPatch, kind: Resource) -> None:
    """Let a mutant of the machine controller delete a further kind. The checker sees only writes that are allowed."""
    shipped, further = roles_of, [_role(kind.group, [kind.plural], "get", "delete")]
    patch.setattr(f"{__name__}.roles_of", lambda name: shipped(name) + (further if name == "scheduledmachine" else []))


# Enforcement ---------------------------------------------------------------------------------------------------------


@cache
def roles_of(name: str) -> list[Json]:
    """Return the roles of the shipped controller or runnable of this name; none for any other."""
    if name == "messages":
        return _in_every_namespace(_MESSAGES)
    if name == "workload access":
        # It is shipped only beside the machine controller.
        return [*roles_of("scheduledmachine"), *_for_workload_access()]
    if not (MANIFESTS / (file := f"rbac/{name}-controller.yaml")).is_file():
        return []
    feeds = _in_every_namespace(_CALENDARS) if name == "changefreezeschedule" else []
    return [*_roles_in(file), *_roles_in("rbac/runtime.yaml"), *feeds]


def shipped_accounts() -> dict[str, Rights]:
    """Return the rights that the manifests bind to each shipped ServiceAccount, by its user name."""
    files = [f"rbac/{path.name}" for path in (MANIFESTS / "rbac").glob("*.yaml")]
    bound = defaultdict(list)
    for file in (*files, "manager/fleet.yaml", _MESSAGES, _CALENDARS):
        roles = _in_every_namespace(file) if file == _CALENDARS else _roles_in(file)
        for body in _documents(file):
            for subject in body.get("subjects", ()):
                user = f"system:serviceaccount:{subject['namespace']}:{subject['name']}"
                bound[user] += [role for role in roles if role["metadata"]["name"] == body["roleRef"]["name"]]
    accounts = {user: Rights(user) for user in bound}
    for user, rights in accounts.items():
        rights.bind(bound[user], owner_rights=True)
    return accounts


class _Account:
    """What the managers of one name have been granted. It counts once one of them has had a shipped controller."""

    def __init__(self) -> None:
        self.roles: list[Json] = []
        self.restricted = False


_accounts: WeakKeyDictionary[Rights, _Account] = WeakKeyDictionary()


def _grant(cluster: EmbeddedCluster, name: str, roles: list[Json], *, restrict: bool = False) -> None:
    rights = cluster._rights.setdefault(name, Rights(name))
    account = _accounts.setdefault(rights, _Account())
    for role in roles:
        if role not in account.roles:
            account.roles.append(role)
    account.restricted |= restrict
    if account.restricted:
        assert rights._roles is None or rights._roles is account.roles, f"name the further rights in {__name__}"
        rights.bind(account.roles, owner_rights=True)


def _bind(manager: Manager) -> None:
    transport = getattr(getattr(manager.context.ungated_client, "_sender", None), "transport", None)
    while hasattr(transport, "_inner"):
        transport = transport._inner
    cluster = getattr(getattr(transport, "_handle", None), "__self__", None)
    if not isinstance(cluster, EmbeddedCluster):
        return
    shipped = [role for part in (*manager.controllers, *manager._runnables) for role in roles_of(part.name)]
    further = [role for each in manager.controllers if not roles_of(each.name) for role in _for_guest(each)]
    # The messages, which are no controller, have their Lease in their own Role.
    if manager.controllers and manager.settings.election is not None:
        further.append(_for_lease(manager.settings.election))
    _grant(cluster, transport._user_agent, [*shipped, *further], restrict=bool(shipped))


@cache
def enforce() -> None:
    """Restrict every manager in this process from now on, however it is put together."""
    enter, start = RunningManager.__aenter__, Manager._start

    @wraps(enter)
    async def bind_and_enter(running: RunningManager) -> RunningManager:
        # The informers of runnables start with the cache, before any controller is built.
        _bind(running.manager)
        return await enter(running)

    def bind_and_start(manager: Manager, *arguments: Any, **options: Any) -> None:
        # Every controller and runnable is started here, also one that is added later.
        _bind(manager)
        start(manager, *arguments, **options)

    RunningManager.__aenter__, Manager._start = bind_and_enter, bind_and_start
