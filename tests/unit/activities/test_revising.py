"""Which settings the next revision has."""

from pathlib import Path

from iarnet.models.activity_io import PrepareInput
from iarnet.models.app import AppOverrides
from iarnet.models.workflow_io import ChangeRequest, Deployment
from iarnet.planning.plan_notes import postponed
from tests.e2e.busybox import application, worker
from tests.unit.activities.test_moving import World, clock, world

__all__ = ["world"]
KEY = "web.env.TOKEN"


def prepare(**request: object) -> PrepareInput:
    deployment = Deployment(
        id="shop.1", app="shop", number=1, epoch=1, cause="deploy", workflow_id="w", run_id="r", started_at=clock()
    )
    return PrepareInput(deployment=deployment, request=ChangeRequest.model_validate({"app": "shop", **request}))


async def test_a_key_is_a_value_or_a_secret(world: World, tmp_path: Path) -> None:
    await world.bring(application(tmp_path / "repository", worker("web")))
    await world.secrets.put("shop/token", "x")
    expected = [
        ({"secrets": {KEY: "shop/token"}}, AppOverrides(secrets={KEY: "shop/token"})),
        ({"settings": {KEY: "plain"}}, AppOverrides(values={KEY: "plain"})),
        ({"secrets": {KEY: "shop/token"}}, AppOverrides(secrets={KEY: "shop/token"})),
        ({"settings": {KEY: ""}}, AppOverrides()),
    ]
    for request, settings in expected:
        await world.revising.target(prepare(**request))
        assert (await world.store.apps.get("shop")).settings == settings


async def test_going_back_takes_no_setting_away_and_names_those_that_wait(world: World, tmp_path: Path) -> None:
    await world.bring(application(tmp_path / "repository", worker("web")))
    await world.secrets.put("shop/token", "x")
    for given in ({"settings": {"web.env.A": "1"}}, {"secrets": {KEY: "shop/token"}}):
        newest = await world.revising.target(prepare(**given))
    old = await world.revising.target(prepare(revision=1))
    assert postponed(old.revision.number, old.postponed) == [f"until the next deployment as in r1: {KEY}"]
    assert await world.revising.target(prepare()) == newest
    assert newest.revision.settings == AppOverrides(values={"web.env.A": "1"}, secrets={KEY: "shop/token"})
