"""Invalid requests about alerts, and the boundaries between projects."""

from typing import Any

import httpx
import pytest

from api.context import ApiContext
from iarnet.models.alert import AlertTarget
from iarnet.models.source import GitSource
from iarnet.monitoring.alerts.evaluation import Observation, Sample, evaluate_rules
from iarnet.monitoring.alerts.rules import RuleSet
from tests.support.users import add_user, bearer

EVENT = {"type": "event", "events": ["change.failed"]}
URL = "alertmanager://user:s3cret@alerts.example.com:9093"


def threshold(metric: str, **fields: Any) -> dict[str, Any]:
    return {"condition": {"type": "threshold", "metric": metric, **fields}}


@pytest.mark.parametrize(
    ("rule", "message"),
    [
        (threshold("latency", above=1), "'p95_s'"),
        (threshold("p95_s"), "either `above` or `below`"),
        (threshold("p95_s", above=2, below=1), "either `above` or `below`"),
        (threshold("p95_s", below=0), "never below 0"),
        (threshold("p95_s", above=1, for_s=-1), "for_s"),
        (threshold("error_share", above=5), "at most 1"),
        (threshold("disk_percent", above=50), "metric of the node"),
        (threshold("disk_percent", above=50) | {"app": "shop"}, "not measured per application"),
        (threshold("p95_s", above=1) | {"app": "missing"}, "not found"),
        ({"condition": {"type": "anomaly", "metric": "peer_down"}}, "'cpu_millis'"),
        ({"condition": EVENT | {"events": ["failed"]}}, "events.0"),
        ({"condition": EVENT | {"resolved_by": ["change.failed"]}}, "both fire and resolve"),
    ],
)
async def test_invalid_rule_is_refused(
    api_context: ApiContext, client: httpx.AsyncClient, rule: dict[str, Any], message: str
) -> None:
    problem = (await client.put("/api/v1/alert-rules/new", json=rule)).json()
    assert message in problem["detail"]
    assert all(problem[field] for field in ("code", "where", "hint"))
    assert await api_context.store.alerts.list_rules() == []


async def test_builtin_rule_is_disabled_and_restored(client: httpx.AsyncClient) -> None:
    async def list_states() -> list[tuple[str | None, bool]]:
        rules = (await client.get("/api/v1/alert-rules")).json()["rules"]
        return [(each["project"], each["enabled"]) for each in rules if each["name"] == "crash-loop"]

    path = "/api/v1/alert-rules/crash-loop"
    assert (await client.delete(path)).status_code == 404
    await client.patch(path, json={"enabled": False})
    assert await list_states() == [(None, True), ("default", False)]
    await client.delete(path)
    assert await list_states() == [(None, True)]


@pytest.mark.parametrize("url", ["json://127.0.0.1/s3cret", "file:///s3cret", "tgram://s3cret"])
async def test_operator_cannot_set_receiver(api_context: ApiContext, client: httpx.AsyncClient, url: str) -> None:
    headers = bearer(await add_user(api_context, "ann", "operator", "default"))
    response = await client.put("/api/v1/alert-receivers/new", json={"url": url}, headers=headers)
    assert response.json()["code"] == "InvalidUrl"
    assert "s3cret" not in response.text
    assert await api_context.secrets.names("@alerts") == []


async def test_replaced_receiver_loses_its_private_reach(api_context: ApiContext, client: httpx.AsyncClient) -> None:
    reach = []
    for headers in ({}, bearer(await add_user(api_context, "ann", "operator", "default"))):
        await client.put("/api/v1/alert-receivers/team", json={"url": URL}, headers=headers)
        reach.append((await api_context.store.alert_receivers.get("default", "team")).receiver.allows_private)
    assert reach == [True, False]
    assert "s3cret" not in (await client.get("/api/v1/alert-receivers")).text
    assert (await client.get("/api/v1/secrets")).json()["names"] == []


async def test_member_sees_and_changes_only_the_own_project(
    api_context: ApiContext, client: httpx.AsyncClient
) -> None:
    store = api_context.store
    await store.projects.create("own")
    await store.apps.create("zebra", GitSource(url="https://example.com/zebra.git"))
    targets = (AlertTarget(project="default", app="zebra"), AlertTarget(subject="zebra"))
    observation = Observation(time=api_context.clock(), samples=[Sample("down_replicas", t, 1) for t in targets])
    await store.alerts.save_state(await store.alerts.load_state(), 0, evaluate_rules(RuleSet(), [], observation), [])
    writes = [
        ("PUT", "alert-rules/zebra", {"app": "zebra", "condition": EVENT}),
        ("PUT", "alert-receivers/zebra", {"url": URL}),
        ("POST", "alert-silences", {"duration_s": 60, "comment": "zebra"}),
    ]
    member = bearer(await add_user(api_context, "ann", "administrator", "own"))
    for method, path, body in writes:
        for query, refusal in (("project=default", 404), ("all_projects=true", 403)):
            assert (await client.request(method, f"/api/v1/{path}?{query}", json=body)).is_success
            response = await client.request(method, f"/api/v1/{path}?{query}", json=body, headers=member)
            assert response.status_code == refusal
    for path in ("alerts", "alert-rules", "alert-receivers", "alert-silences"):
        assert "zebra" in (await client.get(f"/api/v1/{path}")).text
        response = await client.get(f"/api/v1/{path}", headers=member)
        assert response.is_success
        assert "zebra" not in response.text
