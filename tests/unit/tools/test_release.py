"""What ``./dev release`` checks before it contacts a registry."""

import pytest

from fivespot import __version__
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
