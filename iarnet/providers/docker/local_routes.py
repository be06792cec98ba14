"""Routes of type `local`, which make an engine's host accept a range of service addresses on a bridge.

A route belongs to its bridge, so the kernel deletes it with the network. Message format: rtnetlink(7).
"""

import socket
import struct
from ipaddress import IPv4Network

from iarnet.providers.docker.names import DockerNames
from iarnet.providers.docker.netlink import NetlinkChange, NetlinkClient, NetlinkRequest, build_request
from iarnet.providers.docker_engine.client import DockerEngineClient

_RTM_NEWROUTE = 24
_RT_TABLE_LOCAL, _RTPROT_STATIC, _RT_SCOPE_HOST, _RTN_LOCAL = 255, 4, 254, 2
_RTA_DST, _RTA_OIF = 1, 4


class LocalRoutes:
    """Adds `local` routes on one engine's host. `added` has the bridges of a remote host that have one."""

    def __init__(self, engine: DockerEngineClient, netlink: NetlinkClient, names: DockerNames) -> None:
        self._engine = engine
        self._netlink = netlink
        self._names = names
        self.added: set[str] = set()

    async def ensure(self, app: str, addresses: IPv4Network, bridge: str) -> None:
        """Do the equivalent of `ip route replace local ADDRESSES dev BRIDGE`. Serialize the calls for one `app`.

        Raises:
            ImageUnavailable: A container is needed, and its image can't be pulled.
            ProviderError: The route was refused.
        """
        is_local_engine = self._engine.connection.local
        if _is_local(addresses) if is_local_engine else bridge in self.added:
            return
        change = NetlinkChange(f"add the service addresses of {app} to {bridge}", bridge, [_build_route(addresses)])
        await self._netlink.apply_on_host(self._names.route_container(app), change)
        if not is_local_engine:
            self.added.add(bridge)

    def forget(self) -> None:
        """Stop assuming that the routes of a remote host exist. Call it when the host may have restarted."""
        self.added.clear()

    async def remove_container(self, app: str) -> None:
        """Remove the container that changes the application's bridge, which an interrupted call may have left."""
        await self._netlink.remove_helper(self._names.route_container(app))


def _build_route(addresses: IPv4Network) -> NetlinkRequest:
    fields = (socket.AF_INET, addresses.prefixlen, 0, 0, _RT_TABLE_LOCAL, _RTPROT_STATIC, _RT_SCOPE_HOST, _RTN_LOCAL)
    body = struct.pack("=8BI", *fields, 0)
    body += struct.pack("=HH4sHH", 8, _RTA_DST, addresses.network_address.packed, 8, _RTA_OIF)
    return build_request(_RTM_NEWROUTE, body)


def _is_local(addresses: IPv4Network) -> bool:
    """Check whether this machine has the route: only then is an address its own source address. Sends nothing."""
    address = str(addresses.network_address)
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as probe:
        return probe.connect_ex((address, 1)) == 0 and probe.getsockname()[0] == address
