"""Detection of a server among the components for which analysis found no port (decision 0239)."""

import asyncio
import time
from collections.abc import Sequence
from contextlib import suppress

from iarnet.errors import NotFound, WrongPort
from iarnet.models.component import HealthCheck
from iarnet.models.instance import InstanceSpec, ListeningSocket
from iarnet.models.plan import PortDiscovery
from iarnet.providers.base import Provider
from iarnet.providers.capabilities import get_port_inspection
from iarnet.providers.port_mismatch import build_loopback_error, is_service_port

_WORKER_WINDOWS_S: dict[PortDiscovery, float] = {"brief": 1.0, "full": 6.0}
# A deployment waits for a job anyway, so watching one takes no extra time.
_JOB_WINDOW_S = 60.0
_POLL_INTERVAL_S = 0.25
# A server may open several ports in turn, and a job may use one briefly.
_CONFIRMATION_S = 2.0


async def discover_port(provider: Provider, spec: InstanceSpec, mode: PortDiscovery) -> None:
    """Watch the sockets of a new instance without ports. Return if it exits or opens none in time.

    Raises:
        WrongPort: It listens on a port. `observed` holds the override with which the change is planned again.
        NotReady: The mode is `full`, and it listens only on the loopback interface.
    """
    with suppress(NotFound):  # waiting for readiness reports that the instance is gone
        sockets = await _wait_for_sockets(provider, spec, mode)
        if ports := sorted({each.port for each in sockets if not each.loopback}):
            key, value = f"{spec.component}.port", await _select_port(provider, spec, ports)
            raise WrongPort(
                f"{spec.component} listens on port {value}, but has no port.",
                where=spec.name,
                component=spec.component,
                hint=f"iarnet deploy {spec.app}",
                observed={key: value},
            )
        if sockets:
            error = build_loopback_error(spec, min(each.port for each in sockets))
            error.hint += (
                f" If it is not a server: `iarnet retry {spec.app} --set {spec.component}.kind={spec.kind}`."
            )
            raise error


async def _wait_for_sockets(provider: Provider, spec: InstanceSpec, mode: PortDiscovery) -> set[ListeningSocket]:
    """Return the sockets once some have been open for the confirmation time, or none after the window."""
    inspection = get_port_inspection(provider)
    last_closed = time.monotonic()
    deadline = last_closed + (_JOB_WINDOW_S if spec.kind == "job" else _WORKER_WINDOWS_S[mode])
    while inspection and (instance := await provider.inspect(spec.name)) and instance.state == "running":
        if (listeners := await inspection.list_listeners(spec.name)) is None:
            break
        sockets = {each for each in listeners if is_service_port(each) and (mode == "full" or not each.loopback)}
        now = time.monotonic()
        if sockets and now - last_closed >= _CONFIRMATION_S:
            return sockets
        if not sockets:
            last_closed = now
            if now >= deadline:
                break
        await asyncio.sleep(_POLL_INTERVAL_S)
    return set()


async def _select_port(provider: Provider, spec: InstanceSpec, ports: Sequence[int]) -> str:
    """Return the lowest port that speaks HTTP, or else the lowest one as `NUMBER/tcp`."""
    for port in ports:
        result = await provider.probe(spec.name, HealthCheck(type="http", port=port))
        if result.ready or result.server_error:
            return str(port)
    return f"{ports[0]}/tcp"
