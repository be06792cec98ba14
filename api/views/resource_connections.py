"""The addresses and connection strings with which clients reach a managed resource."""

from api.context import ApiContext
from api.schemas.resources import ConnectionDetails, ResourceConnection
from iarnet.data.bindings.connections import name_password_secret
from iarnet.data.resource_types.templates import render_binding_env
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

    def describe(host: str, port: int, prefix: str = "") -> ConnectionDetails:
        env = render_binding_env(resource_type, name, resource.settings, host=host, port=port, password=password)
        url = next((value for value in env.values() if "://" in value), "")
        return ConnectionDetails(host=host, port=port, url=url, variables={prefix + k: v for k, v in env.items()})

    firewall = await load_app_firewall(context.store, name)
    addresses = {rule.source_app: firewall.describe(rule).address for rule in firewall.rules if rule.is_binding}
    apps = {}
    for binding in await context.store.resource_bindings.list_bindings(resource=name):
        if address := addresses.get(binding.app):
            host, _, port = address.rpartition(":")
            apps[binding.app] = describe(host, int(port), binding.prefix)
    local_port = min(server_port + _LOCAL_PORT_OFFSET, _MAX_PORT)
    command = _build_forward_command(context, name, instances[0].provider_id, f"{local_port}:{server_port}")
    local = describe("127.0.0.1", local_port) if command else None
    return ResourceConnection(apps=apps, local=local, forward_command=command, shell=shell)


async def read_password(context: ApiContext, resource: ManagedResource) -> str:
    """Return a resource's generated password. Raises `Conflict` if it has none."""
    secret = name_password_secret(resource.name)
    if resource.kind != "template" or await context.secrets.get_version(secret) is None:
        hint = "Only a deployed server has one. The password of an external resource is never shown."
        raise Conflict(f"{resource.name} has no generated password.", where=resource.name, hint=hint)
    return await context.secrets.get(secret)


def _build_forward_command(context: ApiContext, name: str, provider_id: str, ports: str) -> tuple[str, ...]:
    """Return the command that forwards `LOCAL:REMOTE`, or nothing if the provider is unavailable or has none."""
    try:
        require_port_forwarding(context.providers.get(provider_id))
    except IarnetError:
        return ()
    return ("iarnet", "apps", "port-forward", "-a", name, RESOURCE_COMPONENT, ports)
