"""Contract of the repository of environments and previews."""

import asyncio
from datetime import UTC, datetime, timedelta

import pytest

from iarnet.errors import AlreadyExists, Conflict, InvalidInput, NotFound
from iarnet.models.app import AppOverrides
from iarnet.models.environment import PreviewPolicy, PreviewSource
from iarnet.models.firewall import FirewallRule, FirewallRuleSpec
from iarnet.models.volume import VolumeRecord
from iarnet.store.sql import SqlStore
from tests.contract.store.builders import GIT

HEAD = "a" * 40
PULL_REQUEST = PreviewSource(branch="search", pull_request=12)


@pytest.fixture
async def shop(store: SqlStore) -> SqlStore:
    await store.apps.create("shop", GIT)
    await store.apps.set_overrides("shop", AppOverrides(values={"*.env.A": "1", "*.env.B": "1"}))
    await store.environments.create("shop", "staging", ref="develop", inherit_variables=("*",), inherit_secrets=())
    return store


async def read_values(store: SqlStore, app: str) -> dict[str, str]:
    return (await store.apps.get(app)).settings.values


async def test_changes_reach_the_environments_that_inherit_them(shop: SqlStore) -> None:
    await shop.environments.set_policy("shop", PreviewPolicy(inherit_from="shop-staging", inherit_variables=("*",)))
    await shop.environments.save_preview("shop", PULL_REQUEST, HEAD)
    await shop.apps.set_overrides("shop-staging", AppOverrides(values={"*.env.B": "1"}))

    await shop.apps.set_overrides("shop", AppOverrides(values={"*.env.B": "2", "*.env.C": "2"}))
    for app in ("shop-staging", "shop-pr-12"):
        assert await read_values(shop, app) == {"*.env.B": "1", "*.env.C": "2"}
    assert [(await shop.apps.get(app)).git.ref for app in ("shop-staging", "shop-pr-12")] == ["develop", "search"]


async def test_marks_apply_to_the_existing_previews_of_the_same_parent(shop: SqlStore) -> None:
    await shop.environments.save_preview("shop", PULL_REQUEST, HEAD)
    await shop.environments.set_policy("shop", PreviewPolicy(inherit_from="shop-staging", inherit_secrets=("*",)))
    assert await read_values(shop, "shop-pr-12") == {}
    await shop.environments.set_policy("shop", PreviewPolicy(inherit_variables=("A",)))
    assert await read_values(shop, "shop-pr-12") == {"*.env.A": "1"}


async def test_an_environment_never_takes_over_an_application_or_its_data(shop: SqlStore) -> None:
    await shop.apps.create("shop-pr-12", GIT)
    with pytest.raises(AlreadyExists, match="used by an application"):
        await shop.environments.save_preview("shop", PULL_REQUEST, HEAD)
    await shop.volumes.record([VolumeRecord(app="shop-pr-12", provider_id="local", key="db-data")])
    await shop.apps.delete("shop-pr-12")
    with pytest.raises(AlreadyExists, match="has left volumes"):
        await shop.environments.save_preview("shop", PULL_REQUEST, HEAD)
    with pytest.raises(AlreadyExists):
        await shop.environments.create("shop", "staging", ref=None, inherit_secrets=())
    assert [each.app for each in await shop.environments.list_environments()] == ["shop-staging"]


async def test_a_preview_gets_the_restrictions_of_the_firewall_but_no_openings(shop: SqlStore) -> None:
    specs = (
        FirewallRuleSpec(kind="restrict-sources", sources=("203.0.113.0/24",)),
        FirewallRuleSpec(kind="allow-app", source_app="shop-staging", component="web", port=80),
    )
    for spec in specs:
        origin = {"id": spec.derive_id(), "app": "shop", "created_at": datetime.now(UTC), "created_by": "ada"}
        await shop.firewall.add_rule(FirewallRule.model_validate(dict(spec) | origin), replace=False)
    await shop.environments.save_preview("shop", PULL_REQUEST, HEAD)
    [rule] = await shop.firewall.list_rules("shop-pr-12")
    assert (rule.app, rule.sources) == ("shop-pr-12", ("203.0.113.0/24",))


async def test_only_a_base_application_has_environments(shop: SqlStore) -> None:
    with pytest.raises(Conflict, match="is an environment of shop"):
        await shop.environments.save_preview("shop-staging", PULL_REQUEST, HEAD)
    await shop.apps.create("billing", GIT)
    with pytest.raises(InvalidInput, match="not a permanent environment"):
        await shop.environments.set_policy("shop", PreviewPolicy(inherit_from="billing"))


async def test_concurrent_previews_stay_within_the_limit(shop: SqlStore) -> None:
    await shop.environments.set_policy("shop", PreviewPolicy(limit=2))
    attempts = (shop.environments.save_preview("shop", PreviewSource(branch=f"b{n}"), HEAD) for n in range(4))
    results = await asyncio.gather(*attempts, return_exceptions=True)
    assert sum(isinstance(each, Conflict) for each in results) == 2
    previews = [each.preview for each in await shop.environments.list_environments("shop") if each.preview]
    assert len(previews) == 2
    assert not (await shop.environments.save_preview("shop", previews[0].source, HEAD))[1], "a renewal needs no room"


async def test_a_deletion_is_final_and_a_renewal_prevents_it(shop: SqlStore) -> None:
    environments, app = shop.environments, "shop-pr-12"
    created, _ = await environments.save_preview("shop", PULL_REQUEST, HEAD, ttl_s=60)
    assert created.preview
    past = created.preview.expires_at - timedelta(hours=1)
    await environments.set_expiry("shop", app, past)
    await environments.save_preview("shop", PULL_REQUEST, HEAD)
    assert not await environments.mark_deleting(app, if_expired=True)

    await environments.set_expiry("shop", app, past)
    assert [await environments.mark_deleting(app, if_expired=True) for _ in range(2)] == [True, False]
    with pytest.raises(Conflict, match="is being deleted"):
        await environments.save_preview("shop", PULL_REQUEST, HEAD)
    assert not await environments.mark_deleting("shop-staging", if_expired=False)
    with pytest.raises(NotFound):
        await environments.set_expiry("shop", "shop-staging", past)


async def test_deleting_the_base_expires_previews_and_frees_other_environments(shop: SqlStore) -> None:
    await shop.environments.set_policy("shop", PreviewPolicy(pull_requests=True))
    await shop.environments.save_preview("shop", PULL_REQUEST, HEAD)
    await shop.apps.delete("shop")
    await shop.apps.create("shop", GIT)

    assert await shop.environments.list_environments("shop") == []
    assert await shop.environments.get_policy("shop") == PreviewPolicy()
    assert await shop.environments.find("shop-staging") is None
    assert (await shop.apps.get("shop-staging")).settings == AppOverrides(values={"*.env.A": "1", "*.env.B": "1"})
    assert await shop.environments.mark_deleting("shop-pr-12", if_expired=True)


async def test_previews_do_not_fall_back_to_production_when_their_parent_is_deleted(shop: SqlStore) -> None:
    policy = PreviewPolicy(pull_requests=True, inherit_from="shop-staging", inherit_secrets=("*",))
    await shop.environments.set_policy("shop", policy)
    await shop.environments.save_preview("shop", PULL_REQUEST, HEAD)
    await shop.apps.delete("shop-staging")
    assert await shop.environments.get_policy("shop") == PreviewPolicy()
    assert await shop.environments.mark_deleting("shop-pr-12", if_expired=True)


async def test_only_a_moved_branch_requests_a_deployment(shop: SqlStore) -> None:
    for head in (HEAD, HEAD, "b" * 40):
        saved, _ = await shop.environments.save_preview("shop", PULL_REQUEST, head, request_deployment=True)
    assert saved.preview
    assert saved.preview.requested == 2


async def test_polled_heads_are_forgotten_when_the_patterns_change(shop: SqlStore) -> None:
    environments = shop.environments
    await environments.set_policy("shop", PreviewPolicy(branches=("a*",)))
    await environments.set_polled_heads("shop", {"a": HEAD})
    await environments.set_policy("shop", PreviewPolicy(branches=("a*",), limit=1))
    assert await environments.get_polled_heads("shop") == {"a": HEAD}
    await environments.set_policy("shop", PreviewPolicy(branches=("*",)))
    assert await environments.get_polled_heads("shop") is None


async def test_another_project_cannot_take_the_name_of_a_preview(shop: SqlStore) -> None:
    await shop.projects.create("red")
    await shop.apps.create("shop-pr-12", GIT, project="red")
    created, _ = await shop.environments.save_preview("shop", PULL_REQUEST, HEAD)
    renewed, is_new = await shop.environments.save_preview("shop", PULL_REQUEST, "b" * 40)
    assert created.app.startswith("shop-pr-12-")
    assert (renewed.app, renewed.name, is_new) == (created.app, "pr-12", False)
