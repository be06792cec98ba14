"""Removal of the images, build cache, commits and records that a node's retention policy no longer keeps."""

import asyncio
from collections import defaultdict
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field
from datetime import timedelta

from iarnet.apps.retention.selection import AppHistory, list_image_identities, list_removable_references
from iarnet.data.volumes.saved_files import delete_saved_files
from iarnet.errors import IarnetError, ProviderUnavailable
from iarnet.models.app import App
from iarnet.models.image import find_image_app
from iarnet.models.provider import ProviderState
from iarnet.models.retention import (
    MAX_PRUNED_ITEMS,
    PrunedItem,
    PruneProblem,
    PruneReport,
    RetentionPolicy,
    StoredImage,
)
from iarnet.models.task import ACTIVE_STATES, WAITING_STATES
from iarnet.providers.base import BuildCache, ImageRemoval, Providers
from iarnet.runtime.local_health import loop_time
from iarnet.sources.base import CommitPruning
from iarnet.store.base import Clock, Store

# As long as Temporal keeps the histories of its runs.
_DELETED_APP_RETENTION = timedelta(days=30)


@dataclass
class _Pass:
    """The state and the results of one pass. `retained` holds the names, IDs and digests of images."""

    dry_run: bool
    retained: set[str] = field(default_factory=set)
    items: list[PrunedItem] = field(default_factory=list)
    problems: list[PruneProblem] = field(default_factory=list)
    busy_apps: set[str] = field(default_factory=set)
    epochs: dict[str, int] = field(default_factory=dict)

    @contextmanager
    def report_problems(self, where: str) -> Iterator[None]:
        try:
            yield
        except IarnetError as error:
            code = type(error).__name__
            self.problems.append(PruneProblem(code=code, where=where, message=error.message, hint=error.hint))


class Pruner:
    """Applies a retention policy to the providers, the Git sources and the store of the node `node`.

    Every step is idempotent, and an interrupted pass is completed by the next one. `image_duration_s` is how long
    the last pass took for the images.
    """

    def __init__(
        self,
        policy: RetentionPolicy,
        *,
        store: Store,
        providers: Providers,
        sources: CommitPruning,
        node: str,
        clock: Clock,
    ) -> None:
        self._policy = policy
        self._store = store
        self._providers = providers
        self._sources = sources
        self._node = node
        self._clock = clock
        self._lock = asyncio.Lock()
        self.image_duration_s = 0.0

    async def prune(self, *, dry_run: bool = False, only_images: bool = False) -> PruneReport:
        """Remove what has expired. A provider or an application that fails is reported, and the others continue."""
        async with self._lock:
            state, started_at = _Pass(dry_run), loop_time()
            if not only_images:  # first, because a kept container uses its image
                await self._prune_saved_files(state)
            histories = [await self._retain_app(state, app) for app in await self._store.apps.list()]
            for provider in await self._store.providers.list_states():
                if provider.info.runs_containers and not provider.is_advertised:
                    with state.report_problems(provider.info.id):
                        await self._prune_provider(state, provider, histories)
            self.image_duration_s = loop_time() - started_at
            # Last, because an image without a label is recognized by its revision.
            for history in () if only_images else histories:
                with state.report_problems(history.app.name):
                    await self._prune_history(state, history)
            if not only_images:
                await self._prune_unowned_records(state)
        return PruneReport(
            node=self._node,
            items=tuple(state.items[:MAX_PRUNED_ITEMS]),
            omitted=len(state.items[MAX_PRUNED_ITEMS:]),
            busy_apps=tuple(sorted(state.busy_apps)),
            problems=tuple(state.problems),
        )

    async def remove_deleted_files(self, *, dry_run: bool = False) -> PruneReport:
        """Remove only the kept containers that users have deleted."""
        await self._prune_saved_files(state := _Pass(dry_run), only_deleted=True)
        return PruneReport(node=self._node, items=tuple(state.items), problems=tuple(state.problems))

    async def _prune_saved_files(self, state: _Pass, *, only_deleted: bool = False) -> None:
        for saved in await self._store.saved_files.list():
            if saved.expires_at <= (saved.saved_at if only_deleted else self._clock()):
                with state.report_problems(saved.id):
                    if not state.dry_run:
                        await delete_saved_files(self._store, self._providers, saved)
                    item = PrunedItem(kind="saved-files", app=saved.app, name=saved.id, size_bytes=saved.size_bytes)
                    state.items.append(item)

    async def _retain_app(self, state: _Pass, app: App) -> AppHistory:
        """Load an application's past, and add the images that it keeps to the pass."""
        instances = await self._store.instances.list(app=app.name)
        in_use = {instance.revision for instance in instances}
        if rollout := await self._store.rollouts.get_open(app.name):
            in_use |= {rollout.revision, rollout.stable_revision}
        history = AppHistory(
            app,
            {revision.number: revision for revision in await self._store.revisions.list(app.name)},
            await self._store.history.list_outcomes(app.name),
            in_use,
        )
        state.epochs[app.name] = app.epoch
        state.retained.update(instance.image for instance in instances)
        state.retained.update(*map(list_image_identities, history.list_image_revisions(self._policy)))
        return history

    async def _catch_up(self, state: _Pass) -> None:
        """Retain what has been needed since the pass began. A rollback or a promotion may want an expired image."""
        state.busy_apps |= {each.app for each in await self._store.deployments.list_running()}
        for app in await self._store.apps.list():
            if app.name in state.busy_apps or state.epochs.get(app.name) != app.epoch:
                await self._retain_app(state, app)
        for task in await self._store.tasks.list_tasks((*WAITING_STATES, *ACTIVE_STATES)):
            state.retained.update((task.spec.image, task.spec.image.partition("@")[2]))
        state.retained.update(task.image for task in await self._store.tasks.list_retained_builds())

    async def _prune_provider(self, state: _Pass, observed: ProviderState, histories: Sequence[AppHistory]) -> None:
        info = observed.info
        if info.capabilities.image_delivery != "transfer":
            return
        if observed.status == "unreachable":
            message = f"Provider {info.id} is unreachable, so its images were not pruned."
            raise ProviderUnavailable(message, hint=f"Run `iarnet providers test {info.id}`, and prune again.")
        if not isinstance(provider := self._providers.get(info.id), ImageRemoval):
            return
        references: set[str] = set()
        for revision in (each for history in histories for each in history.revisions.values()):
            references |= list_removable_references(revision, has_copies=info.is_remote_engine)
        images = await provider.list_own_images(references)
        for app, expired in _group_by_app(_select_expired(state, images, images)).items():
            await self._catch_up(state)
            for image in _select_expired(state, expired, images):
                if app in {each.app for each in await self._store.deployments.list_running()}:
                    break
                if state.dry_run or await provider.remove_image(image.name):
                    found = {"provider_id": info.id, "app": app, "name": image.name, "size_bytes": image.size_bytes}
                    state.items.append(PrunedItem.model_validate({"kind": "image", **found}))
        if isinstance(provider, BuildCache) and (
            freed := await provider.prune_build_cache(self._policy.build_cache_bytes, dry_run=state.dry_run)
        ):
            state.items.append(PrunedItem(kind="build-cache", provider_id=info.id, size_bytes=freed))

    async def _prune_history(self, state: _Pass, history: AppHistory) -> None:
        app = history.app.name
        was_changing = any(each.status == "running" for each in history.deployments[:1])
        if was_changing or any(d.epoch > history.app.epoch for d in await self._store.deployments.list(app, limit=1)):
            state.busy_apps.add(app)
            return
        sources = await self._store.history.list_sources(app)
        keep = history.select_commits(self._policy, sources)
        counts = await self._store.history.delete_expired(
            history.select_expired(self._policy, sources, self._clock()), dry_run=state.dry_run
        )
        state.items += [PrunedItem(kind=kind, app=app, count=count) for kind, count in counts.items() if count]
        if count := await self._sources.prune_commits(app, keep, dry_run=state.dry_run):
            state.items.append(PrunedItem(kind="commit", app=app, count=count))

    async def _prune_unowned_records(self, state: _Pass) -> None:
        before = self._clock() - _DELETED_APP_RETENTION
        for app, counts in (await self._store.history.delete_abandoned(before, dry_run=state.dry_run)).items():
            state.items += [PrunedItem(kind=kind, app=app, count=count) for kind, count in counts.items() if count]
        if count := await self._store.uploads.delete_unused(dry_run=state.dry_run):
            state.items.append(PrunedItem(kind="upload", count=count))


def _select_expired(
    state: _Pass, images: Sequence[StoredImage], all_images: Sequence[StoredImage]
) -> list[StoredImage]:
    """Return the `images` that nothing retains. The base of an overlay stays as long as the overlay does."""

    def is_retained(image: StoredImage) -> bool:
        is_needed = not state.retained.isdisjoint({image.name, *image.digests} - {""})
        return image.is_used or is_needed or find_image_app(image.name) in state.busy_apps

    bases = {image.base for image in all_images if is_retained(image)}
    return [image for image in images if not is_retained(image) and image.name not in bases]


def _group_by_app(images: Sequence[StoredImage]) -> dict[str, list[StoredImage]]:
    groups: dict[str, list[StoredImage]] = defaultdict(list)
    for image in images:
        groups[find_image_app(image.name) or ""].append(image)
    return groups
