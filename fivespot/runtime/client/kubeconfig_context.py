"""Merges kubeconfig files and selects one context, with the precedence and checks of client-go's clientcmd."""

from __future__ import annotations

import codecs
import json
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Final

import yaml

from fivespot.runtime._files import OUT_OF_MEMORY, memory_for_report, read_repeatably
from fivespot.runtime.errors import ConfigError
from fivespot.runtime.objects.depth import is_deeper_than
from fivespot.runtime.objects.yaml_syntax import YamlLoader

from .responses import one_line

INLINE_FIELDS: Final = {"cluster": ("certificate-authority",), "user": ("client-certificate", "client-key")}
"""Fields with a file, which have a ``-data`` twin with the file's content in base64."""
PATH_FIELDS: Final = {**INLINE_FIELDS, "user": (*INLINE_FIELDS["user"], "tokenFile")}
_DEEPEST: Final = 100
_TOP_FIELDS: Final = ("apiVersion", "clusters", "contexts", "current-context", "users")
_ONLY_KUBECONFIG: Final = (
    "the command that feeds the pipe has to print a kubeconfig and nothing else, but a login script can add a "
    "greeting, and ssh -t adds prompts and errors"
)
_TEXTS: Final = {
    "cluster": ("server", "certificate-authority", "certificate-authority-data", "tls-server-name", "proxy-url"),
    "user": (
        "client-certificate",
        "client-certificate-data",
        "client-key",
        "client-key-data",
        "token",
        "tokenFile",
        "username",
        "password",
    ),
}
_EXCLUSIVE: Final = {
    "cluster": (("certificate-authority", "certificate-authority-data"),),
    "user": (
        ("client-certificate", "client-certificate-data"),
        ("client-key", "client-key-data"),
        ("exec", "auth-provider"),
        ("token", "username"),
        ("token", "password"),
        ("tokenFile", "username"),
    ),
}
"""Fields of which a section may have one only."""


@dataclass(frozen=True, slots=True)
class KubeconfigContext:
    """One context of the merged files, with absolute paths."""

    name: str
    namespace: str
    cluster: dict[str, Any]
    user: dict[str, Any] = field(repr=False)
    user_name: str
    user_file: Path | None
    source: str


def _parse(raw: bytes) -> Any:
    """Parse the first document; kubectl ignores further ones."""
    text = raw.decode("utf-16" if raw.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)) else "utf-8-sig")
    try:
        # YAML has no surrogate pairs, and no tab before the first token.
        return json.loads(text)
    except ValueError:
        return next(yaml.load_all(text, YamlLoader), None)


def read_kubeconfig(path: Path) -> dict[str, Any]:
    """Read one file or pipe. Blocking.

    :raises ConfigError: it cannot be read, or is no mapping in YAML or JSON; a pipe also if it holds anything but a
        kubeconfig.
    """
    try:
        is_pipe = path.is_fifo()
    except OSError:
        is_pipe = False  # The read says why.
    return _read_pipe(path) if is_pipe else _read_mapping(path)


def _read_pipe(path: Path) -> dict[str, Any]:
    """Name the command that feeds a pipe as the cause, because the user cannot look at what it has printed."""
    try:
        content = _read_mapping(path)
    except ConfigError as error:
        if isinstance(error.__cause__, OSError):
            raise
        raise ConfigError(f"{error}; {_ONLY_KUBECONFIG}") from error
    if not content:
        raise ConfigError(f"kubeconfig {path}: the pipe is empty; the command that feeds it failed or printed nothing")
    # A message such as "sudo: a password is required" is a valid mapping.
    if content.keys().isdisjoint(_TOP_FIELDS):
        raise ConfigError(f"kubeconfig {path}: not a kubeconfig; {_ONLY_KUBECONFIG}")
    return content


def _read_mapping(path: Path) -> dict[str, Any]:
    try:
        with memory_for_report():
            content = _parse(read_repeatably(path))
        json.dumps(content, default=str, skipkeys=True)  # fails for a value that contains an alias of itself
    except OSError as error:
        raise ConfigError(f"kubeconfig {path}: {error.strerror}") from error
    except MemoryError:
        raise ConfigError(f"kubeconfig {path}: {OUT_OF_MEMORY}") from None
    except UnicodeDecodeError as error:
        raise ConfigError(f"kubeconfig {path}: not UTF-8 text") from error
    except (yaml.YAMLError, RecursionError, ValueError, LookupError, AttributeError) as error:
        # The error's own text quotes the line, which may be a secret.
        mark = getattr(error, "problem_mark", None)
        if mark is not None and not mark.column and "flow" in str(getattr(error, "context", "")):
            mark = getattr(error, "context_mark", mark)  # a bracket that is still open at the end of the file
        where = f" in line {mark.line + 1}" if mark is not None else ""
        problem = getattr(error, "problem", "a value cannot be read")
        if str(problem).startswith(("found character", "mapping values")):
            problem += "; look for tabs, no-break spaces and the backticks of a code block"
        raise ConfigError(f"kubeconfig {path}: not valid YAML{where}: {problem}") from error
    if content is None:
        return {}
    if not isinstance(content, dict):
        raise ConfigError(f"kubeconfig {path}: not a kubeconfig, but a {type(content).__name__}")
    if is_deeper_than(content, _DEEPEST):
        raise ConfigError(f"kubeconfig {path}: nested more than {_DEEPEST} levels deep")
    return content


def select_context(paths: Sequence[Path], context: str | None) -> KubeconfigContext:
    """Read the files and return a context, by default the current one. Blocking.

    :raises ConfigError: a file or a section cannot be used.
    """
    documents = [(path, read_kubeconfig(path)) for path in paths]
    files = ", ".join(str(path) for path, _ in documents)
    name = context or _current_context(documents)
    if not name:
        raise ConfigError(f"kubeconfig {files}: no current-context is set and none was given")
    source = f"kubeconfig {files}, context {one_line(name)}"
    _, entry = _find(documents, "context", name, source)
    cluster_file, cluster = _find(documents, "cluster", str(entry.get("cluster") or ""), source)
    user_name = str(entry.get("user") or "")
    user_file, user = _find(documents, "user", user_name, source) if user_name else (None, {})
    return KubeconfigContext(
        name,
        str(entry.get("namespace") or "default"),
        _checked("cluster", cluster, cluster_file, source),
        _checked("user", user, user_file, source) if user_file else user,
        user_name,
        user_file,
        source,
    )


def selected_names(paths: Sequence[Path], context: str | None) -> tuple[str, str]:
    """Return the names of the cluster and the namespace that files select, each "" if there is none. Blocking.

    A cluster that is named and not defined counts as selected. kubectl would use the pod's cluster instead, and a
    write would go where nobody meant it to.

    :raises ConfigError: a file cannot be used, or the context does not exist.
    """
    documents = [(path, read_kubeconfig(path)) for path in paths]
    name = context or _current_context(documents)
    if not name:
        return "", ""
    _, entry = _find(documents, "context", name, f"kubeconfig {', '.join(map(str, paths))}".rstrip())
    return str(entry.get("cluster") or ""), str(entry.get("namespace") or "")


def _current_context(documents: Sequence[tuple[Path, Mapping[str, Any]]]) -> str:
    return next((str(each["current-context"]) for _, each in documents if each.get("current-context")), "")


def _find(
    documents: Sequence[tuple[Path, Mapping[str, Any]]], kind: str, name: str, source: str
) -> tuple[Path, dict[str, Any]]:
    for path, document in documents:
        entries = document.get(f"{kind}s") or []
        if not isinstance(entries, list) or not all(isinstance(entry, dict) and "name" in entry for entry in entries):
            raise ConfigError(f"kubeconfig {path}: {kind}s is not a list of entries with a name")
        found = [entry for entry in entries if entry["name"] == name]
        if len(found) > 1:
            raise ConfigError(f"kubeconfig {path}: {kind}s has {name!r} twice")
        if found:
            body = found[0].get(kind)
            if body is None and kind == "user":
                body = {}
            if not isinstance(body, dict):
                raise ConfigError(f"kubeconfig {path}: {kind} {name!r} has no {kind} section")
            return path, dict(body)
    raise ConfigError(f"{source}: there is no {kind} named {name!r}")


def _checked(kind: str, section: dict[str, Any], file: Path, source: str) -> dict[str, Any]:
    """The section without empty fields and with absolute paths, which are relative to the folder of the file.

    A file that is a symbolic link counts where the link is, not where it leads.
    """
    section = {name: value for name, value in section.items() if value is not None}
    for name in _TEXTS[kind]:
        if section.get(name, "") == "":
            section.pop(name, None)
        elif not isinstance(section[name], str):
            raise ConfigError(f"{source}: {name} is not a string")
    # The string "false" would switch verification off.
    if not isinstance(section.get("insecure-skip-tls-verify", False), bool):
        raise ConfigError(f"{source}: insecure-skip-tls-verify is not true or false; write it without quotes")
    for one, other in _EXCLUSIVE[kind]:
        if section.get(one) and section.get(other):
            raise ConfigError(f"{source}: {one} and {other} are both specified; only one is allowed")
    base = file.absolute().parent
    for name in PATH_FIELDS[kind]:
        if name in section:
            section[name] = str(base / section[name])
    plugin = section.get("exec")
    if plugin is not None and kind == "user":
        if not isinstance(plugin, dict):
            raise ConfigError(f"{source}: exec is not a mapping")
        if "/" in str(plugin.get("command", "")):
            section["exec"] = {**plugin, "command": str(base / str(plugin["command"]))}
    return section
