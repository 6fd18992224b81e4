"""Runs ``fivespot`` with the arguments given, on a Python from which what Windows lacks is removed."""

import asyncio
import os
import select
import signal
import socket
import sys
import time

MODULES = ("fcntl", "grp", "pty", "pwd", "readline", "resource", "syslog", "termios", "tty", "uvloop")
NAMES = {
    os: ("O_NOFOLLOW", "O_NONBLOCK", "fork", "geteuid", "getuid", "killpg", "sched_getaffinity", "setsid", "sysconf"),
    select: ("PIPE_BUF", "poll"),
    signal: ("SIGALRM", "SIGHUP", "SIGKILL", "SIGPIPE", "SIGQUIT", "SIGUSR1", "SIGWINCH", "alarm", "setitimer"),
    socket: ("SO_REUSEPORT", "TCP_USER_TIMEOUT"),
    time: ("tzset",),
}


def remove_unix():
    sys.modules.update(dict.fromkeys(MODULES))
    for module, names in NAMES.items():
        for name in names:
            delattr(module, name)
    for method in ("add_signal_handler", "add_reader"):
        setattr(asyncio.SelectorEventLoop, method, getattr(asyncio.AbstractEventLoop, method))


if __name__ == "__main__":
    if sys.platform == "linux":
        remove_unix()
    from fivespot.cli import main

    main()
