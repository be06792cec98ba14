"""Volumes as the API reports them: the store's records, completed by the providers that this process can reach."""

import asyncio
from collections.abc import Collection
from contextlib import suppress
from typing import Literal

from pydantic import Field

from api.context import ApiContext
from iarnet.errors import IarnetError, NotFound
from iarnet.models.base import Value
from iarnet.models.volume import parse_image_volume_key
from iarnet.planning.data_location import is_volume_of
from iarnet.store.base import Store

VolumeState = Literal["in-use", "idle", "orphaned"]

_LIST_TIMEOUT_S = 10.0
# An engine reads the size of every file, which can take minutes.
_MEASURE_TIMEOUT_S = 20.0


class VolumeView(Value):
    """A volume on a provider.

    - `in-use`: an instance mounts it.
    - `idle`: no instance mounts it now, but the application will when it starts.
    - `orphaned`: its application, component, replica or mount no longer exists.
    """

    name: str = Field(examples=["shop/db/data"], description="`APP/COMPONENT/VOLUME`.")
    app: str = Field(examples=["shop"])
    component: str = Field(examples=["db"])
    provider_id: str = Field(examples=["local-docker"])
    state: VolumeState
    size_bytes: int | None = Field(default=None, description="Null if the provider did not report it.")


async def list_volume_views(context: ApiContext, app: str = "", *, measure: bool = True) -> list[VolumeView]:
    """Return the volumes of `app`, or all, sorted by name and provider. Sizes need `measure`."""
    store, sizes = context.store, await read_volume_sizes(context, measure=measure)
    views: list[VolumeView] = []
    for name in sorted({name for name, _, _ in sizes if app in ("", name)}):
        states = await _classify_volumes(store, name, [(key, id) for each, key, id in sizes if each == name])
        views += [
            VolumeView(
                name=f"{name}/{key}",
                app=name,
                component=key.partition("/")[0],
                provider_id=id,
                state=state,
                size_bytes=sizes[name, key, id],
            )
            for (key, id), state in sorted(states.items())
        ]
    return views


async def read_volume_sizes(context: ApiContext, *, measure: bool = True) -> dict[tuple[str, str, str], int | None]:
    """Return all volumes by (application, key, provider), each with its size in bytes if that was measured."""
    store = context.store
    states = [state for state in await store.providers.list_states() if state.info.runs_containers]
    active = [state.info for state in states if state.status == "active" and not state.is_advertised]
    # These keep this node's owner label, and would seem orphaned while their adopter uses them.
    adopted = {entry.claim.app for entry in await store.controls.list() if entry.is_origin and entry.claim.is_adopted}
    sizes: dict[tuple[str, str, str], int | None] = {
        (record.app, record.key, record.provider_id): None for record in await store.volumes.list()
    }
    listings = await asyncio.gather(*(_read_provider(context, info.id, measure) for info in active))
    for info, found in zip(active, listings, strict=True):
        sizes |= {
            volume: size for volume, size in found.items() if info.adopted_origin_id or volume[0] not in adopted
        }
    return sizes


async def _read_provider(
    context: ApiContext, provider_id: str, measure: bool
) -> dict[tuple[str, str, str], int | None]:
    """Return a provider's volume sizes by (application, key, provider), as far as it responds in time."""
    try:
        provider = context.providers.get(provider_id)
        resources = await asyncio.wait_for(provider.list_managed_objects(context.owner), _LIST_TIMEOUT_S)
    except (IarnetError, TimeoutError):
        return {}
    volumes = [each for each in resources if each.kind == "volume" and not each.misnamed]
    sizes: dict[str, int] = {}
    if measure and volumes:
        with suppress(IarnetError, TimeoutError):
            sizes = await asyncio.wait_for(provider.measure_volumes(context.owner), _MEASURE_TIMEOUT_S)
    return {(each.app, each.name, provider_id): sizes.get(each.id) for each in volumes}


async def _classify_volumes(
    store: Store, name: str, volumes: Collection[tuple[str, str]]
) -> dict[tuple[str, str], VolumeState]:
    """Return the state of each (key, provider) of one application."""
    try:
        app = await store.apps.get(name)
    except NotFound:
        return dict.fromkeys(volumes, "orphaned")
    instances = await store.instances.list(app=name)
    mounted = {(key, instance.provider_id) for instance in instances for key in instance.volumes}
    revision = await store.revisions.get(name, app.revision) or next(iter(await store.revisions.list(name, 1)), None)
    components = revision.components if revision else ()
    owners = {component.name: component.image_volumes.owner for component in components}
    # Only an instance shows which image volumes the current image has.
    running = {(owners.get(i.component) or i.component, i.replica) for i in instances if i.state == "running"}

    def classify(key: str, provider_id: str) -> VolumeState:
        if (key, provider_id) in mounted:
            return "in-use"
        needed = any(is_volume_of(component, key) for component in components)
        return "idle" if needed and parse_image_volume_key(key) not in running else "orphaned"

    return {volume: classify(*volume) for volume in volumes}
