"""Changes to network interfaces on an engine's host and in its containers. Message format: rtnetlink(7)."""

import asyncio
import os
import socket
import struct
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any, NamedTuple

from iarnet.errors import Conflict, ImageUnavailable, ProviderError
from iarnet.providers.docker.container_spec import OWNER_LABEL
from iarnet.providers.docker.images import ImageFetcher
from iarnet.providers.docker_engine.client import DockerEngineClient, none_if_not_found

_SCRIPT = Path(__file__).with_name("netlink.pl").read_text()
_CONTAINER_TIMEOUT_S = 60
_ABANDONED_AFTER_S = 10.0
_POLL_INTERVAL_S = 0.1

_REQUEST_ACK = 0x1 | 0x4
_REPLACE_CREATE = 0x100 | 0x400
_HEADER = struct.Struct("=IHHII")
_INTEGER = struct.Struct("=i")


class NetlinkRequest(NamedTuple):
    """A message, split where the index of an interface belongs."""

    before: bytes
    after: bytes


class NetlinkChange(NamedTuple):
    """Requests about one interface.

    Attributes:
        purpose: Completes "Cannot" in an error message.
        interface: Its name. On a host, it is a bridge.
        requests: Sent in order, until one is refused.
        target_index: The index that the requests refer to, if not that of `interface`.
        result_file: A file in `/proc` or `/sys` whose content in that namespace is returned.
    """

    purpose: str
    interface: str
    requests: Sequence[NetlinkRequest] = ()
    target_index: int = 0
    result_file: str = os.devnull


def build_request(kind: int, before: bytes, after: bytes = b"", *, creates: bool = True) -> NetlinkRequest:
    """Add the header to the parts of a message's body. With `creates`, an existing object is replaced."""
    length = _HEADER.size + len(before) + _INTEGER.size + len(after)
    flags = _REQUEST_ACK | (_REPLACE_CREATE if creates else 0)
    return NetlinkRequest(_HEADER.pack(length, kind, flags, 1, 0) + before, after)


def build_attribute(kind: int, payload: bytes) -> bytes:
    """Return an attribute, padded to four bytes."""
    return struct.pack("=HH", 4 + len(payload), kind) + payload + bytes(-len(payload) % 4)


class NetlinkClient:
    """Sends requests on one engine's host.

    The node sends them itself if it may. Otherwise a short-lived helper container of `image`, which must contain
    Perl, sends them. Callers name that container, and calls with the same name take turns.
    """

    def __init__(self, engine: DockerEngineClient, images: ImageFetcher, owner: str, image: str) -> None:
        self._engine = engine
        self._images = images
        self._owner = owner
        self._image = image

    async def apply_on_host(self, helper: str, change: NetlinkChange, *, may_pull: bool = True) -> str:
        """Apply a change in the host's network namespace, and return the content of its `result_file`.

        Raises:
            ImageUnavailable: A container is needed, and its image can't or may not be pulled.
            ProviderError: A request was refused.
        """
        connection = self._engine.connection
        # The host of another engine has a default bridge of the same name.
        is_own = connection.local and (change.interface.startswith("br-") or _shares_namespace(connection.url))
        if is_own and (result := _try_apply(change)) is not None:
            return result
        if not (may_pull or await self._engine.has_image(self._image)):
            message = f"A container of {self._image} is needed to {change.purpose}."
            raise ImageUnavailable(message, where=connection.url, hint=f"Pull {self._image} on the engine.")
        return await self._run_helper(helper, change, "host")

    async def apply_in_container(self, helper: str, change: NetlinkChange, container_id: str) -> str:
        """Apply a change in the network namespace of a running container. See `apply_on_host`."""
        return await self._run_helper(helper, change, f"container:{container_id}")

    async def create_in_container(self, helper: str, purpose: str, request: NetlinkRequest, container: str) -> None:
        """Send a request from the host's network namespace that creates an interface in a running container's.

        The request is split where the ID of a process in that container belongs. Raises as `apply_on_host` does.
        """
        change = NetlinkChange(purpose, "lo", [request], target_index=1)
        await self._run_helper(helper, change, "host", pid_mode=f"container:{container}")

    async def remove_helper(self, helper: str) -> None:
        """Remove a helper container, which an interrupted call may have left."""
        await none_if_not_found(self._engine.call(lambda c: c.remove_container(helper, v=True, force=True)))

    async def _run_helper(self, name: str, change: NetlinkChange, network: str, pid_mode: str = "") -> str:
        await self.ensure_image(change.purpose)
        id = await self._create_helper(name, self._build_container_config(change, network, pid_mode))
        try:
            await self._engine.call(lambda c: c.start(id))
            status = (await self._engine.query(lambda c: c.wait(id, timeout=_CONTAINER_TIMEOUT_S)))["StatusCode"]
            output: str = (await self._engine.query(lambda c: c.logs(id))).decode(errors="replace").strip()
        finally:
            await self.remove_helper(id)
        if status:
            raise ProviderError(
                f"Cannot {change.purpose}: {output}",
                where=self._engine.connection.url,
                hint="Allow containers with host networking and NET_ADMIN on the engine. Its kernel must be able to "
                "load the modules sch_tbf, sch_ingress and cls_bpf for bandwidth limits and firewall rules.",
            )
        return output

    async def _create_helper(self, name: str, body: dict[str, Any]) -> str:
        """Return the ID of a new helper, after waiting for that of another process or removing an abandoned one."""
        clock = asyncio.get_running_loop().time
        deadline, first_seen = clock() + _CONTAINER_TIMEOUT_S, dict[str, float]()
        while True:
            try:
                created = await self._engine.call(
                    lambda c: c.create_container_from_config(body, name=name)  # type: ignore[no-untyped-call]
                )
                return str(created["Id"])
            except Conflict:
                if clock() > deadline:
                    raise
            holder = await self._engine.inspect_container(name)
            if holder and clock() - first_seen.setdefault(holder["Id"], clock()) > _ABANDONED_AFTER_S:
                with suppress(Conflict):  # its removal is in progress
                    await self.remove_helper(holder["Id"])
            await asyncio.sleep(_POLL_INTERVAL_S)

    async def ensure_image(self, purpose: str) -> str:
        """Pull the image with Perl if necessary, and return its name. Raises `ImageUnavailable`."""
        try:
            await self._images.ensure(self._image, None)
        except ImageUnavailable as error:
            raise ImageUnavailable(
                f"A container of {self._image} is needed to {purpose}. {error.message}",
                where=self._engine.connection.url,
                hint=f"Load {self._image} into the engine, or set `gateway.image` to an image that it can pull.",
            ) from error
        return self._image

    def _build_container_config(self, change: NetlinkChange, network: str, pid_mode: str) -> dict[str, Any]:
        requests = [f"{each.before.hex()}:{each.after.hex()}" for each in change.requests]
        return {
            "Image": self._image,
            "Entrypoint": [
                "perl",
                "-e",
                _SCRIPT,
                change.interface,
                str(change.target_index),
                change.result_file,
                *requests,
            ],
            "Cmd": [],
            "User": "0",
            "Labels": {OWNER_LABEL: self._owner},
            "HostConfig": {
                "NetworkMode": network,
                "PidMode": pid_mode,
                "UsernsMode": "host" if network == "host" else "",
                "CapDrop": ["ALL"],
                "CapAdd": ["NET_ADMIN"],
                "SecurityOpt": ["no-new-privileges"],
                "ReadonlyRootfs": True,
                "LogConfig": {"Type": "json-file"},
            },
        }


def _shares_namespace(url: str) -> bool:
    """Return whether the server of a Unix socket is known to be in this thread's network namespace. See unix(7)."""
    try:
        with socket.socket(socket.AF_UNIX) as client:
            client.setblocking(False)
            client.connect(url.removeprefix("unix://"))
            pid = client.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED)
        return os.path.samefile(f"/proc/{pid}/ns/net", "/proc/thread-self/ns/net")
    except (OSError, AttributeError):  # the option exists only on Linux
        return False


def _try_apply(change: NetlinkChange) -> str | None:
    """Apply a change from this process. Return None if it lacks the privilege or doesn't see the interface."""
    try:
        own_index = socket.if_nametoindex(change.interface)
        with socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, socket.NETLINK_ROUTE) as netlink:
            for request in change.requests:
                netlink.send(request.before + _INTEGER.pack(change.target_index or own_index) + request.after)
                if _INTEGER.unpack_from(netlink.recv(4096), _HEADER.size)[0]:
                    return None
        return Path(change.result_file).read_text()
    except OSError:
        return None
