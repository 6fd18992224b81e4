"""Follows the remedies in the playbook's answers word for word, as a reader would."""

from __future__ import annotations

import base64
import re
import shlex

from .lab import Lab

_WITH_A_REMEDY = re.compile(r'^ +"((?:Refused:|Warning:|Failed:|Stays: .*To remove it,) .*)",?$', re.MULTILINE)


def lines_with_a_remedy(answer: str) -> list[str]:
    return _WITH_A_REMEDY.findall(answer)


def follow_answer(lab: Lab, answer: str) -> None:
    """Follow each line of the script's answer. A remedy that cannot be interpreted is a failure."""
    lines = lines_with_a_remedy(answer)
    assert lines, f"there is no remedy in: {answer}"
    for line in lines:
        _follow(lab, line)
    for restart in re.findall(r"leaves containers running: (.*)", "\n".join(lines)):
        lab.run(restart)


def follow_checks(lab: Lab, answer: str) -> None:
    """Say of all that the record does not know that the owner has no need of it."""
    for line in re.findall(r'^ +"(Check: .*)",?$', answer, re.MULTILINE):
        _follow(lab, line)


def follow_login_remedy(lab: Lab, answer: str) -> None:
    """Follow the remedy in the answer to a login that has failed."""
    with lab.owner_acts():
        if found := re.search(r"begin (\S+) with the line '(.*?)'", answer):
            _write(lab, found[1], [found[2], *_read(lab, found[1])])
        elif found := re.search(r"add the lines (.*) above all other Match blocks", answer):
            _add_block_to_sshd(lab, *re.findall("'(.*?)'", found[1]))
        else:
            found = re.search(r"In (\S+) or (\S+), put '(.*?)' in front of the command that prints", answer)
            assert found, f"cannot follow: {answer}"
            lab.run(f"sed -i 's/^echo /{re.escape(found[3])} &/' {found[1]} {found[2]} || true")


def _follow(lab: Lab, line: str) -> None:
    if found := re.search(r"Write (\S+) with the lines '(.*?)' and '(.*?)', .* run '(.*)'", line):
        lab.run(f"mkdir -p $(dirname {found[1]})")
        _write(lab, found[1], [found[2], found[3]])
        lab.run(found[4])
    elif found := re.search(r"(?:[Rr]un|sessions with) '([^']*)'|run: (.*)", line):
        lab.run(found[1] or found[2])
    elif found := re.search(r"add the lines '(.*)' and '(.*)' above all other Match blocks", line):
        _add_block_to_sshd(lab, *found.groups())
    elif found := re.search(r"visudo to end (\S+) with the line '(.*)'", line):
        lab.run(f"echo {shlex.quote(found[2])} >>{found[1]}; visudo -c")
    elif found := re.search(r"^\w+: (\S+) .* remove its line '(.*)'", line):
        _write(lab, found[1], [each for each in _read(lab, found[1]) if each != found[2]])
    elif found := re.search(r"^\w+: (\S+) .* Begin it with the line: (.*)", line):
        _write(lab, found[1], [found[2], *_read(lab, found[1])])
    elif found := re.search(r"^\w+: (\S+) turns off containerd's CRI plugin", line):
        lab.run(f"""sed -i -E '/^disabled_plugins/ s/"[a-z0-9.]*cri",? *//' {found[1]}""")
    elif found := re.search(r"In (\S+), give the section (\S+) the line: (.*)", line):
        _write(lab, found[1], _with_setting(_read(lab, found[1]), found[2], found[3]))
    else:
        assert "Make the following changes" in line, f"cannot follow: {line}"


def _add_block_to_sshd(lab: Lab, *block: str) -> None:
    """Put it above all other Match blocks, or else at the end."""
    main = "/etc/ssh/sshd_config"
    file = lab.run(f"grep -ls ^Match {main}.d/* {main} || true; echo {main}").split()[0]
    lines = _read(lab, file)
    first = next((number for number, line in enumerate(lines) if line.startswith("Match")), len(lines))
    _write(lab, file, [*lines[:first], *block, *lines[first:]])
    lab.run("systemctl reload ssh")


def _with_setting(lines: list[str], section: str, setting: str) -> list[str]:
    """Change the line of a TOML section, or else add it, as the answer says."""
    plain = [re.sub("['\" ]", "", line) for line in lines]
    if section.replace("'", "") not in plain:
        return [*lines, section, setting]
    start = plain.index(section.replace("'", "")) + 1
    for number in range(start, len(lines)):
        if plain[number].startswith("["):
            break
        if plain[number].startswith(f"{setting.split(maxsplit=1)[0]}="):
            return [*lines[:number], setting, *lines[number + 1 :]]
    return [*lines[:start], setting, *lines[start:]]


def _read(lab: Lab, file: str) -> list[str]:
    return lab.run(f"cat {file}").splitlines()


def _write(lab: Lab, file: str, lines: list[str]) -> None:
    text = "".join(f"{line}\n" for line in lines)
    lab.run(f"echo {base64.b64encode(text.encode()).decode()} | base64 -d >{file}")
