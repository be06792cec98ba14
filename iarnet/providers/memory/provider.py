"""An in-memory provider that simulates instances, for tests and benchmarks.

An instance runs until a test changes it, for example with `exit_instance` or `break_readiness`. Nothing is persisted.
"""

import asyncio
import io
import tarfile
from collections.abc import AsyncGenerator, AsyncIterator, Awaitable, Callable, Iterable, Sequence
from dataclasses import dataclass, field
from datetime import UTC, datetime
from typing import IO, Literal

from iarnet.errors import (
    Conflict,
    ImageUnavailable,
    NotFound,
    PortTaken,
    ProviderRefused,
    ProviderUnavailable,
    SpecMismatch,
    StaleEpoch,
)
from iarnet.models.component import HealthCheck
from iarnet.models.edge import DependencyCondition
from iarnet.models.instance import Instance, InstanceSpec, ListeningSocket, LogLine, LogQuery, ProbeResult
from iarnet.models.lease import HostPort
from iarnet.models.project import DEFAULT_PROJECT
from iarnet.models.provider import (
    ProviderCapabilities,
    ProviderEvent,
    ProviderEventKind,
    ProviderHealth,
    ProviderInfo,
    UsageSample,
)
from iarnet.models.reconciliation import ManagedObject
from iarnet.models.resources import GIB, Capacity, Resources
from iarnet.models.traffic import AppNetwork
from iarnet.models.volume import build_volume_key
from iarnet.providers.base import ImageSource
from iarnet.providers.file_transfer import skip_prefix
from iarnet.providers.memory.exec import EchoExecSession
from iarnet.providers.readiness import poll_until_ready
from iarnet.runtime.tracing import trace_methods

_DEFAULT_CAPACITY = Resources(cpu_millis=64_000, memory_bytes=256 * GIB, storage_bytes=1024 * GIB)
_SIGKILL_EXIT_CODE = 137


@dataclass
class _Entry:
    spec: InstanceSpec
    instance: Instance
    ready: bool = True
    broken: bool = False
    listeners: tuple[ListeningSocket, ...] | None = None
    disk_bytes: int = 0
    outputs: dict[str, bytes] = field(default_factory=dict)
    lines: list[LogLine] = field(default_factory=list)
    changed: asyncio.Event = field(default_factory=asyncio.Event)


@trace_methods("memory", "ensure_image", "deploy", "ensure_network", "remove", "release", "restart")
class MemoryProvider:
    """A provider that keeps simulated instances in this process.

    A step is the name of a method or, within `deploy`, `create` and `start`. A fault in `start` leaves the same state
    as a crash between the two.

    Args:
        id: Provider ID.
        home: The owning node.
        owner: The only owner whose instances are accepted; None accepts all.
        total: Total capacity.
        images: Available images; None means all.
        foreign: Instance names that are taken by unmanaged objects.
        network: The network of every application; None disables the gateway capability.
        faults: Called with `(step, name)` before each step; may raise.
        pause: Awaited with `(step, name)` before each step; may block.
        clock: Source of timestamps.
    """

    def __init__(
        self,
        id: str = "memory",
        *,
        home: str = "",
        owner: str | None = None,
        total: Resources = _DEFAULT_CAPACITY,
        images: Iterable[str] | None = None,
        foreign: Iterable[str] = (),
        network: AppNetwork | None = None,
        faults: Callable[[str, str], None] = lambda operation, name: None,
        pause: Callable[[str, str], Awaitable[None]] | None = None,
        clock: Callable[[], datetime] = lambda: datetime.now(UTC),
    ) -> None:
        capabilities = ProviderCapabilities(
            gpu=total.gpu_millis > 0, gateway=network is not None, disk_limit="measured", task_files=True
        )
        self.info = ProviderInfo(id=id, name=id, type="memory", home=home, capabilities=capabilities)
        self.reachable = True
        self.networks: set[str] = set()
        self.volumes: set[str] = set()
        self.inputs: dict[str, bytes] = {}
        self._owner = owner
        self._total = total
        self._images = None if images is None else set(images)
        self._foreign = set(foreign)
        self._network = network
        self._faults = faults
        self._pause = pause
        self._clock = clock
        self._entries: dict[str, _Entry] = {}
        self._epochs: dict[str, int] = {}
        self._held_ports: set[HostPort] = set()
        self._subscribers: list[tuple[str, asyncio.Queue[ProviderEvent | None]]] = []
        self._created_count = 0

    # Test controls.

    def exit_instance(self, name: str, exit_code: int = 0, *, oom: bool = False) -> None:
        """Simulate the exit of an instance's process; with `oom`, an out-of-memory kill."""
        entry = self._get_entry(name)
        code = _SIGKILL_EXIT_CODE if oom else exit_code
        self._update(entry, state="exited", exit_code=code, oom_killed=oom, finished_at=self._clock())
        if oom:
            self._emit("oom", entry)
        self._emit("died", entry)

    def break_readiness(self, name: str, *, broken: bool = False) -> None:
        """Make a running instance fail its health checks; with `broken`, by HTTP status 500."""
        entry = self._get_entry(name)
        entry.ready, entry.broken = False, broken

    def restore_readiness(self, name: str) -> None:
        """Make an instance pass its health checks again."""
        self._get_entry(name).ready = True

    def listen(self, name: str, *listeners: ListeningSocket) -> None:
        """Set the only sockets that an instance listens on."""
        self._get_entry(name).listeners = listeners

    def write_log(self, name: str, text: str, stream: Literal["stdout", "stderr"] = "stdout") -> None:
        """Append a line to an instance's log."""
        entry = self._get_entry(name)
        entry.lines.append(LogLine(instance=name, time=self._clock(), stream=stream, text=text))
        entry.changed.set()

    def write_file(self, name: str, content: bytes, output: str = "") -> None:
        """Simulate an instance that writes a file; with `output`, at that path in its output directory."""
        entry = self._get_entry(name)
        entry.disk_bytes += len(content)
        if output:
            entry.outputs[output] = content

    def hold_port(self, port: int, protocol: str = "tcp") -> None:
        """Simulate an unrelated process that listens on a host port."""
        self._held_ports.add((port, protocol))

    def disconnect(self) -> None:
        """Make the provider unreachable. Its instances keep running."""
        self.reachable = False
        for _, queue in self._subscribers:
            queue.put_nowait(None)

    def reconnect(self) -> None:
        """Make the provider reachable again."""
        self.reachable = True

    def remove_externally(self, name: str) -> None:
        """Simulate the removal of an instance outside IARNet, as with `docker rm --force`."""
        entry = self._entries.pop(name)
        self._update(entry, state="removed")
        self._emit("removed", entry)

    def snapshot(self) -> list[tuple[InstanceSpec, Instance]]:
        """Return the spec and state of every instance, without running a step."""
        return [(entry.spec, entry.instance) for entry in list(self._entries.values())]

    def resolve_host(self, name: str, host: str) -> str | None:
        """Return the address that `host` resolves to inside the instance, or None."""
        spec = self._get_entry(name).spec
        if self._network and host in spec.gateway_hosts:
            return _service_address(self._network, spec.gateway_hosts[host])
        peers = (
            entry for entry in self._entries.values() if entry.spec.app == spec.app and host in entry.spec.aliases
        )
        return next((entry.instance.address for entry in peers), None)

    # The `Provider` interface.

    async def capacity(self) -> Capacity:
        """Return the capacity, counting the requests of running instances as used."""
        await self._step("capacity")
        used = sum(
            (entry.spec.resources for entry in self._entries.values() if entry.instance.state == "running"),
            Resources(),
        )
        bounded = Resources(**{k: min(getattr(used, k), getattr(self._total, k)) for k in Resources.model_fields})
        return Capacity(total=self._total, used=bounded, available=self._total.minus(bounded))

    async def ensure_image(
        self, image: str, source: ImageSource | None = None, project: str = DEFAULT_PROJECT
    ) -> None:
        """Mark the image as available if `source` has it. Pulls are not simulated."""
        await self._step("ensure_image", image)
        if self._images is None or image in self._images:
            return
        if source is None or not await source.has_image(image):
            raise ImageUnavailable(
                f"Image {image} is not available.", where=self.info.id, hint="Check the image name and tag."
            )
        async for _ in source.export_image(image):
            pass
        self._images.add(image)

    async def deploy(self, spec: InstanceSpec) -> Instance:
        """Adopt or create the instance and mark it as running."""
        await self._step("deploy", spec.name)
        self._validate_spec(spec)
        self._check_epoch(spec.app, spec.epoch)
        entry = self._adopt(spec)
        if entry is not None and (entry.instance.state == "running" or spec.is_completed_by(entry.instance)):
            return entry.instance
        if entry is None:
            await self._step("create", spec.name)
            # A concurrent call may have created it in the meantime.
            entry = self._adopt(spec) or self._create(spec)
        await self._step("start", spec.name)
        return self._start(entry)

    async def ensure_network(
        self, app: str, address_count: int = 1, network_size: int = 0, project: str = DEFAULT_PROJECT
    ) -> AppNetwork:
        """Return the configured network, with further addresses derived from its first one."""
        await self._step("ensure_network", app)
        if self._network is None:
            raise ProviderRefused(
                f"Provider {self.info.id} has no network that a gateway can reach.",
                where=self.info.id,
                hint="Connect to its instances directly.",
            )
        self.networks.add(app)
        addresses = tuple(_service_address(self._network, index) for index in range(address_count))
        return self._network.model_copy(update={"addresses": addresses})

    async def remove(self, name: str, epoch: int) -> bool:
        """Delete the instance, emitting `died` if it was running and then `removed`."""
        await self._step("remove", name)
        self._reject_foreign(name)
        self.inputs.pop(name, None)
        entry = self._entries.get(name)
        if entry is None:
            return False
        self._check_epoch(entry.spec.app, epoch)
        del self._entries[name]
        if entry.instance.state == "running":
            self._update(entry, state="exited", exit_code=143, finished_at=self._clock())
            self._emit("died", entry)
        self._update(entry, state="removed")
        self._emit("removed", entry)
        return False

    async def release(self, app: str, epoch: int, volumes: tuple[str, ...] = ()) -> None:
        """Delete the application's network, its epoch and the given volumes."""
        await self._step("release", app)
        self._check_epoch(app, epoch)
        self.networks.discard(app)
        self.volumes -= {f"{app}/{volume}" for volume in volumes}
        self._epochs.pop(app, None)

    async def list_managed_objects(self, owner: str) -> list[ManagedObject]:
        """List the owner's instances. Networks and volumes belong to the provider's own owner."""
        await self._step("list_managed_objects")
        instances = [entry.instance for entry in self._entries.values() if entry.spec.owner == owner]
        is_provider_owner = owner == self._owner or self._owner is None
        return [
            *(_instance_resource(each) for each in instances),
            *(
                ManagedObject(kind="network", id=app, name=app, app=app)
                for app in sorted(self.networks)
                if is_provider_owner
            ),
            *(_volume_resource(volume) for volume in sorted(self.volumes) if is_provider_owner),
        ]

    async def remove_managed_object(self, resource: ManagedObject, epoch: int) -> None:
        """Delete one network, volume or instance."""
        await self._step("remove_managed_object", resource.name)
        self._check_epoch(resource.app, epoch)
        if resource.kind == "network":
            self._require_unused_network(resource.app)
            self.networks.discard(resource.app)
            self._epochs.pop(resource.app, None)
        elif resource.kind == "volume":
            self.volumes.discard(resource.id)
        elif (entry := self._entries.get(resource.name)) and entry.instance.id == resource.id:
            await self.remove(resource.name, epoch)

    async def list_image_volume_paths(self, image: str) -> list[str] | None:
        """Report that no image declares a volume."""
        await self._step("list_image_volume_paths")
        return []

    async def measure_volumes(self, owner: str) -> dict[str, int]:
        """Report every volume as empty."""
        await self._step("measure_volumes")
        return dict.fromkeys(self.volumes, 0) if self._owner in (owner, None) else {}

    async def measure_disk(self, name: str) -> int:
        """Return the size of the files added by `write_file`."""
        await self._step("measure_disk", name)
        return self._get_entry(name).disk_bytes

    async def stage_files(self, spec: InstanceSpec, inputs: IO[bytes]) -> None:
        """Keep the archive in `inputs`."""
        await self._step("stage_files", spec.name)
        self.inputs[spec.name] = inputs.read()

    def export_outputs(self, name: str, offset: int = 0) -> AsyncGenerator[bytes, None]:
        """Stream the outputs added by `write_file`."""
        return skip_prefix(self._archive_outputs(name), offset)

    async def _archive_outputs(self, name: str) -> AsyncGenerator[bytes, None]:
        await self._step("export_outputs", name)
        stream = io.BytesIO()
        with tarfile.open(fileobj=stream, mode="w") as archive:
            for path, content in self._get_entry(name).outputs.items():
                member = tarfile.TarInfo(path)
                member.size = len(content)
                archive.addfile(member, io.BytesIO(content))
        yield stream.getvalue()

    async def stop(self, name: str) -> bool:
        """Stop the instance, emitting `died` if it was running. A simulated instance never has to be killed."""
        entry = self._get_entry(name)
        if entry.instance.state == "running":
            self._update(entry, state="exited", exit_code=143, finished_at=self._clock())
            self._emit("died", entry)
        return False

    async def restart(self, name: str) -> Instance:
        """Restart the instance, emitting `died` if it was running and then `started`."""
        await self._step("restart", name)
        await self.stop(name)
        return self._start(self._get_entry(name))

    async def inspect(self, name: str) -> Instance | None:
        """Return the simulated instance, or None."""
        await self._step("inspect", name)
        entry = self._entries.get(name)
        return entry.instance if entry else None

    async def list_instances(self, owner: str, app: str | None = None) -> list[Instance]:
        """List the owner's simulated instances, optionally of one application."""
        await self._step("list_instances")
        return [
            entry.instance
            for entry in self._entries.values()
            if entry.spec.owner == owner and app in (None, entry.spec.app)
        ]

    async def wait_ready(
        self, spec: InstanceSpec, condition: DependencyCondition, started: Instance | None = None
    ) -> Instance:
        """Poll the simulated instance until it meets the condition."""
        return await poll_until_ready(self, spec, condition, started)

    async def probe(self, name: str, check: HealthCheck) -> ProbeResult:
        """Return the readiness that the test has set; an instance is ready by default."""
        await self._step("probe", name)
        entry = self._get_entry(name)
        if entry.instance.state != "running":
            detail = f"{entry.instance.state} with code {entry.instance.exit_code}"
            return ProbeResult(ready=False, running=False, detail=detail)
        if check.type == "none":
            return ProbeResult(ready=True, detail="running")
        ready = entry.ready and (entry.listeners is None or ListeningSocket(port=check.port or 0) in entry.listeners)
        outcome = "ok" if ready else "status 500" if entry.broken else "no response"
        return ProbeResult(
            ready=ready, detail=f"{check.type} check: {outcome}", server_error=entry.broken and not ready
        )

    async def list_listeners(self, name: str) -> tuple[ListeningSocket, ...] | None:
        """Return the sockets set by `listen`, or by default the TCP ports of the spec."""
        await self._step("list_listeners", name)
        entry = self._get_entry(name)
        if entry.instance.state != "running":
            return ()
        if entry.listeners is None:
            return tuple(ListeningSocket(port=p.port) for p in entry.spec.ports if p.protocol == "tcp")
        return entry.listeners

    async def execute(
        self, name: str, command: Sequence[str], *, stdin: bool = False, tty: bool = False
    ) -> EchoExecSession:
        """Return a session that echoes the command's arguments and input."""
        await self._step("execute", name)
        if self._get_entry(name).instance.state != "running":
            raise Conflict(f"{name} is not running.", where=self.info.id, hint="Start it first.")
        return EchoExecSession(command[1:], stdin=stdin)

    async def logs(self, name: str, query: LogQuery) -> AsyncIterator[LogLine]:
        """Stream the lines added by `write_log`."""
        await self._step("logs", name)
        entry = self._get_entry(name)
        position = 0 if query.tail is None else max(0, len(entry.lines) - query.tail)
        while True:
            for line in entry.lines[position:]:
                position += 1
                if query.since is None or line.time is None or line.time >= query.since:
                    yield line
            if not query.follow or entry.instance.state != "running":
                return
            entry.changed.clear()
            await entry.changed.wait()

    async def usage(self, owner: str) -> list[UsageSample]:
        """Report half of its memory limit as the usage of each running instance."""
        await self._step("usage")
        return [
            UsageSample(instance=name, time=self._clock(), memory_bytes=entry.spec.resources.memory_bytes // 2)
            for name, entry in self._entries.items()
            if entry.spec.owner == owner and entry.instance.state == "running"
        ]

    def events(self, owner: str) -> AsyncIterator[ProviderEvent]:
        """Subscribe to the owner's events immediately, before the iterator is first read."""
        queue: asyncio.Queue[ProviderEvent | None] = asyncio.Queue()
        self._subscribers.append((owner, queue))
        return self._read_events(owner, queue)

    async def is_host_port_free(self, port: int, protocol: str = "tcp", *, published: bool = True) -> bool:
        """Return whether neither `hold_port` nor, if `published`, an instance uses the port."""
        await self._step("is_host_port_free")
        host_port = port, protocol
        return self._port_holder(host_port) is None if published else host_port not in self._held_ports

    async def check_health(self) -> ProviderHealth:
        """Report the provider as reachable unless it is disconnected."""
        if not self.reachable:
            return ProviderHealth(reachable=False, problem="disconnected", hint="Reconnect the provider.")
        return ProviderHealth(reachable=True, version="1")

    async def aclose(self) -> None:
        """Disconnect the provider, which ends its event streams."""
        self.disconnect()

    async def _read_events(
        self, owner: str, queue: asyncio.Queue[ProviderEvent | None]
    ) -> AsyncIterator[ProviderEvent]:
        try:
            await self._step("events")
            while (event := await queue.get()) is not None:
                yield event
            raise self._unavailable()
        finally:
            self._subscribers.remove((owner, queue))

    def _create(self, spec: InstanceSpec) -> _Entry:
        if self._images is not None and spec.image not in self._images:
            raise ImageUnavailable(
                f"No such image: {spec.image}", where=self.info.id, hint="Build or pull the image first."
            )
        self.networks.add(spec.app)
        volumes = tuple(sorted({build_volume_key(spec.component, volume) for volume in spec.volumes}))
        self.volumes |= {f"{spec.app}/{key}" for key in volumes}
        self._created_count += 1
        created = Instance(
            volumes=volumes,
            name=spec.name,
            app=spec.app,
            component=spec.component,
            replica=spec.replica,
            revision=spec.revision,
            epoch=spec.epoch,
            provider_id=self.info.id,
            spec_hash=spec.spec_hash,
            id=f"{self.info.id}-{self._created_count}",
            state="created",
            image=spec.image,
            ports=spec.ports,
        )
        self._entries[spec.name] = entry = _Entry(spec, created)
        return entry

    def _start(self, entry: _Entry) -> Instance:
        if entry.instance.state == "running":
            return entry.instance
        try:
            self._require_free_ports(entry.spec)
        except PortTaken:
            if entry.instance.started_at is None:
                del self._entries[entry.spec.name]
            raise
        running = {"state": "running", "exit_code": None, "oom_killed": False, "finished_at": None}
        self._update(entry, **running, started_at=self._clock(), address=entry.spec.name)
        self._emit("started", entry)
        return entry.instance

    def _require_free_ports(self, spec: InstanceSpec) -> None:
        for host_port in _host_ports(spec):
            holder = self._port_holder(host_port)
            if holder is not None:
                raise PortTaken(
                    f"Host port {host_port[0]} is in use by {holder}.",
                    where=self.info.id,
                    component=spec.component,
                    hint=f"Free the port, or choose another one with `--set {spec.component}.publish=auto`.",
                )

    def _port_holder(self, host_port: HostPort) -> str | None:
        if host_port in self._held_ports:
            return "another process on the host"
        running = (entry for entry in self._entries.values() if entry.instance.state == "running")
        return next((entry.spec.name for entry in running if host_port in _host_ports(entry.spec)), None)

    def _adopt(self, spec: InstanceSpec) -> _Entry | None:
        self._reject_foreign(spec.name)
        entry = self._entries.get(spec.name)
        if entry is not None and entry.instance.spec_hash != spec.spec_hash:
            raise SpecMismatch(
                f"{spec.name} already exists with a different spec.",
                where=self.info.id,
                component=spec.component,
                hint="Remove it first. A changed component gets a new revision and therefore a new name.",
            )
        return entry

    def _check_epoch(self, app: str, epoch: int) -> None:
        newest = self._epochs.get(app, 0)
        if epoch < newest:
            raise StaleEpoch(
                f"Epoch {epoch} of {app} was superseded by a newer change (epoch {newest}).",
                where=self.info.id,
                hint=f"Follow the newer change with `iarnet status {app}`.",
            )
        self._epochs[app] = epoch

    def _require_unused_network(self, app: str) -> None:
        if users := sorted(name for name, entry in self._entries.items() if entry.spec.app == app):
            raise Conflict(
                f"The network of {app} is in use by {', '.join(users)}.", hint="Remove its instances first."
            )

    def _reject_foreign(self, name: str) -> None:
        if name in self._foreign:
            raise SpecMismatch(
                f"{name} already exists and is not managed by this node.",
                where=self.info.id,
                hint="Remove or rename it.",
            )

    def _validate_spec(self, spec: InstanceSpec) -> None:
        if self._owner not in (None, spec.owner):
            raise ProviderRefused(
                f"{spec.name} belongs to {spec.owner}.",
                where=self.info.id,
                hint="Deploy it from the node that owns it.",
            )
        if spec.resources.gpu_millis and not self.info.capabilities.gpu:
            raise ProviderRefused(
                f"{spec.component} requires a GPU.", where=self.info.id, hint="Deploy it to a provider with a GPU."
            )

    def _get_entry(self, name: str) -> _Entry:
        entry = self._entries.get(name)
        if entry is None:
            raise NotFound(f"Instance {name} was not found on provider {self.info.id}.", where=self.info.id)
        return entry

    def _update(self, entry: _Entry, **fields: object) -> None:
        entry.instance = entry.instance.model_copy(update=fields)
        entry.changed.set()

    def _emit(self, kind: ProviderEventKind, entry: _Entry) -> None:
        for owner, queue in self._subscribers:
            if owner == entry.spec.owner and self.reachable:
                queue.put_nowait(ProviderEvent(provider_id=self.info.id, kind=kind, instance=entry.instance))

    async def _step(self, operation: str, name: str = "") -> None:
        if self._pause is not None:
            await self._pause(operation, name)
        if not self.reachable:
            raise self._unavailable()
        self._faults(operation, name)

    def _unavailable(self) -> ProviderUnavailable:
        return ProviderUnavailable(
            "The provider is disconnected.", where=self.info.id, hint="Reconnect the provider."
        )


def _service_address(network: AppNetwork, address_index: int) -> str:
    return f"{network.addresses[0]}-{address_index}" if address_index else network.addresses[0]


def _host_ports(spec: InstanceSpec) -> set[HostPort]:
    return {(port.host_port, port.protocol) for port in spec.ports if port.host_port}


def _instance_resource(instance: Instance) -> ManagedObject:
    fields = {"name": instance.name, "app": instance.app, "component": instance.component, "instance": instance}
    return ManagedObject(kind="instance", id=instance.id, **fields)


def _volume_resource(id: str) -> ManagedObject:
    app, _, name = id.partition("/")
    return ManagedObject(kind="volume", id=id, name=name, app=app, component=name.partition("/")[0])
