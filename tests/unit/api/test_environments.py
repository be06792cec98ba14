"""Environments API: what is refused, and when a preview is deleted. Accepted changes are tested end to end."""

from dataclasses import replace
from datetime import timedelta

import httpx
import pytest
from fastapi import FastAPI

from activities.change_starter import ChangeStarter
from api.context import ApiContext
from iarnet.apps.default_domains import DefaultDomains
from iarnet.apps.environments.preview_controller import PreviewController
from iarnet.errors import AlreadyExists, ChangeInProgress
from iarnet.models.app import Revision
from iarnet.models.domains import Domain
from iarnet.models.environment import PreviewPolicy, PreviewSource
from iarnet.models.volume import VolumeRecord
from iarnet.models.workflow_io import ChangeRequest
from tests.support.users import add_user, bearer
from tests.unit.api.conftest import COMMIT, GIT, TREE, WEB

URL = "/api/v1/apps/shop"
PREVIEW = "shop-pr-12"


@pytest.fixture
async def previewed(shop: ApiContext) -> ApiContext:
    await shop.store.environments.create("shop", "staging", ref=None, inherit_secrets=())
    await shop.store.environments.set_policy("shop", PreviewPolicy(domain="example.org", certificate="none"))
    source = PreviewSource(branch="search", pull_request=12)
    await shop.store.environments.save_preview("shop", source, COMMIT, request_deployment=True)
    return shop


async def test_only_a_deployed_revision_of_a_related_application_is_promoted(
    client: httpx.AsyncClient, previewed: ApiContext
) -> None:
    async def promote(target: str, source: str, **body: int) -> httpx.Response:
        return await client.post(f"/api/v1/apps/{target}/promote", json={"source": source, **body})

    missing = await promote("shop", "billing")
    await previewed.store.projects.create("finance")
    await previewed.store.apps.create("billing", GIT, project="finance")
    assert (await promote("shop", "billing")).json() == missing.json()
    for response in (missing, await promote("billing", "shop"), await promote("shop", "shop")):
        assert "is not another environment" in response.text
    assert "never been deployed" in (await promote("shop", "shop-staging")).text
    assert "never been deployed" in (await promote("shop-staging", "shop", revision=1)).text
    assert (await promote("shop-staging", "shop", revision=9)).status_code == 404


async def test_the_routes_of_previews_reach_no_other_application(
    client: httpx.AsyncClient, previewed: ApiContext
) -> None:
    await previewed.store.apps.create("billing", GIT)
    for path in (f"{URL}/previews/shop", f"{URL}/previews/shop-staging", f"/api/v1/apps/billing/previews/{PREVIEW}"):
        assert (await client.delete(path)).status_code == 404
        assert (await client.patch(path, json={"ttl_s": 1})).status_code == 404
    assert (await client.delete(f"{URL}/previews/{PREVIEW}")).status_code == 202
    listed = (await client.get(f"/api/v1/apps/{PREVIEW}/environments")).json()["environments"]
    assert [(each["name"], each["status"] == "deleting") for each in listed] == [
        ("production", False),
        ("staging", False),
        ("pr-12", True),
    ]


async def test_a_policy_needs_the_permission_for_domains_and_a_gateway(
    client: httpx.AsyncClient, app: FastAPI, shop: ApiContext
) -> None:
    deployer = bearer(await add_user(shop, "ada", "deployer"))
    assert (await client.put(f"{URL}/preview-policy", json={}, headers=deployer)).status_code == 403
    for invalid in ({"limit": 0}, {"ttl_s": 31 * 86_400}, {"domain": "*.example.org"}, {"inherit_from": "other"}):
        assert (await client.put(f"{URL}/preview-policy", json=invalid)).json()["code"] == "InvalidInput"
    app.state.context = replace(shop, gateway=None)
    assert "gateway is disabled" in (await client.put(f"{URL}/preview-policy", json={})).text


async def test_the_controller_waits_for_the_lock_and_for_the_provider_of_the_data(previewed: ApiContext) -> None:
    store, started, is_locked = previewed.store, [], True

    class RecordingStarter(ChangeStarter):
        async def submit(self, request: ChangeRequest, **_: object) -> None:
            if is_locked:
                raise ChangeInProgress("The lock is held.")
            started.append((request.app, request.cause, request.keep_data))

    changes = RecordingStarter(previewed.temporal, store, previewed.providers, previewed.clock)
    controller = PreviewController(store, previewed.providers, changes, previewed.clock)
    await controller.reconcile()
    is_locked = False
    await controller.reconcile()
    await controller.reconcile()
    assert started == [(PREVIEW, "deploy", True)]

    [lost] = [state for state in await store.providers.list_states() if state.status == "unreachable"]
    await store.volumes.record([VolumeRecord(app=PREVIEW, key="db/data", provider_id=lost.info.id)])
    await store.environments.set_expiry("shop", PREVIEW, previewed.clock() - timedelta(seconds=1))
    await controller.reconcile()
    assert started[1:] == []
    await store.volumes.delete(PREVIEW, lost.info.id, ["db/data"])
    await controller.reconcile()
    assert started[1:] == [(PREVIEW, "delete", False)]


@pytest.mark.parametrize("host", ["*.example.org", f"{PREVIEW}.example.org"])
async def test_a_preview_never_takes_the_traffic_of_another_project(previewed: ApiContext, host: str) -> None:
    async def fail_on_certificate(host: str) -> None:
        pytest.fail("no certificate is needed")

    store = previewed.store
    await store.projects.create("finance")
    await store.apps.create("billing", GIT, project="finance")
    await store.domains.put(Domain(host=host, app="billing", component="web", certificate="none"))
    now = previewed.clock()
    revision = Revision(app=PREVIEW, number=1, commit=COMMIT, tree=TREE, components=(WEB,), created_at=now)
    defaults = DefaultDomains(store, fail_on_certificate)
    if host.startswith(PREVIEW):
        await defaults.add(PREVIEW, await defaults.plan(revision))
        [fallback] = await store.domains.list(PREVIEW)
        assert (fallback.host.startswith(f"{PREVIEW}-"), (await store.domains.get(host)).app) == (True, "billing")
        await store.domains.delete(host)
        await defaults.add(PREVIEW, await defaults.plan(revision))
        assert await store.domains.list(PREVIEW) == [fallback]
        return
    with pytest.raises(AlreadyExists) as raised:
        await defaults.add(PREVIEW, await defaults.plan(revision))
    assert "billing" not in raised.value.message
    assert await store.domains.list(PREVIEW) == []
