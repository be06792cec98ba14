"""Test harnesses, one per provider type: a provider, plus ways to change its platform without going through it."""

import asyncio
import re
import socket
import uuid
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager
from typing import Any, Protocol, cast

import docker

from iarnet.models.component import EnvVar
from iarnet.models.instance import InstanceSpec, PortBinding
from iarnet.models.provider import ProviderInfo
from iarnet.models.resources import MIB, Resources
from iarnet.models.sharing import ImagePolicy
from iarnet.models.traffic import AppNetwork
from iarnet.providers.base import Provider
from iarnet.providers.docker.container_spec import OWNER_LABEL, container_config
from iarnet.providers.docker.gateway_container import GatewayImage
from iarnet.providers.docker.names import DockerNames
from iarnet.providers.docker.provider import DockerProvider
from iarnet.providers.docker_engine.connection import DockerEngineConnection
from iarnet.providers.memory.provider import MemoryProvider
from iarnet.runtime.ssrf_guard import NO_PRIVATE_HOSTS
from tests.support.providers.core_provider import CoreProvider
from tests.support.providers.docker_engine import (
    IMAGE,
    engine_url,
    exec_output,
    remove_borrowed_images,
    sweep,
    sweeping_client,
)
from tests.support.providers.engine_access import EngineAccess

TIMEOUT_S = 20.0
PORT = 8080

# The test container serves HTTP and runs the shell commands that it reads from a pipe.
SERVER_COMMAND = f"httpd -p {PORT} -h /tmp"
_MAIN_SCRIPT = (
    f'mkdir -p /tmp; mkfifo /tmp/x; {SERVER_COMMAND}; exec 3<>/tmp/x; while read -r line <&3; do eval "$line"; done'
)
SEND_COMMAND = 'until [ -p /tmp/x ]; do sleep 0.01; done; echo "$0" > /tmp/x'


class PlainSecrets:
    """A secret reader for which each value is the reversed secret name."""

    async def get(self, name: str) -> str:
        return name[::-1]

    async def resolve(self, env: EnvVar) -> str | None:
        if env.secret is None:
            return env.value
        return (env.value or "{secret}").replace("{secret}", await self.get(env.secret))


class ProviderHarness(Protocol):
    provider: Provider
    owner: str
    app: str

    def restarted(self) -> Provider:
        """Return the provider as a new process would see it; the same object if it has no external state."""
        ...

    def unreachable(self) -> Provider: ...

    async def create_foreign(self, name: str) -> None: ...

    async def foreign_exists(self, name: str) -> bool: ...

    async def crash_before_start(self, spec: InstanceSpec) -> None: ...

    async def exit_instance(self, name: str, exit_code: int) -> None: ...

    async def write_log(self, name: str, text: str, stream: str = "stdout") -> None: ...

    async def break_readiness(self, name: str) -> None: ...

    async def restore_readiness(self, name: str) -> None: ...

    async def remove_externally(self, name: str) -> None: ...

    async def hold_port(self) -> int: ...

    async def free_port(self) -> int: ...

    async def missing_image(self) -> tuple[str, "SingleImageSource"]:
        """Return an image that the provider lacks, and a source that has it."""
        ...

    async def resolve_host(self, name: str, host: str) -> str | None:
        """Return the address that `host` resolves to inside the instance."""
        ...

    async def has_network(self) -> bool:
        """Return whether the application's network, or one for an additional address, exists."""
        ...

    async def has_volume(self, component: str, volume: str) -> bool: ...


class SingleImageSource:
    """An image source that holds one image."""

    def __init__(self, image: str, chunks: list[bytes]) -> None:
        self._image = image
        self._chunks = chunks

    async def has_image(self, image: str) -> bool:
        return image == self._image

    async def export_image(self, image: str) -> AsyncIterator[bytes]:
        for chunk in self._chunks:
            yield chunk


def instance_spec(harness: ProviderHarness, component: str = "web", **changes: Any) -> InstanceSpec:
    defaults: dict[str, Any] = {
        "name": f"iarnet-{harness.app}-{component}-r1-0",
        "app": harness.app,
        "component": component,
        "kind": "web",
        "owner": harness.owner,
        "revision": 1,
        "replica": 0,
        "epoch": 1,
        "image": getattr(harness, "image", IMAGE),
        "command": ("sh", "-c", _MAIN_SCRIPT),
        "ports": (PortBinding(port=PORT),),
        "resources": Resources(cpu_millis=500, memory_bytes=64 * MIB),
        "aliases": (component,),
    }
    return InstanceSpec(**(defaults | getattr(harness, "spec_defaults", {}) | changes))


async def eventually(
    condition: Callable[[], Awaitable[bool]], description: str, timeout_s: float = TIMEOUT_S
) -> None:
    """Poll until the condition holds; fail with its description on timeout."""
    try:
        async with asyncio.timeout(timeout_s):
            while not await condition():  # noqa: ASYNC110 - there is no event to wait for
                await asyncio.sleep(0.02)
    except TimeoutError:
        raise AssertionError(f"not within {timeout_s:g} s: {description}") from None


class MemoryHarness:
    def __init__(self, owner: str, app: str) -> None:
        self.owner = owner
        self.app = app
        self._foreign: set[str] = set()
        self._broken: set[tuple[str, str]] = set()
        self.memory = self._create_provider()
        self.provider: Provider = self.memory

    def restarted(self) -> Provider:
        return self.provider

    def unreachable(self) -> Provider:
        provider = MemoryProvider()
        provider.disconnect()
        return provider

    async def create_foreign(self, name: str) -> None:
        self._foreign.add(name)
        self.memory = self._create_provider()
        self.provider = self.memory

    async def foreign_exists(self, name: str) -> bool:
        return name in self._foreign

    async def crash_before_start(self, spec: InstanceSpec) -> None:
        self._broken.add(("start", spec.name))
        try:
            await self.provider.deploy(spec)
        except ConnectionAbortedError:
            self._broken.clear()

    async def exit_instance(self, name: str, exit_code: int) -> None:
        self.memory.exit_instance(name, exit_code)

    async def write_log(self, name: str, text: str, stream: str = "stdout") -> None:
        self.memory.write_log(name, text, "stdout" if stream == "stdout" else "stderr")

    async def break_readiness(self, name: str) -> None:
        self.memory.break_readiness(name)

    async def restore_readiness(self, name: str) -> None:
        self.memory.restore_readiness(name)

    async def remove_externally(self, name: str) -> None:
        self.memory.remove_externally(name)

    async def hold_port(self) -> int:
        self.memory.hold_port(20_001)
        return 20_001

    async def free_port(self) -> int:
        return 20_002

    async def missing_image(self) -> tuple[str, SingleImageSource]:
        return "remote:1", SingleImageSource("remote:1", [b"layers"])

    async def resolve_host(self, name: str, host: str) -> str | None:
        return self.memory.resolve_host(name, host)

    async def has_network(self) -> bool:
        return self.app in self.memory.networks

    async def has_volume(self, component: str, volume: str) -> bool:
        return f"{self.app}/{component}/{volume}" in self.memory.volumes

    def _create_provider(self) -> MemoryProvider:
        network = AppNetwork(addresses=("gateway",), subnet="memory")
        return MemoryProvider(
            owner=self.owner, images=[IMAGE], foreign=self._foreign, network=network, faults=self._fault
        )

    def _fault(self, operation: str, name: str) -> None:
        if (operation, name) in self._broken:
            raise ConnectionAbortedError(operation)


class CoreHarness(MemoryHarness):
    """The harness for a provider without any optional protocol."""

    def __init__(self, owner: str, app: str) -> None:
        super().__init__(owner, app)
        self.provider = _restrict_to_core(self.memory)

    def unreachable(self) -> Provider:
        self.memory.disconnect()
        return self.provider

    async def create_foreign(self, name: str) -> None:
        await super().create_foreign(name)
        self.provider = _restrict_to_core(self.memory)


def _restrict_to_core(provider: MemoryProvider) -> Provider:
    return cast(Provider, CoreProvider(provider))


class DockerHarness:
    """The harness for Docker. The provider connects through `access`; `client` is a separate connection."""

    def __init__(
        self,
        url: str,
        client: docker.APIClient,
        owner: str,
        app: str,
        access: EngineAccess | None = None,
        shared_images: tuple[str, ...] | None = None,
    ) -> None:
        self.image_policy = None if shared_images is None else ImagePolicy(1 << 30, shared_images)
        self.allowlist = NO_PRIVATE_HOSTS
        self.url = url
        self._access = access or EngineAccess(
            lambda: DockerEngineConnection(url), lambda: DockerEngineConnection("unix:///nonexistent/docker.sock")
        )
        self.client = client
        self.owner = owner
        self.names = DockerNames(owner)
        self.app = app
        self.providers: list[DockerProvider] = []
        self.provider: Provider = self.restarted()
        self._sockets: list[socket.socket] = []
        self.image_tags: list[str] = []

    def restarted(self) -> DockerProvider:
        connection = self._access.connect()
        # A remote engine needs a base image for its gateway container.
        return self.connected(connection, None if connection.local else GatewayImage("debian:bookworm-slim"))

    def connected(
        self, connection: DockerEngineConnection, gateway_image: GatewayImage | None = None
    ) -> DockerProvider:
        info = ProviderInfo(id="docker-under-test", name="Docker", type="docker")
        provider = DockerProvider(
            info,
            connection,
            owner=self.owner,
            secrets=PlainSecrets(),
            gateway=True,
            gateway_image=gateway_image,
            image_policy=self.image_policy,
            allowlist=self.allowlist,
        )
        self.providers.append(provider)
        return provider

    def unreachable(self) -> Provider:
        return self.connected(self._access.connect_unreachable())

    async def create_foreign(self, name: str) -> None:
        created = await self._call(
            self.client.create_container,
            IMAGE,
            ["sleep", "60"],
            name=self.names.container(name),
            labels=self._sweep_labels(),
        )
        await self._call(self.client.start, created["Id"])

    async def foreign_exists(self, name: str) -> bool:
        return bool((await self._call(self.client.inspect_container, self.names.container(name)))["State"]["Running"])

    async def crash_before_start(self, spec: InstanceSpec) -> None:
        network = self.names.network(spec.app)
        await self._call(self.client.create_network, network, "bridge", labels={OWNER_LABEL: self.owner})
        body = container_config(
            spec, {}, names=self.names, addresses={}, publish_address="0.0.0.0", mounts=(), volume_names={}
        )
        await self._call(self.client.create_container_from_config, body, name=self.names.container(spec.name))

    async def exit_instance(self, name: str, exit_code: int) -> None:
        await self.run_in_main_process(name, f"exit {exit_code}")
        await eventually(lambda: self._has_exited(name), f"{name} ends")

    async def write_log(self, name: str, text: str, stream: str = "stdout") -> None:
        await self.run_in_main_process(name, f"echo '{text}'" + (" >&2" if stream == "stderr" else ""))

    async def break_readiness(self, name: str) -> None:
        await self.run_in_main_process(name, "killall httpd")

    async def restore_readiness(self, name: str) -> None:
        await self.run_in_main_process(name, SERVER_COMMAND)

    async def remove_externally(self, name: str) -> None:
        await self._call(self.client.remove_container, self.names.container(name), force=True)

    async def hold_port(self) -> int:
        listener = socket.socket()
        listener.bind(("0.0.0.0", 0))
        listener.listen()
        self._sockets.append(listener)
        return int(listener.getsockname()[1])

    async def free_port(self) -> int:
        with socket.socket() as probe:
            probe.bind(("0.0.0.0", 0))
            return int(probe.getsockname()[1])

    async def missing_image(self) -> tuple[str, SingleImageSource]:
        image = f"iarnet-test/{self.app}:1"
        self.image_tags.append(image)
        await self._call(self.client.tag, IMAGE, f"iarnet-test/{self.app}", "1")
        chunks = await asyncio.to_thread(lambda: list(self.client.get_image(image)))
        await self._call(self.client.remove_image, image)
        return image, SingleImageSource(image, chunks)

    async def resolve_host(self, name: str, host: str) -> str | None:
        """Read the address from telnet's error message for a closed port."""
        output = await self._call(exec_output, self.client, self.names.container(name), "telnet", host, "1")
        result = re.search(r"can't connect to remote host \((\S+)\)", output)
        return result and result[1]

    async def has_network(self) -> bool:
        return bool(await self._call(self.client.networks, names=[self.names.network(self.app)]))

    async def has_volume(self, component: str, volume: str) -> bool:
        name = self.names.volume(self.app, component, volume)
        result = await self._call(self.client.volumes, filters={"name": name})
        return any(v["Name"] == name for v in result["Volumes"] or ())

    async def aclose(self) -> None:
        for provider in self.providers:
            await provider.aclose()
        for listener in self._sockets:
            listener.close()
        await self._call(sweep, self.client, self.owner)
        if self.image_policy:
            await self._call(remove_borrowed_images, self.client, self.owner)
        for tag in self.image_tags:
            if await self._call(self.client.images, tag):
                await self._call(self.client.remove_image, tag)

    async def run_in_main_process(self, name: str, command: str) -> None:
        """Run a shell command in the instance's main process."""
        run = await self._call(
            self.client.exec_create, self.names.container(name), ["sh", "-c", SEND_COMMAND, command]
        )
        await self._call(self.client.exec_start, run["Id"])

    async def _has_exited(self, name: str) -> bool:
        return not (await self._call(self.client.inspect_container, self.names.container(name)))["State"]["Running"]

    def _sweep_labels(self) -> dict[str, str]:
        """Return labels that don't make an instance, but let the final sweep find the container."""
        return {OWNER_LABEL: self.owner}

    async def _call(self, function: Callable[..., Any], *args: Any, **kwargs: Any) -> Any:
        return await asyncio.to_thread(function, *args, **kwargs)


@asynccontextmanager
async def docker_harness(
    access: EngineAccess | None = None, shared_images: tuple[str, ...] | None = None
) -> AsyncIterator[DockerHarness]:
    """Yield a harness with a unique owner and application, and remove their resources afterwards."""
    run, url = uuid.uuid4().hex[:8], engine_url()
    with sweeping_client(url, f"test-{run}") as client:
        harness = DockerHarness(url, client, f"test-{run}", f"t{run}", access, shared_images)
        yield harness
        await harness.aclose()
