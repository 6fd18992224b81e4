"""The agent's settings, and the entries that can match a program."""

import pytest

from fivespot.contract.agent import AgentSettings, program_name, why_unmatchable


@pytest.mark.parametrize("entry", ["my game", "/opt/*/my game", "C:\\Games\\my game"])
def test_a_path_stands_for_its_last_part(entry):
    assert (program_name(entry), why_unmatchable(entry)) == ("my game", "")


@pytest.mark.parametrize("entry", ["bin/", " a", "a\0b", "a\nb", "a*", "java -jar", "sh /run", "python a.py"])
def test_an_entry_that_names_no_program_is_explained(entry):
    assert why_unmatchable(entry)


@pytest.mark.parametrize("interval", [1, 24 * 3600 * 1000])
def test_any_settings_survive_their_config_map(interval):
    settings = AgentSettings(("a", "b" * 256), ('\x7f"\\\né',), interval)
    assert AgentSettings.parse(settings.toml) == settings
    assert settings.digest != AgentSettings().digest


@pytest.mark.parametrize(
    ("field", "value"),
    [
        ("poll_interval_ms", 0),
        ("poll_interval_ms", 86_400_001),
        ("match_commands", [""]),
        ("match_commands", ["a" * 257]),
        ("typo", 1),
    ],
)
def test_a_refusal_names_the_setting(field, value):
    with pytest.raises(ValueError, match=field):
        AgentSettings.parse(f"{field} = {value}")
