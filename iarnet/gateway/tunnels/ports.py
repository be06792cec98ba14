"""The choice of a port for a tunnel listener or relay, which other machines keep using across restarts."""

from contextlib import suppress
from pathlib import Path

AUTOMATIC_PORTS = range(7443, 7475)
"""Below the ephemeral ports, and few enough for one firewall rule."""


def list_candidate_ports(configured: int, file: Path) -> list[int]:
    """Return the ports to try in order: only the configured one, or else the one in `file` and the automatic ones."""
    if configured:
        return [configured]
    with suppress(OSError, ValueError):
        if (remembered := int(file.read_text())) in AUTOMATIC_PORTS:
            return list(dict.fromkeys([remembered, *AUTOMATIC_PORTS]))
    return list(AUTOMATIC_PORTS)


def remember_port(port: int, file: Path) -> None:
    """Record the chosen port. A failure is ignored: controllers also learn of a port that has changed."""
    with suppress(OSError):
        file.write_text(str(port))
