"""Build, push and install the image with the commands of the guide's first page."""

from __future__ import annotations

import os
import shlex
from pathlib import Path

from harness import SYSTEM_NAMESPACE
from proofs.proof import REPOSITORY, Proof
from release.image import Image, buildah, debian_base, native_architecture, pip_secrets
from release.programs import run
from support.doc_pages import Walkthrough, blocks_run_by, read_page
from support.registry import log_in_skopeo, running_registry
from support.transcript import DOCS
from support.wheel import install_wheel

from .cluster import BareCluster, Facts, SwitchedMachine, steps
from .pod import Unpacked

_PAGE = DOCS / "guides/existing-cluster.md"
_REGISTRY = "registry.example.com"


def _prove(scratch: Path) -> Facts:
    [build] = blocks_run_by(_PAGE, "tests/proofs/install/containerfile.py")
    home = scratch / "home"
    checkout = home / "fivespot"
    files = run("git", "-C", REPOSITORY, "ls-files", "-z", "--cached", "--others", "--exclude-standard")
    checkout.mkdir(parents=True)
    run("tar", "--create", f"--file={scratch}/files.tar", f"--directory={REPOSITORY}", "--null", "-T-", stdin=files)
    run("tar", "--extract", f"--file={scratch}/files.tar", f"--directory={checkout}")

    with running_registry() as host:
        environment = _podmans_environment(scratch, host)
        script = build.steps[0].script.replace(_REGISTRY, host).replace("~/fivespot", shlex.quote(str(checkout)))
        # The image has to run here, so this computer stands for the nodes.
        script = script.replace("linux/amd64", f"linux/{native_architecture()}")
        [reference] = {word for word in script.split() if word.startswith(host)}
        # These stand for the base image in a public registry, and for the public index of wheels.
        own = shlex.join([f"--build-arg=BASE={_export_base(scratch)}", *pip_secrets(scratch)])
        step = build.steps[0]._replace(script=script.replace("podman build", f"podman build {own}"))
        Walkthrough({}, [step]).run(home, {**os.environ, **environment}, 1800)
        image = Image(scratch / "pulled" / "oci")
        image.layout.parent.mkdir()
        run("skopeo", "copy", "--src-tls-verify=false", f"docker://{reference}", f"oci:{image.layout}", env=environment)
    yield "Built and pushed by", f"{run('podman', '--version').strip()}; {image.size / 1e6:.0f} MB compressed"

    [install] = read_page(_PAGE, "2.").steps
    with BareCluster({reference: Unpacked.of(image)}) as cluster:
        plane = cluster.plane
        plane.kubectl("delete", "namespace", SYSTEM_NAMESPACE)
        kubectl = {"KUBECONFIG": str(plane.admin_kubeconfig), "KUBECACHEDIR": str(scratch / "kubectl")}
        programs = (install_wheel(scratch / "plugin"), Path(plane.binaries.kubectl).parent, os.defpath)
        kubectl["PATH"] = os.pathsep.join(map(str, programs))
        Walkthrough({}, [install._replace(script=install.script.replace(_REGISTRY, host))]).run(home, kubectl, 300)
        cluster.wait_established()
        for deployment in ("5spot-controller", "5spot-fleet"):
            cluster.pod(deployment)
        SwitchedMachine(cluster, cluster.namespace("guide")).wait_ready()
        assert cluster.forbidden() == []
    yield "`fivespot install`", "a Pod of each Deployment becomes ready with that image, and brings a machine up"


def _podmans_environment(scratch: Path, host: str) -> dict[str, str]:
    """Keep podman from the user's own images and logins, and let it build where it cannot start containers."""
    log_in_skopeo(host, scratch / "auth.json")
    (scratch / "registries.conf").write_text(f'[[registry]]\nlocation = "{host}"\ninsecure = true\n')
    folders = f'graphroot = "{scratch}/storage"\nrunroot = "{scratch}/run"'
    (scratch / "storage.conf").write_text(f'[storage]\ndriver = "vfs"\n{folders}\n')
    (scratch / "containers.conf").write_text(f'[engine]\nevents_logger = "none"\ntmp_dir = "{scratch}/libpod"\n')
    return {
        "BUILDAH_ISOLATION": "chroot",
        "CONTAINERS_CONF": str(scratch / "containers.conf"),
        "CONTAINERS_REGISTRIES_CONF": str(scratch / "registries.conf"),
        "CONTAINERS_STORAGE_CONF": str(scratch / "storage.conf"),
        "REGISTRY_AUTH_FILE": str(scratch / "auth.json"),
    }


def _export_base(scratch: Path) -> str:
    reference = f"oci:{scratch / 'base'}"
    run(*buildah(), "push", debian_base(), reference)
    return reference


CONTAINERFILE = Proof(
    "containerfile",
    "The guide's commands build the image with podman, push it, and install fivespot with it.",
    steps(_prove, ("buildah", "podman", "runc", "skopeo")),
)
