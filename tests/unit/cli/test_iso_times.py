"""Commands read the same times on every supported version of Python."""

from datetime import UTC, datetime

import pytest

from fivespot.cli.setup.migrate.time_spans import InvalidAnnotation, read_instant
from fivespot.cli.shared.period import read_period
from fivespot.cli.shared.time_flags import read_until
from fivespot.cli.shared.zones import in_zone, read_zone
from fivespot.runtime import ConfigError

NOW = datetime(2027, 5, 3, tzinfo=UTC)
OSLO = read_zone("Europe/Oslo")


@pytest.mark.parametrize("text", ["2027-05-07T24:00:00Z", "2027-05-07 24:00", "20270507T24", "2027-05-07 18.45"])
def test_a_time_that_only_some_pythons_read_is_refused(text):
    with pytest.raises(ConfigError):
        read_until(text, NOW, OSLO)
    with pytest.raises(ConfigError):
        read_period("now", text, OSLO, NOW)
    with pytest.raises(InvalidAnnotation):
        read_instant("exclude-until", text)
    assert in_zone(OSLO, text) == text


@pytest.mark.parametrize("text", ["2027-05-24", "20270523T2200Z", "2027-W21-1", "2027-05-23 23:00:00.000 +0100"])
def test_the_other_forms_are_read(text):
    assert read_until(text, NOW, OSLO) == datetime(2027, 5, 23, 22, tzinfo=UTC)
