"""Firewall API: what it refuses, who may connect two applications, and when a rule counts as enforced."""

from collections.abc import AsyncIterator
from typing import Any

import httpx
import pytest

from api.context import ApiContext
from api.routes import firewall
from iarnet.errors import GatewayUnavailable
from iarnet.models.control import ControlClaim, ControlEntry, ControlRecord
from iarnet.models.firewall import EgressPolicy, FirewallRule
from iarnet.models.resource_binding import AppliedBinding, ResourceBinding
from iarnet.models.traffic import AppNetwork, Service
from iarnet.runtime.controllers import ControllerRunner
from iarnet.traffic.firewall.controller import FirewallController
from tests.support.users import add_user, bearer
from tests.unit.api.conftest import GIT
from tests.unit.api.recording_gateway import RecordingGateway

URL = "/api/v1/apps/shop/firewall"
RESTRICT = {"kind": "restrict-sources", "component": "db", "sources": ["203.0.113.0/24"]}
ALLOW = {"kind": "allow-app", "source_app": "billing", "component": "db"}


class SingleGateway:
    def __init__(self, gateway: Any) -> None:
        self.get = lambda _: gateway


@pytest.fixture
async def gateway(shop: ApiContext) -> RecordingGateway:
    """Give the provider of `shop` a gateway that serves `db`. `web` is published directly."""
    provider, store = shop.providers.get("memory"), shop.store
    capabilities = provider.info.capabilities.model_copy(update={"firewall": ("allow-app", "restrict-sources")})
    provider.info = provider.info.model_copy(update={"capabilities": capabilities})
    state = next(each for each in await store.providers.list_states() if each.info.id == "memory")
    await store.providers.save_state(state.model_copy(update={"info": provider.info}))
    location = {"provider_id": "memory", "address": "10.210.0.1", "subnet": "10.210.0.0/25"}
    await store.traffic.set_services("shop", "memory", [Service(app="shop", component="db", port=5432, **location)])
    return RecordingGateway(store)


@pytest.fixture
async def controller(shop: ApiContext, gateway: RecordingGateway) -> AsyncIterator[None]:
    firewall = FirewallController(shop.store, shop.providers, SingleGateway(gateway))
    async with ControllerRunner(shop.store).run(firewall.controller):
        yield


@pytest.mark.usefixtures("controller")
async def test_adds_replaces_and_removes_a_rule(client: httpx.AsyncClient, shop: ApiContext) -> None:
    added = await client.post(URL, json=RESTRICT)
    assert (added.status_code, added.json()["id"], added.json()["state"]) == (201, "restrict-sources.db", "enforced")
    assert (await client.get(URL)).json() == {"rules": [added.json()]}
    other = RESTRICT | {"sources": ["2001:DB8::1"]}
    assert (await client.post(URL, json=other)).json()["code"] == "AlreadyExists"
    assert (await client.post(URL, json=other, params={"replace": True})).json()["state"] == "enforced"
    (service,) = (await shop.store.traffic.get_app_traffic("shop", "memory")).services
    assert service.allowed_sources == ("2001:db8::1/128",)
    assert (await client.delete(f"{URL}/restrict-sources.db")).json()["pending_providers"] == []
    assert (await client.delete(f"{URL}/restrict-sources.db")).status_code == 404
    assert await shop.store.firewall.list_states() == []


@pytest.mark.usefixtures("gateway")
async def test_unconfirmed_rule_is_pending(client: httpx.AsyncClient, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(firewall, "_CONFIRMATION_TIMEOUT_S", 0)
    assert (await client.post(URL, json=RESTRICT)).json()["state"] == "pending"


@pytest.mark.usefixtures("controller")
@pytest.mark.parametrize("fault", ["outage", "rejected listener"])
async def test_rule_that_the_gateway_lacks_has_failed(
    client: httpx.AsyncClient, gateway: RecordingGateway, fault: str
) -> None:
    if fault == "outage":
        gateway.outage = GatewayUnavailable(fault)
    else:
        gateway.bind_errors = {"shop/db/5432/tcp": fault}
    rule = (await client.post(URL, json=RESTRICT)).json()
    assert (rule["state"], rule["message"]) == ("failed", f"It could not be applied on memory: {fault}")


@pytest.mark.usefixtures("gateway")
async def test_refuses_invalid_and_unenforceable_rules(client: httpx.AsyncClient, shop: ApiContext) -> None:
    await shop.store.apps.create("billing", GIT)
    for body, status, reason in (
        (RESTRICT | {"sources": ["10.0.0.0/33"]}, 400, "not an IP address or a CIDR block"),
        (RESTRICT | {"sources": ["10.0.0.1/8"]}, 400, "use 10.0.0.0/8 or 10.0.0.1"),
        (RESTRICT | {"sources": ["10.0.0.1", "10.0.0.1/32"]}, 400, "listed twice"),
        (RESTRICT | {"sources": []}, 400, "needs sources"),
        (RESTRICT | {"component": "dbb"}, 400, "Unknown component"),
        (RESTRICT | {"port": 1}, 400, "db has no port 1"),
        (RESTRICT | {"port": 65536}, 400, "65535"),
        (RESTRICT | {"component": None, "port": 80}, 400, "port needs a component"),
        (RESTRICT | {"component": "web"}, 409, "port 80 of web is published directly"),
        ({"kind": "deny-egress", "component": "db"}, 400, "does not apply"),
        ({"kind": "deny-egress"}, 409, "cannot be enforced on memory"),
        (ALLOW | {"source_app": "shop"}, 400, "its own rule"),
        (ALLOW | {"source_app": "nobody"}, 404, "not found"),
        (ALLOW | {"component": "web"}, 409, "not served by the gateway"),
    ):
        response = await client.post(URL, json=body)
        assert (response.status_code, reason in response.text) == (status, True), response.text
    assert await shop.store.firewall.list_rules() == []


@pytest.mark.usefixtures("gateway")
async def test_access_needs_the_permission_on_both_applications(client: httpx.AsyncClient, shop: ApiContext) -> None:
    headers = bearer(await add_user(shop, "ada", "operator"))
    missing = await client.post(URL, json=ALLOW, headers=headers)
    await shop.store.projects.create("finance")
    await shop.store.apps.create("billing", GIT, project="finance")
    foreign = await client.post(URL, json=ALLOW, headers=headers)
    assert (foreign.status_code, foreign.json()) == (404, missing.json())
    await add_user(shop, "ada", "deployer", "finance")
    assert (await client.post(URL, json=ALLOW, headers=headers)).status_code == 403
    await add_user(shop, "ada", "operator", "finance")
    rule = (await client.post(URL, json=ALLOW, headers=headers)).json()
    assert (rule["id"], rule["created_by"]) == ("allow-app.billing.db.5432", "ada")
    assert (rule["state"], rule["message"]) == ("inactive", "billing is not running.")
    assert rule["address"] == f"gateway.iarnet.internal:{rule['access_port']}"


async def test_denied_egress_keeps_the_paths_to_an_adopted_resource(
    shop: ApiContext, gateway: RecordingGateway, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def find_network(app: str) -> AppNetwork:
        return AppNetwork(subnet="10.210.0.0/25", addresses=("10.210.0.1",))

    async def restrict_egress(app: str, policy: EgressPolicy) -> None:
        policies.append({f"{each.address}:{each.port}" for each in policy.destinations} - {"10.210.0.1:5432"})

    async def start_after(**changes: object) -> None:
        assert spec
        record = ControlRecord(claim=claim.model_copy(update=changes), certificate="", signature="")
        await store.controls.save(ControlEntry(record=record, role="yielded", is_origin=True))
        await FirewallController(store, shop.providers, SingleGateway(gateway)).prepare_start(provider, spec)

    store, provider, now, policies = shop.store, shop.providers.get("memory"), shop.clock(), list[set[str]]()
    capabilities = provider.info.capabilities.model_copy(update={"firewall": ("deny-egress",), "app_networks": False})
    provider.info = provider.info.model_copy(update={"capabilities": capabilities})
    for method in (find_network, restrict_egress):
        monkeypatch.setattr(provider, method.__name__, method, raising=False)
    origin: dict[str, Any] = {"app": "shop", "created_at": now, "created_by": "ada"}
    await store.instances.delete("iarnet-shop-web-r2-0", "memory")  # it is published directly
    await store.firewall.add_rule(FirewallRule(id="deny-egress", kind="deny-egress", **origin))
    # The resource's rules and stored bindings were deleted with it.
    binding = ResourceBinding(resource="orders", access_port=61001, read_access_port=61002, **origin)
    revision, spec = await store.revisions.get("shop", 2), await store.instances.get_spec("iarnet-shop-db-r2-0")
    assert revision
    await store.revisions.save(
        revision.model_copy(update={"number": 3, "bindings": (AppliedBinding(binding=binding),)})
    )
    await store.apps.set_revision("shop", 3, (await store.apps.get("shop")).epoch, revision.commit)
    names = {"origin_id": "here", "origin_name": "here", "controller_id": "admin", "controller_name": "admin"}
    claim = ControlClaim.model_validate(names | {"app": "orders", "created_at": now, "epoch": 9})

    await start_after()
    await start_after(is_deleted=True, version=1)
    assert policies == [{"10.210.0.1:61001", "10.210.0.1:61002"}, set()]
