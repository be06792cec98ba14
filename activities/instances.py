"""Activities that execute plan operations on providers.

Each is idempotent by instance name, and an instance is recorded in the store before it is created.
"""

import asyncio
from collections.abc import Awaitable, Callable, Sequence
from contextlib import AsyncExitStack, suppress
from datetime import UTC, datetime

from temporalio import activity

from activities.app_project import get_app_project
from activities.forced_kill import record_forced_kill
from activities.heartbeat import auto_heartbeat
from activities.instance_locks import InstanceLocks
from activities.instance_recovery import ConfirmControl
from activities.lost_volumes import announce_lost_volumes
from activities.startup.failure_logs import attach_failure_logs
from activities.startup.port_discovery import discover_port
from activities.startup.readiness import wait_for_instance
from activities.startup.release_steps import ReleaseRunner
from iarnet.data.volumes.saved_files import FileSaver, SaveResult, delete_saved_files
from iarnet.errors import (
    Conflict,
    IarnetError,
    ImageUnavailable,
    InstanceExited,
    NotFound,
    NotReady,
    ProviderUnavailable,
    StaleEpoch,
)
from iarnet.models.activity_io import OperationInput
from iarnet.models.app import AppEvent
from iarnet.models.image_pin import ImagePin
from iarnet.models.instance import ExecResult, Instance, InstanceSpec, PortBinding
from iarnet.models.plan import WARNING_PREFIX
from iarnet.models.traffic import PENDING_ADDRESS, Service
from iarnet.monitoring.expected_events import EXPECTED_DEPLOY_EVENTS, EXPECTED_REMOVE_EVENTS, ExpectEvents
from iarnet.monitoring.log_collector import AppLogCollector
from iarnet.planning.completed_jobs import build_skipped_instance, compute_job_version
from iarnet.providers.base import ImageSource, Provider, Providers
from iarnet.providers.capabilities import (
    deliver_image,
    get_port_inspection,
    require_app_networks,
    require_exec,
    require_host_ports,
)
from iarnet.providers.exec_result import collect_exec_result
from iarnet.runtime import fault_injection
from iarnet.store.base import Clock, Store
from iarnet.tasks.job_containers import stop_job_runs
from iarnet.traffic.firewall.controller import FirewallController
from iarnet.traffic.gateway.base import Gateways

_DRAIN_TIMEOUT_S = 10.0
# Shorter, because requests are held until the replacement is ready.
_HELD_DRAIN_TIMEOUT_S = 3.0
_PORT_RELEASE_TIMEOUT_S = 5.0
_PORT_POLL_INTERVAL_S = 0.02


class InstanceActivities:
    """Activities that create, await and remove instances, and configure their gateway listeners."""

    def __init__(
        self,
        store: Store,
        providers: Providers,
        images: ImageSource,
        gateways: Gateways,
        handling: ExpectEvents,
        clock: Clock = lambda: datetime.now(UTC),
        firewall: FirewallController | None = None,
        logs: AppLogCollector | None = None,
        files: FileSaver | None = None,
        confirm_control: ConfirmControl | None = None,
        rebuild: Callable[[OperationInput, str], Awaitable[bool]] | None = None,
    ) -> None:
        self._rebuild = rebuild
        self._confirm_control = confirm_control
        self._files = files
        self._logs = logs
        self._firewall = firewall or FirewallController(store, providers, gateways)
        self._store = store
        self._providers = providers
        self._images = images
        self._gateways = gateways
        self._handling = handling
        self._clock = clock
        self.removal_locks = InstanceLocks()
        """Held while an instance is being removed, so that healing does not start it again."""

    @activity.defn
    async def serve_app(self, op_input: OperationInput) -> str | None:
        """Set the application's gateway listeners, and admit the running instances that the operation names.

        Returns:
            A warning if a witness without instances is lost or refuses, which fails no change.
        """
        app, provider_id = op_input.app, op_input.operation.provider_id
        try:
            await self._serve(op_input)
        except IarnetError as error:
            plan = await self._store.deployments.get_plan(op_input.deployment_id)
            if isinstance(error, StaleEpoch) or not (plan and plan.is_optional(provider_id)):
                raise
            remedy = f"When it is available, run `iarnet deploy {app} --no-fetch`."
            return f"{WARNING_PREFIX}{provider_id} has not received this change: {error.message} {remedy}"
        return None

    async def _serve(self, op_input: OperationInput) -> None:
        operation = op_input.operation
        provider = self._providers.get(operation.provider_id)
        gateway = self._gateways.get(operation.provider_id)
        async with auto_heartbeat():
            await self._check_epoch(op_input)
            services = await _build_services(provider, op_input)
            before = await self._store.traffic.list_services(op_input.app, provider.info.id)
            await gateway.serve(op_input.app, provider.info.id, services)
            await _wait_for_released_ports(provider, before, services)
            for name in operation.admits:
                if (instance := await provider.inspect(name)) and (instance.state, instance.exit_code) != (
                    "exited",
                    0,
                ):
                    await gateway.admit_endpoint(await _with_listening_ports(provider, instance))

    @activity.defn
    async def pull_image(self, op_input: OperationInput) -> None:
        """Ensure that the provider has the image, from a registry or from the engine that built it."""
        operation = op_input.operation
        async with auto_heartbeat():
            try:
                provider = self._providers.get(operation.provider_id)
                project = await get_app_project(self._store, op_input.app)
                await self._deliver_image(op_input, provider, operation.image, operation.image_pin, project)
            except IarnetError as error:
                error.component = error.component or operation.component
                raise

    @activity.defn
    async def deploy_instance(self, op_input: OperationInput) -> Instance:
        """Create or adopt the instance, and wait until it meets the operation's condition."""
        spec = op_input.operation.spec
        assert spec is not None, "a deploy operation carries its spec"
        provider = self._providers.get(op_input.operation.provider_id)
        async with auto_heartbeat():
            if self._confirm_control:  # the change may have been resumed after a reboot
                await self._confirm_control(spec.app, provider.info.node_id)
            spec = spec.model_copy(update={"project": await get_app_project(self._store, spec.app)})
            await self._store.instances.record_intent(spec, provider.info.id, lease=spec.name)
            fault_injection.crash_if_fault_armed("instance.intended")
            loss = await announce_lost_volumes(self._store, provider, spec, self._clock())
            file_notes = await self._restore_files(op_input, spec)
            if op_input.operation.is_skipped:
                return await self._skip_job(provider, spec)
            try:
                await self._deliver_image(op_input, provider, spec.image, spec.image_pin, spec.project)
                await self._firewall.prepare_start(provider, spec)
                runner = ReleaseRunner(
                    self._store, provider, spec, self._handling, self._firewall.prepare_start, self._logs
                )
                release_notes = await runner.run(op_input.operation.release_steps)
                await self._record_job(spec, is_complete=False)  # even one that fails may have migrated something
                async with self._handling(provider.info.id, spec.name, EXPECTED_DEPLOY_EVENTS):
                    deployed = await self._deploy(op_input, provider, spec)
                    deployed = deployed.model_copy(update={"notes": (*file_notes, *deployed.notes)})
                    instance = deployed.model_copy(update={"notes": ()})
                    await self._store.instances.record(instance)
                    if loss:
                        await self._store.instances.record_problem(instance, loss)
                fault_injection.crash_if_fault_armed("instance.recorded")
                await self._record_notes(deployed)
                ready = await self._await_and_admit(op_input, provider, spec, instance)
                return ready.model_copy(update={"notes": (*release_notes, *deployed.notes)})
            except IarnetError as error:
                await attach_failure_logs(error, provider, spec)
                raise

    @activity.defn
    async def await_instance(self, op_input: OperationInput) -> Instance:
        """Wait for an instance that another operation has started."""
        spec = op_input.operation.spec
        assert spec is not None, "a ready operation carries its spec"
        provider = self._providers.get(op_input.operation.provider_id)
        async with auto_heartbeat():
            if op_input.operation.is_skipped:
                return await self._skip_job(provider, spec)
            try:
                return await self._await_and_admit(op_input, provider, spec)
            except IarnetError as error:
                await attach_failure_logs(error, provider, spec)
                raise

    @activity.defn
    async def run_member_command(self, op_input: OperationInput) -> None:
        """Run the operation's command in a member of a quorum. All of them can be repeated.

        Raises:
            NotReady: The command has failed, or the member does not run.
        """
        operation, app = op_input.operation, op_input.app
        provider = self._providers.get(operation.provider_id)
        async with auto_heartbeat():
            await self._check_epoch(op_input)
            try:
                session = await require_exec(provider).execute(operation.instance, operation.command)
                result = await collect_exec_result(session)
            except (NotFound, Conflict):
                if operation.kind == "step-down":
                    return
                result = ExecResult(exit_code=1, output=f"{operation.component} does not run.")
        if result.exit_code:
            reason = (result.output.strip().splitlines() or [f"It exited with status {result.exit_code}."])[-1]
            raise NotReady(
                f"`{' '.join(operation.command)}` failed in {operation.component}: {reason}",
                where=operation.instance,
                component=operation.component,
                hint=f"Check the members with `iarnet status {app}` and `iarnet logs {app}`. To change a database "
                f"that cannot stay writable meanwhile, stop it first with `iarnet apps stop {app}`.",
            )

    @activity.defn
    async def remove_instance(self, op_input: OperationInput) -> str | None:
        """Drain and stop the instance, save its written files, and remove it with its record and its lease.

        Returns:
            A note for the user if the instance had to be killed or has written files, else None.
        """
        operation = op_input.operation
        provider = self._providers.get(operation.provider_id)
        gateway = self._gateways.get(operation.provider_id)
        async with auto_heartbeat(), self.removal_locks.get(operation.instance), AsyncExitStack() as stack:
            await self._check_epoch(op_input)
            found = await provider.inspect(operation.instance)
            if found and found.app != op_input.app:
                # The name belongs to another application's instance, so ours was never created.
                return None
            if found and self._files:
                await self._files.prepare(operation.provider_id, operation.files)
            await stop_job_runs(self._store, op_input.app, operation.provider_id, self._clock, operation.instance)
            if found and self._logs:
                await stack.enter_async_context(self._logs.retain_during_removal(provider, found))
            spec = await self._store.instances.get_spec(operation.instance)
            drain_timeout_s = _select_drain_timeout_s(spec, hold=operation.hold)
            await gateway.drain_endpoint(operation.instance, drain_timeout_s, hold=operation.hold)
            fault_injection.crash_if_fault_armed("instance.drained")
            async with self._handling(provider.info.id, operation.instance, EXPECTED_REMOVE_EVENTS):
                saved = SaveResult()
                if found and self._files:
                    saved = await self._files.save(found, op_input.epoch, operation.files, op_input.deployment_id)
                killed = await provider.remove(operation.instance, op_input.epoch) or saved.was_killed
                note = await record_forced_kill(self._store, spec, self._clock()) if killed and spec else None
                fault_injection.crash_if_fault_armed("container.removed")
                # With `hold`, the capacity stays reserved for a rollback until the change ends.
                lease = "" if operation.hold else operation.instance
                await self._store.instances.delete(operation.instance, operation.provider_id, lease=lease)
            return " ".join(filter(None, (saved.note, note))) or None

    @activity.defn
    async def release_provider(self, op_input: OperationInput) -> None:
        """Remove the application's listeners, networks and requested volumes from a provider."""
        operation = op_input.operation
        provider = self._providers.get(operation.provider_id)
        async with auto_heartbeat():
            await self._check_epoch(op_input)
            await stop_job_runs(self._store, op_input.app, operation.provider_id, self._clock)
            await self._gateways.get(operation.provider_id).serve(op_input.app, operation.provider_id, ())
            fault_injection.crash_if_fault_armed("services.closed")
            if operation.files and operation.files.discard:  # first, because a kept container mounts the volumes
                for saved in await self._store.saved_files.list(op_input.app):
                    if saved.provider_id == operation.provider_id:
                        await delete_saved_files(self._store, self._providers, saved)
            await provider.release(op_input.app, op_input.epoch, operation.volumes)
            if operation.volumes:
                await self._store.volumes.delete(op_input.app, operation.provider_id, operation.volumes)

    async def _restore_files(self, op_input: OperationInput, spec: InstanceSpec) -> list[str]:
        operation = op_input.operation
        if not (self._files and operation.files and (operation.files.restore or operation.files.carry)):
            return []
        await self._check_epoch(op_input)
        run = {"workflow_id": activity.info().workflow_id or "", "run_id": activity.info().workflow_run_id or ""}
        return await self._files.restore(spec, operation.provider_id, operation.files, **run)

    async def _deploy(self, op_input: OperationInput, provider: Provider, spec: InstanceSpec) -> Instance:
        if not (self._files and op_input.operation.files and op_input.operation.files.may_recreate):
            return await provider.deploy(spec)
        async with self._files.guard_adoption(provider.info.id, spec, op_input.deployment_id):
            return await provider.deploy(spec)

    async def _record_job(self, spec: InstanceSpec, *, is_complete: bool) -> None:
        if spec.kind == "job":
            version = compute_job_version(spec)
            await self._store.apps.record_job(spec.app, spec.component, version, is_complete=is_complete)

    async def _skip_job(self, provider: Provider, spec: InstanceSpec) -> Instance:
        """Record a job as completed, so that status, backups and later plans treat it like one that has run."""
        if (failed := await provider.inspect(spec.name)) and failed.app == spec.app:
            async with self._handling(provider.info.id, spec.name, EXPECTED_REMOVE_EVENTS):
                if self._files:
                    await self._files.save(failed, spec.epoch)
                await provider.remove(spec.name, spec.epoch)
        volumes = [
            each.key for each in await self._store.volumes.list(spec.app) if each.provider_id == provider.info.id
        ]
        instance = build_skipped_instance(spec, provider.info.id, volumes)
        await self._store.instances.record(instance)
        return instance

    async def _record_notes(self, instance: Instance) -> None:
        subject = {"app": instance.app, "component": instance.component, "instance": instance.name}
        for note in instance.notes:
            event = {**subject, "time": self._clock(), "kind": "volume.conflict", "message": note}
            await self._store.events.add(AppEvent.model_validate(event))

    async def _deliver_image(
        self, op_input: OperationInput, provider: Provider, image: str, pin: ImagePin | None, project: str
    ) -> None:
        try:
            await deliver_image(provider, self._images, image, pin, project)
        except (ImageUnavailable, ProviderUnavailable):
            if not (self._rebuild and await self._rebuild(op_input, image)):
                raise
            await deliver_image(provider, self._images, image, pin, project)

    async def _check_epoch(self, op_input: OperationInput) -> None:
        """Raise `StaleEpoch` if a newer change has started.

        Providers check the epoch too, but the gateway does not, and it is called first.
        """
        app = await self._store.apps.get(op_input.app)
        if app.epoch > op_input.epoch:
            raise StaleEpoch(
                f"Epoch {op_input.epoch} of {app.name} was superseded by a newer change (epoch {app.epoch}).",
                where=op_input.operation.id,
                hint=f"Follow the newer change with `iarnet status {app.name}`.",
            )

    async def _await_and_admit(
        self, op_input: OperationInput, provider: Provider, spec: InstanceSpec, recorded: Instance | None = None
    ) -> Instance:
        """Wait for the operation's condition, and admit the instance to traffic once it is healthy.

        An instance that only has to be started is admitted later, by its `ready` operation.
        """
        if op_input.operation.port_discovery:
            await discover_port(provider, spec, op_input.operation.port_discovery)
        try:
            instance = await wait_for_instance(
                provider, spec, op_input.operation.until, recorded, self._firewall.prepare_start
            )
        except (InstanceExited, NotReady) as error:
            error.hint = f"{op_input.operation.failure_hint} {error.hint}".strip()
            raise
        fault_injection.crash_if_fault_armed("instance.ready")
        if instance != recorded:
            await self._store.instances.record(instance)
        if spec.is_completed_by(instance):
            await self._record_job(spec, is_complete=True)
        if op_input.operation.until == "healthy" and not spec.is_completed_by(instance):
            is_served = spec.component in spec.gateway_hosts
            admitted = await _with_listening_ports(provider, instance) if is_served else instance
            await self._withdraw_superseded(spec, op_input.operation.supersedes)
            await self._gateways.get(provider.info.id).admit_endpoint(admitted)
        return instance

    async def _withdraw_superseded(self, spec: InstanceSpec, provider_ids: Sequence[str]) -> None:
        """Delete a component's endpoints on lost providers, which would get traffic again when those return.

        The admission that follows applies both changes to the gateways together.
        """
        for provider_id in provider_ids:
            for endpoint in await self._store.traffic.list_endpoints(spec.app, provider_id):
                if endpoint.component == spec.component and endpoint.revision is not None:
                    await self._store.traffic.delete_endpoint(endpoint.instance, provider_id)


def _select_drain_timeout_s(spec: InstanceSpec | None, *, hold: bool) -> float:
    if spec and spec.container.drain_timeout_s is not None:
        return spec.container.drain_timeout_s
    return _HELD_DRAIN_TIMEOUT_S if hold else _DRAIN_TIMEOUT_S


async def _with_listening_ports(provider: Provider, instance: Instance) -> Instance:
    """Add the TCP ports that the instance listens on now to its undeclared ports, so that others can reach them."""
    known = {port.port for port in (*instance.ports, *instance.undeclared_ports) if port.protocol == "tcp"}
    inspection = get_port_inspection(provider)
    listeners = await inspection.list_listeners(instance.name) if inspection else None
    listening = {each.port for each in listeners or () if not each.loopback}
    found = (PortBinding(port=port) for port in sorted(listening - known))
    return instance.model_copy(update={"undeclared_ports": (*instance.undeclared_ports, *found)})


async def _build_services(provider: Provider, op_input: OperationInput) -> list[Service]:
    app, ports, network_size = op_input.app, op_input.operation.serves, op_input.operation.network_size
    if not ports:
        return []
    if provider.info.capabilities.native_services:
        pending = {"app": app, "provider_id": provider.info.id, "address": PENDING_ADDRESS, "subnet": PENDING_ADDRESS}
        return [Service(**dict(port), **pending, is_native=True) for port in ports]
    address_count = max(port.address_index for port in ports) + 1
    network = await require_app_networks(provider).ensure_network(app, address_count, network_size)
    location = {"app": app, "provider_id": provider.info.id, "subnet": network.subnet, "bridge": network.bridge}
    return [Service(**dict(port), **location, address=network.addresses[port.address_index]) for port in ports]


async def _wait_for_released_ports(provider: Provider, before: Sequence[Service], after: Sequence[Service]) -> None:
    """Wait until the host ports that are no longer served are free.

    Envoy closes a listener shortly after acknowledging its removal. A port that stays busy is reported by whichever
    operation needs it next.
    """
    freed = {(s.host_port, s.transport) for s in before} - {(s.host_port, s.transport) for s in after}
    with suppress(TimeoutError):
        async with asyncio.timeout(_PORT_RELEASE_TIMEOUT_S):
            for port, transport in freed:
                host = require_host_ports(provider)
                while port and not await host.is_host_port_free(port, transport):  # noqa: ASYNC110 - external
                    await asyncio.sleep(_PORT_POLL_INTERVAL_S)
