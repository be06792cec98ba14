"""Task queue names, and the timeouts and retry policies of all activities.

All activities use `WAIT_CANCELLATION_COMPLETED`. With the SDK's default (`TRY_CANCEL`), compensation was measured to
start while the activity was still creating resources; the activity learned of the cancellation 2.5–14.5 s later.

An overloaded node stretches the short timeouts; see `workers.temporal.adaptive_timeouts`.
"""

from dataclasses import replace
from datetime import timedelta
from typing import TypedDict

from temporalio.common import RetryPolicy
from temporalio.workflow import ActivityCancellationType

from iarnet.models.container import MAX_DRAIN_TIMEOUT_S, MAX_STOP_GRACE_PERIOD_S

SHARED_TASK_QUEUE = "iarnet"
"""Task queue for all workflows and for activities that any node can run."""

WATCH_WORKFLOW_TYPES = (
    "HealthWatch",
    "ProviderWatch",
    "CertificateWatch",
    "Gossip",
    "Lease",
    "CloudMachine",
    "SwarmGroup",
    "Rollout",
)
"""The workflows that follow a state. All others carry out one request."""

HEARTBEAT_TIMEOUT = timedelta(seconds=30)
"""A late heartbeat starts the activity over. After a crash, the restarted node does not wait for this timeout."""

_RETRY = RetryPolicy(initial_interval=timedelta(seconds=0.2), backoff_coefficient=2.0)


class ActivityOptions(TypedDict, total=False):
    """Keyword arguments for executing a regular activity."""

    start_to_close_timeout: timedelta
    schedule_to_start_timeout: timedelta
    schedule_to_close_timeout: timedelta
    heartbeat_timeout: timedelta
    retry_policy: RetryPolicy
    cancellation_type: ActivityCancellationType


def _options(
    start_to_close_s: float,
    attempts: int,
    *,
    heartbeat: bool = True,
    schedule_to_start_s: float | None = 15,
    max_backoff_s: float = 10,
) -> ActivityOptions:
    """Build activity options. `attempts=0` means unlimited; a node is unreachable after `schedule_to_start_s`."""
    options: ActivityOptions = {
        "start_to_close_timeout": timedelta(seconds=start_to_close_s),
        "cancellation_type": ActivityCancellationType.WAIT_CANCELLATION_COMPLETED,
        "retry_policy": RetryPolicy(
            initial_interval=_RETRY.initial_interval,
            backoff_coefficient=_RETRY.backoff_coefficient,
            maximum_interval=timedelta(seconds=max_backoff_s),
            maximum_attempts=attempts,
        ),
    }
    if heartbeat:
        options["heartbeat_timeout"] = HEARTBEAT_TIMEOUT
    if schedule_to_start_s:
        options["schedule_to_start_timeout"] = timedelta(seconds=schedule_to_start_s)
    return options


# How long a rollback activity retries, and waits for its node to come back.
_ROLLBACK_TIMEOUT = timedelta(minutes=5)


def with_rollback_deadline(options: ActivityOptions) -> ActivityOptions:
    """Return `options` adapted for a rollback: an overall deadline instead of an attempt limit.

    A rollback must not stop halfway because an engine is unreachable for a minute.
    """
    return {
        **options,
        "schedule_to_start_timeout": _ROLLBACK_TIMEOUT,
        "schedule_to_close_timeout": _ROLLBACK_TIMEOUT + options["start_to_close_timeout"],
        "retry_policy": replace(options["retry_policy"], maximum_attempts=0, maximum_interval=timedelta(seconds=5)),
    }


# How many node crashes one activity survives. Errors have their own limit in `activities.errors`.
_MAX_CRASHES = 30

SOURCE_OPTIONS = _options(600, _MAX_CRASHES)
ANALYZE_OPTIONS = _options(120, _MAX_CRASHES)
PREPARE_OPTIONS = _options(60, _MAX_CRASHES)
# A build may queue for a slot and then take an hour.
BUILD_OPTIONS = _options(5400, _MAX_CRASHES)
DEPLOY_OPTIONS = _options(1800, _MAX_CRASHES)
REMOVE_OPTIONS = _options(120, _MAX_CRASHES)
REMOVE_INSTANCE_OPTIONS = _options(120 + MAX_DRAIN_TIMEOUT_S + MAX_STOP_GRACE_PERIOD_S, _MAX_CRASHES)
# One attempt only: unfinished operations are retried as individual activities.
BATCH_OPTIONS = _options(3600, 1)
# A volume may hold terabytes. A stalled transfer ends by itself.
COPY_VOLUMES_OPTIONS = _options(7 * 86400, _MAX_CRASHES)
# A new member copies the whole database. Its commands end by themselves once it makes no progress.
MEMBER_COMMAND_OPTIONS = _options(7 * 86400, _MAX_CRASHES)
# The workflow repeats a failed analysis itself.
ANALYZE_ROLLOUT_OPTIONS = _options(30, 3)
RECONCILE_OPTIONS = _options(600, _MAX_CRASHES)
PRUNE_OPTIONS = _options(3600, _MAX_CRASHES)
ADOPT_OPTIONS = _options(600, _MAX_CRASHES)
PLUGIN_OPTIONS = _options(1800, _MAX_CRASHES)
SMOKE_TEST_OPTIONS = _options(600, _MAX_CRASHES)
RESTART_OPTIONS = _options(1800, _MAX_CRASHES)
COPY_DATA_OPTIONS = _options(86400, _MAX_CRASHES)
SWITCH_PASSWORD_OPTIONS = _options(300, _MAX_CRASHES)
# Copying a large volume takes hours.
BACKUP_OPTIONS = _options(86400, _MAX_CRASHES)
OPEN_TARGET_OPTIONS = _options(900, 2)
# A certificate authority may take minutes to validate.
ISSUE_CERTIFICATE_OPTIONS = _options(600, _MAX_CRASHES)
# No timeout: a watch retries until a worker is available.
WATCH_OPTIONS = _options(10, 0, heartbeat=False, schedule_to_start_s=None)
# No timeout: it runs for as long as the provider exists, and heartbeats show that it is alive.
# Every node restart counts as an attempt, so the backoff must stay short.
FOLLOW_PROVIDER_OPTIONS = _options(10 * 365 * 86400, 0, schedule_to_start_s=None, max_backoff_s=0.5)
# No timeout: it runs for as long as the node exists, and heartbeats show that it is alive.
FOLLOW_PEERS_OPTIONS = FOLLOW_PROVIDER_OPTIONS
# No timeout: the activity enforces the task's own, and waits for as long as its provider or node is down.
RUN_TASK_OPTIONS = _options(10 * 365 * 86400, 0, schedule_to_start_s=None, max_backoff_s=2)


class LocalActivityOptions(TypedDict, total=False):
    """Keyword arguments for executing a local activity."""

    start_to_close_timeout: timedelta
    schedule_to_close_timeout: timedelta
    retry_policy: RetryPolicy
    local_retry_threshold: timedelta
    cancellation_type: ActivityCancellationType


LOCAL_RETRY_THRESHOLD = timedelta(seconds=5)
"""The longest backoff of a local activity. After a longer one, the retry may run on another worker."""

# An accepted change must start even if the store is unavailable for several minutes.
LOCAL_ACTIVITY_OPTIONS: LocalActivityOptions = {
    "start_to_close_timeout": timedelta(minutes=1),
    "schedule_to_close_timeout": timedelta(minutes=10),
    "retry_policy": RetryPolicy(
        initial_interval=timedelta(milliseconds=100), maximum_interval=LOCAL_RETRY_THRESHOLD, maximum_attempts=0
    ),
    "local_retry_threshold": LOCAL_RETRY_THRESHOLD,
    "cancellation_type": ActivityCancellationType.WAIT_CANCELLATION_COMPLETED,
}
# A longer deadline, because a change whose result is never recorded would appear to run forever.
FINISH_CHANGE_OPTIONS: LocalActivityOptions = {
    **LOCAL_ACTIVITY_OPTIONS,
    "schedule_to_close_timeout": timedelta(hours=1),
}
# One short attempt. Slow or failing work falls back to a regular activity, which can be cancelled and retried.
LOCAL_ATTEMPT_OPTIONS: LocalActivityOptions = {
    **LOCAL_ACTIVITY_OPTIONS,
    "start_to_close_timeout": timedelta(seconds=5),
    "schedule_to_close_timeout": timedelta(seconds=5),
    "retry_policy": RetryPolicy(maximum_attempts=1),
}
# A run stalls for this long if its worker is killed during a workflow task.
WORKFLOW_TASK_TIMEOUT = timedelta(seconds=5)


def node_task_queue(node: str) -> str:
    """Return the task queue for activities that only `node` can run."""
    return f"iarnet.node.{node}"


def node_name_from_queue(queue: str) -> str:
    """Return the node that a task queue belongs to, or "" for the shared queue."""
    return (
        queue.removeprefix(SHARED_TASK_QUEUE).removeprefix(".node.").removesuffix(".builds").removesuffix(".watches")
    )


def build_task_queue(node: str) -> str:
    """Return the task queue for image builds on `node`."""
    return f"iarnet.node.{node}.builds"


def provider_watch_task_queue(node: str) -> str:
    """Return the task queue for the long-running activities that follow providers, peers and tasks on `node`."""
    return f"iarnet.node.{node}.watches"
