"""Checks that the SSH keys of machines exist: without its key a host neither joins nor is given back."""

from __future__ import annotations

import re
from collections import defaultdict

from fivespot.api import names
from fivespot.api.types import DNS_SUBDOMAIN_PATTERN
from fivespot.lending.status import text_at
from fivespot.runtime import ForbiddenError, Key, NotFoundError
from fivespot.runtime.resources import SECRETS
from fivespot.views.checks.findings import Cause, CheckResult
from fivespot.views.wording import count, natural

from .installation import Installation


async def check_keys(installation: Installation, result: CheckResult) -> None:
    """Look up each Secret that an ``sshKeyRef`` names, by its metadata alone.

    Few users may read Secrets, so a refusal is no skipped check, which would fail their strict runs.
    """
    users: defaultdict[Key, list[Key]] = defaultdict(list)
    for obj in await installation.session.machines(installation.namespace):
        name = text_at(obj.decode(truncate=True), "spec", "infrastructureSpec", "spec", "sshKeyRef", "name")
        if name:
            users[Key(obj.key.namespace, name)].append(obj.key)
    found = unmovable = refused = 0
    for secret in sorted(users, key=natural):
        try:
            labels = await _labels(installation, secret)
        except ForbiddenError:
            refused += 1
            continue
        if labels is None:
            _report(secret, users[secret], result)
        else:
            found += 1
            unmovable += names.LABEL_CLUSTERCTL_MOVE not in labels
    notes = [f"{count(found, 'SSH key')} found"]
    if unmovable:
        notes.append(f"clusterctl move needs the label {names.LABEL_CLUSTERCTL_MOVE} on {unmovable} of them")
    if refused:
        notes.append(f"{refused} not checked, because you may not get Secrets")
    result.summary = "; ".join(notes)


async def _labels(installation: Installation, secret: Key) -> set[str] | None:
    """Return the keys of a Secret's labels; None if it does not exist."""
    if not _is_name(secret.name):
        return None
    try:
        return set((await installation.session.client.get(SECRETS, secret, metadata_only=True)).head.labels)
    except NotFoundError:
        return None


def _is_name(text: str) -> bool:
    return len(text) <= 253 and re.fullmatch(DNS_SUBDOMAIN_PATTERN, text) is not None


def _report(secret: Key, machines: list[Key], result: CheckResult) -> None:
    for machine in sorted(machines, key=natural):
        if _is_name(secret.name):
            problem = f"{machine} needs Secret {secret.name}, which does not exist"
            advice = (
                "Without its SSH key a host neither joins nor is given back. If a deletion already waits for it, "
                "also annotate the infrastructure object, so that its provider looks again. To create it:"
            )
            command = f"kubectl -n {secret.namespace} create secret generic {secret.name} --from-file=value=KEYFILE"
        else:
            problem = f"the sshKeyRef of {machine} is not the name of a Secret"
            advice = "Correct spec.infrastructureSpec.spec.sshKeyRef.name:"
            command = f"kubectl -n {machine.namespace} edit scheduledmachine {machine.name}"
        result.error("SshKeyMissing", problem, advice, command, cause=Cause(secret, machine))
