"""The peer port of a follower: the gRPC API outside a network, and the way to the leader on a member."""

from contextlib import AsyncExitStack

from api.context import ApiContext
from iarnet.runtime.controllers import Controller
from iarnet.secrets.encrypted_store import EncryptedSecretStore
from workers.adapters.identity import NodeIdentity
from workers.adapters.process import ProcessAdapters
from workers.process.grpc_server import GrpcServers, run_in_background
from workers.process.port_forwarding import find_forwarding_host, forward_ports, list_member_addresses, owns_peer_port

_CHECK_INTERVAL_S = 1.0


async def serve_follower_ports(
    stack: AsyncExitStack, process: ProcessAdapters, context: ApiContext, servers: GrpcServers
) -> None:
    """Serve the gRPC API, and forward the connections of members to the current leader, until `stack` closes."""
    settings, leadership = process.settings, process.leadership
    secrets = EncryptedSecretStore(context.store.secrets, process.secrets_key)
    identity = NodeIdentity(settings.data_dir, context.store.installation, secrets)
    if settings.analysis_address:
        await stack.enter_async_context(run_in_background(servers.serve_analysis(), "gRPC server"))
    if not settings.peer_address:
        return
    listeners = await stack.enter_async_context(AsyncExitStack())
    served: tuple[bool, str] | None = None

    async def reconcile() -> None:
        nonlocal served
        is_member, has_port = await identity.is_member(), owns_peer_port(leadership.process, leadership.table)
        host = find_forwarding_host(leadership.process, leadership.table) if has_port and is_member else ""
        serves_api = has_port and not (is_member or settings.analysis_address)
        if served == (serves_api, host):
            return
        served = None
        await listeners.aclose()
        if host:
            await listeners.enter_async_context(forward_ports(list_member_addresses(settings), host))
        elif serves_api:
            await listeners.enter_async_context(run_in_background(servers.serve_analysis(), "gRPC server"))
        served = serves_api, host

    controller = Controller("follower-ports", reconcile, interval_s=_CHECK_INTERVAL_S, starts_at_once=True)
    await stack.enter_async_context(context.controllers.run(controller))
