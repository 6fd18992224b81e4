"""A command line that is refused gets a suggestion of what was meant."""

from __future__ import annotations

import shlex

import pytest
from click.testing import CliRunner

from fivespot.cli.main import cli


def refusal(line: str) -> str:
    result = CliRunner().invoke(cli, shlex.split(line), prog_name="fivespot", catch_exceptions=False)
    assert result.exit_code == 2
    return result.stderr.splitlines()[-1]


@pytest.mark.parametrize(
    ("line", "meant"),
    [
        ("stop gpu-2", "'reclaim' or 'hold'"),
        ("reserve gpu-2", "'reclaim --from'"),
        ("bookings", "'reclaim --list'"),
        ("cancel gpu-2", "'reclaim --end' or 'release'"),
        ("describe gpu-2", "'why'"),
        ("list", "'tree'"),
        ("override ls", "'list'"),
        ("override cancel tbss/days", "'clear'"),
        ("override claer tbss/days", "'clear'"),
        ("reclaim gpu-2 --cancel", "'--end'"),
        ("reclaim gpu-2 --to=18:00", "'--until'"),
        ("reclaim gpu-2 --start tomorrow", "'--from'"),
        ("reclaim gpu-2 --untill 18:00", "'--until'"),
        ("hold gpu-2 --cancel", "'fivespot release'"),
        ("override set tbss/days --end", "'fivespot override clear'"),
        ("override set tbss/days --to 18:00", "'--until'"),
        ("timeline tbss/days --until +3d", "'--to'"),
        ("hosts new.csv --append", "'--add'"),
    ],
)
def test_a_word_of_the_manual_leads_to_what_the_command_has_for_it(line: str, meant: str) -> None:
    assert refusal(line).endswith(f"; did you mean {meant}?")


@pytest.mark.parametrize("line", ["why gpu-2 --cancel", "tree --to 18:00", "reclaim gpu-2 --named", "tree -x"])
def test_no_flag_is_suggested_that_is_missing_hidden_or_merely_short(line: str) -> None:
    assert not any(flag in refusal(line).partition(";")[2] for flag in ("--all", "--end", "--until"))


@pytest.mark.parametrize(
    ("line", "remedy"),
    [
        ("why sms racks", "Write sms/racks."),
        ("tree -n team cms nyse", "Write cms/nyse."),
        ("override clear weekschedule days", "Write weekschedule/days."),
        ("timeline sm/gpu-2 --to 2031-05-06 7:30", '--to "2031-05-06 7:30"'),
        ("override set tbss/days --on --until=fri 20:00", '--until "fri 20:00"'),
        ("why gpu-2 gpu-3", "(gpu-3)"),
    ],
)
def test_an_argument_that_was_written_as_two_is_shown_as_one(line: str, remedy: str) -> None:
    assert refusal(line).endswith(remedy)


def test_so_it_is_where_a_command_takes_several_names(rig) -> None:
    assert rig.refusal("reclaim web --from sat 9:15 --for 2h").endswith('in quotes: --from "sat 9:15"')
    assert rig.refusal("hold --all --until Sat 2031-05-03 09:15").endswith('--until "Sat 2031-05-03 09:15"')
    assert rig.refusal("hold sm web --for 1h").endswith("Write sm/web.")
    assert "--for or --until" in rig.refusal("hold sms web")
