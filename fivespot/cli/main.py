"""The ``fivespot`` command group: imports subcommands on use, and maps errors to one line and an exit code."""

from __future__ import annotations

import atexit
import gc
import io
import sys
from importlib import import_module

import click
import tzdata
from click.shell_completion import CompletionItem

from fivespot import __version__
from fivespot.runtime import ConfigError, FivespotError

from .shared.console import printable
from .shared.suggestions import SuggestingGroup

EXIT_FAILED = 1
EXIT_CONFIG = 2
"""Exit code for a flag, file or credential that cannot be used: a restart does not help."""

_SECTIONS = {
    "Daily work": {
        "why": "Explain a machine, a set or a schedule, and what comes next.",
        "tree": "Show schedules, their machines, and each machine's objects.",
        "top": "Watch schedules and machines on a live board.",
        "ui": "Serve a live page of schedules and machines to your browser.",
        "timeline": "Show when a schedule is active, from a file or the cluster.",
        "reclaim": "Take machines back, for a time.",
        "hold": "Keep machines as they are, for a time.",
        "release": "End holds, so that the schedule decides again.",
        "override": "Switch a schedule on or off by hand, for a time.",
        "confirm": "Confirm that a server is free after its hand-back.",
        "report": "Show the hours lent, and how often machines were late.",
    },
    "Set-up": {
        "demo": "Watch machines come and go, on this computer alone.",
        "install": "Write the objects that install fivespot in a cluster.",
        "connect": "Write what Cluster API needs to lend to an existing cluster.",
        "example": "Write an example to start from, such as lab.yaml.",
        "prepare": "Prepare the servers of a set for lending, or undo that.",
        "doctor": "Check an installation, and say what to do about each fault.",
        "rehearse": "Lend servers twice now, and check that they would work at night.",
        "test-message": "Send a test message to each destination of the messages.",
        "hosts": "Write the hosts of a ScheduledMachineSet from a CSV file.",
        "migrate": "Convert schedules of 5-Spot, kube-green or kube-downscaler.",
        "exchanges": "List the exchange calendars that come with fivespot.",
        "crds": "Write the CustomResourceDefinitions.",
        "rbac": "Write ClusterRoles without wildcards, from what a cluster serves.",
        "unhook": "Remove fivespot's hooks from Machines, for an uninstall.",
        "manager": "Run controllers against a cluster.",
        "agent": "Ask for this host back when its owner's programs run.",
        "completion": "Print the completion script of a shell.",
        "version": "Show the versions of fivespot and its time zone data.",
    },
    "Development": {
        "new-provider": "Create a project for a new schedule provider.",
        "conformance": "Check a schedule provider against the contract.",
        "new-operator": "Create a project for an operator of your own.",
        "manifests": "Write all that an operator of your own needs in a cluster.",
        "apiserver": "Serve the Kubernetes API from memory, for tests.",
    },
}
"""The commands as the help lists them, so that it imports none."""
_COMMANDS = {name: text for section in _SECTIONS.values() for name, text in section.items()}
_FOLDERS = {"Daily work": "daily", "Set-up": "setup", "Development": "development"}
_MODULES = {
    **{name: f"{_FOLDERS[title]}.{name.replace('-', '_')}.flags" for title in _SECTIONS for name in _SECTIONS[title]},
    "release": "daily.hold.flags",
    "reclaim": "daily.hold.flags",
    "completion": "completion",
    "version": "main",
}
"""The module that declares each command."""


class _LazyGroup(SuggestingGroup):
    """A command group that imports a subcommand when it is used."""

    def list_commands(self, ctx: click.Context) -> list[str]:
        return list(_COMMANDS)

    def get_command(self, ctx: click.Context, cmd_name: str) -> click.Command | None:
        if cmd_name not in _COMMANDS:
            return None
        module = import_module(f"fivespot.cli.{_MODULES[cmd_name]}")
        command: click.Command = getattr(module, cmd_name.replace("-", "_"))
        return command

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        flag = args[0].partition("=")[0] if args else ""
        if flag in ("-n", "--namespace", "--kubeconfig", "--context") and not ctx.resilient_parsing:
            ctx.fail(f"{flag} goes after the command: {ctx.command_path} COMMAND {flag} ...")
        return super().parse_args(ctx, args)

    def shell_complete(self, ctx: click.Context, incomplete: str) -> list[CompletionItem]:
        names = [CompletionItem(name, help=text) for name, text in _COMMANDS.items() if name.startswith(incomplete)]
        return names + click.Command.shell_complete(self, ctx, incomplete)

    def format_commands(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        width = max(map(len, _COMMANDS))
        for title, section in _SECTIONS.items():
            with formatter.section(title):
                formatter.write_dl([(name.ljust(width), text) for name, text in section.items()])


_VERSION = f"fivespot {__version__} (tzdata {tzdata.IANA_VERSION})"


@click.group(cls=_LazyGroup, context_settings={"help_option_names": ["-h", "--help"]})
@click.version_option(__version__, message=_VERSION, help="Show the versions of fivespot and its time zone data.")
def cli() -> None:
    """Lend servers to a Kubernetes cluster on a schedule, and get them back on time.

    Shell completion: fivespot completion --help
    """


@click.command()
def version() -> None:
    """Show the versions of fivespot and its time zone data."""
    click.echo(_VERSION)


def main(name: str = "fivespot") -> None:
    """Entry point of the console script. Exit codes: 0 success, 1 failure, 2 unusable input."""
    # Python would search all objects for cycles several times on its way out, in a quarter of a short command's time.
    atexit.register(gc.freeze)
    if sys.platform == "win32" and isinstance(sys.stdout, io.TextIOWrapper):
        # Redirected output would get the legacy code page, which lacks most characters, and CSV doubled line ends.
        sys.stdout.reconfigure(encoding="utf-8", newline="\n")
    try:
        cli(prog_name=name)
    except Exception as error:
        problem = leaf(error)
        if not isinstance(problem, FivespotError):
            raise
        sys.exit(complain(problem))


def kubectl_main() -> None:
    """Entry point of ``kubectl-fivespot``, which kubectl runs for ``kubectl fivespot``."""
    main("kubectl fivespot")


def complain(problem: FivespotError) -> int:
    """Write an error as one line to standard error; returns the exit code."""
    # It may quote a tenant's object, which must not control the terminal.
    click.echo(f"fivespot: {' '.join(printable(str(problem)).split()) or type(problem).__name__}", err=True)
    return EXIT_CONFIG if isinstance(problem, ConfigError) else EXIT_FAILED


def leaf(error: BaseException) -> BaseException:
    """The single error inside nested exception groups, or the group itself if it holds several."""
    while isinstance(error, BaseExceptionGroup) and len(error.exceptions) == 1:
        error = error.exceptions[0]
    return error
