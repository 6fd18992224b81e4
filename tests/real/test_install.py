"""``fivespot install`` prints the objects that the real kustomize makes of the manifests."""

import shutil

import pytest
import yaml
from click.testing import CliRunner

from fivespot.cli.main import cli
from harness import MANIFESTS

REPOSITORY = "registry.example.com:5000/lab/fivespot"
DIGEST = f"sha256:{64 * 'a'}"
SETTINGS = ("--message-timezone=Asia/Tokyo", "--contact=Ana on 4711", "--owner-domains=a.example,b.example")
MESSAGES = """
resources: [manifests, manifests/messages]
patches:
  - target: {kind: Deployment, name: 5spot-messages}
    patch: |
      - {op: add, path: /spec/template/spec/containers/0/args/-, value: --message-timezone=Asia/Tokyo}
      - {op: add, path: /spec/template/spec/containers/0/args/-, value: --contact=Ana on 4711}
      - {op: add, path: /spec/template/spec/containers/0/args/-, value: "--owner-domains=a.example,b.example"}
"""


def by_name(text):
    objects = list(yaml.load_all(text, yaml.CSafeLoader))
    named = {(each["kind"], each["metadata"].get("namespace"), each["metadata"]["name"]): each for each in objects}
    assert len(named) == len(objects)
    return named


@pytest.mark.parametrize(
    ("flags", "image", "overlay"),
    [
        ([f"--image={REPOSITORY}"], {}, "resources: [manifests]"),
        ([f"--image={REPOSITORY}@{DIGEST}"], {"digest": DIGEST}, "resources: [manifests]"),
        (
            [f"--image={REPOSITORY}:mine", "--messages", *SETTINGS],
            {"newTag": "mine"},
            MESSAGES,
        ),
    ],
    ids=["no tag", "digest", "messages"],
)
def test_it_prints_what_kustomize_does(kubectl, tmp_path, flags, image, overlay):
    shutil.copytree(MANIFESTS, tmp_path / "manifests")
    images = [{"name": "fivespot", "newName": REPOSITORY, **image}]
    (tmp_path / "kustomization.yaml").write_text(yaml.safe_dump({**yaml.safe_load(overlay), "images": images}))
    printed = CliRunner().invoke(cli, ["install", *flags], catch_exceptions=False).stdout
    assert by_name(printed) == by_name(kubectl("kustomize", str(tmp_path)))
