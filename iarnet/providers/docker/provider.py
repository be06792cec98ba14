"""The provider for a local or remote Docker engine."""

import asyncio
import time
from collections.abc import AsyncGenerator, AsyncIterator, Callable, Collection, Sequence
from contextlib import aclosing, asynccontextmanager, nullcontext, suppress
from pathlib import Path
from typing import IO, Any
from weakref import WeakValueDictionary

from iarnet.errors import (
    Conflict,
    IarnetError,
    InstanceFailed,
    NotFound,
    PortTaken,
    ProviderError,
    ProviderRefused,
    ProviderUnavailable,
    SpecMismatch,
    StaleEpoch,
)
from iarnet.models.component import HealthCheck
from iarnet.models.edge import DependencyCondition
from iarnet.models.egress import DEFAULT_EGRESS, EgressSettings
from iarnet.models.firewall import EgressPolicy
from iarnet.models.image import can_execute
from iarnet.models.image_pin import ImagePin
from iarnet.models.instance import Instance, InstanceSpec, ListeningSocket, LogLine, LogQuery, ProbeResult
from iarnet.models.project import DEFAULT_PROJECT
from iarnet.models.provider import ProviderEvent, ProviderHealth, ProviderInfo, UsageSample
from iarnet.models.reconciliation import ManagedObject
from iarnet.models.resources import Capacity
from iarnet.models.retention import StoredImage
from iarnet.models.sharing import ImagePolicy
from iarnet.models.traffic import AppNetwork
from iarnet.models.volume_helper import is_volume_helper
from iarnet.models.workload import TASK_INSTANCE_PREFIX, is_task_app
from iarnet.models.written_files import FileQuery, FileScan, build_kept_name, is_kept_name
from iarnet.providers.base import ByteStream, ImageSource, SecretReader
from iarnet.providers.container_inputs import rewrite_fixed_addresses
from iarnet.providers.devices.inventory import DeviceInventory
from iarnet.providers.docker import disk_usage, events, exec, logs, task_files
from iarnet.providers.docker.addresses import AddressAllocator, EndpointLookup, list_no_endpoints
from iarnet.providers.docker.bandwidth import BandwidthLimiter
from iarnet.providers.docker.borrowed_images import BorrowedImages
from iarnet.providers.docker.container_files import ContainerFileCopier
from iarnet.providers.docker.container_spec import (
    APP_LABEL,
    IMAGE_LABEL,
    NAME_LABEL,
    OWNER_LABEL,
    SPEC_LABEL,
    clamp_image_health_check,
    container_config,
    has_implicit_volumes,
    instance_from_container,
    list_image_volume_paths,
)
from iarnet.providers.docker.devices import EngineDevices
from iarnet.providers.docker.egress_filter import apply_egress_filter
from iarnet.providers.docker.engine_info import check_engine_health, parse_architecture
from iarnet.providers.docker.fencing import EpochFence
from iarnet.providers.docker.freezer import ContainerFreezer
from iarnet.providers.docker.gateway_container import (
    DEFAULT_BASE_IMAGE,
    GatewayContainer,
    GatewayImage,
    build_gateway_image,
)
from iarnet.providers.docker.host_directories import HostDirectories
from iarnet.providers.docker.image_removal import ImageRemover
from iarnet.providers.docker.images import ImageFetcher
from iarnet.providers.docker.inventory import ResourceInventory, container_names, is_instance_container
from iarnet.providers.docker.local_routes import LocalRoutes
from iarnet.providers.docker.metadata_filter import MetadataFilters
from iarnet.providers.docker.names import DockerNames
from iarnet.providers.docker.netlink import NetlinkClient
from iarnet.providers.docker.network import DockerNetworks
from iarnet.providers.docker.overlay import GangOverlays
from iarnet.providers.docker.pinned_images import PinnedImages
from iarnet.providers.docker.port_forwarding import connect_container
from iarnet.providers.docker.ports import HostPortChecker
from iarnet.providers.docker.probe import ContainerProber
from iarnet.providers.docker.stop import ContainerStopper
from iarnet.providers.docker.storage import EngineStorage
from iarnet.providers.docker.usage_sampler import UsageSampler
from iarnet.providers.docker.volumes import DockerVolumes
from iarnet.providers.docker.written_files import LayerExport, WrittenPaths, scan_container
from iarnet.providers.docker_engine.client import DockerEngineClient, none_if_not_found
from iarnet.providers.docker_engine.connection import DockerEngineConnection
from iarnet.providers.docker_engine.errors import is_container_start_failure, parse_conflicting_port
from iarnet.providers.docker_engine.image_ownership import find_image_access_problem
from iarnet.providers.docker_engine.registries import CredentialLookup, find_no_credential
from iarnet.providers.file_transfer import skip_prefix
from iarnet.providers.readiness import poll_until_ready
from iarnet.providers.staged_inputs import StagedInputs
from iarnet.providers.storage import add_storage_usage
from iarnet.runtime import fault_injection
from iarnet.runtime.ssrf_guard import NO_PRIVATE_HOSTS, HostAllowlist
from iarnet.runtime.tracing import trace_methods
from iarnet.secrets.base import resolve_secret_references

_THREADS_PER_START = 4
_SLOW_THREADS = 32
_REMOVAL_TIMEOUT_S = 60
_SCAN_TIMEOUT_S = 60.0
_RACE_TIMEOUT_S = 10.0
_RACE_POLL_S = 0.05
_UNSTARTABLE_STATES = ("removing", "dead")


@trace_methods(
    "docker", "ensure_image", "deploy", "_create", "_start", "ensure_network", "remove", "release", "restart"
)
class DockerProvider:
    """Runs instances as containers on one Docker engine.

    Every object that it creates has the label `iarnet.owner={owner}`; objects without it are never modified.
    Operations on one name are serialized in this process, which is sufficient because an engine has a single owning
    node.

    Args:
        info: The provider's description; `check_health` updates it.
        connection: Connection to the engine.
        owner: The installation whose instances this provider runs.
        secrets: Resolves the secrets in environment variables, commands and files.
        network_pool: CIDR range for application subnets.
        publish_address: Host address on which ports are published.
        concurrency: Maximum number of concurrent container starts. More than 4 made a local engine slower.
        gateway: Whether a gateway runs on this machine.
        gateway_image: Base image of a gateway container on the engine; None disables it.
        allowlist: The private registries from which applications' images may be pulled.
        credentials: Finds the stored credentials of registries. A borrower's partition has none.
        route_image: Image with Perl that changes network interfaces and measures storage where this process can't.
        egress: The metadata addresses that instances may reach.
        image_policy: Set if `owner` is a borrower, whose images are kept apart (see `BorrowedImages`).
        devices: The devices of the engine's machine, if any are known.
        directories: The directories of this machine that tasks may mount, if the engine runs on it.
        list_endpoints: Returns the addresses that the gateway sends traffic to, which no new container gets.
        clock: Returns the Unix time in seconds.
    """

    def __init__(
        self,
        info: ProviderInfo,
        connection: DockerEngineConnection,
        *,
        owner: str,
        secrets: SecretReader,
        network_pool: str = "10.210.0.0/16",
        publish_address: str = "0.0.0.0",
        concurrency: int = 4,
        gateway: bool = False,
        gateway_image: GatewayImage | None = None,
        allowlist: HostAllowlist = NO_PRIVATE_HOSTS,
        credentials: CredentialLookup = find_no_credential,
        route_image: str = DEFAULT_BASE_IMAGE,
        egress: EgressSettings = DEFAULT_EGRESS,
        image_policy: ImagePolicy | None = None,
        devices: DeviceInventory | None = None,
        directories: HostDirectories | None = None,
        list_endpoints: EndpointLookup = list_no_endpoints,
        clock: Callable[[], float] = time.time,
    ) -> None:
        self.info = info
        self.connection = connection
        self._owner = owner
        self._names = DockerNames(owner)
        self._secrets = secrets
        self._publish_address = publish_address
        self._gateway = gateway
        self._gateway_image = gateway_image
        self._allowlist = allowlist
        self._clock = clock
        self._network_pool = network_pool
        self._route_image = route_image
        self._engine = DockerEngineClient(connection, threads=concurrency * _THREADS_PER_START)
        # A separate thread pool for long waits (stops, pulls, stats), so that they don't delay other calls.
        self._slow_engine = DockerEngineClient(connection, threads=_SLOW_THREADS)
        self._start_slots = asyncio.Semaphore(concurrency)
        self._locks: WeakValueDictionary[str, asyncio.Lock] = WeakValueDictionary()
        self._fence = EpochFence(self._engine, owner, info.id)
        self._volumes = DockerVolumes(self._engine, self._slow_engine, self._names)
        self._files = ContainerFileCopier(self._engine, secrets)
        self._staged = StagedInputs(info.id)
        self._inventory = ResourceInventory(self._engine, info.id)
        self._ports = HostPortChecker(self._engine, publish_address)
        self._images = ImageFetcher(self._slow_engine, credentials=credentials)
        self._pinned = PinnedImages(self._slow_engine, self._images, allowlist)
        self._remover = ImageRemover(self._slow_engine, owner)
        self.borrowed_images = (
            BorrowedImages(self._slow_engine, owner, image_policy, allowlist) if image_policy else None
        )
        self._netlink = NetlinkClient(self._engine, self._images, owner, route_image)
        self._routes = LocalRoutes(self._engine, self._netlink, self._names)
        self._egress = egress
        self._metadata_filters = MetadataFilters(self._engine, self._netlink, egress)
        self._bandwidth = BandwidthLimiter(self._engine, self._netlink, self._names)
        self._overlays = GangOverlays(self._engine, self._netlink, self._bandwidth, self._names)
        self._networks = DockerNetworks(self._engine, self._names, network_pool, self._routes)
        self._list_endpoints = list_endpoints
        self._addresses = AddressAllocator(self._engine, self._names, info.id, list_endpoints)
        self._freezer = ContainerFreezer(self._engine, owner)
        self._stopper = ContainerStopper(self._slow_engine, clock)
        self.gateway_container = self._new_gateway_container()
        """The engine's gateway container, which may not exist yet; None if it is disabled."""
        self._prober = ContainerProber(self._engine, secrets, self.gateway_container)
        self._sampler = UsageSampler(self._slow_engine)
        self._storage = EngineStorage(self._slow_engine, route_image)
        self._storage_sizes: dict[str, dict[str, int]] = {}
        self._directories = directories or HostDirectories()
        self._devices = EngineDevices(self._engine, devices, info.id)

    async def capacity(self) -> Capacity:
        """Measure the engine's host, or the sum of all containers for a remote engine."""
        return await self._devices.add_to_capacity(await self._sampler.capacity())

    async def ensure_image(
        self, image: str, source: ImageSource | None = None, project: str = DEFAULT_PROJECT
    ) -> None:
        """Transfer the image from `source` layer by layer or pull it, unless the engine has it."""
        if self.borrowed_images:
            await self.borrowed_images.ensure(image, source)
        else:
            await self._images.ensure(image, source, self._allowlist, self.info.architecture, project=project)

    async def ensure_pinned_image(self, image: str, pin: ImagePin, source: ImageSource | None, project: str) -> None:
        """Transfer the image by its ID or pull it by its digest, unless the engine has it."""
        await self._pinned.ensure(image, pin, source, self.info.architecture, project)

    async def list_pinned_volume_paths(self, image: str, pin: ImagePin) -> list[str] | None:
        """Return the `VOLUME` paths of a pinned image, or None if the engine does not have it."""
        found = await self._pinned.inspect(image, pin)
        return list_image_volume_paths(found) if found else None

    async def list_own_images(self, references: Collection[str]) -> list[StoredImage]:
        """List the images that retention may remove. A borrower sees only its own tags."""
        return await (self.borrowed_images or self._remover).list_own_images(references)

    async def remove_image(self, name: str) -> bool:
        """Remove a name of an image that no container uses."""
        return await (self.borrowed_images or self._remover).remove_image(name)

    async def prune_build_cache(self, max_bytes: int | None, *, dry_run: bool) -> int:
        """Prune the engine's build cache, and return the freed bytes."""
        return await self._remover.prune_build_cache(max_bytes, dry_run=dry_run)

    async def deploy(self, spec: InstanceSpec) -> Instance:
        """Adopt the instance's container, or create and start it with its network and volumes."""
        self._validate_spec(spec)
        async with self._lock(spec.name):
            await self._fence.admit(spec.app, spec.epoch)
            adopted = await self._adopt(spec)
            if adopted and any(volume.seed for volume in spec.volumes):
                # A failed successor may have delivered its own files.
                _, notes = await self._volumes.ensure(spec, await self._require_image(spec) or {})
                return adopted.model_copy(update={"notes": notes})
            return adopted or await self._create(spec)

    async def ensure_network(
        self, app: str, address_count: int = 1, network_size: int = 0, project: str = DEFAULT_PROJECT
    ) -> AppNetwork:
        """Return the application's bridge network, or that of a project's tasks, creating it if necessary."""
        network, _ = await self._ensure_network(app, address_count, network_size, project)
        return network

    async def _ensure_network(
        self, app: str, address_count: int, size: int, project: str
    ) -> tuple[AppNetwork, Sequence[str]]:
        async with self._lock(f"network of {app}"):
            ensured = await self._networks.ensure(app, address_count, size, project)
            fault_injection.crash_if_fault_armed("network.created")
            return ensured

    async def find_network(self, app: str, project: str = DEFAULT_PROJECT) -> AppNetwork | None:
        """Return the application's bridge network, if it exists."""
        return await self._networks.find(app, project)

    async def restrict_egress(self, app: str, policy: EgressPolicy | None) -> None:
        """Replace the packet filter on the application's bridge."""
        async with self._lock(f"network of {app}"):
            if network := await self._networks.find(app):
                await apply_egress_filter(self._netlink, self._names.route_container(app), network, policy)

    async def remove(self, name: str, epoch: int) -> bool:
        """Stop and remove the container, keeping volumes that may hold data. Return whether it was killed."""
        async with self._lock(name):
            self._staged.discard(name)
            found = await self._inspect_container(name)
            if found is None:
                if name.startswith(TASK_INSTANCE_PREFIX):  # someone else may have removed only the member of a gang
                    await self._overlays.remove(name)
                return False
            app = self._require_managed_labels(name, found)[APP_LABEL]
            if not is_kept_name(name):
                await self._fence.admit(app, epoch)
            killed = found["State"]["Status"] != "exited" and await self._stopper.stop(found)
            fault_injection.crash_if_fault_armed("container.stopped")
            await self._remove_container(found["Id"], found)
            return killed

    async def list_managed_objects(self, owner: str) -> list[ManagedObject]:
        """List the containers, networks and volumes that have the owner's label."""
        return await self._inventory.list_resources(owner)

    async def remove_managed_object(self, resource: ManagedObject, epoch: int) -> None:
        """Remove one container, network or volume by ID, after checking its owner label again."""
        # Take the lock that creation takes, so that the epoch check rejects one of two competing changes.
        async with self._lock(resource.name if resource.kind == "instance" else f"network of {resource.app}"):
            if resource.app:
                await self._fence.admit(resource.app, epoch)
            if resource.kind == "network":
                await self._inventory.remove_network(resource.id, self._owner)
                self._fence.reset(resource.app, epoch)
            elif resource.kind == "volume":
                await self._inventory.remove_volume(resource.id, self._owner)
            elif found := await self._inventory.inspect_container(resource.id, self._owner):
                await self._stopper.stop(found)
                await self._remove_container(resource.id)

    async def release(self, app: str, epoch: int, volumes: tuple[str, ...] = ()) -> None:
        """Remove the application's network and the given volumes, and drop its epoch."""
        await self._fence.admit(app, epoch)
        async with self._lock(f"network of {app}"):
            await self._networks.remove(app)
            self._metadata_filters.forget(self._names.network(app))
        fault_injection.crash_if_fault_armed("network.removed")
        for volume in volumes:
            await self._volumes.remove(app, volume)
            fault_injection.crash_if_fault_armed("volume.removed")
        if self.borrowed_images:
            await self.borrowed_images.remove_built(app)
        self._fence.reset(app, epoch)

    async def list_image_volume_paths(self, image: str) -> list[str] | None:
        """Return the image's `VOLUME` paths, or None if the engine does not have the image."""
        found = await (self.borrowed_images or self._engine).inspect_image(image)
        return list_image_volume_paths(found) if found else None

    async def measure_volumes(self, owner: str) -> dict[str, int]:
        """Return the volume sizes that `docker system df` reports. The engine measures all objects for this."""
        usage = await self._slow_engine.query(lambda c: c.df())
        owned = (each for each in usage["Volumes"] or () if (each["Labels"] or {}).get(OWNER_LABEL) == owner)
        return {each["Name"]: each["UsageData"]["Size"] for each in owned if each["UsageData"]["Size"] >= 0}

    async def measure_disk(self, name: str) -> int:
        """Return the size of the container's writable layer and volumes."""
        found = await self._require_container(name)
        return await self._slow_engine.query(lambda c: disk_usage.measure_container(c, found))

    async def is_disk_local(self) -> bool:
        """Return whether this process sees the engine's data directory."""
        return await self._storage.is_local()

    async def read_free_bytes(self) -> int:
        """Return the free space in the engine's data directory."""
        return await self._storage.read_free_bytes()

    async def measure_storage(self, names: Collection[str]) -> dict[str, dict[str, int]]:
        """Measure the writable layers, logs and writable volumes of containers."""
        found = {name: await self._inspect_container(name) for name in names}
        own = {name: each for name, each in found.items() if each and self._is_managed(each)}
        self._storage_sizes = await self._storage.measure(own)
        return self._storage_sizes

    async def kill(self, name: str) -> None:
        """Kill the container without its lock, which a stop holds for the whole grace period."""
        id = (await self._require_container(name))["Id"]
        with suppress(Conflict):  # it has exited
            await self._engine.call(lambda c: c.kill(id))

    async def stage_files(self, spec: InstanceSpec, inputs: IO[bytes]) -> None:
        """Keep the archive for `deploy`, which copies it into the container before it starts."""
        self._staged.add(spec.name, inputs)

    async def export_outputs(self, name: str, offset: int = 0) -> AsyncGenerator[bytes, None]:
        """Stream the container's outputs, as `docker cp` does."""
        found, is_local = await self._require_container(name), self.connection.local
        archive = self._slow_engine.stream(
            lambda c: task_files.open_outputs(c, found, is_local=is_local), max_buffered=4
        )
        async with aclosing(skip_prefix(archive, offset)) as tar:
            async for chunk in tar:
                yield chunk

    async def scan_files(self, name: str, query: FileQuery) -> FileScan:
        """Find the data in the container's writable layer."""
        if query.stop_epoch is None:
            found, was_killed = await self._require_container(name), False
        else:
            async with self._lock(name):
                found, was_killed = await self._stop_fenced(name, query.stop_epoch)
        try:
            scan = (await asyncio.wait_for(self._scan(found["Id"], query), _SCAN_TIMEOUT_S)).scan
        except ProviderUnavailable:
            raise
        except (ProviderError, TimeoutError) as error:
            reason = error.message[:400] if isinstance(error, ProviderError) else "timed out"
            scan = FileScan(problem=f"Listing them failed ({reason})")
        return scan.model_copy(update={"was_killed": was_killed})

    async def export_files(self, name: str, include: tuple[str, ...] = ()) -> AsyncGenerator[bytes, None]:
        """Stream the data in the container's writable layer."""
        id = (await self._require_container(name))["Id"]
        written = await self._scan(id, FileQuery(include=include))
        async with aclosing(self._slow_engine.stream(lambda c: LayerExport(c, id, written), max_buffered=8)) as tar:
            async for chunk in tar:
                yield chunk

    async def keep_container(self, name: str, epoch: int, id: str) -> None:
        """Stop and rename the container."""
        async with self._lock(name):
            if await self._inspect_container(kept := build_kept_name(id)) is None:
                found, _ = await self._stop_fenced(name, epoch)
                await self._bandwidth.forget(found)
                await self._overlays.forget(found)
                await self._engine.call(lambda c: c.rename(found["Id"], self._names.container(kept)))

    async def _stop_fenced(self, name: str, epoch: int) -> tuple[dict[str, Any], bool]:
        found = await self._require_container(name)
        await self._fence.admit(found["Config"]["Labels"][APP_LABEL], epoch)
        return found, await self._stopper.stop(found)

    async def _scan(self, id: str, query: FileQuery) -> WrittenPaths:
        return await self._slow_engine.query(lambda c: scan_container(c, id, query, is_local=self.connection.local))

    async def stop(self, name: str) -> bool:
        """Stop the instance's container, and return whether it had to be killed."""
        async with self._lock(name):
            return await self._stopper.stop(await self._require_container(name))

    async def restart(self, name: str) -> Instance:
        """Stop the instance's container and start it again."""
        self._require_startable(name)
        async with self._lock(name):
            found = await self._require_container(name)
            await self._stopper.stop(found)
            await self._restore_addresses(found)
            await self._block_metadata(found["Config"]["Labels"][APP_LABEL], found["HostConfig"]["NetworkMode"])
            async with self._start_slots:
                await self._engine.call(lambda c: c.start(found["Id"]))
            return await self._limit_bandwidth(await self._require_container(name))

    async def inspect(self, name: str) -> Instance | None:
        """Return the state of the instance's container, or None if it is missing or unmanaged."""
        found = await self._inspect_container(name)
        if not (found and self._is_managed(found)):
            return None
        instance = await self._overlays.observe(found, instance_from_container(found, self.info.id))
        return await self._devices.add_problem(instance)

    async def list_instances(self, owner: str, app: str | None = None) -> list[Instance]:
        """List the owner's instance containers, except misnamed ones."""
        labels = [NAME_LABEL, f"{OWNER_LABEL}={owner}"] + ([f"{APP_LABEL}={app}"] if app else [])
        listed = await self._engine.query(lambda c: c.containers(all=True, filters={"label": labels}))
        named_correctly = [
            each
            for each in listed
            if is_instance_container(each["Labels"], container_names(each), DockerNames(owner))
        ]
        found = await asyncio.gather(*(self._engine.inspect_container(each["Id"]) for each in named_correctly))
        return [instance_from_container(each, self.info.id) for each in found if each is not None]

    async def wait_ready(
        self, spec: InstanceSpec, condition: DependencyCondition, started: Instance | None = None
    ) -> Instance:
        """Poll the container until it meets the condition."""
        return await poll_until_ready(self, spec, condition, started, lambda: self._with_image_command(spec))

    async def _with_image_command(self, spec: InstanceSpec) -> InstanceSpec:
        """Fill in what the image sets. The spec's own values are kept, because the container's may hold secrets."""
        try:
            config = (await self._require_container(spec.name))["Config"]
        except NotFound:
            return spec
        defaults = {"entrypoint": config.get("Entrypoint"), "command": config.get("Cmd")}
        return spec.model_copy(update={k: tuple(v or ()) for k, v in defaults.items() if getattr(spec, k) is None})

    async def probe(self, name: str, check: HealthCheck) -> ProbeResult:
        """Run a health check once, by the most direct path to the container."""
        found = await self._require_container(name)
        if not self._freezer.is_frozen(found["Id"]):
            result = await self._prober.probe(instance_from_container(found, self.info.id), check)
            if result.ready or not self._freezer.is_frozen(found["Id"]):
                return result
        return ProbeResult(ready=False, frozen=True, detail="frozen for a backup")

    async def freeze(self, name: str, duration_s: float) -> bool:
        """Pause the instance's container for a duration, or unpause it."""
        return await self._freezer.freeze((await self._require_container(name))["Id"], duration_s)

    async def list_listeners(self, name: str) -> tuple[ListeningSocket, ...] | None:
        """Return the container's listening TCP sockets from its `/proc/net` tables, or None."""
        found = await self._require_container(name)
        return await self._prober.list_listeners(instance_from_container(found, self.info.id), found["State"]["Pid"])

    async def execute(
        self, name: str, command: Sequence[str], *, stdin: bool = False, tty: bool = False
    ) -> exec.DockerExecSession:
        """Start a command in the instance's container, as `docker exec` does."""
        id = (await self._require_container(name))["Id"]
        return await exec.open_exec_session(self._engine, id, command, stdin=stdin, tty=tty)

    @asynccontextmanager
    async def connect(self, name: str, port: int) -> AsyncIterator[ByteStream]:
        """Connect to a port of the container's own address."""
        instance = instance_from_container(await self._require_container(name), self.info.id)
        async with connect_container(self.connection, self.gateway_container, instance, port) as stream:
            yield stream

    async def logs(self, name: str, query: LogQuery) -> AsyncIterator[LogLine]:
        """Stream the container's log, as `docker logs` does."""
        found = await self._require_container(name)
        tty = bool(found["Config"].get("Tty"))
        async with aclosing(logs.stream_logs(self._engine, found["Id"], name, query, tty=tty)) as lines:
            async for line in lines:
                yield line

    async def usage(self, owner: str) -> list[UsageSample]:
        """Sample the CPU, memory and network usage of the owner's running containers."""
        return add_storage_usage(await self._sampler.usage(owner), self._storage_sizes)

    async def events(self, owner: str) -> AsyncIterator[ProviderEvent]:
        """Stream the engine's container events for the owner's instances."""
        # A restart of the engine's host ends the stream, so routes are known to exist only while it is open.
        self._routes.forget()
        limiter = asyncio.create_task(self._bandwidth.run())
        stream = events.stream_events(self._engine, self.info.id, owner, on_start=self._bandwidth.notify_started)
        try:
            async with aclosing(stream):
                async for event in stream:
                    yield event
        finally:
            limiter.cancel()
            self._routes.forget()

    async def is_host_port_free(self, port: int, protocol: str = "tcp", *, published: bool = True) -> bool:
        """Return whether the port is free. On a remote engine some conflicts are not detected."""
        return await (self._ports.is_free if published else self._ports.is_free_privately)(port, protocol)

    async def check_health(self) -> ProviderHealth:
        """Ping the engine, and update `info` with its architecture and capabilities."""
        health, detected = await check_engine_health(
            self._engine, gateway=self._gateway, gateway_image=self._gateway_image
        )
        if detected:
            with suppress(IarnetError):  # the next check tries again
                await self._freezer.thaw_abandoned()
            offers = {"host_directories": self._directories.offered}
            capabilities = detected["capabilities"].model_copy(update=offers)
            detected["capabilities"] = self._devices.adjust_capabilities(capabilities)
        self.info = self.info.model_copy(update=detected)
        return health

    def create_partition(self, owner: str, secrets: SecretReader, images: ImagePolicy) -> "DockerProvider":
        """Return a provider for another member's objects. It has its own threads, and shares the gateway."""
        partition = DockerProvider(
            self.info,
            self._engine.connection,
            owner=owner,
            secrets=secrets,
            network_pool=self._network_pool,
            publish_address=self._publish_address,
            gateway=self._gateway,
            gateway_image=self._gateway_image,
            allowlist=self._allowlist,
            route_image=self._route_image,
            egress=self._egress.for_borrowers,
            image_policy=images,
            directories=self._directories.for_borrowers(),
            list_endpoints=self._list_endpoints,
            clock=self._clock,
        )
        if partition.borrowed_images:
            partition.borrowed_images.lock_name = self._images.lock
        partition.gateway_container = self.gateway_container
        partition._freezer = self._freezer
        partition._routes.added = self._routes.added  # only this provider is sure to notice a restart of the host
        partition._devices = self._devices
        partition._prober = ContainerProber(partition._engine, secrets, self.gateway_container)
        return partition

    async def get_newest_epoch(self, app: str) -> int:
        """Return the newest epoch that the engine has seen of the application."""
        return await self._fence.get_newest(app)

    async def interrupt(self, app: str, epoch: int) -> None:
        """Stop the application's instances and kill its helper containers, without taking any lock."""
        await self._fence.admit(app, epoch)
        labels = [f"{OWNER_LABEL}={self._owner}", f"{APP_LABEL}={app}"]
        stopper = ContainerStopper(self._engine, self._clock)  # the helpers may fill the pool for long waits

        async def end_container(listed: dict[str, Any]) -> None:
            if not is_instance_container(listed["Labels"], container_names(listed), self._names):
                with suppress(NotFound, Conflict):
                    await self._engine.call(lambda c: c.kill(listed["Id"]))
            elif found := await self._engine.inspect_container(listed["Id"]):
                await stopper.stop(found)

        running = await self._engine.query(lambda c: c.containers(filters={"label": labels}))
        await asyncio.gather(*map(end_container, running))

    async def share_image(self, image: str) -> None:
        """Tag one of the engine's images for a partition."""
        if self.borrowed_images:
            await self.borrowed_images.share(image)

    async def remove_images(self, *, keep_pending: bool = False) -> None:
        """Remove the tags of a partition's images."""
        if self.borrowed_images:
            await self.borrowed_images.remove_all(keep_pending=keep_pending)

    async def ensure_gateway_image(self, source: ImageSource) -> None:
        """Fetch the gateway container's base image. Raises `ImageUnavailable` or `ProviderError`."""
        if self._gateway_image:
            await self._images.ensure(self._gateway_image.image, source)

    async def build_gateway_image(self, binary: Path) -> None:
        """Build the default gateway image for a cluster. Raises `ImageUnavailable` or `ProviderError`."""
        await build_gateway_image(self._slow_engine, self._images, DEFAULT_BASE_IMAGE, binary)

    async def aclose(self) -> None:
        """Close the engine connection and its thread pools."""
        if not self.borrowed_images:  # a partition uses the owner's freezer
            await self._freezer.aclose()
        await self._engine.aclose()
        await self._slow_engine.aclose()

    async def _adopt(self, spec: InstanceSpec) -> Instance | None:
        """Return the existing instance, started if necessary, or None if a new container is needed."""
        found = await self._inspect_container(spec.name)
        if found is None:
            return None
        labels = self._require_managed_labels(spec.name, found)
        if labels.get(SPEC_LABEL) != spec.spec_hash:
            raise SpecMismatch(
                f"{spec.name} already exists with a different spec ({labels.get(SPEC_LABEL)} instead of "
                f"{spec.spec_hash}).",
                where=self.info.id,
                component=spec.component,
                hint="Remove it first. A changed component gets a new revision and therefore a new name.",
            )
        existing = instance_from_container(found, self.info.id)
        if found["State"]["Running"] or spec.is_completed_by(existing):
            return await self._limit_bandwidth(found)
        # The devices of an earlier grant may belong to another instance by now.
        if found["State"]["Status"] in _UNSTARTABLE_STATES or spec.devices not in ((), existing.devices):
            await self._remove_container(found["Id"])
            return None
        await self._restore_addresses(found)
        try:
            return await self._start(spec, found["Id"])
        except StaleEpoch:
            raise
        except IarnetError as error:
            # Recreate it if its network was removed while it was stopped, the engine died while starting it, or it
            # never ran.
            if not isinstance(error, NotFound) and found["State"]["Status"] != "created":
                raise
            await self._remove_container(found["Id"])
            return None

    async def _create(self, spec: InstanceSpec) -> Instance:
        access = await self._devices.build_access(spec)
        binds = [await asyncio.to_thread(self._directories.build_mount, m, self.info.id) for m in spec.host_mounts]
        image = await self._require_image(spec)
        self._require_image_access(spec, image)
        await self._require_architecture(spec, (image or {}).get("Architecture", ""))
        addresses: dict[int, str] = {}
        candidates: Sequence[str] = ()
        # A helper may be the first on this engine, and does not know how large the application's network must be.
        if not (is_volume_helper(spec.name) and spec.container.network == "none"):
            address_count = max(spec.gateway_hosts.values(), default=0) + 1
            network, usable = await self._ensure_network(
                spec.app, address_count, spec.network_size, spec.network_project
            )
            addresses = dict(enumerate(network.addresses))
            # A task is never an endpoint, and many that have exited may wait for their removal.
            if spec.container.network == "app" and not is_task_app(spec.app):
                candidates = usable
        placed = await self._volumes.place_home(spec, image or {})
        mounts, notes = await self._volumes.ensure(placed, image or {})
        fault_injection.crash_if_fault_armed("volume.created")
        env = {
            name: rewrite_fixed_addresses(value, spec.gateway_hosts, addresses)
            for name, value in (await self._resolve_env(placed)).items()
        } | (task_files.DIRECTORY_VARIABLES if spec.task_files else {})
        body = container_config(
            spec,
            env | access.env,
            names=self._names,
            addresses=addresses,
            publish_address=self._publish_address,
            mounts=mounts,
            volume_names=await self._volumes.find_names(spec, mounts),
        ) | clamp_image_health_check(image)
        body["HostConfig"] |= access.host_config
        body["HostConfig"]["Mounts"] += binds
        if self.borrowed_images:
            body["Image"] = self.borrowed_images.get_tag(spec.image_reference)
            body["Labels"][IMAGE_LABEL] = spec.image
        elif spec.image_pin and image and not await self._has_name(image, spec.image):
            body["Image"] = image["Id"]
            body["Labels"][IMAGE_LABEL] = spec.image
        for key in ("Entrypoint", "Cmd"):
            if body.get(key):
                body[key] = await self._resolve_argv(spec.app, body[key])
        try:
            name = self._names.container(spec.name)
            async with self._addresses.reserve(spec, candidates) if candidates else nullcontext("") as address:
                if address:
                    (joined,) = body["NetworkingConfig"]["EndpointsConfig"].values()
                    joined["IPAMConfig"] = {"IPv4Address": address}
                created = await self._engine.call(
                    lambda c: c.create_container_from_config(body, name=name)  # type: ignore[no-untyped-call]
                )
        except Conflict:
            return await self._adopt_after_race(spec)
        fault_injection.crash_if_fault_armed("container.created")
        try:
            return (await self._start(spec, created["Id"])).model_copy(update={"notes": notes})
        except IarnetError:
            await self._remove_container(created["Id"])
            raise

    async def _restore_addresses(self, container: dict[str, Any]) -> None:
        """Restore the service addresses in a stopped container's `/etc/hosts`, in case the host has restarted."""
        if used := [entry.partition(":")[2] for entry in container["HostConfig"].get("ExtraHosts") or ()]:
            app = container["Config"]["Labels"][APP_LABEL]
            async with self._lock(f"network of {app}"):
                await self._networks.restore_addresses(app, used)

    async def _require_image(self, spec: InstanceSpec) -> dict[str, Any] | None:
        """Inspect a spec's image. Raise if it is a borrower's or pinned, and missing; the engine reports others."""
        if self.borrowed_images:
            return await self.borrowed_images.require_image(spec.image_reference)
        if spec.image_pin:
            return await self._pinned.require(spec.image, spec.image_pin)
        return await self._engine.inspect_image(spec.image)

    async def _has_name(self, image: dict[str, Any], name: str) -> bool:
        """Return whether a name refers to an inspected image. The engine lists only the short form of each tag."""
        if name in (image.get("RepoTags") or ()):
            return True
        return bool((await self._engine.inspect_image(name) or {}).get("Id") == image["Id"])

    async def _require_architecture(self, spec: InstanceSpec, architecture: str) -> None:
        """Refuse an image for another CPU, whose container would only exit with "exec format error"."""
        if not architecture or can_execute(self.info.architecture, architecture):
            return
        info = await self._engine.query(lambda c: c.info())
        actual = parse_architecture(info)
        # Docker Desktop emulates other architectures without any setup.
        if not can_execute(actual, architecture) and info.get("OperatingSystem") != "Docker Desktop":
            raise ProviderRefused(
                f"Image {spec.image} of {spec.component} is built for {architecture}, but the provider is {actual}.",
                where=f"{spec.component}.image",
                component=spec.component,
                hint=f"Use an image that is built for {actual}, or a provider with the architecture {architecture}.",
            )

    def _require_image_access(self, spec: InstanceSpec, image: dict[str, Any] | None) -> None:
        if problem := find_image_access_problem(spec.image_app or spec.app, spec.image, image):
            raise ProviderRefused(
                f"{spec.component} cannot use its image: {problem}",
                where=f"{spec.component}.image",
                hint="Use the name of an image from a registry, or build it from this repository.",
                component=spec.component,
            )

    async def _adopt_after_race(self, spec: InstanceSpec) -> Instance:
        """Adopt a container that another process is creating: the engine reserves the name first."""
        try:
            async with asyncio.timeout(_RACE_TIMEOUT_S):
                while (adopted := await self._adopt(spec)) is None:  # noqa: ASYNC110 - the creator is another process
                    await asyncio.sleep(_RACE_POLL_S)
                return adopted
        except TimeoutError:
            raise ProviderError(
                f"Timed out waiting for another process to create {spec.name}.",
                where=self.info.id,
                hint="Retry the deployment.",
            ) from None

    async def _start(self, spec: InstanceSpec, id: str) -> Instance:
        if spec.container.network != "none":
            await self._block_metadata(spec.app, self._names.network(spec.app, spec.network_project))
        if spec.task_files:
            inputs = self._staged.require(spec.name)
            await self._slow_engine.call(lambda c: task_files.copy_inputs(c, id, inputs))
        if spec.gang and spec.gang.endpoints:
            network = await self.ensure_network(spec.app, 1, spec.network_size, spec.network_project)
            await self._overlays.connect(spec, spec.gang, dict(enumerate(network.addresses)))
        async with self._start_slots:
            await self._fence.admit(spec.app, spec.epoch)
            # Copy the files before every start: the process that created the container may have died before copying
            # them.
            await self._files.copy_into(id, spec)
            try:
                await self._engine.call(lambda c: c.start(id))
            except IarnetError as e:
                raise await self._explain_start_error(spec, e) from e
            fault_injection.crash_if_fault_armed("container.started")
        return await self._limit_bandwidth(await self._require_container(spec.name))

    async def _block_metadata(self, app: str, network: str) -> None:
        """Filter a container's network. Without the capability this is only tried, and plans say so."""
        if network != "none":
            helper, lock = self._names.route_container(app), self._lock(f"network of {app}")
            is_required = self.info.capabilities.filters_egress
            await self._metadata_filters.ensure(network, helper, lock, is_required=is_required)

    async def _limit_bandwidth(self, container: dict[str, Any]) -> Instance:
        """Throttle a started container, and return its instance. One that cannot be throttled is stopped."""
        try:
            await self._bandwidth.ensure(container)
        except IarnetError:
            await self._stopper.stop(container)
            raise
        return instance_from_container(container, self.info.id)

    async def _explain_start_error(self, spec: InstanceSpec, error: IarnetError) -> IarnetError:
        port = parse_conflicting_port(error)
        if port is not None:
            return await self._port_conflict_error(spec, port)
        if is_container_start_failure(error):
            return InstanceFailed(
                f"{spec.component} failed to start: {error.message}",
                where=spec.name,
                component=spec.component,
                hint="Check the start command, and that the image contains the executable.",
            )
        return error

    async def _port_conflict_error(self, spec: InstanceSpec, port: int) -> PortTaken:
        ports = [port] if port else [p.host_port for p in spec.ports if p.host_port]
        holder = await self._ports.describe_user(ports, spec.app)
        return PortTaken(
            f"Host port {', '.join(map(str, ports))} is in use by {holder}.",
            where=self.info.id,
            component=spec.component,
            hint=f"Free the port, or choose another one with `--set {spec.component}.publish=auto`.",
        )

    async def _resolve_env(self, spec: InstanceSpec) -> dict[str, str]:
        values = {env.name: await self._secrets.resolve(env) for env in spec.env}
        return {
            name: await resolve_secret_references(self._secrets.get, spec.app, value)
            for name, value in values.items()
            if value is not None
        }

    async def _resolve_argv(self, app: str, argv: Sequence[str]) -> list[str]:
        return [await resolve_secret_references(self._secrets.get, app, word) for word in argv]

    async def _remove_container(self, id: str, inspected: dict[str, Any] | None = None) -> None:
        found = inspected or await self._engine.inspect_container(id)
        if found is None:
            return
        await self._bandwidth.forget(found)
        await self._overlays.forget(found)
        # `v` removes all anonymous volumes. The requested ones hold copies of configuration and secret files, but any
        # other may hold data.
        only_files = not has_implicit_volumes(found)
        try:
            await none_if_not_found(self._engine.call(lambda c: c.remove_container(id, v=only_files, force=True)))
        except Conflict:
            # The removal is already in progress.
            await none_if_not_found(
                self._slow_engine.query(lambda c: c.wait(id, timeout=_REMOVAL_TIMEOUT_S, condition="removed"))
            )

    async def _inspect_container(self, name: str) -> dict[str, Any] | None:
        return await self._engine.inspect_container(self._names.container(name))

    async def _require_container(self, name: str) -> dict[str, Any]:
        found = await self._inspect_container(name)
        if found is None or not self._is_managed(found):
            raise NotFound(f"Instance {name} was not found on provider {self.info.id}.", where=self.info.id)
        return found

    def _require_managed_labels(self, name: str, found: dict[str, Any]) -> dict[str, str]:
        if not self._is_managed(found):
            raise SpecMismatch(
                f"Container {self._names.container(name)} already exists and is not managed by this node.",
                where=self.info.id,
                hint=f"Rename it, or remove it with `docker rm {self._names.container(name)}`.",
            )
        labels: dict[str, str] = found["Config"]["Labels"]
        return labels

    def _is_managed(self, found: dict[str, Any]) -> bool:
        labels = found["Config"]["Labels"] or {}
        return labels.get(OWNER_LABEL) == self._owner and NAME_LABEL in labels

    def _require_startable(self, name: str) -> None:
        """Refuse to run a kept container, which has no reservation and is not listed."""
        if is_kept_name(name):
            raise ProviderRefused(f"{name} is only kept for its files.", where=name, hint="Deploy a new instance.")

    def _validate_spec(self, spec: InstanceSpec) -> None:
        self._require_startable(spec.name)
        if spec.owner != self._owner:
            raise ProviderRefused(
                f"{spec.name} belongs to {spec.owner}, but provider {self.info.id} runs instances of {self._owner}.",
                where=self.info.id,
                hint="Deploy it from the node that owns it.",
            )

    def _new_gateway_container(self) -> GatewayContainer | None:
        if self._gateway_image is None:
            return None
        name = self._names.gateway_container(self.info.id)
        return GatewayContainer(self._slow_engine, self._images, self._gateway_image, owner=self._owner, name=name)

    def _lock(self, name: str) -> asyncio.Lock:
        return self._locks.setdefault(name, asyncio.Lock())
