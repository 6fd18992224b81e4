"""The errors that k0smotron reports for a join."""

from support.nights import ADDRESS, K0SMOTRON, SSH

JOIN_FAILED = "failed to provision RemoteMachine:"
COMMAND_FAILED = f"{JOIN_FAILED} failed to run command: command failed: client exec: ssh session wait:"
NO_CONNECTION = f"{JOIN_FAILED} failed to connect to host: not connected: client connect: ssh dial: i/o timeout"


def exited(status):
    return f"{COMMAND_FAILED} Process exited with status {status}"


def failing(failure):
    return {"address": ADDRESS, **SSH, "create": "Fail", "failure": failure}


def report(night, failure):
    """Have k0smotron's next attempt fail in this way."""
    night.rig.of(K0SMOTRON.machine).edit(failure=failure)
