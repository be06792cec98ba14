"""Retry limits for activity errors. Attempts lost to node crashes do not count."""

import errno
import time
from dataclasses import replace
from typing import Any

import pytest
from pydantic import TypeAdapter
from temporalio.common import RetryPolicy
from temporalio.exceptions import ApplicationError
from temporalio.testing import ActivityEnvironment
from temporalio.worker import ActivityInboundInterceptor, ExecuteActivityInput

from activities.errors import ActivityFailureInterceptor, redact_error, to_application_error
from activities.options import DEPLOY_OPTIONS, LOCAL_ACTIVITY_OPTIONS, with_rollback_deadline
from iarnet.errors import GatewayUnavailable, ProviderError, ProviderUnavailable, StoreUnavailable
from iarnet.secrets.encrypted_store import EncryptedSecretStore, MemoryCiphertextStore

CALL = ExecuteActivityInput(fn=print, args=(), executor=None, headers={})
ERROR_LIMIT = 6
"""Number of errors, the last of which is final."""


class FailingActivity(ActivityInboundInterceptor):
    """An activity that fails until `fixed` is set."""

    def __init__(self, error: type[Exception] = ProviderError) -> None:
        self.fixed = False
        self._error = error

    async def execute_activity(self, input: ExecuteActivityInput) -> Any:
        if not self.fixed:
            raise self._error("not yet")


class NoSpace(OSError):
    def __init__(self, message: str) -> None:
        super().__init__(errno.ENOSPC, message)


def environment(attempt: int, attempts: int = 30) -> ActivityEnvironment:
    env = ActivityEnvironment()
    policy = RetryPolicy(maximum_attempts=attempts)
    env.info = replace(env.info, attempt=attempt, schedule_to_close_timeout=None, retry_policy=policy)
    return env


def interceptor(activity: ActivityInboundInterceptor) -> ActivityInboundInterceptor:
    return ActivityFailureInterceptor(EncryptedSecretStore(MemoryCiphertextStore(), b"k" * 32)).intercept_activity(
        activity
    )


async def is_final(intercepted: ActivityInboundInterceptor, attempt: int, attempts: int = 30) -> bool:
    with pytest.raises(ApplicationError) as raised:
        await environment(attempt, attempts).run(intercepted.execute_activity, CALL)
    return raised.value.non_retryable


async def test_first_error_after_many_crashes_is_retryable() -> None:
    assert not await is_final(interceptor(FailingActivity()), attempt=20)


async def test_error_becomes_final_at_limit() -> None:
    intercepted = interceptor(FailingActivity())
    assert [await is_final(intercepted, n) for n in range(1, ERROR_LIMIT + 1)] == [False] * (ERROR_LIMIT - 1) + [True]


@pytest.mark.parametrize(
    ("error", "limit"), [(ProviderUnavailable, 8), (GatewayUnavailable, 8), (StoreUnavailable, 12), (NoSpace, 12)]
)
async def test_outages_have_higher_limits(error: type[Exception], limit: int) -> None:
    """With the backoff of `activities.options`, that is 20 s for an engine and a minute for the store."""
    intercepted = interceptor(FailingActivity(error))
    assert [await is_final(intercepted, n) for n in range(1, limit + 1)] == [False] * (limit - 1) + [True]


@pytest.mark.parametrize("error", [StoreUnavailable, ValueError])
async def test_unlimited_attempts_never_become_final(error: type[Exception]) -> None:
    intercepted = interceptor(FailingActivity(error))
    assert not any([await is_final(intercepted, n, attempts=0) for n in range(1, 30)])


async def test_invalid_model_fails_at_once_unless_a_watch_builds_it() -> None:
    class InvalidResult(FailingActivity):
        async def execute_activity(self, input: ExecuteActivityInput) -> Any:
            return TypeAdapter(int).validate_python("many")

    intercepted, env = interceptor(InvalidResult()), environment(attempt=1, attempts=0)
    assert await is_final(intercepted, attempt=1)
    assert not await is_final(intercepted, attempt=1, attempts=0)
    env.info = replace(env.info, schedule_to_close_timeout=LOCAL_ACTIVITY_OPTIONS["schedule_to_close_timeout"])
    with pytest.raises(ApplicationError) as raised:
        await env.run(intercepted.execute_activity, CALL)
    assert raised.value.non_retryable


async def test_success_resets_error_count() -> None:
    activity = FailingActivity()
    intercepted = interceptor(activity)
    assert [await is_final(intercepted, n) for n in range(1, ERROR_LIMIT)] == [False] * (ERROR_LIMIT - 1)
    activity.fixed = True
    await environment(ERROR_LIMIT).run(intercepted.execute_activity, CALL)
    activity.fixed = False
    assert not await is_final(intercepted, attempt=1)


async def test_retries_until_deadline_leaves_no_time_for_full_attempt(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    intercepted, env, now = interceptor(FailingActivity()), environment(attempt=1, attempts=0), time.monotonic()
    rollback = with_rollback_deadline(DEPLOY_OPTIONS)
    total, one = rollback["schedule_to_close_timeout"], rollback["start_to_close_timeout"]
    env.info = replace(env.info, schedule_to_close_timeout=total, start_to_close_timeout=one)
    last = []
    for passed_s in (0, 200, 299, 300):
        monkeypatch.setattr(time, "monotonic", lambda passed_s=passed_s: now + passed_s)
        with pytest.raises(ApplicationError) as raised:
            await env.run(intercepted.execute_activity, CALL)
        last.append(raised.value.non_retryable)
    assert last == [False, False, False, True]


def test_secret_is_masked_in_each_text_of_an_error() -> None:
    error = ProviderError(
        "The password sesame was refused.",
        where="postgres://app:sesame@db",
        hint="Try `psql postgres://app:sesame@db`.",
        log=("connecting with sesame",),
    )

    failure = to_application_error(redact_error(error, lambda text: text.replace("sesame", "***")))

    assert "sesame" not in f"{failure.message} {failure.details}"
    assert failure.details[0]["hint"] == "Try `psql postgres://app:***@db`."
