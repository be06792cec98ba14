"""Which virtual hosts Envoy takes: a route configuration that many share it refuses as a whole, for one of them."""

from collections.abc import Awaitable, Callable, Sequence
from typing import Any

from iarnet.gateway.envoy.config.ingress_listeners import HTTP, routing
from iarnet.gateway.envoy.config.resources import ROUTES, Resources
from iarnet.gateway.envoy.xds.server import AdsServer

Takes = Callable[[Sequence[Any]], Awaitable[str]]
"""Offers Envoy these and no others, and gives why it refuses them, or ""."""


def hosts_of(resources: Resources) -> list[Any]:
    configurations: list[Any] = list(resources.get(ROUTES, {}).values())
    return [host for configuration in configurations for host in configuration.virtual_hosts]


async def sift(ads: AdsServer, wanted: Resources, before: Sequence[Any], within_s: float) -> dict[str, str]:
    """Have Envoy answer HTTP as `wanted`, without the names for which it refuses that: they are returned, with why.

    Who was there `before` is answered all the time. Raises `GatewayUnavailable`.
    """
    (name,) = wanted[ROUTES]

    async def takes(hosts: Sequence[Any]) -> str:
        ads.put(HTTP, {**wanted, ROUTES: {name: routing(name, hosts)}}, insist=True)
        await ads.settled(HTTP, within_s)
        return ads.left_out(HTTP).get((ROUTES, name), "")

    hosts = hosts_of(wanted)
    known = [host for host in hosts if host in before]
    taken, refused = await sifted([host for host in hosts if host not in before], known, takes)
    await takes(taken)
    return refused


async def sifted(hosts: Sequence[Any], beside: Sequence[Any], takes: Takes) -> tuple[Sequence[Any], dict[str, str]]:
    """By halves: those that it takes, with the ones `beside`, which it has; and why not the others, by domain."""
    why = await takes([*beside, *hosts])
    if not why:
        return [*beside, *hosts], {}
    if len(hosts) < 2:
        return beside, {domain: why for host in hosts for domain in host.domains}
    half = len(hosts) // 2
    taken, refused = await sifted(hosts[:half], beside, takes)
    taken, more = await sifted(hosts[half:], taken, takes)
    return taken, refused | more
