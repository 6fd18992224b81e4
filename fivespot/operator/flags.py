"""The command line of an operator. Flags that ``fivespot manager`` has too are named and read as there."""

from __future__ import annotations

import argparse
from collections.abc import Sequence
from dataclasses import dataclass
from functools import partial
from typing import Any, Final

from fivespot import settings
from fivespot.runtime.telemetry import LogFormat

from .manifests import CERT_DIR, WEBHOOK_PORT, lease_of

_SETTINGS: Final[Sequence[tuple[settings.Setting[Any], str, str]]] = (
    (settings.METRICS_PORT, "PORT", "of /metrics; default {default} in a pod"),
    (settings.HEALTH_PORT, "PORT", "of /healthz and /readyz; default {default} in a pod"),
    (settings.ENABLE_LEADER_ELECTION, "BOOL", "run the controllers only while holding the Lease; default in a pod"),
    (settings.LEASE_NAME, "NAME", "default {lease}"),
    (settings.LEASE_NAMESPACE, "NAME", "default {name}"),
    (settings.LEASE_DURATION, "SECONDS", "for which a standby waits after the last renewal; default {default:g}"),
    (settings.LEASE_RENEW_DEADLINE, "SECONDS", "without a renewal after which the leader stops; default {default:g}"),
    (settings.LEASE_RETRY_PERIOD, "SECONDS", "between two attempts on the Lease; default {default:g}"),
    (settings.POD_NAME, "NAME", "the identity in the Lease; by default one is made up"),
    (settings.EVENT_LOOP, "NAME", "asyncio, uvloop or auto; default {default}"),
    (settings.CLIENT, "NAME", "fivespot or kubernetes-asyncio, for requests to the API server; default {default}"),
)


@dataclass(frozen=True, slots=True)
class Flags:
    """What the command line says.

    :param variables: the flags that stand for a variable of the environment, under its name.
    """

    variables: dict[str, str]
    kubeconfig: str | None
    context: str | None
    namespaces: list[str] | None
    log_format: LogFormat
    verbosity: int
    webhook_port: int
    cert_dir: str


def parse_flags(name: str, arguments: Sequence[str] | None, *, webhooks: bool) -> Flags:
    """Read arguments, by default those of the process.

    :raises SystemExit: after the help, or with code 2 after a mistake.
    """
    parser = argparse.ArgumentParser(prog=name, description="Run the operator until SIGTERM.", allow_abbrev=False)
    add = parser.add_argument
    add("--kubeconfig", metavar="FILE", help="default: KUBECONFIG, ~/.kube/config, or the credentials of the pod")
    add("--context", metavar="NAME", help="of the kubeconfig; default its current one")
    add("-n", "--namespace", action="append", metavar="NAME", help="work only there; may be repeated")
    add("--log-format", choices=("json", "text"), default="json", help="default json")
    add("-v", "--verbose", action="count", default=0, help="log more; may be repeated")
    for setting, metavar, meaning in _SETTINGS:
        text = meaning.format(default=setting.default, name=name, lease=lease_of(name))
        bare: dict[str, Any] = {"nargs": "?", "const": "true"} if metavar == "BOOL" else {}
        check = partial(_checked, setting)
        add(
            setting.flag,
            dest=setting.variable,
            type=check,
            metavar=metavar,
            help=f"{text} [{setting.variable}]",
            **bare,
        )
    parser.set_defaults(webhook_port=str(WEBHOOK_PORT), webhook_cert_dir="")
    if webhooks:
        port = partial(_checked, settings.METRICS_PORT)
        add("--webhook-port", type=port, metavar="PORT", help=f"default {WEBHOOK_PORT}")
        add("--webhook-cert-dir", metavar="DIR", help=f"holds tls.crt and tls.key; default {CERT_DIR} in a pod")
    given = parser.parse_args(arguments)
    variables = {each.variable: text for each, *_ in _SETTINGS if (text := getattr(given, each.variable))}
    return Flags(
        variables,
        given.kubeconfig,
        given.context,
        given.namespace,
        given.log_format,
        given.verbose,
        int(given.webhook_port),
        given.webhook_cert_dir,
    )


def _checked(setting: settings.Setting[Any], text: str) -> str:
    try:
        setting.parse(text)
    except ValueError as error:
        raise argparse.ArgumentTypeError(str(error)) from None
    return text
