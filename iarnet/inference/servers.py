"""Descriptions of model servers: where each one listens, and which key it takes."""

import re
import socket
from collections.abc import Sequence
from dataclasses import dataclass, field, replace

from iarnet.data.bindings.connections import name_password_secret
from iarnet.data.resources.catalog import ResourceCatalog
from iarnet.errors import IarnetError
from iarnet.models.inference import ReplicaStatus
from iarnet.models.instance import Instance
from iarnet.models.listen_address import join_host_port
from iarnet.models.managed_resource import ManagedResource
from iarnet.providers.base import Providers
from iarnet.store.base import Store

# Docker names a bridge after its network's random ID, so no other machine has an interface of that name.
_UNIQUE_BRIDGE = re.compile(r"br-[0-9a-f]{12}")


@dataclass(frozen=True, kw_only=True)
class ModelServer:
    """A model server. An unequal description stands for another start of it, which is checked anew.

    Attributes:
        name: The name of its resource.
        engine: The type of that resource.
        url: The prefix of its routes. If there is nothing to call, it is empty, and `message` says why.
        model: The name of its model for clients. Empty for an attached server, which lists its models.
        engine_model: Its own name for that model.
        instance: The instance to which `provider` forwards connections. Empty if `url` is reached directly.
        start: Differs for each start of its instance.
        listed: The models that an attached server last listed, according to the store.
    """

    name: str
    engine: str
    url: str = ""
    status: ReplicaStatus = "starting"
    message: str = ""
    key_secret: str | None = None
    allows_local: bool = True
    model: str = ""
    engine_model: str = ""
    provider: str = ""
    instance: str = ""
    start: str = ""
    listed: tuple[str, ...] = field(default=(), compare=False)


async def load_servers(store: Store, providers: Providers, catalog: ResourceCatalog) -> list[ModelServer]:
    """Describe the model servers in the store, except those that are being deleted."""
    servers = []
    for resource in await store.resources.list_resources():
        if resource.is_deleting:
            continue
        if resource.is_attached_server:
            servers.append(describe_attached_server(resource))
        elif resource.model:
            instances = await store.instances.list(app=resource.name)
            servers.append(describe_managed_server(resource, instances, providers, catalog))
    return servers


def describe_attached_server(resource: ManagedResource) -> ModelServer:
    """Describe an external resource of the type `openai`."""
    return ModelServer(
        name=resource.name,
        engine=resource.type,
        url=resource.url,
        key_secret=resource.password_secret,
        allows_local=resource.allows_local,
        start=resource.created_at.isoformat(),
        listed=resource.health.models if resource.health else (),
    )


def describe_managed_server(
    resource: ManagedResource, instances: Sequence[Instance], providers: Providers, catalog: ResourceCatalog
) -> ModelServer:
    """Describe a resource whose type has an engine."""
    name = resource.name
    running = [each for each in instances if each.state == "running" and each.address]
    instance = max(running or instances, key=lambda each: (each.epoch, each.revision), default=None)
    server = ModelServer(
        name=name, engine=resource.type, model=resource.model, provider=instance.provider_id if instance else ""
    )
    if resource.preparation:
        return replace(server, message=resource.preparation.describe())
    if instance is None:
        return replace(server, status="stopped", message=f"It has no instance. See `iarnet status {name}`.")
    if not (running and instance.address):
        status: ReplicaStatus = "starting" if instance.state in ("pending", "created") else "failing"
        return replace(server, status=status, message=f"Its instance is not running. See `iarnet status {name}`.")
    try:
        resource_type = catalog.get_type_of(resource)
    except IarnetError as error:
        return replace(server, status="failing", message=f"{error.message} {error.hint}")
    if (engine := resource_type.engine) is None:
        return replace(server, status="failing", message=f"The type {resource.type} has no `engine` section.")
    return replace(
        server,
        url=f"http://{join_host_port(instance.address, engine.port)}{engine.path}",
        key_secret=name_password_secret(name) if resource_type.has_password else None,
        engine_model=engine.render_model_name(name),
        instance="" if _is_on_this_machine(instance, providers) else instance.name,
        start=f"{instance.id} {instance.started_at}",
    )


def _is_on_this_machine(instance: Instance, providers: Providers) -> bool:
    """Look for the instance's bridge, which also works in an API process that has no providers."""
    is_borrowed = any(each.info.id == instance.provider_id and each.info.node_id for each in providers.all())
    if is_borrowed or not _UNIQUE_BRIDGE.fullmatch(instance.bridge):
        return False
    try:
        socket.if_nametoindex(instance.bridge)
    except OSError:
        return False
    return True
