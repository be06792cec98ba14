"""A deployer can discard an imported application, but nothing whose removal needs an operator."""

import httpx
import pytest

from api.context import ApiContext
from api.runs.starter import RUN_EXAMPLE, RunAccepted, WorkflowStarter
from iarnet.models.domains import Domain
from iarnet.models.resources import GIB, Resources
from iarnet.models.workflow_io import ChangeRequest
from tests.contract.store.builders import lease
from tests.contract.store.test_firewall import build_rule
from tests.support.users import add_user, bearer
from tests.unit.api.conftest import GIT

PATH = "/api/v1/apps/draft/discard"


@pytest.fixture(autouse=True)
def changes(monkeypatch: pytest.MonkeyPatch) -> list[ChangeRequest]:
    started: list[ChangeRequest] = []

    async def change(_: WorkflowStarter, kind: str, request: ChangeRequest) -> RunAccepted:
        started.append(request)
        return RunAccepted.model_validate(RUN_EXAMPLE)

    monkeypatch.setattr(WorkflowStarter, "change", change)
    return started


@pytest.fixture
async def deployer(shop: ApiContext) -> dict[str, str]:
    await shop.store.apps.create("draft", GIT)
    return bearer(await add_user(shop, "bob", "deployer", "default"))


async def test_deployer_discards_an_import(
    client: httpx.AsyncClient, deployer: dict[str, str], changes: list[ChangeRequest]
) -> None:
    assert (await client.post(PATH, headers=deployer)).status_code == 202
    assert [(each.app, each.cause, each.keep_data) for each in changes] == [("draft", "delete", True)]


@pytest.mark.usefixtures("shop")
async def test_deployed_application_is_not_discarded(client: httpx.AsyncClient) -> None:
    assert (await client.post("/api/v1/apps/shop/discard")).json()["code"] == "Conflict"


async def test_instances_of_a_failed_first_deployment_are_not_discarded(
    client: httpx.AsyncClient, shop: ApiContext, deployer: dict[str, str]
) -> None:
    held = lease("held", app="draft", state="active", expires_at=None)
    await shop.store.ledger.reserve([held], {"box": Resources(memory_bytes=GIB)})
    assert (await client.post(PATH, headers=deployer)).json()["code"] == "Conflict"


@pytest.mark.parametrize("attached", ["rule", "source of a rule", "domain"])
async def test_rules_and_domains_need_an_operator(
    client: httpx.AsyncClient, shop: ApiContext, deployer: dict[str, str], attached: str
) -> None:
    if attached == "domain":
        await shop.store.domains.put(Domain(host="a.test", app="draft", component="web", port=80, certificate="none"))
    elif attached == "rule":
        await shop.store.firewall.add_rule(build_rule("draft", kind="deny-egress"))
    else:
        await shop.store.firewall.add_rule(build_rule(kind="allow-app", source_app="draft", component="web", port=80))
    assert (await client.post(PATH, headers=deployer)).status_code == 403
    operator = bearer(await add_user(shop, "ada", "operator", "default"))
    assert (await client.post(PATH, headers=operator)).status_code == 202
