"""The task and the container of a job's run, and the plan's part in jobs. Pure."""

from collections.abc import Collection, Iterable, Mapping, Sequence
from typing import NamedTuple

from iarnet.errors import InvalidComponent
from iarnet.models.app import App
from iarnet.models.component import Component, EnvVar, PlacementConstraints
from iarnet.models.cron import CRON_HINT, validate_cron, validate_timezone
from iarnet.models.image import BuildRequest
from iarnet.models.instance import InstanceSpec
from iarnet.models.job import JobSchedule
from iarnet.models.plan import Operation
from iarnet.models.resources import MIB
from iarnet.models.task import Task, TaskResources, TaskSpec
from iarnet.planning.diff import COMMIT_OPERATION_ID

_ACTIVE_STATUSES = ("deploying", "running", "degraded", "failed")
# A change waits for the runs that it stops, within the timeouts of its own steps.
_MAX_STOP_GRACE_PERIOD_S = 60.0
_MIN_CPU_MILLIS, _MIN_MEMORY_BYTES = 10, 8 * MIB


class JobTarget(NamedTuple):
    """Where a job runs, and the spec from which its container is derived, with the application's current epoch.

    `volume_holder` is the name of the spec's instance if that has volumes. `is_busy` means that a change, a backup
    or a restore may be using them.
    """

    provider_id: str
    spec: InstanceSpec
    volume_holder: str = ""
    is_busy: bool = False


def is_app_active(app: App) -> bool:
    """Return whether an application may run jobs: it is not stopped, being deleted, or only imported."""
    return app.status in _ACTIVE_STATUSES


def validate_schedules(components: Iterable[Component]) -> None:
    """Raise `InvalidComponent` if a schedule is incomplete or invalid, or if two have the same name."""
    owners: dict[str, str] = {}
    for component, schedule in ((c, schedule) for c in components for schedule in c.schedules):
        key = f"{component.name}.schedules.{schedule.name}"
        if problem := _find_schedule_problem(component, schedule, owners.get(schedule.name), key):
            raise InvalidComponent(problem[0], where=key, component=component.name, hint=problem[1])
        owners[schedule.name] = component.name


def build_job_spec(target: JobTarget, name: str, timeout_s: float) -> TaskSpec:
    """Return the spec under which a run waits in the queue. It has neither the command nor the variables."""
    resources, options = target.spec.resources, target.spec.container
    return TaskSpec(
        name=name or target.spec.component,
        image=target.spec.image,
        resources=TaskResources(
            cpu_millis=max(resources.cpu_millis, _MIN_CPU_MILLIS),
            memory_bytes=max(resources.memory_bytes, _MIN_MEMORY_BYTES),
            storage_bytes=resources.storage_bytes,
            gpu_millis=resources.gpu_millis,
            bandwidth_bps=options.bandwidth_bps,
        ),
        placement=PlacementConstraints(providers=(target.provider_id,)),
        timeout_s=timeout_s,
        stop_grace_period_s=min(options.stop_grace_period_s, _MAX_STOP_GRACE_PERIOD_S),
        preemptible=False,
        cleanup=True,
    )


def retarget_run(task: Task, target: JobTarget) -> Task:
    """Return a run that has not started, with the provider, image and volumes that its component has now."""
    assert task.job is not None, "only the task of a job has a target"
    changes = {"revision": target.spec.revision, "epoch": target.spec.epoch}
    job = task.job.model_copy(update=changes | {"shares_volumes_with": target.volume_holder})
    placement = PlacementConstraints(providers=(target.provider_id,))
    spec = task.spec.model_copy(update={"image": target.spec.image, "placement": placement})
    return task.model_copy(update={"job": job, "spec": spec})


def build_job_instance(task: Task, template: InstanceSpec, command: Sequence[str]) -> InstanceSpec:
    """Return the instance of a run: a copy of `template` that gets no traffic and has no health check.

    A `command` replaces the entrypoint too, as with `exec`. Without one, the component's own command runs.
    """
    assert task.job is not None, "only the task of a job has such an instance"
    attempt, due_at = task.attempts[-1], task.job.due_at
    variables = {"IARNET_TASK_ID": task.id, "IARNET_JOB_NAME": task.job.name}
    variables |= {"IARNET_JOB_DUE_AT": f"{due_at:%Y-%m-%dT%H:%M:%SZ}" if due_at else ""}
    own = (EnvVar(name=name, value=value) for name, value in variables.items() if value)
    options = {"hostname": None, "tty": False, "stdin": False, "stop_grace_period_s": task.spec.stop_grace_period_s}
    # A quota counts a run with the default limit.
    options["cpu_limit_millis"] = min(template.container.cpu_limit_millis, template.resources.get_cpu_limit())
    changes = {
        "name": attempt.instance,
        "kind": "job",
        "project": task.project,
        "env": (*template.env, *own),
        "ports": (),
        "aliases": (),
        "health": None,
        "resources": task.spec.resources.to_resources(),
        "devices": attempt.devices,
        "container": template.container.model_copy(update=options),
    }
    return template.model_copy(update=changes | ({"entrypoint": (), "command": tuple(command)} if command else {}))


def add_job_builds(
    operations: Sequence[Operation],
    components: Iterable[Component],
    builds: Mapping[str, BuildRequest],
    architectures: Collection[str],
) -> tuple[Operation, ...]:
    """Add the builds of the components that run only on a schedule, whose images no instance needs."""
    planned = {op.build.image for op in operations if op.build}
    wanted = (builds[c.name] for c in components if c.schedules and not c.replicas and c.name in builds)
    added = [
        Operation(
            id=f"build.{build.component}",
            kind="build",
            component=build.component,
            build=build.model_copy(update={"architectures": tuple(sorted(architectures))}),
            reason=f"scheduled jobs need image {image}",
        )
        for image, build in {each.image: each for each in wanted if each.image not in planned}.items()
    ]
    ids = tuple(op.id for op in added)
    rest = (
        op.model_copy(update={"after": (*op.after, *ids)}) if op.id == COMMIT_OPERATION_ID else op
        for op in operations
    )
    return (*added, *rest)


def _find_schedule_problem(
    component: Component, schedule: JobSchedule, namesake: str | None, key: str
) -> tuple[str, str] | None:
    """Return a message and a hint. `namesake` is the component that already has a schedule of this name."""
    if namesake:
        return f"{namesake} and {component.name} both have a schedule named {schedule.name}.", "Rename one of them."
    if not schedule.cron:
        return f"The schedule {schedule.name} has no cron expression.", f"Set {key}.cron."
    if component.replicas and not schedule.command:
        hint = f"Set {key}.command, or {component.name}.replicas=0 to run the component only on its schedule."
        return f"The schedule {schedule.name} has no command.", hint
    try:
        validate_cron(schedule.cron)
        validate_timezone(schedule.timezone)
    except ValueError as error:
        return f"The schedule {schedule.name} is invalid: {error}", CRON_HINT
    return None
