"""Activities that restore failed instances in place, also while a deployment is running (decision 0087)."""

import asyncio
from collections.abc import Awaitable, Callable

from temporalio import activity

from activities.app_project import get_app_project
from activities.forced_kill import record_forced_kill
from activities.heartbeat import auto_heartbeat
from activities.instance_locks import InstanceLocks
from activities.lost_volumes import announce_lost_volumes
from iarnet.apps.storage.workloads import announce_storage_stop
from iarnet.data.backups.fence import is_fenced
from iarnet.errors import Conflict, InstanceFailed, NotFound
from iarnet.models.activity_io import RestartInput, RestartResult, VerifyInstancesInput
from iarnet.models.app import AppEvent
from iarnet.models.instance import Instance, InstanceSpec
from iarnet.monitoring.expected_events import EXPECTED_RESTART_EVENTS, ExpectEvents
from iarnet.planning.failover import has_successor
from iarnet.planning.unconfirmed_volumes import select_unconfirmed_volumes
from iarnet.providers.base import ImageSource, Provider, Providers
from iarnet.providers.capabilities import deliver_image
from iarnet.runtime import fault_injection
from iarnet.secrets.base import SecretStore
from iarnet.store.base import Clock, Store
from iarnet.traffic.firewall.controller import FirewallController
from iarnet.traffic.gateway.base import Gateways

ConfirmControl = Callable[[str, str], Awaitable[None]]
"""Raises `Conflict` if another node may have adopted an application. Its second argument is a provider's owner."""


class RecoveryActivities:
    """Activities that restart or recreate instances under their own name and spec.

    `removal_locks` are the locks that a change holds from draining an instance until its record is deleted. Healing
    starts or admits an instance only under that lock and only if it has a record, so a removed one never comes back.
    """

    def __init__(
        self,
        store: Store,
        providers: Providers,
        images: ImageSource,
        gateways: Gateways,
        expect_events: ExpectEvents,
        removal_locks: InstanceLocks,
        secrets: SecretStore,
        clock: Clock,
        firewall: FirewallController | None = None,
        confirm_control: ConfirmControl | None = None,
    ) -> None:
        self._confirm_control = confirm_control
        self._firewall = firewall or FirewallController(store, providers, gateways)
        self._store = store
        self._providers = providers
        self._images = images
        self._gateways = gateways
        self._expect_events = expect_events
        self._removal_locks = removal_locks
        self._secrets = secrets
        self._clock = clock
        # Unlike a removal lock, these are also held while waiting for readiness.
        self._healing_locks = InstanceLocks()

    @activity.defn
    async def restart_instance(self, target: RestartInput) -> RestartResult:
        """Restart an exited or unhealthy instance in place. Healthy and unwanted instances are ignored.

        A removed instance is recreated if a deployment is running, because no healing change can start then.
        """
        async with auto_heartbeat(), self._healing_locks.get(target.instance):
            try:
                return await self._heal(target)
            except NotFound:
                return RestartResult(outcome="gone", detail="It no longer exists.")
            except InstanceFailed as error:
                # The message includes the output of the instance's health check, which may contain secrets.
                redact = await self._secrets.load_app_redactor(target.app, target.instance)
                detail = redact(error.message)
                await self._add_event(target, "instance.restart-failed", detail)
                return RestartResult(outcome="failed", detail=detail)

    @activity.defn
    async def verify_instances(self, request: VerifyInstancesInput) -> None:
        """Ensure that the instances of a deployment still run, and heal those that do not.

        Raises:
            InstanceFailed: An instance could not be healed.
        """
        async with auto_heartbeat():
            results = await asyncio.gather(*map(self._verify_instance, request.instances), return_exceptions=True)
        for result in results:
            if result is not None:
                raise result

    async def _verify_instance(self, target: RestartInput) -> None:
        instance = await self._providers.get(target.provider_id).inspect(target.instance)
        if instance and instance.state == "running" and not self._healing_locks.get(target.instance).locked():
            return
        if instance and instance.is_restarting and (spec := await self._get_spec(target)):
            await self._providers.get(target.provider_id).wait_ready(spec, "healthy", instance)
            return
        if instance and (spec := await self._get_spec(target)) and spec.is_completed_by(instance):
            return
        if stopped := await self._find_storage_stop(target, instance):
            message, hint = stopped.explain_storage_stop()
            raise InstanceFailed(message, component=target.component, where=target.instance, hint=hint)
        result = await self.restart_instance(target)
        if result.outcome in ("failed", "gone"):
            raise InstanceFailed(
                f"{target.component} stopped during the deployment and could not be restarted. {result.detail}",
                component=target.component,
                where=target.instance,
                hint=f"Check `iarnet apps events {target.app}`, fix the cause, then run `iarnet retry {target.app}`.",
            )

    async def _heal(self, target: RestartInput) -> RestartResult:
        async with self._removal_locks.get(target.instance):
            spec = await self._get_spec(target)
            if spec is None or spec.kind == "job" or await self._was_replaced_by_force(target):
                return RestartResult(outcome="ignored")
            if await is_fenced(self._store, target.app, target.instance):
                return RestartResult(outcome="ignored")
            provider = self._providers.get(target.provider_id)
            before = await provider.inspect(target.instance)
            if stopped := await self._find_storage_stop(target, before):
                if before and before.storage_stop:  # by a peer, which cannot add this node's events
                    await announce_storage_stop(self._store, self._clock, stopped)
                return RestartResult(outcome="ignored")
            if before is None and await self._was_completed(spec):
                return RestartResult(outcome="ignored")
            if before and before.is_restarting:
                return RestartResult(outcome="ignored")  # a restart would reset the platform's backoff
            if before and before.device_problem:
                return await self._leave_device(target, provider, before)
            if before and await _is_healthy(target, before, provider, spec):
                await self._admit(before)  # an earlier attempt may have restarted it and then crashed
                return RestartResult(outcome="ignored")
            await self._require_control(target)
            started = await self._start(provider, spec, before)
        fault_injection.crash_if_fault_armed("instance.restarted")
        if not await self._await_and_admit(target, provider, spec, started):
            return RestartResult(outcome="ignored")
        await self._add_event(target, "instance.restarted", _describe_restart(target, before, started))
        return RestartResult(outcome="restarted")

    async def _leave_device(self, target: RestartInput, provider: Provider, instance: Instance) -> RestartResult:
        """Stop an instance whose device has failed. Only a change can give it another one."""
        await self._gateways.get(provider.info.id).suspend_endpoint(instance.name)
        if instance.state == "running":
            await self._add_event(target, "instance.device-lost", f"{instance.device_problem} It is replaced.")
            async with self._expect_events(provider.info.id, instance.name, EXPECTED_RESTART_EVENTS):
                await provider.stop(instance.name)
        if stopped := await provider.inspect(instance.name):
            await self._store.instances.record(stopped)
        return RestartResult(outcome="gone", detail=instance.device_problem)

    async def _get_spec(self, target: RestartInput) -> InstanceSpec | None:
        """Return the instance's spec, or None if it has no record on its provider."""
        recorded = await self._store.instances.list(provider_id=target.provider_id, names=[target.instance])
        return await self._store.instances.get_spec(target.instance) if recorded else None

    async def _find_storage_stop(self, target: RestartInput, current: Instance | None) -> Instance | None:
        """Return the record of an instance that must stay stopped because it was filling its disk, or None."""
        if current and current.storage_stop and current.name == target.instance:
            await self._store.instances.record(current)
        rows = await self._store.instances.list(provider_id=target.provider_id, names=[target.instance])
        return next((row for row in rows if row.storage_stop), None)

    async def _was_completed(self, spec: InstanceSpec) -> bool:
        return any(map(spec.is_completed_by, await self._store.instances.list(names=[spec.name])))

    async def _was_replaced_by_force(self, target: RestartInput) -> bool:
        """Check for a singleton or an instance with volumes whose successor exists. The two must not both run."""
        rows = await self._store.instances.list(app=target.app)
        own = (row for row in rows if (row.name, row.provider_id) == (target.instance, target.provider_id))
        replaced = next((row for row in own if has_successor(row, rows)), None)
        return replaced is not None and await self._is_exclusive(replaced)

    async def _require_control(self, target: RestartInput) -> None:
        """Raise `InstanceFailed` if an adopter may have replaced the instance while this node was down."""
        rows = await self._store.instances.list(provider_id=target.provider_id, names=[target.instance])
        if self._confirm_control and rows and await self._is_exclusive(rows[0]):
            try:
                await self._confirm_control(target.app, self._providers.get(target.provider_id).info.node_id)
            except Conflict as error:
                message = f"{target.component} must not run twice. {error.message}"
                raise InstanceFailed(message, where=target.instance, hint=error.hint) from error

    async def _is_exclusive(self, instance: Instance) -> bool:
        app = await self._store.apps.get(instance.app)
        revision = await self._store.revisions.get(app.name, app.revision or instance.revision)
        component = revision.get_component(instance.component) if revision else None
        return bool(instance.volumes or (component and component.singleton))

    async def _start(self, provider: Provider, spec: InstanceSpec, before: Instance | None) -> Instance:
        """Suspend traffic to the instance and start it again. Raise `NotFound` if it takes a change to do that."""
        await self._gateways.get(provider.info.id).suspend_endpoint(spec.name)
        fault_injection.crash_if_fault_armed("instance.suspended")
        # Suppress the exit event. Delivered late, it would suspend the instance after it is healthy again.
        async with self._expect_events(provider.info.id, spec.name, EXPECTED_RESTART_EVENTS):
            try:
                if before is None:  # not stopped, because a change may have recreated it in the meantime
                    raise NotFound(f"Instance {spec.name} no longer exists.", where=spec.name)
                # An owner never restarts what it was told to stop, and this node may be shutting down as well.
                if before.state != "exited" and await provider.stop(spec.name):
                    await record_forced_kill(self._store, spec, self._clock())
                await self._firewall.prepare_start(provider, spec)
                return await provider.restart(spec.name)
            except (NotFound, Conflict):  # removed, or being removed
                app = await self._store.apps.get(spec.app)
                if app.status != "deploying" or await self._has_seeding_successor(spec):
                    raise
                # A previous controller may have removed it in order to start it elsewhere.
                if any(
                    e.is_adopted_here and e.claim.epoch > spec.epoch
                    for e in await self._store.controls.list(app.name)
                ):
                    raise
                if any(
                    spec.can_mount(r.key)
                    for r in select_unconfirmed_volumes(await self._store.volumes.list(spec.app))
                ):
                    raise
            spec = spec.model_copy(update={"project": await get_app_project(self._store, spec.app)})
            await deliver_image(provider, self._images, spec.image, spec.image_pin, spec.project)
            await self._firewall.prepare_start(provider, spec)
            loss = await announce_lost_volumes(self._store, provider, spec, self._clock())
            # The provider rejects the instance's own epoch once the running deployment has used a newer one.
            created = await provider.deploy(spec.model_copy(update={"epoch": app.epoch}))
            if loss:
                await self._store.instances.record_problem(created, loss)
            return created.model_copy(update={"notes": ()})

    async def _has_seeding_successor(self, spec: InstanceSpec) -> bool:
        """Check whether recreating the instance would overwrite the files that its successor put into a volume."""
        return any(volume.seed for volume in spec.volumes) and any(
            (i.component, i.replica) == (spec.component, spec.replica)
            and i.name != spec.name
            and i.epoch > spec.epoch
            for i in await self._store.instances.list(app=spec.app)
        )

    async def _await_and_admit(
        self, target: RestartInput, provider: Provider, spec: InstanceSpec, started: Instance
    ) -> bool:
        """Admit the instance once it is healthy. Return False if a change has removed or taken it over meanwhile.

        The wait holds no removal lock, so an instance that is slow to start does not delay its replacement.
        """
        try:
            instance = await provider.wait_ready(spec, "healthy", started)
        except InstanceFailed:
            async with self._removal_locks.get(spec.name):
                if await self._get_spec(target) == spec:
                    raise
            return False
        async with self._removal_locks.get(spec.name):
            if is_current := await self._get_spec(target) == spec:
                await self._admit(instance)
            return is_current

    async def _admit(self, instance: Instance) -> None:
        await self._store.instances.record(instance)
        if instance.state != "exited":
            await self._gateways.get(instance.provider_id).admit_endpoint(instance)

    async def _add_event(self, target: RestartInput, kind: str, message: str) -> None:
        await self._store.events.add(
            AppEvent(
                time=self._clock(),
                app=target.app,
                component=target.component,
                instance=target.instance,
                kind=kind,
                message=message,
                data={"planned": True} if target.reason == "paused" else {},
            )
        )


async def _is_healthy(target: RestartInput, instance: Instance, provider: Provider, spec: InstanceSpec) -> bool:
    """Check whether the instance is healthy now. The event that triggered the restart may be stale."""
    if instance.state != "running":
        return False
    if target.reason == "died" or spec.health is None:
        return True
    result = await provider.probe(instance.name, spec.health)
    return result.ready or result.frozen


def _describe_restart(target: RestartInput, before: Instance | None, after: Instance) -> str:
    if before is None or before.id != after.id:
        return f"{target.component} was recreated: its instance was removed"
    if target.reason == "paused":
        return f"{target.component} was started again after a backup or a restore"
    reason = "health check failed" if target.reason == "unhealthy" else f"it {before.exit_description}"
    return f"{target.component} was restarted: {reason}"
