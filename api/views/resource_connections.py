"""The addresses and connection strings with which clients reach a managed resource."""

from collections.abc import Iterable
from contextlib import suppress

from api.context import ApiContext
from api.schemas.resources import ConnectionDetails, ResourceConnection
from iarnet.data.bindings.connections import name_password_secret
from iarnet.data.resource_types.templates import render_binding_env
from iarnet.data.resources.members import is_replicated
from iarnet.errors import Conflict, IarnetError
from iarnet.models.managed_resource import ManagedResource
from iarnet.models.resource_type import RESOURCE_COMPONENT
from iarnet.providers.capabilities import require_port_forwarding
from iarnet.traffic.firewall.status import load_app_firewall

_MASK = "********"
# A developer's machine often runs a server of its own on the standard port.
_LOCAL_PORT_OFFSET, _MAX_PORT = 10_000, 65_535


async def load_connection(
    context: ApiContext, resource: ManagedResource, password: str = _MASK
) -> ResourceConnection:
    """Return how to connect to a resource. The result is empty unless it runs from a type that is loaded."""
    name, resource_type = resource.name, context.resource_catalog.types.get(resource.type)
    if resource.kind != "template" or resource_type is None:
        return ResourceConnection()
    shell, server_port = resource_type.shell or (), resource_type.binding.port
    instances = await context.store.instances.list(app=name)
    if not (server_port and instances):
        return ResourceConnection(shell=shell)

    def describe(host: str, port: int, read_port: int | None, prefix: str = "") -> ConnectionDetails:
        env = render_binding_env(
            resource_type, name, resource.settings, host=host, port=port, read_port=read_port, password=password
        )
        url = next((value for value in env.values() if "://" in value), "")
        return ConnectionDetails(host=host, port=port, url=url, variables={prefix + k: v for k, v in env.items()})

    firewall = await load_app_firewall(context.store, name)
    addresses = {(r.source_app, r.port): firewall.describe(r).address for r in firewall.rules if r.is_binding}
    apps = {}
    for binding in await context.store.resource_bindings.list_bindings(resource=name):
        if address := addresses.get((binding.app, binding.port)):
            host, _, port = address.rpartition(":")
            reads = addresses.get((binding.app, binding.read_port))
            read_port = int(reads.rpartition(":")[2]) if reads else None
            apps[binding.app] = describe(host, int(port), read_port, binding.prefix)
    replication = resource_type.replication if is_replicated(resource_type, resource.settings) else None
    ports = [server_port, *([replication.read_port] if replication else ())]
    local_ports = [min(port + _LOCAL_PORT_OFFSET, _MAX_PORT) for port in ports]
    pairs = [f"{local}:{remote}" for local, remote in zip(local_ports, ports, strict=True)]
    command = _build_forward_command(context, name, [each.provider_id for each in instances], pairs)
    local = describe("127.0.0.1", local_ports[0], local_ports[1] if replication else None) if command else None
    return ResourceConnection(apps=apps, local=local, forward_command=command, shell=shell)


async def read_password(context: ApiContext, resource: ManagedResource) -> str:
    """Return a resource's generated password. Raises `Conflict` if it has none."""
    secret = name_password_secret(resource.name)
    if resource.kind != "template" or await context.secrets.get_version(secret) is None:
        hint = "Only a deployed server has one. The password of an external resource is never shown."
        raise Conflict(f"{resource.name} has no generated password.", where=resource.name, hint=hint)
    return await context.secrets.get(secret)


def _build_forward_command(
    context: ApiContext, name: str, provider_ids: Iterable[str], ports: Iterable[str]
) -> tuple[str, ...]:
    """Return the command that forwards each `LOCAL:REMOTE`, or nothing if no provider can do that now."""
    for id in provider_ids:
        with suppress(IarnetError):
            require_port_forwarding(context.providers.get(id))
            return ("iarnet", "apps", "port-forward", "-a", name, RESOURCE_COMPONENT, *ports)
    return ()
