"""Finds the credentials of URLs in a text by their form: in the user part, the path and the query. Pure."""

from __future__ import annotations

import re
from typing import Final

HIDDEN: Final = "(hidden)"
CREDENTIAL_NAME: Final = re.compile(r"key|token|secret|pass|pwd|auth|sig|credential|session|code|jwt", re.IGNORECASE)

# A password may hold a slash that nobody escaped, but digits between a colon and a slash are a port.
_USER_PART: Final = re.compile(r'://(?:[^\s"/?:\[]*:(?!\d+[/?])([^\s"]{0,2048})|[^\s"/?]+)@')
# Some libraries quote a URL without its scheme and host, so a parameter is found by its own form.
_PARAMETER: Final = re.compile(r'([?&][\w.%$~\[\]-]+=)([^\s"&]+)')
_QUERY_WITHOUT_NAME: Final = re.compile(r"""(://[^\s"?]{1,2048}\?)([\w.%~+/-]++=*+)(?=[\s"'&#),:>]|$)""")

_ORIGIN: Final = r"""(?:http|webcal|ws)s?://[^\s"'/?]{1,300}"""
_PATH: Final = re.compile(rf'({_ORIGIN}/)([^\s"?]{{4,}})', re.IGNORECASE)
# As aiohttp, httpx, requests, urllib3, http.client and Google's client name the URL of a request that has failed.
_REQUESTED_PATH: Final = re.compile(
    rf"""((?:\burl|to host|requesting|adapters were found for|control characters\.|\)':)[=: ('"\\]{{1,4}}"""
    rf"""(?:{_ORIGIN}|[\w-]+\.[\w.:-]+)?/)([^\s"?]{{4,}})""",
    re.IGNORECASE,
)
_NUMBERED_PAGE: Final = re.compile(r"/\d{1,6}\b")
_PLAIN_PIECE: Final = re.compile(r"[A-Za-z]?[a-z]{0,14}|\d{1,3}|k[038]s|v\d+((alpha|beta)\d)?")


def redact_urls(text: str, *, failure: bool) -> str:
    """Hide the credentials of every URL in a text.

    :param failure: whether the text reports one. It then loses every value of a query, the path of a request, and any
        other path that is not made of plain words. Another text may have a link for people, and loses only the
        parameters whose names suggest a credential.
    """
    if "@" in text:
        text = _USER_PART.sub(f"://{HIDDEN}@", text)
    if failure and "/" in text:
        text = _PATH.sub(_hide_unless_plain, _REQUESTED_PATH.sub(_hide, text))
    if "?" in text:
        if failure:
            text = _QUERY_WITHOUT_NAME.sub(_hide, text)
        text = _PARAMETER.sub(_hide if failure else _hide_credential_parameter, text)
    return text


def secret_parts(text: str) -> list[str]:
    """Return the passwords and the generated paths of the URLs in a text. An error may quote one alone."""
    paths = [path for _, path in _PATH.findall(text) if not _is_plain(path)]
    return [*_USER_PART.findall(text), *paths]


def _hide(found: re.Match[str]) -> str:
    """Keep the first group, and hide the second."""
    value = found[2].rpartition(HIDDEN)[2]
    # The punctuation after a URL belongs to the sentence around it.
    punctuation = value[len(value.rstrip("'),.:;>]")) :]
    return found[1] + HIDDEN + punctuation


def _hide_credential_parameter(parameter: re.Match[str]) -> str:
    return _hide(parameter) if CREDENTIAL_NAME.search(parameter[1]) else parameter[0]


def _hide_unless_plain(url: re.Match[str]) -> str:
    return url[0] if _is_plain(url[2]) else _hide(url)


def _is_plain(path: str) -> bool:
    path = _NUMBERED_PAGE.sub("", path)
    return all(_PLAIN_PIECE.fullmatch(piece) for piece in re.split(r"[\W_]", path))
