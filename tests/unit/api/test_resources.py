"""What `/api/v1` reads from the store."""

from dataclasses import dataclass, replace
from typing import Any, cast

import httpx
import pytest
from fastapi import FastAPI
from temporalio.client import Client

from api.context import Services
from api.validation.references import check_credential
from iarnet.models.app import AppOverrides
from iarnet.models.component import EnvVar
from iarnet.models.provider import ProviderRegistration
from iarnet.models.workflow_io import BeginInput, ComponentProgress, Failure, Progress
from tests.contract.store.values import spec
from tests.unit.api.conftest import GIT

pytestmark = pytest.mark.usefixtures("shop")
V1 = "/api/v1"


async def test_an_app_says_what_runs_and_where_it_answers(client: httpx.AsyncClient) -> None:
    found = (await client.get(f"{V1}/apps/shop")).json()
    assert found["addresses"] == {"web": "http://localhost:32768"}
    assert {c["name"]: c["state"] for c in found["components"]} == {"web": "running", "db": "failed"}
    assert found["warnings"][0]["message"] == "a guess"
    assert found["deployment"]["status"] == "succeeded"
    assert (found["revision"], found["status"], found["commit"]) == (2, "running", "c" * 40)
    assert (await client.get(f"{V1}/apps")).json()["apps"] == [found]


async def test_what_a_failed_change_has_brought_is_shown(client: httpx.AsyncClient, shop: Services) -> None:
    runs = await shop.store.facts.revision("shop", 2)
    assert runs
    mail = runs.components[0].model_copy(update={"name": "mail"})
    await shop.store.facts.save_revision(runs.model_copy(update={"number": 3, "components": (mail,)}))
    held = spec(name="iarnet-shop-mail-r3-0", component="mail", revision=3, owner="here", epoch=2, ports=())
    await shop.store.instances.intend(held, "memory")
    await shop.store.instances.record(await shop.providers.get("memory").deploy(held))
    found = (await client.get(f"{V1}/apps/shop")).json()
    assert {c["name"]: c["state"] for c in found["components"]} == {
        "web": "running",
        "db": "failed",
        "mail": "running",
    }
    assert (await client.get(f"{V1}/apps/shop/logs", params={"component": "mail"})).status_code == 200


@dataclass(frozen=True)
class Telling:
    """Stands for a client of Temporal and for a run that says this of itself."""

    progress: Progress

    def get_workflow_handle(self, id: str, *, run_id: str) -> "Telling":
        assert (id, run_id) == ("change.shop", "run-2")
        return self

    async def query(self, name: str, **given: Any) -> Progress:
        return self.progress


async def test_a_change_that_runs_shows_in_the_components(
    app: FastAPI, client: httpx.AsyncClient, shop: Services
) -> None:
    begun = await shop.store.facts.begin(
        BeginInput(app="shop", cause="deploy", workflow_id="change.shop", run_id="run-2")
    )
    told = (ComponentProgress(component="web", phase="starting", detail="waiting for port 80"),)
    run = Telling(Progress(app="shop", deployment_id=begun.id, components=told))
    app.state.services = replace(shop, temporal=cast(Client, run))
    found = (await client.get(f"{V1}/apps/shop")).json()
    web = found["components"][0]
    assert (web["state"], web["phase"], web["detail"]) == ("changing", "starting", "waiting for port 80")
    details = (await client.get("/application/apps/shop")).json()
    assert (details["status"], details["components"]["web"]["status"]) == ("deploying", "deploying")


async def test_of_a_build_that_runs_its_last_line_is_told(
    app: FastAPI, client: httpx.AsyncClient, shop: Services
) -> None:
    begun = await shop.store.facts.begin(
        BeginInput(app="shop", cause="deploy", workflow_id="change.shop", run_id="run-2")
    )
    told = tuple(ComponentProgress(component=name, phase="building", detail="new") for name in ("web", "db"))
    run = Telling(Progress(app="shop", deployment_id=begun.id, components=told))
    app.state.services = replace(shop, temporal=cast(Client, run))

    async def details() -> list[str]:
        found = (await client.get(f"{V1}/apps/shop")).json()
        return [c["detail"] for c in found["components"]]

    assert await details() == ["new", "new"], "the output of an earlier build is not its own"
    await shop.store.facts.save_build_log("shop", "web", "shop-web:2", ("RUN npm ci", "added 7 packages"))
    assert await details() == ["added 7 packages", "new"]


async def test_a_revision_says_whether_it_runs_or_ever_did(client: httpx.AsyncClient, shop: Services) -> None:
    async def told() -> dict[int, tuple[bool, bool]]:
        found = (await client.get(f"{V1}/apps/shop/revisions")).json()["revisions"]
        return {r["number"]: (r["runs"], r["has_run"]) for r in found}

    assert await told() == {2: (True, True), 1: (False, False)}
    begun = await shop.store.facts.begin(
        BeginInput(app="shop", cause="stop", workflow_id="change.shop", run_id="run-2")
    )
    await shop.store.apps.set_status("shop", "stopped", begun.epoch)
    assert await told() == {2: (False, True), 1: (False, False)}


async def test_a_change_that_failed_says_which_component_and_why(client: httpx.AsyncClient, shop: Services) -> None:
    facts = shop.store.facts
    begun = await facts.begin(BeginInput(app="shop", cause="deploy", workflow_id="change.shop", run_id="run-2"))
    failure = Failure(code="NotReady", message="never answered", component="web", log=("boom",))
    told = (ComponentProgress(component="web", phase="failed"),)
    progress = Progress(app="shop", deployment_id=begun.id, status="failed", components=told, failure=failure)
    await facts.finish(begun.id, "failed", progress, failure)
    found = (await client.get(f"{V1}/apps/shop")).json()
    web = found["components"][0]
    assert (web["state"], web["phase"]) == ("running", "failed"), "the old one runs"
    assert found["deployment"]["failure"]["log"] == ["boom"]


async def test_an_app_that_runs_is_not_called_failed_for_its_last_change(
    client: httpx.AsyncClient, shop: Services
) -> None:
    """`db` has ended: with it the app has failed, without it only the change has."""
    await shop.store.apps.set_status("shop", "failed")
    assert (await client.get(f"{V1}/apps/shop")).json()["status"] == "failed"
    second = await shop.store.facts.revision("shop", 2)
    assert second
    await shop.store.facts.save_revision(second.model_copy(update={"number": 3, "components": second.components[:1]}))
    await shop.store.apps.set_running("shop", 3, "c" * 40, epoch=9)
    await shop.store.apps.set_status("shop", "failed")
    for path in (f"{V1}/apps/shop", "/application/apps/shop"):
        assert (await client.get(path)).json()["status"] == "running"


@pytest.mark.parametrize("verb", ["deploy", "plan", "fork"])
async def test_a_setting_that_cant_be_right_is_refused_before_it_becomes_a_deployment(
    client: httpx.AsyncClient, verb: str
) -> None:
    answer = await client.post(f"{V1}/apps/shop/{verb}", json={"settings": {"web.replicas": "two"}})
    refusal = answer.json()
    assert (answer.status_code, refusal["code"], refusal["where"]) == (400, "InvalidInput", "web.replicas")
    patched = await client.patch(f"{V1}/apps/shop/settings", json={"values": {"web.replicas": "two"}})
    assert patched.json() == refusal


async def test_what_was_done_can_be_looked_at(client: httpx.AsyncClient) -> None:
    deployments = (await client.get(f"{V1}/apps/shop/deployments")).json()["deployments"]
    number = deployments[0]["id"]
    assert (await client.get(f"{V1}/deployments/{number}")).json() == deployments[0]
    assert (await client.get(f"{V1}/deployments/{number}/plan")).json()["revision"] == 2
    instances = (await client.get(f"{V1}/apps/shop/instances")).json()["instances"]
    assert {i["component"]: i["state"] for i in instances} == {"web": "running", "db": "exited"}
    revisions = (await client.get(f"{V1}/apps/shop/revisions")).json()["revisions"]
    assert [r["number"] for r in revisions] == [2, 1]
    assert (await client.get(f"{V1}/apps/shop/analysis")).json()["dag"]["edges"][0]["from"] == "web"


async def test_why_names_the_losers(client: httpx.AsyncClient) -> None:
    found = (await client.get(f"{V1}/apps/shop/components/web/why")).json()
    assert found["assignment"]["provider_id"] == "memory"
    assert found["assignment"]["rejections"][0]["reason"] == "too little memory"
    assert (await client.get(f"{V1}/apps/shop/components/db/why")).status_code == 404


async def test_the_output_of_a_build_is_kept(client: httpx.AsyncClient) -> None:
    found = (await client.get(f"{V1}/apps/shop/components/web/build-log")).json()
    assert found == {"component": "web", "lines": ["step 1", "step 2"]}
    assert (await client.get(f"{V1}/apps/shop/components/db/build-log")).status_code == 404


async def test_logs_name_their_component_and_hide_secrets(client: httpx.AsyncClient, shop: Services) -> None:
    await shop.secrets.put("shop/db/password", "topsecret99")
    await shop.secrets.get("shop/db/password")
    shop.providers.get("memory").say("iarnet-shop-web-r2-0", "using topsecret99")  # type: ignore[attr-defined]
    found = (await client.get(f"{V1}/apps/shop/logs")).json()
    assert [(line["component"], line["text"]) for line in found["lines"]] == [("web", "using ***")]
    assert found["problems"] == []


async def test_what_a_change_failed_with_is_among_the_logs_though_it_is_gone(
    client: httpx.AsyncClient, shop: Services
) -> None:
    begun = await shop.store.facts.begin(
        BeginInput(app="shop", cause="deploy", workflow_id="change.shop", run_id="run-2")
    )
    gone = Failure(code="InstanceExited", message="it ended", component="web", where="web-r3-0", log=("one", "boom"))
    await shop.store.facts.finish(begun.id, "rolled-back", Progress(app="shop"), gone)

    async def lines(**query: object) -> list[str]:
        found = (await client.get(f"{V1}/apps/shop/logs", params=query)).json()
        return [f"{line['instance']}: {line['text']}" for line in found["lines"]]

    assert await lines() == ["web-r3-0: one", "web-r3-0: boom"]
    assert await lines(component="web", tail=1) == ["web-r3-0: boom"]
    assert await lines(component="db") == await lines(tail=0) == []


async def test_a_command_runs_where_a_component_does(client: httpx.AsyncClient, shop: Services) -> None:
    await shop.secrets.put("shop/db/password", "topsecret99")
    await shop.secrets.get("shop/db/password")
    command = {"command": ["echo", "--with", "topsecret99"]}
    found = await client.post(f"{V1}/apps/shop/components/web/exec", json=command)
    assert found.json() == {"exit_code": 0, "output": "--with ***\n"}
    ended = await client.post(f"{V1}/apps/shop/components/db/exec", json=command)
    assert (ended.status_code, ended.json()["code"]) == (409, "Conflict")


async def test_an_instance_that_is_gone_does_not_hide_the_others(client: httpx.AsyncClient, shop: Services) -> None:
    memory = shop.providers.get("memory")
    memory.say("iarnet-shop-web-r2-0", "here")  # type: ignore[attr-defined]
    memory.lose("iarnet-shop-db-r2-0")  # type: ignore[attr-defined]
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
        "apps/shop/components/absent/why",
        "deployments/shop.99",
        "deployments/shop.99/plan",
        "providers/absent",
        "runs/change.absent/none",
    ],
)
async def test_what_is_not_there_is_not_found(client: httpx.AsyncClient, path: str) -> None:
    answer = await client.get(f"{V1}/{path}")
    if path.startswith("runs"):
        assert (answer.status_code, answer.json()["code"]) == (503, "PrerequisiteMissing"), "Temporal may know it"
        return
    assert (answer.status_code, answer.json()["code"]) == (404, "NotFound")
    assert answer.json()["detail"]


async def test_the_story_outlives_its_app(client: httpx.AsyncClient, shop: Services) -> None:
    await shop.store.apps.delete("shop")
    events = (await client.get(f"{V1}/apps/shop/events")).json()["events"]
    assert [e["message"] for e in events] == ["revision 2 runs"]
    assert len((await client.get(f"{V1}/apps/shop/deployments")).json()["deployments"]) == 1
    assert (await client.get(f"{V1}/apps/shop/events", params={"after": events[0]["id"]})).status_code == 404


async def test_a_secret_that_is_not_there_is_refused_at_once(client: httpx.AsyncClient, shop: Services) -> None:
    body = {"secrets": {"web.env.KEY": "shop/absent"}}
    answers = [await client.post(f"{V1}/apps/shop/{verb}", json=body) for verb in ("plan", "deploy", "fork")]
    answers.append(await client.patch(f"{V1}/apps/shop/settings", json=body))
    for answer in answers:
        assert (answer.status_code, answer.json()["where"]) == (404, "shop/absent")
        assert "iarnet secrets set shop/absent" in answer.json()["hint"]


@pytest.mark.parametrize("credential", ["gh", "credentials/gh"])
async def test_a_credential_is_looked_for_where_the_hint_has_it_stored(
    client: httpx.AsyncClient, shop: Services, credential: str
) -> None:
    new = {"url": "https://example.com/new.git", "credential": credential}
    answers = [await client.post(f"{V1}/{path}", json=new) for path in ("apps", "analyses")]
    answers.append(await client.post(f"{V1}/apps/shop/import", json={"credential": credential}))
    for answer in answers:
        assert (answer.status_code, answer.json()["hint"]) == (
            404,
            "store it first: iarnet secrets set credentials/gh",
        )
    assert [app.name for app in await shop.store.apps.list()] == ["shop"]
    await shop.secrets.put("credentials/gh", "token")
    await check_credential(shop.secrets, credential)


async def test_settings_are_merged_and_taken_away(client: httpx.AsyncClient, shop: Services) -> None:
    await shop.secrets.put("shop/key", "value")

    async def patch(**body: object) -> dict[str, object]:
        answer = await client.patch(f"{V1}/apps/shop/settings", json=body)
        assert answer.status_code == 200, answer.text
        found: dict[str, object] = answer.json()
        return found

    await patch(values={"web.replicas": "2", "web.env.A": "1"}, secrets={"web.env.KEY": "shop/key"})
    assert await patch(values={"web.replicas": None, "web.env.B": "2"}) == {
        "values": {"web.env.A": "1", "web.env.B": "2"},
        "secrets": {"web.env.KEY": "shop/key"},
        "observed": {},
    }
    replaced = await patch(values={"web.env.KEY": "plain"})
    assert replaced["secrets"] == {}, "a key is a value or a secret"
    assert (await client.get(f"{V1}/apps/shop/settings")).json() == replaced


async def test_what_a_user_sets_is_no_more_what_was_observed(client: httpx.AsyncClient, shop: Services) -> None:
    await shop.store.apps.set_settings("shop", AppOverrides(observed={"web.port": "3000", "api.port": "9000"}))
    answer = await client.patch(f"{V1}/apps/shop/settings", json={"values": {"web.port": "8080"}})
    assert answer.json() == {"values": {"web.port": "8080"}, "secrets": {}, "observed": {"api.port": "9000"}}


@pytest.mark.parametrize(
    "key", ["web", "web.", ".env.X", "web.env.", "WEB.replicas", "web.env.9", "web.env.A\n", "a b.c"]
)
async def test_a_setting_of_the_wrong_form_is_refused(client: httpx.AsyncClient, key: str) -> None:
    answer = await client.patch(f"{V1}/apps/shop/settings", json={"values": {key: "1"}})
    assert (answer.status_code, answer.json()["code"]) == (400, "InvalidInput")


async def test_a_secret_that_is_used_is_forgotten_only_for_who_insists(
    client: httpx.AsyncClient, shop: Services
) -> None:
    second = await shop.store.facts.revision("shop", 2)
    assert second
    web = second.components[0].model_copy(update={"env": (EnvVar(name="OLD", value="{secret}", secret="shop/old"),)})
    await shop.store.facts.save_revision(second.model_copy(update={"number": 3, "components": (web,)}))
    await shop.store.apps.set_running("shop", 3, "c" * 40, epoch=9)
    await shop.store.apps.set_settings("shop", AppOverrides(secrets={"web.env.MAIL_TOKEN": "shop/mail"}))
    await shop.store.apps.set_git("shop", GIT.model_copy(update={"credential": "github"}))
    box = ProviderRegistration(
        id="box", name="Box", type="docker", url="tcp://box", secrets={"client_key": "keys/box"}
    )
    await shop.store.providers.register(box)
    for name, user in (
        ("shop/old", "shop/web as OLD"),
        ("shop/mail", "shop/web as MAIL_TOKEN"),
        ("credentials/github", "shop to fetch its repository"),
        ("keys/box", "the provider box as client_key"),
    ):
        await shop.secrets.put(name, "value")
        refusal = (await client.delete(f"{V1}/secrets/{name}")).json()
        assert (refusal["code"], refusal["detail"]) == ("Conflict", f"{name!r} is used by {user}")
        assert f"iarnet secrets rm {name} --force" in refusal["hint"]
        assert (await client.delete(f"{V1}/secrets/{name}", params={"force": True})).status_code == 204


async def test_secrets_come_in_and_never_go_out(client: httpx.AsyncClient, shop: Services) -> None:
    assert (await client.put(f"{V1}/secrets/credentials/git", json={"value": "abc-value"})).status_code == 204
    assert (await client.put(f"{V1}/secrets/credentials%2Fgithub", json={"value": "def-value"})).status_code == 204
    listed = await client.get(f"{V1}/secrets")
    assert listed.json() == {"names": ["credentials/git", "credentials/github"]}
    assert "value" not in listed.text
    assert await shop.secrets.get("credentials/git") == "abc-value"
    assert (await client.get(f"{V1}/secrets/credentials/git")).status_code == 405
    assert (await client.delete(f"{V1}/secrets/credentials/git")).status_code == 204
    assert (await client.delete(f"{V1}/secrets/credentials/git")).status_code == 404
    assert await shop.secrets.names() == ["credentials/github"], "the neighbour stays"


@pytest.mark.parametrize("name", ["", "a//b", "/a", "a/", "a b", "%00", "..%2F%20", "é"])
async def test_a_name_that_no_secret_can_have_is_refused(client: httpx.AsyncClient, name: str) -> None:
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


async def test_changes_that_can_not_be_are_refused_before_they_start(
    client: httpx.AsyncClient, shop: Services
) -> None:
    async def code(verb: str, body: object = None, app: str = "shop") -> tuple[int, str]:
        answer = await client.post(f"{V1}/apps/{app}/{verb}", json={} if body is None else body)
        return answer.status_code, answer.json()["code"]

    await shop.store.apps.create("fresh", (await shop.store.apps.get("shop")).git)
    for verb in ("start", "retry", "rollback", "restart", "analyze"):
        assert await code(verb, app="fresh") == (409, "Conflict"), verb
    for verb in ("deploy", "plan", "stop", "start", "retry", "rollback", "restart", "cancel", "import", "analyze"):
        assert await code(verb, app="absent") == (404, "NotFound"), verb
    assert await code("fork") == (400, "InvalidInput")
    assert await code("scale", {"replicas": {}}) == (400, "InvalidInput")
    assert await code("scale", {"replicas": {"web": 101}}) == (400, "InvalidInput")
    assert await code("scale", {"replicas": {"absent": 1}}) == (404, "NotFound")
    assert await code("restart", {"component": "absent"}) == (404, "NotFound")
    assert await code("rollback", {"revision": 9}) == (404, "NotFound")
    assert await code("rollback") == (409, "Conflict"), "revision 1 was never deployed with success"
    assert await code("import", {"ref": "--upload-pack=x"}) == (400, "InvalidInput")
    assert (await shop.store.apps.get("shop")).git.ref == "main"
