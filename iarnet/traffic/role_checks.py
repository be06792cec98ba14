"""Role checks that the node runs itself, for connections that it relays without a gateway."""

import asyncio
import re
from collections.abc import Sequence

from iarnet.errors import IarnetError
from iarnet.models.component import HEALTH_CHECK_HOST, PortBackends
from iarnet.models.instance import Instance
from iarnet.providers.base import Providers
from iarnet.providers.capabilities import require_port_forwarding

_TIMEOUT_S = 5.0
_STATUS_LINE_BYTES = len(b"HTTP/1.1 200")


async def find_backend(
    providers: Providers, backends: PortBackends, instances: Sequence[Instance]
) -> Instance | None:
    """Return the first of `instances` to pass the role check, or else the fallback check. Each takes up to 5 s."""
    for path in backends.paths:
        checks = [asyncio.create_task(_check(providers, each, backends.check_port, path)) for each in instances]
        try:
            for check in asyncio.as_completed(checks):
                if passing := await check:
                    return passing
        finally:
            for task in checks:
                task.cancel()
            await asyncio.gather(*checks, return_exceptions=True)
    return None


async def _check(providers: Providers, instance: Instance, port: int, path: str) -> Instance | None:
    """Return the instance if it responds with 200."""
    response = b""
    try:
        provider = require_port_forwarding(providers.get(instance.provider_id))
        async with asyncio.timeout(_TIMEOUT_S), provider.connect(instance.name, port) as server:
            await server.send(f"GET {path} HTTP/1.0\r\nHost: {HEALTH_CHECK_HOST}\r\n\r\n".encode())
            while len(response) < _STATUS_LINE_BYTES and (data := await server.receive()):
                response += data
    except (IarnetError, OSError):  # includes the timeout
        return None
    return instance if re.match(rb"HTTP/1\.[01] 200", response) else None
