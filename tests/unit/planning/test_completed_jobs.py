"""Which jobs a change does not run again."""

import pytest

from iarnet.models.app import JobHistory
from iarnet.models.instance import InstanceSpec
from iarnet.models.plan import Operation
from iarnet.models.workflow_io import ChangeRequest
from iarnet.planning.completed_jobs import compute_job_version, skip_completed_jobs

OLD = InstanceSpec(
    name="a", app="app", component="job", kind="job", owner="me", revision=1, replica=0, epoch=1, image="old"
)
RECONFIGURED, NEW = OLD.model_copy(update={"user": "1000"}), OLD.model_copy(update={"image": "new"})


def is_skipped(
    spec: InstanceSpec, started: list[InstanceSpec], cause: str, failed: int = 0, **jobs: set[str]
) -> bool:
    """Plan a job after the versions `started`, of which the last `failed` have not completed."""
    versions = [*map(compute_job_version, started)]
    history = JobHistory(completed=versions[: len(versions) - failed], last_started=versions[-1])
    operations = [Operation(id="a", kind="deploy", spec=spec)]
    return skip_completed_jobs(operations, ChangeRequest(app="app", cause=cause), {"job": history}, **jobs)[
        0
    ].is_skipped


@pytest.mark.parametrize("cause", ["rollback", "rollout", "configure", "start", "heal", "scale", "retry", "deploy"])
def test_old_version_does_not_follow_a_newer_one(cause: str) -> None:
    assert is_skipped(OLD, [OLD, NEW], cause)
    assert is_skipped(RECONFIGURED, [OLD, NEW], cause)
    assert is_skipped(OLD, [OLD, NEW], cause, failed=1)
    assert not is_skipped(NEW, [OLD, NEW], cause, failed=1), "it has never completed"
    assert not is_skipped(OLD, [OLD, NEW], cause, required={"job"})
    assert is_skipped(NEW, [OLD, NEW], cause) == (cause in ("rollback", "rollout"))


def test_commit_that_restores_an_old_version_runs_it() -> None:
    assert not is_skipped(OLD, [OLD, NEW], "deploy", changed={"job"})


def test_return_to_the_newest_version_runs_it() -> None:
    assert is_skipped(OLD, [OLD, NEW], "rollback", changed={"job"})
    assert not is_skipped(NEW, [OLD, NEW], "rollback", changed={"job"})


def test_former_job_that_is_a_worker_now_runs() -> None:
    assert not is_skipped(OLD.model_copy(update={"kind": "worker"}), [OLD], "rollback")
