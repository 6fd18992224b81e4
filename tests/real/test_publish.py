"""A release of empty images, in a real registry. The proof ``image`` runs the whole recipe and the built image."""

import json
import os
import shlex
import sys

import pytest
import yaml

from controlplane.debian import ProgramUnavailable, fetch_program
from fivespot import __version__
from release import oci
from release.chart import NAMESPACE
from release.image import ARCHITECTURES, Image
from release.programs import HELM, REPOSITORY, ReleaseError, run
from release.publish import publish
from release.registry import Registry
from support.registry import log_in_helm, log_in_skopeo, running_registry, with_two_levels

pytestmark = pytest.mark.long

OTHER_DIGEST = "sha256:" + "7" * 64


@pytest.fixture(scope="module", autouse=True)
def auth_file(tmp_path_factory):
    """Put Debian's skopeo on PATH, and return the file of its logins."""
    try:
        skopeo = fetch_program("skopeo")
    except ProgramUnavailable as error:
        pytest.skip(str(error))
    folder = tmp_path_factory.mktemp("skopeo")
    # A package that is only unpacked has no signature policy in /etc.
    variables = [f"{name}={value}" for name, value in skopeo.environment.items()]
    command = shlex.join(["env", *variables, str(skopeo.path), "--insecure-policy"])
    (folder / "skopeo").write_text(f'#!/bin/sh\nexec {command} "$@"\n')
    (folder / "skopeo").chmod(0o755)
    (folder / "auth.json").write_text('{"auths": {}}')
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("PATH", str(folder), prepend=os.pathsep)
        patch.setenv("REGISTRY_AUTH_FILE", str(folder / "auth.json"))
        yield folder / "auth.json"


@pytest.fixture(scope="module")
def registry(auth_file):
    with running_registry() as host:
        log_in_skopeo(host, auth_file)
        yield Registry(f"{host}/platform", insecure=True)


@pytest.fixture(scope="module")
def images(tmp_path_factory):
    folder = tmp_path_factory.mktemp("images")
    for architecture in ARCHITECTURES:
        oci.write_empty_image(folder / architecture, architecture)
    return [Image(folder / architecture) for architecture in ARCHITECTURES]


@pytest.fixture(scope="module")
def release(images, registry, tmp_path_factory):
    assert registry.check_access() == registry
    return publish(images, registry, tmp_path_factory.mktemp("dist"))


def images_of(objects):
    workloads = [body for body in objects if body and body["kind"] in {"Deployment", "DaemonSet"}]
    return {container["image"] for body in workloads for container in body["spec"]["template"]["spec"]["containers"]}


def installed_images(plane):
    names = ("5spot-controller", "5spot-fleet")
    return images_of(plane.api.get("apps/v1", "Deployment", name, NAMESPACE) for name in names)


def refusal(tmp_path, *arguments):
    """Return the message of a recipe that has to fail before it builds anything."""
    command = (sys.executable, "-m", "release", "release", f"--output={tmp_path / 'dist'}", *arguments)
    with pytest.raises(ReleaseError, match="exit code 1") as failure:
        run(*command, env={"PYTHONPATH": str(REPOSITORY / "tools")})
    assert not (tmp_path / "dist").exists()
    return str(failure.value)


@pytest.mark.parametrize("architecture", ARCHITECTURES)
def test_the_version_and_the_digest_name_one_image_for_every_architecture(registry, release, architecture):
    tagged = f"docker://{registry.image_repository}:{__version__}"
    found = json.loads(run("skopeo", f"--override-arch={architecture}", "inspect", "--tls-verify=false", tagged))
    assert found["Architecture"] == architecture
    assert f"{found['Name']}@{found['Digest']}" == release.image
    assert found["RepoTags"] == [__version__]


@pytest.mark.parametrize(
    ("value", "expected"),
    [
        ("layout=split", "{released}"),
        ("layout=agent", "{released}"),
        ("image.tag=0.4.0", "{repository}:0.4.0"),
        (f"image.digest={OTHER_DIGEST}", "{repository}@" + OTHER_DIGEST),
        ("image.repository=example.com/provider", f"example.com/provider:{__version__}"),
    ],
)
def test_the_chart_names_the_pushed_image_unless_the_user_names_another(registry, release, value, expected):
    text = run(HELM.find(), "template", release.chart_archive, f"--set={value}")
    image = expected.format(released=release.image, repository=registry.image_repository)
    assert images_of(yaml.load_all(text, yaml.CSafeLoader)) == {image}


def test_helm_installs_from_the_registry_and_an_upgrade_takes_the_new_image(
    own_control_plane, images, registry, tmp_path
):
    plane = own_control_plane(audit=False, controller_manager=False, crds=[])
    access = log_in_helm(registry.host, tmp_path / "helm.json")
    options = (*access, f"--namespace={NAMESPACE}", f"--kubeconfig={plane.admin_kubeconfig}")
    own_prefix = Registry(f"{registry.host}/upgraded", insecure=True)
    first = publish(images[:1], own_prefix, tmp_path)
    run(HELM.find(), "install", "fivespot", first.chart, "--create-namespace", *options)
    assert installed_images(plane) == {first.image}

    second = publish(images, own_prefix, tmp_path)
    run(HELM.find(), "upgrade", "fivespot", second.chart, "--reuse-values", *options)
    assert second.image != first.image
    assert installed_images(plane) == {second.image}


def test_install_yaml_applies_to_an_empty_cluster_in_one_command(own_control_plane, release):
    plane = own_control_plane(audit=False, controller_manager=False, crds=[])
    plane.kubectl("apply", "--server-side", "-f", str(release.install_file))
    plane.kubectl("wait", "--for=condition=Established", "crd/scheduledmachines.5spot.finos.org")
    assert installed_images(plane) == {release.image}


def test_a_registry_with_only_two_levels_gets_a_chart_that_helm_can_use(registry, auth_file, images, tmp_path):
    with with_two_levels(registry.host) as host:
        log_in_skopeo(host, auth_file)
        release = publish(images, Registry(f"{host}/account", insecure=True).check_access(), tmp_path)
        text = run(HELM.find(), "template", release.chart, *log_in_helm(host, tmp_path / "helm.json"))
    assert images_of(yaml.load_all(text[text.index("---") :], yaml.CSafeLoader)) == {release.image}


def test_plain_http_is_refused_unless_it_is_asked_for(registry, tmp_path):
    assert "--insecure" in refusal(tmp_path, registry.prefix)


def test_a_wrong_tag_stops_the_recipe(registry, tmp_path):
    assert "v0.0.1" in refusal(tmp_path, registry.prefix, "--insecure", "--git-tag=v0.0.1")


def test_a_missing_login_is_found_before_the_build(registry, tmp_path, monkeypatch):
    (tmp_path / "auth.json").write_text('{"auths": {}}')
    monkeypatch.setenv("REGISTRY_AUTH_FILE", str(tmp_path / "auth.json"))
    assert "skopeo login" in refusal(tmp_path, registry.prefix, "--insecure")


def test_a_registry_that_is_read_only_or_down_is_found_before_the_build(auth_file, tmp_path):
    with running_registry(read_only=True) as host:
        log_in_skopeo(host, auth_file)
        assert f"{host}/fivespot" in refusal(tmp_path, host, "--insecure")
    assert "connection refused" in refusal(tmp_path, host, "--insecure")


def test_no_file_names_an_image_whose_push_failed(images, registry, tmp_path):
    with pytest.raises(ReleaseError, match="--insecure"):
        publish(images, Registry(registry.prefix), tmp_path / "dist")
    assert not (tmp_path / "dist").exists()
