"""Ports for servers that a test starts.

A port from `bind(0)` is ephemeral, so the kernel may give it to any connection before the server binds it. These
ports lie between the range that test nodes publish and the ephemeral range. They also fit the signed 16-bit column in
which Temporal stores its own ports.
"""

import os
import random
import socket
from collections.abc import Iterator
from contextlib import suppress
from itertools import cycle


def _cycle_worker_ports() -> Iterator[int]:
    """Cycle through this xdist worker's share of the ports, shuffled because another test run may be active."""
    number = int(os.environ.get("PYTEST_XDIST_WORKER", "gw0").removeprefix("gw"))
    share = range(30_600 + number, 32_700, int(os.environ.get("PYTEST_XDIST_WORKER_COUNT", "1")))
    return cycle(random.sample(share, len(share)))


_PORTS = _cycle_worker_ports()


def find_free_port() -> int:
    """Return a TCP port that is free on all addresses.

    Successive calls return different ports, because a port that is still free may already be assigned to a test.
    """
    while True:
        port = next(_PORTS)
        with socket.socket() as probe, suppress(OSError):
            probe.bind(("0.0.0.0", port))
            return port


def find_free_address() -> str:
    """Return `127.0.0.1:PORT` with a free TCP port."""
    return f"127.0.0.1:{find_free_port()}"
