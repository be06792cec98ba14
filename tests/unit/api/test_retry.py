"""Selection of the request that `retry` repeats and of the default rollback target."""

from typing import Any

import pytest

from api.context import ApiContext
from api.routes.changes import _default_rollback_revision, _describe_retry, _find_request_to_retry
from iarnet.models.activity_io import BeginChangeInput
from iarnet.models.deployment import DeploymentFailure, DeploymentProgress, DeploymentStatus
from iarnet.models.workflow_io import ChangeRequest
from iarnet.planning.retry_request import build_retry_request

SCALE = {"cause": "scale", "revision": 2, "settings": {"web.replicas": "8"}}


def request(**values: Any) -> ChangeRequest:
    return ChangeRequest(app="shop", **values)


async def record_deployment(
    shop: ApiContext, change: ChangeRequest, status: DeploymentStatus, reached: int, *, store_request: bool = True
) -> None:
    run_id = f"{len(await shop.store.deployments.list('shop'))}"
    begin = BeginChangeInput(
        app="shop",
        cause=change.cause,
        workflow_id="change.shop",
        run_id=run_id,
        request=change if store_request else None,
    )
    deployment = await shop.store.deployments.begin(begin)
    await shop.store.deployments.finish(
        deployment.id, status, DeploymentProgress(app="shop", deployment_id=deployment.id, revision=reached), None
    )


@pytest.mark.parametrize(
    ("first", "wanted"),
    [({}, None), ({"cause": "start", "revision": 2}, 2), (SCALE, 2)],
)
async def test_retry_keeps_requested_revision(shop: ApiContext, first: dict[str, Any], wanted: int | None) -> None:
    """This holds even if the request failed before planning, and across automatic repairs."""
    change = request(**first)
    for cause in ("retry", "retry", "retry"):
        await record_deployment(shop, change, "failed", 0)
        await record_deployment(shop, request(cause="heal", revision=1), "failed", 1)
        await record_deployment(shop, request(cause="heal", revision=1), "succeeded", 1)
        before = await _find_request_to_retry(shop.store, "shop")
        assert before
        change = build_retry_request(before, request(cause=cause))
        assert change.revision == wanted


@pytest.mark.parametrize(("cause", "wanted"), [("deploy", None), ("retry", None), ("start", 1), ("rollback", 1)])
async def test_derives_request_from_cause_when_none_is_stored(
    shop: ApiContext, cause: str, wanted: int | None
) -> None:
    await record_deployment(shop, request(cause=cause), "failed", 1, store_request=False)
    assert await _find_request_to_retry(shop.store, "shop") == request(cause=cause, revision=wanted)


async def test_failed_migration_is_retried_with_running_revision(shop: ApiContext) -> None:
    await record_deployment(shop, request(cause="migrate"), "failed", 0)
    assert await _find_request_to_retry(shop.store, "shop") == request(cause="migrate", revision=2)


async def test_description_names_the_rollback_behind_earlier_retries(shop: ApiContext) -> None:
    retry = request(cause="retry", revision=1)
    await record_deployment(shop, request(cause="rollback", revision=1), "failed", 1)
    await record_deployment(shop, retry, "failed", 1)
    assert await _describe_retry(shop.store, retry) == (
        "Retrying deployment shop.2 (rollback) with revision r1. "
        "To deploy the latest commit instead, run `iarnet deploy shop`."
    )


async def test_skips_retry_with_invalid_override(shop: ApiContext) -> None:
    await record_deployment(shop, request(**SCALE), "failed", 0)
    mistyped = build_retry_request(request(**SCALE), request(cause="retry", settings={"wbe.replicas": "2"}))
    begin = BeginChangeInput(
        app="shop", cause="retry", workflow_id="change.shop", run_id="mistyped", request=mistyped
    )
    deployment, failure = (
        await shop.store.deployments.begin(begin),
        DeploymentFailure(code="InvalidInput", message="there is no wbe"),
    )
    await shop.store.deployments.finish(deployment.id, "failed", DeploymentProgress(app="shop"), failure)
    assert await _find_request_to_retry(shop.store, "shop") == request(**SCALE)


def test_scale_retry_keeps_replica_counts_unless_overridden() -> None:
    before = request(**SCALE)
    assert build_retry_request(before, request(cause="retry")).settings == {"web.replicas": "8"}
    assert build_retry_request(before, request(cause="retry", settings={"web.replicas": "3"})).settings == {
        "web.replicas": "3"
    }


@pytest.mark.parametrize(
    ("status", "code", "reached", "repeated"),
    [
        ("failed", "InsufficientCapacity", 0, True),
        ("failed", "InvalidInput", 0, False),
        ("failed", "NotReady", 3, False),
        ("cancelled", "", 0, False),
    ],
)
async def test_retry_repeats_overrides_only_of_valid_refused_request(
    shop: ApiContext, status: DeploymentStatus, code: str, reached: int, *, repeated: bool
) -> None:
    change = request(settings={"web.env.A": "1"}, secrets={"web.env.KEY": "key"})
    begin = BeginChangeInput(app="shop", cause="deploy", workflow_id="change.shop", run_id="last", request=change)
    deployment = await shop.store.deployments.begin(begin)
    failure = DeploymentFailure(code=code, message="no") if code else None
    await shop.store.deployments.finish(
        deployment.id, status, DeploymentProgress(app="shop", revision=reached), failure
    )
    assert await _find_request_to_retry(shop.store, "shop") == (change if repeated else request())


def test_skipped_components_stay_skipped_unless_overridden() -> None:
    before, with_override = request(components=("web",)), request(cause="retry", secrets={"api.env.KEY": "key"})
    assert build_retry_request(before, request(cause="retry")).components == ("web",)
    assert build_retry_request(before, with_override).components == ("web", "api")
    assert build_retry_request(request(), with_override).components == ()


def test_retry_inherits_failure_policy() -> None:
    before = request(on_failure="hold")
    assert build_retry_request(before, request(cause="retry")).on_failure == "hold"
    assert build_retry_request(before, request(cause="retry", on_failure="rollback")).on_failure == "rollback"


@pytest.mark.parametrize(("status", "wanted"), [("failed", 2), ("rolled-back", 1)])
async def test_rollback_target_depends_on_whether_failure_is_held(
    shop: ApiContext, status: DeploymentStatus, wanted: int
) -> None:
    for revision in (1, 2):
        await record_deployment(shop, request(), "succeeded", revision)
    await record_deployment(shop, request(), status, 3)
    assert await _default_rollback_revision(shop.store, await shop.store.apps.get("shop")) == wanted
