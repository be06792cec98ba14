"""A scope whose applications have different controllers, as one of them may use it."""

from collections.abc import AsyncGenerator, AsyncIterator, Callable, Collection, Sequence
from contextlib import asynccontextmanager
from typing import TypeVar

from iarnet.errors import IarnetError
from iarnet.models.component import HealthCheck
from iarnet.models.edge import DependencyCondition
from iarnet.models.firewall import EgressPolicy
from iarnet.models.image import find_image_app
from iarnet.models.instance import Instance, InstanceSpec, ListeningSocket, LogLine, LogQuery, ProbeResult
from iarnet.models.project import DEFAULT_PROJECT
from iarnet.models.provider import ProviderEvent, ProviderHealth, UsageSample
from iarnet.models.reconciliation import ManagedObject
from iarnet.models.resources import Capacity
from iarnet.models.retention import StoredImage
from iarnet.models.traffic import AppNetwork
from iarnet.models.written_files import FileQuery, FileScan
from iarnet.providers.base import ByteStream, ContainerProvider, ExecSession, ImageSource
from iarnet.providers.capabilities import (
    require_disk_measurement,
    require_egress_control,
    require_freezing,
    require_image_removal,
    require_network_lookup,
    require_port_forwarding,
    require_task_files,
    require_written_files,
)

T = TypeVar("T")


class ControlledProvider:
    """Implements `ContainerProvider` for the applications for which `find_refusal` returns None.

    Listings of the whole scope omit the others. A call that names one fails, because a previous controller that
    found its instance missing would start another.
    """

    def __init__(self, provider: ContainerProvider, find_refusal: Callable[[str], IarnetError | None]) -> None:
        self.info = provider.info
        self._provider = provider
        self._find_refusal = find_refusal

    async def capacity(self) -> Capacity:
        """Return the scope's share."""
        return await self._provider.capacity()

    async def ensure_image(
        self, image: str, source: ImageSource | None = None, project: str = DEFAULT_PROJECT
    ) -> None:
        """Load or pull an image into the scope."""
        await self._provider.ensure_image(image, source)

    async def list_image_volume_paths(self, image: str) -> list[str] | None:
        """Return the volume paths of one of the scope's images, or None."""
        return await self._provider.list_image_volume_paths(image)

    async def list_own_images(self, references: Collection[str]) -> list[StoredImage]:
        """Describe the named images that the scope has."""
        return await require_image_removal(self._provider).list_own_images(references)

    async def remove_image(self, name: str) -> bool:
        """Remove one of the scope's images, unless an instance uses it."""
        if app := find_image_app(name):
            self._require_app(app)
        return await require_image_removal(self._provider).remove_image(name)

    async def deploy(self, spec: InstanceSpec) -> Instance:
        """Deploy an instance that needs no secrets."""
        self._require_app(spec.app)
        return await self._provider.deploy(spec)

    async def ensure_network(
        self, app: str, address_count: int = 1, network_size: int = 0, project: str = DEFAULT_PROJECT
    ) -> AppNetwork:
        """Return an application's network."""
        return await self._provider.ensure_network(self._require_app(app), address_count, network_size, project)

    async def find_network(self, app: str, project: str = DEFAULT_PROJECT) -> AppNetwork | None:
        """Return an application's network, if it exists."""
        return await require_network_lookup(self._provider).find_network(self._require_app(app), project)

    async def restrict_egress(self, app: str, policy: EgressPolicy | None) -> None:
        """Replace the filter of an application's network."""
        await require_egress_control(self._provider).restrict_egress(self._require_app(app), policy)

    async def remove(self, name: str, epoch: int) -> bool:
        """Remove an instance."""
        return await self._provider.remove(await self._require_instance(name), epoch)

    async def release(self, app: str, epoch: int, volumes: tuple[str, ...] = ()) -> None:
        """Remove an application's network and the given volumes."""
        await self._provider.release(self._require_app(app), epoch, volumes)

    async def list_managed_objects(self, owner: str) -> list[ManagedObject]:
        """List the objects of the caller's applications."""
        return [each for each in await self._provider.list_managed_objects(owner) if self._controls(each.app)]

    async def remove_managed_object(self, resource: ManagedObject, epoch: int) -> None:
        """Remove an object of the caller's applications. The application that the caller names is ignored."""
        objects = await self.list_managed_objects("")
        if any((each.kind, each.id) == (resource.kind, resource.id) for each in objects):
            await self._provider.remove_managed_object(resource, epoch)

    async def measure_volumes(self, owner: str) -> dict[str, int]:
        """Return the sizes of the volumes of the caller's applications."""
        ids = {each.id for each in await self.list_managed_objects(owner)}
        return {id: size for id, size in (await self._provider.measure_volumes(owner)).items() if id in ids}

    async def measure_disk(self, name: str) -> int:
        """Measure what an instance has written."""
        return await require_disk_measurement(self._provider).measure_disk(await self._require_instance(name))

    async def scan_files(self, name: str, query: FileQuery) -> FileScan:
        """Find the data that an instance has written."""
        return await require_written_files(self._provider).scan_files(await self._require_instance(name), query)

    async def export_files(self, name: str, include: tuple[str, ...] = ()) -> AsyncGenerator[bytes, None]:
        """Stream the data that an instance has written."""
        await self._require_instance(name)
        async with _closing(require_written_files(self._provider).export_files(name, include)) as chunks:
            async for chunk in chunks:
                yield chunk

    async def keep_container(self, name: str, epoch: int, id: str) -> None:
        """Keep an instance's stopped container."""
        await require_written_files(self._provider).keep_container(await self._require_instance(name), epoch, id)

    async def export_outputs(self, name: str, offset: int = 0) -> AsyncGenerator[bytes, None]:
        """Stream an instance's outputs."""
        await self._require_instance(name)
        async with _closing(require_task_files(self._provider).export_outputs(name, offset)) as chunks:
            async for chunk in chunks:
                yield chunk

    async def stop(self, name: str) -> bool:
        """Stop an instance."""
        return await self._provider.stop(await self._require_instance(name))

    async def freeze(self, name: str, duration_s: float) -> bool:
        """Freeze or thaw an instance."""
        return await require_freezing(self._provider).freeze(await self._require_instance(name), duration_s)

    async def restart(self, name: str) -> Instance:
        """Restart an instance."""
        return await self._provider.restart(await self._require_instance(name))

    async def inspect(self, name: str) -> Instance | None:
        """Return an instance, or None."""
        if found := await self._provider.inspect(name):
            self._require_app(found.app)
        return found

    async def list_instances(self, owner: str, app: str | None = None) -> list[Instance]:
        """List the instances of one or all of the caller's applications."""
        found = await self._provider.list_instances(owner, app and self._require_app(app))
        return [each for each in found if self._controls(each.app)]

    async def wait_ready(
        self, spec: InstanceSpec, condition: DependencyCondition, started: Instance | None = None
    ) -> Instance:
        """Wait for an instance."""
        await self._require_instance(spec.name)
        return await self._provider.wait_ready(spec, condition, started)

    async def probe(self, name: str, check: HealthCheck) -> ProbeResult:
        """Run a health check against an instance."""
        return await self._provider.probe(await self._require_instance(name), check)

    async def list_listeners(self, name: str) -> tuple[ListeningSocket, ...] | None:
        """Return an instance's listening sockets."""
        return await self._provider.list_listeners(await self._require_instance(name))

    async def execute(
        self, name: str, command: Sequence[str], *, stdin: bool = False, tty: bool = False
    ) -> ExecSession:
        """Start a command in an instance."""
        return await self._provider.execute(await self._require_instance(name), command, stdin=stdin, tty=tty)

    @asynccontextmanager
    async def connect(self, name: str, port: int) -> AsyncIterator[ByteStream]:
        """Connect to a port of an instance."""
        await self._require_instance(name)
        async with require_port_forwarding(self._provider).connect(name, port) as stream:
            yield stream

    async def logs(self, name: str, query: LogQuery) -> AsyncIterator[LogLine]:
        """Stream an instance's log."""
        async with _closing(self._provider.logs(await self._require_instance(name), query)) as lines:
            async for line in lines:
                yield line

    async def usage(self, owner: str) -> list[UsageSample]:
        """Sample the running instances of the caller's applications."""
        names = {each.name for each in await self.list_instances(owner)}
        return [each for each in await self._provider.usage(owner) if each.instance in names]

    async def events(self, owner: str) -> AsyncIterator[ProviderEvent]:
        """Stream the events of the applications that the caller controls at the time."""
        async with _closing(self._provider.events(owner)) as events:
            async for event in events:
                if self._controls(event.instance.app):
                    yield event

    async def is_host_port_free(self, port: int, protocol: str = "tcp", *, published: bool = True) -> bool:
        """Return whether the caller could bind a port."""
        return await self._provider.is_host_port_free(port, protocol, published=published)

    async def check_health(self) -> ProviderHealth:
        """Check the provider."""
        return await self._provider.check_health()

    async def aclose(self) -> None:
        """Do nothing: the connections belong to the owner."""

    def _controls(self, app: str) -> bool:
        return self._find_refusal(app) is None

    def _require_app(self, app: str) -> str:
        if refusal := self._find_refusal(app):
            raise refusal
        return app

    async def _require_instance(self, name: str) -> str:
        """Check an instance by its labels. Its name is ambiguous, as in `shop`/`web-api` and `shop-web`/`api`."""
        await self.inspect(name)
        return name


@asynccontextmanager
async def _closing(items: AsyncIterator[T]) -> AsyncIterator[AsyncIterator[T]]:
    try:
        yield items
    finally:
        if isinstance(items, AsyncGenerator):
            await items.aclose()
