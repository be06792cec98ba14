"""TCP connections to containers, from this machine, over SSH, or through the gateway container of their engine."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack, asynccontextmanager, closing, suppress

from iarnet.errors import Conflict, NotFound, NotReady, ProviderRefused
from iarnet.models.instance import Instance
from iarnet.providers.base import ByteStream
from iarnet.providers.docker.gateway_container import ForwardedStream, GatewayContainer
from iarnet.providers.docker.probe import create_ssh_dialer
from iarnet.providers.docker_engine.connection import DockerEngineConnection
from iarnet.providers.port_relay import SocketStream
from iarnet.providers.probe import dial_tcp

_CONNECT_TIMEOUT_S = 10.0


def can_dial_containers(engine: DockerEngineConnection) -> bool:
    """Return whether this process reaches the unpublished ports of the engine's containers without a gateway."""
    return engine.local or engine.tunnel is not None


@asynccontextmanager
async def connect_container(
    engine: DockerEngineConnection, gateway: GatewayContainer | None, instance: Instance, port: int
) -> AsyncIterator[ByteStream]:
    """Connect to a container's own address. Raises like `PortForwarding.connect`."""
    if instance.state != "running" or not instance.address:
        raise Conflict(f"{instance.name} is not running.", where=instance.name, hint="Wait until it runs.")
    stream: ByteStream
    async with AsyncExitStack() as stack:
        try:
            async with asyncio.timeout(_CONNECT_TIMEOUT_S):
                if can_dial_containers(engine):
                    dial = create_ssh_dialer(engine.tunnel, refusal_timeout_s=0) if engine.tunnel else dial_tcp
                    reader, writer = await stack.enter_async_context(dial(instance.address, port))
                    # Closing would otherwise wait for a container that no longer reads.
                    stack.callback(_discard_unsent_data, writer)
                    stream = SocketStream(reader, writer)
                else:
                    stream = stack.enter_context(closing(await _connect_through_gateway(gateway, instance, port)))
        except OSError:
            message = f"{instance.name} does not accept connections on port {port}."
            raise NotReady(message, where=instance.name, hint="Let its server listen on 0.0.0.0.") from None
        yield stream


async def _connect_through_gateway(
    gateway: GatewayContainer | None, instance: Instance, port: int
) -> ForwardedStream:
    if gateway:
        with suppress(NotFound, Conflict):
            return await gateway.forward(f"{instance.address}:{port}")
    raise ProviderRefused(
        f"The containers of {instance.provider_id} cannot be reached, because no gateway runs there.",
        where=instance.provider_id,
        hint="Add the port to the component's `ports` and deploy it, or connect to the engine over SSH.",
    )


def _discard_unsent_data(writer: asyncio.StreamWriter) -> None:
    if writer.transport.get_write_buffer_size():
        writer.transport.abort()
