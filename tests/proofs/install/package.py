"""Install the package as a user does, outside of the checkout, and run the demo and the library's guides there."""

from __future__ import annotations

import os
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from urllib.parse import quote

from controlplane.build import build
from controlplane.ports import free_ports
from controlplane.versions import kubernetes_version
from harness.wait import slowdown
from proofs.proof import REPOSITORY, Proof
from release.programs import run
from support.doc_pages import Step, Walkthrough, python_files, read_page

from .cluster import Facts, steps

_PAGES = REPOSITORY / "docs" / "develop"
_SECONDS = 300
"""For one guide on an idle machine."""
_PYTEST = "pytest -q -o asyncio_mode=auto -o asyncio_default_fixture_loop_scope=function"
"""With the settings that testing.md asks for."""
_NEW_OPERATOR = """
fivespot new-operator Greeting --group shop.example.com --webhooks
cd greeting-operator
pytest -q
fivespot manifests greeting_operator:OPERATOR --image registry.example.com/greeting-operator:0.1.0
"""
"""The commands of deploying.md that need no registry."""
_WITHOUT_A_CHECKOUT = """
kubectl fivespot install --image registry.example.com/fivespot --messages > install.yaml
grep -q 'image: registry.example.com/fivespot:' install.yaml
kubectl fivespot example workstations > lab.yaml
python -c 'from fivespot._files import SERVERS; assert (SERVERS / "prepare.yaml").is_file()'
advice=$(! fivespot timeline -f lab.yaml --png week.png 2>&1)
eval "${advice#*; run }"
fivespot timeline -f lab.yaml --png week.png
"""
"""The commands that print the package's files, and the advice on a missing extra, which is followed word for word."""


class _User:
    """A home folder with a new virtual environment, in which nothing of the checkout can be imported."""

    def __init__(self, home: Path) -> None:
        self._home = home
        self._programs = home / ".venv" / "bin"
        run(sys.executable, "-m", "venv", home / ".venv")

    def install(self, url: str, extra: str) -> None:
        """Install with the newest dependencies that the package allows, not with the locked ones."""
        run(self._programs / "pip", "install", f"fivespot[{extra}] @ {url}", env={"PYTHONPATH": ""})

    def follow(self, name: str, guide: Walkthrough) -> None:
        """Run a guide in an empty folder of that name."""
        folder = self._home / name
        folder.mkdir()
        kubectl = build(kubernetes_version()).kubectl
        environment = {
            "PATH": os.pathsep.join([str(self._programs), str(kubectl.parent), os.defpath]),
            "HOME": str(self._home),
            # Two users run their managers at once.
            "METRICS_PORT": str(free_ports(1)[0]),
            "HEALTH_PORT": "0",
        }
        guide.run(folder, environment, _SECONDS * slowdown())


def _prove(scratch: Path) -> Facts:
    run("env", f"--chdir={REPOSITORY}", sys.executable, "-m", "hatchling", "build", f"--directory={scratch}", "-twheel")
    [wheel] = scratch.glob("*.whl")
    commit = run("git", "-C", REPOSITORY, "rev-parse", "HEAD").strip()
    # Older releases of pip refuse a Git URL without a host.
    git_url = f"git+file://localhost{quote(str(REPOSITORY))}@{commit}"
    # The guides mostly wait.
    with ThreadPoolExecutor() as pool:
        from_wheel = pool.submit(_install_and_use, wheel.as_uri(), scratch / "wheel")
        from_git = pool.submit(_install_and_use, git_url, scratch / "git")
        yield "From the wheel", from_wheel.result()
        yield "From a Git URL", from_git.result()


def _install_and_use(url: str, home: Path) -> str:
    user = _User(home)
    user.install(url, "demo")
    user.follow("demo", _script("fivespot demo --headless --for 20s", {}))
    user.follow("guide", _script(_WITHOUT_A_CHECKOUT, {}))
    user.install(url, "testing")
    user.follow("provider", read_page(_PAGES / "write-a-provider.md"))
    for page in (_PAGES / "write-a-controller.md", _PAGES / "operators.md"):
        user.follow(page.stem, _script(_PYTEST, python_files(page)))
    user.follow("new-operator", _script(_NEW_OPERATOR, {}))
    return (
        "the demo, `install`, `example`, the advice on a missing extra and the provider's guide work; the tests of the "
        "operator's guides and of a new project pass"
    )


def _script(commands: str, files: dict[str, str]) -> Walkthrough:
    return Walkthrough(files, [Step(line=1, script=commands, expected=None)])


PACKAGE = Proof(
    "package",
    "Installed from the wheel or from a Git URL into a new virtual environment, fivespot runs the demo and the guides "
    "to writing a provider and an operator.",
    steps(_prove, ("git",), needs_root=False),
)
