"""Bisection of virtual hosts to find the ones that Envoy rejects."""

from collections.abc import Sequence
from typing import Any

import pytest
from envoy.config.route.v3.route_components_pb2 import VirtualHost

from iarnet.traffic.gateway.envoy.vhost_bisect import bisect_virtual_hosts

HOSTS = [VirtualHost(name=name, domains=[name]) for name in "abcdefgh"]


@pytest.mark.parametrize("bad", ["", "a", "h", "de", "abcdefgh"])
async def test_excludes_only_rejected_hosts(bad: str) -> None:
    existing = VirtualHost(name="existing", domains=["existing"])

    async def try_hosts(hosts: Sequence[Any]) -> str:
        assert existing in hosts, "existing hosts must stay available"
        return "".join(host.name for host in hosts if host.name in bad)

    accepted, rejected = await bisect_virtual_hosts(HOSTS, [existing], try_hosts)
    assert [host.name for host in accepted] == ["existing", *(name for name in "abcdefgh" if name not in bad)]
    assert rejected == {name: name for name in bad}
