"""Activity that corrects drift between the store and a provider.

Reconciliation takes no lock, and no change waits for it. Removals are fenced with the epoch that the application had
when the drift was detected. Once a newer change has reached the provider, the provider rejects the removal. Until
then the change does not rely on the resource, because it keeps only recorded instances
(`iarnet.apps.prepare.snapshot`).
"""

import asyncio
from collections.abc import Awaitable, Callable, Iterable
from dataclasses import dataclass
from itertools import groupby
from weakref import WeakValueDictionary

from temporalio import activity
from temporalio.client import Client
from temporalio.common import WorkflowIDConflictPolicy, WorkflowIDReusePolicy

from activities.heartbeat import auto_heartbeat
from activities.newer_instances import report_newer_app, select_newer_apps
from activities.options import SHARED_TASK_QUEUE
from iarnet.data.volumes.saved_files import FileSaver
from iarnet.errors import IarnetError, NotFound, StaleEpoch
from iarnet.models.access import ACTOR_MEMO_KEY, SYSTEM_ACTOR
from iarnet.models.app import App, AppEvent
from iarnet.models.change_lock import change_workflow_id
from iarnet.models.instance import Instance
from iarnet.models.model_binding import MODELS_APP
from iarnet.models.plan import ChangeCause
from iarnet.models.reconciliation import (
    DriftAction,
    DriftFinding,
    DriftOutcome,
    ManagedObject,
    ProviderDriftReport,
    ReconcilePassInput,
    ReconcileRequest,
)
from iarnet.models.sharing import is_borrowed
from iarnet.models.task import ACTIVE_STATES
from iarnet.models.volume import VolumeRecord
from iarnet.models.volume_helper import is_volume_helper
from iarnet.models.workflow_io import ChangeRequest
from iarnet.models.workload import TASK_APP, is_job_instance, is_task_app
from iarnet.planning.drift import CHANGING_STATUSES, StoreSnapshot, detect_drift
from iarnet.planning.unconfirmed_volumes import select_mounted_volumes, select_unconfirmed_volumes
from iarnet.providers.base import Provider, Providers
from iarnet.secrets.base import SecretStore, app_secret_prefix
from iarnet.store.base import Clock, Store
from iarnet.traffic.firewall.client_providers import serves_without_instances
from iarnet.traffic.gateway.base import Gateways

_MAX_PASSES = 3
_APP_CHANGED_REASON = "a change to the application started meanwhile"
_EVENT_TEMPLATES = {
    "remove": "removed {}",
    "adopt": "adopted {}",
    "admit": "routed traffic to {}",
    "forget": "deleted the record of {}",
    "close": "closed the listeners of {}",
    "heal": "started a healing deployment for {}",
    "stop": "started stopping the application because of {}",
}


async def start_reconciliation(client: Client, provider_id: str) -> None:
    """Start `Reconcile` for a provider that was attached or became reachable, unless it is running."""
    await client.start_workflow(
        "Reconcile",
        ReconcileRequest(provider_id=provider_id, max_passes=_MAX_PASSES),
        id=f"reconcile.{provider_id}",
        task_queue=SHARED_TASK_QUEUE,
        id_conflict_policy=WorkflowIDConflictPolicy.USE_EXISTING,
        id_reuse_policy=WorkflowIDReusePolicy.ALLOW_DUPLICATE,
        static_summary=f"reconcile {provider_id}",
        memo={ACTOR_MEMO_KEY: SYSTEM_ACTOR},
    )


@dataclass(frozen=True)
class _PassState:
    """The state of the provider and of the store in one reconciliation pass."""

    provider: Provider
    request: ReconcilePassInput
    stored: StoreSnapshot
    resources: dict[str, ManagedObject]
    foreign_apps: frozenset[str]


class ReconcileActivities:
    """Activities that reconcile providers with the store.

    Args:
        owner: The installation's owner label, which identifies managed resources.
        start_change: Starts a change; returns False if another one is running.
        is_open: Returns whether the workflow with the given ID is running.
        clean_up_tasks: Has the leftovers of tasks removed from the provider with the given ID.
    """

    def __init__(
        self,
        store: Store,
        providers: Providers,
        gateways: Gateways,
        secrets: SecretStore,
        owner: str,
        clock: Clock,
        *,
        start_change: Callable[[ChangeRequest], Awaitable[bool]],
        is_open: Callable[[str], Awaitable[bool]],
        clean_up_tasks: Callable[[str], None] = lambda provider_id: None,
        files: FileSaver | None = None,
    ) -> None:
        self._files = files
        self._store = store
        self._providers = providers
        self._gateways = gateways
        self._secrets = secrets
        self._owner = owner
        self._clock = clock
        self._start_change = start_change
        self._is_open = is_open
        self._clean_up_tasks = clean_up_tasks
        self._locks: WeakValueDictionary[str, asyncio.Lock] = WeakValueDictionary()

    @activity.defn
    async def reconcile_provider(self, request: ReconcilePassInput) -> ProviderDriftReport:
        """Run one reconciliation pass. Passes for the same provider are serialized.

        Raises:
            NotFound: The provider is not attached to this node.
            ProviderUnavailable: The provider is unreachable.
        """
        async with auto_heartbeat(), self._locks.setdefault(request.provider_id, asyncio.Lock()):
            state = await self._observe(request)
            if request.delete_volume:
                return ProviderDriftReport(provider_id=request.provider_id, findings=await self._delete_volume(state))
            if not request.dry_run:
                await self._confirm_volumes(state)
            # By claiming a volume, a peer could make any application's component move to it.
            if not request.dry_run and not state.provider.info.node_id:
                await self._record_volumes(state)
            findings = detect_drift(
                state.stored, list(state.resources.values()), remove_volumes=request.remove_volumes
            )
            findings = tuple(each for each in findings if each.app not in state.foreign_apps)
            done: list[DriftFinding] = []
            for _, group in groupby(findings, lambda finding: (finding.kind, finding.action)):
                done += await asyncio.gather(*(self._resolve(state, finding) for finding in group))
            return ProviderDriftReport(provider_id=request.provider_id, findings=tuple(done))

    async def _delete_volume(self, state: _PassState) -> tuple[DriftFinding, ...]:
        """Delete the requested volume, or only its record if the provider no longer has it."""
        app, _, key = state.request.delete_volume.partition("/")
        volumes = (each for each in state.resources.values() if each.kind == "volume" and not each.misnamed)
        id = next((each.id for each in volumes if (each.app, each.name) == (app, key)), "")
        action: DriftAction = "remove" if id else "forget"
        finding = DriftFinding(kind="volume", name=key, app=app, id=id, action=action, reason="requested by a user")
        if app in state.foreign_apps:
            return (finding.model_copy(update={"outcome": "left", "problem": "Another node controls it."}),)
        if not state.stored.is_settled(app):
            return (finding.model_copy(update={"outcome": "left", "problem": _APP_CHANGED_REASON}),)
        return (await self._resolve(state, finding),)

    async def _confirm_volumes(self, state: _PassState) -> None:
        """Confirm the restored locations of the volumes that the provider's instances still mount."""
        records = select_unconfirmed_volumes(await self._store.volumes.list())
        instances = (each.instance for each in state.resources.values() if each.instance and not each.misnamed)
        if mounted := select_mounted_volumes(records, instances):
            await self._store.volumes.confirm(mounted)

    async def _record_volumes(self, state: _PassState) -> None:
        """Record the provider's volumes that no instance has reported, such as those from an earlier version."""
        known = {(record.app, record.key) for record in await self._store.volumes.list()}
        unknown = [
            VolumeRecord(app=each.app, key=each.name, provider_id=state.request.provider_id)
            for each in state.resources.values()
            if each.kind == "volume" and not each.misnamed and (each.app, each.name) not in known
        ]
        if settled := [record for record in unknown if state.stored.is_settled(record.app)]:
            await self._store.volumes.record(settled)

    async def _observe(self, request: ReconcilePassInput) -> _PassState:
        """Read the provider, then the store.

        Instances are recorded before creation, so one without a record is an orphan, unless another node controls it.
        """
        provider = self._providers.get(request.provider_id)
        before = await self._apps()
        resources = await provider.list_managed_objects(self._owner)
        if not request.dry_run and any(is_task_app(each.app) for each in resources):
            self._clean_up_tasks(request.provider_id)
        stored = await self._read_store(request.provider_id, before)
        # Read last: an application's entry is stored before its records are deleted.
        adopted = [entry for entry in await self._store.controls.list() if entry.claim.is_adopted]
        if origin_id := provider.info.adopted_origin_id:
            own = {e.claim.app for e in adopted if e.is_adopted_here and e.claim.origin_id == origin_id}
            foreign = frozenset({*(each.app for each in resources), *stored.apps_here} - own)
        else:
            foreign = frozenset(entry.claim.app for entry in adopted if entry.is_origin)
        foreign |= {TASK_APP, MODELS_APP}
        if request.actor == SYSTEM_ACTOR:  # only a user may discard what a restored store does not know
            own_instances = (each.instance for each in resources if each.instance and each.app not in foreign)
            foreign |= (newer := await select_newer_apps(self._store, own_instances))
            for app in sorted(newer & stored.apps.keys()):
                await report_newer_app(self._store, app, self._clock)
        return _PassState(provider, request, stored, {b.id: b for b in resources if b.app not in foreign}, foreign)

    async def _read_store(self, provider_id: str, before: dict[str, App]) -> StoreSnapshot:
        store = self._store
        rows = await store.instances.list()
        states = await store.providers.list_states()
        leases = await store.ledger.list_leases(provider_id=provider_id)
        ports = await store.ledger.list_ports(provider_id)
        services = [s for s in await store.traffic.list_services(provider_id=provider_id) if s.app != MODELS_APP]
        endpoints = [e for e in await store.traffic.list_endpoints(provider_id=provider_id) if e.app != MODELS_APP]
        ended = [row for row in rows if row.provider_id == provider_id and row.state == "exited"]
        job_instances = {t.attempts[-1].instance for t in await store.tasks.list_tasks(ACTIVE_STATES) if t.job}
        apps = await self._apps()
        secrets = await self._apps_with_orphaned_secrets(apps)
        return StoreSnapshot(
            provider_id=provider_id,
            before=before,
            apps=apps,
            abandoned=[name for name, app in apps.items() if await self._is_abandoned(app)],
            rows=rows,
            jobs={row.name for row in ended if await self._is_expected_to_exit(row)},
            leases=[lease for lease in leases if not is_borrowed(lease.app)],
            ports={host_port: app for host_port, (app, _) in ports.items() if not is_borrowed(app)},
            services=services,
            endpoints=endpoints,
            active=[state.info.id for state in states if state.status == "active"],
            providers={s.info.id for s in states} | {r.id for r in await store.providers.list_registrations()},
            published=await self._list_published_apps(provider_id, {service.app for service in services}),
            secrets=secrets,
            apps_with_volumes=await self._apps_with_volumes() if secrets else (),
            helpers={helper.name for helper in await store.volume_helpers.list_helpers()} | job_instances,
            staged={
                (r.app, c.name) for r in await store.rollouts.list_rollouts(only_open=True) for c in r.components
            },
        )

    async def _list_published_apps(self, provider_id: str, apps: Iterable[str]) -> set[str]:
        return {app for app in apps if await serves_without_instances(self._store, app, provider_id)}

    async def _apps(self) -> dict[str, App]:
        return {app.name: app for app in await self._store.apps.list()}

    async def _is_abandoned(self, app: App) -> bool:
        return app.status in CHANGING_STATUSES and not await self._is_open(change_workflow_id(app.name))

    async def _is_expected_to_exit(self, instance: Instance) -> bool:
        spec = await self._store.instances.get_spec(instance.name)
        return spec is not None and (spec.kind == "job" or spec.is_completed_by(instance))

    async def _apps_with_orphaned_secrets(self, apps: dict[str, App]) -> list[str]:
        """Return the deleted applications whose generated secrets still exist."""
        with_secrets = {name.split("/")[1] for name in await self._secrets.names("apps") if "/" in name}
        return [app for app in sorted(with_secrets - apps.keys()) if await self._store.deployments.list(app, limit=1)]

    async def _apps_with_volumes(self) -> set[str] | None:
        """Return the applications that have volumes, or None unless every provider is reachable."""
        local = self._providers.all()
        states = await self._store.providers.list_states()
        if {state.info.id for state in states if not state.is_advertised} - {p.info.id for p in local}:
            return None
        try:
            found = [await provider.list_managed_objects(self._owner) for provider in local]
        except IarnetError:
            return None
        return {b.app for resources in found for b in resources if b.kind == "volume"}

    async def _resolve(self, state: _PassState, finding: DriftFinding) -> DriftFinding:
        """Apply a finding's action and record the outcome. A failure does not affect other findings."""
        if state.request.dry_run or finding.action in ("keep", "wait"):
            return finding
        try:
            outcome, problem = await self._apply_action(state, finding)
        except StaleEpoch as error:
            outcome, problem = "left", error.message
        except IarnetError as error:
            outcome, problem = "failed", error.message
        finding = finding.model_copy(update={"outcome": outcome, "problem": problem})
        activity.logger.info("%s %s: %s (%s)", finding.action, finding.name, outcome, problem or finding.reason)
        if outcome == "done" and finding.app:
            await self._add_event(state, finding)
        return finding

    async def _apply_action(self, state: _PassState, finding: DriftFinding) -> tuple[DriftOutcome, str]:
        if finding.app and not await self._is_app_unchanged(state.stored, finding.app):
            return "left", _APP_CHANGED_REASON
        match finding.action:
            case "remove":
                resource = state.resources[finding.id]
                await self._remove(state, resource)
                if resource.kind == "volume" and not resource.misnamed:
                    await self._store.volumes.delete(resource.app, state.request.provider_id, [resource.name])
            case "adopt" | "admit":
                return await self._adopt(state, finding)
            case "forget":
                await self._delete_record(state, finding)
            case "close":
                await self._gateways.get(state.request.provider_id).serve(finding.app, state.request.provider_id, ())
                # Also update the store directly, in case the provider no longer has a gateway to do so.
                await self._store.traffic.set_services(finding.app, state.request.provider_id, ())
            case _:
                return await self._request_change(state, finding)
        return "done", ""

    async def _remove(self, state: _PassState, resource: ManagedObject) -> None:
        """Remove a resource. An instance may have served until its provider was lost, so its files are saved."""
        epoch = await self._fencing_epoch(state, resource.app)
        is_replica = not (resource.misnamed or is_volume_helper(resource.name) or is_job_instance(resource.name))
        instance = resource.instance if is_replica and resource.app in state.stored.apps else None
        if not (self._files and instance and (await self._files.save(instance, epoch)).is_kept):
            await state.provider.remove_managed_object(resource, epoch)

    async def _is_app_unchanged(self, stored: StoreSnapshot, name: str) -> bool:
        earlier = stored.apps.get(name)
        try:
            current = await self._store.apps.get(name)
        except NotFound:
            return earlier is None
        return earlier is not None and (current.epoch, current.status) == (earlier.epoch, earlier.status)

    async def _fencing_epoch(self, state: _PassState, name: str) -> int:
        """Return the application's latest epoch. One recreated under the same name starts at a higher epoch."""
        if name in state.stored.apps:
            return state.stored.apps[name].epoch
        labels = [b.instance.epoch for b in state.resources.values() if b.app == name and b.instance]
        return max([*labels, *(d.epoch for d in await self._store.deployments.list(name, limit=1))], default=0)

    async def _adopt(self, state: _PassState, finding: DriftFinding) -> tuple[DriftOutcome, str]:
        instance = await state.provider.inspect(finding.name)
        spec = await self._store.instances.get_spec(finding.name)
        if instance is None or spec is None:
            return "left", "instance no longer exists"
        await self._store.instances.record(instance)
        if finding.action == "admit":
            if spec.health and not (probed := await state.provider.probe(instance.name, spec.health)).ready:
                return "left", f"instance is not ready: {probed.detail}"
            await self._gateways.get(state.request.provider_id).admit_endpoint(instance)
        return "done", ""

    async def _delete_record(self, state: _PassState, finding: DriftFinding) -> None:
        provider_id = state.request.provider_id
        match finding.kind:
            case "instance":
                leases = [lease.id for lease in state.stored.leases if lease.instance == finding.name]
                await self._store.instances.delete(finding.name, provider_id)
                await self._store.ledger.release(leases)
            case "endpoint":
                await self._gateways.get(provider_id).drain_endpoint(finding.name, 0.0)
                await self._store.traffic.delete_endpoint(finding.name, provider_id)
            case "volume":
                await self._store.volumes.delete(finding.app, provider_id, [finding.name])
            case "lease":
                await self._store.ledger.release([finding.name])
            case "port":
                await self._store.ledger.release_ports(finding.app)
            case "secret":
                await self._secrets.delete(app_secret_prefix(finding.app))

    async def _request_change(self, state: _PassState, finding: DriftFinding) -> tuple[DriftOutcome, str]:
        """Start a change for the finding, which takes the application's lock.

        While passes remain, recorded instances are left to the health watch, which has been notified of them.
        """
        app, heals = finding.app, finding.action == "heal"
        if (
            heals
            and finding.name in state.stored.local_rows
            and state.request.max_passes > 1
            and await self._is_open(f"watch.{app}")
        ):
            return "left", "deferred to the health watch"
        cause: ChangeCause = "recover" if finding.kind == "application" else "heal" if heals else "stop"
        if not await self._start_change(ChangeRequest(app=app, cause=cause, fetch=False)):
            return "left", "a change is in progress"
        return "done", ""

    async def _add_event(self, state: _PassState, finding: DriftFinding) -> None:
        action = _EVENT_TEMPLATES[finding.action].format(f"{finding.kind} {finding.name}")
        await self._store.events.add(
            AppEvent(
                time=self._clock(),
                app=finding.app,
                instance=finding.name if finding.kind == "instance" else "",
                kind=f"reconcile.{finding.action}",
                actor=state.request.actor,
                message=f"{action} on {state.request.provider_id}: {finding.reason}",
            )
        )


def has_deferred_drift_findings(findings: Iterable[DriftFinding]) -> bool:
    """Return whether any finding was deferred to a change or a health watch and needs another pass."""
    return any(finding.action == "wait" or finding.outcome == "left" for finding in findings)
