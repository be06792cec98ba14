"""The autoscaling loop with real workflows. Its clock runs ahead, and its usage reports are written by the tests."""

from collections.abc import AsyncIterator
from datetime import datetime, timedelta
from pathlib import Path
from secrets import token_hex
from typing import Any

import pytest
from temporalio.client import Client

from iarnet.apps.autoscaling.controller import AutoscalingController
from iarnet.models.autoscaler import AutoscalerStatus, ScalingPolicy
from iarnet.models.quota import Quota
from iarnet.models.usage import InstanceReading, TrafficReading, Usage, UsageReport
from iarnet.models.workflow_io import ChangeRequest
from tests.support.rollouts import build_rollout
from tests.support.stores import new_store
from tests.workflows.release_harness import NODE, ReleaseHarness, clock, instance_name, wait_for_error


class ScaledApp:
    """An application whose `web` has two replicas of 250 millicores."""

    def __init__(self, harness: ReleaseHarness, client: Client) -> None:
        self.name = f"app{token_hex(3)}"
        self.harness = harness
        self.store = harness.store
        self.now: datetime = clock() + timedelta(minutes=1)
        self.requests: list[ChangeRequest] = []
        self._client = client

    async def set_policy(self, **fields: Any) -> None:
        policy = ScalingPolicy(**{"max_replicas": 10, "cpu_percent": 40, "scale_down_window_s": 0} | fields)
        await self.store.autoscalers.save_policy(self.name, "web", policy)

    async def report_cpu(self, *millis: float) -> None:
        """Report the usage of the first replicas of `web`."""
        webs = [i for i in await self.store.instances.list(app=self.name) if i.component == "web"]
        readings = tuple(
            InstanceReading(name=i.name, app=i.app, component="web", replica=i.replica, usage=Usage(cpu_millis=used))
            for i, used in zip(webs, millis, strict=False)
        )
        report = UsageReport(kind="provider", source="memory", time=self.now, over_s=10, instances=readings)
        await self.store.usage.record(report)

    async def report_requests(self, per_s: float, time: datetime) -> None:
        traffic = (TrafficReading(app=self.name, component="web", usage=Usage(requests_per_s=per_s)),)
        await self.store.usage.record(UsageReport(kind="gateway", source=NODE, time=time, over_s=1, traffic=traffic))

    async def evaluate(self, after_s: float = 10) -> AutoscalerStatus:
        """Evaluate with a new controller, as after a restart, and wait for the change that it starts."""
        self.now += timedelta(seconds=after_s)
        await AutoscalingController(self.store, self.run_change, lambda: self.now).evaluate_all()
        return (await self.store.autoscalers.list_autoscalers())[0].state.status

    async def run_change(self, request: ChangeRequest) -> bool:
        self.requests.append(request)
        assert await self.harness.watch_activities().start_change(request)
        await wait_for_error(self._client.get_workflow_handle(f"change.{self.name}"))
        return True

    async def count_replicas(self) -> int:
        return sum(i.component == "web" for i in (await self.harness.instances(self.name)).values())

    async def list_events(self) -> list[tuple[str, int, int]]:
        events = (e for e in await self.store.events.list(self.name) if e.kind.startswith("autoscaler."))
        return [(event.kind.partition(".")[2], event.data["from"], event.data["to"]) for event in events]


@pytest.fixture
async def app(client: Client, tmp_path: Path) -> AsyncIterator[ScaledApp]:
    store = await new_store(tmp_path / "iarnet.db", clock)
    harness = ReleaseHarness(client, store, tmp_path)
    app = ScaledApp(harness, client)
    async with harness.run_workers():
        assert await wait_for_error(await harness.deploy(app.name, 1)) is None
        await app.set_policy()
        yield app
        await harness.end_watches(app.name)
    await store.aclose()


async def test_scaling_changes_only_the_replicas_and_needs_all_measurements_to_shrink(app: ScaledApp) -> None:
    before = await app.harness.instances(app.name)
    await app.harness.save_revision(app.name, 2)  # newer, but not deployed
    await app.report_cpu(200, 200)
    await app.evaluate()
    after = await app.harness.instances(app.name)
    assert after.keys() - before.keys() == {instance_name(app.name, "web", 3, replica) for replica in (2, 3)}
    assert {name: after[name].id for name in before} == {name: each.id for name, each in before.items()}
    assert {each.image for each in after.values() if each.component == "web"} == {"shop:1"}
    assert (await app.store.revisions.list(app.name))[0].copy_of == 1

    await app.report_cpu(1, 1, 1)
    assert (await app.evaluate()).condition == "missing-metrics"
    await app.report_cpu(1, 1, 1, 1)
    assert (await app.evaluate(after_s=120)).condition == "missing-metrics", "the report is stale"
    assert await app.count_replicas() == 4
    await app.report_cpu(1, 1, 1, 1)
    await app.evaluate()
    await app.evaluate()
    assert await app.count_replicas() == 1
    assert await app.list_events() == [("scaled", 2, 4), ("scaled", 4, 1)]


async def test_a_decision_does_not_undo_a_deployment_that_overtook_it(app: ScaledApp) -> None:
    assert await wait_for_error(await app.harness.deploy(app.name, 2)) is None
    before = await app.harness.instances(app.name)
    await app.run_change(ChangeRequest(app=app.name, cause="autoscale", revision=1, replicas={"web": 5}))
    stored = await app.store.apps.get(app.name)
    assert (stored.status, stored.revision) == ("running", 2)
    assert await app.harness.instances(app.name) == before


async def test_a_failure_keeps_the_application_running_and_is_retried_with_a_smaller_step(app: ScaledApp) -> None:
    await app.store.quotas.save("default", Quota(workloads=10))
    await app.set_policy(min_replicas=10)
    await app.evaluate()
    assert (await app.evaluate()).condition == "backoff"
    assert (await app.store.apps.get(app.name)).status == "running"
    await app.evaluate(after_s=30)
    assert [request.replicas["web"] for request in app.requests] == [10, 6]
    assert await app.count_replicas() == 6
    assert await app.list_events() == [("failed", 2, 10)]


async def test_a_starting_rollout_and_a_stop_pause_scaling(app: ScaledApp) -> None:
    await app.set_policy(min_replicas=3)
    for status in ("deploying", "stopped", "degraded"):
        await app.store.apps.set_status(app.name, status)
        assert (await app.evaluate()).condition == "paused"
    await app.store.apps.set_status(app.name, "running")
    await app.store.rollouts.start(build_rollout(app=app.name, status="starting"))
    assert "Rollout" in (await app.evaluate()).message
    assert app.requests == []


async def test_prediction_reads_the_history_of_the_day_before(app: ScaledApp) -> None:
    app.now = app.now.replace(minute=1) + timedelta(hours=1)
    for minutes, per_s in ((0, 20), (10, 50), (20, 500)):
        await app.report_requests(per_s, app.now + timedelta(days=-1, minutes=minutes))
    await app.report_requests(20, app.now)
    await app.set_policy(cpu_percent=None, requests_per_s=10)
    assert (await app.evaluate()).desired_replicas == 2
    await app.set_policy(cpu_percent=None, requests_per_s=10, predictive=True)
    await app.evaluate()
    assert await app.count_replicas() == 5
