"""Selection of the jobs that a change records as completed without running them (decision 0258).

A migration tool fails on a schema that a newer version has migrated, so an old job must not follow a newer one.
"""

from collections.abc import Collection, Iterable, Mapping, Sequence

from iarnet.models.app import Revision
from iarnet.models.hashing import compute_hash
from iarnet.models.instance import Instance, InstanceSpec
from iarnet.models.plan import Operation
from iarnet.models.workflow_io import ChangeRequest

_SKIPPED = "skipped, because this version has completed before"


def compute_job_version(spec: InstanceSpec) -> str:
    """Return a hash of a job's image and command."""
    return compute_hash(spec.image, spec.image_pin, spec.entrypoint, spec.command)


def skip_completed_jobs(
    operations: Iterable[Operation],
    request: ChangeRequest,
    completed: Mapping[str, Sequence[str]],
    updated: Collection[str],
) -> tuple[Operation, ...]:
    """Return the operations, with `is_skipped` set for the jobs that must not run again.

    Args:
        operations: The operations of the change.
        request: The change.
        completed: The versions of each job that have completed, oldest first.
        updated: The result of `list_updated_jobs`.
    """

    def is_skipped(spec: InstanceSpec) -> bool:
        version, history = compute_job_version(spec), completed.get(spec.component, ())
        if spec.kind != "job" or version not in history:
            return False
        return request.cause in ("rollback", "rollout") or (version != history[-1] and spec.component not in updated)

    skip = {"is_skipped": True, "reason": _SKIPPED, "port_discovery": None}
    return tuple(op.model_copy(update=skip) if op.spec and is_skipped(op.spec) else op for op in operations)


def list_updated_jobs(request: ChangeRequest, previous: Revision | None, revision: Revision) -> set[str]:
    """Return the jobs to which a request gives another image or command, and thereby asks for that version."""

    def describe(each: Revision) -> dict[str, object]:
        jobs = (c for c in each.components if c.kind == "job")
        return {c.name: (each.images.get(c.name), c.image_pin, c.entrypoint, c.command) for c in jobs}

    if request.cause == "scale" or (request.revision and not (request.settings or request.secrets)):
        return set()
    before = describe(previous) if previous else {}
    return {name for name, version in describe(revision).items() if version != before.get(name)}


def build_skipped_instance(spec: InstanceSpec, provider_id: str, volumes: Iterable[str]) -> Instance:
    """Return the record of a skipped job, which has no container. `volumes` are the application's on the provider."""
    return Instance(
        **spec.model_dump(include={"name", "app", "component", "replica", "revision", "epoch", "image"}),
        provider_id=provider_id,
        spec_hash=spec.spec_hash,
        state="exited",
        exit_code=0,
        volumes=tuple(filter(spec.can_mount, volumes)),
        message=_SKIPPED,
    )


def forget_skipped_jobs(actual: Iterable[Instance]) -> list[Instance]:
    """Return the instances, with the skipped jobs as lost ones, which a plan creates."""
    return [i.model_copy(update={"state": "lost"}) if i.message == _SKIPPED else i for i in actual]


def describe_skipped_jobs(revision: Revision, operations: Iterable[Operation]) -> list[str]:
    """Return a note for each job that is skipped."""
    command = f"iarnet rollback {revision.app} --revision r{revision.number} --run-jobs"
    names = sorted({operation.component for operation in operations if operation.is_skipped})
    return [f"job {name} is {_SKIPPED}; to repeat it, run `{command}`" for name in names]
