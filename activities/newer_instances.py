"""Protection of what has changed between a node's backup and its restore (decision 0194)."""

import sys
from collections.abc import Iterable
from contextlib import suppress
from datetime import datetime

from iarnet.errors import ConfirmationRequired, NotFound, ProviderError, StaleEpoch
from iarnet.models.app import AppEvent
from iarnet.models.deployment import Deployment
from iarnet.models.instance import Instance
from iarnet.models.volume import VolumeRecord
from iarnet.models.volume_helper import is_volume_helper
from iarnet.planning.unconfirmed_volumes import (
    build_unconfirmed_volume_error,
    find_needed_volume,
    select_mounted_volumes,
    select_unconfirmed_volumes,
)
from iarnet.providers.base import Providers
from iarnet.store.base import Clock, Store

_RECENT_COUNT = 20


async def select_newer_apps(store: Store, instances: Iterable[Instance]) -> set[str]:
    """Return the applications with an instance from a deployment that a restored store lacks.

    A deployment is stored before its instances exist. On a node that was never restored, the result is empty.
    """
    if (restored_at := await store.installation.get_restore_time()) is None:
        return set()
    epochs: dict[str, int] = {}
    for instance in (each for each in instances if not is_volume_helper(each.name)):
        epochs[instance.app] = max(instance.epoch, epochs.get(instance.app, 0))
    return {app for app, epoch in epochs.items() if epoch > await _read_known_epoch(store, app, restored_at)}


async def is_newer_than_store(store: Store, providers: Providers, app: str) -> bool:
    """Ask all active providers whether an application has changed since the backup. Raises `ProviderError`."""
    if (restored_at := await store.installation.get_restore_time()) is None:
        return False
    if (latest := await _find_latest_change(store, app, restored_at)) and latest.started_at > restored_at:
        return False
    owner = await store.installation.get_or_create_owner("")
    active = {state.info.id for state in await store.providers.list_states() if state.status == "active"}
    asked = (each for each in providers.all() if each.info.id in active and each.info.runs_containers)
    instances = [instance for provider in asked for instance in await provider.list_instances(owner, app)]
    return app in await select_newer_apps(store, instances)


async def check_volume_locations(
    store: Store, providers: Providers, app: str, *, dry_run: bool = False
) -> list[VolumeRecord]:
    """Confirm the locations of the volumes that an instance still mounts, and return the unconfirmed ones."""
    if not (records := select_unconfirmed_volumes(await store.volumes.list(app))):
        return []
    owner = await store.installation.get_or_create_owner("")
    active = {state.info.id for state in await store.providers.list_states() if state.status == "active"}
    mounted: list[VolumeRecord] = []
    for provider in providers.all():
        if provider.info.id in active & {record.provider_id for record in records}:
            with suppress(ProviderError):  # its volumes stay unconfirmed
                mounted += select_mounted_volumes(records, await provider.list_instances(owner, app))
    if mounted and not dry_run:
        await store.volumes.confirm(mounted)
    return [record for record in records if record not in mounted]


async def require_confirmed_volumes(store: Store, providers: Providers, name: str, clock: Clock) -> None:
    """Report and raise `VolumeUnavailable` if the running revision needs an unconfirmed volume."""
    if not (records := await check_volume_locations(store, providers, name)):
        return
    revision = await store.revisions.get(name, (await store.apps.get(name)).revision)
    if record := find_needed_volume(records, revision.components if revision else ()):
        error = build_unconfirmed_volume_error(record)
        await _report_once(store, name, "volume.unconfirmed", f"{error.message} {error.hint}", clock)
        raise error


async def require_known_instances(store: Store, providers: Providers, name: str, clock: Clock) -> None:
    """Report and raise `ConfirmationRequired` if an application `is_newer_than_store`."""
    if await is_newer_than_store(store, providers, name):
        with suppress(NotFound):  # a resource gets its application with its first deployment
            await report_newer_app(store, name, clock)
        hint = f"Check its commit, settings and volumes, and run `iarnet deploy {name}`."
        raise ConfirmationRequired(f"{name} has changed since the node's backup.", where=name, hint=hint)


async def report_newer_app(store: Store, name: str, clock: Clock) -> None:
    """Mark an application as degraded, and say once that only a user's deployment will change it."""
    message = (
        f"{name} has changed since the node's backup, so it is left as it is; check its commit, settings and "
        f"volumes, and run `iarnet deploy {name}`"
    )
    await _report_once(store, name, "app.newer-than-store", message, clock)


async def _report_once(store: Store, name: str, kind: str, message: str, clock: Clock) -> None:
    app = await store.apps.get(name)
    if app.status == "running":
        with suppress(StaleEpoch):
            await store.apps.set_status(name, "degraded", app.epoch)
    recent = await store.events.list_before(name, sys.maxsize, _RECENT_COUNT)
    if not any(event.message == message for event in recent):
        await store.events.add(AppEvent(time=clock(), app=name, kind=kind, message=message))


async def _read_known_epoch(store: Store, app: str, restored_at: datetime) -> int:
    if latest := await _find_latest_change(store, app, restored_at):
        # The store lacks the result of a change that was running during the backup, such as the switch of a move.
        return latest.epoch - (latest.status == "running" and latest.started_at < restored_at)
    return 0


async def _find_latest_change(store: Store, app: str, restored_at: datetime) -> Deployment | None:
    """Skip the changes since the restore that have no plan: a refused deployment has not replaced anything."""
    for each in await store.deployments.list(app, limit=_RECENT_COUNT):
        if each.started_at < restored_at or each.status == "succeeded" or await store.deployments.get_plan(each.id):
            return each
    return None
