"""Selection of the providers on which a change places its components."""

from dataclasses import replace

from iarnet.apps.prepare.placement import PlacementResult, RevisionPlacer, find_image_architectures
from iarnet.apps.prepare.rollouts import RolloutPlanner
from iarnet.apps.prepare.snapshot import AppStateSnapshot
from iarnet.errors import (
    IarnetError,
    InsufficientCapacity,
    ProviderUnavailable,
    StopUnconfirmed,
    VolumeUnavailable,
)
from iarnet.models.activity_io import PrepareChangeInput
from iarnet.models.app import Revision
from iarnet.models.pool import build_unknown_pool_error
from iarnet.models.provider import ProviderState
from iarnet.models.workflow_io import ChangeRequest
from iarnet.planning.dependency_graph import dependency_closure
from iarnet.providers.base import ImageCatalog, Providers
from iarnet.store.base import Store
from iarnet.store.named_volumes import find_volume_provider
from iarnet.store.placement_context import PlacementContexts


class ProviderSelector:
    """Loads the inputs of placement, and tells a lack of capacity from a brief outage."""

    def __init__(
        self, store: Store, providers: Providers, images: ImageCatalog | None, contexts: PlacementContexts
    ) -> None:
        self._store = store
        self._providers = providers
        self._images = images
        self._contexts = contexts

    def list_candidates(self, snapshot: AppStateSnapshot) -> list[ProviderState]:
        """List the providers that this node can use, and inactive ones so that placement can report why."""
        local_ids = {provider.info.id for provider in self._providers.all()}
        # A peer's provider is attached on first use.
        local_ids |= {id for id, s in snapshot.states.items() if s.info.node_id}
        return [s for s in snapshot.states.values() if s.info.id in local_ids or s.status != "active"]

    async def place(
        self, prepare: PrepareChangeInput, revision: Revision, snapshot: AppStateSnapshot, rollouts: RolloutPlanner
    ) -> PlacementResult:
        """Place the components that a change concerns.

        Raises:
            InsufficientCapacity: A component fits nowhere.
            VolumeUnavailable: A component's volume is on a provider that cannot be used.
            StopUnconfirmed: A singleton may still run on a lost provider.
            ProviderUnavailable: The change needs a provider that may be restarting. The error is retryable.
        """
        request, names = prepare.request, [c.name for c in revision.components]
        scope = dependency_closure(request.components, names, revision.edges) if request.components else None
        scope = rollouts.adjust_scope(scope, names)
        if prepare.compensation:
            request = request.model_copy(update={"force": False, "refusals": ()})
        try:
            return (await self.create_placer(request, revision, snapshot)).place(scope, prepare.pins)
        except (InsufficientCapacity, VolumeUnavailable, StopUnconfirmed) as error:
            if prepare.compensation:
                raise _retryable_in_rollback(prepare, snapshot, error) from None
            # A watch repeats its own changes, and a plan reports the present state.
            may_wait = not prepare.dry_run and request.cause not in ("heal", "recover", "migrate")
            if may_wait and isinstance(error, InsufficientCapacity):
                await self._require_needed_providers(prepare, revision, snapshot, scope, error)
            raise

    async def create_placer(
        self, request: ChangeRequest, revision: Revision, snapshot: AppStateSnapshot
    ) -> RevisionPlacer:
        """Load the policies, architectures and volume locations that the placement of a revision depends on."""
        await self._require_pools(revision)
        for group in sorted({c.placement.group for c in revision.components if c.placement and c.placement.group}):
            await self._store.groups.require_membership(group)
        candidates = self.list_candidates(snapshot)
        architectures = await find_image_architectures(self._images, revision, candidates)
        constraints = [component.placement for component in revision.components if component.placement]
        context = await self._contexts.load_for_app(revision.app, constraints)
        mounted = {each.binding.resource for each in revision.bindings if each.binding.mount}
        mounted -= {*snapshot.new_resources}
        locations = {name: id for name in mounted if (id := await find_volume_provider(self._store, name))}
        locations |= dict.fromkeys(snapshot.new_resources, "")
        return RevisionPlacer(request, revision, snapshot, candidates, architectures, context, locations)

    async def _require_pools(self, revision: Revision) -> None:
        if required := {c.name: c.placement.pool for c in revision.components if c.placement and c.placement.pool}:
            known = {pool.name for pool in await self._store.pools.list_pools()}
            for component, pool in required.items():
                if pool not in known:
                    raise build_unknown_pool_error(pool, where=f"{component}.placement.pool")

    async def _require_needed_providers(
        self,
        prepare: PrepareChangeInput,
        revision: Revision,
        snapshot: AppStateSnapshot,
        scope: set[str] | None,
        error: InsufficientCapacity,
    ) -> None:
        """Raise the retryable `ProviderUnavailable` if placement failed only because providers are unreachable.

        They may be restarting, and a node that has just restarted has yet to hear from its peers.
        """
        down = {
            state.info.id: state.model_copy(update={"status": "active"})
            for state in snapshot.states.values()
            if state.status == "unreachable"
        }
        if not down:
            return
        placer = await self.create_placer(prepare.request, revision, replace(snapshot, states=snapshot.states | down))
        try:
            needed = ", ".join(sorted(down.keys() & placer.place(scope, prepare.pins).placement.provider_ids))
        except (InsufficientCapacity, VolumeUnavailable, StopUnconfirmed):
            return
        if needed:
            hint = f"Restore {needed} or add a provider, then run `iarnet retry {revision.app}`."
            raise ProviderUnavailable(error.message, where=needed, component=error.component, hint=hint)


def _retryable_in_rollback(
    prepare: PrepareChangeInput, snapshot: AppStateSnapshot, error: IarnetError
) -> IarnetError:
    """Make a rollback's capacity error retryable while the current provider may be restarting."""
    unreachable = sorted(snapshot.unreachable - {*prepare.request.avoid_providers})
    if not (prepare.compensation and unreachable):
        return error
    hint = f"The previous revision will be restored when {', '.join(unreachable)} is reachable again."
    return ProviderUnavailable(error.message, where=", ".join(unreachable), component=error.component, hint=hint)
