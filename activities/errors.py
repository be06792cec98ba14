"""Conversion between `IarnetError` and Temporal failures, and the retry limits for errors."""

import errno
import json
import sys
import time
from collections.abc import Callable, Mapping, Sequence
from datetime import timedelta
from typing import Any

from pydantic import ValidationError
from temporalio import activity
from temporalio.api.common.v1 import Payload
from temporalio.exceptions import ActivityError, ApplicationError, FailureError, TimeoutError, TimeoutType
from temporalio.worker import ActivityInboundInterceptor, ExecuteActivityInput, Interceptor

from iarnet.errors import (
    GatewayUnavailable,
    IarnetError,
    ProviderUnavailable,
    ResetRefused,
    StoreUnavailable,
    error_from_details,
)
from iarnet.models.deployment import DeploymentFailure, UnsetVariable
from iarnet.runtime import fault_injection
from iarnet.secrets.base import SecretStore

# Consecutive errors before an activity fails. The default lasts about 6 s. An unreachable provider gets 20 s, the
# time an engine needs to restart, and so does a gateway, which may run on a provider. The store gets a minute, enough
# for a database failover or to free disk space.
_DEFAULT_ERROR_LIMIT = 6
_ERROR_LIMITS: dict[type[IarnetError], int] = {ProviderUnavailable: 8, GatewayUnavailable: 8, StoreUnavailable: 12}
_UNEXPECTED_ERROR_LIMIT = 3
_LOG_LINES_IN_MESSAGE = 5

RUN_ID_HEADER = "iarnet-run-id"
"""The header of an activity or a child workflow that names the run which issued it."""


def to_application_error(error: IarnetError, count: int = 1) -> ApplicationError:
    """Convert an error to an `ApplicationError` whose type is the error's code.

    The result is retryable only if the error is and `count`, the activity's consecutive errors, is below the limit.
    The limit is enforced here because a retry policy would also count attempts lost to node crashes.
    """
    message = _format_message(_from_iarnet_error(error))
    return ApplicationError(message, error.details(), type=error.code, non_retryable=_is_final(error, count))


def require_issuing_run(headers: Mapping[str, Payload], run_id: str | None) -> None:
    """Fail a step with `ResetRefused` if a reset has copied it from another run into the run `run_id`."""
    if RUN_ID_HEADER in headers and json.loads(headers[RUN_ID_HEADER].data) != run_id:
        message, hint = "This step belongs to the run that was reset, and is not repeated.", "See the run's result."
        raise to_application_error(ResetRefused(message, where=run_id or "", hint=hint))


def redact_error(error: IarnetError, redact: Callable[[str], str]) -> IarnetError:
    """Return a copy of the error with secrets removed, safe to store in a workflow history."""
    return type(error)(
        redact(error.message),
        where=redact(error.where),
        hint=redact(error.hint),
        component=error.component,
        log=tuple(redact("\n".join(error.log)).split("\n")) if error.log else (),
        observed=error.observed,
        variables=tuple({**each, "message": redact(each.get("message", ""))} for each in error.variables),
    )


def may_be_last_attempt(error: IarnetError) -> bool:
    """Return whether the current activity attempt may be the last one after this error.

    It can return True too early, because it also counts attempts lost to node crashes.
    """
    return _is_final(error, activity.info().attempt)


def _is_final(error: IarnetError, count: int) -> bool:
    return not error.retryable or count >= _ERROR_LIMITS.get(type(error), _DEFAULT_ERROR_LIMIT)


def to_deployment_failure(error: BaseException) -> DeploymentFailure:
    """Convert an exception from an activity, a child workflow or workflow code to a `DeploymentFailure`."""
    if isinstance(error, IarnetError):
        return _from_iarnet_error(error)
    cause = _root_cause(error)
    if isinstance(cause, ApplicationError) and cause.details and isinstance(cause.details[0], dict):
        return _from_iarnet_error(error_from_details(cause.details[0]))
    if isinstance(cause, TimeoutError):
        return _from_timeout(error, cause)
    kind = cause.type if isinstance(cause, ApplicationError) and cause.type else type(cause).__name__
    return DeploymentFailure(
        code=kind,
        message=getattr(cause, "message", str(cause)) or kind,
        hint="See the node's log for details: `iarnet node logs`.",
    )


def failure_to_application_error(failure: DeploymentFailure) -> ApplicationError:
    """Convert a `DeploymentFailure` to the non-retryable `ApplicationError` that fails a run."""
    details = failure.model_dump(mode="json")
    return ApplicationError(_format_message(failure), details, type=failure.code, non_retryable=True)


def _format_message(failure: DeploymentFailure) -> str:
    """Join the code, the cause, the next step and the last output, because Temporal's tools show only the message."""
    has_prefix = not failure.component or failure.message.startswith(failure.component)
    component = "" if has_prefix else f"{failure.component}: "
    message = f"{failure.code}: {component}{failure.message.removesuffix('.')}. {failure.hint}".strip()
    if failure.rollback_leftovers:
        message = f"{message.removesuffix('.')}. Not rolled back: {'; '.join(failure.rollback_leftovers)}."
    return "\n".join((message, "Last output:", *failure.log[-_LOG_LINES_IN_MESSAGE:])) if failure.log else message


def _from_iarnet_error(error: IarnetError) -> DeploymentFailure:
    return DeploymentFailure(
        code=error.code,
        message=error.message,
        hint=error.hint,
        where=error.where,
        component=error.component,
        log=error.log,
        observed=error.observed,
        variables=tuple(map(UnsetVariable.model_validate, error.variables)),
    )


def node_unreachable_failure(activity_type: str, node: str = "") -> DeploymentFailure:
    """Build the `NodeUnreachable` failure for an activity that no worker of `node` picked up in time."""
    node_label = f"node {node}" if node else "the responsible node"
    return DeploymentFailure(
        code="NodeUnreachable",
        message=f"No worker picked up {activity_type} in time: {node_label} is unreachable.",
        hint="Restart that node and retry.",
    )


def _from_timeout(error: BaseException, cause: TimeoutError) -> DeploymentFailure:
    activity_type = error.activity_type if isinstance(error, ActivityError) else "A step"
    if cause.type == TimeoutType.SCHEDULE_TO_START:
        return node_unreachable_failure(activity_type)
    return DeploymentFailure(
        code="TimedOut", message=f"{activity_type} timed out.", hint="Run `iarnet retry` to resume."
    )


def _root_cause(error: BaseException) -> BaseException:
    while isinstance(error, FailureError) and error.cause is not None:
        error = error.cause
    return error


class _ErrorCounter:
    """Counts each activity's consecutive errors in this process. Attempts lost to node crashes are not counted."""

    def __init__(self) -> None:
        self._counts: dict[tuple[str | None, str], tuple[int, float, float]] = {}

    def count(self, error: Exception) -> int:
        """Record an error and return the count to compare with the retry limit.

        An activity with unlimited attempts never reaches the limit. One with an overall deadline reaches it when no
        time is left for a full attempt. The count restarts if the provider has responded since the last error, so
        that short outages do not add up during a long step.
        """
        info, now = activity.info(), time.monotonic()
        key = info.workflow_run_id, info.activity_id
        count, failed_at, since = self._counts.get(key, (0, 0.0, now))
        recovered = isinstance(error, ProviderUnavailable) and error.answered_at > failed_at
        self._counts[key] = 1 if recovered else count + 1, now, since
        if info.schedule_to_close_timeout:
            spare = info.schedule_to_close_timeout - (info.start_to_close_timeout or timedelta())
            return sys.maxsize if 0 < spare.total_seconds() <= now - since else 1
        return 1 if _is_endless(info) else self._counts[key][0]

    def reset(self) -> None:
        info = activity.info()
        self._counts.pop((info.workflow_run_id, info.activity_id), None)


class ActivityFailureInterceptor(Interceptor):
    """Converts the exceptions of a worker's activities to `ApplicationError`, with secrets redacted."""

    def __init__(self, secrets: SecretStore) -> None:
        self._secrets = secrets
        self._errors = _ErrorCounter()

    def intercept_activity(self, next: ActivityInboundInterceptor) -> ActivityInboundInterceptor:
        """Wrap an activity's execution with error conversion."""
        return _ActivityInbound(next, self._secrets, self._errors)


class _ActivityInbound(ActivityInboundInterceptor):
    def __init__(self, next: ActivityInboundInterceptor, secrets: SecretStore, errors: _ErrorCounter) -> None:
        super().__init__(next)
        self._secrets = secrets
        self._errors = errors

    async def execute_activity(self, input: ExecuteActivityInput) -> Any:
        require_issuing_run(input.headers, activity.info().workflow_run_id)
        try:
            result = await self._execute_mapping_disk_full(input)
            self._errors.reset()
            fault_injection.crash_if_fault_armed(f"{activity.info().activity_type}.done")
            return result
        except IarnetError as error:
            activity.logger.info("activity failed: %s", error.code)
            app = "" if isinstance(error, StoreUnavailable) else _find_app(input.args)
            redact = await self._secrets.load_app_redactor(app)
            raise to_application_error(redact_error(error, redact), self._errors.count(error)) from None
        except FailureError:
            raise
        except Exception as error:
            # Probably a bug, so retry only a few times. The history gets the redacted message, and the log gets the
            # traceback.
            activity.logger.exception("unexpected error")
            final = self._errors.count(error) >= _UNEXPECTED_ERROR_LIMIT
            # The same input is invalid again, and retrying until a deadline would hold the application's lock.
            final = final or (isinstance(error, ValidationError) and not _is_endless(activity.info()))
            message = self._secrets.redact(str(error))
            raise ApplicationError(message, type=type(error).__name__, non_retryable=final) from None

    async def _execute_mapping_disk_full(self, input: ExecuteActivityInput) -> Any:
        """Execute the activity, treating a full disk as an unavailable store so that it is retried."""
        try:
            return await super().execute_activity(input)
        except OSError as error:
            if error.errno not in (errno.ENOSPC, errno.EDQUOT):
                raise
            path, hint = str(error.filename or ""), "Free up disk space; pending work then resumes."
            raise StoreUnavailable("No space left on a disk of the node.", where=path, hint=hint) from None


def _is_endless(info: activity.Info) -> bool:
    """Return whether an activity is retried without any limit, as those of watches are."""
    return not (info.schedule_to_close_timeout or info.retry_policy is None or info.retry_policy.maximum_attempts)


def _find_app(arguments: Sequence[object]) -> str:
    """Return the application that an activity's input or its request names, or ""."""
    holders = (holder for each in arguments for holder in (each, getattr(each, "request", None)))
    return next((app for holder in holders if isinstance(app := getattr(holder, "app", None), str)), "")
