"""The project that `fivespot new-provider` writes passes its own tests and works as it is deployed, unchanged."""

from __future__ import annotations

import os
import re
import runpy
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from threading import Thread

import pytest

from controlplane import ControlPlane
from fivespot.cli.development.new_provider.project import name_project, write_project
from fivespot.testing.conformance import RULES
from harness import ManagerProcess
from support import eventually, make_namespace

NAMES = name_project("NightShift")
FEED_NAMES = name_project("RoomBooking")
GROUP = "spotschedules.5spot.finos.org"
API_VERSION = f"{GROUP}/v1alpha1"


@pytest.fixture(scope="module")
def project(tmp_path_factory: pytest.TempPathFactory, control_plane: ControlPlane) -> Iterator[Path]:
    folder = tmp_path_factory.mktemp("project") / "night-shift"
    write_project(NAMES, folder)
    command = [sys.executable, "-m", "fivespot.cli", "manifests", f"{NAMES.package}:PROVIDER", "--image", "night:1"]
    (folder / "manifests.yaml").write_bytes(subprocess.run(command, cwd=folder, capture_output=True, check=True).stdout)
    yield folder
    control_plane.kubectl("delete", "--ignore-not-found", "--wait=false", "-f", str(folder / "manifests.yaml"))


def test_its_tests_pass_as_generated_and_every_rule_is_kept(project: Path, control_plane: ControlPlane) -> None:
    done = subprocess.run(
        [sys.executable, "-m", "pytest", "-v", "-W", "error", "-p", "no:cacheprovider", "-p", "no:randomly"],
        cwd=project,
        env={
            **os.environ,
            "FIVESPOT_CONFORMANCE_KUBECONFIG": str(control_plane.admin_kubeconfig),
            "PYTHONDONTWRITEBYTECODE": "1",
        },
        capture_output=True,
        text=True,
        check=False,
        timeout=220,
    )
    assert done.returncode == 0, done.stdout + done.stderr
    outcomes = dict(re.findall(r"TestConformance::test_rule\[([a-z-]+)\] (PASSED|SKIPPED)", done.stdout))
    assert outcomes == {rule.id: "PASSED" for rule in RULES}, done.stdout
    assert len(re.findall(r"test_(?:decide|provider)\.py::\S+ PASSED", done.stdout)) > 8


@pytest.mark.long
@pytest.mark.contract("A14")
def test_it_works_under_the_rights_of_its_own_manifests(project: Path, control_plane: ControlPlane) -> None:
    plane = control_plane
    plane.kubectl("apply", "--server-side", "-f", str(project / "manifests.yaml"))
    plane.kubectl("wait", "--for=condition=Established", "--timeout=30s", f"crd/nightshifts.{GROUP}")
    kubeconfig = plane.service_account_kubeconfig(NAMES.slug, NAMES.slug, project.parent / "kubeconfig")
    namespace = make_namespace(plane.api, "night-shift", cluster=None)
    deployed = ("--provider", f"{NAMES.package}:PROVIDER", "--enable-leader-election")
    path = os.pathsep.join([str(project), *filter(None, [os.environ.get("PYTHONPATH")])])
    variables = {"PYTHONPATH": path, "POD_NAMESPACE": NAMES.slug, "POD_NAME": "night-shift-1"}
    with ManagerProcess(plane, *deployed, kubeconfig=kubeconfig, environment=variables) as manager:
        plane.kubectl("apply", "-n", namespace, "-f", str(project / "examples" / "example.yaml"))
        where = (API_VERSION, NAMES.kind, "example", namespace)
        eventually(lambda: "active" in plane.api.get(*where)["status"], 30, what="a verdict")
        status = plane.api.get(*where)["status"]
        assert status["conditions"][0]["status"] == "True"
        shown = plane.kubectl("get", NAMES.kind.lower(), "-n", namespace)
        assert re.match(r"NAME +ACTIVE +OPENS +CLOSES +NEXTTRANSITION +AGE +READY\n", shown), shown
        eventually(lambda: plane.api.list("events.k8s.io/v1", "Event", namespace) is not None)
        refused = [record for record in manager.logs() if "forbidden" in str(record).lower()]
        assert not refused
        [lease] = plane.api.list("coordination.k8s.io/v1", "Lease", NAMES.slug)
        assert lease["metadata"]["name"] == f"5spot-{NAMES.kind.lower()}-leader"
    plane.api.delete("v1", "Namespace", namespace)


@pytest.mark.long
def test_its_conformance_tests_need_no_cluster(tmp_path: Path) -> None:
    write_project(NAMES, tmp_path / "project")
    command = [sys.executable, "-m", "pytest", "-q", "-W", "error", "-p", "no:cacheprovider", "-k", "conformance"]
    environ = {**os.environ, "KUBECONFIG": str(tmp_path / "unused")}
    done = subprocess.run(command, cwd=tmp_path / "project", env=environ, capture_output=True, text=True, check=False)
    assert f"{len(RULES)} passed" in done.stdout, done.stdout + done.stderr

    [decide] = (tmp_path / "project").glob("*/decide.py")
    decide.write_text(decide.read_text().replace("spec.valid_from if then.active else then.until", "None"))
    done = subprocess.run(command, cwd=tmp_path / "project", env=environ, capture_output=True, text=True, check=False)
    assert "did not become active" in done.stdout, done.stdout + done.stderr


@pytest.fixture(scope="module")
def feed_project(tmp_path_factory: pytest.TempPathFactory) -> Path:
    folder = tmp_path_factory.mktemp("project") / "room-booking"
    write_project(FEED_NAMES, folder, feed=True)
    return folder


@pytest.mark.long
@pytest.mark.parametrize("in_memory", [True, False])
def test_the_tests_of_a_feed_pass_as_generated(feed_project: Path, control_plane: ControlPlane, in_memory) -> None:
    command = [sys.executable, "-B", "-m", "pytest", "-v", "-W", "error", "-p", "no:cacheprovider"]
    environ = {
        **os.environ,
        "FIVESPOT_CONFORMANCE_KUBECONFIG": "" if in_memory else str(control_plane.admin_kubeconfig),
    }
    done = subprocess.run(command, cwd=feed_project, env=environ, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
    assert len(re.findall(r"TestConformance::\S+ PASSED", done.stdout)) == len(RULES), done.stdout
    assert len(re.findall(r"test_provider\.py::\S+ PASSED", done.stdout)) == 2


@pytest.mark.long
def test_a_feed_works_in_another_namespace_under_its_own_rights(
    feed_project: Path, control_plane: ControlPlane
) -> None:
    plane, provider = control_plane, f"{FEED_NAMES.package}:PROVIDER"
    home = make_namespace(plane.api, "bookings", cluster=None)
    command = [sys.executable, "-B", "-m", "fivespot.cli", "manifests", provider, "--image", "rooms:1"]
    command += ["-n", home, "--without-namespace"]
    manifests = feed_project.parent / "manifests.yaml"
    manifests.write_bytes(subprocess.run(command, cwd=feed_project, capture_output=True, check=True).stdout)
    plane.kubectl("apply", "--server-side", "-f", str(manifests))
    plane.kubectl("wait", "--for=condition=Established", "--timeout=30s", f"crd/roombookings.{GROUP}")
    plane.kubectl("create", "secret", "generic", "feed-token", "-n", home, "--from-literal=token=made-up-token")
    kubeconfig = plane.service_account_kubeconfig(home, FEED_NAMES.slug, feed_project.parent / "kubeconfig")
    plane.api.create(
        {
            "apiVersion": API_VERSION,
            "kind": FEED_NAMES.kind,
            "metadata": {"name": "lab", "namespace": "default"},
            "spec": {"calendar": "always"},
        }
    )
    with runpy.run_path(str(feed_project / "tests" / "stand_in.py"))["open_feed"]() as feed:
        Thread(target=feed.serve_forever).start()
        path = os.pathsep.join([str(feed_project), *filter(None, [os.environ.get("PYTHONPATH")])])
        variables = {"PYTHONPATH": path, "POD_NAMESPACE": home, "FEED_URL": f"http://127.0.0.1:{feed.server_port}/"}
        try:
            with ManagerProcess(plane, "--provider", provider, kubeconfig=kubeconfig, environment=variables):
                where = (API_VERSION, FEED_NAMES.kind, "lab", "default")
                eventually(lambda: plane.api.get(*where)["status"]["active"], 30, what="the booking")
        finally:
            feed.shutdown()
            plane.kubectl("delete", "--wait=false", "-f", str(manifests))
