"""Routes of type `local`, which make an engine's host accept a range of service addresses on a bridge.

A route belongs to its bridge, so the kernel deletes it with the network. Message format: rtnetlink(7).
"""

import socket
import struct
from ipaddress import IPv4Network
from pathlib import Path
from typing import Any

from iarnet.docker_engine.client import DockerEngineClient, none_if_not_found
from iarnet.errors import ImageUnavailable, ProviderError
from iarnet.providers.docker.container_spec import OWNER_LABEL
from iarnet.providers.docker.images import ImageFetcher
from iarnet.providers.docker.names import DockerNames

_SCRIPT = Path(__file__).with_name("local_route.pl").read_text()
_CONTAINER_TIMEOUT_S = 60

_RTM_NEWROUTE = 24
_REQUEST_ACK_REPLACE_CREATE = 0x1 | 0x4 | 0x100 | 0x400
_RT_TABLE_LOCAL, _RTPROT_STATIC, _RT_SCOPE_HOST, _RTN_LOCAL = 255, 4, 254, 2
_RTA_DST, _RTA_OIF = 1, 4
_HEADER = struct.Struct("=IHHII")
_INTEGER = struct.Struct("=i")


class LocalRoutes:
    """Adds `local` routes on one engine's host.

    The node sends the request itself if it may. Otherwise a short-lived container of `image`, which must contain
    Perl, sends it from the host's network.
    """

    def __init__(self, engine: DockerEngineClient, images: ImageFetcher, names: DockerNames, image: str) -> None:
        self._engine = engine
        self._images = images
        self._names = names
        self._image = image
        self._added: set[str] = set()

    async def ensure(self, app: str, addresses: IPv4Network, bridge: str) -> None:
        """Do the equivalent of `ip route replace local ADDRESSES dev BRIDGE`. Serialize the calls for one `app`.

        Raises:
            ImageUnavailable: A container is needed, and its image can't be pulled.
            ProviderError: The route was refused.
        """
        request = _build_request(addresses)
        if self._engine.connection.local:
            if not _is_local(addresses) and not _try_send(request, bridge):
                await self._send_from_container(app, request, bridge)
        elif bridge not in self._added:
            await self._send_from_container(app, request, bridge)
            self._added.add(bridge)

    def forget(self) -> None:
        """Stop assuming that the routes of a remote host exist. Call it when the host may have restarted."""
        self._added.clear()

    async def remove_container(self, app: str) -> None:
        """Remove the container that adds the application's route, which an interrupted call may have left."""
        name = self._names.route_container(app)
        await none_if_not_found(self._engine.call(lambda c: c.remove_container(name, v=True, force=True)))

    async def _send_from_container(self, app: str, request: bytes, bridge: str) -> None:
        await self._ensure_image()
        name, body = self._names.route_container(app), self._container_config(request, bridge)
        await self.remove_container(app)
        await self._engine.call(
            lambda c: c.create_container_from_config(body, name=name)  # type: ignore[no-untyped-call]
        )
        try:
            await self._engine.call(lambda c: c.start(name))
            if (await self._engine.query(lambda c: c.wait(name, timeout=_CONTAINER_TIMEOUT_S)))["StatusCode"]:
                output = await self._engine.query(lambda c: c.logs(name))
                raise ProviderError(
                    f"Cannot add the service addresses of {app} to {bridge}: "
                    f"{output.decode(errors='replace').strip()}",
                    where=self._engine.connection.url,
                    hint="Allow containers with host networking and NET_ADMIN, or set `gateway.enabled` to false.",
                )
        finally:
            await self.remove_container(app)

    async def _ensure_image(self) -> None:
        try:
            await self._images.ensure(self._image, None)
        except ImageUnavailable as error:
            raise ImageUnavailable(
                f"Service addresses are added by a container of {self._image}. {error.message}",
                where=self._engine.connection.url,
                hint=f"Load {self._image} into the engine, or set `gateway.image` to an image that it can pull.",
            ) from error

    def _container_config(self, request: bytes, bridge: str) -> dict[str, Any]:
        return {
            "Image": self._image,
            "Entrypoint": ["perl", "-e", _SCRIPT, bridge, request.hex()],
            "Cmd": [],
            "User": "0",
            "Labels": {OWNER_LABEL: self._names.owner},
            "HostConfig": {
                "NetworkMode": "host",
                "UsernsMode": "host",
                "CapDrop": ["ALL"],
                "CapAdd": ["NET_ADMIN"],
                "SecurityOpt": ["no-new-privileges"],
                "ReadonlyRootfs": True,
                "LogConfig": {"Type": "json-file"},
            },
        }


def _build_request(addresses: IPv4Network) -> bytes:
    """Return an `RTM_NEWROUTE` request without its last four bytes, the index of the interface."""
    fields = (socket.AF_INET, addresses.prefixlen, 0, 0, _RT_TABLE_LOCAL, _RTPROT_STATIC, _RT_SCOPE_HOST, _RTN_LOCAL)
    body = struct.pack("=8BI", *fields, 0)
    body += struct.pack("=HH4sHH", 8, _RTA_DST, addresses.network_address.packed, 8, _RTA_OIF)
    length = _HEADER.size + len(body) + _INTEGER.size
    return _HEADER.pack(length, _RTM_NEWROUTE, _REQUEST_ACK_REPLACE_CREATE, 1, 0) + body


def _is_local(addresses: IPv4Network) -> bool:
    """Check whether this machine has the route: only then is an address its own source address. Sends nothing."""
    address = str(addresses.network_address)
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as probe:
        return probe.connect_ex((address, 1)) == 0 and probe.getsockname()[0] == address


def _try_send(request: bytes, bridge: str) -> bool:
    """Send the request from this process. Return False if it lacks the privilege or doesn't see the bridge."""
    try:
        with socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, socket.NETLINK_ROUTE) as netlink:
            netlink.send(request + _INTEGER.pack(socket.if_nametoindex(bridge)))
            return bool(_INTEGER.unpack_from(netlink.recv(4096), _HEADER.size)[0] == 0)
    except OSError:
        return False
