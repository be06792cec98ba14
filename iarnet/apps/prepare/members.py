"""The members of a replicated resource in a change: their components and volumes, and which of them run."""

from collections.abc import Sequence
from dataclasses import dataclass

from iarnet.apps.prepare.snapshot import AppStateSnapshot
from iarnet.data.resources.replication import list_member_instances, read_replication_status
from iarnet.errors import ConfirmationRequired, Conflict, VolumeUnavailable
from iarnet.models.activity_io import PrepareChangeInput
from iarnet.models.app import App, Revision
from iarnet.models.component import Component, QuorumMember
from iarnet.models.instance import Instance
from iarnet.models.members import MemberLayout
from iarnet.models.plan import WARNING_PREFIX
from iarnet.models.replication import MemberStatus, ReplicationStatus
from iarnet.models.resource_type import RESOURCE_COMPONENT
from iarnet.models.volume import build_volume_key
from iarnet.planning.data_location import find_data_locations
from iarnet.planning.failover import find_waiting_components, has_successor
from iarnet.planning.member_order import Membership
from iarnet.planning.members import assign_member_volumes, expand_members, list_fellow_members, list_volume_keys
from iarnet.providers.base import Providers
from iarnet.store.base import Store

_AUTOMATIC_CAUSES = ("heal", "recover", "migrate")
_SEARCHED_DEPLOYMENTS = 200


@dataclass(frozen=True)
class MemberResolver:
    """Turns the server of a resource into members and back, so that each gets the right volume."""

    store: Store
    providers: Providers

    async def resolve(
        self, app: App, server: Component, layout: MemberLayout | None, previous: Revision | None
    ) -> tuple[Component, ...]:
        """Return the components of a resource. `previous` is the revision that ran, or else was attempted, last.

        Raises:
            VolumeUnavailable: A single server is to take over, and no member's data can be reached.
            Conflict: The data of a deleted resource is reused with another number of members.
        """
        existing = {each.key for each in await self.store.volumes.list(app.name)}
        before = (
            list_volume_keys(previous.components) if previous else await self._find_retained(app, layout, existing)
        )
        if layout is None and previous and previous.members:
            before = {server.name: before[await self._select_successor(app, previous)]}
        elif layout is None and (previous or not before):
            return (server,)
        elif layout and not before:  # it is new, or the plans of the deleted resource have expired
            own = list_volume_keys([server])
            before, existing = {} if existing.isdisjoint(own[server.name].values()) else own, set()
        if layout and server.name in before:
            before = {layout.names[0]: before[server.name]}
        components = expand_members(app.name, server, layout) if layout else (server,)
        taken = existing | {key for keys in before.values() for key in keys.values()}
        return assign_member_volumes(components, before, taken, app.epoch)

    async def renew_volumes(self, revision: Revision, epoch: int) -> Revision:
        """Rename the volumes of the lost members that a forced change replaces, if outdated copies are in reach."""
        records, active = await self.store.volumes.list(revision.app), await self._list_active()
        instances = await self.store.instances.list(app=revision.app)
        lost = {each.component for each in find_waiting_components(revision, instances, records, active)}
        reachable = {each.key for each in records if each.provider_id in active}
        keys = list_volume_keys(revision.components)
        kept = {name: own for name, own in keys.items() if name not in lost or reachable.isdisjoint(own.values())}
        components = assign_member_volumes(revision.components, kept, {each.key for each in records}, epoch)
        return revision.model_copy(update={"components": components})

    async def _find_retained(
        self, app: App, layout: MemberLayout | None, existing: set[str]
    ) -> dict[str, dict[str, str]]:
        """Return the volumes that a deleted resource of this name used last. Its plans outlive it."""
        found: dict[str, dict[str, str]] = {}
        count = 0
        deployments = await self.store.deployments.list(app.name, limit=_SEARCHED_DEPLOYMENTS) if existing else ()
        for deployment in (each for each in deployments if each.status == "succeeded"):
            if (plan := await self.store.deployments.get_plan(deployment.id)) is None or not plan.revision:
                continue
            specs = [op.spec for op in plan.operations if op.kind == "deploy" and op.spec]
            for spec in specs:
                found.setdefault(spec.component, {v.name: build_volume_key(spec.component, v) for v in spec.volumes})
                count = count or len(list_fellow_members(spec)) or 1
        if count > 1 and count != (layout.count if layout else 1):
            raise Conflict(
                f"The data of {app.name} is that of {count} members, and only they can tell whose is current.",
                where="settings.replicas",
                hint=f"Run `iarnet resources set {app.name} --replicas {count}` first.",
            )
        used = (name for name in found if (name == RESOURCE_COMPONENT) == (count == 1))
        return {name: found[name] for name in used if not existing.isdisjoint(found[name].values())}

    async def _select_successor(self, app: App, previous: Revision) -> str:
        """Return the member with the most data: the primary, or else the best of those in reach."""
        members, instances = previous.members, await self.store.instances.list(app=app.name)
        # An earlier attempt has chosen, and clients may have written since.
        mounted = {key for each in instances if each.component == RESOURCE_COMPONENT for key in each.volumes}
        keys = list_volume_keys(members)
        chosen = next((name for name, own in keys.items() if not mounted.isdisjoint(own.values())), None)
        if chosen or not app.revision:
            return chosen or members[0].name
        records, active = await self.store.volumes.list(app.name), await self._list_active()
        status = await _read_status(self.store, self.providers, previous.app, members[0].quorum)
        reported = {each.name: each for each in status.members}
        candidates = [
            reported.get(member.name) or MemberStatus(name=member.name)
            for member in members
            for record in find_data_locations(member, records, instances, active).values()
            if record.provider_id in active
        ]
        if not (complete := [each for each in candidates if each.state != "cloning"]):
            raise VolumeUnavailable(
                f"No member of {app.name} with a complete copy of the data can be reached.",
                where=app.name,
                hint=f"Restore a member's machine, or a backup; see `iarnet backups ls {app.name}`.",
            )
        return max(complete, key=_rate_copy).name

    async def _list_active(self) -> set[str]:
        return {state.info.id for state in await self.store.providers.list_states() if state.status == "active"}


@dataclass(frozen=True)
class MembershipPlanner:
    """Finds out which members a change has to keep serving, and refuses one that could lose commits."""

    store: Store
    providers: Providers

    async def plan(
        self, prepare: PrepareChangeInput, revision: Revision, snapshot: AppStateSnapshot
    ) -> Membership | None:
        """Return the membership, or None if the change involves no member.

        Raises:
            ConfirmationRequired: Members are to be removed, and the cluster cannot show that the rest is current.
            VolumeUnavailable: Lost members are to be replaced, and there is no primary to copy.
            Conflict: A single server has taken over from the members that are to run.
        """
        previous, desired = snapshot.previous, tuple(each.name for each in revision.members)
        live = await self._list_live_members(revision, snapshot)
        former = previous.members if previous else ()
        commands = next((c.quorum for _, r in live for c in r.members), None)
        if not (commands := commands or next((c.quorum for c in (*revision.members, *former)), None)):
            return None
        app, request, last_epoch = revision.app, prepare.request, snapshot.last_successful_epoch
        servers = [each for each in snapshot.actual if each.component == RESOURCE_COMPONENT]
        has_taken_over = bool(former) and any(i.epoch > last_epoch and i.name in snapshot.admitted for i in servers)
        if desired and has_taken_over:
            hint = f"Complete that change with `iarnet resources set {app} --replicas 1`."
            raise Conflict(f"A single server has taken over from the members of {app}.", where=app, hint=hint)
        running = {i.component: i for i, _ in live if previous and i.state == "running"}
        is_reverting = prepare.compensation or request.cause == "recover"
        shrinks = len(desired) < len(former) and not has_taken_over
        replaces = bool(request.force and desired and former and snapshot.list_waiting(revision, snapshot.active))
        notes: tuple[str, ...] = ()
        successor = _find_successor(revision, [each for _, each in live], previous)
        if shrinks or (replaces and not prepare.compensation) or (running and (is_reverting or not desired)):
            status = await _read_status(self.store, self.providers, app, commands)
            if not status.accepts_writes and is_reverting:  # there is no service to preserve
                running = {name: each for name, each in running.items() if each.epoch <= last_epoch}
            elif not status.accepts_writes:
                notes, running = (_confirm_recovery(prepare, status, successor, replaces=replaces),), {}
            elif not desired and successor not in running:
                hint = f"Check its members with `iarnet status {app}`, and run `iarnet resources set {app}`."
                raise Conflict(f"{successor} does not run, so its data is not current.", where=app, hint=hint)
        if shrinks:
            notes += (f"the volumes of the removed members are kept; `iarnet volumes ls {app}` lists them",)
        is_automatic = request.cause in _AUTOMATIC_CAUSES and not prepare.pins
        names = [{each.name for each in own.members} for i, own in live if i.component in running]
        return Membership(
            commands=commands,
            desired=desired,
            running=running,
            known=frozenset(set.intersection(*names) if names else ()),
            predecessors=frozenset(i.name for i in (servers if desired else [i for i, _ in live])),
            successor=successor,
            awaits_cluster=not live if prepare.compensation else not is_automatic,
            notes=notes,
        )

    async def _list_live_members(
        self, revision: Revision, snapshot: AppStateSnapshot
    ) -> list[tuple[Instance, Revision]]:
        """Return the reachable instances that belong to the cluster, each with the revision that it follows."""
        found = []
        for instance in snapshot.actual if revision.get_component(RESOURCE_COMPONENT) else ():
            own = snapshot.previous
            if instance.component != RESOURCE_COMPONENT and instance.epoch > snapshot.last_successful_epoch:
                own = await self.store.revisions.get(revision.app, instance.revision) or own
            component = own.get_component(instance.component) if own else None
            is_current = instance.provider_id in snapshot.active and not has_successor(instance, snapshot.actual)
            if own and component and component.quorum and is_current:
                found.append((instance, own))
        return found


async def _read_status(
    store: Store, providers: Providers, app: str, commands: QuorumMember | None
) -> ReplicationStatus:
    assert commands, "only members are asked"
    return await read_replication_status(providers, await list_member_instances(store, app), commands)


def _rate_copy(member: MemberStatus) -> tuple[int, ...]:
    has_data = member.state in ("running", "starting")
    is_primary, lag_bytes = member.role == "primary", member.lag_bytes or 0
    return has_data, member.timeline or 0, is_primary, member.is_synchronous, member.is_current, -lag_bytes


def _find_successor(revision: Revision, running: Sequence[Revision], previous: Revision | None) -> str:
    """Return the member whose volumes the single server of a revision mounts, or ""."""
    keys = list_volume_keys(revision.components).get(RESOURCE_COMPONENT)
    members = (member for each in (*running, previous) if each for member in each.members)
    return next((member.name for member in members if list_volume_keys([member]).get(member.name) == keys), "")


def _confirm_recovery(
    prepare: PrepareChangeInput, status: ReplicationStatus, successor: str, *, replaces: bool
) -> str:
    """Return the warning about a single server that takes over without a primary, if the request confirms that."""
    app, problem = prepare.request.app, f"{prepare.request.app} accepts no writes. {status.reason}".strip()
    recovery = (
        f"If a majority is lost for good, run `iarnet resources set {app} --replicas 1 --force`, which continues "
        "from a surviving member and may lose the latest commits."
    )
    if replaces:
        message = f"Lost members cannot be replaced, because {problem}"
        raise VolumeUnavailable(message, where=app, hint=f"Restore their machines. {recovery}")
    if not (successor and prepare.request.force):
        raise ConfirmationRequired(
            f"Members cannot be removed safely, because {problem}",
            where="force",
            hint=f"Start it, or restore the machines of its members. {recovery}",
        )
    return (
        f"{WARNING_PREFIX}{app} continues from the data of {successor}, which may lack the latest commits, because "
        "no majority could confirm that it is current"
    )
