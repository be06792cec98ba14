"""Selection of the jobs that a change records as completed without running them (decision 0258).

A migration tool fails on a schema that a newer version has migrated, so an old job must not follow a newer one.
"""

from collections.abc import Collection, Iterable, Mapping, Sequence

from iarnet.models.app import JobHistory, Revision
from iarnet.models.hashing import compute_hash
from iarnet.models.instance import Instance, InstanceSpec
from iarnet.models.plan import Operation
from iarnet.models.volume import VolumeRecord
from iarnet.models.workflow_io import ChangeRequest
from iarnet.planning.data_location import is_volume_of

_SKIPPED = "skipped, because this version has completed before"


def compute_job_version(spec: InstanceSpec) -> str:
    """Return a hash of a job's image, command and mounted files."""
    return compute_hash(spec.image, spec.image_pin, spec.entrypoint, spec.command, spec.files)


def skip_completed_jobs(
    operations: Iterable[Operation],
    request: ChangeRequest,
    histories: Mapping[str, JobHistory],
    *,
    changed: Collection[str] = (),
    required: Collection[str] = (),
) -> tuple[Operation, ...]:
    """Return the operations, with `is_skipped` set for the jobs that must not run again.

    Args:
        operations: The operations of the change.
        request: The change.
        histories: What has run, by job.
        changed: The result of `list_changed_jobs`.
        required: The jobs that run in any case.
    """
    is_return = request.cause in ("rollback", "rollout")
    is_release = not is_return and bool(request.revision is None or request.settings or request.secrets)

    def is_skipped(spec: InstanceSpec) -> bool:
        version, history = compute_job_version(spec), histories.get(spec.component, JobHistory())
        if spec.kind != "job" or version not in history.completed or spec.component in required:
            return False
        if version == history.last_started:  # the schema may have been reverted before a return to this version
            return is_return and spec.component not in changed
        return not (is_release and spec.component in changed)

    skip = {"is_skipped": True, "reason": _SKIPPED, "port_discovery": None}
    return tuple(op.model_copy(update=skip) if op.spec and is_skipped(op.spec) else op for op in operations)


def list_changed_jobs(previous: Revision | None, revision: Revision) -> set[str]:
    """Return the jobs that both revisions have, in different versions."""

    def describe(each: Revision) -> dict[str, object]:
        jobs = (c for c in each.components if c.kind == "job")
        return {c.name: (each.images.get(c.name), c.image_pin, c.entrypoint, c.command, c.files) for c in jobs}

    before = describe(previous) if previous else {}
    return {name for name, version in describe(revision).items() if version != before.get(name, version)}


def list_clients_of_empty_databases(
    revision: Revision, operations: Iterable[Operation], volumes: Sequence[VolumeRecord]
) -> set[str]:
    """Return the components that need a database which the operations start without an existing volume."""
    empty = {
        op.component
        for op in operations
        if op.spec and op.spec.kind == "database" and (database := revision.get_component(op.component))
        if not any(each.provider_id == op.provider_id and is_volume_of(database, each.key) for each in volumes)
    }
    return {edge.from_ for edge in revision.edges if edge.to in empty}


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


def invalidate_jobs(revision: Revision, actual: Iterable[Instance]) -> list[Instance]:
    """Return the instances, of which those of jobs match no spec, so that a plan replaces them."""
    jobs = {component.name for component in revision.components if component.kind == "job"}
    return [i.model_copy(update={"spec_hash": ""}) if i.component in jobs else i for i in actual]


def describe_skipped_jobs(revision: Revision, operations: Iterable[Operation]) -> list[str]:
    """Return a note for each job that is skipped."""
    command = f"iarnet rollback {revision.app} --revision r{revision.number} --run-jobs"
    names = sorted({operation.component for operation in operations if operation.is_skipped})
    return [f"job {name} is {_SKIPPED}; to repeat it, run `{command}`" for name in names]
