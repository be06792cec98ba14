"""State transitions of a task, and the instance and lease of its attempts."""

import re
from datetime import datetime, timedelta

from iarnet.models.allocation import build_allocation_name
from iarnet.models.component import TASK_CAPABILITIES, EnvVar, SharedMount, Volume
from iarnet.models.devices import DeviceGrant
from iarnet.models.instance import Instance, InstanceSpec, PortBinding
from iarnet.models.lease import Lease
from iarnet.models.model_binding import KEY_VARIABLE, build_model_variables
from iarnet.models.names import NAMED_VOLUME_KEY
from iarnet.models.own_volume import (
    CHECKPOINT_DIR,
    CHECKPOINT_DIR_VARIABLE,
    CHECKPOINT_VOLUME,
    FALLBACK_HOME,
    HOME_VOLUME,
    TEMPORARY_CHECKPOINT_DIR,
)
from iarnet.models.preemption import Preemption
from iarnet.models.quantity import format_size
from iarnet.models.task import (
    DISK_PRESSURE_CODE,
    GANG_FAILED_CODE,
    PREEMPTED_CODE,
    Task,
    TaskAttempt,
    TaskError,
    TaskOutcome,
    TaskSpec,
)
from iarnet.models.task_volumes import HostMount
from iarnet.models.workload import TASK_APP, TASK_EPOCH, name_task_image_app
from iarnet.scheduling.queue.gang_members import build_gang_network, build_gang_variables
from iarnet.secrets.base import name_task_key_secret, qualify_secret_name

STOPPED = TaskError(code="Cancelled", message="The task was stopped.")

_APPLICATION_ADVICE = re.compile(
    r"iarnet (retry|deploy|apps stop|status) |--set |\b(component|deploy|deployment|repository)\b", re.I
)


def begin_attempt(task: Task, provider_id: str, now: datetime) -> Task:
    """Return a queued task with a new attempt on a provider."""
    number = task.next_attempt_number
    instance = task.next_instance
    if task.terms and not task.terms.granted_at:
        expires_at = now + timedelta(seconds=task.terms.duration_s)
        task = task.model_copy(update={"terms": task.terms.model_copy(update={"expires_at": expires_at})})
    attempt = TaskAttempt(number=number, provider_id=provider_id, instance=instance, assigned_at=now)
    return task.model_copy(update={"state": "starting", "message": "", "attempts": (*task.attempts, attempt)})


def mark_deployed(task: Task, now: datetime) -> Task:
    """Return the task just before its instance is requested. From then on, it may have run.

    A task that has to stop is unchanged.
    """
    return task if find_interruption(task) else task.update_attempt(deployed_at=task.attempts[-1].deployed_at or now)


def mark_preempted(task: Task, preemption: Preemption) -> Task:
    """Return an active task after it was chosen as a victim. One that is ending anyway is unchanged."""
    return task if task.is_ending or not task.active_attempt else task.update_attempt(preemption=preemption)


def find_interruption(task: Task) -> tuple[TaskOutcome, TaskError] | None:
    """Return the outcome of an attempt that has to stop early: on request, for a higher priority or with its gang."""
    attempt = task.attempts[-1]
    if task.is_stop_requested:
        return "stopped", STOPPED
    if attempt.preemption:
        hint = "Set retries to have it run again, raise its priority, or make it non-preemptible."
        if attempt.preemption.overuse:
            hint = (
                "Set retries to have it wait for the quota and run again. "
                f"See `iarnet admin quotas show {task.project}`."
            )
        return "failed", TaskError(code=PREEMPTED_CODE, message=attempt.preemption.describe(), hint=hint)
    if member := attempt.failed_member:
        message, hint = f"Task {member}, a member of its gang, did not succeed.", f"See `iarnet tasks show {member}`."
        return "stopped", TaskError(code=GANG_FAILED_CODE, message=message, where=member, hint=hint)
    return None


def mark_running(
    task: Task, started_at: datetime, ports: tuple[PortBinding, ...] = (), devices: tuple[DeviceGrant, ...] = ()
) -> Task:
    """Return the task after its instance has started with these ports and devices.

    A peer picks devices again if its reservation has expired, so they may differ from those of the assignment.
    """
    task = task.update_attempt(devices=devices) if devices else task
    published = tuple(port for port in ports if port.host_port)
    started = task.update_attempt(started_at=task.attempts[-1].started_at or started_at, ports=published)
    return started.model_copy(update={"state": "running", "message": ""})


def decide_attempt(task: Task, outcome: TaskOutcome, error: TaskError | None = None) -> Task:
    """Return the task with the outcome of its attempt. The first decision stands."""
    return task if task.attempts[-1].outcome else task.update_attempt(outcome=outcome, error=error)


def record_exit(task: Task, instance: Instance) -> Task:
    """Return the task after its instance has exited."""
    task = task.update_attempt(exit_code=instance.exit_code)
    if instance.preemption and (verdict := find_interruption(task := mark_preempted(task, instance.preemption))):
        return decide_attempt(task, *verdict)
    if instance.storage_stop:
        task = record_storage_stop(task, instance)
    if instance.exceeded_disk_limit:
        message = f"The task exceeded its disk limit of {format_size(task.spec.resources.storage_bytes)}."
        where, hint = "resources.storage_bytes", "Request more disk space."
        error = TaskError(code="DiskLimitExceeded", message=message, where=where, hint=hint)
        return decide_attempt(task, "failed", error)
    if instance.exit_code == 0 and not instance.oom_killed:
        return decide_attempt(task, "succeeded")
    if instance.device_problem:
        return decide_attempt(task, "failed", describe_lost_device(instance))
    code, hint = "InstanceExited", f"See `iarnet tasks logs {task.id}`."
    if instance.oom_killed:
        code, hint = "OutOfMemory", f"Request more than {format_size(task.spec.resources.memory_bytes)} of memory."
    message = f"The task {instance.exit_description}" + (f": {instance.message}" if instance.message else ".")
    if instance.exit_code == 0:
        message = "A process of the task ran out of memory and was killed, although its command exited with 0."
    return decide_attempt(task, "failed", TaskError(code=code, message=message, where=instance.name, hint=hint))


def record_storage_stop(task: Task, instance: Instance) -> Task:
    """Return the task with the outcome of the attempt whose instance has a `storage_stop`, if that is active."""
    if not task.active_attempt or task.active_attempt.instance != instance.name:
        return task
    kept = "Its volumes are kept." if task.job else "Its files stay on the provider until the task is removed."
    message, hint = f"The task {instance.exit_description}.", f"Write less, or request more storage. {kept}"
    error = TaskError(code=DISK_PRESSURE_CODE, message=message, where=instance.name, hint=hint)
    return decide_attempt(task, "failed", error)


def describe_lost_device(instance: Instance) -> TaskError:
    """Return the error of an attempt whose instance has a `device_problem`."""
    hint = "See `iarnet providers gpus`. Set retries to have such a task run again on a healthy device."
    return TaskError(code="DeviceLost", message=instance.device_problem, where=instance.provider_id, hint=hint)


def adapt_error(task: Task, error: TaskError) -> TaskError:
    """Reword a provider's error, which takes the task for a component of an application."""
    hint = "Correct the task or choose another provider, and submit it again."
    message = re.sub(rf"^{task.id} (?=[a-z])", "The task ", error.message)
    return error.model_copy(
        update={"message": message, "hint": hint if _APPLICATION_ADVICE.search(error.hint) else error.hint}
    )


def has_new_outputs(task: Task) -> bool:
    """Return whether the program of the decided attempt has exited, and nothing is recorded about its outputs."""
    attempt = task.attempts[-1]
    return task.spec.outputs and attempt.exit_code is not None and attempt.outputs is None


def awaits_outputs(task: Task) -> bool:
    """Return whether only the collection of its last attempt's outputs keeps a task from finishing."""
    return has_new_outputs(task) and not will_retry(task)


def will_retry(task: Task) -> bool:
    """Return whether another attempt follows the decided one."""
    attempt = task.attempts[-1]
    failed = attempt.outcome not in ("succeeded", "stopped") or (
        attempt.outcome == "stopped" and bool(attempt.failed_member)
    )
    return (
        failed
        and not (task.is_stop_requested or attempt.was_filling_disk or attempt.holds_final_outputs)
        and len(task.attempts) <= task.spec.retries
    )


def end_attempt(task: Task, now: datetime, *, is_retained: bool = False) -> Task:
    """Return the task after its decided attempt: queued for a retry, or finished."""
    task = task.update_attempt(finished_at=now, is_retained=is_retained or task.attempts[-1].holds_outputs)
    if will_retry(task):
        return task.model_copy(update={"state": "queued", "message": ""})
    last = task.attempts[-1]
    ended = {"state": last.outcome, "error": last.error, "exit_code": last.exit_code, "finished_at": now}
    return task.model_copy(update=ended | {"message": ""})


def withdraw_attempt(task: Task, reason: str, now: datetime) -> Task:
    """Return the task to the queue because its provider could not start it after all. The attempt does not count."""
    queued = task.model_copy(update={"state": "queued", "message": reason, "attempts": task.attempts[:-1]})
    return request_stop(queued, now) if task.is_stop_requested else queued


def request_stop(task: Task, now: datetime) -> Task:
    """Return the task after a request to stop it. One that waits ends at once."""
    if task.is_finished:
        return task
    task = task.model_copy(update={"is_stop_requested": True})
    ended = {"state": "stopped", "error": STOPPED, "message": "", "finished_at": now}
    return task if task.active_attempt else task.model_copy(update=ended)


def skip_task(task: Task, dependency: Task, now: datetime) -> Task:
    """Return the task after a dependency has finished without success."""
    error = TaskError(
        code="DependencyFailed",
        message=f"Task {dependency.id}, on which this task depends, ended as {dependency.state}.",
        where=dependency.id,
        hint="Fix that task, and submit both again.",
    )
    return task.model_copy(update={"state": "skipped", "error": error, "message": "", "finished_at": now})


def build_task_lease(task: Task) -> Lease:
    """Return the ledger's entry for the task's last attempt."""
    attempt = task.attempts[-1]
    return Lease(
        id=attempt.instance,
        provider_id=attempt.provider_id,
        app=TASK_APP,
        project=task.project,
        component=task.id,
        instance=attempt.instance,
        resources=task.spec.resources.to_resources(),
        bandwidth_bps=task.spec.resources.bandwidth_bps,
        state="reserved" if task.terms else "active",
        expires_at=task.terms.expires_at if task.terms else None,
        parent=build_allocation_name(task.spec.allocation) if task.spec.allocation else None,
        device_needs=task.spec.devices,
        devices=attempt.devices,
        epoch=TASK_EPOCH,
    )


def build_task_instance(task: Task, owner: str, network_size: int) -> InstanceSpec:
    """Return the instance of the task's last attempt. `network_size` is the most tasks that may run beside it."""
    spec, attempt, gang = task.spec, task.attempts[-1], build_gang_network(task)
    env = {
        "IARNET_TASK_ID": task.id,
        "IARNET_TASK_ATTEMPT": str(attempt.number),
        "IARNET_TASK_INDEX": str(task.index),
        "IARNET_TASK_COUNT": str(spec.count),
        # Python would otherwise hold its output back until 8 KiB have accumulated.
        **({} if spec.type == "vm" else {"PYTHONUNBUFFERED": "1"}),
        **_build_checkpoint_variable(task),
        **build_gang_variables(task, gang),
    } | spec.env
    return InstanceSpec(
        name=attempt.instance,
        app=TASK_APP,
        component=task.id,
        kind="job",
        workload=spec.type,
        owner=owner,
        revision=1,
        replica=attempt.number,
        epoch=TASK_EPOCH,
        image=task.image,
        image_app=name_task_image_app(task.project) if task.build else None,
        entrypoint=spec.entrypoint,
        command=spec.command or None,
        env=(
            *(EnvVar(name=name, value=value) for name, value in env.items() if name not in spec.secrets),
            *(EnvVar(name=name, secret=secret) for name, secret in _qualify_secrets(task).items()),
            *(each for each in _list_model_variables(task) if each.name not in {*env, *spec.secrets}),
        ),
        resources=spec.resources.to_resources(),
        mounts=_list_volume_mounts(task),
        host_mounts=tuple(HostMount(source=v.host_path, path=v.path) for v in spec.volumes if v.host_path),
        device_needs=spec.devices,
        devices=attempt.devices,
        volumes=_build_own_volumes(task),
        vm=spec.vm,
        ports=tuple(PortBinding(**dict(port)) for port in spec.ports),
        user=spec.user,
        working_dir=spec.working_dir,
        network_size=network_size,
        task_files=spec.uses_files,
        workdir_outputs=spec.outputs and task.build is not None,
        allocation=build_allocation_name(spec.allocation) if spec.allocation else None,
        aliases=(gang.host,) if gang else (),
        gang=gang,
        priority=spec.priority,
        preemptible=spec.preemptible,
        is_claim=task.kind == "claim",
        project=task.project,
        capabilities=_list_capabilities(spec),
        # With its input open, a claim's shell or interpreter waits instead of exiting.
        container=spec.build_container_options().model_copy(update={"stdin": task.kind == "claim"}),
    )


def list_task_secrets(task: Task) -> dict[str, str]:
    """Return the stored name of each of a task's secrets, by variable."""
    key = {KEY_VARIABLE: name_task_key_secret(task.project, task.id)} if task.spec.models else {}
    return _qualify_secrets(task) | key


def _qualify_secrets(task: Task) -> dict[str, str]:
    return {variable: qualify_secret_name(task.project, name) for variable, name in task.spec.secrets.items()}


def _list_model_variables(task: Task) -> tuple[EnvVar, ...]:
    secret = name_task_key_secret(task.project, task.id)
    return build_model_variables(task.spec.models[0], f"task.{task.id}", secret) if task.spec.models else ()


def _build_checkpoint_variable(task: Task) -> dict[str, str]:
    if task.claim or task.spec.type != "container":
        return {}
    return {CHECKPOINT_DIR_VARIABLE: CHECKPOINT_DIR if task.attempts[-1].volume else TEMPORARY_CHECKPOINT_DIR}


def _build_own_volumes(task: Task) -> tuple[Volume, ...]:
    """Return the own volume that the last attempt mounts, if any. A provider moves a home to that of the user."""
    name, path = (HOME_VOLUME, FALLBACK_HOME) if task.claim else (CHECKPOINT_VOLUME, CHECKPOINT_DIR)
    return (Volume(name=name, path=path, key=key),) if (key := task.attempts[-1].volume) else ()


def _list_capabilities(spec: TaskSpec) -> tuple[str, ...]:
    dropped = {name.upper().removeprefix("CAP_") for name in spec.options.cap_drop}
    return () if spec.type != "container" or "ALL" in dropped else tuple(sorted(TASK_CAPABILITIES - dropped))


def _list_volume_mounts(task: Task) -> tuple[SharedMount, ...]:
    copies = task.attempts[-1].volume_copies
    return tuple(
        SharedMount(
            resource=TASK_APP if each.name in copies else each.name,
            key=copies.get(each.name, NAMED_VOLUME_KEY),
            path=each.path,
            read_only=each.read_only,
        )
        for each in task.spec.volumes
        if each.name
    )
