"""Volumes as the API reports them: the store's records, completed by the providers that this process can reach."""

import asyncio
from collections.abc import Collection
from contextlib import suppress
from typing import Literal

from pydantic import Field

from api.context import ApiContext
from iarnet.errors import IarnetError, NotFound
from iarnet.models.base import Value
from iarnet.models.names import NAMED_VOLUME_KEY, NAMED_VOLUME_TYPE
from iarnet.models.own_volume import OwnVolumeLocation
from iarnet.models.task import ACTIVE_STATES
from iarnet.models.task_volumes import is_copy_key
from iarnet.models.volume import parse_image_volume_key
from iarnet.models.workload import TASK_APP, is_task_app
from iarnet.planning.data_location import is_volume_of
from iarnet.store.base import Store
from iarnet.tasks.own_volume import find_own_volume, list_kept_volumes

VolumeState = Literal["in-use", "idle", "orphaned"]
VolumeKind = Literal["application", "named", "task", "claim", "cache"]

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
    kind: VolumeKind = "application"
    short_name: str = Field(default="", description="The name of a named volume, or the ID of the task or claim.")
    copy_of: str = Field(default="", description="The named volume of which a `cache` is a copy.")
    project: str = Field(default="", description="Set for the kinds `task`, `claim` and `cache`.")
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
        volumes = sorted((key, id) for each, key, id in sizes if each == name)
        if is_task_app(name):
            views += [await _describe_own_volume(store, key, id, sizes[name, key, id]) for key, id in volumes]
            continue
        states = await _classify_volumes(store, name, volumes)
        is_named = bool((resource := await store.resources.find(name)) and resource.type == NAMED_VOLUME_TYPE)
        views += [
            VolumeView(
                name=f"{name}/{key}",
                kind="named" if is_named and key == NAMED_VOLUME_KEY else "application",
                short_name=name if is_named and key == NAMED_VOLUME_KEY else "",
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


async def _describe_own_volume(store: Store, key: str, provider_id: str, size: int | None) -> VolumeView:
    """Describe a volume of a task or claim. Only the one that has its files gets the short name."""
    task_id = key.partition("/")[0]
    view = VolumeView(
        name=f"{TASK_APP}/{key}",
        app=TASK_APP,
        component=task_id,
        provider_id=provider_id,
        state="orphaned",
        size_bytes=size,
    )
    if is_copy_key(key):
        return await _describe_copy(store, view, key)
    try:
        task = await store.tasks.get(task_id)
    except NotFound:
        return view.model_copy(update={"kind": "task"})
    view = view.model_copy(update={"kind": "claim" if task.claim else "task", "project": task.project})
    location = OwnVolumeLocation(provider_id=provider_id, key=key)
    if location != find_own_volume(task):
        return view.model_copy(update={"state": "idle"}) if location in list_kept_volumes(task) else view
    return view.model_copy(update={"short_name": task.id, "state": "in-use" if task.state == "running" else "idle"})


async def _describe_copy(store: Store, view: VolumeView, key: str) -> VolumeView:
    copy = next((each for each in await store.volumes.list_copies() if each.key == key), None)
    resource = await store.resources.find(copy.volume) if copy else None
    if not (copy and resource and resource.created_at == copy.volume_created_at):
        return view.model_copy(update={"kind": "cache"})
    is_used = any(
        key in task.attempts[-1].volume_copies.values() for task in await store.tasks.list_tasks(ACTIVE_STATES)
    )
    owner = {"kind": "cache", "copy_of": resource.name, "project": resource.project}
    return view.model_copy(update=owner | {"state": "in-use" if is_used else "idle"})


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
