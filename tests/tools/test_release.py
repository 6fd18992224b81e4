"""What ``./dev release`` checks before it contacts a registry."""

import pytest

from fivespot import __version__
from release.notes import release_notes
from release.programs import ReleaseError
from release.publish import check_version
from release.registry import Registry


@pytest.mark.parametrize("prefix", ["registry.example.com", "example.com:5000/a-team/lab_2", "localhost/lab"])
def test_image_and_chart_get_separate_repositories_below_the_prefix(prefix):
    registry = Registry(prefix)
    assert registry.image_repository == f"{prefix}/fivespot"
    assert registry.chart_repository == f"{prefix}/charts/fivespot"


@pytest.mark.parametrize(
    "prefix", ["", "platform", "platform/lab", "oci://example.com", "example.com/Lab", "example.com/lab:1.0"]
)
def test_a_prefix_that_is_not_a_host_and_a_path_is_refused(prefix):
    with pytest.raises(ReleaseError, match="HOST"):
        Registry(prefix)


@pytest.mark.parametrize("tag", [None, f"v{__version__}"])
def test_the_checkout_can_be_released_under_its_version(tag):
    check_version(tag)


@pytest.mark.parametrize("tag", ["", "v0.0.1", __version__, f"v{__version__}-rc1"])
def test_any_other_tag_is_refused(tag):
    with pytest.raises(ReleaseError, match=f"v{__version__}"):
        check_version(tag)


CHANGELOG = """# Changelog

## Unreleased

## 1.1.10 - 2030-02-01

Later.

## 1.1.1 - 2030-01-01

### Security

See [a page](docs/a.md#b), [a section](#110) and [a site](https://example.org/c).

## 1.1.0

First.
"""


@pytest.mark.parametrize(("version", "notes"), [("1.1.10", "Later.\n"), ("1.1.0", "First.\n")])
def test_the_notes_are_the_section_of_the_version(version, notes):
    assert release_notes(CHANGELOG, version, "") == notes


def test_the_links_of_the_notes_work_outside_of_the_repository():
    source = "https://git.example.com/fivespot/blob/v1.1.1"
    assert release_notes(CHANGELOG, "1.1.1", source) == (
        f"### Security\n\nSee [a page]({source}/docs/a.md#b), [a section]({source}/CHANGELOG.md#110) "
        "and [a site](https://example.org/c).\n"
    )


def test_a_version_that_the_changelog_lacks_is_refused():
    with pytest.raises(ReleaseError, match=r"CHANGELOG\.md.*1\.2\.0"):
        release_notes(CHANGELOG, "1.2.0", "")
