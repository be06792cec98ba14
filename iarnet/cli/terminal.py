"""This terminal as that of a command elsewhere."""

import json
import os
import signal
import sys
import termios
import threading
import tty
from collections.abc import Iterator
from contextlib import contextmanager, nullcontext, suppress

from websockets.exceptions import ConnectionClosed
from websockets.sync.client import ClientConnection

from iarnet.cli.client import problem
from iarnet.errors import NodeUnreachable
from iarnet.runtime.exec_protocol import CLOSE, RESIZE, STATUS, STDERR, STDIN, STDOUT, message

_READ = 1 << 16


def attend(connection: ClientConnection, *, reads: bool, terminal: bool) -> int:
    """Until the command ends; its exit code. Raises the error that ended it, or `NodeUnreachable`."""
    with _raw(connection) if terminal else nullcontext():
        if reads:
            threading.Thread(target=_type, args=(connection,), daemon=True).start()
        return _printed(connection)


def _printed(connection: ClientConnection) -> int:
    files = {STDOUT: sys.stdout.buffer, STDERR: sys.stderr.buffer}
    with suppress(ConnectionClosed):
        while data := connection.recv(decode=False):
            channel, rest = data[0], data[1:]
            if channel == STATUS:
                return _exit_code(rest)
            files[channel].write(rest)
            files[channel].flush()
    raise NodeUnreachable("the node has gone while the command ran", hint="it may go on; look before you repeat it")


def _exit_code(status: bytes) -> int:
    told = json.loads(status)
    if "exit_code" not in told:
        raise problem(told)
    return int(told["exit_code"])


def _type(connection: ClientConnection) -> None:
    with suppress(ConnectionClosed):
        while data := os.read(sys.stdin.fileno(), _READ):
            connection.send(message(STDIN, data))
        connection.send(bytes((CLOSE, STDIN)))


@contextmanager
def _raw(connection: ClientConnection) -> Iterator[None]:
    """Each key goes there as it is, Ctrl-C too; and the size of the window."""

    def resized(*_: object) -> None:
        # The signal may come while this very thread reads.
        threading.Thread(target=_resize, args=(connection,), daemon=True).start()

    before = termios.tcgetattr(sys.stdin)
    former = signal.signal(signal.SIGWINCH, resized)
    try:
        tty.setraw(sys.stdin, termios.TCSADRAIN)  # what is typed already counts
        _resize(connection)
        # On a busy machine a program was seen without it.
        again = threading.Timer(1.0, resized)
        again.daemon = True
        again.start()
        yield
    finally:
        signal.signal(signal.SIGWINCH, former)
        termios.tcsetattr(sys.stdin, termios.TCSADRAIN, before)


def _resize(connection: ClientConnection) -> None:
    size = os.get_terminal_size(sys.stdin.fileno())
    with suppress(ConnectionClosed):
        connection.send(message(RESIZE, json.dumps({"Width": size.columns, "Height": size.lines}).encode()))
