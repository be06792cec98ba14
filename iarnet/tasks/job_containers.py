"""The containers of jobs. Unlike those of other tasks, they belong to an application (decision 0214)."""

import asyncio
from collections.abc import Callable, Coroutine
from contextlib import suppress
from dataclasses import dataclass
from typing import Any

from iarnet.errors import Cancelled, ChangeInProgress, Conflict, IarnetError, NotFound, ProviderRefused, StaleEpoch
from iarnet.models.app import App, AppEvent, Revision
from iarnet.models.component import Component
from iarnet.models.instance import Instance, InstanceSpec
from iarnet.models.job import JobRun
from iarnet.models.provider import ProviderState
from iarnet.models.task import Task
from iarnet.planning.bindings import insert_addresses, map_addresses
from iarnet.planning.desired_state import build_instance_specs
from iarnet.planning.drift import CHANGING_STATUSES
from iarnet.planning.resource_demands import placement_demand
from iarnet.providers.base import Provider
from iarnet.providers.capabilities import require_native_services
from iarnet.scheduling.placement.aliases import list_provider_aliases
from iarnet.scheduling.placement.filters import filter_by_capabilities, filter_by_registry
from iarnet.scheduling.queue.task_lifecycle import request_stop
from iarnet.secrets.base import SecretStore, app_secret_prefix
from iarnet.store.base import Clock, Store
from iarnet.tasks.job_runs import JobTarget, build_job_instance, is_app_active, retarget_run

PrepareStart = Callable[[Provider, InstanceSpec], Coroutine[Any, Any, None]]
"""Puts an application's firewall rules in place before one of its containers starts."""

_POLL_INTERVAL_S = 0.5
_FAILED_OUTCOMES = ("failed", "timed_out", "lost")


@dataclass(frozen=True)
class JobContainers:
    """The steps in which the attempt of a job differs from that of another task."""

    store: Store
    secrets: SecretStore
    prepare_start: PrepareStart | None
    clock: Clock

    async def prepare(self, task: Task, provider: Provider) -> InstanceSpec:
        """Return the instance of a run, after waiting while a change, backup or restore may be using its volumes.

        Raises:
            Cancelled: The application has been stopped or deleted.
            StaleEpoch: The component has moved to another provider.
            IarnetError: As `find_job_target`, or a firewall rule would not hold.
        """
        target = await self._wait_for_target(task)
        if target.provider_id != provider.info.id:
            raise StaleEpoch(f"{target.spec.component} has moved to {target.provider_id}.", where=provider.info.id)
        spec = build_job_instance(task, target.spec, await self.store.jobs.get_command(task.id) or ())
        # A component without replicas has no stored spec, which would already have the addresses of its resources.
        if revision := await self.store.revisions.get(spec.app, spec.revision):
            is_native = provider.info.capabilities.native_services
            get_host = require_native_services(provider).get_service_host if is_native else None
            spec = insert_addresses(spec, map_addresses(revision, get_host))
        if self.prepare_start:
            await self.prepare_start(provider, spec)
        return spec

    async def is_outdated(self, task_id: str) -> bool:
        """Return whether a change or a move has overtaken the start of a run, so that another try can succeed."""
        task = await self.store.tasks.get(task_id)
        has_moved = task.attempts[-1].provider_id not in task.spec.placement.providers
        return has_moved or _get_job(task).epoch < await self._read_epoch(task)

    async def can_run_elsewhere(self, task: Task) -> bool:
        """Return whether the next run of a scheduled job would get another provider than this one has."""
        job = _get_job(task)
        with suppress(NotFound, Conflict, ChangeInProgress, ProviderRefused):
            target = await find_job_target(self.store, job.app, job.component)
            return bool(job.name) and target.provider_id != task.attempts[-1].provider_id
        return False

    async def remove(self, task: Task, provider: Provider) -> None:
        """Remove the container of a run with the application's current epoch, so that it fences no change."""
        while True:
            epoch = await self._read_epoch(task)
            try:
                await provider.remove(task.attempts[-1].instance, epoch)
                return
            except StaleEpoch:
                if epoch == await self._read_epoch(task):
                    raise

    async def load_secrets(self, task: Task) -> None:
        """Read the component's secrets, because a process can redact only those that it has seen."""
        job = _get_job(task)
        revision = await self.store.revisions.get(job.app, job.revision)
        component = revision and revision.get_component(job.component)
        names = {
            *await self.secrets.names(app_secret_prefix(job.app)),
            *(component.secret_names if component else ()),
        }
        for name in names | {*(revision.settings.secrets.values() if revision else ())}:
            if await self.secrets.get_version(name):
                await self.secrets.get(name)

    async def report_outcome(self, task: Task) -> None:
        """Add `job.failed` for a scheduled job's decided attempt, or `job.succeeded` if that ends its failures."""
        job, attempt = _get_job(task), task.attempts[-1]
        error = attempt.error if attempt.outcome in _FAILED_OUTCOMES else None
        is_failing = any(s.name == job.name and s.is_failing for s in await self.store.jobs.list_states(job.app))
        if not (job.name and (error or (is_failing and attempt.outcome == "succeeded"))):
            return
        event = AppEvent(
            time=self.clock(),
            app=job.app,
            component=job.component,
            kind="job.failed" if error else "job.succeeded",
            message=f"run {task.id} of job {job.name} " + (f"failed: {error.message}" if error else "succeeded"),
            data={"job": job.name, "task_id": task.id},
        )
        await self.store.events.add(event)
        changes = {"is_failing": error is not None}
        with suppress(NotFound):  # the application has been deleted
            await self.store.jobs.update_state(job.app, job.name, lambda state: state.model_copy(update=changes))

    async def _wait_for_target(self, task: Task) -> JobTarget:
        """Return a target that was still free after the run had been recorded with it.

        A change writes the application's status before it looks for runs to stop, so one of them sees the other.
        """
        recorded = None
        while True:
            if not await is_run_wanted(self.store, task):
                raise Cancelled("The application has been stopped.")
            try:
                target = await find_job_target(self.store, _get_job(task).app, _get_job(task).component)
            except ChangeInProgress:
                target = None
            if target is None or target.is_busy:
                waiting = {"message": f"Waiting for a change of {_get_job(task).app} to end."}
                await self.store.tasks.update(task.id, lambda current: current.model_copy(update=waiting))  # noqa: B023
                await asyncio.sleep(_POLL_INTERVAL_S)
            elif target == recorded:
                return target
            else:
                await record_target(self.store, task.id, recorded := target)

    async def _read_epoch(self, task: Task) -> int:
        """Return the newest epoch of a run's application, even a deleted one."""
        job = _get_job(task)
        try:
            return (await self.store.apps.get(job.app)).epoch
        except NotFound:
            return max(
                (each.epoch for each in await self.store.deployments.list(job.app, limit=1)), default=job.epoch
            )


async def find_job_target(store: Store, app_name: str, component_name: str) -> JobTarget:
    """Return the provider and the spec for a job of a component: those of an instance of the running revision.

    Raises:
        NotFound: The application or the component does not exist.
        ChangeInProgress: The component has no instance at this point of a change.
        Conflict: The application or the component is not running.
        ProviderRefused: The component has no replicas, and no provider of its application can run it.
    """
    app = await store.apps.get(app_name)
    if not is_app_active(app):
        raise Conflict(
            f"Application {app.name} is not running.", where=app.name, hint=f"Run `iarnet apps start {app.name}`."
        )
    revision = await store.revisions.get(app.name, app.revision)
    states = {state.info.id: state for state in await store.providers.list_states()}
    instances = [each for each in await store.instances.list(app=app.name) if each.provider_id in states]
    component = revision and revision.get_component(component_name)
    if own := [each for each in instances if each.component == component_name]:
        image = revision.images.get(component_name) if revision else None

        def rank(each: Instance) -> tuple[object, ...]:
            state = states[each.provider_id]
            is_current = (each.image == image, each.revision <= app.revision)
            return (*is_current, state.status == "active", not state.is_cordoned, each.revision, -each.replica)

        if target := await _copy_instance(store, app, max(own, key=rank)):
            return target
    elif revision and component and not component.replicas:
        used = {each.provider_id for each in instances}
        return await _derive_target(store, app, revision, component, [*states.values()], used)
    raise _explain_missing_instance(app, revision, component_name)


async def record_target(store: Store, task_id: str, target: JobTarget) -> None:
    """Store the target of a run that has not started."""
    await store.tasks.update(task_id, lambda current: retarget_run(current, target))


async def is_run_wanted(store: Store, task: Task) -> bool:
    """Return whether the application of a run still exists and is not stopped."""
    try:
        is_active = is_app_active(await store.apps.get(_get_job(task).app))
    except NotFound:
        return False
    # Another application may have taken the name.
    return is_active and await store.jobs.get_command(task.id) is not None


async def stop_job_runs(store: Store, app: str, provider_id: str, clock: Clock, instance: str | None = None) -> None:
    """Stop an application's runs on a provider, or those that mount an instance's volumes, and wait for their end."""
    while runs := [
        run
        for run in await store.jobs.list_runs(app, is_unfinished=True)
        if (attempt := run.active_attempt)
        and attempt.provider_id == provider_id
        and instance in (None, _get_job(run).shares_volumes_with)
    ]:
        for run in runs:
            await store.tasks.update(run.id, lambda current: request_stop(current, clock()))
        await asyncio.sleep(_POLL_INTERVAL_S)


async def _copy_instance(store: Store, app: App, instance: Instance) -> JobTarget | None:
    if (spec := await store.instances.get_spec(instance.name)) is None:
        return None
    target = JobTarget(instance.provider_id, spec.model_copy(update={"epoch": app.epoch}))
    if not (spec.volumes or spec.mounts or instance.volumes):
        return target
    is_busy = app.status in CHANGING_STATUSES or await store.backups.is_paused(app.name, instance.name)
    return target._replace(volume_holder=instance.name, is_busy=is_busy)


async def _derive_target(
    store: Store, app: App, revision: Revision, component: Component, states: list[ProviderState], used: set[str]
) -> JobTarget:
    """Return the target of a component without replicas: on one of the `used` providers, if there are any."""
    adoption = next((each for each in await store.controls.list(app.name) if each.is_adopted_here), None)
    states = [s for s in states if s.info.adopted_origin_id == (adoption.claim.origin_id if adoption else "")]
    aliases = list_provider_aliases([s.info for s in states], adoption.aliases) if adoption else {}
    allowed = [aliases.get(name, name) for name in (component.placement.providers if component.placement else ())]
    states = [s for s in states if s.info.runs_containers and s.info.id in (used or allowed or [s.info.id])]
    single = component.model_copy(update={"replicas": 1})
    demands = [placement_demand(single).model_copy(update={"requirements": ()})]
    obstacles = {s.info.id: filter_by_capabilities(demands, s) or filter_by_registry(demands, s) for s in states}
    if not (usable := [s for s in states if not obstacles[s.info.id]]):
        reasons = "; ".join(f"{id}: {reason}" for id, reason in obstacles.items()) or "it has none"
        hint = f"Change {component.name}, or move {app.name} to another provider with `iarnet apps move`."
        raise ProviderRefused(f"No provider of {app.name} can run the job ({reasons}).", where=app.name, hint=hint)

    def rank(state: ProviderState) -> tuple[object, ...]:
        info = state.info
        is_untrusted = bool(component.secret_names) and not info.trusted_with_secrets
        return (state.status != "active", is_untrusted, bool(info.node_id), info.origin != "internal", info.id)

    provider_id = min(usable, key=rank).info.id
    served = {each.component: each.address_index for each in await store.traffic.list_services(app.name, provider_id)}
    owner = await store.installation.get_or_create_owner("")
    (spec,) = build_instance_specs(revision, single, {}, owner, app.epoch, served)
    hint = f"Give it an instance with `iarnet scale -a {app.name} {component.name}=1`."
    # Backups, moves and the firewall all go by an application's instances.
    if spec.volumes or spec.mounts:
        raise Conflict(f"{component.name} has volumes, but no instance.", where=component.name, hint=hint)
    if not used and (revision.bindings or await store.firewall.list_rules(app.name)):
        raise Conflict(f"{app.name} has firewall rules or bindings, but no instance.", where=app.name, hint=hint)
    return JobTarget(provider_id, spec)


def _explain_missing_instance(app: App, revision: Revision | None, component: str) -> IarnetError:
    if revision and not revision.get_component(component):
        hint = f"Available components: {', '.join(each.name for each in revision.components)}."
        return NotFound(f"Application {app.name!r} has no component {component!r}.", where=component, hint=hint)
    if app.status in CHANGING_STATUSES:
        hint = f"Try again when the change has ended. See `iarnet status {app.name}`."
        return ChangeInProgress(f"{component} has no instance yet.", where=component, hint=hint)
    hint = f"Run `iarnet retry {app.name} --on-failure hold`, which keeps an instance that fails."
    return Conflict(f"{component} has no instance to copy.", where=component, hint=hint)


def _get_job(task: Task) -> JobRun:
    assert task.job is not None, "only the task of a job gets here"
    return task.job
