"""Protection of what has changed between a node's backup and its restore (decision 0194)."""

import sys
from collections.abc import Iterable
from contextlib import suppress
from datetime import datetime

from iarnet.errors import StaleEpoch
from iarnet.models.app import AppEvent
from iarnet.models.instance import Instance
from iarnet.models.volume_helper import is_volume_helper
from iarnet.providers.base import Providers
from iarnet.store.base import Clock, Store

_EVENT_KIND = "app.newer-than-store"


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
    if any(each.started_at > restored_at for each in await store.deployments.list(app, limit=1)):
        return False
    owner = await store.installation.get_or_create_owner("")
    active = {state.info.id for state in await store.providers.list_states() if state.status == "active"}
    asked = (each for each in providers.all() if each.info.id in active and each.info.runs_containers)
    instances = [instance for provider in asked for instance in await provider.list_instances(owner, app)]
    return app in await select_newer_apps(store, instances)


async def report_newer_app(store: Store, name: str, clock: Clock) -> None:
    """Mark an application as degraded, and say once that only a user's deployment will change it."""
    app = await store.apps.get(name)
    if app.status == "running":
        with suppress(StaleEpoch):
            await store.apps.set_status(name, "degraded", app.epoch)
    if not any(event.kind == _EVENT_KIND for event in await store.events.list_before(name, sys.maxsize, 20)):
        message = (
            f"{name} has changed since the node's backup, so it is left as it is; check its commit, settings and "
            f"volumes, and run `iarnet deploy {name}`"
        )
        await store.events.add(AppEvent(time=clock(), app=name, kind=_EVENT_KIND, message=message))


async def _read_known_epoch(store: Store, app: str, restored_at: datetime) -> int:
    for latest in await store.deployments.list(app, limit=1):
        # The store lacks the result of a change that was running during the backup, such as the switch of a move.
        return latest.epoch - (latest.status == "running" and latest.started_at < restored_at)
    return 0
