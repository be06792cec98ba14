"""Resolution of a revision's volumes to the data that the application already has."""

from collections.abc import Collection, Sequence

from iarnet.errors import ConfirmationRequired
from iarnet.models.activity_io import PrepareChangeInput
from iarnet.models.app import Revision
from iarnet.models.component import Component
from iarnet.models.volume import VolumeRecord, build_volume_key
from iarnet.planning.data_location import is_volume_of
from iarnet.planning.volume_identity import (
    ImageChange,
    VolumeHistory,
    assign_volume_keys,
    describe_volume_changes,
    find_predecessors,
    find_unmounted_paths,
    keep_generated_secrets,
)
from iarnet.providers.base import Providers
from iarnet.providers.capabilities import get_image_store
from iarnet.store.base import Store

_UNATTENDED_CAUSES = ("heal", "recover", "migrate", "start")


class VolumeResolver:
    """Assigns volume keys, and refuses deployments that would leave data behind without confirmation."""

    def __init__(self, store: Store, providers: Providers) -> None:
        self._store = store
        self._providers = providers

    async def assign_keys(self, revision: Revision, current: Revision | None) -> Revision:
        """Return the revision with the volume keys that continue those of `current` and of earlier revisions."""
        history = await self._load_history(revision, current, await self._list_earlier_components(revision, current))
        components = assign_volume_keys(revision.components, history)
        components = keep_generated_secrets(revision.app, components, revision.settings.secrets.values())
        return revision.model_copy(update={"components": components})

    async def review_changes(
        self, prepare: PrepareChangeInput, revision: Revision, current: Revision | None
    ) -> tuple[str, ...]:
        """Return the plan's notes about volumes.

        A stored revision needs no confirmation: it mounts the volumes that it had.

        Raises:
            ConfirmationRequired: Data would be left behind. A dry run only reports that.
        """
        if current and (current.components, current.images) == (revision.components, revision.images):
            return ()
        if revision.members or (current and current.members):  # `MemberResolver` has chosen the data to keep
            return ()
        request = prepare.request
        changes = describe_volume_changes(revision.components, await self._load_history(revision, current))
        is_stored = request.revision is not None and (
            prepare.compensation or not (request.settings or request.secrets)
        )
        is_exempt = request.orphan_volumes or is_stored or request.cause in _UNATTENDED_CAUSES
        if is_exempt or not changes.unconfirmed:
            return (*changes.notes, *changes.unconfirmed)
        if prepare.dry_run:
            return (*changes.notes, *(f"{each}; this needs --orphan-volumes" for each in changes.unconfirmed))
        raise ConfirmationRequired(
            f"The deployment of {request.app} needs confirmation: {'; '.join(changes.unconfirmed)}.",
            where=request.app,
            hint="To keep using the data, restore the mount, then change only one of the component's name, the "
            "volume's name and its path per deployment. To continue without it, run "
            f"`iarnet retry {request.app} --orphan-volumes` (API: `orphan_volumes`). No volume is deleted.",
        )

    async def _load_history(
        self, revision: Revision, current: Revision | None, earlier: Sequence[Component] = ()
    ) -> VolumeHistory:
        records = await self._store.volumes.list(revision.app)
        before = current.components if current else ()
        predecessors = find_predecessors(revision.components, before)
        image_paths: dict[str, Collection[str]] = {}
        image_changes: dict[str, ImageChange] = {}
        for component in revision.components:
            if current is None or (old := predecessors.get(component.name)) is None:
                continue
            declared = {build_volume_key(component.name, volume) for volume in component.volumes}
            own = [record for record in records if is_volume_of(old, record.key)]
            old_image, new_image = current.images[old.name], revision.images[component.name]
            may_lose_volume = old_image != new_image and any(record.key not in declared for record in own)
            if may_lose_volume or find_unmounted_paths(component, old):
                change = ImageChange(await self._inspect(old_image, own) or (), await self._inspect(new_image, own))
                # The new image may not be built or pulled yet. Then assume that it declares the same paths.
                image_paths[component.name] = change.before if change.after is None else change.after
                image_changes[component.name] = change
        return VolumeHistory(before, earlier, {record.key for record in records}, image_paths, image_changes)

    async def _list_earlier_components(self, revision: Revision, current: Revision | None) -> list[Component]:
        """Return the components of all revisions, deployed and newer ones first, if anything is added."""

        def list_names(each: Revision) -> set[tuple[str, str]]:
            return {(c.name, name) for c in each.components for name in ("", *(v.name for v in c.volumes))}

        if current is None or list_names(revision) <= list_names(current):
            return []
        deployed = await self._store.deployments.get_deployed_revisions(revision.app)
        revisions = sorted(await self._store.revisions.list(revision.app), key=lambda r: r.number not in deployed)
        return [component for each in revisions for component in each.components]

    async def _inspect(self, image: str, records: Sequence[VolumeRecord]) -> Collection[str] | None:
        """Return the image's `VOLUME` paths, or None if no provider of these volumes has the image."""
        active = {state.info.id for state in await self._store.providers.list_states() if state.status == "active"}
        holders = [p for p in self._providers.all() if p.info.id in active & {r.provider_id for r in records}]
        for provider in holders:
            image_store = get_image_store(provider)
            if image_store and (paths := await image_store.list_image_volume_paths(image)) is not None:
                return paths
        return None
