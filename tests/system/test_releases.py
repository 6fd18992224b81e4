"""What the last release documented is still there, and what any release stored still gives the same verdicts."""

from __future__ import annotations

import asyncio
import re
from datetime import datetime
from functools import cache, partial

import pytest

from compat import LAST_RELEASE, RECORDS, RELEASES, REPOSITORY, operations, python, read_record, schemas
from compat.accepted import Accepted, read_accepted
from compat.courses import COURSES
from compat.public import PUBLIC, documented_names
from compat.stored import GROUP, resource_of, verdict_of
from controlplane import read_crds
from controlplane.ports import free_ports
from fivespot import __version__
from fivespot.providers.registry import shipped_providers
from fivespot.providers.sdk import build_controller
from fivespot.runtime import Key, ManagerSettings, ServingSettings
from fivespot.testing.cluster import EmbeddedCluster
from fivespot.testing.virtual_time import run_virtual

CHANGELOG = (REPOSITORY / "CHANGELOG.md").read_text()
REMEDY = "restore these, or list them in tests/releases/accepted.yaml: a break needs its upgrade step in the changelog"


@cache
def found(release: str, part: str) -> set[str]:
    recorded = read_record(release, part)
    if part == "python":
        return set(python.differences(recorded))
    if part == "stored":
        return run_virtual(other_verdicts(recorded))
    if part == "schemas":
        return set(schemas.differences(recorded, todays_schemas()))
    return set(operations.differences(recorded, todays_operations()))


async def other_verdicts(objects: dict) -> set[str]:
    """Take over stored schedules on the next day, and return where the release itself had come to another status."""
    later = objects.pop("later")
    schedules = {name: body for name, body in objects.items() if body["apiVersion"].startswith(GROUP)}
    assert any(verdict_of(body) != later["verdicts"][name] for name, body in schedules.items())
    kinds = {body["kind"] for body in schedules.values()}
    async with EmbeddedCluster(start=datetime.fromisoformat(later["time"])) as cluster:
        definitions = read_crds(REPOSITORY / "manifests" / "crds")
        await cluster.install(*(each for each in definitions if each["spec"]["names"]["kind"] in kinds))
        for namespace in {body["metadata"]["namespace"] for body in schedules.values()} - {"default"}:
            await cluster.namespace(namespace)
        for body in schedules.values():
            made = await cluster.client.create(resource_of(body), body)
            if "status" in body:
                await cluster.client.patch_status(resource_of(body), made, body["status"])
        async with cluster.manager(*(partial(build_controller, p) for p in shipped_providers() if p.kind in kinds)):
            await asyncio.sleep(60)
        changed = set()
        for name, body in schedules.items():
            now = await cluster.client.get(
                resource_of(body), Key(body["metadata"]["namespace"], body["metadata"]["name"])
            )
            was = later["verdicts"][name]
            changed |= {f"{name} has {k} {v}, not {was[k]}" for k, v in verdict_of(now.decode()).items() if v != was[k]}
        return changed


todays_schemas = cache(partial(schemas.describe, REPOSITORY))
todays_operations = cache(partial(operations.describe, REPOSITORY, documented_only=False))
INTERFACE = [(LAST_RELEASE, part) for part in ("python", "operations", "schemas")]
STORED = [(release, "stored") for release in RELEASES]


def test_every_release_in_the_changelog_is_recorded_and_work_in_progress_has_a_higher_version() -> None:
    top, *older = re.findall(r"^## (\S+)", CHANGELOG, re.MULTILINE)
    if top == "Unreleased":
        ours, last = ([*map(int, re.findall("[0-9]+", each))] for each in (__version__, older[0]))
        assert ours > last, "raise the version"
    else:
        assert top == __version__
    assert [each for each in (top, *older) if each != "Unreleased"] == RELEASES[::-1], "run ./dev record"


@pytest.mark.parametrize(("release", "part"), [*INTERFACE, *STORED])
def test_nothing_of_a_release_is_gone_or_has_another_meaning(release: str, part: str) -> None:
    lost = sorted(found(release, part) - read_accepted().justified(CHANGELOG))
    assert not lost, "\n".join([REMEDY, *lost])


def stored_lendings(course: str) -> list[object]:
    """Return a case for each release that recorded a course. CI runs the oldest and the newest."""
    releases = [release for release in RELEASES if (RECORDS / release / f"{course}.json").exists()]
    return [pytest.param(each, course, marks=pytest.mark.long if each in releases[1:-1] else ()) for each in releases]


@pytest.mark.parametrize(("release", "course"), [case for course in COURSES for case in stored_lendings(course)])
def test_a_lending_goes_on_as_under_the_release_that_stored_it(release: str, course: str) -> None:
    objects = read_record(release, course)
    later = objects.pop("later")
    assert COURSES[course](REPOSITORY).take_over(list(objects.values())) == later


def test_a_release_promises_its_documented_names_and_what_its_programs_import_and_nothing_else() -> None:
    program = "from fivespot.runtime.cache import Subscription"
    promised = {re.sub(r"(:\w+)\..*", r"\1", name) for name in python.describe("", {"a.py": program})}
    documented = {f"{module}:{name}" for module in PUBLIC for name in documented_names(module)}
    assert promised == documented | {"fivespot.runtime.cache:Subscription"}


def test_a_member_is_promised_only_if_the_manual_shows_it() -> None:
    promised = python.describe("Read `cluster.client`.", {})
    assert "fivespot.testing.cluster:EmbeddedCluster.client" in promised
    assert "fivespot.testing.cluster:EmbeddedCluster.rng" not in promised


@pytest.mark.parametrize(
    ("changelog", "accepted"),
    [
        ("### Before you upgrade\n\n- **If you use\n  `a`, write `b`.**\n\n### Security\n", {"a is gone"}),
        ("### Before you upgrade\n\n#### Authors\n\n- **If you use `a`, write `b`.**\n", {"a is gone"}),
        ("### Before you upgrade\n\n- **If you use `c`, write `d`.**\n", set()),
        ("### Before you upgrade\n\n### What you will notice\n\n- **If you use `a`, write `b`.**\n", set()),
    ],
)
def test_a_break_is_accepted_only_with_its_upgrade_step(changelog: str, accepted: set[str]) -> None:
    assert Accepted(harmless={}, breaks={"If you use `a`": ["a is gone"]}).justified(changelog) == accepted


def test_no_difference_is_accepted_that_does_not_exist() -> None:
    needless = read_accepted().listed().difference(*(found(*each) for each in (*INTERFACE, *STORED)))
    assert not needless, "\n".join(["remove these from tests/releases/accepted.yaml", *sorted(needless)])


def test_a_section_without_entries_accepts_nothing(tmp_path) -> None:
    (tmp_path / "accepted.yaml").write_text("harmless:\n  A reason: [a]\nbreaks:\n")
    assert read_accepted(tmp_path / "accepted.yaml").justified(CHANGELOG) == {"a"}


async def test_the_routes_of_the_last_release_answer() -> None:
    metrics, health = free_ports(2)
    serving = ServingSettings(metrics_port=metrics, health_port=health, debug=True)

    async def answers(route: str) -> bool:
        try:
            reader, writer = await asyncio.open_connection("127.0.0.1", metrics if route == "/metrics" else health)
        except ConnectionError:
            return False
        writer.write(f"GET {route} HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n".encode())
        response = await reader.read()
        writer.close()
        await writer.wait_closed()
        return response.split()[1] == b"200"

    async with EmbeddedCluster() as cluster, cluster.manager(settings=ManagerSettings(serving=serving)) as running:
        await running.manager.context.client.raw("GET", "/version")  # It is ready once the server has answered.
        for route in read_record(LAST_RELEASE, "operations")["routes"]:
            await cluster.until(partial(answers, route), within=30, what=route)


@pytest.mark.parametrize(
    ("name", "entry", "difference"),
    [
        ("fivespot.runtime:Operator", "value", "is gone"),
        ("fivespot.runtime:Resource.colour", "value", "is gone"),
        ("fivespot.runtime:Resource.api_version", "call", "was call and is value"),
        ("fivespot.runtime.objects:rfc3339", "await instant", "was await and is call"),
        ("fivespot.runtime:Key", "call name namespace", "takes name in another place"),
        ("fivespot.runtime:Key", "call namespace name * uid=", "takes no uid="),
        ("fivespot.runtime:Key", "call namespace", "requires name"),
        ("fivespot.runtime:Key", "call namespace name=", "requires name"),
        ("fivespot.runtime:ServingSettings", "call * health_port=1", "has the default health_port=8081, not 1"),
        ("fivespot.runtime:ApiError", "error KeyError", "is no KeyError"),
        ("fivespot.runtime:Random", "protocol", "needs uniform"),
    ],
)
def test_a_break_in_python_is_found(name: str, entry: str, difference: str) -> None:
    assert f"{name} {difference}" in python.differences({"fivespot.runtime:Resource": "value", name: entry})


@pytest.mark.parametrize(
    ("loose", "strict"),
    [
        ({"maxItems": 64}, {"maxItems": 32}),
        ({}, {"minLength": 1}),
        ({"minimum": 0}, {"minimum": 1}),
        ({}, {"pattern": "^a"}),
        ({}, {"rules": ["a"]}),
        ({"required": ["a"]}, {"required": ["a", "b"]}),
        ({"enum": ["a", "b"]}, {"enum": ["a"]}),
        ({"default": False}, {}),
    ],
)
def test_a_stricter_schema_is_found_and_a_looser_one_is_not(loose: dict, strict: dict) -> None:
    assert list(schemas.differences({"field": loose}, {"field": strict}))
    assert not list(schemas.differences({"field": strict}, {"field": loose}))


def test_a_lost_flag_and_a_newly_required_one_are_found() -> None:
    old = {"commands": ["run", "run -a is a switch"], "variables": ["A_B"], "metrics": []}
    new = {"commands": ["run", "run requires -b"], "variables": [], "metrics": []}
    assert set(operations.differences(old, new)) == {
        "no longer so: run -a is a switch",
        "no longer so: A_B",
        "run requires -b",
    }
