"""Errors on their way through Temporal: one place that turns ours into its, and back."""

import errno
import sys
import time
from datetime import timedelta
from typing import Any

from temporalio import activity
from temporalio.exceptions import ActivityError, ApplicationError, FailureError, TimeoutError, TimeoutType
from temporalio.worker import ActivityInboundInterceptor, ExecuteActivityInput, Interceptor

from iarnet.errors import IarnetError, ProviderUnavailable, StoreUnavailable, error_from
from iarnet.models.workflow_io import Failure
from iarnet.runtime import fault_injection
from iarnet.secrets.base import Secrets

# Errors until an activity gives up: after 6 s; after 20 s when a provider can't be reached, as an engine takes so
# long to start again; after a minute for the store, until a database is on another host or a disk has room again.
_PATIENCE = 6
_LONGER: dict[type[IarnetError], int] = {ProviderUnavailable: 8, StoreUnavailable: 12}
_SURPRISES = 3


def application_error(error: IarnetError, count: int = 1) -> ApplicationError:
    """Typed by the error's code, with its details; retried only when the error says so, and not for ever.

    `count`: of the activity's errors. The bound is here and not in the retry policy, which also counts the attempts
    that a killed node has cost.
    """
    message = _told(error.message, error.hint)
    return ApplicationError(message, error.details(), type=error.code, non_retryable=_is_final(error, count))


def redacted(error: IarnetError, secrets: Secrets) -> IarnetError:
    """As it may stand in a history."""
    clean = secrets.redact
    return type(error)(
        clean(error.message),
        where=clean(error.where),
        hint=clean(error.hint),
        component=error.component,
        log=tuple(clean(line) for line in error.log),
        observed=error.observed,
    )


def may_be_last(error: IarnetError) -> bool:
    """Whether the activity that runs may not be tried again after this. It may be: here killed nodes count, too."""
    return _is_final(error, activity.info().attempt)


def _is_final(error: IarnetError, count: int) -> bool:
    return not error.retryable or count >= _LONGER.get(type(error), _PATIENCE)


def failure_of(error: BaseException) -> Failure:
    """What a person should read of an error that came out of an activity, a child workflow or our own code."""
    if isinstance(error, IarnetError):
        return _failure(error)
    cause = _innermost(error)
    if isinstance(cause, ApplicationError) and cause.details and isinstance(cause.details[0], dict):
        return _failure(error_from(cause.details[0]))
    if isinstance(cause, TimeoutError):
        return _timeout(error, cause)
    kind = cause.type if isinstance(cause, ApplicationError) and cause.type else type(cause).__name__
    return Failure(
        code=kind,
        message=getattr(cause, "message", str(cause)) or kind,
        hint="The run's history in the Temporal web UI has the rest.",
    )


def typed(failure: Failure) -> ApplicationError:
    """What a run fails with: red in the web UI, with the code as its type."""
    named = not failure.component or failure.message.startswith(failure.component)
    component = "" if named else f"{failure.component}: "
    message = _told(component + failure.message, failure.hint)
    if failure.rollback_leftovers:
        message = f"{message.removesuffix('.')}. Not undone: {'; '.join(failure.rollback_leftovers)}."
    return ApplicationError(message, failure.model_dump(mode="json"), type=failure.code, non_retryable=True)


def _told(message: str, hint: str) -> str:
    """Both, because Temporal's own tools show the message alone."""
    return f"{message.removesuffix('.')}. {hint}" if hint else message


def _failure(error: IarnetError) -> Failure:
    return Failure(
        code=error.code,
        message=error.message,
        hint=error.hint,
        where=error.where,
        component=error.component,
        log=error.log,
        observed=error.observed,
    )


def absent(what: str, node: str = "") -> Failure:
    """Nobody took `what` up, which that node alone can do."""
    who = f"the node {node}" if node else "the node that has to do it"
    return Failure(
        code="NodeUnreachable",
        message=f"Nobody took {what} up in time: {who} is not there.",
        hint="Start that node again and retry.",
    )


def _timeout(error: BaseException, cause: TimeoutError) -> Failure:
    what = error.activity_type if isinstance(error, ActivityError) else "a step"
    if cause.type == TimeoutType.SCHEDULE_TO_START:
        return absent(what)
    return Failure(code="TimedOut", message=f"{what} did not end in time.", hint="`iarnet retry` goes on from here.")


def _innermost(error: BaseException) -> BaseException:
    while isinstance(error, FailureError) and error.cause is not None:
        error = error.cause
    return error


class _Errors:
    """How often each activity has failed here in a row, and when it last did. The attempts that a killed node has
    cost are not among them."""

    def __init__(self) -> None:
        self._known: dict[tuple[str | None, str], tuple[int, float, float]] = {}

    def count(self, error: Exception) -> int:
        """One more. What has no bound is tried for ever, what has a deadline for all of its attempts while there is
        time for a whole one.

        A provider that has answered meanwhile is away anew: short losses don't add up over a long step.
        """
        info, now = activity.info(), time.monotonic()
        key = info.workflow_run_id, info.activity_id
        count, failed_at, since = self._known.get(key, (0, 0.0, now))
        anew = isinstance(error, ProviderUnavailable) and error.answered_at > failed_at
        self._known[key] = 1 if anew else count + 1, now, since
        if info.schedule_to_close_timeout:
            spare = info.schedule_to_close_timeout - (info.start_to_close_timeout or timedelta())
            return sys.maxsize if 0 < spare.total_seconds() <= now - since else 1
        bounded = info.retry_policy is None or info.retry_policy.maximum_attempts
        return self._known[key][0] if bounded else 1

    def forget(self) -> None:
        info = activity.info()
        self._known.pop((info.workflow_run_id, info.activity_id), None)


class FailureInterceptor(Interceptor):
    """Maps `IarnetError` for every activity of a worker, with secrets taken out of the message."""

    def __init__(self, secrets: Secrets) -> None:
        self._secrets = secrets
        self._errors = _Errors()

    def intercept_activity(self, next: ActivityInboundInterceptor) -> ActivityInboundInterceptor:
        return _Inbound(next, self._secrets, self._errors)


class _Inbound(ActivityInboundInterceptor):
    def __init__(self, next: ActivityInboundInterceptor, secrets: Secrets, errors: _Errors) -> None:
        super().__init__(next)
        self._secrets = secrets
        self._errors = errors

    async def execute_activity(self, input: ExecuteActivityInput) -> Any:
        try:
            result = await self._with_room(input)
            self._errors.forget()
            fault_injection.reached(f"{activity.info().activity_type}.done")
            return result
        except IarnetError as error:
            activity.logger.info("refused: %s", error.code)
            raise application_error(redacted(error, self._secrets), self._errors.count(error)) from None
        except FailureError:
            raise
        except Exception as error:
            # A mistake of ours: worth another try or two, but not an hour of them. Only what is redacted goes into
            # the history; where it happened is in the log.
            activity.logger.exception("unexpected")
            final = self._errors.count(error) >= _SURPRISES
            message = self._secrets.redact(str(error))
            raise ApplicationError(message, type=type(error).__name__, non_retryable=final) from None

    async def _with_room(self, input: ExecuteActivityInput) -> Any:
        """A full disk is no mistake of ours, and waited for like a store that is away."""
        try:
            return await super().execute_activity(input)
        except OSError as error:
            if error.errno not in (errno.ENOSPC, errno.EDQUOT):
                raise
            place, hint = str(error.filename or ""), "Make room there; what waits for it goes on then."
            raise StoreUnavailable("There is no room left on a disk of the node.", where=place, hint=hint) from None
