"""The provider that runs instances on another node's provider."""

import re
import time
from collections.abc import AsyncGenerator, AsyncIterator, Collection, Sequence
from contextlib import AbstractAsyncContextManager, aclosing
from typing import IO

from pydantic import ValidationError

from iarnet.errors import IarnetError, ImageUnavailable, ProviderRefused, ProviderUnavailable
from iarnet.models.component import HealthCheck
from iarnet.models.edge import DependencyCondition
from iarnet.models.firewall import EgressPolicy
from iarnet.models.instance import Instance, InstanceSpec, ListeningSocket, LogLine, LogQuery, ProbeResult
from iarnet.models.project import DEFAULT_PROJECT
from iarnet.models.provider import ProviderEvent, ProviderHealth, ProviderInfo, UsageSample
from iarnet.models.reconciliation import ManagedObject
from iarnet.models.resources import Capacity, Resources
from iarnet.models.retention import StoredImage
from iarnet.models.traffic import AppNetwork
from iarnet.models.volume_helper import is_volume_helper
from iarnet.models.workload import build_task_instance_name, is_job_instance, is_task_app
from iarnet.models.written_files import FileQuery, FileScan
from iarnet.network.base import CALL_TIMEOUT_S, PeerCalls
from iarnet.planning.desired_state import format_instance_name
from iarnet.providers.base import ByteStream, ImageSource, SecretReader
from iarnet.providers.peer import methods, task_files
from iarnet.providers.peer.archives import receive_archive
from iarnet.providers.peer.codec import decode_reply, invalid_reply_error
from iarnet.providers.peer.connection import PeerConnection
from iarnet.providers.peer.exec import PeerExecSession
from iarnet.providers.peer.images import send_image
from iarnet.providers.peer.methods import Arguments, Feed, InstanceArguments, NoArguments, Result
from iarnet.providers.peer.port_forwarding import open_peer_connection
from iarnet.providers.peer.secrets import list_secret_names, read_secrets
from iarnet.providers.peer.written_files import receive_files
from iarnet.providers.staged_inputs import StagedInputs
from iarnet.runtime.tracing import trace_methods

# Instances become part of workflow payloads.
_MAX_INSTANCE_BYTES = 64 * 1024
_MAX_LINE_CHARS = 128 * 1024
_INSTANCE_NAME = re.compile(r"[a-z0-9][a-z0-9-]{0,120}")


@trace_methods("peer", "ensure_image", "deploy", "ensure_network", "remove", "release", "restart")
class PeerProvider:
    """Forwards the provider contract to the peer `info.node_id`, and checks what that peer returns.

    The peer derives the owner label from this node's identity, so the `owner` of a call is never sent.

    Args:
        info: The provider's description on this node; `check_health` updates it.
        calls: Calls to the members of the network.
        owner: The installation whose instances this provider runs.
        secrets: The source of the secrets that are sent with `deploy`.
        is_confirmed: See `PeerConnection`.
    """

    def __init__(
        self, info: ProviderInfo, calls: PeerCalls, *, owner: str, secrets: SecretReader, is_confirmed: bool = True
    ) -> None:
        self.info = info
        self.connection = PeerConnection(
            calls, node_id=info.node_id, remote_id=info.remote_id, provider_id=info.id, is_confirmed=is_confirmed
        )
        self._call = self.connection.call
        self._owner = owner
        self._secrets = secrets
        self._staged = StagedInputs(info.id)

    async def capacity(self) -> Capacity:
        """Return the capacity that the peer reports."""
        capacity = await self._call(methods.CAPACITY, NoArguments())
        if capacity.available.minus(capacity.total) != Resources():
            raise invalid_reply_error(self.info.id, "its free capacity exceeds its total")
        return capacity

    async def ensure_image(
        self, image: str, source: ImageSource | None = None, project: str = DEFAULT_PROJECT
    ) -> None:
        """Send the layers that the peer lacks, or let it pull the image if `source` does not have it."""
        await send_image(self.connection, self._name_image(image), source, self.info.architecture)

    async def list_image_volume_paths(self, image: str) -> list[str] | None:
        """Return the image's `VOLUME` paths, or None if the peer does not have the image for this node."""
        return await self._call(methods.LIST_IMAGE_VOLUME_PATHS, self._name_image(image))

    async def list_own_images(self, references: Collection[str]) -> list[StoredImage]:
        """Describe the named images that the peer has for this node."""
        names, found = sorted(references), list[StoredImage]()
        for start in range(0, len(names), methods.MAX_LISTED_IMAGES):
            batch = tuple(names[start : start + methods.MAX_LISTED_IMAGES])
            reply = await self._call(methods.LIST_OWN_IMAGES, methods.ImageListArguments(images=batch))
            found += {each.name: each for each in reply if each.name in batch}.values()
        return found

    async def remove_image(self, name: str) -> bool:
        """Let the peer remove an image that it has for this node."""
        return await self._call(methods.REMOVE_IMAGE, self._name_image(name))

    async def deploy(self, spec: InstanceSpec) -> Instance:
        """Send the spec with the values of its secrets. Raises `ProviderRefused` if the peer may not see them."""
        # Until then, `info` has the trust of the previous process.
        await self.connection.wait_for_confirmation()
        self._validate_spec(spec)
        arguments = methods.DeployArguments(spec=spec, secrets=await read_secrets(spec, self._secrets))
        if inputs := self._staged.find(spec.name):
            return self._accept_deployed(await task_files.deploy_with_files(self.connection, arguments, inputs), spec)
        return self._accept_deployed(await self._call(methods.DEPLOY, arguments), spec)

    async def wait_ready(
        self, spec: InstanceSpec, condition: DependencyCondition, started: Instance | None = None
    ) -> Instance:
        """Let the peer wait for the condition, so that polling does not cross the network."""
        arguments = methods.WaitArguments(spec=spec, condition=condition)
        try:
            return self._accept(await self._call(methods.WAIT_READY, arguments), spec.name)
        except IarnetError as error:
            error.observed = error.observed if error.component == spec.component else {}
            raise

    async def ensure_network(
        self, app: str, address_count: int = 1, network_size: int = 0, project: str = DEFAULT_PROJECT
    ) -> AppNetwork:
        """Return the application's network on the peer."""
        arguments = methods.NetworkArguments(
            app=app, address_count=address_count, network_size=network_size, project=project
        )
        network = await self._call(methods.ENSURE_NETWORK, arguments)
        if len(network.addresses) < address_count:
            raise invalid_reply_error(self.info.id, "the network has too few addresses")
        return network

    async def find_network(self, app: str, project: str = DEFAULT_PROJECT) -> AppNetwork | None:
        """Return the application's network on the peer, if it exists."""
        network = await self._call(methods.FIND_NETWORK, methods.NetworkArguments(app=app, project=project))
        if network and not network.addresses:
            raise invalid_reply_error(self.info.id, "the network has no address")
        return network

    async def restrict_egress(self, app: str, policy: EgressPolicy | None) -> None:
        """Have the owner replace the filter of the application's network."""
        await self._call(methods.RESTRICT_EGRESS, methods.EgressArguments(app=app, policy=policy))

    async def remove(self, name: str, epoch: int) -> bool:
        """Stop and remove the instance."""
        self._staged.discard(name)
        return await self._call(methods.REMOVE, methods.RemoveArguments(name=name, epoch=epoch))

    async def release(self, app: str, epoch: int, volumes: tuple[str, ...] = ()) -> None:
        """Remove the application's network and the given volumes."""
        await self._call(methods.RELEASE, methods.ReleaseArguments(app=app, epoch=epoch, volumes=volumes))

    async def list_managed_objects(self, owner: str) -> list[ManagedObject]:
        """List this node's resources on the peer."""
        found = await self._call(methods.LIST_MANAGED_OBJECTS, NoArguments()) if owner == self._owner else []
        return [each.model_copy(update={"instance": each.instance and self._accept(each.instance)}) for each in found]

    async def remove_managed_object(self, resource: ManagedObject, epoch: int) -> None:
        """Remove one of this node's resources on the peer."""
        named = resource.model_copy(update={"instance": None})
        await self._call(methods.REMOVE_MANAGED_OBJECT, methods.RemoveObjectArguments(resource=named, epoch=epoch))

    async def measure_volumes(self, owner: str) -> dict[str, int]:
        """Return the sizes of this node's volumes on the peer."""
        return await self._call(methods.MEASURE_VOLUMES, NoArguments()) if owner == self._owner else {}

    async def measure_disk(self, name: str) -> int:
        """Let the peer measure what the instance has written."""
        return await self._call(methods.MEASURE_DISK, InstanceArguments(name=name))

    async def stage_files(self, spec: InstanceSpec, inputs: IO[bytes]) -> None:
        """Keep the archive for `deploy`, which sends it."""
        self._staged.add(spec.name, inputs)

    async def scan_files(self, name: str, query: FileQuery) -> FileScan:
        """Let the peer find the data that the instance has written."""
        return await self._call(methods.SCAN_FILES, methods.ScanArguments(name=name, query=query))

    def export_files(self, name: str, include: tuple[str, ...] = ()) -> AsyncGenerator[bytes, None]:
        """Stream the data that the instance has written."""
        return receive_files(self.connection, methods.ExportArguments(name=name, include=include))

    async def keep_container(self, name: str, epoch: int, id: str) -> None:
        """Let the peer keep the stopped container."""
        await self._call(methods.KEEP_CONTAINER, methods.KeepArguments(name=name, epoch=epoch, id=id))

    def export_outputs(self, name: str, offset: int = 0) -> AsyncGenerator[bytes, None]:
        """Stream the instance's output directory. The peer skips what this node has."""
        return receive_archive(
            self.connection, methods.EXPORT_OUTPUTS, methods.OutputArguments(name=name, offset=offset)
        )

    async def stop(self, name: str) -> bool:
        """Stop the instance."""
        return await self._call(methods.STOP, InstanceArguments(name=name))

    async def freeze(self, name: str, duration_s: float) -> bool:
        """Let the peer freeze or thaw the instance. The peer keeps the timer."""
        return await self._call(methods.FREEZE, methods.FreezeArguments(name=name, duration_s=duration_s))

    async def restart(self, name: str) -> Instance:
        """Restart the instance in place."""
        return self._accept(await self._call(methods.RESTART, InstanceArguments(name=name)), name)

    async def inspect(self, name: str) -> Instance | None:
        """Return the instance's state, or None."""
        found = await self._call(methods.INSPECT, InstanceArguments(name=name))
        return self._accept(found, name) if found else None

    async def list_instances(self, owner: str, app: str | None = None) -> list[Instance]:
        """List this node's instances on the peer."""
        found = (
            await self._call(methods.LIST_INSTANCES, methods.ListArguments(app=app)) if owner == self._owner else []
        )
        return [self._accept(each) for each in found if app in (None, each.app)]

    async def probe(self, name: str, check: HealthCheck) -> ProbeResult:
        """Let the peer run a health check once."""
        return await self._call(
            methods.PROBE, methods.ProbeArguments(name=name, check=check), extra_s=check.timeout_s
        )

    async def list_listeners(self, name: str) -> tuple[ListeningSocket, ...] | None:
        """Return the instance's listening TCP sockets, or None."""
        found = await self._call(methods.LIST_LISTENERS, InstanceArguments(name=name))
        if any(not 0 < each.port < 65536 for each in found or ()):
            raise invalid_reply_error(self.info.id, "a port is out of range")
        return found

    async def execute(
        self, name: str, command: Sequence[str], *, stdin: bool = False, tty: bool = False
    ) -> PeerExecSession:
        """Start a command in the instance."""
        arguments = methods.ExecuteArguments(name=name, command=tuple(command), stdin=stdin, tty=tty)
        session = PeerExecSession(self.connection, arguments)
        await session.wait_until_started()
        return session

    def connect(self, name: str, port: int) -> AbstractAsyncContextManager[ByteStream]:
        """Connect to a port of the instance through the peer."""
        return open_peer_connection(self.connection, name, port)

    async def logs(self, name: str, query: LogQuery) -> AsyncIterator[LogLine]:
        """Stream the instance's log lines. Without `follow`, callers collect them, so the stream must end."""
        arguments, count = methods.LogArguments(name=name, query=query), 0
        async with aclosing(self._follow(methods.LOGS, arguments, None if query.follow else CALL_TIMEOUT_S)) as lines:
            async for line in lines:
                count += 1
                # A platform may count lines differently, so `tail` is not exact.
                if not query.follow and query.tail is not None and count > 2 * query.tail + 100:
                    raise invalid_reply_error(self.info.id, "it has more log lines than were requested")
                yield line.model_copy(update={"instance": name, "text": line.text[:_MAX_LINE_CHARS]})

    async def usage(self, owner: str) -> list[UsageSample]:
        """Return the usage of this node's instances on the peer."""
        samples = await self._call(methods.USAGE, NoArguments()) if owner == self._owner else []
        if any(min(each.cpu_millis, each.memory_bytes) < 0 for each in samples):
            raise invalid_reply_error(self.info.id, "a usage is negative")
        return samples

    async def events(self, owner: str) -> AsyncIterator[ProviderEvent]:
        """Stream the events of this node's instances on the peer."""
        async with aclosing(self._follow(methods.EVENTS, NoArguments())) as events:
            async for event in events:
                if owner == self._owner:
                    accepted = {"provider_id": self.info.id, "instance": self._accept(event.instance)}
                    yield event.model_copy(update=accepted)
        raise ProviderUnavailable(
            f"Provider {self.info.id} closed its event stream.",
            where=self.info.id,
            hint="See `iarnet network peers ls`.",
        )

    async def is_host_port_free(self, port: int, protocol: str = "tcp", *, published: bool = True) -> bool:
        """Return whether the peer lets this node bind a host port."""
        arguments = methods.PortArguments.model_validate({"port": port, "protocol": protocol, "published": published})
        return await self._call(methods.IS_HOST_PORT_FREE, arguments)

    async def check_health(self) -> ProviderHealth:
        """Check the peer and its provider, and update `info`. The latency is that of the whole call."""
        started = time.monotonic()
        try:
            report = await self._call(methods.CHECK_HEALTH, NoArguments())
        except IarnetError as error:
            return ProviderHealth(
                reachable=False, problem=error.message, hint=error.hint or "See `iarnet network peers ls`."
            )
        if report.health.reachable:
            found = {"architecture": report.architecture, "capabilities": report.capabilities}
            self.info = self.info.model_copy(update=found)
        return report.health.model_copy(update={"latency_s": time.monotonic() - started})

    async def aclose(self) -> None:
        """Do nothing: the connections belong to the network."""

    async def _follow(
        self, feed: Feed[Arguments, Result], arguments: Arguments, timeout_s: float | None = None
    ) -> AsyncGenerator[Result, None]:
        async with self.connection.open_stream(feed.name, arguments) as stream:
            while (reply := await stream.receive(timeout_s)) is not None:
                yield decode_reply(feed.result, reply, self.info.id, verbatim=feed.result is LogLine)

    def _name_image(self, image: str) -> methods.ImageArguments:
        try:
            return methods.ImageArguments(image=image)
        except ValidationError:
            message = f"{image} is not a valid image name."
            raise ImageUnavailable(message, where=self.info.id, hint="Check the image name and tag.") from None

    def _validate_spec(self, spec: InstanceSpec) -> None:
        if spec.owner != self._owner:
            raise ProviderRefused(
                f"{spec.name} belongs to {spec.owner}, but provider {self.info.id} runs instances of {self._owner}.",
                where=self.info.id,
                hint="Deploy it from the node that owns it.",
            )
        if list_secret_names(spec) and not self.info.trusted_with_secrets:
            raise ProviderRefused(
                f"{spec.component} uses secrets, and provider {self.info.id} is not trusted with them.",
                where=self.info.id,
                component=spec.component,
                hint="Add its node to network.trust on this node, or run the component elsewhere.",
            )

    def _accept_deployed(self, instance: Instance, spec: InstanceSpec) -> Instance:
        identity = (spec.app, spec.component, spec.replica, spec.spec_hash)
        if (instance.app, instance.component, instance.replica, instance.spec_hash) != identity:
            raise invalid_reply_error(self.info.id, f"{spec.name} does not match its spec")
        return self._accept(instance, spec.name)

    def _accept(self, instance: Instance, name: str = "") -> Instance:
        """Return a reported instance as one of this provider, so that a peer cannot speak for another provider."""
        if name not in ("", instance.name) or not _INSTANCE_NAME.fullmatch(instance.name):
            raise invalid_reply_error(self.info.id, "it describes another instance")
        expected = format_instance_name(instance.app, instance.component, instance.revision, instance.replica)
        if is_task_app(instance.app):
            expected = build_task_instance_name(instance.component, instance.replica)
        elif is_job_instance(instance.name):
            expected = instance.name
        # `iarnet run` exits with this code, and a shell would read 256 as success.
        is_task = is_task_app(instance.app) or is_job_instance(instance.name)
        if is_task and instance.state == "exited" and instance.exit_code not in range(256):
            instance = instance.model_copy(update={"exit_code": 255})
        # The scratch instance of a restore has a helper's name, and a component of its own.
        if instance.name != expected and not is_volume_helper(instance.name):
            raise invalid_reply_error(self.info.id, f"{instance.name} is not an instance of {instance.app}")
        if len(instance.model_dump_json()) > _MAX_INSTANCE_BYTES:
            raise invalid_reply_error(self.info.id, f"the description of {instance.name} is too large")
        return instance.model_copy(update={"provider_id": self.info.id})
