"""The provider interface: what IARNet needs from a platform that runs instances.

Every provider implements `Provider`. The other protocols are optional: a provider declares them in its
`ProviderCapabilities`, and callers obtain them through `iarnet.providers.capabilities`.

The contract tests in `tests/contract/providers/` run against every implementation.
"""

from collections.abc import AsyncGenerator, AsyncIterator, Callable, Collection, Sequence
from contextlib import AbstractAsyncContextManager
from pathlib import Path
from typing import IO, Any, Protocol, runtime_checkable

from iarnet.models.component import EnvVar, HealthCheck
from iarnet.models.domains import Domain, IngressStatus
from iarnet.models.edge import DependencyCondition
from iarnet.models.firewall import EgressPolicy
from iarnet.models.image import BuildResult, PeerBuildRequest
from iarnet.models.image_pin import ImagePin
from iarnet.models.instance import (
    Instance,
    InstanceSpec,
    ListeningSocket,
    LogLine,
    LogQuery,
    OutputChunk,
    ProbeResult,
)
from iarnet.models.project import DEFAULT_PROJECT
from iarnet.models.provider import ProviderEvent, ProviderHealth, ProviderInfo, ProviderRegistration, UsageSample
from iarnet.models.reconciliation import ManagedObject
from iarnet.models.registry import ImageDescription, RegistryCredential
from iarnet.models.resources import Capacity
from iarnet.models.retention import StoredImage
from iarnet.models.sharing import ImagePolicy
from iarnet.models.traffic import AppNetwork
from iarnet.models.written_files import FileQuery, FileScan


class ImageSource(Protocol):
    """A source of images that a provider lacks, usually the engine that built them."""

    async def has_image(self, image: str) -> bool:
        """Return whether the source has the image."""

    def export_image(self, image: str) -> AsyncIterator[bytes]:
        """Stream the image as a `docker save` archive."""
        ...


@runtime_checkable
class IdentifiedImageSource(ImageSource, Protocol):
    """An image source that knows the IDs of its images, so that an image which is present needs no export."""

    async def get_image_id(self, image: str) -> str:
        """Return the image's ID as `sha256:HEX`, or "" if it is unknown."""
        ...


@runtime_checkable
class ImageCatalog(Protocol):
    """An image source that knows the CPU architectures of images, by Go's names such as `arm64`."""

    async def list_architectures(self, image: str) -> tuple[str, ...]:
        """Return the architectures that the source or the image's registry has; none if unknown. Never raises."""
        ...

    async def has_image_for(self, image: str, architecture: str) -> bool:
        """Return whether the source has the image, unless it pulled it for another architecture."""
        ...


@runtime_checkable
class ImagePublisher(Protocol):
    """An image source that pushes its images to registries."""

    async def describe_image(self, image: str) -> ImageDescription | None:
        """Describe an image, or return None if the source lacks it."""
        ...

    async def push_image(self, image: str, target: str) -> None:
        """Push an image under the name `target`, with the stored credential of that registry.

        Raises:
            ImageUnavailable: The registry refused the push.
            ProviderError: The registry is unreachable. The error is retryable.
        """
        ...


@runtime_checkable
class BuildEngines(Protocol):
    """An image source with several engines, which may hold one image name for different architectures."""

    def for_architecture(self, architecture: str) -> ImageSource:
        """Return the source for a provider with this architecture."""
        ...

    async def require_builder(self, component: str, architecture: str) -> None:
        """Raise `PrerequisiteMissing` unless an engine can build for an architecture."""
        ...


class PeerBuilds(Protocol):
    """Builds on a peer's provider. Declared by `capabilities.builds`; otherwise every method raises `Forbidden`."""

    async def build(self, build: PeerBuildRequest, context: IO[bytes], on_line: Callable[[str], None]) -> BuildResult:
        """Build an image from a tar archive of its context. Cancelling the call aborts the build.

        Raises:
            BuildFailed: The build failed, or exceeds the owner's limit on its time or its context.
            InsufficientCapacity: The image exceeds the borrower's limit, or the owner's disk is nearly full.
        """
        ...

    async def describe_image(self, image: str) -> ImageDescription | None:
        """Describe a built image, or return None if the peer lacks it."""
        ...

    def export_image(self, image: str) -> AsyncGenerator[bytes, None]:
        """Stream a built image as a `docker save` archive."""
        ...

    async def push_image(self, image: str, target: str, credential: RegistryCredential | None) -> None:
        """Push a built image under the name `target`. Raises as `ImagePublisher.push_image`."""

    async def remove_images(self, app: str) -> None:
        """Remove the application's built images that no instance uses."""


class ImageNamespace(Protocol):
    """The images of one borrower on an engine. `name` identifies the borrower, in letters and digits."""

    name: str

    def get_tag(self, image: str) -> str:
        """Return the engine's tag for the image that the borrower calls `image`."""
        ...

    async def pin_image(self, image: str) -> tuple[str, dict[str, Any]]:
        """Fetch an image that the borrower may use. Return a tag that it cannot move, and the image's description.

        Raises:
            ImageUnavailable: The image is not the borrower's, not shared and not public.
        """
        ...


@runtime_checkable
class LayerSource(IdentifiedImageSource, Protocol):
    """A source of one image that sends only the layers which a provider asks for."""

    async def read_config(self) -> bytes:
        """Return the image's configuration, which is untrusted."""
        ...

    async def download_layer(self, index: int, digest: str, file: IO[bytes], max_bytes: int) -> None:
        """Append an uncompressed layer to `file`.

        Raises:
            ImageUnavailable: Its content does not have this digest.
            InsufficientCapacity: It is larger than `max_bytes`.
        """
        ...


class SecretReader(Protocol):
    """Read-only access to secrets. Providers resolve a value immediately before they use it."""

    async def get(self, name: str) -> str:
        """Return the value of a secret. Raises `NotFound`."""
        ...

    async def resolve(self, env: EnvVar) -> str | None:
        """Return the variable's value with its secret substituted. Raises `NotFound` if the secret is missing."""
        ...


class ExecSession(Protocol):
    """A command running in an instance. The caller that started it must close it."""

    async def read(self) -> OutputChunk:
        """Return the next chunk of output; its data is empty once the command has exited."""
        ...

    async def write(self, data: bytes) -> None:
        """Write to the command's stdin. Raises `OSError` if the command has exited."""
        ...

    async def close_stdin(self) -> None:
        """Close the command's stdin. Its output can still be read."""
        ...

    async def resize(self, columns: int, rows: int) -> None:
        """Resize the command's TTY."""
        ...

    async def exit_code(self) -> int:
        """Return the exit code. Valid only after the output has ended."""
        ...

    def close(self) -> None:
        """Close the connection to the command."""


class ByteStream(Protocol):
    """One end of a TCP connection. All methods raise `OSError` or `IarnetError` once it is lost."""

    async def send(self, data: bytes) -> None:
        """Send data, and wait while the other end does not read."""

    async def close_send(self) -> None:
        """Tell the other end that no data follows. Receiving continues."""

    async def receive(self) -> bytes | None:
        """Return the next data, or None after the end."""


class Provider(Protocol):
    """A platform that runs instances, such as one Docker engine.

    Here and in the optional protocols, every method except `execute` is idempotent, and every method except
    `check_health` raises `ProviderUnavailable` if the platform is unreachable.
    """

    info: ProviderInfo

    async def capacity(self) -> Capacity:
        """Return total, used and available resources, measured now rather than read from configuration."""
        ...

    async def deploy(self, spec: InstanceSpec) -> Instance:
        """Create and start an instance with its network and volumes, without waiting for readiness.

        An existing instance with the same name, labels and spec hash is adopted. It is started if it is stopped,
        unless it is a job that has succeeded. Volumes that only the image declares outlive the instance too, and the
        next instance of the same replica mounts them. `Instance.volumes` reports all volumes.

        Raises:
            SpecMismatch: An instance with this name has other labels or another spec hash.
            StaleEpoch: The provider has already seen a newer epoch of the application.
            PortTaken: A host port is in use.
            ProviderRefused: The provider doesn't support the spec.
        """
        ...

    async def remove(self, name: str, epoch: int) -> bool:
        """Stop an instance as `stop` does and remove it, if it exists. Return whether it had to be killed.

        Raises:
            SpecMismatch: The name belongs to an unmanaged object.
            StaleEpoch: The provider has already seen a newer epoch of the application.
        """
        ...

    async def release(self, app: str, epoch: int, volumes: tuple[str, ...] = ()) -> None:
        """Remove the application's network, its gateway addresses and the given volumes (`{component}/{volume}`)."""
        ...

    async def list_managed_objects(self, owner: str) -> list[ManagedObject]:
        """List every resource that has the owner's label, regardless of its name."""
        ...

    async def remove_managed_object(self, resource: ManagedObject, epoch: int) -> None:
        """Stop and remove one managed resource by its ID, if it exists.

        Raises:
            SpecMismatch: The resource doesn't have the owner's label.
            Conflict: The resource is in use.
            StaleEpoch: The provider has already seen a newer epoch of the application.
        """
        ...

    async def measure_volumes(self, owner: str) -> dict[str, int]:
        """Return the size in bytes of the owner's volumes, by `ManagedObject.id`. Unknown sizes are omitted."""
        ...

    async def stop(self, name: str) -> bool:
        """Send an instance its stop signal, then SIGKILL after its grace period. Return whether it had to be killed.

        Raises:
            NotFound: The instance does not exist.
        """
        ...

    async def restart(self, name: str) -> Instance:
        """Restart an instance in place, keeping its name, spec and address. Raises `NotFound`."""
        ...

    async def inspect(self, name: str) -> Instance | None:
        """Return the instance's current state, or None if there is no managed instance with this name."""

    async def list_instances(self, owner: str, app: str | None = None) -> list[Instance]:
        """List the owner's instances, running or not. The platform should filter by label, not the client."""
        ...

    async def wait_ready(
        self, spec: InstanceSpec, condition: DependencyCondition, started: Instance | None = None
    ) -> Instance:
        """Wait until the instance meets `condition`, and return it. Never changes the instance.

        `iarnet.providers.readiness.poll_until_ready` implements this with `inspect` and `probe`.

        Args:
            spec: The spec with which the instance was deployed.
            condition: `healthy` must be met within the health check's start period, `completed` within 1,500 s.
            started: The instance's last known state, which may save an inspection.

        Raises:
            InstanceExited: The instance exited or disappeared.
            NotReady: It did not meet the condition in time.
            WrongPort: It listens on a different port than declared.
        """
        ...

    async def probe(self, name: str, check: HealthCheck) -> ProbeResult:
        """Run a health check once. Raises `NotFound` if the instance doesn't exist."""
        ...

    def logs(self, name: str, query: LogQuery) -> AsyncIterator[LogLine]:
        """Stream the instance's log lines, oldest first. Raises `NotFound`."""
        ...

    async def usage(self, owner: str) -> list[UsageSample]:
        """Return a resource usage sample for each of the owner's running instances."""

    def events(self, owner: str) -> AsyncIterator[ProviderEvent]:
        """Stream the lifecycle events of the owner's instances, from now on and indefinitely.

        Events are delivered as early as possible, so `inspect` may return more detail about an exited instance.

        Raises:
            ProviderUnavailable: The connection was lost.
        """
        ...

    async def check_health(self) -> ProviderHealth:
        """Check that the platform is reachable and usable. Never raises; problems are reported in the result."""
        ...

    async def aclose(self) -> None:
        """Close all connections. Instances keep running."""


class ImageStore(Protocol):
    """Images that are fetched before an instance starts. Declared by `capabilities.image_store`."""

    async def ensure_image(
        self, image: str, source: ImageSource | None = None, project: str = DEFAULT_PROJECT
    ) -> None:
        """Make the image available: use the local copy, else load it from `source`, else pull it for `project`.

        Raises:
            ImageUnavailable: The image could not be loaded or pulled.
        """
        ...

    async def list_image_volume_paths(self, image: str) -> list[str] | None:
        """Return the paths at which instances of the image get image volumes, or None if it is not present."""
        ...


@runtime_checkable
class PinnedImageStore(Protocol):
    """An image store that runs the image in a spec's pin, wherever its tag points."""

    async def ensure_pinned_image(self, image: str, pin: ImagePin, source: ImageSource | None, project: str) -> None:
        """Make a pinned image available. Raises as `ImageStore.ensure_image`."""

    async def list_pinned_volume_paths(self, image: str, pin: ImagePin) -> list[str] | None:
        """Return the `VOLUME` paths of a pinned image, or None if it is not present."""


@runtime_checkable
class ImageRemoval(Protocol):
    """An image store whose images the node removes. A cluster's kubelets collect theirs by themselves."""

    async def list_own_images(self, references: Collection[str]) -> list[StoredImage]:
        """Return the images that this installation has built, and those of `references` that nobody else claims.

        Another installation claims what it has built, and any program claims a prebuilt image by a tag.
        """
        ...

    async def remove_image(self, name: str) -> bool:
        """Remove a name that `list_own_images` returned. Return False if it is missing or a container uses it."""
        ...


@runtime_checkable
class BuildCache(Protocol):
    """A provider whose engine builds images for this node."""

    async def prune_build_cache(self, max_bytes: int | None, *, dry_run: bool) -> int:
        """Remove the cached layers of removed images, then any cache above `max_bytes`. Return the freed bytes."""
        ...


@runtime_checkable
class ImageTags(Protocol):
    """An image source that resolves tags. Nothing is downloaded."""

    async def find_pin(self, image: str) -> ImagePin | None:
        """Return the pin of the image that a name or an ID refers to on the build engine, or None."""

    async def fetch_digest(self, image: str, project: str) -> str:
        """Ask the image's registry for its digest, with the project's credential. Raises `IarnetError`."""
        ...


@runtime_checkable
class ImageAccess(Protocol):
    """An image source that also knows who may use an image."""

    async def require_image_access(self, image: str, *, app: str, project: str) -> None:
        """Raise an `IarnetError` unless an application, or a task, may run an image that it does not build."""
        ...


class RegistryImages(Protocol):
    """An image store whose platform can only pull. Declared by `capabilities.image_delivery`. Nothing is changed."""

    async def is_image_pushed(self, image: str) -> bool:
        """Return whether the provider's registry has a built image, so that it needs no builder.

        Raises:
            PrerequisiteMissing: No registry is configured, or the provider would have no login for it.
            ProviderError: The registry is unreachable or refuses the credential.
        """
        ...

    async def check_image(self, app: str, image: str, source: ImageSource | None, project: str) -> None:
        """Raise the error that ensuring and deploying an application's image would raise, if it is known now."""
        ...


class HostPorts(Protocol):
    """The ports of the provider's host. Declared by `capabilities.publish_ports`."""

    async def is_host_port_free(self, port: int, protocol: str = "tcp", *, published: bool = True) -> bool:
        """Return whether a host port can be bound.

        With `published`, check the address on which ports are published. Otherwise check a host address that is
        private to one application.
        """
        ...


class AppNetworks(Protocol):
    """A network per application, with addresses for a gateway. Declared by `capabilities.app_networks`."""

    async def ensure_network(
        self, app: str, address_count: int = 1, network_size: int = 0, project: str = DEFAULT_PROJECT
    ) -> AppNetwork:
        """Return the application's network, creating it if necessary.

        Repeated calls return the same subnet and addresses.

        Args:
            app: Application name.
            address_count: Number of service addresses to return. The gateway can listen on each of them.
            network_size: Number of instances that a new network must hold, in addition to their replacements during a
                rolling update.
            project: See `InstanceSpec.network_project`.

        Raises:
            InsufficientCapacity: No subnet is free, or the network has fewer service addresses.
        """
        ...


@runtime_checkable
class NetworkLookup(Protocol):
    """A view of application networks that creates none. See `capabilities.firewall`."""

    async def find_network(self, app: str, project: str = DEFAULT_PROJECT) -> AppNetwork | None:
        """Return the application's network with its first service address, or None if it has no network."""
        ...


@runtime_checkable
class EgressControl(Protocol):
    """A filter on what leaves an application's network. See `capabilities.firewall`."""

    async def restrict_egress(self, app: str, policy: EgressPolicy | None) -> None:
        """Replace the filter of the application's network, if it has a network. None removes the filter.

        The filter applies to running instances at once. It ends with the network, or when the host restarts.
        """
        ...


class NativeServices(Protocol):
    """A platform whose own services carry the traffic. Declared by `capabilities.native_services`.

    Its `Gateway` manages these services. If it has a `host_port_range`, all applications share these ports. Otherwise
    each published component gets a load balancer with ports of its own.
    """

    def resolves_name(self, app: str, component: str) -> bool:
        """Return whether the platform resolves a component's name even in instances that were created before it."""
        ...

    def get_service_host(self, app: str, component: str) -> str:
        """Return the host name at which other applications find a component."""
        ...

    async def get_public_host(self) -> str:
        """Return the host of published ports, "" if it is unknown, or `PENDING_PUBLIC_HOST` for load balancers."""
        ...

    async def describe_ingresses(self, domains: Sequence[Domain]) -> dict[str, IngressStatus]:
        """Return the status of each domain that the platform has been given, by host. Raises `IarnetError`."""
        ...


class Exec(Protocol):
    """Commands in running instances. Declared by `capabilities.exec`."""

    async def execute(
        self, name: str, command: Sequence[str], *, stdin: bool = False, tty: bool = False
    ) -> ExecSession:
        """Start a command in the instance's container. Not idempotent: every call runs the command again.

        Args:
            name: Instance name.
            command: Argument vector.
            stdin: Attach the command's stdin.
            tty: Allocate a pseudo-terminal.

        Raises:
            NotFound: The instance doesn't exist.
            Conflict: The instance is not running.
        """
        ...


class PortInspection(Protocol):
    """The sockets of running instances. Declared by `capabilities.port_inspection`."""

    async def list_listeners(self, name: str) -> tuple[ListeningSocket, ...] | None:
        """Return the TCP sockets that the instance listens on, or None if the provider can't inspect them.

        Raises:
            NotFound: The instance doesn't exist.
        """
        ...


class PortForwarding(Protocol):
    """Connections to ports that are not published. Declared by `capabilities.port_forwarding`."""

    def connect(self, name: str, port: int) -> AbstractAsyncContextManager[ByteStream]:
        """Connect to a TCP port of an instance for the block.

        Raises:
            NotFound: The instance doesn't exist.
            Conflict: The instance is not running.
            NotReady: The connection was refused. A provider that learns it later yields a stream whose `receive`
                raises this, or that ends at once.
        """
        ...


class Freezing(Protocol):
    """Suspending all processes of an instance without their knowledge. Declared by `capabilities.freezing`."""

    async def freeze(self, name: str, duration_s: float) -> bool:
        """Keep an instance frozen for a duration from now, or thaw it with zero.

        It thaws without another call: when the duration ends, or when the node that owns the provider stops or
        starts. Until then it counts as running, and its probes report `frozen`.

        Returns:
            Whether it was frozen when the call arrived.

        Raises:
            NotFound: The instance doesn't exist.
            Conflict: The instance is to be frozen, but is not running.
        """
        ...


class DiskMeasurement(Protocol):
    """The disk usage of instances. Declared by `capabilities.disk_limit="measured"`."""

    async def measure_disk(self, name: str) -> int:
        """Return the bytes that an instance has written and not deleted, without its image. Raises `NotFound`."""
        ...


@runtime_checkable
class StorageControl(Provider, Protocol):
    """A provider whose disk this node keeps from filling up."""

    async def is_disk_local(self) -> bool:
        """Return whether `read_free_bytes` costs only a system call."""
        ...

    async def read_free_bytes(self) -> int:
        """Return the free space of the disk to which instances write."""
        ...

    async def measure_storage(self, names: Collection[str]) -> dict[str, dict[str, int]]:
        """Return the bytes that each existing instance occupies, by directory. `usage` reports the latest result."""
        ...

    async def kill(self, name: str) -> None:
        """Send SIGKILL to an instance if it runs, and keep all of its files. Raises `NotFound`."""


class TaskFiles(Protocol):
    """The input and output files of a task's instance. Declared by `capabilities.task_files`.

    The instance finds the two directories in `IARNET_INPUT_DIR` and `IARNET_OUTPUT_DIR`, which the provider sets.
    Only an instance with `spec.task_files` has them. Any user in it can read the first and write the second.
    """

    async def stage_files(self, spec: InstanceSpec, inputs: IO[bytes]) -> None:
        """Prepare both directories before `deploy`, without starting anything. `remove` deletes them.

        The caller stages the files before every `deploy` of an instance that has not started, and keeps `inputs` open
        until the instance has started. A provider may therefore defer the copying until then.

        Args:
            spec: The spec that `deploy` will get.
            inputs: A seekable, uncompressed tar archive with relative names, which may have no entries. It is trusted
                to hold only files and directories, each after its parent.
        """

    def export_outputs(self, name: str, offset: int = 0) -> AsyncGenerator[bytes, None]:
        """Stream the output directory of an exited instance as a tar archive with relative names.

        Its content is untrusted. Symbolic links are never followed. Unchanged files give the same archive again.
        With `spec.workdir_outputs`, it includes what the instance has written below its working directory.

        Args:
            name: The instance.
            offset: How many bytes of the archive the caller has. Unless it is zero, they are replaced by one chunk
                with their SHA-256 as 32 bytes, which is that of the whole archive if that is shorter.

        Raises:
            NotFound: The instance or its output directory no longer exists.
        """
        ...


class WrittenFiles(Protocol):
    """The files that instances have written outside their mounts. Declared by `capabilities.written_files`.

    The files of the spec, and those that `iarnet.providers.written_paths` ignores, do not count. Every method raises
    `NotFound` if the instance does not exist, and `StaleEpoch` if it takes an epoch and a newer one was seen.
    """

    async def scan_files(self, name: str, query: FileQuery) -> FileScan:
        """Return the directories in which an instance has written data."""
        ...

    def export_files(self, name: str, include: tuple[str, ...] = ()) -> AsyncGenerator[bytes, None]:
        """Stream what a scan of a stopped instance finds, with its parent directories, as an untrusted tar archive.

        Names are relative to the root. Owners, modes and links are preserved, and no link is followed.
        """
        ...

    async def keep_container(self, name: str, epoch: int, id: str) -> None:
        """Stop an instance and rename it to `build_kept_name(id)`, which frees its name.

        It never runs again, has no events, and is listed only as a managed object of the kind `kept-container`.
        Under its new name it can be scanned, exported, and removed with any epoch.
        """


class ContainerProvider(Provider, ImageStore, HostPorts, AppNetworks, Exec, PortInspection, Protocol):
    """A provider that implements every optional protocol, as a container engine does."""


class ProviderPartition(ContainerProvider, Protocol):
    """A provider for the objects of another member, which have an owner label of their own."""

    async def get_newest_epoch(self, app: str) -> int:
        """Return the epoch with which this node can remove an application's objects."""

    async def interrupt(self, app: str, epoch: int) -> None:
        """Stop all that runs for an application, without waiting for its deployments. Those before `epoch` fail."""

    async def share_image(self, image: str) -> None:
        """Let the member use one of this node's own images, if it exists."""

    async def remove_images(self, *, keep_pending: bool = False) -> None:
        """Remove the member's images, except those that an instance uses.

        With `keep_pending`, also keep those that were requested and not yet deployed, whether complete or not.
        """


@runtime_checkable
class Shareable(Protocol):
    """A provider that can run the instances of other members."""

    def create_partition(self, owner: str, secrets: SecretReader, images: ImagePolicy) -> ProviderPartition:
        """Return a provider on the same platform that sees and changes only the objects and images of `owner`."""


@runtime_checkable
class AdmissionControl(Protocol):
    """A provider whose platform has rules of its own for users and resources."""

    async def check_admission(self, spec: InstanceSpec, source: ImageSource | None) -> None:
        """Raise the `ProviderRefused` that deploying an instance would raise for these rules, if it is known now."""
        ...

    async def find_volume_user(self, spec: InstanceSpec, source: ImageSource | None) -> str | None:
        """Return the `UID[:GID]` of a helper that fills new volumes for an instance, or None to leave it as root.

        Raises:
            ProviderRefused: The instance needs root, which the platform does not allow.
        """
        ...


@runtime_checkable
class AccessCheck(Protocol):
    """A provider whose account may be allowed only some of its operations."""

    async def check_access(self) -> ProviderHealth:
        """Check as `check_health` does, but contact the platform now and check every permission. Never raises."""
        ...


@runtime_checkable
class LingeringTasks(Protocol):
    """A provider on which an exited task can still hold capacity, for example to keep its outputs readable."""

    async def free_task(self, name: str) -> None:
        """Free the capacity of an exited task, if it exists. Its exit code and log stay, but its outputs may not."""


@runtime_checkable
class RegistrationResolver(Protocol):
    """A factory whose registrations have defaults that must not change once instances depend on them."""

    async def resolve_registration(self, registration: ProviderRegistration) -> ProviderRegistration:
        """Return the registration to store, with those defaults filled in. May contact the platform."""
        ...


class ProviderFactory(Protocol):
    """Creates the providers of one type from their registrations."""

    async def create_registered(
        self, info: ProviderInfo, registration: ProviderRegistration, directory: Path
    ) -> Provider:
        """Create a provider without connecting to it. `directory` is private, and deleted along with the provider.

        Raises:
            InvalidInput: The URL or the configuration is invalid.
            NotFound: A referenced secret doesn't exist.
        """
        ...


class Providers(Protocol):
    """Lookup of the providers that this node is connected to."""

    def get(self, provider_id: str) -> Provider:
        """Return the provider with this ID. Raises `NotFound`."""
        ...

    def all(self) -> list[Provider]:
        """Return all connected providers."""
