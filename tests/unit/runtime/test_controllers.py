"""The runner keeps controllers going. `tests/contract/store/test_controllers.py` covers notices and locks."""

import asyncio
from collections import Counter
from functools import partial

import pytest
from structlog.testing import capture_logs

from iarnet.errors import GatewayUnavailable
from iarnet.runtime import controllers
from iarnet.runtime.controllers import Controller, ControllerRunner, ControllerStatus, KeyedPass
from tests.support.conditions import wait_until

create = partial(Controller, "demo", interval_s=0.001)


@pytest.mark.parametrize("error", [KeyError("key"), asyncio.CancelledError(), ExceptionGroup("both", [OSError()])])
async def test_failure_is_retried_logged_once_and_reported(
    error: BaseException, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def reconcile() -> None:
        if is_broken:
            raise error

    runner, is_broken = ControllerRunner(), True
    with capture_logs() as logs:
        async with runner.run(create(reconcile)):
            await wait_until(lambda: runner.list_statuses()[0].errors >= 3)
            assert not runner.list_statuses()[0].is_failing
            monkeypatch.setattr(controllers, "FAILING_AFTER_S", 0)
            assert runner.list_statuses()[0].is_failing
            is_broken = False
            await wait_until(lambda: not runner.list_statuses()[0].is_failing)
    assert [each["event"] for each in logs] == ["controller failed; retrying", "controller recovered"]


async def test_expected_error_is_no_failure(monkeypatch: pytest.MonkeyPatch) -> None:
    async def reconcile() -> None:
        passes.append(1)
        raise GatewayUnavailable("The peer is away.")

    monkeypatch.setattr(controllers, "FAILING_AFTER_S", 0)
    runner, passes = ControllerRunner(), list[int]()
    async with runner.run(create(reconcile, expected_errors=(GatewayUnavailable,))):
        await wait_until(lambda: len(passes) >= 3)
        assert runner.list_statuses() == [ControllerStatus("demo", is_failing=False, errors=0)]


async def test_stuck_pass_is_reported_and_ends_before_close(monkeypatch: pytest.MonkeyPatch) -> None:
    async def reconcile() -> None:
        try:
            await asyncio.Event().wait()
        except asyncio.CancelledError:
            steps.append("swallowed")

    async def close() -> None:
        steps.append("closed")

    monkeypatch.setattr(controllers, "STUCK_AFTER_S", 0.02)
    runner, steps = ControllerRunner(), list[str]()
    async with runner.run(create(reconcile, close=close)):
        await wait_until(lambda: runner.list_statuses()[0].is_failing)
    assert (steps, runner.list_statuses()) == (["swallowed", "closed"], [])


async def test_wakeup_during_a_pass_causes_another() -> None:
    async def reconcile() -> None:
        passes.append(1)
        if len(passes) == 1:
            controller.wakeup.set()

    controller, passes = create(reconcile, interval_s=3600), list[int]()
    async with ControllerRunner().run(controller):
        controller.wakeup.set()
        await wait_until(lambda: len(passes) == 2)


async def test_keys_run_independently_while_listed(monkeypatch: pytest.MonkeyPatch) -> None:
    async def run_pass(key: str) -> float | None:
        passes[key] += 1
        if key == "hangs":
            await asyncio.Event().wait()
        return {"rests": 3600, "works": None}[key]

    async def list_passes() -> dict[str, KeyedPass]:
        return {key: partial(run_pass, key) for key in keys}

    monkeypatch.setattr(controllers, "FAILING_AFTER_S", 0)
    runner, keys, passes = ControllerRunner(), {"hangs", "rests", "works", "fails"}, Counter[str]()
    async with runner.run(create(list_passes)):
        await wait_until(lambda: min(passes["works"], passes["fails"]) >= 3)
        assert (passes["hangs"], passes["rests"], runner.list_statuses()[0].is_failing) == (1, 1, True)
        keys.remove("fails")
        await wait_until(lambda: not runner.list_statuses()[0].is_failing)
