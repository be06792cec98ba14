"""The path from Patroni to this member's etcd, which the supervisor can cut.

Patroni decides from a cache of etcd's keys. After a pause or a partition, a former primary can find itself there as
the leader, and take the lock from its successor: always in Patroni 3.0, and in later versions if the key is absent.
"""

import socket
import threading
from collections.abc import Callable
from contextlib import suppress

from .settings import ETCD_CLIENT_PORT, ETCD_RELAY_PORT, LOOPBACK


class EtcdRelay:
    """Forwards TCP connections to etcd. It asks `is_open` before each write, so no thread has to wake up first."""

    def __init__(self, is_open: Callable[[], bool]) -> None:
        self._is_open = is_open
        self._clients: set[socket.socket] = set()

    def start(self) -> None:
        """Listen, and accept connections in a thread."""
        listener = socket.create_server((LOOPBACK, ETCD_RELAY_PORT))
        threading.Thread(target=self._accept, args=(listener,), daemon=True).start()

    def disconnect(self) -> None:
        """End all connections. Patroni discards its cache when its watch ends."""
        for client in self._clients.copy():
            with suppress(OSError):
                client.shutdown(socket.SHUT_RDWR)

    def _accept(self, listener: socket.socket) -> None:
        while True:
            with suppress(OSError):
                threading.Thread(target=self._serve, args=(listener.accept()[0],), daemon=True).start()

    def _serve(self, client: socket.socket) -> None:
        self._clients.add(client)
        # No timeout: it connects on loopback, and Patroni limits its own calls.
        with client, suppress(OSError), socket.create_connection((LOOPBACK, ETCD_CLIENT_PORT)) as server:
            responses = threading.Thread(target=self._copy, args=(server, client), daemon=True)
            responses.start()
            self._copy(client, server)
            responses.join()
        self._clients.discard(client)

    def _copy(self, source: socket.socket, target: socket.socket) -> None:
        with suppress(OSError):
            target.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while (data := source.recv(65536)) and self._is_open():
                target.sendall(data)
        for each in (source, target):
            with suppress(OSError):
                each.shutdown(socket.SHUT_RDWR)
