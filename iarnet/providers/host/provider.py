"""The base of the providers whose instances are supervised programs on the node's machine (decision 0142).

All state is in files, in `{directory}/{owner}/{instance name}/`, so instances outlive the node's process.
"""

import asyncio
import copy
import fcntl
import os
import shutil
import subprocess
import time
from abc import ABC, abstractmethod
from collections.abc import AsyncIterator, Callable, Collection, Iterator
from contextlib import asynccontextmanager, contextmanager, suppress
from pathlib import Path
from secrets import token_hex
from typing import Any, TypeVar, cast

from pydantic import ValidationError

from iarnet.errors import IarnetError, NotFound, ProviderRefused, ProviderUnavailable, SpecMismatch, StaleEpoch
from iarnet.models.base import Value
from iarnet.models.component import HealthCheck
from iarnet.models.edge import DependencyCondition
from iarnet.models.instance import Instance, InstanceSpec, LogLine, LogQuery, PortBinding, ProbeResult
from iarnet.models.provider import (
    ProviderCapabilities,
    ProviderEvent,
    ProviderEventKind,
    ProviderHealth,
    ProviderInfo,
    UsageSample,
)
from iarnet.models.reconciliation import ManagedObject
from iarnet.models.resources import Capacity
from iarnet.models.sharing import ImagePolicy
from iarnet.models.workload import is_task_app
from iarnet.providers.base import ProviderPartition, SecretReader
from iarnet.providers.host.directories import remove_directory
from iarnet.providers.host.supervision import POLL_INTERVAL_S, Launch, SupervisedProgram
from iarnet.providers.host.usage import HostUsageSampler
from iarnet.providers.probe import probe_port
from iarnet.providers.readiness import poll_until_ready
from iarnet.providers.storage import add_storage_usage

T = TypeVar("T")

HOST_CAPABILITIES = ProviderCapabilities(
    workloads=(),
    volumes=False,
    publish_ports=False,
    image_store=False,
    app_networks=False,
    overlays=False,
    exec=False,
    port_inspection=False,
    container_options=("stop_grace_period_s",),
)
"""What `HostProvider` implements by itself."""

_RECORD_FILE = "instance.json"
_EVENT_INTERVAL_S = 0.5
_LOST = "Its supervisor ended without a result; the machine may have been restarted."


class HostRecord(Value):
    """The stored description of an instance. `id` has 32 random hexadecimal digits.

    Attributes:
        ports: As `Instance.ports`.
        details: What a subclass must remember, such as the paths that it has to remove.
    """

    id: str
    spec: InstanceSpec
    ports: tuple[PortBinding, ...] = ()
    details: dict[str, str] = {}

    @property
    def name(self) -> str:
        """The instance's name."""
        return self.spec.name


class HostProvider(ABC):
    """Implements `StorageControl` and `Shareable`. A subclass tells which program runs for an instance.

    Its hooks run while the instance is locked, and their `OSError` becomes `ProviderUnavailable`.
    """

    def __init__(self, info: ProviderInfo, directory: Path, owner: str, secrets: SecretReader) -> None:
        self.info = info
        self._directory = directory.absolute()
        self._owner = owner
        self._secrets = secrets
        self._is_borrowed = False
        self._epochs: dict[str, int] = {}
        self._sampler = HostUsageSampler()
        self._storage_sizes: dict[str, dict[str, int]] = {}

    @abstractmethod
    async def check_platform(self) -> str:
        """Describe the platform for `ProviderHealth.version`. Raises `IarnetError` if it is unusable."""

    @abstractmethod
    async def build_launch(self, record: HostRecord) -> Launch:
        """Prepare what the instance's program needs, and describe it. An error removes a new instance."""

    @abstractmethod
    async def clean_up(self, record: HostRecord) -> None:
        """Remove what a stopped instance has outside its directory."""

    @abstractmethod
    async def measure_disk(self, name: str) -> int:
        """Return the bytes that an instance has written. Raises `NotFound`."""

    def get_storage_directory(self) -> Path:
        """Return the directory below which instances write. It may not exist yet."""
        return self._directory

    async def create_record(self, spec: InstanceSpec) -> HostRecord:
        """Return the record of a new instance, which is stored before anything else is created."""
        return HostRecord(id=token_hex(16), spec=spec, ports=spec.ports)

    def describe(self, record: HostRecord) -> Instance:
        """Return an instance's current state. Blocks briefly."""
        spec, status = record.spec, self.get_program(record).read_status()
        return Instance(
            **{key: getattr(spec, key) for key in ("name", "app", "component", "replica", "revision", "epoch")},
            provider_id=self.info.id,
            spec_hash=spec.spec_hash,
            id=record.id,
            state=status.state,
            image=spec.image,
            ports=record.ports,
            exit_code=status.exit.exit_code if status.exit else None,
            oom_killed=bool(status.exit and status.exit.oom_killed),
            started_at=status.start.time if status.start else None,
            finished_at=status.exit.time if status.exit else None,
            message=status.exit.message if status.exit else _LOST if status.state == "lost" else "",
        )

    def get_host_port(self, record: HostRecord, port: int) -> int:
        """Return the port on the loopback interface at which a port of the instance is probed."""
        return next((each.host_port or port for each in record.ports if each.port == port), port)

    def get_program(self, record: HostRecord) -> SupervisedProgram:
        """Return the instance's program. Its directory is private to the node, and removed with the instance."""
        return SupervisedProgram(self._directory / record.spec.owner / record.name)

    async def require_record(self, name: str) -> HostRecord:
        """Return an instance's record. Raises `NotFound`."""
        if record := await self.run_blocking(self._read_record, name):
            return record
        hint = "List tasks with `iarnet tasks ls`."
        raise NotFound(f"Instance {name} was not found on {self.info.id}.", where=name, hint=hint)

    @asynccontextmanager
    async def lock_instance(self, spec: InstanceSpec) -> AsyncIterator[HostRecord]:
        """Lock an instance for the duration of the block, creating it if necessary. Raises like `deploy`."""
        self._require_supported(spec)
        await self._admit(spec.app, spec.epoch)
        async with self._lock(spec.name):
            record = await self.run_blocking(self._read_own_record, spec.name)
            if record is None:
                record = await self.create_record(spec)
                await self.run_blocking(self._write_record, record)
            elif (record.spec.app, record.spec.spec_hash) != (spec.app, spec.spec_hash):
                hint = "Remove that instance first."
                raise SpecMismatch(f"Instance {spec.name} exists with a different spec.", where=spec.name, hint=hint)
            yield record

    async def run_blocking(self, work: Callable[..., T], *arguments: Any) -> T:
        """Call a function in a thread. If cancelled, wait for it, so that no lock is released before its effect."""
        future = asyncio.ensure_future(asyncio.to_thread(work, *arguments))
        try:
            with self._translate_errors():
                return await asyncio.shield(future)
        except asyncio.CancelledError:
            await asyncio.gather(future, return_exceptions=True)
            raise

    async def capacity(self) -> Capacity:
        """Measure the machine."""
        await self.run_blocking(self._create_directory)
        return await self.run_blocking(self._sampler.measure_capacity, self._directory)

    async def deploy(self, spec: InstanceSpec) -> Instance:
        """Create the instance and start its program, unless it is running or must not run again."""
        async with self.lock_instance(spec) as record:
            await self.get_program(record).wait_until_settled()
            found = self.describe(record)
            is_final = spec.is_completed_by(found) or (found.state == "lost" and is_task_app(spec.app))
            if found.state == "running" or is_final:
                return found
            try:
                return await self._start(record)
            except IarnetError as error:
                if not error.retryable and self.describe(record).state == "created":
                    await self._delete(record)
                raise

    async def remove(self, name: str, epoch: int) -> bool:
        """Stop the instance, and delete all its files."""
        return await self._remove(name, epoch, "")

    async def release(self, app: str, epoch: int, volumes: tuple[str, ...] = ()) -> None:
        """Forget the application's epoch. It has no network and no volumes."""
        await self._admit(app, epoch)
        del self._epochs[app]

    async def list_managed_objects(self, owner: str) -> list[ManagedObject]:
        """List the owner's instances."""
        return [
            ManagedObject(kind="instance", id=i.id, name=i.name, app=i.app, component=i.component, instance=i)
            for i in await self.list_instances(owner)
        ]

    async def remove_managed_object(self, resource: ManagedObject, epoch: int) -> None:
        """Remove the instance that has this ID."""
        for record in await self.run_blocking(self._list_records, self._owner):
            if record.id == resource.id:
                await self._remove(record.name, epoch, record.id)

    async def measure_volumes(self, owner: str) -> dict[str, int]:
        """Return nothing: there are no volumes."""
        return {}

    async def is_disk_local(self) -> bool:
        """Return True."""
        return True

    async def read_free_bytes(self) -> int:
        """Return the free space of the file system to which instances write."""
        path = self.get_storage_directory()
        return await self.run_blocking(
            lambda: shutil.disk_usage(next(filter(Path.exists, (path, *path.parents)))).free
        )

    async def measure_storage(self, names: Collection[str]) -> dict[str, dict[str, int]]:
        """Measure what instances have written."""
        sizes = {}
        for name in names:
            with suppress(NotFound):
                sizes[name] = {f"{self._owner}/{name}": await self.measure_disk(name)}
        self._storage_sizes = sizes
        return sizes

    async def kill(self, name: str) -> None:
        """Send SIGKILL to all processes of the instance."""
        self.get_program(await self.require_record(name)).kill()

    async def stop(self, name: str) -> bool:
        """Send SIGTERM to all processes of the instance, and SIGKILL after its grace period."""
        return await self.get_program(await self.require_record(name)).stop()

    async def restart(self, name: str) -> Instance:
        """Stop the program and start it again."""
        async with self._lock(name):
            record = await self.require_record(name)
            await self.get_program(record).stop()
            return await self._start(record)

    async def inspect(self, name: str) -> Instance | None:
        """Read the instance's state from its files."""
        record = await self.run_blocking(self._read_record, name)
        return self.describe(record) if record else None

    async def list_instances(self, owner: str, app: str | None = None) -> list[Instance]:
        """Read the states of the owner's instances."""
        return await self.run_blocking(
            lambda: [self.describe(each) for each in self._list_records(owner) if app in (None, each.spec.app)]
        )

    async def wait_ready(
        self, spec: InstanceSpec, condition: DependencyCondition, started: Instance | None = None
    ) -> Instance:
        """Poll until the instance meets `condition`."""
        return await poll_until_ready(self, spec, condition, started)

    async def probe(self, name: str, check: HealthCheck) -> ProbeResult:
        """Run a TCP or HTTP health check on the loopback interface."""
        record = await self.require_record(name)
        if (found := self.describe(record)).state != "running":
            detail = found.exit_description if found.state == "exited" else found.state
            return ProbeResult(ready=False, running=False, detail=detail)
        if check.type == "none":
            return ProbeResult(ready=True)
        # A member must not learn what else listens on this machine.
        if check.type not in ("tcp", "http") or not check.port or self._is_borrowed:
            return ProbeResult(ready=False, detail=f"{self.info.id} cannot run this health check")
        return await probe_port(check, "127.0.0.1", self.get_host_port(record, check.port))

    async def logs(self, name: str, query: LogQuery) -> AsyncIterator[LogLine]:
        """Stream the log that the supervisor records."""
        async for line in self.get_program(await self.require_record(name)).read_log(name, query):
            yield line

    async def usage(self, owner: str) -> list[UsageSample]:
        """Sum the usage of each running instance's processes."""

        def sample() -> list[UsageSample]:
            statuses = {each.name: self.get_program(each).read_status() for each in self._list_records(owner)}
            running = {name: s.start for name, s in statuses.items() if s.start and s.state == "running"}
            return self._sampler.sample_usage(owner, running)

        return add_storage_usage(await self.run_blocking(sample), self._storage_sizes)

    async def events(self, owner: str) -> AsyncIterator[ProviderEvent]:
        """Poll the owner's instances, and report their changes."""
        known = {each.id: each for each in await self.list_instances(owner)}
        while True:
            await asyncio.sleep(_EVENT_INTERVAL_S)
            current = {each.id: each for each in await self.list_instances(owner)}
            for kind, instance in _list_changes(known, current):
                yield ProviderEvent(provider_id=self.info.id, kind=kind, instance=instance)
            known = current

    async def check_health(self) -> ProviderHealth:
        """Check the directory and the platform."""
        began = time.monotonic()
        try:
            await self.run_blocking(self._create_directory)
            with self._translate_errors():
                version = await self.check_platform()
        except IarnetError as error:
            return ProviderHealth(reachable=False, problem=error.message, hint=error.hint)
        return ProviderHealth(reachable=True, latency_s=time.monotonic() - began, version=version)

    async def aclose(self) -> None:  # noqa: B027 - not abstract
        """Do nothing: there is no connection."""

    def create_partition(self, owner: str, secrets: SecretReader, images: ImagePolicy) -> ProviderPartition:
        """Return a provider that sees only the instances of `owner`. It has the same capabilities."""
        partition = copy.copy(self)
        partition._owner, partition._secrets, partition._epochs = owner, secrets, {}
        partition._is_borrowed, partition._storage_sizes = True, {}
        return cast(ProviderPartition, partition)

    async def get_newest_epoch(self, app: str) -> int:
        """Return the newest epoch that the provider has seen of the application, or 0."""
        records = [] if app in self._epochs else await self.run_blocking(self._list_records, self._owner)
        return max([self._epochs.get(app, 0), *(each.spec.epoch for each in records if each.spec.app == app)])

    async def interrupt(self, app: str, epoch: int) -> None:
        """Stop the application's instances without taking any lock."""
        await self._admit(app, epoch)
        records = await self.run_blocking(self._list_records, self._owner)
        await asyncio.gather(*(self.get_program(each).stop() for each in records if each.spec.app == app))

    async def share_image(self, image: str) -> None:  # noqa: B027 - not abstract
        """Do nothing: there are no container images."""

    async def remove_images(self, *, keep_pending: bool = False) -> None:  # noqa: B027 - not abstract
        """Do nothing: there are no container images."""

    def _require_supported(self, spec: InstanceSpec) -> None:
        problems = {
            f"belongs to {spec.owner}": spec.owner != self._owner,
            f"is a {spec.workload}": spec.workload not in self.info.capabilities.workloads,
            "needs a GPU": spec.resources.gpu_millis,
            "has volumes or files": spec.volumes or spec.files,
        }
        if problem := next((text for text, applies in problems.items() if applies), ""):
            hint = "Choose another provider. See `iarnet providers ls`."
            raise ProviderRefused(f"{self.info.id} cannot run {spec.name}: it {problem}.", where=spec.name, hint=hint)

    async def _admit(self, app: str, epoch: int) -> None:
        if epoch < (newest := await self.get_newest_epoch(app)):
            raise StaleEpoch(
                f"Epoch {epoch} of {app} was superseded by a newer change (epoch {newest}).",
                where=self.info.id,
                hint=f"Follow the newer change with `iarnet status {app}`.",
            )
        self._epochs[app] = epoch

    async def _start(self, record: HostRecord) -> Instance:
        with self._translate_errors():
            launch = await self.build_launch(record)
        if (grace_period_s := record.spec.container.stop_grace_period_s) is not None:
            launch = launch.model_copy(update={"grace_period_s": grace_period_s})
        await self.run_blocking(self.get_program(record).start, launch)
        return self.describe(record)

    async def _remove(self, name: str, epoch: int, id: str) -> bool:
        async with self._lock(name):
            record = await self.run_blocking(self._read_own_record, name)
            if record is None or id not in ("", record.id):
                return False
            await self._admit(record.spec.app, epoch)
            was_killed = await self.get_program(record).stop()
            await self._delete(record)
            return was_killed

    async def _delete(self, record: HostRecord) -> None:
        with self._translate_errors():
            await self.clean_up(record)
        directory = self.get_program(record).directory
        # Renamed first: without its start file, a half-deleted instance would look as if it had never run.
        trash = directory.with_name(f".removed-{record.id}")
        await self.run_blocking(directory.rename, trash)
        for each in await self.run_blocking(lambda: [*trash.parent.glob(".removed-*")]):
            await self.run_blocking(remove_directory, each)

    @asynccontextmanager
    async def _lock(self, name: str) -> AsyncIterator[None]:
        """Lock an instance's directory against all processes. It is removed afterwards if it is empty."""
        directory = self._get_instance_directory(name)
        with self._translate_errors():
            while (descriptor := self._try_lock(directory)) is None:  # noqa: ASYNC110 - flock has no event
                await asyncio.sleep(POLL_INTERVAL_S)
        try:
            yield
        finally:
            with suppress(OSError):
                if os.path.samestat(os.fstat(descriptor), directory.stat()):
                    directory.rmdir()
            os.close(descriptor)

    def _try_lock(self, directory: Path) -> int | None:
        self._create_directory()
        directory.mkdir(0o700, parents=True, exist_ok=True)
        descriptor = None
        with suppress(BlockingIOError, FileNotFoundError):
            descriptor = os.open(directory, os.O_RDONLY)
            fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
            if os.path.samestat(os.fstat(descriptor), directory.stat()):  # its previous holder may have removed it
                return descriptor
        if descriptor is not None:
            os.close(descriptor)
        return None

    def _create_directory(self) -> None:
        self._directory.mkdir(0o700, parents=True, exist_ok=True)

    def _get_instance_directory(self, name: str) -> Path:
        if not name or "/" in name or "\0" in name or name.startswith("."):
            raise NotFound(f"{name[:100]!r} is not an instance name.", hint="List tasks with `iarnet tasks ls`.")
        return self._directory / self._owner / name

    def _read_record(self, name: str) -> HostRecord | None:
        return _load_record(self._get_instance_directory(name))

    def _read_own_record(self, name: str) -> HostRecord | None:
        """Return the record in a locked directory, or None if it is empty. Raises `SpecMismatch`."""
        directory = self._get_instance_directory(name)
        (directory / f"{_RECORD_FILE}.new").unlink(missing_ok=True)
        if (record := _load_record(directory)) or not any(directory.iterdir()):
            return record
        hint = f"Move {directory} away."
        raise SpecMismatch(f"The name {name} is used by files that IARNet does not manage.", where=name, hint=hint)

    def _write_record(self, record: HostRecord) -> None:
        draft = self.get_program(record).directory / f"{_RECORD_FILE}.new"
        with draft.open("w") as file:
            file.write(record.model_dump_json())
            file.flush()
            os.fsync(file)
        draft.rename(draft.with_name(_RECORD_FILE))

    def _list_records(self, owner: str) -> list[HostRecord]:
        try:
            names = sorted(name for name in os.listdir(self._directory / owner) if not name.startswith("."))
        except FileNotFoundError:
            return []
        return [record for name in names if (record := _load_record(self._directory / owner / name))]

    @contextmanager
    def _translate_errors(self) -> Iterator[None]:
        try:
            yield
        except (OSError, subprocess.TimeoutExpired) as error:
            hint = "Check the free disk space and the permissions. Run `iarnet doctor` for details."
            raise ProviderUnavailable(f"{self.info.id} failed: {error}", where=self.info.id, hint=hint) from error


def _load_record(directory: Path) -> HostRecord | None:
    try:
        return HostRecord.model_validate_json((directory / _RECORD_FILE).read_bytes())
    except (FileNotFoundError, ValidationError):
        return None


def _list_changes(
    before: dict[str, Instance], after: dict[str, Instance]
) -> Iterator[tuple[ProviderEventKind, Instance]]:
    for id in before.keys() - after.keys():
        yield "removed", before[id].model_copy(update={"state": "removed"})
    for id, instance in after.items():
        if id in before and (before[id].state, before[id].started_at) == (instance.state, instance.started_at):
            continue
        if instance.state == "running":
            yield "started", instance
        elif instance.state != "created":
            yield "died", instance
