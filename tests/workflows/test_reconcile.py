"""How many passes `Reconcile` makes. The pass itself is faked; it is tested in tests/unit/activities."""

from collections.abc import Sequence
from typing import Any

import pytest
from temporalio import activity
from temporalio.client import Client
from temporalio.worker import UnsandboxedWorkflowRunner, Worker

from activities.options import SHARED_TASK_QUEUE, node_task_queue
from iarnet.models.reconciliation import DriftFinding, ProviderDriftReport, ReconcilePassInput, ReconcileRequest
from workflows import reconcile
from workflows.reconcile import Reconcile

NODE = "here"
REMOVED = DriftFinding(
    kind="instance", name="a", app="gone", action="remove", reason="gone was deleted", outcome="done"
)
BUSY = DriftFinding(kind="application", name="shop", app="shop", action="wait", reason="a change is in progress")
DEFERRED = DriftFinding(kind="instance", name="b", app="shop", action="heal", reason="it is lost", outcome="left")
HEALED = DEFERRED.model_copy(update={"outcome": "done"})
STUCK = DriftFinding(
    kind="network", name="c", app="gone", action="remove", reason="gone was deleted", outcome="failed"
)


class FakeReconcileActivities:
    """Fake activities that return one list of findings per pass."""

    def __init__(self, *findings: Sequence[DriftFinding]) -> None:
        self._findings = list(findings)
        self.passes_left: list[int] = []

    @activity.defn
    async def get_home_node(self, provider_id: str) -> str:
        return NODE

    @activity.defn
    async def reconcile_provider(self, request: ReconcilePassInput) -> ProviderDriftReport:
        self.passes_left.append(request.max_passes)
        return ProviderDriftReport(provider_id=request.provider_id, findings=tuple(self._findings.pop(0)))


@pytest.fixture(autouse=True)
def short_pass_interval(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(reconcile, "_PASS_INTERVAL_S", 0.01)


async def run_reconcile(client: Client, fakes: FakeReconcileActivities, **fields: Any) -> list[DriftFinding]:
    activities = [fakes.get_home_node, fakes.reconcile_provider]
    runner = UnsandboxedWorkflowRunner()  # so that the workflow sees the patched interval
    async with (
        Worker(
            client, task_queue=SHARED_TASK_QUEUE, workflows=[Reconcile], activities=activities, workflow_runner=runner
        ),
        Worker(client, task_queue=node_task_queue(NODE), activities=activities),
    ):
        request = ReconcileRequest(provider_id="box", **fields)
        run = await client.start_workflow("Reconcile", request, id="reconcile.box", task_queue=SHARED_TASK_QUEUE)
        return list(ProviderDriftReport.model_validate(await run.result()).findings)


async def test_repeats_while_findings_are_deferred(client: Client) -> None:
    fakes = FakeReconcileActivities([REMOVED, BUSY, DEFERRED], [BUSY], [HEALED])
    assert await run_reconcile(client, fakes, max_passes=4) == [REMOVED, HEALED]
    assert fakes.passes_left == [4, 3, 2]


async def test_stops_after_max_passes(client: Client) -> None:
    fakes = FakeReconcileActivities([BUSY], [DEFERRED])
    assert await run_reconcile(client, fakes, max_passes=2) == [DEFERRED]
    assert fakes.passes_left == [2, 1]


@pytest.mark.parametrize("findings", [[], [STUCK], [REMOVED]], ids=["no drift", "failed", "done"])
async def test_single_pass_without_deferred_findings(client: Client, findings: list[DriftFinding]) -> None:
    fakes = FakeReconcileActivities(findings)
    assert await run_reconcile(client, fakes, max_passes=3) == findings
    assert fakes.passes_left == [3]


async def test_dry_run_makes_single_pass(client: Client) -> None:
    assert await run_reconcile(client, FakeReconcileActivities([BUSY]), max_passes=3, dry_run=True) == [BUSY]
