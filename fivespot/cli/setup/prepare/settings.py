"""Reads ``preparation.yaml``, which has what the sets do not say about their servers."""

from __future__ import annotations

import re
from ipaddress import ip_network
from itertools import product
from pathlib import Path
from typing import Annotated, Final

from pydantic import AfterValidator, BaseModel, BeforeValidator, ConfigDict, Field

from fivespot.api import InvalidObject, validate
from fivespot.api.yaml_documents import decode_text, load_documents
from fivespot.cli.shared.console import reading, warn
from fivespot.cli.shared.documents import read_file
from fivespot.runtime import ConfigError

FILE: Final = "preparation.yaml"


def _as_list(value: object) -> object:
    return value if isinstance(value, list) else [value]


def _network(text: str) -> str:
    try:
        ip_network(text)
    except ValueError:
        raise ValueError("must be a network such as 192.0.2.0/24, written with its first address") from None
    return text


def _version(value: object) -> str:
    # YAML reads 1.34 as a number, and 1.40 as 1.4.
    if not re.fullmatch(r"v?1\.[1-9]\d([.+-].*)?", str(value)):
        raise ValueError("must be a version such as v1.34")
    return str(value)


_Network = Annotated[str, AfterValidator(_network)]
_Networks = Annotated[list[_Network], BeforeValidator(_as_list)]


class Settings(BaseModel):
    """The help of the command explains each."""

    model_config = ConfigDict(frozen=True)

    networks: _Networks = []
    pod_range: _Network = ""
    tunnel_port: Annotated[int, Field(ge=1, le=65535)] = 8472
    key_from: _Networks = []
    check_login: bool = True
    keep_suspend: Annotated[list[str], BeforeValidator(_as_list)] = []
    kubernetes: Annotated[str, BeforeValidator(_version)] = ""
    repository: str = ""
    repository_key: str = ""


def read_settings(*, beside: Path) -> Settings:
    """Read the file in the current folder, if there is one. Raises :class:`ConfigError`.

    :param beside: the list of servers, in whose folder the user may have saved the settings.
    """
    if not Path(FILE).exists():
        # Without its settings, a run would give servers the key without the limit of key_from.
        for folder, name in product((Path(), beside.parent), (FILE, "preparation.yml", f"{FILE}.txt")):
            if (folder / name).exists():
                warn(f"{folder / name} is not read, because the settings have to be in {FILE} in the current folder")
                break
        return Settings()
    try:
        with reading(FILE):
            documents = [each for each in load_documents(decode_text(read_file(FILE)), FILE, warn) if each is not None]
    except UnicodeDecodeError as error:
        raise ConfigError(f"{FILE}: is not UTF-8 text") from error
    written = documents[0] if documents else {}
    if len(documents) > 1 or not isinstance(written, dict):
        raise ConfigError(f"{FILE}: must be one mapping of settings, such as networks: [192.0.2.0/24]")
    if unknown := [str(name) for name in written if name not in Settings.model_fields]:
        raise ConfigError(
            f"{FILE} has the unknown setting {', '.join(unknown)}. Use only {', '.join(Settings.model_fields)}."
        )
    try:
        return validate(Settings, {name: value for name, value in written.items() if value not in (None, "")}, at="")
    except InvalidObject as error:
        raise ConfigError(f"{FILE}: {'; '.join(str(each).removeprefix('.') for each in error.problems)}") from None
