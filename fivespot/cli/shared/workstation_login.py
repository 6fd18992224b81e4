"""The label of a host that names the local user who may take a workstation back."""

from __future__ import annotations

import re
from typing import Final

LOGIN_LABEL: Final = "workstation-login"
_BEFORE_DOMAIN: Final = r"(?=[^_.@]+\.[^_@]+$)"


def login_as_label(login: str) -> str:
    """Return the label's value for a login. A label cannot contain the @ of a domain's user."""
    return re.sub(f"@{_BEFORE_DOMAIN}", "_at_", login)


def login_in_label(value: str) -> str:
    """Return the login that a value of the label stands for. A domain has a dot, so ``ana_at_home`` stays."""
    return re.sub(f"_at_{_BEFORE_DOMAIN}", "@", value)
