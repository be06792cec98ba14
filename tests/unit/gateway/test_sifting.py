"""Finding out which of several virtual hosts are refused."""

from collections.abc import Sequence
from typing import Any

import pytest
from envoy.config.route.v3.route_components_pb2 import VirtualHost

from iarnet.gateway.envoy.vhost_bisect import sifted

HOSTS = [VirtualHost(name=name, domains=[name]) for name in "abcdefgh"]


@pytest.mark.parametrize("bad", ["", "a", "h", "de", "abcdefgh"])
async def test_only_those_are_left_out_that_are_refused(bad: str) -> None:
    had = VirtualHost(name="had", domains=["had"])

    async def takes(hosts: Sequence[Any]) -> str:
        assert had in hosts, "who is there already is answered all the time"
        return "".join(host.name for host in hosts if host.name in bad)

    taken, refused = await sifted(HOSTS, [had], takes)
    assert [host.name for host in taken] == ["had", *(name for name in "abcdefgh" if name not in bad)]
    assert refused == {name: name for name in bad}
