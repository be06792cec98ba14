"""The container that runs the gateway on a remote engine. It uses the host network and outlives the node."""

import asyncio
import hashlib
import json
import platform
import tarfile
import tempfile
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass
from io import BytesIO
from pathlib import Path
from typing import IO, Any

from iarnet.errors import Conflict, ProviderError, SpecMismatch
from iarnet.providers.docker.container_spec import OWNER_LABEL
from iarnet.providers.docker.exec_stream import ExecStream, open_exec_stream
from iarnet.providers.docker.images import ImageFetcher
from iarnet.providers.docker_engine.client import DockerEngineClient, none_if_not_found
from iarnet.providers.docker_engine.raw_requests import send_engine_request

RUNTIME_DIRECTORY = "/run/iarnet"

DEFAULT_BASE_IMAGE = "debian:bookworm-slim"

GATEWAY_LABEL = "iarnet.gateway"
"""The label that identifies a gateway container. Its value is a hash of the image and command."""

_IMAGE_REPOSITORY = "iarnet-gateway"
_BINARY_NAME = "envoy"
_RELAY_SCRIPT = Path(__file__).with_name("relay.pl").read_text()
_LOG_CONFIG = {"Type": "json-file", "Config": {"max-size": "10m", "max-file": "3"}}
_LOG_TAIL_LINES = 10
_STOP_TIMEOUT_S = 5


@dataclass(frozen=True)
class GatewayImage:
    """The base image of a gateway container.

    Attributes:
        image: Image reference.
        has_envoy: Whether the image contains Envoy. If not, this machine's binary is added to it.
        retired: Whether new gateway containers are disabled. A running one keeps serving its existing routes.
    """

    image: str
    has_envoy: bool = False
    retired: bool = False

    def is_supported_by(self, info: dict[str, Any]) -> bool:
        """Return whether the engine, described by `docker info`, can run this image on the real host network."""
        return has_real_host_network(info) and (self.has_envoy or info["Architecture"] == platform.machine())


def has_real_host_network(info: dict[str, Any]) -> bool:
    """Return whether other machines reach the host network of an engine, described by `docker info`.

    They do not for a rootless engine or one in a virtual machine.
    """
    rootless = "name=rootless" in (info.get("SecurityOptions") or ())
    return info.get("OSType") == "linux" and info.get("OperatingSystem") != "Docker Desktop" and not rootless


class GatewayContainer:
    """Manages the gateway container on one engine. Its `RUNTIME_DIRECTORY` is empty at every start."""

    def __init__(
        self, engine: DockerEngineClient, images: ImageFetcher, base: GatewayImage, *, owner: str, name: str
    ) -> None:
        self._engine = engine
        self._images = images
        self._base = base
        self._owner = owner
        self._name = name

    async def ensure_image(self, binary: Path) -> str:
        """Return the gateway image, building it on the engine from the base image and `binary` if necessary.

        Raises:
            ImageUnavailable: The base image can't be pulled.
            ProviderError: The build failed.
        """
        base = self._base.image
        if self._base.has_envoy:
            await self._images.ensure(base, None)
            return base
        return await build_gateway_image(self._engine, self._images, base, binary)

    @property
    def retired(self) -> bool:
        """Whether new gateway containers are disabled."""
        return self._base.retired

    async def is_running(self) -> bool:
        """Return whether the container is running. Raises `SpecMismatch` if it is unmanaged."""
        container = await self._inspect()
        return container is not None and bool(container["State"]["Running"])

    async def ensure(self, image: str, command: Sequence[str], *, replace: bool) -> bool:
        """Start the container, creating it if necessary, and return whether it has this image and command.

        With `replace`, a container with another image or command is recreated.

        Raises:
            SpecMismatch: An unmanaged container has the same name.
        """
        config_hash = hashlib.sha256(json.dumps([image, *command]).encode()).hexdigest()[:16]
        container = await self._inspect()
        up_to_date = container is not None and container["Config"]["Labels"].get(GATEWAY_LABEL) == config_hash
        if container and not up_to_date and replace:
            await self.remove()
            container = None
        if container is None:
            await self._create(image, command, config_hash)
        elif not container["State"]["Running"]:
            await self._engine.call(lambda c: c.start(self._name))
        return container is None or up_to_date

    async def connect(self, where: str) -> ExecStream:
        """Connect to a Unix socket path or to `host:port` from inside the container.

        Raises:
            OSError: The connection was refused.
            NotFound: The container doesn't exist.
            Conflict: The container is not running.
        """
        stream, _ = await self._connect("connect", where)
        return stream

    async def forward(self, where: str) -> "ForwardedStream":
        """Connect like `connect`, for a client that may half-close and a server that may send first."""
        return ForwardedStream(*await self._connect("forward", where))

    async def listen(self, path: str) -> ExecStream:
        """Listen on a Unix socket in the container for one connection, replacing any earlier listener."""
        return await self._start_relay("listen", path)

    async def last_lines(self) -> tuple[str, ...]:
        """Return the last lines of the container's log; none if it doesn't exist."""
        output = await none_if_not_found(self._engine.query(lambda c: c.logs(self._name, tail=_LOG_TAIL_LINES)))
        return tuple((output or b"").decode(errors="replace").splitlines())

    async def remove(self) -> None:
        """Stop and remove the container if it exists. Raises `SpecMismatch` if it is unmanaged."""
        if await self._inspect() is None:
            return
        await none_if_not_found(self._engine.call(lambda c: c.stop(self._name, timeout=_STOP_TIMEOUT_S)))
        await none_if_not_found(self._engine.call(lambda c: c.remove_container(self._name, v=True, force=True)))

    async def _inspect(self) -> dict[str, Any] | None:
        container = await self._engine.inspect_container(self._name)
        if container and (container["Config"]["Labels"] or {}).get(OWNER_LABEL) != self._owner:
            raise SpecMismatch(
                f"Container {self._name} already exists and is not managed by this node.",
                where=self._engine.connection.url,
                hint=f"Rename it, or remove it with `docker rm {self._name}`.",
            )
        return container

    async def _connect(self, mode: str, where: str) -> tuple[ExecStream, bytes]:
        """Return the stream, and the data that has arrived together with the relay's confirmation."""
        stream = await self._start_relay(mode, where)
        try:
            if not (first := await stream.read()):
                raise ConnectionError(stream.stderr_tail.strip() or "refused")
        except BaseException:
            stream.close()
            raise
        return stream, first[1:]

    async def _start_relay(self, mode: str, address: str) -> ExecStream:
        return await open_exec_stream(self._engine, self._name, ["perl", "-e", _RELAY_SCRIPT, mode, address])

    async def _create(self, image: str, command: Sequence[str], config_hash: str) -> None:
        body: dict[str, Any] = {
            "Image": image,
            "Entrypoint": list(command),
            "Cmd": [],
            "User": "0",
            "Labels": {OWNER_LABEL: self._owner, GATEWAY_LABEL: config_hash},
            "HostConfig": {
                "NetworkMode": "host",
                "UsernsMode": "host",
                "RestartPolicy": {"Name": "always"},
                "Init": True,
                "CapDrop": ["ALL"],
                "CapAdd": ["NET_BIND_SERVICE"],
                "SecurityOpt": ["no-new-privileges"],
                "Tmpfs": {RUNTIME_DIRECTORY: "mode=0700"},
                "LogConfig": _LOG_CONFIG,
            },
        }
        with suppress(Conflict):  # an earlier, cancelled call created it
            await self._engine.call(
                lambda c: c.create_container_from_config(body, name=self._name)  # type: ignore[no-untyped-call]
            )
        await self._engine.call(lambda c: c.start(self._name))


class ForwardedStream:
    """A `ByteStream` through the relay in a gateway container. Its frames are described in `relay.pl`."""

    def __init__(self, stream: ExecStream, received: bytes) -> None:
        self._stream = stream
        self._received = received

    async def send(self, data: bytes) -> None:
        """Write, and wait while the other end does not read."""
        if data:
            await self._stream.write(len(data).to_bytes(4) + data)

    async def close_send(self) -> None:
        """Half-close the connection."""
        await self._stream.write(bytes(4))

    async def receive(self) -> bytes | None:
        """Read up to 64 KiB."""
        data, self._received = self._received, b""
        return data or await self._stream.read() or None

    def close(self) -> None:
        """Close the connection without waiting for a server that no longer reads."""
        self._stream.writer.transport.abort()


async def build_gateway_image(engine: DockerEngineClient, images: ImageFetcher, base: str, binary: Path) -> str:
    """Add an Envoy binary to a base image, unless the engine has the result, and return its name.

    Raises:
        ImageUnavailable: The base image can't be pulled.
        ProviderError: The build failed.
    """
    name = await asyncio.to_thread(name_gateway_image, base, binary)
    if await engine.has_image(name):
        return name
    await images.ensure(base, None)
    with tempfile.TemporaryFile() as context:
        await asyncio.to_thread(_write_build_context, context, base, binary)
        context.seek(0)
        options = {
            "params": {"t": name, "rm": 1, "forcerm": 1, "networkmode": "none"},
            "headers": {"Content-Type": "application/x-tar", "Content-Encoding": "gzip"},
        }
        output = await engine.call(lambda c: send_engine_request(c, "POST", "/build", data=context, **options).text)
    if not await engine.has_image(name):
        reason = json.loads(output.splitlines()[-1]).get("error", output) if output else "no response"
        raise ProviderError(f"Building the gateway image failed: {reason}", where=engine.connection.url)
    return name


def name_gateway_image(base: str, binary: Path) -> str:
    """Return the content-based name of the image that `build_gateway_image` builds. It reads the whole binary."""
    with binary.open("rb") as file:
        content = hashlib.file_digest(file, "sha256").hexdigest()
    return f"{_IMAGE_REPOSITORY}:{hashlib.sha256(f'{base} {content}'.encode()).hexdigest()[:16]}"


def _write_build_context(context: IO[bytes], base: str, binary: Path) -> None:
    """Write the build context with fast compression: 107 MB shrink to 41 MB in 1.5 s of CPU time."""
    dockerfile = f"FROM {base}\nCOPY {_BINARY_NAME} /usr/local/bin/\n".encode()
    with tarfile.open(fileobj=context, mode="w:gz", compresslevel=1, format=tarfile.GNU_FORMAT) as archive:
        entry = tarfile.TarInfo("Dockerfile")
        entry.size = len(dockerfile)
        archive.addfile(entry, BytesIO(dockerfile))
        archive.add(binary, _BINARY_NAME, filter=_normalize_entry)


def _normalize_entry(entry: tarfile.TarInfo) -> tarfile.TarInfo:
    """Reset ownership, time and mode, so that the build cache hits regardless of where the binary was installed."""
    entry.uid = entry.gid = 0
    entry.uname = entry.gname = ""
    entry.mtime, entry.mode = 0, 0o755
    return entry
