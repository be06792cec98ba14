"""Connects the local terminal to a remote exec session."""

import json
import os
import sys
import threading
from collections.abc import Iterator
from contextlib import contextmanager, nullcontext, suppress
from typing import IO

from websockets.exceptions import ConnectionClosed
from websockets.frames import CloseCode
from websockets.sync.client import ClientConnection

from iarnet.cli.client import error_from_problem_details
from iarnet.cli.raw_terminal import use_raw_mode
from iarnet.errors import NodeUnreachable, Unauthorized
from iarnet.runtime.exec_protocol import CLOSE, RESIZE, STATUS, STDERR, STDIN, STDOUT, encode_exec_frame

_READ_SIZE = 1 << 16


def attach_terminal(
    connection: ClientConnection, *, reads: bool, terminal: bool, stdout: IO[bytes] | None = None
) -> int:
    """Relay input and output until the command exits, and return its exit code.

    Raises the error that ended the session, or `NodeUnreachable`.
    """
    with _raw_mode(connection) if terminal else nullcontext():
        if reads:
            threading.Thread(target=_relay_input, args=(connection,), daemon=True).start()
        return _relay_output(connection, stdout or sys.stdout.buffer)


def _relay_output(connection: ClientConnection, stdout: IO[bytes]) -> int:
    files = {STDOUT: stdout, STDERR: sys.stderr.buffer}
    hint = "The command may still be running. Check before you repeat it."
    try:
        while data := connection.recv(decode=False):
            channel, rest = data[0], data[1:]
            if channel == STATUS:
                return _exit_code(rest)
            files[channel].write(rest)
            files[channel].flush()
    except ConnectionClosed as closed:
        if closed.rcvd and closed.rcvd.code == CloseCode.POLICY_VIOLATION:
            raise Unauthorized(
                "Your access was revoked or reduced while the command was running.", hint=hint
            ) from None
    raise NodeUnreachable("Lost the connection to the node while the command was running.", hint=hint)


def _exit_code(status: bytes) -> int:
    body = json.loads(status)
    if "exit_code" not in body:
        raise error_from_problem_details(body)
    return int(body["exit_code"])


def _relay_input(connection: ClientConnection) -> None:
    with suppress(ConnectionClosed):
        while data := os.read(sys.stdin.fileno(), _READ_SIZE):
            connection.send(encode_exec_frame(STDIN, data))
        connection.send(bytes((CLOSE, STDIN)))


@contextmanager
def _raw_mode(connection: ClientConnection) -> Iterator[None]:
    """Put the terminal in raw mode, so that every key including Ctrl-C is forwarded, and forward size changes."""

    def resized(*_: object) -> None:
        # Send from another thread: the signal may interrupt this one while it reads from the connection.
        threading.Thread(target=_send_size, args=(connection,), daemon=True).start()

    with use_raw_mode(resized):
        _send_size(connection)
        # Send the size again: on a busy machine, a program can miss the first resize.
        resend = threading.Timer(1.0, resized)
        resend.daemon = True
        resend.start()
        yield


def _send_size(connection: ClientConnection) -> None:
    size = os.get_terminal_size(sys.stdout.fileno())
    with suppress(ConnectionClosed):
        connection.send(encode_exec_frame(RESIZE, json.dumps({"Width": size.columns, "Height": size.lines}).encode()))
