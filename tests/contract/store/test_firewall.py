"""Contract of the firewall repository, and the traffic configuration that follows from its rules."""

from datetime import UTC, datetime
from typing import Any

import pytest

from iarnet.errors import AlreadyExists, NotFound
from iarnet.models.firewall import ACCESS_PORTS, AppLink, FirewallRule, FirewallRuleSpec, FirewallState
from iarnet.store.sql import SqlStore
from tests.contract.store.builders import GIT
from tests.contract.store.test_traffic import service


def build_rule(app: str = "shop", **fields: Any) -> FirewallRule:
    spec, now = FirewallRuleSpec(**fields), datetime(2026, 1, 1, tzinfo=UTC)
    return FirewallRule(**dict(spec), id=spec.derive_id(), app=app, created_at=now, created_by="ada")


ALLOW = build_rule(kind="allow-app", source_app="billing", component="web", port=80)


async def test_deleting_the_source_removes_its_rule_and_its_listener(store: SqlStore) -> None:
    await store.apps.create("shop", GIT)
    with pytest.raises(NotFound):
        await store.firewall.add_rule(ALLOW)
    await store.apps.create("billing", GIT)
    rule = await store.firewall.add_rule(ALLOW)
    assert rule.access_port in ACCESS_PORTS
    with pytest.raises(AlreadyExists):
        await store.firewall.add_rule(ALLOW)
    assert await store.firewall.list_rules(source_app="billing") == [rule]
    location = {"address": "10.210.9.1", "subnet": "10.210.9.0/25", "bridge": "br-0", "access_port": rule.access_port}
    link = AppLink(rule_id=rule.id, source="billing", component="web", port=80, **location)
    await store.traffic.set_services("shop", "box", [service()])
    await store.firewall.save_state(FirewallState(app="shop", provider_id="box", links=(link,)))
    assert (await store.traffic.get_app_traffic("shop", "box")).links == (link,)

    await store.apps.delete("billing")
    await store.apps.create("billing", GIT)
    assert await store.firewall.list_rules() == []
    assert (await store.traffic.get_app_traffic("shop", "box")).links == ()


async def test_a_rule_involves_its_application_and_its_source(store: SqlStore) -> None:
    apps = ("shop", "billing", "blog")
    for app in apps:
        await store.apps.create(app, GIT)
    await store.firewall.add_rule(ALLOW)
    assert [await store.firewall.is_involved(app) for app in apps] == [True, True, False]


async def test_services_get_the_most_specific_restriction(store: SqlStore) -> None:
    await store.apps.create("shop", GIT)
    services = [service("api"), service("web"), service("web", port=81)]
    await store.traffic.set_services("shop", "box", services)
    for number, subject in enumerate(({"component": "web", "port": 81}, {}, {"component": "web"})):
        await store.firewall.add_rule(build_rule(kind="restrict-sources", sources=[f"10.0.0.{number}"], **subject))
    restricted = (await store.traffic.list_app_traffic("box"))["shop"].services
    assert [each.allowed_sources for each in restricted] == [("10.0.0.1/32",), ("10.0.0.2/32",), ("10.0.0.0/32",)]
    await store.traffic.set_services("shop", "box", restricted)
    assert await store.traffic.list_services() == services
