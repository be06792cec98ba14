"""The work that depends on this node's membership in its network."""

from collections import defaultdict
from collections.abc import Iterable

from pydantic import Field

from api.context import ApiContext
from iarnet.models.base import Value
from iarnet.models.provider import ProviderInfo
from iarnet.models.sharing import PeerLeaseStatus
from iarnet.models.workload import is_task_app
from iarnet.providers.peer.candidates import derive_plain_id


class StrandedWork(Value):
    """The instances and volumes of one application on one provider, and how to move them first."""

    app: str = Field(examples=["shop"])
    instances: tuple[str, ...]
    volumes: tuple[str, ...]
    message: str = Field(examples=["This node holds shop for node-a: instance shop-db-0, volume db/data."])
    hint: str


class LeavePlan(Value):
    """The work that its controller cannot reach once this node has left. It keeps running, unmanaged.

    Attributes:
        held: The work of other members on this node's providers.
        on_peers: This node's work on the providers of other members.
    """

    held: tuple[StrandedWork, ...]
    on_peers: tuple[StrandedWork, ...]


async def load_leave_plan(context: ApiContext, node_name: str) -> LeavePlan:
    """Return the work that leaving would strand. `node_name` is this node's name in the network."""
    store = context.store
    names = {peer.info.id: peer.info.name for peer in await store.peers.list_peers(context.node)}
    leases = await context.leases.list_statuses() if context.leases else ()
    held = [
        _describe_lease(lease, names.get(lease.controller_id, lease.origin_name), node_name)
        for lease in leases
        if lease.instances or lease.volumes or (lease.volumes is None and not is_task_app(lease.app))
    ]
    own_id = context.membership.node_id if context.membership else ""
    infos = (state.info for state in await store.providers.list_states())
    peers = {info.id: info for info in infos if info.node_id not in ("", own_id) and not info.is_revoked}
    found: defaultdict[tuple[str, str], tuple[list[str], list[str]]] = defaultdict(lambda: ([], []))
    for instance in await store.instances.list():
        found[instance.app, instance.provider_id][0].append(instance.name)
    for volume in await store.volumes.list():
        found[volume.app, volume.provider_id][1].append(volume.key)
    on_peers = [_describe_own(app, peers[id], *found[app, id]) for app, id in sorted(found) if id in peers]
    return LeavePlan(held=tuple(held), on_peers=tuple(on_peers))


def _describe_lease(lease: PeerLeaseStatus, controller: str, node_name: str) -> StrandedWork:
    volumes = lease.volumes or ()
    contents = _list_contents(lease.instances, volumes, has_unknown_volumes=lease.volumes is None)
    provider_id = derive_plain_id(node_name, lease.scope.provider_id)
    hint = f"To move it, run `iarnet providers drain {provider_id}` on {controller}."
    if lease.controller_id != lease.scope.origin_id:  # an adopter has IDs of its own
        hint = f"To move it, find its provider with `iarnet status {lease.app}` on {controller}, and drain that."
    if not lease.is_open:
        hint = "Its lease has ended. See `iarnet network leases ls`."
    return StrandedWork(
        app=lease.app,
        instances=lease.instances,
        volumes=volumes,
        message=f"This node holds {lease.app} for {controller}: {contents}.",
        hint=hint,
    )


def _describe_own(app: str, provider: ProviderInfo, instances: list[str], volumes: list[str]) -> StrandedWork:
    return StrandedWork(
        app=app,
        instances=tuple(instances),
        volumes=tuple(volumes),
        message=f"{provider.node_name} holds {app} for this node: {_list_contents(instances, volumes)}.",
        hint=f"To move it, run `iarnet providers drain {provider.id}`.",
    )


def _list_contents(instances: Iterable[str], volumes: Iterable[str], *, has_unknown_volumes: bool = False) -> str:
    items = [*(f"instance {name}" for name in instances), *(f"volume {key}" for key in volumes)]
    return ", ".join([*items, *(["any volumes (the provider does not respond)"] if has_unknown_volumes else [])])
