"""The owner's gateway as borrowers use it: a real engine, Envoy and `Lease` workflow, but no network between them."""

import json
import socket
import ssl
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack
from dataclasses import dataclass, field
from ipaddress import ip_network
from pathlib import Path
from typing import Any

import httpx
import pytest
from temporalio.client import Client
from temporalio.testing import ActivityEnvironment

from activities.certificates import CertificateActivities
from api.views.prometheus import render_metrics
from iarnet.apps.prepare.host_ports import HostPortAllocator
from iarnet.errors import GatewayRefused, GatewayUnavailable, InvalidInput, PayloadTooLarge, StaleEpoch
from iarnet.federation.sharing.domains import DomainIntake
from iarnet.federation.sharing.traffic import BorrowedGateways
from iarnet.models.activity_io import IssueCertificateInput
from iarnet.models.app_traffic import AppTraffic
from iarnet.models.component import Component, HealthCheck, Port, PortBackends
from iarnet.models.control import ControlClaim, ControlEntry, ControlRecord
from iarnet.models.domains import CertificateKind, Domain
from iarnet.models.firewall import AppLink
from iarnet.models.instance import Instance
from iarnet.models.model_binding import MODELS_APP, MODELS_PORT
from iarnet.models.network import Member
from iarnet.models.peer_traffic import CONFIGURE_GATEWAY, QUERY_GATEWAY, ConfigureRequest, QueryRequest, QueryResponse
from iarnet.models.provider import LOCAL_PROVIDER_ID, ProviderInfo
from iarnet.models.sharing import join_remote_id
from iarnet.models.traffic import Route, RouteBackend, Service
from iarnet.network.base import PeerMethods
from iarnet.planning.publish_policy import PublishPolicy
from iarnet.secrets.base import SecretStore
from iarnet.secrets.encrypted_store import EncryptedSecretStore, MemoryCiphertextStore
from iarnet.store.sql import SqlStore
from iarnet.traffic.certificates.acme_issuer import AcmeIssuer
from iarnet.traffic.gateway.base import Gateway
from iarnet.traffic.gateway.peer import PeerGateway
from tests.support.ports import find_free_port
from tests.support.stores import new_store
from tests.support.traffic.gateway_harness import GIT, eventually_closed, http_get
from tests.support.traffic.pebble_server import run_pebble
from tests.workflows.owner_node import OwnerNode, build_spec, clock, open_owner, until
from workers.adapters.gateways import NodeGateways, create_borrowed_domains, open_local_gateway

pytestmark = pytest.mark.needs("docker")

SERVE = 'echo "$0" > /tmp/index.html; exec httpd -f -p 8080 -h /tmp'


@dataclass
class Borrower:
    """A controller whose app `shop` has one instance, which responds with the borrower's name."""

    member: Member
    store: SqlStore
    methods: PeerMethods
    service: Service
    instance: Instance
    secrets: SecretStore = field(default_factory=lambda: EncryptedSecretStore(MemoryCiphertextStore(), bytes(32)))
    owner: ProviderInfo = field(default_factory=lambda: ProviderInfo(id="owner", name="owner", type="peer"))

    @property
    def url(self) -> str:
        return f"http://127.0.0.1:{self.service.host_port}"

    async def call(self, method: str, payload: bytes, timeout_s: float = 0) -> bytes:
        return await self.methods.calls[method].handler(self.member, LOCAL_PROVIDER_ID, payload)

    def create_gateway(self) -> PeerGateway:
        return PeerGateway(self.store, self.secrets, lambda: self.owner, self.call)

    async def configure(self, traffic: AppTraffic, *, epoch: int = 1, version: int = 1000, app: str = "shop") -> None:
        request = ConfigureRequest(app=app, provider_id="owner", epoch=epoch, version=version, traffic=traffic)
        await self.call(CONFIGURE_GATEWAY, request.model_dump_json().encode())

    async def add_domain(self, host: str, certificate: CertificateKind = "none") -> str:
        """Add a domain, and return why the owner does not serve it."""
        await self.store.domains.put(Domain(host=host, app="shop", component="web", certificate=certificate))
        await self.create_gateway().refresh("shop")
        return await self.explain(host)

    async def explain(self, host: str) -> str:
        return (await self.create_gateway().query_domains("shop")).get(host, "not sent")

    async def is_served(self) -> bool:
        return await http_get(self.url) == f"{self.member.name}\n"


@dataclass
class Lender:
    node: OwnerNode
    ann: Borrower
    bob: Borrower
    gateway: Gateway


@pytest.fixture
async def lender(client: Client, tmp_path: Path) -> AsyncIterator[Lender]:
    async with AsyncExitStack() as stack:
        node = await stack.enter_async_context(open_owner(client, tmp_path))
        docker = node.settings.docker.model_copy(update={"publish_ports": "30600-32700"})
        ports = {"http_port": find_free_port(), "https_port": find_free_port()}
        node.settings = node.settings.model_copy(
            update={"docker": docker, "gateway": node.settings.gateway.model_copy(update=ports)}
        )
        await stack.enter_async_context(node.run())
        node.provider.info = node.provider.info.model_copy(
            update={"capabilities": node.provider.info.capabilities.model_copy(update={"gateway": True})}
        )
        gateways, local = (
            NodeGateways(node.store.traffic),
            open_local_gateway(node.settings, node.store, node.secrets),
        )
        gateways.add(LOCAL_PROVIDER_ID, await stack.enter_async_context(local))
        methods = PeerMethods()
        intake = DomainIntake(create_borrowed_domains(node.settings, node.store), node.secrets, clock)
        service = BorrowedGateways(node.sharing.scopes, node.store.traffic, gateways, intake)
        service.register(methods)

        async def remove_traffic() -> None:
            for lease in await node.store.peer_leases.list():
                await service.remove(lease)

        stack.push_async_callback(remove_traffic)
        borrowers = []
        for name in ("ann", "bob"):
            store = await new_store(tmp_path / f"{name}.db", clock)
            stack.push_async_callback(store.aclose)
            await store.apps.create("shop", GIT)
            borrowers.append(await _borrow(node, name, store, methods))
        yield Lender(node, borrowers[0], borrowers[1], gateways.get(LOCAL_PROVIDER_ID))


async def _borrow(node: OwnerNode, name: str, store: SqlStore, methods: PeerMethods) -> Borrower:
    scope = await node.get_scope(name)
    network = await scope.provider.ensure_network("shop")
    instance = await scope.deploy(build_spec(command=("sh", "-c", SERVE, name), epoch=0), {})
    location = {"address": network.addresses[0], "subnet": network.subnet, "bridge": network.bridge}
    service = Service(
        app="shop", component="web", provider_id="owner", port=8080, host_port=find_free_port(), **location
    )
    member = Member(id=scope.scope.origin_id, name=name, expires_at=clock())
    borrower = Borrower(member, store, methods, service, instance.model_copy(update={"provider_id": "owner"}))
    gateway = borrower.create_gateway()
    await gateway.serve("shop", "owner", [service])
    await gateway.admit_endpoint(borrower.instance)
    await until(borrower.is_served)
    return borrower


async def test_links_open_only_in_the_callers_own_networks(lender: Lender) -> None:
    ann, victim = lender.ann, lender.bob.service
    own = await (await lender.node.get_scope("ann")).provider.ensure_network("billing")
    await (await lender.node.get_scope("bob")).provider.ensure_network("blog")
    forged = victim.model_dump(include={"address", "subnet", "bridge", "component", "port"})
    links = [AppLink(rule_id=source, source=source, access_port=61000, **forged) for source in ("billing", "blog")]
    await ann.configure(AppTraffic(services=(ann.service,), links=tuple(links)))
    stored = await lender.node.store.traffic.list_app_traffic(LOCAL_PROVIDER_ID)
    opened = [(link.source, link.address, link.bridge) for traffic in stored.values() for link in traffic.links]
    assert opened == [("billing", own.addresses[0], own.bridge)]


async def test_only_its_adopter_replaces_the_link_from_an_application_to_models(lender: Lender) -> None:
    ann, bob, node = lender.ann, lender.bob, lender.node
    provider, sources = (await node.get_scope("ann")).provider, ("billing", "blog")
    network, *_ = [await provider.ensure_network(app) for app in (MODELS_APP, *sources)]
    router = ann.service.model_copy(update={"address": network.addresses[0], "host_port": None})
    target = router.model_dump(include={"address", "subnet", "bridge", "component", "port"})
    links = tuple(AppLink(rule_id=each, source=each, access_port=MODELS_PORT, **target) for each in sources)
    await ann.configure(AppTraffic(services=(router,), links=links), app=MODELS_APP)

    async def claim_links(version: int) -> dict[str, list[str]]:
        """Let bob request both links, and return the borrowers whose links each source then has."""
        claimed = tuple(each.model_copy(update={"origin_id": ann.member.id}) for each in links)
        await bob.configure(AppTraffic(services=(bob.service,), links=claimed), version=version)
        stored = await node.store.traffic.list_borrowed(LOCAL_PROVIDER_ID)
        opened = [(link.source, each.origin_id) for each in stored for link in each.traffic.links]
        return {source: [id for name, id in opened if name == source] for source in sources}

    assert await claim_links(1000) == {"billing": [ann.member.id], "blog": [ann.member.id]}
    names = {"origin_id": ann.member.id, "origin_name": "ann", "controller_id": bob.member.id}
    claim = ControlClaim.model_validate(
        names | {"controller_name": "bob", "app": "billing", "created_at": clock(), "epoch": 9}
    )
    await node.sharing.controllers.save(ControlEntry(record=ControlRecord(claim=claim, certificate="", signature="")))
    assert await claim_links(1001) == {"billing": [bob.member.id], "blog": [ann.member.id]}


async def test_borrowers_with_the_same_names_stay_apart(lender: Lender) -> None:
    ann, bob = lender.ann, lender.bob
    gateway = ann.create_gateway()  # as after a restart, it does not know the owner's version
    before = (await gateway.traffic_stats("shop"))[0].requests["2xx"]
    assert [await bob.is_served() for _ in range(5)] == [True] * 5
    assert [(each.app, each.requests["2xx"]) for each in await gateway.traffic_stats()] == [("shop", before)]
    answer = await ann.call(QUERY_GATEWAY, QueryRequest(kind="loads", apps=("shop",)).model_dump_json().encode())
    assert [load.instance for load in QueryResponse.model_validate_json(answer).loads] == [ann.instance.name]

    await gateway.drain_endpoint(ann.instance.name, 5)
    assert (await http_get(ann.url), await bob.is_served()) == ("503", True)

    # A borrower that skips closing its listeners must not keep them on a subnet that others may get.
    provider = (await lender.node.get_scope("ann")).provider
    await provider.remove(ann.instance.name, 0)
    await provider.release("shop", 0)
    await eventually_closed(ann.service.host_port or 0)

    (lease,) = await lender.node.store.peer_leases.list(bob.member.id)
    await lender.node.leases.evict(lease.id, "test")
    await eventually_closed(bob.service.host_port or 0)
    await bob.create_gateway().refresh()
    assert not await lender.node.store.traffic.is_gateway_used(LOCAL_PROVIDER_ID)
    assert await lender.node.store.ledger.list_ports(LOCAL_PROVIDER_ID) == {}


async def test_hostile_configurations_are_refused_and_change_nothing(lender: Lender) -> None:
    ann, bob = lender.ann, lender.bob
    good = await ann.store.traffic.get_app_traffic("shop", "owner")
    subnet = ip_network(ann.service.subnet)

    def change_service(**values: Any) -> AppTraffic:
        return good.model_copy(update={"services": (ann.service.model_copy(update=values),)})

    def change_endpoint(**values: Any) -> AppTraffic:
        return good.model_copy(update={"endpoints": (good.endpoints[0].model_copy(update=values),)})

    foreign = (bob.instance.address, subnet[1], subnet[-2], "127.0.0.1", "169.254.169.254", "localhost")
    many = tuple(ann.service.model_copy(update={"port": port}) for port in range(1, 600))
    route = Route(id="a", app="shop", component="web", to=(RouteBackend(component="web"),))
    wide = route.model_copy(update={"cookies": {f"c{n}": "" for n in range(1000)}})
    long = route.model_copy(update={"cookies": {"c": "x" * 100_000}})
    target = ann.service.model_dump(include={"address", "subnet", "bridge", "component", "port"})
    links = tuple(AppLink(rule_id=f"r{n}", source="shop", access_port=61000 + n, **target) for n in range(10))
    roles = PortBackends(components=tuple("abcdefgh"), port=1, check_port=2, check_path="/")
    checked = tuple(each.model_copy(update={"protocol": "tcp", "backends": roles}) for each in many[:20])
    refusals = [
        (change_service(backends=roles), "backends on a port other than TCP"),
        (good.model_copy(update={"services": checked}), "more than 128 role checks"),
        *((good.model_copy(update={"routes": (each,), "links": links}), "on all listeners") for each in (wide, long)),
        (change_service(health=HealthCheck(type="http", path="/" * 3000)), "health check path"),
        *((change_endpoint(address=str(address)), "not an instance address") for address in foreign),
        (change_endpoint(revision=None), "external endpoints"),
        (change_endpoint(instance="a/../b"), "instance names"),
        (change_service(address=bob.service.address, subnet=bob.service.subnet), "not a service address"),
        (change_service(address="0.0.0.0"), "not a service address"),
        (change_service(host_port=22), "only the ports"),
        (change_service(host_port=bob.service.host_port), "is in use"),
        (change_service(host_ip=bob.service.address), "application networks"),
        (change_service(health=HealthCheck(interval_s=1e-6)), "health check"),
        (change_service(health=HealthCheck(type="http", path="")), "Envoy rejected shop/web"),
        (good.model_copy(update={"services": many}), "more than 512 ports"),
    ]
    for version, (traffic, reason) in enumerate(refusals, start=100):
        with pytest.raises(GatewayRefused, match=reason):
            await ann.configure(traffic, version=version)
    with pytest.raises(PayloadTooLarge):
        await ann.call(CONFIGURE_GATEWAY, b" " * 2**21)
    with pytest.raises(InvalidInput):
        await ann.call(CONFIGURE_GATEWAY, b'{"app": "../shop"}')
    assert (await ann.is_served(), await bob.is_served()) == (True, True)

    # An "imported" endpoint is never dialed, whichever provider it names.
    imported = good.endpoints[0].model_copy(update={"instance": "spy", "address": bob.instance.address})
    await ann.configure(good.model_copy(update={"imported": (imported,)}), epoch=2)
    assert [await ann.is_served() for _ in range(10)] == [True] * 10

    with pytest.raises(StaleEpoch):
        await ann.configure(AppTraffic(), epoch=1, version=5000)
    await ann.configure(AppTraffic(), epoch=2, version=999)
    assert await ann.is_served(), "a configuration that arrives late is ignored"


async def test_configuration_that_could_not_be_read_again_is_not_stored(lender: Lender) -> None:
    traffic = AppTraffic(services=(lender.ann.service.model_copy(update={"health": HealthCheck()}),))
    valid = ConfigureRequest(app="shop", provider_id="owner", epoch=1, version=100, traffic=traffic).model_dump_json()
    for infinity in ("Infinity", "1e999", '"inf"'):
        payload = valid.replace('"start_period_s":120.0', f'"start_period_s":{infinity}')
        with pytest.raises(InvalidInput, match="finite"):
            await lender.ann.call(CONFIGURE_GATEWAY, payload.encode())
    assert len(await lender.node.store.traffic.list_app_traffic(LOCAL_PROVIDER_ID)) == 2


async def test_replies_of_a_hostile_owner_are_bounded(lender: Lender) -> None:
    def connect(**reply: object) -> PeerGateway:
        async def lie(method: str, payload: bytes, timeout_s: float) -> bytes:
            return json.dumps(reply).encode()

        return PeerGateway(lender.ann.store, lender.ann.secrets, lambda: lender.ann.owner, lie)

    for count in (10**400, str(10**400)):
        gateway = connect(stats=[{"app": "shop", "component": "web", "errors_total": count}])
        with pytest.raises(GatewayUnavailable, match="invalid reply"):
            render_metrics(await gateway.traffic_stats(), up=True)
    name = lender.ann.service.name
    assert await connect(bind_errors={name: "\x1b[2J"}).service_bind_errors() == {name: "?[2J"}


async def visit(lender: Lender, host: str) -> str:
    """Return the page that the owner's HTTP port serves for a host, or "" if the port is closed."""
    async with httpx.AsyncClient(trust_env=False) as http:
        try:
            url = f"http://127.0.0.1:{lender.node.settings.gateway.http_port}"
            return (await http.get(url, headers={"host": host})).text.strip()
        except httpx.TransportError:
            return ""


async def wait_for_page(lender: Lender, host: str, page: str) -> None:
    async def is_shown() -> bool:
        return await visit(lender, host) == page

    await until(is_shown)


async def test_domain_stays_open_while_an_adoption_has_stored_only_the_services(lender: Lender) -> None:
    ann, host = lender.ann, "shop.example.org"
    ann.member = ann.member.model_copy(update={"admin": True})
    assert await ann.add_domain(host) == ""
    await wait_for_page(lender, host, "ann")

    ann.owner = ann.owner.model_copy(update={"remote_id": join_remote_id(LOCAL_PROVIDER_ID, "lost")})
    names = {"origin_id": "lost", "origin_name": "lost", "controller_id": ann.member.id, "controller_name": "ann"}
    claim = ControlClaim.model_validate(names | {"app": "shop", "created_at": clock(), "epoch": 9})
    entry = ControlEntry(record=ControlRecord(claim=claim, certificate="", signature=""), role="controller")
    await ann.store.controls.save(entry.model_copy(update={"pending_import": "trusted"}))
    await ann.store.domains.delete(host)
    gateway = ann.create_gateway()
    with pytest.raises(GatewayUnavailable, match="adoption of shop is not complete"):
        await gateway.refresh()
    assert await visit(lender, host) == "ann"

    await ann.store.controls.save(entry)
    await gateway.refresh()
    await wait_for_page(lender, host, "")


async def test_borrower_never_takes_a_host_or_a_port_from_others(lender: Lender) -> None:
    node, ann, bob = lender.node, lender.ann, lender.bob
    host, port = "shop.example.org", node.settings.gateway.http_port
    assert "only for admin nodes" in await ann.add_domain(host)
    assert await visit(lender, host) == ""
    assert await ann.is_served(), "the rest of the configuration is applied"

    for borrower in (ann, bob):
        borrower.member = borrower.member.model_copy(update={"admin": True})
    with socket.create_server(("", node.settings.gateway.https_port)):
        assert "Another program" in await ann.add_domain("secure.example.net", "internal")
    assert await ann.explain(host) == ""
    assert "another application" in await bob.add_domain(host)
    assert "another application" in await bob.add_domain("*.example.org")
    assert await visit(lender, host) == "ann"

    # The owner's later wildcard wins, and the host returns when that is gone.
    await node.store.apps.create("own", GIT)
    await node.store.domains.put(Domain(host="*.example.org", app="own", component="web", certificate="none"))
    await lender.gateway.refresh()
    assert "another application" in await ann.explain(host)
    await wait_for_page(lender, host, "The application for this domain is not running here.")
    await node.store.domains.delete("*.example.org")
    await lender.gateway.refresh()
    await wait_for_page(lender, host, "ann")

    # So does its application that publishes the port, which the gateway has open at that moment.
    is_lent = create_borrowed_domains(node.settings, node.store).are_only_users
    allocator = HostPortAllocator(node.store.ledger, range(0), PublishPolicy(gateway_ports=(port,)), is_lent=is_lent)
    proxy = Component(
        name="proxy", kind="web", image="proxy", ports=(Port(port=80, publish="exact", host_port=port),)
    )
    chosen, _ = await allocator.allocate("own", [proxy], node.provider, set(), dry_run=False)
    assert [*chosen.values()] == [port]
    await lender.gateway.refresh()
    assert f"publishes port {port}" in await ann.explain(host)
    await wait_for_page(lender, host, "")


@pytest.mark.needs("third-party")
async def test_owner_answers_the_challenge_and_keeps_the_key_only_while_trusted(
    lender: Lender, tmp_path: Path
) -> None:
    node, ann, host = lender.node, lender.ann, "shop.example.org"
    ann.member = ann.member.model_copy(update={"admin": True})
    assert await ann.add_domain(host, "acme") == ""
    gateway = ann.create_gateway()

    # The controller has no gateway of its own, so only the owner can answer.
    async with run_pebble(tmp_path, node.settings.gateway.http_port) as pebble:
        acme = AcmeIssuer(
            pebble.directory, agree=True, email="", ca_bundle=pebble.ca_bundle, secrets=ann.secrets, clock=clock
        )
        issue = CertificateActivities(ann.store, ann.secrets, gateway, {"acme": acme}, clock).issue_certificate
        assert (await ActivityEnvironment().run(issue, IssueCertificateInput(host=host, kind="acme"))).problem == ""
        trusted = ssl.create_default_context(cadata=await pebble.root())
    async with httpx.AsyncClient(verify=trusted, trust_env=False) as http:
        url = f"https://127.0.0.1:{node.settings.gateway.https_port}"
        response = await http.get(url, headers={"host": host}, extensions={"sni_hostname": host})
    assert response.text == "ann\n"
    assert len(await node.secrets.names("leases")) == 1
    assert "PRIVATE KEY" not in str(await node.store.traffic.list_borrowed(LOCAL_PROVIDER_ID))

    ann.owner = ann.owner.model_copy(update={"trusted_with_secrets": False})
    await gateway.refresh()
    assert await ann.explain(host) == "not sent"
    assert await node.secrets.names("leases") == []
