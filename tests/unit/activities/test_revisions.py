"""Which overrides the next revision gets."""

from dataclasses import replace
from pathlib import Path

from iarnet.apps.prepare.revisions import TargetRevision
from iarnet.models.activity_io import PrepareChangeInput
from iarnet.models.app import AppOverrides
from iarnet.models.deployment import Deployment
from iarnet.models.workflow_io import ChangeRequest
from iarnet.planning.plan_notes import rollback_override_notes
from tests.support.node.busybox import application, worker
from tests.unit.activities.test_planning import PlanningHarness, clock, harness

__all__ = ["harness"]
KEY = "web.env.TOKEN"


def prepare(**request: object) -> PrepareChangeInput:
    deployment = Deployment(
        id="shop.1", app="shop", number=1, epoch=1, cause="deploy", workflow_id="w", run_id="r", started_at=clock()
    )
    return PrepareChangeInput(deployment=deployment, request=ChangeRequest.model_validate({"app": "shop", **request}))


async def accept(harness: PlanningHarness, **request: object) -> TargetRevision:
    """Resolve a request and store its target, as planning does."""
    asked = prepare(**request)
    target = await harness.resolver.resolve_target(asked)
    await harness.resolver.save_target(target, asked.request)
    return target


async def test_a_key_is_a_value_or_a_secret(harness: PlanningHarness, tmp_path: Path) -> None:
    await harness.import_and_analyze(application(tmp_path / "repository", worker("web")))
    await harness.secrets.put("shop/token", "x")
    expected = [
        ({"secrets": {KEY: "shop/token"}}, AppOverrides(secrets={KEY: "shop/token"})),
        ({"settings": {KEY: "plain"}}, AppOverrides(values={KEY: "plain"})),
        ({"secrets": {KEY: "shop/token"}}, AppOverrides(secrets={KEY: "shop/token"})),
        ({"settings": {KEY: ""}}, AppOverrides()),
    ]
    for request, settings in expected:
        await accept(harness, **request)
        assert (await harness.store.apps.get("shop")).settings == settings


async def test_rollback_keeps_overrides_and_lists_deferred_ones(harness: PlanningHarness, tmp_path: Path) -> None:
    await harness.import_and_analyze(application(tmp_path / "repository", worker("web")))
    await harness.secrets.put("shop/token", "x")
    for request in ({"settings": {"web.env.A": "1"}}, {"secrets": {KEY: "shop/token"}}):
        newest = await accept(harness, **request)
    old = await harness.resolver.resolve_target(prepare(revision=1))
    assert rollback_override_notes(old.revision.number, old.deferred_overrides) == [
        f"rolled back to the overrides of r1; the next deployment reapplies: {KEY}"
    ]
    assert await harness.resolver.resolve_target(prepare()) == replace(newest, is_new=False)
    assert newest.revision.settings == AppOverrides(values={"web.env.A": "1"}, secrets={KEY: "shop/token"})
