"""From a request to a plan: what should run, where, and what has to happen for it."""

from collections.abc import Mapping, Sequence
from datetime import timedelta
from functools import partial

from temporalio import activity

from activities.heartbeat import heartbeating
from activities.options import builds_queue, node_queue
from activities.prepare.host_ports import HostPorts
from activities.prepare.revisions import Revising, Target
from activities.prepare.snapshot import Scene, look
from iarnet.errors import AlreadyExists, IarnetError, InsufficientCapacity, PayloadTooLarge, ProviderUnavailable
from iarnet.models.activity_io import PrepareInput
from iarnet.models.app import Revision
from iarnet.models.component import Component
from iarnet.models.edge import Edge
from iarnet.models.instance import Instance
from iarnet.models.lease import Lease, Place
from iarnet.models.placement import Placement
from iarnet.models.plan import IrreversibleEffect, Operation, Plan
from iarnet.models.provider import ProviderState
from iarnet.models.workflow_io import SelectRequest
from iarnet.placement.place import place
from iarnet.planning.batches import batches
from iarnet.planning.demands import credited, demand, leases, selected
from iarnet.planning.desired import instance_specs
from iarnet.planning.diff import Wanted, World, diff
from iarnet.planning.gateway_ports import Serving, with_serving
from iarnet.planning.graph import closure, groups
from iarnet.planning.irreversible import lasting, stranded
from iarnet.planning.network_size import with_room
from iarnet.planning.plan_notes import handed_over, left_behind, observed, postponed, powerful, stop_first
from iarnet.planning.public_urls import named
from iarnet.planning.pulls import with_pulls
from iarnet.providers.base import Providers
from iarnet.runtime import fault_injection
from iarnet.store.base import Clock, Store

_LARGEST_PLAN = 1_500_000
_SELECTED_S = 60.0


class Planning:
    """`owner` marks what is ours on every provider; `node` is the one that this is."""

    def __init__(
        self,
        store: Store,
        providers: Providers,
        ports: HostPorts,
        revising: Revising,
        owner: str,
        node: str,
        clock: Clock,
        https_port: int = 443,
    ) -> None:
        self._clock = clock
        self._https_port = https_port
        self._store = store
        self._providers = providers
        self._ports = ports
        self._revising = revising
        self._owner = owner
        self._node = node

    @activity.defn
    async def prepare_change(self, prepare: PrepareInput) -> Plan | None:
        """Plan, place and reserve. A dry run writes nothing. Raises whatever makes the change impossible.

        None when this is not the node that the change is of, on which its sources and providers are.
        """
        if prepare.deployment.node != self._node:
            return None
        async with heartbeating():
            scene = await look(self._store, self._providers, self._owner, prepare.request.app)
            plan = await (self._towards(prepare, scene) if prepare.kind == "deploy" else self._away(prepare, scene))
            plan = _batched(_routed(plan, scene, prepare.deployment.node))
            _check_size(plan)
            if not prepare.dry_run and not prepare.compensation:
                await self._store.facts.save_plan(prepare.deployment.id, plan)
            return plan

    @activity.defn
    async def select_providers(self, request: SelectRequest) -> Placement:
        """Where components of the last revision would run, deployed or not; `reserve` holds the room for 60 s."""
        scene = await look(self._store, self._providers, self._owner, request.app)
        latest = await self._revising.latest(request.app)
        scope = closure(request.components, [c.name for c in latest.components], latest.edges)
        placement = self._place((), latest, scene, scope or None)
        if request.reserve:
            chosen = {a.component: a.provider_id for a in placement.assignments}
            asked = [(c, chosen[c.name]) for c in latest.components if c.name in chosen]
            until = self._clock() + timedelta(seconds=_SELECTED_S)
            await self._reserve([selected(request, c, provider, until) for c, provider in asked], scene)
        return placement

    async def _away(self, prepare: PrepareInput, scene: Scene) -> Plan:
        """Nothing of the app is wanted any more."""
        active = [s.info.id for s in self._within_reach(scene) if s.status == "active"]
        volumes = await self._volumes(prepare)
        release = dict.fromkeys(active, volumes)
        operations, kept = diff(
            World(
                wanted=(),
                actual=scene.actual,
                old_edges=await self._old_edges(prepare, scene),
                unreachable=scene.unreachable,
                release=release,
            )
        )
        return Plan(
            app=prepare.request.app,
            revision=0,
            previous_revision=scene.previous.number if scene.previous else 0,
            cause=prepare.request.cause,
            operations=operations,
            kept=kept,
            notes=tuple(left_behind(scene.actual, scene.unreachable)),
            irreversible_effects=_lasting(prepare, operations, scene),
        )

    async def _old_edges(self, prepare: PrepareInput, scene: Scene) -> Sequence[Edge]:
        """Among what is there: of a change that is undone, those of what it has made."""
        there = scene.previous
        if prepare.reverted_revision:
            there = await self._store.facts.revision(prepare.request.app, prepare.reverted_revision)
        return there.edges if there else ()

    async def _volumes(self, prepare: PrepareInput) -> tuple[str, ...]:
        """Those of every revision: also a component that is gone by now, or never came up, may have left one."""
        if prepare.kind != "delete" or prepare.request.keep_data:
            return ()
        revisions = await self._store.facts.revisions(prepare.request.app)
        held = ((v.owner_component or c.name, v.name) for r in revisions for c in r.components for v in c.volumes)
        return tuple(sorted({f"{component}/{volume}" for component, volume in held}))

    async def _towards(self, prepare: PrepareInput, scene: Scene) -> Plan:
        target = await self._revising.target(prepare)
        revision = target.revision
        request = prepare.request
        names = [c.name for c in revision.components]
        scope = closure(request.components, names, revision.edges) if request.components else None
        try:
            placement = self._place(request.avoid_providers, revision, scene, scope)
        except InsufficientCapacity as error:
            raise _awaited(prepare, scene, error) from None
        wanted, serving, notes = await self._wanted(prepare, target, placement, scene, scope)
        _refuse_clashes(wanted, await self._store.instances.list(names={each.spec.name for each in wanted}))
        operations, kept = diff(
            World(
                wanted=wanted,
                actual=scene.actual,
                edges=revision.edges,
                old_edges=await self._old_edges(prepare, scene),
                undoing=prepare.compensation,
                proven=scene.proven,
                silent=scene.silent,
                scope=scope,
                unreachable=scene.unreachable,
                renewed=await self._renewed(revision, serving, scene),
            )
        )
        builders = {id for id, state in scene.states.items() if state.info.origin == "internal"}
        operations = with_pulls(operations, scene.actual, builders)
        operations = with_serving(operations, scene.complete(serving, kept, scope), scene.actual)
        operations = with_room(operations, kept)
        if not prepare.dry_run:
            await self._reserve(leases(operations, prepare.deployment.epoch), scene)
        return Plan(
            app=request.app,
            revision=revision.number,
            previous_revision=scene.previous.number if scene.previous else 0,
            cause=request.cause,
            operations=operations,
            kept=kept,
            placement=placement,
            notes=(
                *notes,
                *observed(request.observed),
                *postponed(revision.number, target.postponed),
                *powerful(revision.components),
                *stop_first(operations),
                *handed_over(operations),
                *left_behind(scene.actual, scene.unreachable),
            ),
            irreversible_effects=_lasting(prepare, operations, scene),
        )

    def _within_reach(self, scene: Scene) -> list[ProviderState]:
        """Not those that only other nodes can speak to. One that nobody can says itself why it is no place."""
        here = {provider.info.id for provider in self._providers.all()}
        return [s for s in scene.states.values() if s.info.id in here or s.status != "active"]

    def _place(self, avoid: Sequence[str], revision: Revision, scene: Scene, scope: set[str] | None) -> Placement:
        """Nothing moves without a cause: what runs on a provider that answers stays there."""
        home = {i.component: i.provider_id for i in scene.actual if i.provider_id not in {*avoid, *scene.unreachable}}
        asked = [c for c in revision.components if scope is None or c.name in scope]
        demands = {c.name: demand(c, home.get(c.name)) for c in asked}
        connected = groups(demands, [e for e in revision.edges if e.from_ in demands and e.to in demands])
        states = [s for s in self._within_reach(scene) if s.info.id not in avoid]
        return place(
            [[demands[n] for n in sorted(group)] for group in connected],
            credited(states, scene.actual, demands),
            app=revision.app,
        )

    async def _wanted(
        self, prepare: PrepareInput, target: Target, placement: Placement, scene: Scene, scope: set[str] | None
    ) -> tuple[list[Wanted], dict[str, Serving], list[str]]:
        wanted: list[Wanted] = []
        notes: list[str] = []
        serving: dict[str, Serving] = {}
        domains = await self._store.domains.list(prepare.request.app)
        names = partial(named, domains=domains, https_port=self._https_port)
        for provider_id in sorted({a.provider_id for a in placement.assignments}):
            here = [c for c in target.revision.components if placement.provider_of(c.name) == provider_id]
            host_ports, more = await self._ports.choose(
                prepare.request.app,
                here,
                self._providers.get(provider_id),
                scene.host_ports(provider_id),
                prepare.dry_run,
                scene.untouched(scope),
            )
            specs = partial(
                instance_specs,
                target.revision,
                host_ports=host_ports,
                owner=self._owner,
                epoch=prepare.deployment.epoch,
                names=names,
            )
            offered = scene.offered(provider_id, here, specs, undoing=prepare.compensation)
            held = await self._held(provider_id, offered, scene)
            serving[provider_id], direct = scene.serving(provider_id, offered, host_ports, scope, held)
            notes += [*more, *direct]
            through = {port.component: port.address_index for port in serving[provider_id].after}
            for component in here:
                build = target.builds.get(component.name)
                wanted += [Wanted(spec, provider_id, build) for spec in specs(component, served=through)]
        return wanted, serving, notes

    async def _held(self, provider_id: str, components: Sequence[Component], scene: Scene) -> set[Place]:
        """Ports that a stranger has at all addresses of that host. What is served is ours."""
        served = {(port.port, port.transport) for port in scene.served_by(provider_id)}
        wanted = {(port.port, port.transport) for component in components for port in component.ports} - served
        provider = self._providers.get(provider_id)
        return {place for place in wanted if not await provider.host_port_free(*place, published=False)}

    async def _renewed(self, revision: Revision, serving: Mapping[str, Serving], scene: Scene) -> set[str]:
        """The components that need what has another address now, and know the old one."""
        moved = {(e.from_, e.to) for each in serving.values() for e in revision.edges if e.to in each.moved}
        users = {user for user, _ in moved}
        specs = [await self._store.instances.spec(i.name) for i in scene.actual if i.component in users]
        return {s.component for s in specs if s and any((s.component, name) in moved for name in s.gateway_hosts)}

    async def _reserve(self, rooms: list[Lease], scene: Scene) -> None:
        limits = {
            provider_id: state.capacity.total.minus(state.capacity.used.minus(state.managed_usage))
            for provider_id, state in scene.states.items()
        }
        if rooms:
            await self._store.ledger.reserve(rooms, limits)
            fault_injection.reached("room.reserved")


def _awaited(prepare: PrepareInput, scene: Scene, error: InsufficientCapacity) -> IarnetError:
    """What undoes a change can wait for the provider that the app is on, which may be starting again."""
    away = sorted(scene.unreachable - {*prepare.request.avoid_providers})
    if not (prepare.compensation and away):
        return error
    hint = f"What ran comes back as soon as {', '.join(away)} can be reached again."
    return ProviderUnavailable(error.message, where=", ".join(away), component=error.component, hint=hint)


def _routed(plan: Plan, scene: Scene, node: str) -> Plan:
    """Each operation gets the queue of the node that can carry it out."""

    def queue(operation: Operation) -> str:
        if operation.kind == "build":
            return builds_queue(node)
        if operation.kind == "commit":
            return ""
        return node_queue(scene.states[operation.provider_id].info.home or node)

    routed = tuple(op.model_copy(update={"queue": queue(op)}) for op in plan.operations)
    return plan.model_copy(update={"operations": routed})


def _batched(plan: Plan) -> Plan:
    """What can't be taken back stays alone: of that it must be known for sure whether it was begun."""
    alone = {each.operation for each in plan.irreversible_effects}
    return plan.model_copy(update={"batches": batches(plan.operations, alone)})


def _refuse_clashes(wanted: Sequence[Wanted], called_so: Sequence[Instance]) -> None:
    """`web-api` of `shop` and `api` of `shop-web` would be called the same."""
    holders = {(i.name, i.provider_id): i for i in called_so}
    for each in wanted:
        holder = holders.get((each.spec.name, each.provider_id))
        if holder and holder.app != each.spec.app:
            raise AlreadyExists(
                f"{each.spec.component} of {each.spec.app} would be called {each.spec.name}, as {holder.component} of"
                f" {holder.app} is already.",
                where=each.spec.component,
                component=each.spec.component,
                hint="Rename the component, or import the application under another name.",
            )


def _lasting(prepare: PrepareInput, operations: Sequence[Operation], scene: Scene) -> tuple[IrreversibleEffect, ...]:
    """What undoing would leave; or, when this is what undoes, what it leaves."""
    if prepare.compensation:
        return stranded(scene.actual, scene.unreachable)
    return lasting(operations, scene.actual, {c.name for c in scene.previous.components} if scene.previous else ())


def _check_size(plan: Plan) -> None:
    size = len(plan.model_dump_json())
    if size > _LARGEST_PLAN:
        raise PayloadTooLarge(
            f"The plan for {plan.app} is {size:,} bytes, more than a workflow can carry ({_LARGEST_PLAN:,}).",
            where=plan.app,
            hint=f"Deploy it in parts: iarnet deploy {plan.app} --component …",
        )
