"""Problems that the recorded state of an application's instances shows."""

from collections.abc import Iterable, Iterator
from datetime import datetime

from iarnet.models.app import App, Revision
from iarnet.models.component import Component
from iarnet.models.instance import Instance, InstanceSpec
from iarnet.models.problem import Problem
from iarnet.models.quantity import format_size
from iarnet.models.resources import MIB
from iarnet.planning.smoke_tests import is_smoke_tested

MEMORY_KILL, WORKER_EXIT = "memory-kill", "worker-exit"

_MIN_SUGGESTED_MIB = 1024


def list_app_problems(app: App, revision: Revision, instances: Iterable[Instance]) -> tuple[Problem, ...]:
    """Return the problems of an application's instances, and those of its last smoke test that still apply."""
    tested = (each for each in app.problems if is_smoke_tested(revision.get_component(each.component)))
    return (*list_instance_problems(revision, instances), *tested)


def list_instance_problems(revision: Revision, instances: Iterable[Instance]) -> list[Problem]:
    """Return the problems of a revision's instances, each once for its component."""
    found = {
        (problem.component, problem.code): problem
        for instance in instances
        if (component := revision.get_component(instance.component))
        for problem in _find_problems(component, instance)
    }
    return list(found.values())


def describe_memory_kill(spec: InstanceSpec, instance: Instance, time: datetime, *, is_resource: bool) -> Problem:
    """Return the problem of an instance in which the kernel has killed a process, at a time in UTC."""
    limit = instance.memory_limit_bytes or spec.memory_limit_bytes
    mib = suggest_memory_mib(limit)
    command = (
        f"iarnet resources set {spec.app} --set memory={mib}Mi"
        if is_resource
        else _format_override(spec.app, f"{spec.component}.memory={mib}Mi")
    )
    return Problem(
        code=MEMORY_KILL,
        component=spec.component,
        message=f"A process of {spec.component} ran out of memory and was killed at {time:%Y-%m-%d %H:%M:%S} UTC."
        + (f" Its limit is {format_size(limit)}." if limit else ""),
        remedy=f"Raise the limit: `{command}`.",
    )


def describe_worker_exit(worker: Component | InstanceSpec, instance: Instance, log: Iterable[str] = ()) -> Problem:
    """Return the problem of a worker that has exited by itself. `log` holds its last lines, redacted."""
    app, name = instance.app, instance.component
    if instance.is_complete(worker):
        outcome = "is not restarted"
        remedy = f"To restart it after every exit: `{_format_override(app, f'{name}.restart=always')}`."
    else:
        outcome = f"is restarted under the restart policy {worker.container.restart}"
        remedy = f"To find the cause: `iarnet logs {app} --component {name}`."
    time = f" at {instance.finished_at:%Y-%m-%d %H:%M:%S} UTC" if instance.finished_at else ""
    return Problem(
        code=WORKER_EXIT,
        component=name,
        message=f"The worker {name} {instance.exit_description}{time}, and {outcome}.",
        evidence=tuple(log),
        remedy=f"{remedy} If it is meant to run once: `{_format_override(app, f'{name}.kind=job')}`.",
    )


def suggest_memory_mib(limit_bytes: int) -> int:
    """Return the memory limit, in MiB, to suggest after a kill at `limit_bytes`."""
    return max(_MIN_SUGGESTED_MIB, 2 * limit_bytes // MIB)


def _find_problems(component: Component, instance: Instance) -> Iterator[Problem]:
    if instance.storage_stop:
        message, remedy = instance.explain_storage_stop()
        yield Problem(code="storage-stop", component=component.name, message=message, remedy=remedy)
    # A deployment can see the exit before the monitor has recorded its problem, which then replaces this one.
    if component.kind == "worker" and instance.is_complete(component):
        yield describe_worker_exit(component, instance)
    yield from instance.problems


def _format_override(app: str, override: str) -> str:
    return f"iarnet deploy {app} --no-fetch --set {override}"
