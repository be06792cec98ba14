"""Finds the listeners that accept credentials from other machines without TLS."""

import json
from collections.abc import Iterator
from contextlib import contextmanager, suppress

import structlog

from iarnet.config.sections import is_loopback
from iarnet.config.settings import Settings
from iarnet.runtime.address_file import publish_address, read_live_address

EXPOSURE_HINT = "Configure `tls`, or listen on loopback behind a TLS proxy."

_RECORD_NAME = "plaintext_listeners"
_PEER_PORT = "peer port"

log = structlog.get_logger()


@contextmanager
def publish_exposure(settings: Settings, *, can_be_member: bool) -> Iterator[None]:
    """Log a warning about such listeners, and record them for the duration of the block.

    `doctor` needs the record, because it does not know the flags and variables with which the node was started.
    """
    listeners = _list_plaintext_listeners(settings)
    if not can_be_member and (address := listeners.pop(_PEER_PORT, None)) and not settings.analysis_address:
        listeners["gRPC API"] = address
    with publish_address(settings.data_dir / _RECORD_NAME, json.dumps(listeners)):
        if exposure := describe_exposure(settings):
            log.warning("listening without TLS", problem=exposure, hint=EXPOSURE_HINT)
        yield


def describe_exposure(settings: Settings) -> str:
    """Return a warning for the node that runs in the data directory, or else for the settings, or "" for none."""
    listeners = _list_plaintext_listeners(settings)
    with suppress(OSError, ValueError):
        listeners = json.loads(read_live_address(settings.data_dir / _RECORD_NAME))
    if _PEER_PORT in listeners and _is_member(settings):
        del listeners[_PEER_PORT]
    names = ", ".join(f"{address} ({name})" for name, address in listeners.items())
    return names and f"Passwords and tokens travel unencrypted to {names}."


def _list_plaintext_listeners(settings: Settings) -> dict[str, str]:
    api, temporal = settings.api_address, settings.temporal
    http = {
        "API": api,
        "Temporal": api._replace(port=temporal.port),
        "Temporal web UI": api._replace(port=temporal.ui_port) if temporal.has_ui else None,
        "exposed services, if any": settings.direct_call_address if settings.service_gateway.enabled else None,
    }
    grpc = {_PEER_PORT: settings.peer_address, "gRPC API": settings.analysis_address}
    plaintext = ({} if settings.tls.enabled else http) | ({} if settings.grpc_tls.enabled else grpc)
    return {name: str(address) for name, address in plaintext.items() if address and not is_loopback(address.host)}


def _is_member(settings: Settings) -> bool:
    """Return whether the peer port uses mTLS. `MembershipFiles` would create a key."""
    try:
        return bool(json.loads((settings.data_dir / "network" / "membership.json").read_bytes()).get("enrollment"))
    except (OSError, ValueError):
        return False
