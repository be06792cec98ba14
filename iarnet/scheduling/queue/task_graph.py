"""Expansion of a submission into tasks: arrays, IDs and dependencies."""

import hashlib
import json
from collections import Counter
from collections.abc import Mapping, Sequence
from datetime import datetime
from graphlib import CycleError, TopologicalSorter

from iarnet.errors import DependencyCycle, InvalidInput
from iarnet.models.project import DEFAULT_PROJECT
from iarnet.models.task import MAX_SUBMISSION_SIZE, Task, TaskSpec
from iarnet.models.task_files import ResolvedInput, TaskInput, build_outputs_id

_ID_LENGTH = 12
_MAX_DEPENDENCIES = 10_000


def expand_submission(
    specs: Sequence[TaskSpec], key: str, actor: str, now: datetime, project: str = DEFAULT_PROJECT
) -> list[Task]:
    """Return a task for each element of each spec, in the order of the specs.

    The IDs are derived from `project`, `actor` and `key`, so a repeated submission yields the same ones.

    Raises:
        InvalidInput: A name is used twice, or the submission is too large.
        DependencyCycle: The tasks depend on each other in a cycle.
    """
    specs = [_depend_on_inputs(spec) for spec in specs]
    _require_valid_graph(specs)
    fingerprint = _hash([spec.model_dump(mode="json") for spec in specs])
    origin = [actor, key] if project == DEFAULT_PROJECT else [project, actor, key]
    ids = [[_hash([*origin, position, n]) for n in range(spec.count)] for position, spec in enumerate(specs)]
    named = {spec.name: elements for spec, elements in zip(specs, ids, strict=True)}
    tasks = []
    for spec, elements in zip(specs, ids, strict=True):
        dependencies = tuple(dict.fromkeys(id for name in spec.depends_on for id in named.get(name, [name])))
        resolved = spec.model_copy(update={"depends_on": ()})
        inputs = tuple(found for each in spec.inputs for found in _resolve_input(each, named))
        tasks += [
            Task(
                id=id,
                spec=resolved,
                dependencies=dependencies,
                inputs=inputs,
                index=index,
                gang=tuple(elements) if spec.gang else (),
                fingerprint=fingerprint,
                actor=actor,
                project=project,
                array_id=elements[0] if spec.count > 1 else "",
                state="queued",
                created_at=now,
            )
            for index, id in enumerate(elements)
        ]
    return tasks


def _depend_on_inputs(spec: TaskSpec) -> TaskSpec:
    sources = [each.task for each in spec.inputs if each.task]
    return spec.model_copy(update={"depends_on": (*spec.depends_on, *sources)}) if sources else spec


def _resolve_input(given: TaskInput, named: Mapping[str | None, list[str]]) -> list[ResolvedInput]:
    if not given.task:
        return [ResolvedInput(name=given.name, file_set=given.upload or "")]
    ids = named.get(given.task, [given.task])
    names = [f"{given.name}/{index}".lstrip("/") for index in range(len(ids))] if len(ids) > 1 else [given.name]
    return [ResolvedInput(name=name, file_set=build_outputs_id(id)) for name, id in zip(names, ids, strict=True)]


def _require_valid_graph(specs: Sequence[TaskSpec]) -> None:
    for name, uses in Counter(spec.name for spec in specs if spec.name).items():
        if uses > 1:
            raise InvalidInput(f"{uses} tasks are named {name}.", where="name", hint="Give each its own name.")
    if (total := sum(spec.count for spec in specs)) > MAX_SUBMISSION_SIZE:
        message = f"The submission has {total} tasks; the maximum is {MAX_SUBMISSION_SIZE}."
        raise InvalidInput(message, where="count", hint="Split it into several submissions.")
    counts = {spec.name: spec.count for spec in specs}
    if (edges := sum(s.count * counts.get(name, 1) for s in specs for name in s.depends_on)) > _MAX_DEPENDENCIES:
        message = f"The submission has {edges} dependencies; the maximum is {_MAX_DEPENDENCIES}."
        raise InvalidInput(message, where="depends_on", hint="Put a single task between two large arrays.")
    try:
        TopologicalSorter({spec.name: spec.depends_on for spec in specs if spec.name}).prepare()
    except CycleError as error:
        raise DependencyCycle(
            f"The tasks depend on each other in a cycle: {' -> '.join(reversed(error.args[1]))}.",
            where="depends_on",
            hint="Remove one of these dependencies.",
        ) from None


def _hash(value: object) -> str:
    return hashlib.sha256(json.dumps(value, sort_keys=True).encode()).hexdigest()[:_ID_LENGTH]
