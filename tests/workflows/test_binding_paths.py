"""The listeners of a resource's bindings on an owner while the resource and its clients change controllers."""

from pathlib import Path

import pytest
from temporalio.client import Client

from iarnet.federation.sharing.domains import DomainIntake
from iarnet.federation.sharing.traffic import BorrowedGateways, convert_binding_paths
from iarnet.models.app_traffic import AppTraffic
from iarnet.models.control import ControlClaim, ControlEntry, ControlRecord
from iarnet.models.firewall import AppLink
from iarnet.models.network import Member
from iarnet.models.peer_traffic import ConfigureRequest
from iarnet.models.provider import LOCAL_PROVIDER_ID
from iarnet.models.sharing import join_remote_id
from iarnet.models.traffic import Service
from tests.workflows.owner_node import clock, open_owner
from workers.adapters.gateways import NodeGateways, create_borrowed_domains

pytestmark = pytest.mark.needs("docker")


@pytest.mark.parametrize("is_yielded", [False, True])
async def test_binding_stays_open_until_the_adopter_of_its_client_closes_it(
    client: Client, tmp_path: Path, is_yielded: bool
) -> None:
    async with open_owner(client, tmp_path) as node, node.run():
        capabilities = node.provider.info.capabilities.model_copy(update={"gateway": True})
        node.provider.info = node.provider.info.model_copy(update={"capabilities": capabilities})
        store, scope = node.store.traffic, await node.get_scope("ann")
        intake = DomainIntake(create_borrowed_domains(node.settings, node.store), node.secrets, clock)
        gateways = BorrowedGateways(node.sharing.scopes, store, NodeGateways(store), intake)
        origin = Member(id=scope.scope.origin_id, name="ann", expires_at=clock())
        adopter = Member(id="admin", name="admin", admin=True, expires_at=clock())
        network, *_ = [await scope.provider.ensure_network(app) for app in ("orders", "shop", "blog", "audit")]
        target = {"component": "server", "port": 5432, "address": network.addresses[0]}
        target |= network.model_dump(include={"subnet", "bridge"})
        service = Service.model_validate(target | {"app": "orders", "provider_id": "owner", "protocol": "tcp"})

        def build_traffic(*sources: str) -> AppTraffic:
            """Return a configuration in which `audit` has a firewall rule, and any other source a binding."""
            links = ({"rule_id": x, "source": x, "access_port": 61000, "is_binding": x != "audit"} for x in sources)
            return AppTraffic(services=(service,), links=tuple(AppLink.model_validate(target | x) for x in links))

        async def configure(member: Member, epoch: int, *sources: str) -> list[str]:
            """Request the links of `sources`, and return the sources whose links are then open."""
            traffic = build_traffic(*sources)
            request = ConfigureRequest(app="orders", provider_id="owner", epoch=epoch, version=1, traffic=traffic)
            id = LOCAL_PROVIDER_ID if member is origin else join_remote_id(LOCAL_PROVIDER_ID, origin.id)
            await gateways.configure(member, id, request.model_dump_json().encode())
            (borrowed,) = await store.list_borrowed(LOCAL_PROVIDER_ID)
            return [link.source for link in borrowed.traffic.links]

        async def adopt(app: str) -> None:
            names = {"origin_name": "ann", "app": app, "controller_id": "admin", "controller_name": "admin"}
            claim = ControlClaim.model_validate(names | {"origin_id": origin.id, "created_at": clock(), "epoch": 9})
            record = ControlRecord(claim=claim, certificate="", signature="")
            await node.sharing.controllers.save(ControlEntry(record=record))

        if is_yielded:
            (lease,) = await node.leases.list_app_leases(origin.id, "orders")
            assert convert_binding_paths(lease, build_traffic("audit")) is None
            converted = convert_binding_paths(lease, build_traffic("audit", "blog", "shop"))
            assert converted
            await store.put_borrowed(converted)
        else:
            assert await configure(origin, 1, "audit", "blog", "shop") == ["audit", "blog", "shop"]
            assert await configure(origin, 2, "audit", "shop") == ["audit", "shop"]
            assert await configure(origin, 3, "audit", "blog", "shop") == ["audit", "blog", "shop"]

        await adopt("orders")
        assert await configure(adopter, 9) == ["blog", "shop"]
        assert await configure(adopter, 10) == ["blog", "shop"]
        # The adopter has the shop before this node learns of that. Nobody adopts the blog.
        assert await configure(adopter, 11, "shop") == ["blog", "shop"]
        await adopt("shop")
        assert await configure(adopter, 12, "shop") == ["blog", "shop"]
        assert await configure(adopter, 13) == ["blog"]
