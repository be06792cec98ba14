"""Which state `retry` and `fork` reach for, by what was tried before them."""

from typing import Any

import pytest

from api.context import Services
from api.routes.changes import _previous, _tried
from iarnet.models.workflow_io import BeginInput, ChangeRequest, DeploymentStatus, Failure, Progress
from iarnet.planning.retry import again, remembered

SCALE = {"cause": "scale", "revision": 2, "settings": {"web.replicas": "8"}}


def request(**values: Any) -> ChangeRequest:
    return ChangeRequest(app="shop", **values)


async def ended(
    shop: Services, asked: ChangeRequest, status: DeploymentStatus, reached: int, *, kept: bool = True
) -> None:
    facts = shop.store.facts
    run_id = f"{len(await facts.deployments('shop'))}"
    begin = BeginInput(
        app="shop", cause=asked.cause, workflow_id="change.shop", run_id=run_id, request=asked if kept else None
    )
    begun = await facts.begin(begin)
    await facts.finish(begun.id, status, Progress(app="shop", deployment_id=begun.id, revision=reached), None)


@pytest.mark.parametrize(
    ("first", "wanted"),
    [({}, None), ({"cause": "start", "revision": 2}, 2), (SCALE, 2)],
)
async def test_only_who_wanted_newer_code_gets_it(shop: Services, first: dict[str, Any], wanted: int | None) -> None:
    """Also where it was refused before there was a plan, and whatever is mended meanwhile."""
    asked = request(**first)
    for cause in ("retry", "fork", "retry"):
        await ended(shop, asked, "failed", 0)
        await ended(shop, request(cause="heal", revision=1), "failed", 1)
        await ended(shop, request(cause="heal", revision=1), "succeeded", 1)
        before = await _tried(shop.store, "shop")
        assert before
        asked = again(before, request(cause=cause))
        assert asked.revision == wanted


@pytest.mark.parametrize(("cause", "wanted"), [("deploy", None), ("fork", None), ("start", 1), ("rollback", 1)])
async def test_of_older_versions_the_cause_tells(shop: Services, cause: str, wanted: int | None) -> None:
    await ended(shop, request(cause=cause), "failed", 1, kept=False)
    assert await _tried(shop.store, "shop") == request(cause=cause, revision=wanted)


async def test_a_move_that_has_failed_is_tried_again_with_what_ran(shop: Services) -> None:
    await ended(shop, request(cause="migrate"), "failed", 0)
    assert await _tried(shop.store, "shop") == request(cause="migrate", revision=2)


async def test_a_fork_with_a_mistake_is_not_what_is_tried_again(shop: Services) -> None:
    await ended(shop, request(**SCALE), "failed", 0)
    mistyped = again(request(**SCALE), request(cause="fork", settings={"wbe.replicas": "2"}))
    begin = BeginInput(app="shop", cause="fork", workflow_id="change.shop", run_id="mistyped", request=mistyped)
    begun, why = await shop.store.facts.begin(begin), Failure(code="InvalidInput", message="there is no wbe")
    await shop.store.facts.finish(begun.id, "failed", Progress(app="shop"), why)
    assert await _tried(shop.store, "shop") == request(**SCALE)


def test_a_scaling_is_tried_again_with_its_numbers_unless_others_are_given() -> None:
    before = remembered(request(**SCALE))
    assert again(before, request(cause="retry")).settings == {"web.replicas": "8"}
    assert again(before, request(cause="fork", settings={"web.replicas": "3"})).settings == {"web.replicas": "3"}
    assert again(remembered(request(settings={"web.typo": "1"})), request(cause="retry")).settings == {}


def test_what_was_left_out_stays_so_unless_something_of_it_is_set() -> None:
    before, fork = request(components=("web",)), request(cause="fork", secrets={"api.env.KEY": "key"})
    assert again(before, request(cause="retry")).components == ("web",)
    assert again(before, fork).components == ("web", "api")
    assert again(request(), fork).components == ()


def test_on_failure_it_does_as_before_unless_told() -> None:
    before = request(on_failure="hold")
    assert again(before, request(cause="retry")).on_failure == "hold"
    assert again(before, request(cause="retry", on_failure="rollback")).on_failure == "rollback"


@pytest.mark.parametrize(("status", "wanted"), [("failed", 2), ("rolled-back", 1)])
async def test_behind_what_has_failed_and_stays_lies_what_ran(
    shop: Services, status: DeploymentStatus, wanted: int
) -> None:
    for revision in (1, 2):
        await ended(shop, request(), "succeeded", revision)
    await ended(shop, request(), status, 3)
    assert await _previous(shop.store, await shop.store.apps.get("shop")) == wanted
