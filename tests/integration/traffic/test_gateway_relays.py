"""The choice of relays, with real Envoys on separate hosts."""

import asyncio
import os
import signal
from collections.abc import AsyncIterator
from pathlib import Path

import pytest

from iarnet.errors import InvalidInput
from iarnet.models.tunnels import TunnelAddress, TunnelGateway
from iarnet.runtime.controllers import Controller, run_controllers
from iarnet.traffic.gateway.envoy.process import local
from iarnet.traffic.gateway.envoy.process.paths import prepare_envoy_paths
from iarnet.traffic.gateway.tunnels.relays import RelayNetwork, RelayRequest, Relays
from tests.integration.traffic.test_gateway_tunnels import HTTP, http_server, post
from tests.support.traffic.gateway_harness import eventually
from tests.support.traffic.tunnel_sites import WITHIN_S, Site, Sites, deploy, open_sites, run_on

pytestmark = pytest.mark.needs("root")

PEER_PORT = 50051


@pytest.fixture
async def sites(tmp_path: Path) -> AsyncIterator[Sites]:
    async with open_sites(tmp_path) as opened:
        yield opened


class Member:
    """A site and its relays. It may use `hub` as a relay, whose `answer` it calls directly."""

    def __init__(self, site: Site, hub: "Member | None" = None) -> None:
        self.site = site
        self.hub = hub
        self.envoy = site.create_relay()
        self.relays = Relays(self.envoy, RelayNetwork(self._list_members, self._call, site.revoked.__contains__))
        if hub is None:
            listening = site.open_socket()
            listening.bind(("0.0.0.0", PEER_PORT))
            listening.listen()

    async def find_relays(self) -> list[TunnelAddress]:
        self.site.relayed = []
        gateway = await self.site.tunnels.describe()
        self.site.relayed = await run_on(self.site.host, lambda: self.relays.list_addresses(gateway))
        return self.site.relayed

    async def find_process(self) -> local.EnvoyProcess | None:
        return await local.find_envoy(prepare_envoy_paths(self.site.paths.directory / "relay"))

    async def _list_members(self) -> dict[str, TunnelAddress]:
        return {self.hub.site.name: TunnelAddress(ip=self.hub.site.host.ip, port=PEER_PORT)} if self.hub else {}

    async def _call(self, _: str, payload: bytes) -> bytes:
        hub = self.hub
        assert hub
        return bytes(await run_on(hub.site.host, lambda: hub.relays.answer(self.site.name, payload)))


async def test_only_a_gateway_that_cannot_be_dialed_gets_a_relay(sites: Sites) -> None:
    hub = Member(await sites.add("hub"))
    reachable = Member(await sites.add("reachable"), hub)
    assert await reachable.find_relays() == []
    assert (await hub.find_process(), await reachable.find_process()) == (None, None)

    first, second = [Member(await sites.add(name, sites.internet.add_host_behind_nat()), hub) for name in "ab"]
    for member in (first, second):
        assert await member.find_relays() == [TunnelAddress(ip=hub.site.host.ip, port=7474)]
    await second.site.serve(HTTP.port, http_server("b"))
    await deploy("shop", [HTTP], [hub.site, first.site, second.site], [second.site])
    assert (await post(hub.site), await post(first.site)) == ("b", "b")

    for member in (first, second):
        member.relays.release()
        await member.relays.aclose()
    assert [await member.find_process() for member in (hub, first, second)] == [None, None, None]

    with pytest.raises(InvalidInput):
        await hub.relays.answer("a", b"{")


async def test_a_relay_is_restarted_and_drops_a_revoked_member(sites: Sites) -> None:
    hub = Member(await sites.add("hub"))
    hidden = Member(await sites.add("hidden", sites.internet.add_host_behind_nat()), hub)
    await hidden.find_relays()
    await hidden.site.serve(HTTP.port, http_server("hidden"))
    await deploy("shop", [HTTP], [hub.site, hidden.site], [hidden.site])
    assert await post(hub.site) == "hidden"

    async def is_reachable() -> bool:
        return bool(await hub.site.tunnels.list_reachable("shop"))

    async def is_unreachable() -> bool:
        return not await is_reachable()

    async def has_stopped() -> bool:
        return await hub.find_process() is None

    process = await hub.find_process()
    assert process
    os.kill(process.pid, signal.SIGKILL)
    await eventually(is_unreachable, WITHIN_S)
    with hub.site.host.enter():
        running = asyncio.create_task(run_controllers(Controller("relays", hub.relays.maintain, interval_s=0.5)))
        try:
            await eventually(is_reachable, 3 * WITHIN_S)
            assert await post(hub.site) == "hidden"
            hub.site.revoked.add("hidden")
            await eventually(has_stopped, WITHIN_S)
        finally:
            running.cancel()


async def test_members_that_claim_the_keys_of_others_do_not_break_a_relay(sites: Sites) -> None:
    hub = Member(await sites.add("hub"))
    hidden = Member(await sites.add("hidden", sites.internet.add_host_behind_nat()), hub)
    key_hash = (await hidden.site.tunnels.describe()).key_hash
    similar = RelayRequest(gateway=TunnelGateway(key_hash=key_hash[:32] + "0" * 32))
    await run_on(hub.site.host, lambda: hub.relays.answer("mallory", similar.model_dump_json().encode()))
    assert await hidden.find_relays()

    state = hidden.envoy.state
    copy = TunnelGateway(key_hash=hub.envoy.key_hash, addresses=(TunnelAddress(ip=hub.site.host.ip, port=9),))
    await hidden.envoy.set_relays(0, {})
    relays = {"a": copy, **state.relays, "z": copy}
    await run_on(hidden.site.host, lambda: hidden.envoy.set_relays(state.gateway_port, relays))
    await hidden.site.serve(HTTP.port, http_server("hidden"))
    await deploy("shop", [HTTP], [hub.site, hidden.site], [hidden.site])
    assert await post(hub.site) == "hidden"
