"""`/api/v1` routes that read from the store."""

from dataclasses import dataclass, replace
from typing import Any, cast

import httpx
import pytest
from fastapi import FastAPI
from temporalio.client import Client

from api.context import ApiContext
from iarnet.models.activity_io import BeginChangeInput
from iarnet.models.app import AppOverrides
from iarnet.models.component import EnvVar
from iarnet.models.deployment import ComponentProgress, DeploymentFailure, DeploymentProgress
from iarnet.models.provider import ProviderRegistration
from tests.contract.store.builders import spec
from tests.unit.api.conftest import GIT

pytestmark = pytest.mark.usefixtures("shop")
V1 = "/api/v1"


async def test_app_reports_component_states_and_addresses(client: httpx.AsyncClient) -> None:
    found = (await client.get(f"{V1}/apps/shop")).json()
    assert found["addresses"] == {"web": "http://localhost:32768"}
    assert {c["name"]: c["state"] for c in found["components"]} == {"web": "running", "db": "failed"}
    assert found["warnings"][0]["message"] == "a guess"
    assert found["deployment"]["status"] == "succeeded"
    assert (found["revision"], found["status"], found["commit"]) == (2, "degraded", "c" * 40)
    assert (await client.get(f"{V1}/apps")).json()["apps"] == [found]


async def test_shows_components_of_held_deployment(client: httpx.AsyncClient, shop: ApiContext) -> None:
    runs = await shop.store.revisions.get("shop", 2)
    assert runs
    mail = runs.components[0].model_copy(update={"name": "mail"})
    await shop.store.revisions.save(runs.model_copy(update={"number": 3, "components": (mail,)}))
    held = spec(name="iarnet-shop-mail-r3-0", component="mail", revision=3, owner="here", epoch=2, ports=())
    await shop.store.instances.record_intent(held, "memory")
    await shop.store.instances.record(await shop.providers.get("memory").deploy(held))
    found = (await client.get(f"{V1}/apps/shop")).json()
    assert {c["name"]: c["state"] for c in found["components"]} == {
        "web": "running",
        "db": "failed",
        "mail": "running",
    }
    assert (await client.get(f"{V1}/apps/shop/logs", params={"component": "mail"})).status_code == 200


@dataclass(frozen=True)
class FakeRun:
    """Fake Temporal client and workflow handle whose progress query returns `progress`."""

    progress: DeploymentProgress
    id: str = "change.shop"

    def get_workflow_handle(self, id: str, *, run_id: str) -> "FakeRun":
        assert (id, run_id) == (self.id, "run-2")
        return self

    async def query(self, name: str, **options: Any) -> DeploymentProgress:
        return self.progress


async def test_shows_live_progress_in_components(app: FastAPI, client: httpx.AsyncClient, shop: ApiContext) -> None:
    deployment = await shop.store.deployments.begin(
        BeginChangeInput(app="shop", cause="deploy", workflow_id="change.shop", run_id="run-2")
    )
    phases = (ComponentProgress(component="web", phase="starting", detail="waiting for port 80"),)
    run = FakeRun(DeploymentProgress(app="shop", deployment_id=deployment.id, components=phases))
    app.state.context = replace(shop, temporal=cast(Client, run))
    found = (await client.get(f"{V1}/apps/shop")).json()
    web = found["components"][0]
    assert (web["state"], web["phase"], web["detail"]) == ("changing", "starting", "waiting for port 80")
    details = (await client.get("/application/apps/shop")).json()
    assert (details["status"], details["components"]["web"]["status"]) == ("deploying", "deploying")


async def test_shows_last_line_of_running_build(app: FastAPI, client: httpx.AsyncClient, shop: ApiContext) -> None:
    deployment = await shop.store.deployments.begin(
        BeginChangeInput(app="shop", cause="deploy", workflow_id="change.shop", run_id="run-2")
    )
    phases = tuple(ComponentProgress(component=name, phase="building", detail="new") for name in ("web", "db"))
    run = FakeRun(DeploymentProgress(app="shop", deployment_id=deployment.id, components=phases))
    app.state.context = replace(shop, temporal=cast(Client, run))

    async def details() -> list[str]:
        found = (await client.get(f"{V1}/apps/shop")).json()
        return [c["detail"] for c in found["components"]]

    assert await details() == ["new", "new"], "output of an earlier build must not be shown"
    await shop.store.events.save_build_log("shop", "web", "shop-web:2", ("RUN npm ci", "added 7 packages"))
    assert await details() == ["added 7 packages", "new"]


async def test_revisions_report_runs_and_has_run(client: httpx.AsyncClient, shop: ApiContext) -> None:
    async def states() -> dict[int, tuple[bool, bool]]:
        found = (await client.get(f"{V1}/apps/shop/revisions")).json()["revisions"]
        return {r["number"]: (r["runs"], r["has_run"]) for r in found}

    assert await states() == {2: (True, True), 1: (False, False)}
    deployment = await shop.store.deployments.begin(
        BeginChangeInput(app="shop", cause="stop", workflow_id="change.shop", run_id="run-2")
    )
    await shop.store.apps.set_status("shop", "stopped", deployment.epoch)
    assert await states() == {2: (False, True), 1: (False, False)}


async def test_failed_deployment_reports_component_and_cause(client: httpx.AsyncClient, shop: ApiContext) -> None:
    deployment = await shop.store.deployments.begin(
        BeginChangeInput(app="shop", cause="deploy", workflow_id="change.shop", run_id="run-2")
    )
    failure = DeploymentFailure(code="NotReady", message="never answered", component="web", log=("boom",))
    phases = (ComponentProgress(component="web", phase="failed"),)
    progress = DeploymentProgress(
        app="shop", deployment_id=deployment.id, status="failed", components=phases, failure=failure
    )
    await shop.store.deployments.finish(deployment.id, "failed", progress, failure)
    found = (await client.get(f"{V1}/apps/shop")).json()
    web = found["components"][0]
    assert (web["state"], web["phase"]) == ("running", "failed"), "the old instance is still running"
    assert found["deployment"]["failure"]["log"] == ["boom"]


async def test_app_stays_running_after_failed_deployment(client: httpx.AsyncClient, shop: ApiContext) -> None:
    """`db` has exited: the app counts as failed only while `db` is in its revision."""
    await shop.store.apps.set_status("shop", "failed")
    assert (await client.get(f"{V1}/apps/shop")).json()["status"] == "failed"
    second = await shop.store.revisions.get("shop", 2)
    assert second
    await shop.store.revisions.save(second.model_copy(update={"number": 3, "components": second.components[:1]}))
    await shop.store.apps.set_running("shop", 3, "c" * 40, epoch=9)
    await shop.store.apps.set_status("shop", "failed")
    for path in (f"{V1}/apps/shop", "/application/apps/shop"):
        assert (await client.get(path)).json()["status"] == "running"


@pytest.mark.parametrize("verb", ["deploy", "plan", "retry"])
async def test_rejects_invalid_override_before_deploying(client: httpx.AsyncClient, verb: str) -> None:
    response = await client.post(f"{V1}/apps/shop/{verb}", json={"settings": {"web.replicas": "two"}})
    problem = response.json()
    assert (response.status_code, problem["code"], problem["where"]) == (400, "InvalidInput", "web.replicas")
    patched = await client.patch(f"{V1}/apps/shop/settings", json={"values": {"web.replicas": "two"}})
    assert patched.json() == problem


async def test_reads_deployments_instances_and_revisions(client: httpx.AsyncClient) -> None:
    deployments = (await client.get(f"{V1}/apps/shop/deployments")).json()["deployments"]
    number = deployments[0]["id"]
    assert (await client.get(f"{V1}/deployments/{number}")).json() == deployments[0]
    assert (await client.get(f"{V1}/deployments/{number}/plan")).json()["revision"] == 2
    instances = (await client.get(f"{V1}/apps/shop/instances")).json()["instances"]
    assert {i["component"]: i["state"] for i in instances} == {"web": "running", "db": "exited"}
    revisions = (await client.get(f"{V1}/apps/shop/revisions")).json()["revisions"]
    assert [r["number"] for r in revisions] == [2, 1]
    assert (await client.get(f"{V1}/apps/shop/analysis")).json()["dag"]["edges"][0]["from"] == "web"


async def test_why_lists_rejected_providers(client: httpx.AsyncClient) -> None:
    (found,) = (await client.get(f"{V1}/apps/shop/why")).json()["placements"]
    assert (found["name"], found["provider_ids"]) == ("web", ["memory"])
    assert found["rejections"][0]["reason"] == "too little memory"
    assert (await client.get(f"{V1}/apps/shop/why?component=db")).status_code == 404


async def test_returns_build_log(client: httpx.AsyncClient) -> None:
    found = (await client.get(f"{V1}/apps/shop/components/web/build-log")).json()
    assert found == {"component": "web", "lines": ["step 1", "step 2"]}
    assert (await client.get(f"{V1}/apps/shop/components/db/build-log")).status_code == 404


async def test_logs_name_component_and_redact_secrets(client: httpx.AsyncClient, shop: ApiContext) -> None:
    await shop.secrets.put("shop/db/password", "topsecret99")
    await shop.secrets.get("shop/db/password")
    shop.providers.get("memory").write_log("iarnet-shop-web-r2-0", "using topsecret99")  # type: ignore[attr-defined]
    found = (await client.get(f"{V1}/apps/shop/logs")).json()
    assert [(line["component"], line["text"]) for line in found["lines"]] == [("web", "using ***")]
    assert found["problems"] == []


async def test_logs_include_failure_of_removed_instance(client: httpx.AsyncClient, shop: ApiContext) -> None:
    deployment = await shop.store.deployments.begin(
        BeginChangeInput(app="shop", cause="deploy", workflow_id="change.shop", run_id="run-2")
    )
    gone = DeploymentFailure(
        code="InstanceExited", message="it ended", component="web", where="web-r3-0", log=("one", "boom")
    )
    await shop.store.deployments.finish(deployment.id, "rolled-back", DeploymentProgress(app="shop"), gone)

    async def lines(**query: object) -> list[str]:
        found = (await client.get(f"{V1}/apps/shop/logs", params=query)).json()
        return [f"{line['instance']}: {line['text']}" for line in found["lines"]]

    assert await lines() == ["web-r3-0: one", "web-r3-0: boom"]
    assert await lines(component="web", tail=1) == ["web-r3-0: boom"]
    assert await lines(component="db") == await lines(tail=0) == []


async def test_exec_runs_command_in_component(client: httpx.AsyncClient, shop: ApiContext) -> None:
    await shop.secrets.put("shop/db/password", "topsecret99")
    await shop.secrets.get("shop/db/password")
    command = {"command": ["echo", "--with", "topsecret99"]}
    found = await client.post(f"{V1}/apps/shop/components/web/exec", json=command)
    assert found.json() == {"exit_code": 0, "output": "--with ***\n"}
    ended = await client.post(f"{V1}/apps/shop/components/db/exec", json=command)
    assert (ended.status_code, ended.json()["code"]) == (409, "Conflict")


async def test_missing_instance_does_not_hide_other_logs(client: httpx.AsyncClient, shop: ApiContext) -> None:
    memory = shop.providers.get("memory")
    memory.write_log("iarnet-shop-web-r2-0", "here")  # type: ignore[attr-defined]
    memory.remove_externally("iarnet-shop-db-r2-0")  # type: ignore[attr-defined]
    found = (await client.get(f"{V1}/apps/shop/logs")).json()
    assert [line["text"] for line in found["lines"]] == ["here"]
    assert [(p["instance"], p["code"]) for p in found["problems"]] == [("iarnet-shop-db-r2-0", "NotFound")]


@pytest.mark.parametrize(
    "path",
    [
        "apps/absent",
        "apps/absent/components",
        "apps/absent/analysis",
        "apps/absent/deployments",
        "apps/absent/instances",
        "apps/absent/revisions",
        "apps/absent/events",
        "apps/absent/events?follow=true",
        "apps/absent/logs",
        "apps/absent/settings",
        "apps/shop/logs?component=absent",
        "apps/shop/why?component=absent",
        "deployments/shop.99",
        "deployments/shop.99/plan",
        "providers/absent",
        "runs/change.absent/none",
    ],
)
async def test_unknown_resources_are_not_found(client: httpx.AsyncClient, path: str) -> None:
    response = await client.get(f"{V1}/{path}")
    if path.startswith("runs"):
        assert (response.status_code, response.json()["code"]) == (503, "PrerequisiteMissing"), "Temporal may know it"
        return
    assert (response.status_code, response.json()["code"]) == (404, "NotFound")
    assert response.json()["detail"]


async def test_mistyped_app_name_gets_suggestion(client: httpx.AsyncClient) -> None:
    assert (await client.get(f"{V1}/apps/shpo")).json()["hint"] == "Did you mean 'shop'?"
    assert "Did you mean" not in (await client.get(f"{V1}/apps/unrelated")).json()["hint"]


async def test_history_outlives_deleted_app(client: httpx.AsyncClient, shop: ApiContext) -> None:
    await shop.store.apps.delete("shop")
    events = (await client.get(f"{V1}/apps/shop/events")).json()["events"]
    assert [e["message"] for e in events] == ["revision 2 runs"]
    assert len((await client.get(f"{V1}/apps/shop/deployments")).json()["deployments"]) == 1
    assert (await client.get(f"{V1}/apps/shop/events", params={"after": events[0]["id"]})).status_code == 404


async def test_rejects_unknown_secret_immediately(client: httpx.AsyncClient, shop: ApiContext) -> None:
    body = {"secrets": {"web.env.KEY": "shop/absent"}}
    responses = [await client.post(f"{V1}/apps/shop/{verb}", json=body) for verb in ("plan", "deploy", "retry")]
    responses.append(await client.patch(f"{V1}/apps/shop/settings", json=body))
    for response in responses:
        assert (response.status_code, response.json()["where"]) == (404, "shop/absent")
        assert "iarnet env secrets set shop/absent" in response.json()["hint"]


@pytest.mark.parametrize("credential", ["gh", "credentials/gh"])
async def test_credential_is_looked_up_under_hinted_name(
    client: httpx.AsyncClient, shop: ApiContext, credential: str
) -> None:
    new = {"url": "https://example.com/new.git", "credential": credential}
    responses = [await client.post(f"{V1}/{path}", json=new) for path in ("apps", "analyses")]
    responses.append(await client.post(f"{V1}/apps/shop/import", json={"credential": credential}))
    for response in responses:
        assert (response.status_code, response.json()["hint"]) == (
            404,
            "Create it with `iarnet env secrets set credentials/gh`.",
        )
    assert [app.name for app in await shop.store.apps.list()] == ["shop"]
    await shop.secrets.put("credentials/gh", "token")
    assert (await client.post(f"{V1}/analyses", json=new)).status_code == 200


async def test_merges_and_removes_overrides(client: httpx.AsyncClient, shop: ApiContext) -> None:
    await shop.secrets.put("shop/key", "value")

    async def patch(**body: object) -> dict[str, object]:
        response = await client.patch(f"{V1}/apps/shop/settings", json=body)
        assert response.status_code == 200, response.text
        found: dict[str, object] = response.json()
        return found

    await patch(values={"web.replicas": "2", "web.env.A": "1"}, secrets={"web.env.KEY": "shop/key"})
    assert await patch(values={"web.replicas": None, "web.env.B": "2"}) == {
        "values": {"web.env.A": "1", "web.env.B": "2"},
        "secrets": {"web.env.KEY": "shop/key"},
        "observed": {},
        "pending": [],
    }
    replaced = await patch(values={"web.env.KEY": "plain"})
    assert replaced["secrets"] == {}, "a key is a value or a secret"
    assert (await client.get(f"{V1}/apps/shop/settings")).json() == replaced


async def test_override_replaces_observed_value(client: httpx.AsyncClient, shop: ApiContext) -> None:
    await shop.store.apps.set_overrides("shop", AppOverrides(observed={"web.port": "3000", "api.port": "9000"}))
    response = await client.patch(f"{V1}/apps/shop/settings", json={"values": {"web.port": "8080"}})
    assert response.json() == {
        "values": {"web.port": "8080"},
        "secrets": {},
        "observed": {"api.port": "9000"},
        "pending": [],
    }


@pytest.mark.parametrize(
    "key", ["web", "web.", ".env.X", "web.env.", "WEB.replicas", "web.env.9", "web.env.A\n", "a b.c"]
)
async def test_rejects_malformed_override_key(client: httpx.AsyncClient, key: str) -> None:
    response = await client.patch(f"{V1}/apps/shop/settings", json={"values": {key: "1"}})
    assert (response.status_code, response.json()["code"]) == (400, "InvalidInput")


async def test_deleting_used_secret_requires_force(client: httpx.AsyncClient, shop: ApiContext) -> None:
    second = await shop.store.revisions.get("shop", 2)
    assert second
    web = second.components[0].model_copy(update={"env": (EnvVar(name="OLD", value="{secret}", secret="shop/old"),)})
    await shop.store.revisions.save(second.model_copy(update={"number": 3, "components": (web,)}))
    await shop.store.apps.set_running("shop", 3, "c" * 40, epoch=9)
    await shop.store.apps.set_overrides("shop", AppOverrides(secrets={"web.env.MAIL_TOKEN": "shop/mail"}))
    await shop.store.apps.set_git("shop", GIT.model_copy(update={"credential": "github"}))
    box = ProviderRegistration(
        id="box", name="Box", type="docker", url="tcp://box", secrets={"client_key": "keys/box"}
    )
    await shop.store.providers.register(box)
    for name, user in (
        ("shop/old", "shop/web as OLD"),
        ("shop/mail", "shop/web as MAIL_TOKEN"),
        ("credentials/github", "shop as its Git credential"),
        ("keys/box", "provider box as client_key"),
    ):
        await shop.secrets.put(name, "value")
        problem = (await client.delete(f"{V1}/secrets/{name}")).json()
        assert (problem["code"], problem["detail"]) == ("Conflict", f"Secret {name!r} is used by {user}.")
        assert f"iarnet env secrets rm {name} --force" in problem["hint"]
        assert (await client.delete(f"{V1}/secrets/{name}", params={"force": True})).status_code == 204


async def test_secrets_are_write_only(client: httpx.AsyncClient, shop: ApiContext) -> None:
    assert (await client.put(f"{V1}/secrets/credentials/git", json={"value": "abc-value"})).status_code == 200
    assert (await client.put(f"{V1}/secrets/credentials%2Fgithub", json={"value": "def-value"})).status_code == 200
    listed = await client.get(f"{V1}/secrets")
    assert listed.json()["names"] == ["credentials/git", "credentials/github"]
    assert "value" not in listed.text
    assert await shop.secrets.get("credentials/git") == "abc-value"
    assert (await client.get(f"{V1}/secrets/credentials/git")).status_code == 405
    assert (await client.delete(f"{V1}/secrets/credentials/git")).status_code == 204
    assert (await client.delete(f"{V1}/secrets/credentials/git")).status_code == 404
    assert await shop.secrets.names() == ["credentials/github"], "a secret with the same prefix is kept"


@pytest.mark.parametrize("name", ["", "a//b", "/a", "a/", "a b", "%00", "..%2F%20", "é"])
async def test_rejects_invalid_secret_name(client: httpx.AsyncClient, name: str) -> None:
    assert (await client.put(f"{V1}/secrets/{name}", json={"value": "x"})).status_code in (400, 404)


async def test_providers_and_capacity(client: httpx.AsyncClient) -> None:
    found = (await client.get(f"{V1}/providers")).json()
    assert [p["info"]["id"] for p in found["providers"]] == ["far", "memory"]
    assert (await client.get(f"{V1}/providers/memory")).json() == found["providers"][1]
    assert (await client.post(f"{V1}/providers/memory/test")).json()["reachable"] is True
    assert (await client.post(f"{V1}/providers/far/test")).status_code == 404
    assert (await client.delete(f"{V1}/providers/far")).status_code == 404
    capacity = (await client.get(f"{V1}/capacity")).json()
    assert capacity["total"]["cpu_millis"] == 8000
    assert capacity["reserved"]["cpu_millis"] == 0


async def test_rejects_invalid_changes_before_starting(client: httpx.AsyncClient, shop: ApiContext) -> None:
    async def code(verb: str, body: object = None, app: str = "shop") -> tuple[int, str]:
        response = await client.post(f"{V1}/apps/{app}/{verb}", json={} if body is None else body)
        return response.status_code, response.json()["code"]

    await shop.store.apps.create("fresh", (await shop.store.apps.get("shop")).git)
    for verb in ("start", "retry", "rollback", "restart", "analyze"):
        assert await code(verb, app="fresh") == (409, "Conflict"), verb
    for verb in ("deploy", "plan", "stop", "start", "retry", "rollback", "restart", "cancel", "import", "analyze"):
        assert await code(verb, app="absent") == (404, "NotFound"), verb
    assert await code("scale", {"replicas": {}}) == (400, "InvalidInput")
    assert await code("scale", {"replicas": {"web": 101}}) == (400, "InvalidInput")
    assert await code("scale", {"replicas": {"absent": 1}}) == (404, "NotFound")
    assert await code("restart", {"component": "absent"}) == (404, "NotFound")
    assert await code("rollback", {"revision": 9}) == (404, "NotFound")
    assert await code("rollback") == (409, "Conflict"), "revision 1 was never deployed successfully"
    assert await code("import", {"ref": "--upload-pack=x"}) == (400, "InvalidInput")
    assert (await shop.store.apps.get("shop")).git.ref == "main"
