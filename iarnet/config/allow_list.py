"""The keys that an untrusted configuration file may set; see decision 0265."""

from typing import Any

from iarnet.config.sections import is_loopback, parse_address

# None of these names a program, a path or a host, grants access, deletes data or changes the node's identity.
ALLOWED_KEYS = (
    "mode",
    *("agent.region", "agent.datacenter", "agent.supported_models"),
    *("resource_limits.cpu", "resource_limits.memory", "resource_limits.gpu", "resource_limits.storage"),
    *("resources.cpu", "resources.memory", "resources.disk", "resources.network", "resources.interval"),
    *("logging.level", "logging.format"),
    *("tasks.max_concurrent", "tasks.timeout"),
    "scheduler.policy",
    "discovery.enabled",
)
_PRIVILEGED_PORTS = range(1, 1024)


def is_allowed(key: str, value: Any) -> bool:
    """Return whether an untrusted file may set a dotted key to a value, which need not be valid."""
    if key in ("listen_addr", "peer_listen_addr"):
        return value == "none" or _is_local_address(value)
    if key == "initial_peers":
        return isinstance(value, list) and all(map(_is_local_address, value))
    return key in ALLOWED_KEYS


def _is_local_address(value: Any) -> bool:
    try:
        host, port = parse_address(str(value))
    except ValueError:
        return False
    # The defaults have no host either, so such an address changes only the port.
    return (not host or is_loopback(host)) and port not in _PRIVILEGED_PORTS
