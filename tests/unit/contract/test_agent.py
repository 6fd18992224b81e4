"""The agent's settings, and the entries that can match a program."""

import pytest

from fivespot.contract import agent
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
        ("match_argv_substrings", [""]),
        ("typo", 1),
    ],
)
def test_a_refusal_names_the_setting(field, value):
    with pytest.raises(ValueError, match=field):
        AgentSettings.parse(f"{field} = {value}")


@pytest.mark.parametrize("entry", ["blender", "a.py", "my-game 2", "a - b", "a b.python", "X"])
def test_a_name_that_only_resembles_a_command_line_can_match(entry):
    assert (program_name(entry), why_unmatchable(entry)) == (entry, "")


@pytest.mark.parametrize(
    ("entry", "fault"),
    [
        *((entry, "no name") for entry in ("", "bin\\", "a ", "/opt/ a", "a\0b", "a\nb")),
        ("/opt/game*", "wildcard"),
        *((f"run {argument}", "command line") for argument in ("-v", "--fast", "/srv/a")),
        *((f"run a.{suffix}", "command line") for suffix in ("py", "js", "jar", "sh", "rb", "pl")),
    ],
)
def test_the_explanation_names_the_fault(entry, fault):
    assert fault in why_unmatchable(entry)


def test_empty_settings_look_for_nothing_once_a_second():
    assert AgentSettings.parse("") == AgentSettings((), (), 1000)


def test_the_text_and_its_digest_stay_the_same_for_an_agent_of_another_version():
    settings = AgentSettings(("java",), ("a\x7f",), 250)
    assert settings.toml == 'match_commands = ["java"]\nmatch_argv_substrings = ["a\\u007f"]\npoll_interval_ms = 250\n'
    assert settings.digest == "2c4c6f07616c1c3b"


@pytest.mark.parametrize("text", ["match_commands = [", "match_commands = " + "[" * 2000], ids=["cut", "nested"])
def test_a_text_that_is_no_toml_is_refused(text):
    with pytest.raises(ValueError, match=r"end of document|recursion|nest"):
        AgentSettings.parse(text)


def test_the_settings_of_a_node_are_where_the_agent_of_5_spot_looks_for_them():
    place = (agent.NAMESPACE, agent.config_map_name("lab-1"), agent.SETTINGS_KEY)
    assert place == ("5spot-system", "reclaim-agent-lab-1", "reclaim.toml")


def test_the_marks_on_a_node_and_their_pace_are_those_that_installed_agents_know():
    marks = (agent.ARMED, agent.GIVEN, agent.WATCHING, agent.SCANNED_AT, *agent.REQUEST)
    endings = ("agent", "settings", "watching", "scanned-at", "requested", "reason", "requested-at")
    assert marks == tuple(f"5spot.finos.org/reclaim-{ending}" for ending in endings)
    assert agent.REQUEST == (agent.REQUESTED, agent.REASON, agent.REQUESTED_AT)
    assert agent.HEARTBEAT == 40
