"""Fork server that runs the `iarnet` CLI once per request.

A request is a JSON line on standard input. The reply is the exit status, negative for a signal.
"""

import ctypes
import json
import os
import sys

import httpx

import iarnet.cli.client
import iarnet.config.settings  # noqa: F401 - both are preloaded for commands that call a node
from iarnet.cli.main import _program, main

# Creating a client triggers httpx's remaining imports.
httpx.Client(verify=False).close()
# Load every command once, instead of one in each child.
dict(_program.commands)


def serve() -> None:
    for line in sys.stdin:
        child = os.fork()
        if child == 0:
            call(**json.loads(line))
            return
        print(os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]), flush=True)


def call(words: list[str], environment: dict[str, str], directory: str, out: str, err: str, netns: str) -> None:
    if netns and ctypes.CDLL(None).setns(os.open(netns, os.O_RDONLY), 0):
        raise OSError(f"cannot enter the network namespace {netns}")
    for stream, file in enumerate((os.devnull, out, err)):
        os.dup2(os.open(file, os.O_RDWR | os.O_CREAT), stream)
    os.chdir(directory)
    os.environ.clear()
    os.environ.update(environment)
    sys.argv = ["iarnet", *words]
    main()


if __name__ == "__main__":
    serve()
