"""The life of a pool's machine, as steps that follow from its record and can be repeated (decision 0314)."""

import asyncio
from collections.abc import Awaitable, Callable
from contextlib import suppress
from dataclasses import dataclass, field
from datetime import datetime
from typing import Any
from weakref import WeakValueDictionary

import structlog

from iarnet.errors import (
    Conflict,
    IarnetError,
    NodeUnreachable,
    NotFound,
    ProviderUnavailable,
    StoreUnavailable,
    Unauthorized,
)
from iarnet.models.cloud import (
    CloudProblem,
    CloudSettings,
    MachineProgress,
    MachineRequest,
    MachineState,
    PoolMachine,
    schedule_retry,
)
from iarnet.models.cost import Period, UsageFilter, to_milliseconds
from iarnet.models.own_volume import HOME_VOLUME, parse_own_volume_key
from iarnet.models.pool import Pool
from iarnet.models.provider import MACHINE_POOL_LABEL, ProviderRegistration, ProviderState
from iarnet.models.resources import ProviderLimits, Resources
from iarnet.models.workload import is_task_app
from iarnet.providers.cloud.access import ensure_keys, install_engine
from iarnet.providers.cloud.vendor import CloudInstance, CloudVendor
from iarnet.runtime import fault_injection
from iarnet.runtime.controllers import Controller
from iarnet.runtime.ssrf_guard import require_allowed_addresses
from iarnet.scheduling.placement.capacity import allocatable_resources
from iarnet.secrets.base import SecretStore
from iarnet.store.base import Clock, Store
from iarnet.store.named_volumes import list_absent_owners, list_leftover_checkpoints

_UNLISTED_HINT = "Restore its tags, or give the pool a credential of its account."
_POLL_S, _CHECK_S, _SWEEP_S = 3.0, 15.0, 60.0
# Work that was placed just before the cordon gets its lease in this time.
_DRAIN_S = 3.0
# Shorter than the timeout of the activity. The next step waits for an installation that is still running.
_MAX_STEP_S = 480.0
_NOT_YET = (ProviderUnavailable, NodeUnreachable, Unauthorized)

log = structlog.get_logger()


@dataclass(frozen=True)
class CloudMachines:
    """Creates, sets up, drains and destroys the machines that pools have recorded."""

    store: Store
    secrets: SecretStore
    owner: str
    clock: Clock
    add_provider: Callable[[ProviderRegistration], Awaitable[object]]
    remove_provider: Callable[[str], Awaitable[None]]
    _locks: WeakValueDictionary[str, asyncio.Lock] = field(default_factory=WeakValueDictionary)

    @property
    def controller(self) -> Controller:
        """The controller that destroys instances without a record. It asks no vendor unless a pool names one."""
        return Controller("cloud-orphans", self._sweep, interval_s=_SWEEP_S, starts_at_once=True)

    async def advance(self, request: MachineRequest) -> MachineProgress | None:
        """Take a machine's next step. Return None once it no longer exists."""
        # The activity of a terminated run may still be at work.
        async with self._locks.setdefault(request.name, asyncio.Lock()):
            pool = next((each for each in await self.store.pools.list_pools() if each.name == request.pool), None)
            if not (pool and pool.cloud and (machine := pool.find_machine(request.name))):
                return None
            step = _MachineStep(self, pool, pool.cloud, machine)
            wait_s = await step.run()
            return None if wait_s is None else MachineProgress(state=step.machine.state, wait_s=wait_s)

    async def _sweep(self) -> None:
        for pool in await self.store.pools.list_pools():
            try:
                await destroy_orphans(self.store, self.secrets, self.owner, pool)
            except IarnetError as error:
                log.warning("cannot look for orphaned machines", pool=pool.name, problem=error.message)


async def destroy_orphans(store: Store, secrets: SecretStore, owner: str, pool: Pool) -> tuple[str, ...]:
    """Destroy a pool's instances that have no record, as after a restore. Raises as `CloudVendor`.

    Returns:
        The IDs of those that are kept because they hold volumes. The pool records them.
    """
    if not pool.cloud:
        return ()
    vendor = CloudVendor(pool.name, pool.cloud, secrets, owner)
    instances = await vendor.list_instances()
    # Read last: a record is written before its instance is created.
    current = await store.pools.get(pool.name)
    orphans = [each for each in instances if not current.find_machine(each.machine)]
    holders = {each.provider_id for each in await store.volumes.list()} if orphans else set()
    kept = tuple(sorted(each.id for each in orphans if each.has_volumes or each.machine in holders))
    for orphan in (each for each in orphans if each.id not in kept):
        log.warning("destroying an orphaned machine", pool=pool.name, machine=orphan.machine, instance=orphan.id)
        await vendor.destroy_instance(orphan.id)
    if kept != current.kept_instances:
        await store.pools.update(pool.name, lambda stored: stored.model_copy(update={"kept_instances": kept}))
    return kept


async def list_lasting_volumes(store: Store, provider_id: str) -> list[str]:
    """Return the volumes for which a machine is kept, as `APP/KEY`. A finished task's are saved instead."""
    awaited = {key for key, task in (await list_absent_owners(store, provider_id)).items() if not task.is_finished}
    records = (each for each in await store.volumes.list() if each.provider_id == provider_id)
    lasting = (
        r for r in records if not is_task_app(r.app) or r.key in awaited or parse_own_volume_key(r.key) == HOME_VOLUME
    )
    return [f"{each.app}/{each.key}" for each in lasting]


class _MachineStep:
    """One step. Each method returns the seconds until the next, or None after the last."""

    def __init__(self, machines: CloudMachines, pool: Pool, settings: CloudSettings, machine: PoolMachine) -> None:
        self.machine = machine
        self._machines, self._store, self._now = machines, machines.store, machines.clock
        self._pool, self._settings, self._name = pool, settings, machine.name
        self._vendor = CloudVendor(pool.name, settings, machines.secrets, machines.owner)
        self._registration = ProviderRegistration(id=machine.name, name=machine.name, type="vm")

    async def run(self) -> float | None:
        steps = {"starting": self._start, "ready": self._watch, "draining": self._watch, "stopping": self._stop}
        try:
            return await steps[self.machine.state]()
        except StoreUnavailable:
            raise
        except IarnetError as error:
            await self._save(message=f"{self._describe(error)} {error.hint}".strip())
            return _CHECK_S

    async def _start(self) -> float:
        if self._pool.is_surplus(self._name):
            return await self._enter("stopping")
        timeout_s = self._settings.start_timeout_s
        try:
            # Even after the deadline, there is one attempt: it may be the node that was away.
            async with asyncio.timeout(min(max(timeout_s - self._start_age_s, 30), _MAX_STEP_S)):
                if await self._set_up():
                    return 0
            message = "It is booting."
        except TimeoutError:
            message = "Its setup has not finished."
        except StoreUnavailable:
            raise
        except _NOT_YET as error:
            message = self._describe(error)
        except IarnetError as error:
            return await self._fail(error)
        if self._start_age_s < timeout_s:
            await self._save(message=message)
            return _POLL_S
        message = f"Machine {self._name} did not answer within {timeout_s:g} s. {message}"
        hint = "Check that the security group admits SSH from the node, and that the image runs cloud-init."
        return await self._fail(NodeUnreachable(message, hint=hint))

    async def _set_up(self) -> bool:
        """Create the instance, install Docker and add the provider. Return False while there is no address."""
        prefix = self._registration.secret_prefix
        keys, instances = await ensure_keys(self._machines.secrets, prefix), await self._find_instances()
        if not (instances or self.machine.instance_id):
            await self._save(requested_at=self.machine.requested_at or self._now())
            fault_injection.crash_if_fault_armed("machine.requested")
            created = await self._vendor.create_instance(self._name, self.machine.size, keys.render_user_data())
            fault_injection.crash_if_fault_armed("machine.created")
            await self._save(instance_id=created.id)
            instances = await self._find_instances()
        if not (instances and (address := instances[0].address)):
            return False
        require_allowed_addresses(address, [address], allow_private=True)
        if not await self._is_registered():
            await asyncio.to_thread(install_engine, address, keys)
            fault_injection.crash_if_fault_armed("machine.installed")
            details = {
                "url": f"ssh://root@{address}",
                "description": f"{self.machine.size} of pool {self._pool.name}",
                "labels": {MACHINE_POOL_LABEL: self._pool.name},
                "location": self._settings.region,
                "config": {"known_hosts": keys.render_known_hosts(address)},
                "secrets": {"ssh_key": f"{prefix}/ssh_key"},
                "attributes": self.machine.type.split_price(self.machine.price),
                "limits": ProviderLimits(cpu_millis=self.machine.type.resources.cpu_millis),
            }
            await self._machines.add_provider(self._registration.model_copy(update=details))
            fault_injection.crash_if_fault_armed("machine.registered")
        if not (state := await self._find_active_state()):
            return False
        await self._store.pools.update(self._pool.name, lambda pool: _note_success(pool, self.machine, state))
        await self._enter("ready", address=address)
        return True

    async def _watch(self) -> float:
        """Keep a machine while it is used, and drain it once it is idle or beyond the maximum."""
        if not await self._find_active_state() and not await self._find_instances():
            # A credential of another account, or an edited tag, hides an instance too.
            volumes = await self._list_volumes()
            if volumes and not await self._vendor.is_terminated(self.machine.instance_id):
                message = f"It does not answer, and the vendor does not list {self.machine.instance_id}."
                give_up = f"If it is gone, run `iarnet volumes rm {volumes[0]} --provider {self._name} --force`."
                raise NotFound(message, hint=f"{_UNLISTED_HINT} {give_up}")
            hint = "The pool replaces it if work waits. Its volumes are lost."
            return await self._fail(NotFound(f"Machine {self._name} was terminated at the vendor.", hint=hint))
        holder, is_surplus = await self._find_holder(), self._pool.is_surplus(self._name)
        if self.machine.state == "draining":
            if holder and not is_surplus:
                return await self._enter("ready", idle_since=None)
            return await self._keep(holder) if holder else await self._release()
        if is_surplus:
            return await self._enter("draining") + _DRAIN_S
        if holder:
            return await self._keep(holder)
        now, since = self._now(), self.machine.idle_since
        since = now if since is None or await self._was_used(since, now) else since
        left_s = self._settings.idle_timeout_s - (now - since).total_seconds()
        if left_s <= 0 or not await self._is_registered():
            return await self._enter("draining") + _DRAIN_S
        await self._save(idle_since=since, message="")
        return min(left_s, _CHECK_S)

    async def _keep(self, holder: str) -> float:
        await self._save(idle_since=None, message=holder)
        return min(self._settings.idle_timeout_s, _CHECK_S)

    async def _release(self) -> float:
        """Remove the provider of a drained machine. That is refused if work has arrived after all."""
        if (left_s := _DRAIN_S - (self._now() - self.machine.changed_at).total_seconds()) > 0:
            return left_s
        if await self._is_registered() and (reason := await self._find_unsaved_files()):
            await self._save(message=reason)
            return _CHECK_S
        if not await self._find_instances():
            raise NotFound(
                f"It answers, but the vendor does not list {self.machine.instance_id}.", hint=_UNLISTED_HINT
            )
        fault_injection.crash_if_fault_armed("machine.drained")
        try:
            await self._remove_provider()
        except Conflict:
            return _POLL_S
        fault_injection.crash_if_fault_armed("machine.released")
        return await self._enter("stopping")

    async def _stop(self) -> float | None:
        instances = await self._find_instances() if self.machine.requested_at else []
        if instances and await self._list_volumes():
            return await self._enter("draining") + _CHECK_S
        for instance in instances:
            await self._vendor.destroy_instance(instance.id)
            fault_injection.crash_if_fault_armed("machine.destroyed")
        await self._remove_provider()
        await self._machines.secrets.delete(self._registration.secret_prefix)
        await self._store.pools.update(self._pool.name, lambda pool: pool.without_machine(self._name))
        log.info("machine removed", pool=self._pool.name, machine=self._name)
        return None

    async def _fail(self, error: IarnetError) -> float:
        """Give the machine up, and record why on the pool."""
        now, message = self._now(), self._describe(error)
        self.machine = self.machine.model_copy(update={"state": "stopping", "changed_at": now, "message": message})

        def change(pool: Pool) -> Pool:
            failures, retry_at = schedule_retry(pool.problem, now)
            problem = CloudProblem(
                code=error.code, message=message, hint=error.hint, failures=failures, retry_at=retry_at
            )
            return pool.with_machine(self.machine).model_copy(update={"problem": problem})

        await self._store.pools.update(self._pool.name, change)
        log.warning("machine failed", pool=self._pool.name, machine=self._name, problem=message, hint=error.hint)
        return 0

    async def _find_instances(self) -> list[CloudInstance]:
        found = [each for each in await self._vendor.list_instances() if each.machine == self._name]
        if found and not self.machine.instance_id:
            await self._save(instance_id=found[0].id, requested_at=self.machine.requested_at or self._now())
        return found

    async def _find_holder(self) -> str:
        """Return why the machine must be kept, or ""."""
        volumes = await self._list_volumes()
        if bool(volumes) != self.machine.has_volumes:
            await self._vendor.mark_volumes(self.machine.instance_id, has_volumes=bool(volumes))
            await self._save(has_volumes=bool(volumes))
        if volumes:
            return f"It holds the volume {volumes[0]}, so it is not destroyed."
        apps = {each.app for each in await self._store.ledger.list_leases(provider_id=self._name)}
        apps |= {each.app for each in await self._store.instances.list(provider_id=self._name)}
        names = sorted({"tasks" if is_task_app(app) else app for app in apps})
        return f"It runs {', '.join(names[:5])}." if names else ""

    async def _find_unsaved_files(self) -> str:
        """Return which files of a task exist only on the machine, or "". `OwnVolumeKeeper` saves checkpoints."""
        for task, _ in await list_leftover_checkpoints(self._store, self._name):
            waiting = f"It is kept until the checkpoints of task {task.id} are saved to the node."
            problem = task.own_volume.copy_problem if task.own_volume else ""
            return " ".join(filter(None, (waiting, problem, f"To discard them, run `iarnet tasks rm {task.id}`.")))
        for task in await self._store.tasks.list_tasks(kind="task"):
            for attempt in (each for each in task.attempts if each.provider_id == self._name and each.holds_outputs):
                return (
                    f"It holds outputs of task {task.id}. Run `iarnet tasks download {task.id} --attempt "
                    f"{attempt.number}`, or discard them with `iarnet tasks rm {task.id}`."
                )
        return ""

    async def _list_volumes(self) -> list[str]:
        return await list_lasting_volumes(self._store, self._name)

    async def _was_used(self, since: datetime, now: datetime) -> bool:
        """Return whether work has come and gone between two checks."""
        period = Period(to_milliseconds(since), to_milliseconds(now))
        sums = await self._store.costs.sum_usage(UsageFilter(period=period), "provider")
        return any(each.provider_id == self._name for each in sums)

    async def _find_active_state(self) -> ProviderState | None:
        states = await self._store.providers.list_states()
        return next((each for each in states if each.info.id == self._name and each.status == "active"), None)

    async def _is_registered(self) -> bool:
        return any(each.id == self._name for each in await self._store.providers.list_registrations())

    async def _remove_provider(self) -> None:
        with suppress(NotFound):
            await self._machines.remove_provider(self._name)

    async def _enter(self, state: MachineState, **changes: Any) -> float:
        await self._save(state=state, changed_at=self._now(), message="", **changes)
        return 0

    async def _save(self, **changes: Any) -> None:
        if (changed := self.machine.model_copy(update=changes)) != self.machine:
            await self._store.pools.update(self._pool.name, lambda pool: pool.with_machine(changed))
            self.machine = changed

    def _describe(self, error: IarnetError) -> str:
        text = self._machines.secrets.redact(" ".join((error.message, *error.log[-2:])))[:1000]
        return text if text.endswith(".") else f"{text}."

    @property
    def _start_age_s(self) -> float:
        return (self._now() - (self.machine.requested_at or self.machine.changed_at)).total_seconds()


def _note_success(pool: Pool, machine: PoolMachine, state: ProviderState) -> Pool:
    """Clear the pool's problem, and lower its estimate so that work which almost fits causes no more machines."""
    kind, measured = pool.machine_type, dict(allocatable_resources(state))
    if kind and kind.resources == machine.type.resources:
        usable = Resources(**{name: min(amount, measured[name]) for name, amount in kind.usable})
        kind = kind.model_copy(update={"usable": usable})
    return pool.model_copy(update={"problem": None, "machine_type": kind})
