"""Bisection to find rejected virtual hosts. Envoy rejects a whole route configuration if one of them is invalid."""

from collections.abc import Awaitable, Callable, Sequence
from typing import Any

from iarnet.traffic.gateway.envoy.config.ingress_listeners import HTTP_INGRESS, build_ingress_routes
from iarnet.traffic.gateway.envoy.config.resources import ROUTES_TYPE, XdsResources
from iarnet.traffic.gateway.envoy.xds.server import AdsServer

TryVirtualHosts = Callable[[Sequence[Any]], Awaitable[str]]
"""Sends Envoy exactly these virtual hosts and returns the rejection reason, or "" if it accepts them."""


def list_virtual_hosts(resources: XdsResources) -> list[Any]:
    """Return the virtual hosts of all route configurations in `resources`."""
    configurations: list[Any] = list(resources.get(ROUTES_TYPE, {}).values())
    return [host for configuration in configurations for host in configuration.virtual_hosts]


async def apply_valid_virtual_hosts(
    ads: AdsServer, desired: XdsResources, before: Sequence[Any], within_s: float
) -> dict[str, str]:
    """Apply the desired HTTP ingress without the virtual hosts that Envoy rejects.

    The virtual hosts in `before` stay available throughout.

    Returns:
        The rejection reason of each excluded domain.

    Raises:
        GatewayUnavailable: Envoy did not respond in time.
    """
    (name,) = desired[ROUTES_TYPE]

    async def try_hosts(hosts: Sequence[Any]) -> str:
        ads.put(HTTP_INGRESS, {**desired, ROUTES_TYPE: {name: build_ingress_routes(name, hosts)}}, skip_rejected=True)
        await ads.wait_until_applied(HTTP_INGRESS, within_s)
        return ads.rejected_resources(HTTP_INGRESS).get((ROUTES_TYPE, name), "")

    hosts = list_virtual_hosts(desired)
    unchanged = [host for host in hosts if host in before]
    accepted, rejected = await bisect_virtual_hosts(
        [host for host in hosts if host not in before], unchanged, try_hosts
    )
    await try_hosts(accepted)
    return rejected


async def bisect_virtual_hosts(
    hosts: Sequence[Any], baseline: Sequence[Any], try_hosts: TryVirtualHosts
) -> tuple[Sequence[Any], dict[str, str]]:
    """Bisect `hosts` to find the ones that Envoy accepts in addition to the already accepted `baseline`.

    Returns:
        All accepted virtual hosts, and the rejection reason of every other domain.
    """
    reason = await try_hosts([*baseline, *hosts])
    if not reason:
        return [*baseline, *hosts], {}
    if len(hosts) < 2:
        return baseline, {domain: reason for host in hosts for domain in host.domains}
    half = len(hosts) // 2
    accepted, rejected = await bisect_virtual_hosts(hosts[:half], baseline, try_hosts)
    accepted, more = await bisect_virtual_hosts(hosts[half:], accepted, try_hosts)
    return accepted, rejected | more
