"""A provider that the last release generated passes its tests and runs, unchanged.

That release's examples run in ``test_examples.py``, and the files of its pages in ``test_python_blocks.py``.
"""

from __future__ import annotations

import os
import re
import subprocess
import sys
from pathlib import Path

import pytest
import yaml

from compat.programs import write_programs
from controlplane import ControlPlane
from harness import ManagerProcess
from support import eventually

pytestmark = pytest.mark.long

OPTIONS = "-v --rootdir=. -p no:cacheprovider -o asyncio_mode=auto -o asyncio_default_fixture_loop_scope=function"
GENERATED_AGAIN = "test_the_definition_is_that_of_the_model"
"""Its purpose is to fail until `fivespot crds` has been run again, as its message says."""


def test_the_tests_of_a_generated_provider_pass(own_control_plane, tmp_path: Path) -> None:
    plane: ControlPlane = own_control_plane(audit=False)
    folder = write_programs(tmp_path)
    done = subprocess.run(
        [sys.executable, "-m", "pytest", *OPTIONS.split(), "-k", f"not {GENERATED_AGAIN}", "provider/tests"],
        cwd=folder,
        env=os.environ
        | dict.fromkeys(("KUBECONFIG", "FIVESPOT_CONFORMANCE_KUBECONFIG"), str(plane.admin_kubeconfig))
        | {"PYTHONPATH": str(folder / "provider")},
        capture_output=True,
        text=True,
        check=False,
        timeout=380,
    )
    assert done.returncode == 0, done.stdout + done.stderr
    passed = set(re.findall(r"^(\S+\.py)::.* PASSED", done.stdout, re.MULTILINE))
    assert passed == {str(file.relative_to(folder)) for file in folder.glob("provider/tests/test_*.py")}, done.stdout


def test_a_generated_provider_runs_with_the_definition_and_rights_of_its_release(
    own_control_plane, tmp_path: Path
) -> None:
    project = write_programs(tmp_path) / "provider"

    def read(name: str) -> list[dict]:
        return list(yaml.safe_load_all((project / name).read_text()))

    def manifests(*kinds: str) -> list[dict]:
        bodies = [body for file in project.glob("manifests/*.yaml") for body in read(f"manifests/{file.name}")]
        return [body for kind in kinds for body in bodies if body["kind"].endswith(kind)]

    plane: ControlPlane = own_control_plane(crds=manifests("CustomResourceDefinition"), audit=False)
    slug = manifests("Namespace")[0]["metadata"]["name"]
    for body in manifests("Namespace", "ServiceAccount", "Role", "RoleBinding"):
        plane.api.create(body)
    example = read("examples/example.yaml")[0]
    example["metadata"]["namespace"] = "default"
    plane.api.create(example)
    where = example["apiVersion"], example["kind"], example["metadata"]["name"], "default"
    with ManagerProcess(
        plane,
        *("--provider", "night_shift_provider:PROVIDER", "--enable-leader-election"),
        kubeconfig=plane.service_account_kubeconfig(slug, slug, tmp_path / "kubeconfig"),
        environment={"PYTHONPATH": str(project), "POD_NAMESPACE": slug, "POD_NAME": "one"},
    ) as manager:
        conditions = eventually(lambda: plane.api.get(*where)["status"]["conditions"], 60, what="a verdict")
        assert [each["status"] for each in conditions if each["type"] == "Ready"] == ["True"]
        assert not [record for record in manager.logs() if "forbidden" in str(record).lower()]
