"""The picture: a PNG of the expected size, the same each time, that shows what it should."""

from __future__ import annotations

import sys
from datetime import UTC, datetime
from io import BytesIO
from pathlib import Path

import pytest
from click.testing import CliRunner
from PIL import Image

from fivespot.cli.daily.timeline.png import MAX_DAYS, draw, size
from fivespot.cli.main import cli
from fivespot.cli.shared.period import read_period
from fivespot.cli.shared.picture import DPI
from fivespot.runtime import ConfigError
from fivespot.schedule import load_zone
from unit.cli.timeline.samples import NIGHT, OFFICE, Json, forecast, timebased

NOW = datetime(2027, 1, 4, tzinfo=UTC)


def picture(spec: Json, start: str, end: str, title: str = "TimeBasedSpotSchedule hours") -> bytes:
    zone = load_zone("Europe/Berlin")
    period = read_period(start, end, zone, NOW)
    return draw(title, forecast([timebased(spec=spec)], period.start), period, zone)


def shares(data: bytes) -> dict[tuple[int, ...], float]:
    """Return the share of each colour in a picture; fail on a damaged file."""
    with Image.open(BytesIO(data)) as image:
        image.verify()
    with Image.open(BytesIO(data)) as image:
        assert image.format == "PNG"
        plain = image.convert("RGB")
        found: list[tuple[int, tuple[int, ...]]] = plain.getcolors(1 << 24)  # type: ignore[assignment]
        return {colour: count / (plain.width * plain.height) for count, colour in found}


def pixels(data: bytes) -> tuple[int, int]:
    with Image.open(BytesIO(data)) as image:
        return image.size


def test_it_is_a_valid_picture_of_the_expected_size_with_the_right_share_of_colour() -> None:
    half = {"timezone": "UTC", "windows": [{"days": ["mon-sun"], "start": "06:00", "end": "18:00"}]}
    data = picture(half, "2027-01-04", "+7d")
    assert pixels(data) == tuple(int(inches * DPI) for inches in size(7))
    found = shares(data)
    active, empty = found[0x1B, 0x7F, 0x5C], found[0xEE, 0xF1, 0xF3] + found[0xE2, 0xE7, 0xEA]
    assert active == pytest.approx(empty, rel=0.1), "twelve hours of each day"
    assert active > 0.1
    assert found[255, 255, 255] > 0.2


@pytest.mark.long
def test_the_same_schedule_gives_the_same_bytes_and_another_one_others() -> None:
    first = picture(NIGHT, "2027-03-22", "+14d")
    assert first == picture(NIGHT, "2027-03-22", "+14d")
    assert first != picture(OFFICE, "2027-03-22", "+14d")


@pytest.mark.parametrize(("days", "most"), [(1, 320), (35, 1400), (100, 1800), (366, 2700)])
def test_long_periods_become_pictures_that_still_fit_a_screen_or_a_page(days: int, most: int) -> None:
    width, height = size(days)
    assert 250 < height * DPI <= most
    assert width * DPI == 1320


@pytest.mark.long
def test_a_year_and_a_name_with_odd_characters_can_be_drawn() -> None:
    data = picture(NIGHT, "2027-01-01", "2028-01-01", title=f"TimeBasedSpotSchedule a$b_{'long-' * 40}$x^2$")
    assert pixels(data) == tuple(int(inches * DPI) for inches in size(365))


def test_too_many_days_are_refused_with_what_to_do() -> None:
    with pytest.raises(
        ConfigError, match=f"--png: 401 days are too many for one picture, at most {MAX_DAYS}: shorten --to"
    ):
        picture(OFFICE, "2027-01-01", "+401d")


def test_without_matplotlib_the_error_says_how_to_install_it(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    monkeypatch.setitem(sys.modules, "matplotlib", None)
    monkeypatch.delitem(sys.modules, "fivespot.cli.daily.timeline.png")
    monkeypatch.delitem(sys.modules, "fivespot.cli.shared.picture")
    schedule = Path(__file__).parents[4] / "manifests" / "examples" / "new-york-exchange.yaml"
    result = CliRunner().invoke(cli, ["timeline", "-f", str(schedule), "--png", str(tmp_path / "a.png")])
    assert isinstance(result.exception, ConfigError)
    assert "pip install 'matplotlib" in str(result.exception)


@pytest.mark.long
def test_settings_of_the_user_do_not_change_it() -> None:
    import matplotlib as mpl  # noqa: PLC0415 - only this file's tests pay for the import

    before = picture(OFFICE, "2027-01-04", "+2d")
    with mpl.rc_context({"font.size": 30, "savefig.facecolor": "red", "text.usetex": True, "savefig.bbox": "tight"}):
        assert picture(OFFICE, "2027-01-04", "+2d") == before
        assert mpl.rcParams["font.size"] == 30, "and it leaves them as they were"
