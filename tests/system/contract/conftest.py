"""The contract on the embedded server, in virtual time. `./dev prove tests` repeats it on the real one."""

from support.contract_fixtures import *  # noqa: F403
