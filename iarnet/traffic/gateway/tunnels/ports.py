"""The choice of a port for a tunnel listener or relay, which other machines keep using across restarts."""

AUTOMATIC_PORTS = range(7443, 7475)
"""Below the ephemeral ports, and few enough for one firewall rule."""


def list_candidate_ports(configured: int, previous: int, *, from_end: bool = False) -> list[int]:
    """Return the ports to try in order: only the configured one, or else the previous and the automatic ones."""
    if configured:
        return [configured]
    ports = sorted(AUTOMATIC_PORTS, reverse=from_end)
    return sorted(ports, key=lambda port: port != previous)
