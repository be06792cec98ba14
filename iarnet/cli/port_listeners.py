"""Listens on local ports, and relays each connection through a WebSocket of the node's API."""

import json
import os
import select
import socket
from collections.abc import Mapping
from contextlib import suppress
from ipaddress import ip_address
from threading import Thread
from typing import NoReturn

from websockets.exceptions import ConnectionClosed, ConnectionClosedOK, WebSocketException
from websockets.sync.client import ClientConnection

from iarnet.cli.client import error_from_problem_details
from iarnet.cli.session import CliSession
from iarnet.errors import IarnetError, InvalidInput, NodeUnreachable, PortTaken
from iarnet.models.listen_address import join_host_port
from iarnet.runtime.exec_protocol import CLOSE, STATUS, STDIN, encode_exec_frame

_READ_SIZE = 1 << 16


def open_listener(address: str, port: int) -> socket.socket:
    """Return a listening socket. Raises `InvalidInput` unless `address` is an IP address, or `PortTaken`."""
    try:
        family = socket.AF_INET6 if ip_address(address).version == 6 else socket.AF_INET
        return socket.create_server((address, port), family=family)
    except ValueError:
        hint = "Use an address such as 127.0.0.1 or ::1."
        raise InvalidInput(f"{address[:60]!r} is not an IP address.", where="--address", hint=hint) from None
    except OSError as error:
        where, hint = join_host_port(address, port), "Choose another local port with LOCAL:REMOTE, or use :REMOTE."
        raise PortTaken(
            f"Cannot listen on {where}: {os.strerror(error.errno or 0)}.", where=where, hint=hint
        ) from None


def serve_listeners(
    session: CliSession, path: tuple[str, ...], listeners: Mapping[socket.socket, int], instance: str | None
) -> NoReturn:
    """Relay connections until the process is interrupted. `listeners` has the remote port of each.

    The error of a connection is printed, and ends only that connection.
    """
    while True:
        for listener in select.select([*listeners], [], [])[0]:
            with suppress(ConnectionAbortedError):
                request = {"port": listeners[listener], "instance": instance}
                Thread(target=_forward, args=(session, path, request, listener.accept()[0]), daemon=True).start()


def _forward(session: CliSession, path: tuple[str, ...], request: object, local: socket.socket) -> None:
    with local:
        local.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        try:
            with session.reconnect().open_websocket(*path, body=request) as remote:
                Thread(target=_upload, args=(local, remote), daemon=True).start()
                _download(remote, local)
        except IarnetError as error:
            session.output.print_error(error)
        except (WebSocketException, OSError) as error:
            hint = "Connect again. If that fails too, check the node and your access with `iarnet context show`."
            session.output.print_error(NodeUnreachable(f"The connection through the node ended: {error}", hint=hint))
        with suppress(OSError):
            local.shutdown(socket.SHUT_RDWR)  # wakes the upload


def _download(remote: ClientConnection, local: socket.socket) -> None:
    with suppress(ConnectionClosedOK, BrokenPipeError, ConnectionResetError):
        while frame := remote.recv(decode=False):
            if frame[0] == STATUS:
                raise error_from_problem_details(json.loads(frame[1:]))
            local.sendall(frame[1:])


def _upload(local: socket.socket, remote: ClientConnection) -> None:
    try:
        while data := local.recv(_READ_SIZE):
            remote.send(encode_exec_frame(STDIN, data))
        remote.send(bytes((CLOSE, STDIN)))
    except (OSError, ConnectionClosed):
        remote.close()
