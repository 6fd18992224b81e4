"""The rules of the contract that rest on the real API server's own behaviour."""

from support.contract_fixtures import *  # noqa: F403
