"""TCP connections to containers, from this machine or through the SSH connection to their engine."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack, asynccontextmanager

from iarnet.errors import Conflict, NotReady, ProviderRefused
from iarnet.models.instance import Instance
from iarnet.providers.base import ByteStream
from iarnet.providers.docker.probe import create_ssh_dialer
from iarnet.providers.docker_engine.connection import DockerEngineConnection
from iarnet.providers.port_relay import SocketStream
from iarnet.providers.probe import dial_tcp

_CONNECT_TIMEOUT_S = 10.0


def can_forward_ports(engine: DockerEngineConnection) -> bool:
    """Return whether this process can reach the unpublished ports of the engine's containers."""
    return engine.local or engine.tunnel is not None


@asynccontextmanager
async def connect_container(
    engine: DockerEngineConnection, instance: Instance, port: int
) -> AsyncIterator[ByteStream]:
    """Connect to a container's own address. Raises like `PortForwarding.connect`."""
    if not can_forward_ports(engine):
        message, hint = f"The containers of {instance.provider_id} cannot be reached.", "Connect to it over SSH."
        raise ProviderRefused(message, where=instance.provider_id, hint=hint)
    if instance.state != "running" or not instance.address:
        raise Conflict(f"{instance.name} is not running.", where=instance.name, hint="Wait until it runs.")
    dial = create_ssh_dialer(engine.tunnel, refusal_timeout_s=0) if engine.tunnel else dial_tcp
    async with AsyncExitStack() as stack:
        try:
            async with asyncio.timeout(_CONNECT_TIMEOUT_S):
                reader, writer = await stack.enter_async_context(dial(instance.address, port))
        except OSError:
            message = f"{instance.name} does not accept connections on port {port}."
            raise NotReady(message, where=instance.name, hint="Let its server listen on 0.0.0.0.") from None
        # Closing would otherwise wait for a container that no longer reads.
        stack.callback(_discard_unsent_data, writer)
        yield SocketStream(reader, writer)


def _discard_unsent_data(writer: asyncio.StreamWriter) -> None:
    if writer.transport.get_write_buffer_size():
        writer.transport.abort()
