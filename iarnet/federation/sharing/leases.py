"""The life cycle of the leases that this node grants to other members (decision 0106).

A lease is stored, and its workflow started, before anything is created for it. The workflow calls `check`, which is
the only code that cleans up, so an interrupted cleanup is always resumed.
"""

import asyncio
from collections import Counter
from collections.abc import AsyncIterator, Awaitable, Callable, Mapping, Sequence
from contextlib import asynccontextmanager, suppress
from datetime import datetime, timedelta
from math import inf
from weakref import WeakValueDictionary

from iarnet.errors import Conflict, IarnetError, InsufficientCapacity, NotFound, ProviderRefused, StoreUnavailable
from iarnet.federation.sharing.accounting import PeerAccounting, sum_resources
from iarnet.federation.sharing.partitions import EVICTION_EPOCH, Partition, Partitions
from iarnet.federation.sharing.preemption import PeerPreemption
from iarnet.federation.sharing.secrets import lease_secret_prefix
from iarnet.federation.sharing.tasks import free_exited_task
from iarnet.models.access import SYSTEM_ACTOR
from iarnet.models.app import AppEvent
from iarnet.models.control import ControlClaim
from iarnet.models.firewall import EgressPolicy
from iarnet.models.instance import Instance
from iarnet.models.lease import Lease
from iarnet.models.network import Member
from iarnet.models.preemption import Preemption
from iarnet.models.resources import Resources
from iarnet.models.sharing import (
    RESERVATION_S,
    TASK_SILENCE_S,
    PeerLease,
    PeerLeaseState,
    PeerLeaseStatus,
    Scope,
    SharingPolicy,
    SupervisedInstance,
)
from iarnet.models.workload import TASK_APP, is_task_app
from iarnet.runtime.local_health import get_slowdown, loop_time
from iarnet.secrets.base import SecretStore
from iarnet.store.base import Clock, Store

LeaseHook = Callable[[PeerLease], Awaitable[None]]

_MAX_RENEWAL_INTERVAL_S = 60.0
_RESTART_GRACE_S = 300.0
_IMAGE_RETENTION_S = 3600.0
_REVIEW_INTERVAL = timedelta(days=1)
_IDLE_WAIT_S = 30.0
_EVICTION_WAIT_S = 25.0
_VOLUME_LISTING_TIMEOUT_S = 5.0


class LeaseService:
    """Grants, renews and ends leases.

    Args:
        notify: Makes a lease's workflow call `check` soon, and starts the workflow if necessary.
        on_release: Called when a borrower has freed resources.

    Attributes:
        cleanup_hooks: Idempotent functions that remove what else was created for a lease, such as listeners. They run
            before its instances or its network are removed, and again if the cleanup is repeated.
        restart_problems: Why exited instances are not restarted without their controller, by lease ID and name.
    """

    def __init__(
        self,
        store: Store,
        secrets: SecretStore,
        partitions: Partitions,
        policy: SharingPolicy,
        clock: Clock,
        notify: LeaseHook,
        on_release: Callable[[], None] = lambda: None,
    ) -> None:
        self.policy = policy
        self.partitions = partitions
        self.accounting = PeerAccounting(store, policy, clock, on_release)
        self.preemption = PeerPreemption(store, self.accounting, partitions, policy, clock)
        self.cleanup_hooks: list[LeaseHook] = []
        self.restart_problems: dict[str, dict[str, str]] = {}
        self._store = store
        self._secrets = secrets
        self._clock = clock
        self._notify = notify
        self._started_at = clock()
        self._locks: WeakValueDictionary[str, asyncio.Lock] = WeakValueDictionary()
        self._operations: Counter[str] = Counter()
        self._operation_ended = asyncio.Event()
        self._watched: set[str] = set()
        self._contacts: dict[tuple[Scope, str], datetime] = {}
        self._heard_at: dict[tuple[Scope, str], float] = {}
        self._stored_contacts: dict[tuple[Scope, str], datetime] = {}
        self._cleaned_up = asyncio.Condition()

    async def renew(self, scope: Scope, controller_id: str) -> None:
        """Note contact from a scope's controller. It is stored at most once a minute, and no workflow is involved."""
        key = (scope, controller_id)
        now = self._contacts[key] = self._clock()
        self._heard_at[key] = loop_time()
        interval = timedelta(seconds=min(_MAX_RENEWAL_INTERVAL_S, (self.policy.abandon_after_s or inf) / 10))
        if key not in self._stored_contacts or abs(now - self._stored_contacts[key]) >= interval:
            self._stored_contacts[key] = now
            with suppress(StoreUnavailable):  # the next renewal is stored instead
                await self._store.peer_leases.renew(scope, now, controller_id)

    def measure_silence_s(self, lease: PeerLease) -> float:
        """Return the seconds since a lease's controller last called, or else since this was first asked."""
        return loop_time() - self._heard_at.setdefault((lease.scope, lease.controller_id), loop_time())

    @asynccontextmanager
    async def hold(
        self, scope: Scope, controller: Member, app: str, origin_name: str = ""
    ) -> AsyncIterator[PeerLease]:
        """Open an application's lease if necessary, and delay its cleanup until the block has ended.

        `origin_name` is needed only if the controller is not the origin.

        Raises:
            ProviderRefused: The application was evicted.
            InsufficientCapacity: The peer runs too many applications.
        """
        id = scope.derive_lease_id(app)
        # Checked before the lock as well, which is held for as long as the instances take to stop.
        self._require_not_evicted(await self._store.peer_leases.find(id))
        async with self._lock(id):
            lease = await self._store.peer_leases.find(id)
            self._require_not_evicted(lease)
            if lease is None or not lease.is_open:
                lease = await self._open(scope, controller, app, origin_name or controller.name)
            if id not in self._watched:
                await self._notify(lease)
                self._watched.add(id)
            self._operations[id] += 1
        try:
            yield lease
        finally:
            self._operations -= Counter([id])
            self._operation_ended.set()

    async def preview(self, scope: Scope, controller: Member, app: str) -> PeerLease:
        """Return the lease that `hold` would yield, or raise what it would, without opening one."""
        lease = await self._store.peer_leases.find(scope.derive_lease_id(app))
        self._require_not_evicted(lease)
        return lease if lease and lease.is_open else await self._build_lease(scope, controller, app, controller.name)

    async def free_exited_task(self, scope: Scope, name: str) -> None:
        """Release the CPU, memory and GPUs of a borrower's task if it has exited."""
        if lease := await self._store.peer_leases.find(scope.derive_lease_id(TASK_APP)):
            await free_exited_task(self.accounting, self.partitions.get(scope), lease, name)

    async def find_preemption(self, scope: Scope, instance: Instance) -> Preemption | None:
        """Return the preemption for which an exited task was stopped; None if it had ended before."""
        lease = await self._store.peer_leases.find(scope.derive_lease_id(TASK_APP))
        entry = await self.accounting.find_entry(lease, instance.name) if lease else None
        if not (entry and entry.preemption):
            return None
        return None if instance.finished_at and instance.finished_at < entry.preemption.time else entry.preemption

    async def find(self, lease_id: str) -> PeerLease | None:
        """Return a lease, or None."""
        return await self._store.peer_leases.find(lease_id)

    async def activate(self, lease_id: str, epoch: int, supervised: Mapping[str, SupervisedInstance] = {}) -> None:
        """Record that an instance of a lease exists, or a listener that another application uses."""
        async with self._lock(lease_id):
            lease = await self._store.peer_leases.find(lease_id)
            if lease and lease.is_open and (lease.state == "reserved" or lease.epoch < epoch or supervised):
                merged = {**lease.supervised, **supervised}
                await self._save(lease, state="active", epoch=max(epoch, lease.epoch), supervised=merged)

    async def record_stop(self, scope: Scope, name: str, *, is_stopped: bool = True) -> None:
        """Record that an instance must stay stopped or, without `is_stopped`, that it should run again."""
        await self._change_supervised(scope, name, lambda each: each.model_copy(update={"is_stopped": is_stopped}))

    async def record_removal(self, scope: Scope, name: str) -> None:
        """Stop supervising an instance. An engine that loses power may bring a removed container back."""
        await self._change_supervised(scope, name, lambda _: None)

    async def record_egress(self, lease_id: str, policy: EgressPolicy | None) -> None:
        """Record the egress policy of a lease's network."""
        async with self._lock(lease_id):
            if (lease := await self._store.peer_leases.find(lease_id)) and lease.is_open and lease.egress != policy:
                await self._save(lease, egress=policy)

    async def release_if_unused(self, lease_id: str) -> None:
        """End a lease whose controller has removed its network, unless it still has instances."""
        async with self._lock(lease_id):
            lease = await self._store.peer_leases.find(lease_id)
            if lease is None or self._operations[lease_id]:
                return
            if lease.is_open:
                partition = self.partitions.get(lease.scope)
                if await partition.provider.list_instances(partition.owner, lease.app):
                    return
                if is_task_app(lease.app) and await self.accounting.list_entries(lease):
                    # The next task has a reservation. If it never arrives, the lease expires.
                    await self._save(lease, state="reserved")
                else:
                    await self._end(lease, "released", "was removed by its controller")
        await self._notify(lease)

    def schedule_image_cleanup(self, scope: Scope) -> None:
        """Remove a scope's images in an hour, unless it has a lease by then. Images arrive before their lease."""
        partition = self.partitions.get(scope)

        async def remove_images() -> None:
            await asyncio.sleep(min(_IMAGE_RETENTION_S, self.policy.abandon_after_s or inf))
            with suppress(IarnetError):  # the end of the scope's next lease removes them instead
                if not any(each.is_open for each in await self.list_scope(scope)):
                    await partition.provider.remove_images()

        if partition.image_cleanup:
            partition.image_cleanup.cancel()
        partition.image_cleanup = asyncio.create_task(remove_images())

    async def list_scope(self, scope: Scope) -> list[PeerLease]:
        """Return the leases in a scope, open or not."""
        return await self._store.peer_leases.list(scope.origin_id, scope.provider_id)

    async def list_app_leases(self, origin_id: str, app: str) -> list[PeerLease]:
        """Return an application's leases on all providers, open or not."""
        return [lease for lease in await self._store.peer_leases.list(origin_id) if lease.app == app]

    async def is_app_idle(self, origin_id: str, app: str) -> bool:
        """Return whether nothing is being created for an application on any provider."""
        return not any(self._operations[lease.id] for lease in await self.list_app_leases(origin_id, app))

    async def transfer(self, claim: ControlClaim) -> None:
        """Give an application's open leases to its adopter, or end them if the adopter has deleted it."""
        for found in await self.list_app_leases(*claim.key):
            if not found.is_open or (found.controller_id == claim.controller_id and not claim.is_deleted):
                continue
            async with self._lock(found.id):
                lease = await self._store.peer_leases.find(found.id)
                if lease and lease.is_open and claim.is_deleted:
                    await self._end(lease, "released", "was deleted by its controller")
                elif lease and lease.is_open:
                    await self._save(lease, controller_id=claim.controller_id, renewed_at=self._clock())
                    await self.add_event(lease, "adopted", f"was adopted by node {claim.controller_name}")
            if claim.is_deleted:
                await self._notify(found)

    async def convert(
        self,
        scope: Scope,
        claim: ControlClaim,
        entries: Sequence[Lease],
        *,
        supervised: Mapping[str, SupervisedInstance],
        egress: EgressPolicy | None,
    ) -> PeerLease:
        """Lease one of this node's own applications, whose ledger has `entries`, to its adopter. Idempotent."""
        now = self._clock()
        lease = PeerLease(
            id=scope.derive_lease_id(claim.app),
            scope=scope,
            app=claim.app,
            origin_name=claim.origin_name,
            controller_id=claim.controller_id,
            state="active",
            created_at=now,
            renewed_at=now,
            supervised=dict(supervised),
            egress=egress,
        )
        async with self._lock(lease.id):
            await self.accounting.copy_entries(lease, entries)
            await self._store.peer_leases.save(lease)
        await self._notify(lease)
        return lease

    async def check(self, lease_id: str) -> datetime | None:
        """End a lease that is overdue, and clean up one that has ended. Idempotent.

        Returns:
            When to check again, or None if nothing is left to do.

        Raises:
            IarnetError: The provider or the store is unavailable.
        """
        await self._wait_until_idle(lease_id)
        async with self._lock(lease_id):
            lease = await self._store.peer_leases.find(lease_id)
            if lease is None:
                return None
            if self._operations[lease_id]:
                if lease.state == "evicted":  # the borrower decides how long the commands in its image run
                    await self.partitions.get(lease.scope).provider.interrupt(lease.app, EVICTION_EPOCH)
                return self._clock()
            if await self._is_provider_removed(lease):
                for hook in self.cleanup_hooks:
                    await hook(lease)
                await self._forget(lease)
                return None
            partition = self.partitions.get(lease.scope)
            if lease.is_open:
                lease = await self._settle(lease, partition)
                if (deadline := self._get_deadline(lease)) is None:
                    return self._clock() + _REVIEW_INTERVAL
                if self._clock() < deadline:
                    return deadline
                if lease.state == "reserved" and (held := await self.accounting.list_allocations(lease)):
                    # The borrower may release them earlier, which is not signaled.
                    soon = self._clock() + timedelta(seconds=RESERVATION_S)
                    return min(soon, max(each.expires_at or soon for each in held))
                if kept_until := await self._keep_task_results(lease, partition):
                    return kept_until
                silence = f"had no contact from its controller since {self._get_contact(lease):%Y-%m-%d %H:%M:%S} UTC"
                lease = await self._end(lease, "abandoned" if lease.state == "active" else "expired", silence)
            await self._clean_up(lease, partition)
            return None

    async def recover(self) -> None:
        """Have each lease checked, because the previous process may have died in the middle of an operation."""
        for lease in await self.list_leases():
            if not lease.is_cleaned_up:
                await self._notify(lease)

    async def measure_usage(self, provider_id: str) -> Resources:
        """Measure the CPU and memory that borrowers use on a provider, and free those of their exited tasks."""
        total = Resources()
        leases = await self._store.peer_leases.list(provider_id=provider_id)
        if any(is_task_app(each.app) for each in leases):  # a stop may have failed, or this node has restarted
            await self.preemption.stop_victims()
        # The instances of a local scope have this node's own label, so they are measured with its own.
        for scope in {x.scope for x in leases if x.is_open and not x.scope.is_local}:
            partition = self.partitions.get(scope)
            running = {sample.instance for sample in await partition.sample_usage()}
            total += partition.usage
            for lease in (x for x in leases if x.scope == scope and is_task_app(x.app)):
                for entry in await self.accounting.list_entries(lease):
                    if entry.instance not in running and entry.resources.memory_bytes:
                        await free_exited_task(self.accounting, partition, lease, entry.instance)
        return total

    async def list_statuses(self) -> list[PeerLeaseStatus]:
        """Describe the leases on this node's providers."""
        return list(await asyncio.gather(*map(self._describe, await self.list_leases())))

    async def evict(self, lease_id: str, actor: str) -> PeerLeaseStatus:
        """End a lease and refuse its application from now on. Wait up to 25 s for the cleanup. Raises `NotFound`."""
        await self._require(lease_id)
        async with self._lock(lease_id):
            lease = await self._require(lease_id)
            if lease.state != "evicted":
                lease = await self._end(lease, "evicted", "was evicted", actor)
        await self._notify(lease)
        with suppress(TimeoutError):
            async with asyncio.timeout(_EVICTION_WAIT_S), self._cleaned_up:
                while not (lease := await self._require(lease_id)).is_cleaned_up:
                    await self._cleaned_up.wait()
        return await self._describe(lease)

    async def readmit(self, lease_id: str, actor: str) -> None:
        """Let an evicted application return to its volumes. Raises `NotFound` or `Conflict`."""
        async with self._lock(lease_id):
            lease = self._require_cleaned_up(await self._require(lease_id))
            if lease.state != "evicted":
                raise Conflict(
                    f"Lease {lease_id} was not evicted.", where=lease_id, hint="See `iarnet network leases ls`."
                )
            await self._save(lease, state="released")
            await self.add_event(lease, "readmitted", "may be deployed again", actor)
        await self._notify(lease)

    async def delete_volumes(self, lease_id: str, actor: str) -> None:
        """Delete the volumes of an ended lease. An eviction stays in force. Raises `NotFound` or `Conflict`."""
        async with self._lock(lease_id):
            lease = self._require_cleaned_up(await self._require(lease_id))
            partition = self.partitions.get(lease.scope)
            volumes = await partition.list_data(lease.app)
            for volume in volumes:
                await partition.remove_object(volume)
            if volumes:
                await self.add_event(lease, "volumes_deleted", f"had {len(volumes)} volumes deleted", actor)
            if lease.state != "evicted":
                await self._forget(lease)

    async def list_leases(self) -> list[PeerLease]:
        """Return all leases."""
        return await self._store.peer_leases.list()

    async def add_event(self, lease: PeerLease, kind: str, what: str, actor: str = SYSTEM_ACTOR) -> None:
        """Add the node's event `lease.{kind}`. `what` completes a sentence about the application."""
        await self._store.events.add(
            AppEvent(
                time=self._clock(),
                app="",
                kind=f"lease.{kind}",
                actor=actor,
                message=f"{lease.app} of node {lease.origin_name} on {lease.scope.provider_id} {what}.",
                data={"node": self.policy.node, "lease": lease.id, "origin_id": lease.scope.origin_id},
            )
        )

    async def _open(self, scope: Scope, controller: Member, app: str, origin_name: str) -> PeerLease:
        async with self._lock(f"origin {scope.origin_id}"):
            lease = await self._build_lease(scope, controller, app, origin_name)
            self._watched.discard(lease.id)
            await self._store.peer_leases.save(lease)
        await self.add_event(lease, "granted", "was granted a lease")
        return lease

    async def _build_lease(self, scope: Scope, controller: Member, app: str, origin_name: str) -> PeerLease:
        count = sum(each.is_open for each in await self._store.peer_leases.list(scope.origin_id))
        if count >= self.policy.applications:
            raise InsufficientCapacity(
                f"{app} exceeds the limit of node {self.policy.node} on applications per peer: "
                f"{origin_name} has {count} of {self.policy.applications}.",
                where="sharing.applications",
                hint=f"Stop one, or ask the operator of {self.policy.node} to raise sharing.applications.",
            )
        now = self._clock()
        return PeerLease(
            id=scope.derive_lease_id(app),
            scope=scope,
            app=app,
            origin_name=origin_name,
            controller_id=controller.id,
            created_at=now,
            renewed_at=now,
        )

    async def _change_supervised(
        self, scope: Scope, name: str, change: Callable[[SupervisedInstance], SupervisedInstance | None]
    ) -> None:
        for id in [each.id for each in await self.list_scope(scope) if each.is_open and name in each.supervised]:
            async with self._lock(id):
                lease = await self._store.peer_leases.find(id)
                if lease and (before := lease.supervised.get(name)) and (after := change(before)) != before:
                    others = {key: each for key, each in lease.supervised.items() if key != name}
                    await self._save(lease, supervised=others | ({name: after} if after else {}))

    async def _wait_until_idle(self, lease_id: str) -> None:
        """Wait a while for a lease's operations to end. Retrying in the workflow would lengthen its history."""
        with suppress(TimeoutError):
            async with asyncio.timeout(_IDLE_WAIT_S):
                while self._operations[lease_id]:
                    self._operation_ended.clear()
                    await self._operation_ended.wait()

    async def _settle(self, lease: PeerLease, partition: Partition) -> PeerLease:
        """Make the ledger agree with the provider, which it may not after a crash or a removal by hand."""
        instances = await partition.provider.list_instances(partition.owner, lease.app)
        entries = {entry.instance: entry for entry in await self.accounting.list_entries(lease)}
        for instance in instances:
            entry = entries.pop(instance.name, None)
            if not (entry and entry.state == "active") and not await self.accounting.activate(lease, instance.name):
                # Its capacity was given away. The controller never learned of the instance, and deploys it again.
                await partition.remove_instance(lease.app, instance.name)
        if is_task_app(lease.app):  # a task is reserved before it is deployed, and the reservation expires by itself
            entries = {name: entry for name, entry in entries.items() if entry.state == "active"}
        await self.accounting.release(lease, entries)
        if instances and lease.state == "reserved":
            return await self._save(lease, state="active", epoch=max(each.epoch for each in instances))
        return lease

    async def _keep_task_results(self, lease: PeerLease, partition: Partition) -> datetime | None:
        """Remove the running tasks of an overdue lease, and return until when it keeps those that have exited."""
        if not (kept_until := self._get_results_deadline(lease)):
            return None
        instances = await partition.provider.list_instances(partition.owner, lease.app)
        if len(running := [each.name for each in instances if each.state != "exited"]) == len(instances):
            return None
        for name in running:
            await partition.remove_instance(lease.app, name)
        await self.accounting.release(lease, running)
        return min(kept_until, self._clock() + _REVIEW_INTERVAL)

    def _get_results_deadline(self, lease: PeerLease) -> datetime | None:
        """Return until when an overdue lease keeps its exited tasks, or None if it does not or is not overdue."""
        deadline = self._get_deadline(lease)
        if not (deadline and is_task_app(lease.app)) or self.policy.abandon_after_s or lease.state != "active":
            return None
        kept_until = self._get_contact(lease) + timedelta(seconds=self.policy.task_retention_s)
        return kept_until if deadline <= self._clock() < kept_until else None

    def _get_contact(self, lease: PeerLease) -> datetime:
        return max(lease.renewed_at, self._contacts.get((lease.scope, lease.controller_id), lease.renewed_at))

    def _get_deadline(self, lease: PeerLease) -> datetime | None:
        """Return when an open lease ends, if ever. After a restart of this node, the controller gets some time."""
        limit_s = self.policy.abandon_after_s or (TASK_SILENCE_S if is_task_app(lease.app) else None)
        if lease.state == "reserved":
            limit_s = min(limit_s or inf, RESERVATION_S)
        if limit_s is None:
            return None
        grace = timedelta(seconds=min(limit_s, _RESTART_GRACE_S))
        deadline = max(self._get_contact(lease) + timedelta(seconds=limit_s), self._started_at + grace)
        # An overloaded owner may be the reason why its borrower's calls have not arrived.
        return deadline + grace * (get_slowdown() - 1)

    async def _end(self, lease: PeerLease, state: PeerLeaseState, what: str, actor: str = SYSTEM_ACTOR) -> PeerLease:
        lease = await self._save(lease, state=state)
        await self.add_event(lease, state, what, actor)
        return lease

    async def _clean_up(self, lease: PeerLease, partition: Partition) -> None:
        if not lease.is_cleaned_up:
            for hook in self.cleanup_hooks:
                await hook(lease)
            await partition.remove_app(lease.app, is_evicted=lease.state == "evicted")
            await self.accounting.release_all(lease)
            await self._secrets.delete(lease_secret_prefix(lease.id))
            others = await self.list_scope(lease.scope)
            if not any(each.is_open for each in others):
                # A controller that is still there may be about to deploy an image, or to resume its transfer.
                # The lease of tasks ends whenever none runs, and the next task often has the same image.
                if lease.state == "evicted" or not is_task_app(lease.app):
                    await partition.provider.remove_images(keep_pending=lease.state == "released")
                self.schedule_image_cleanup(lease.scope)
            lease = await self._save(lease, is_cleaned_up=True, supervised={}, egress=None)
            async with self._cleaned_up:
                self._cleaned_up.notify_all()
        # The volumes of a local scope are this node's own again.
        is_returned = lease.scope.is_local and lease.state == "released"
        if is_returned or (lease.state != "evicted" and not await partition.list_data(lease.app)):
            await self._forget(lease)

    async def _forget(self, lease: PeerLease) -> None:
        await self.accounting.release_all(lease)
        await self._secrets.delete(lease_secret_prefix(lease.id))
        await self._store.peer_leases.delete(lease.id)
        self._watched.discard(lease.id)

    async def _is_provider_removed(self, lease: PeerLease) -> bool:
        return all(s.info.id != lease.scope.provider_id for s in await self._store.providers.list_states())

    async def _describe(self, lease: PeerLease) -> PeerLeaseStatus:
        entries = await self.accounting.list_entries(lease)
        volumes = None
        with suppress(IarnetError, TimeoutError):  # the provider is unavailable, so the volumes are unknown
            async with asyncio.timeout(_VOLUME_LISTING_TIMEOUT_S):
                found = await self.partitions.get(lease.scope).list_data(lease.app)
            volumes = tuple(sorted(each.name for each in found))
        terms, contact = {k: v for k, v in lease if k in PeerLeaseStatus.model_fields}, self._get_contact(lease)
        return PeerLeaseStatus(
            **terms | {"renewed_at": contact},
            silent_s=max(0.0, (self._clock() - contact).total_seconds()),
            instances=tuple(entry.instance for entry in entries),
            resources=sum_resources(entries),
            volumes=volumes,
            restart_problems=self.restart_problems.get(lease.id, {}),
            expires_at=(self._get_results_deadline(lease) or self._get_deadline(lease)) if lease.is_open else None,
        )

    async def _require(self, lease_id: str) -> PeerLease:
        if lease := next((each for each in await self.list_leases() if each.id == lease_id), None):
            return lease
        raise NotFound(
            f"Lease {lease_id!r} not found.", where=lease_id, hint="List leases with `iarnet network leases ls`."
        )

    def _require_cleaned_up(self, lease: PeerLease) -> PeerLease:
        if lease.is_open:
            hint = f"Run `iarnet network leases evict {lease.id}` first."
            raise Conflict(f"Lease {lease.id} is in use.", where=lease.id, hint=hint)
        if not lease.is_cleaned_up:
            hint = "Wait until `iarnet network leases ls` shows no instances."
            raise Conflict(f"The instances of lease {lease.id} are still being removed.", where=lease.id, hint=hint)
        return lease

    def _require_not_evicted(self, lease: PeerLease | None) -> None:
        if lease and lease.state == "evicted":
            raise ProviderRefused(
                f"The operator of node {self.policy.node} evicted {lease.app}.",
                where=self.policy.node,
                hint="Run it on another provider, "
                f"or ask that operator to run `iarnet network leases readmit {lease.id}`.",
            )

    async def _save(self, lease: PeerLease, **changes: object) -> PeerLease:
        lease = lease.model_copy(update={"renewed_at": self._get_contact(lease), **changes})
        await self._store.peer_leases.save(lease)
        return lease

    def _lock(self, name: str) -> asyncio.Lock:
        return self._locks.setdefault(name, asyncio.Lock())
