"""The program that starts the embedded Temporal server behind two Unix sockets (decision 0250).

Usage: `python -I -S launcher.py ISOLATION [DIRECTORY COMMAND...]`. It forks the relay between the sockets and the
server's ports, and then becomes the server. Without a command, it only tries to set up the isolation.

It imports only the standard library, so that it starts quickly and also runs in an otherwise empty container.
"""

import ctypes
import fcntl
import os
import socket
import struct
import sys
import time
from contextlib import suppress
from threading import Thread

GRPC_SOCKET, UI_SOCKET, LOG_FILE = "grpc.sock", "ui.sock", "temporal.log"

# See unshare(2) and netdevice(7).
_CLONE_NEWUSER, _CLONE_NEWNET = 0x1000_0000, 0x4000_0000
_SIOCSIFFLAGS, _IFF_UP = 0x8914, 1
_CHUNK_BYTES = 1 << 16


def main(isolation: str, directory: str = "", *command: str) -> None:
    """Isolate this process, fork the relay, and execute the server with its ports appended to `command`."""
    if directory:
        os.umask(0o077)
        os.chdir(directory)  # a relative path always fits into a socket address
        log = os.open(LOG_FILE, os.O_WRONLY | os.O_CREAT | os.O_APPEND, 0o600)
        os.dup2(log, 1)
        os.dup2(log, 2)
    if isolation == "namespace":
        _enter_network_namespace()
    if not command:
        return
    port, ui_port = (7233, 8233) if isolation in ("namespace", "container") else _find_free_ports()
    listeners = {_listen(GRPC_SOCKET): port, _listen(UI_SOCKET): ui_port}
    # Only the server keeps this pipe open, so the relay never outlives it.
    reader, writer = os.pipe()
    if os.fork():
        os.set_inheritable(writer, True)
        os.execv(command[0], [*command, "--port", str(port), "--ui-port", str(ui_port)])
    os.close(writer)
    for route in listeners.items():
        Thread(target=_accept_connections, args=route, daemon=True).start()
    os.read(reader, 1)
    os._exit(0)


def _enter_network_namespace() -> None:
    uid, gid = os.geteuid(), os.getegid()
    if ctypes.CDLL(None, use_errno=True).unshare(_CLONE_NEWNET | (_CLONE_NEWUSER if uid else 0)):
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
    if uid:
        for name, text in (("setgroups", "deny"), ("uid_map", f"{uid} {uid} 1"), ("gid_map", f"{gid} {gid} 1")):
            with open(f"/proc/self/{name}", "w") as file:
                file.write(text)
    # Ubuntu 24.04 allows the namespaces but withholds the capabilities in them, so only this proves that they work.
    with socket.socket() as control:
        fcntl.ioctl(control, _SIOCSIFFLAGS, struct.pack("16sH22x", b"lo", _IFF_UP))


def _find_free_ports() -> tuple[int, int]:
    with socket.create_server(("127.0.0.1", 0)) as first, socket.create_server(("127.0.0.1", 0)) as second:
        return first.getsockname()[1], second.getsockname()[1]


def _listen(path: str) -> socket.socket:
    with suppress(FileNotFoundError):
        os.unlink(path)
    return socket.create_server(path, family=socket.AF_UNIX)


def _accept_connections(listener: socket.socket, port: int) -> None:
    while True:
        try:
            Thread(target=_relay, args=(listener.accept()[0], port), daemon=True).start()
        except (OSError, RuntimeError):  # out of descriptors or threads until other connections end
            time.sleep(0.1)


def _relay(client: socket.socket, port: int) -> None:
    with suppress(OSError), client, socket.socket() as server:
        server.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        server.connect(("127.0.0.1", port))
        head = client.recv(len(b"CONNECT "), socket.MSG_WAITALL)
        # Temporal's SDK uses a Unix socket only as an HTTP proxy (RFC 9110, section 9.3.6). The target is ignored.
        if head == b"CONNECT ":
            while not head.endswith(b"\r\n\r\n") and (byte := client.recv(1)):
                head = head[-3:] + byte
            client.sendall(b"HTTP/1.1 200 OK\r\n\r\n")
        else:
            server.sendall(head)
        responses = Thread(target=_copy, args=(server, client), daemon=True)
        responses.start()
        _copy(client, server)
        responses.join()


def _copy(source: socket.socket, target: socket.socket) -> None:
    with suppress(OSError):
        while chunk := source.recv(_CHUNK_BYTES):
            target.sendall(chunk)
    with suppress(OSError):
        target.shutdown(socket.SHUT_RDWR)  # also ends the other direction


if __name__ == "__main__":
    try:
        main(*sys.argv[1:])
    except OSError as error:
        sys.exit(str(error))
