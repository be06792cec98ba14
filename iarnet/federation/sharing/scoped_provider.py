"""A provider as one borrower may use it. Every argument is untrusted."""

import asyncio
import re
from collections.abc import AsyncGenerator, AsyncIterator, Callable, Collection, Coroutine, Mapping, Sequence
from contextlib import AbstractAsyncContextManager
from typing import IO, Any, TypeVar

from iarnet.errors import IarnetError, InsufficientCapacity, InvalidInput, PortTaken, ProviderRefused, SpecMismatch
from iarnet.federation.sharing.controlled_provider import ControlledProvider
from iarnet.federation.sharing.controllers import ControlTable
from iarnet.federation.sharing.leases import LeaseService
from iarnet.federation.sharing.tasks import wait_for_task_capacity
from iarnet.models.allocation import is_allocation_name
from iarnet.models.component import HealthCheck
from iarnet.models.devices import NO_DEVICE_NEEDS, DeviceGrant, DeviceNeeds
from iarnet.models.edge import DependencyCondition
from iarnet.models.firewall import EgressPolicy
from iarnet.models.instance import Instance, InstanceSpec, ListeningSocket, LogLine, LogQuery, ProbeResult
from iarnet.models.network import Member
from iarnet.models.peer_workloads import (
    MAX_EPOCH,
    MAX_NETWORK_SIZE,
    MAX_PEER_TASK_NETWORKS,
    VOLUME_KEY,
    Refusal,
    describe_shared_capabilities,
    find_probe_refusal,
    find_spec_refusal,
    is_offered,
)
from iarnet.models.project import DEFAULT_PROJECT
from iarnet.models.provider import ProviderEvent, ProviderHealth, UsageSample
from iarnet.models.reconciliation import ManagedObject
from iarnet.models.resources import Capacity, Resources
from iarnet.models.retention import StoredImage
from iarnet.models.sharing import CAPACITY_WAIT_S, PeerLease, Scope, SupervisedInstance, split_remote_id
from iarnet.models.traffic import AppNetwork
from iarnet.models.workload import TASK_APP, is_task_app
from iarnet.models.written_files import FileQuery, FileScan
from iarnet.providers.base import ByteStream, ContainerProvider, ExecSession, ImageSource
from iarnet.providers.capabilities import (
    get_port_inspection,
    require_app_networks,
    require_disk_measurement,
    require_egress_control,
    require_exec,
    require_freezing,
    require_host_ports,
    require_image_removal,
    require_image_store,
    require_network_lookup,
    require_port_forwarding,
    require_task_files,
    require_written_files,
)
from iarnet.tasks.gang_routes import GangMachines

T = TypeVar("T")

_APP_NAME = re.compile(r"[a-z0-9]([a-z0-9-]{0,38}[a-z0-9])?")
_INSTANCE_NAME = re.compile(r"[a-z0-9][a-z0-9-]{0,120}")


class MemberScopes:
    """Implements `ProviderScopes`. The transport has applied the access lists and the remote-access switch.

    `get_node_id` returns this node's ID, which is empty until the network has started. Without `machines`, no gang
    may send traffic to another machine.
    """

    def __init__(
        self,
        leases: LeaseService,
        controllers: ControlTable,
        get_node_id: Callable[[], str] = str,
        machines: GangMachines | None = None,
    ) -> None:
        self._machines = machines
        self.leases = leases
        self._get_node_id = get_node_id
        self._controllers = controllers

    async def get_scope(self, member: Member, provider_id: str) -> "MemberScope":
        """Return the member's own scope, or that of the origin in `provider_id`, and renew the member's leases.

        Raises:
            NotFound: The provider is not offered.
            ProviderUnavailable: The member has adopted no application of that origin, as far as this node knows.
        """
        provider_id, origin_id = split_remote_id(provider_id)
        if origin_id:
            self._controllers.require_adopter_of_any(member.id, origin_id)
        is_local = bool(origin_id) and origin_id == self._get_node_id()
        scope = Scope(origin_id=origin_id or member.id, provider_id=provider_id, is_local=is_local)
        found = MemberScope(
            member, scope, self.leases, self._controllers, as_adopter=bool(origin_id), machines=self._machines
        )
        await self.leases.renew(scope, member.id)
        return found


class MemberScope:
    """Implements `ProviderScope` for one request. Raises `NotFound` unless the provider is offered."""

    def __init__(
        self,
        member: Member,
        scope: Scope,
        leases: LeaseService,
        controllers: ControlTable,
        *,
        as_adopter: bool,
        machines: GangMachines | None = None,
    ) -> None:
        self.scope = scope
        self.leases = leases
        self.partition = leases.partitions.get(scope)
        self.owner = self.partition.owner
        self.file_storage = leases.policy.files
        self.transfer_slots = self.partition.transfer_slots
        self._member = member
        self._controllers = controllers
        self._as_adopter = as_adopter
        self._machines = machines

    @property
    def provider(self) -> ContainerProvider:
        """The provider, restricted to the objects of the applications that the borrower controls."""
        if self._as_adopter or self._controllers.has_adopted_apps(self.scope.origin_id):
            return ControlledProvider(ScopedProvider(self), self.find_control_refusal)
        return ScopedProvider(self)

    def find_control_refusal(self, app: str) -> IarnetError | None:
        """Return why the borrower may not act on one of the scope's applications, or None."""
        key = (self.scope.origin_id, app)
        return self._controllers.find_refusal(self._member.id, key, as_adopter=self._as_adopter)

    def hold_lease(self, app: str) -> AbstractAsyncContextManager[PeerLease]:
        """Return the context in which anything is created for an application. See `LeaseService.hold`."""
        self.require_offered()
        if refusal := self.find_control_refusal(app):
            raise refusal
        entry = self._controllers.find((self.scope.origin_id, app)) if self._as_adopter else None
        origin_name = entry.claim.origin_name if entry else ""
        return self.leases.hold(self.scope, self._member, _require_app_name(app), origin_name)

    def lock_network(self, app: str) -> asyncio.Lock:
        """Return the lock that keeps an application's network and its listeners in step."""
        return self.partition.lock(f"network {app}")

    async def deploy(
        self, spec: InstanceSpec, secrets: Mapping[str, str], inputs: IO[bytes] | None = None
    ) -> Instance:
        """Validate the spec, reserve its resources and start it. See `ProviderScope.deploy`."""
        self.refuse(find_spec_refusal(spec), spec.component)
        if spec.workload not in self.partition.shared.info.capabilities.workloads:
            self.refuse(Refusal("workload", f"a {spec.workload} on {self.scope.provider_id}"), spec.component)
        # An adopter shares its scope with the origin, and no adopted application mounts another's volume.
        if any(self._as_adopter or self.find_control_refusal(mount.resource) for mount in spec.mounts):
            self.refuse(Refusal("mounts", "a volume of an application that another node controls"), spec.component)
        for port in spec.ports:
            if port.host_port:
                self.leases.accounting.require_publishable(port.host_port, port.host_ip)
        await self._require_member_endpoints(spec)
        return await run_to_completion(self._deploy(spec.model_copy(update={"owner": self.owner}), secrets, inputs))

    async def reserve_task(
        self,
        name: str,
        resources: Resources,
        needs: DeviceNeeds = NO_DEVICE_NEEDS,
        max_price: float | None = None,
        *,
        priority: int = 0,
        preemptible: bool = True,
    ) -> tuple[DeviceGrant, ...]:
        """Hold resources for a task that is about to be deployed. See `ProviderScope.reserve_task`."""
        accounting = self.leases.accounting
        # Checked first, so that a refusal opens no lease.
        self._require_price(resources, max_price)
        preview = await self._preview_task_lease()
        entry = accounting.build_entry(preview, name, resources, needs, priority=priority, preemptible=preemptible)
        await accounting.require_task_capacity(preview, entry)
        async with self.partition.lock(_require_instance_name(name)), self.hold_lease(TASK_APP) as lease:
            return await accounting.reserve_task(lease, entry)

    async def preempt(
        self,
        name: str,
        resources: Resources,
        needs: DeviceNeeds = NO_DEVICE_NEEDS,
        max_price: float | None = None,
        *,
        priority: int,
        task_id: str,
    ) -> bool:
        """Preempt lower priorities for a task. See `ProviderScope.preempt`."""
        self._require_price(resources, max_price)
        lease, name = await self._preview_task_lease(), _require_instance_name(name)
        entry = self.leases.accounting.build_entry(lease, name, resources, needs, priority=priority)
        return await run_to_completion(self.leases.preemption.make_room(lease, entry, task_id))

    async def hold_allocation(self, name: str, duration_s: float) -> float:
        """Extend or release an allocation. See `ProviderScope.hold_allocation`."""
        if not is_allocation_name(_require_instance_name(name)):
            self.refuse(Refusal("name", "holding capacity for anything but an allocation"))
        lease = next((each for each in await self.leases.list_scope(self.scope) if is_task_app(each.app)), None)
        if lease is None or not lease.is_open or self.find_control_refusal(TASK_APP):
            return 0.0
        return await self.leases.accounting.hold_allocation(lease, name, duration_s)

    async def wait_for_capacity(
        self, resources: Resources, needs: DeviceNeeds = NO_DEVICE_NEEDS, *, priority: int = 0, count: int = 1
    ) -> None:
        """Wait until tasks would fit. See `ProviderScope.wait_for_capacity`."""
        accounting, lease = self.leases.accounting, await self._preview_task_lease()
        entry = accounting.build_entry(lease, "", resources, needs, priority=priority)
        await wait_for_task_capacity(accounting, lease, entry, count, CAPACITY_WAIT_S)

    def require_offered(self) -> None:
        """Refuse new work on a provider that the owner does not offer. What runs there can still be removed."""
        policy, capabilities = self.leases.policy, self.partition.shared.info.capabilities
        if not is_offered(capabilities, policy.workloads):
            setting = "sharing.vms" if "vm" in capabilities.workloads else "sharing.processes"
            raise ProviderRefused(
                f"Node {policy.node} does not offer {self.scope.provider_id} to its peers.",
                where=setting,
                hint=f"Run the task elsewhere, or ask the operator of {policy.node} to set {setting}.",
            )

    def refuse(self, refusal: Refusal | None, component: str = "") -> None:
        """Raise `ProviderRefused` if there is a refusal."""
        if refusal:
            raise ProviderRefused(
                f"Node {self.leases.policy.node} does not allow {refusal.request} for a peer.",
                where=f"{component}.{refusal.field}".lstrip("."),
                component=component,
                hint="Remove the option, or run the component on one of the deploying node's own providers.",
            )

    def _require_price(self, resources: Resources, max_price: float | None, component: str = "") -> None:
        """Refuse a bid below the current quote. The borrower knows the prices only from gossip."""
        quote = self.partition.shared.info.attributes.quote(resources)
        if max_price is not None and quote > max_price:
            raise ProviderRefused(
                f"Node {self.leases.policy.node} quotes {quote:g} per hour, more than the maximum of {max_price:g}.",
                where="placement.max_price",
                component=component,
                hint="Raise the maximum price, or use another provider.",
            )

    async def _require_member_endpoints(self, spec: InstanceSpec) -> None:
        """Refuse an overlay to any other host. Its packets come from the host, past the filters for containers."""
        if not (spec.gang and (endpoints := spec.gang.remote_endpoints)):
            return
        own = self.leases.partitions.list_providers()
        if unknown := await self._machines.find_unknown(endpoints, own) if self._machines else min(endpoints):
            raise ProviderRefused(
                f"Node {self.leases.policy.node} sends a gang's traffic only to machines that members advertise, "
                f"and {unknown} is not one of them.",
                where="gang",
                hint="See `iarnet network peers ls` on that node, or choose the gang's machines with `--provider`.",
            )

    async def _preview_task_lease(self) -> PeerLease:
        self.require_offered()
        if refusal := self.find_control_refusal(TASK_APP):
            raise refusal
        return await self.leases.preview(self.scope, self._member, TASK_APP)

    async def _deploy(self, spec: InstanceSpec, secrets: Mapping[str, str], inputs: IO[bytes] | None) -> Instance:
        partition, accounting = self.partition, self.leases.accounting
        async with partition.lock(spec.name), self.hold_lease(spec.app) as lease:
            existing = await partition.provider.inspect(spec.name)
            # Before the reservation, which would otherwise shrink that of the existing instance.
            if existing and existing.spec_hash != spec.spec_hash:
                raise SpecMismatch(
                    f"{spec.name} already exists with a different spec ({existing.spec_hash} instead of "
                    f"{spec.spec_hash}).",
                    where=self.scope.provider_id,
                    component=spec.component,
                    hint="Remove it first. A changed component gets a new revision and therefore a new name.",
                )
            if existing and is_task_app(existing.app) and existing.state in ("running", "exited", "lost"):
                return existing  # a task runs once, and its resources may have been freed
            if existing is None:
                self._require_price(spec.resources, spec.max_price, spec.component)
                await self.require_network_slot(spec.app, spec.network_project)
            # Only this ledger grants devices and headroom, whatever the borrower names.
            entry = await accounting.reserve(lease, spec, exists=existing is not None)
            grants = {"devices": entry.devices, "memory_headroom_bytes": entry.memory_headroom_bytes}
            spec = spec.model_copy(update=grants)
            try:
                # Commands from the image may run for longer than a reservation lasts.
                await accounting.activate(lease, spec.name)
                if existing is None:
                    await self._require_free_ports(spec)
                ports = [(port.host_port, port.protocol) for port in spec.ports if port.host_port]
                if ports:
                    await accounting.claim_host_ports(lease, spec.name, ports)
                if inputs and not (existing and existing.state in ("running", "exited")):
                    await require_task_files(partition.provider).stage_files(spec, inputs)
                with partition.secrets.provide(secrets):
                    await partition.secrets.keep_for_health_check(spec)
                    instance = await partition.provider.deploy(spec)
            except BaseException:
                # The instance may exist, and the provider may be unable to say so.
                if await partition.provider.inspect(spec.name) is None:
                    await accounting.release(lease, [spec.name])
                    if inputs:
                        await partition.remove_instance(spec.app, spec.name)
                raise
            if supervised := SupervisedInstance.from_spec(spec, instance):
                partition.seen_running.add(spec.name)
            await self.leases.activate(lease.id, spec.epoch, {spec.name: supervised} if supervised else {})
            return instance

    async def require_network_slot(self, app: str, project: str) -> None:
        """Limit the task networks of a borrower, which names its projects freely, to spare the address pool."""
        if project == DEFAULT_PROJECT:
            return
        projects = {each.project for each in await self.partition.list_objects(app, "network")}
        if project not in projects and len(projects) >= MAX_PEER_TASK_NETWORKS:
            raise InsufficientCapacity(
                f"Node {self.leases.policy.node} allows each peer {MAX_PEER_TASK_NETWORKS} task networks.",
                where=self.scope.provider_id,
                hint="Wait until the tasks of another project have ended.",
            )

    async def _require_free_ports(self, spec: InstanceSpec) -> None:
        """Refuse a port that is in use on another address, such as `::1` next to a service on 127.0.0.1."""
        for port in (each for each in spec.ports if each.host_ip):
            if port.host_port and not await self.partition.provider.is_host_port_free(port.host_port, port.protocol):
                raise PortTaken(
                    f"Host port {port.host_port} is in use on node {self.leases.policy.node}.",
                    where=self.scope.provider_id,
                    component=spec.component,
                    hint=f"Choose another port with `--set {spec.component}.publish=auto`.",
                )


class ScopedProvider:
    """Implements `ContainerProvider` for a borrower. Every `owner` argument is replaced with the scope's."""

    def __init__(self, scope: MemberScope) -> None:
        self._scope = scope
        self._leases = scope.leases
        self._partition = scope.partition
        self._provider = scope.partition.provider
        self._owner = scope.owner
        info = scope.partition.shared.info
        policy = scope.leases.policy
        capabilities = describe_shared_capabilities(
            info.capabilities, policy.resources, policy.host_ports, builds=policy.builds
        )
        self.info = info.model_copy(update={"capabilities": capabilities})

    async def capacity(self) -> Capacity:
        """Return the borrower's share: its limit, or what others have left if that is less."""
        total = await self._leases.accounting.measure_share(self._scope.scope)
        available = total.minus(self._partition.usage)
        devices = await self._leases.accounting.list_devices(self._scope.scope)
        return Capacity(total=total, used=total.minus(available), available=available, devices=devices)

    async def ensure_image(
        self, image: str, source: ImageSource | None = None, project: str = DEFAULT_PROJECT
    ) -> None:
        """Load or pull an image into the scope."""
        self._scope.require_offered()
        self._leases.schedule_image_cleanup(self._scope.scope)  # postpones one that is about to run
        try:
            await require_image_store(self._provider).ensure_image(image, source)
        finally:
            self._leases.schedule_image_cleanup(self._scope.scope)

    async def list_image_volume_paths(self, image: str) -> list[str] | None:
        """Return the volume paths of one of the scope's images, or None."""
        return await require_image_store(self._provider).list_image_volume_paths(image)

    async def list_own_images(self, references: Collection[str]) -> list[StoredImage]:
        """Describe the named images that the scope has."""
        return await require_image_removal(self._provider).list_own_images(references)

    async def remove_image(self, name: str) -> bool:
        """Remove one of the scope's images, unless an instance uses it."""
        return await require_image_removal(self._provider).remove_image(name)

    async def deploy(self, spec: InstanceSpec) -> Instance:
        """Deploy an instance that needs no secrets."""
        return await self._scope.deploy(spec, {})

    async def ensure_network(
        self, app: str, address_count: int = 1, network_size: int = 0, project: str = DEFAULT_PROJECT
    ) -> AppNetwork:
        """Open the application's lease, and return its network."""
        if not (0 <= address_count <= MAX_NETWORK_SIZE and 0 <= network_size <= MAX_NETWORK_SIZE):
            request = f"a network with more than {MAX_NETWORK_SIZE} instances or services"
            self._scope.refuse(Refusal("network_size", request))
        if project != DEFAULT_PROJECT and not is_task_app(app):
            self._scope.refuse(Refusal("project", "several networks for one application"))
        async with self._scope.hold_lease(app):
            await self._scope.require_network_slot(app, project)
            networks = require_app_networks(self._provider)
            return await networks.ensure_network(app, max(address_count, 1), network_size, project)

    async def find_network(self, app: str, project: str = DEFAULT_PROJECT) -> AppNetwork | None:
        """Return one of the scope's networks, if it exists."""
        return await require_network_lookup(self._provider).find_network(_require_app_name(app), project)

    async def restrict_egress(self, app: str, policy: EgressPolicy | None) -> None:
        """Replace the filter of one of the scope's networks. A filter only drops packets, so any policy is safe."""
        async with self._partition.lock(f"egress {_require_app_name(app)}"):
            await require_egress_control(self._provider).restrict_egress(app, policy)
            await self._leases.record_egress(self._scope.scope.derive_lease_id(app), policy)

    async def remove(self, name: str, epoch: int) -> bool:
        """Remove one of the scope's instances, and release its resources."""
        return await run_to_completion(self._remove(_require_instance_name(name), _require_epoch(epoch)))

    async def release(self, app: str, epoch: int, volumes: tuple[str, ...] = ()) -> None:
        """Remove the application's network and the given volumes, and end its lease if no instance is left."""
        for key in volumes:
            _require_match(VOLUME_KEY, key, "volume")
        async with self._scope.lock_network(_require_app_name(app)):
            await self._close_listeners(app, _require_epoch(epoch))
            await self._provider.release(app, epoch, volumes)
        await self._leases.release_if_unused(self._scope.scope.derive_lease_id(app))

    async def list_managed_objects(self, owner: str) -> list[ManagedObject]:
        """List the scope's objects."""
        return await self._provider.list_managed_objects(self._owner)

    async def remove_managed_object(self, resource: ManagedObject, epoch: int) -> None:
        """Remove one of the scope's objects. For the borrower, no other object exists."""
        objects = await self.list_managed_objects(self._owner)
        if own := next((each for each in objects if (each.kind, each.id) == (resource.kind, resource.id)), None):
            await run_to_completion(self._remove_object(own, _require_epoch(epoch)))

    async def measure_volumes(self, owner: str) -> dict[str, int]:
        """Return the sizes of the scope's volumes."""
        return await self._provider.measure_volumes(self._owner)

    async def measure_disk(self, name: str) -> int:
        """Measure one of the scope's instances. Measurements are costly, so a borrower gets one at a time."""
        async with self._partition.lock("disk measurement"):
            return await require_disk_measurement(self._provider).measure_disk(_require_instance_name(name))

    async def scan_files(self, name: str, query: FileQuery) -> FileScan:
        """Scan one of the scope's instances."""
        _require_epoch(query.stop_epoch or 0)
        async with self._partition.lock(_require_instance_name(name)):
            scan = await require_written_files(self._provider).scan_files(name, query)
            if query.stop_epoch is not None:
                await self._leases.record_stop(self._scope.scope, name)
            return scan

    def export_files(self, name: str, include: tuple[str, ...] = ()) -> AsyncGenerator[bytes, None]:
        """Stream the written files of one of the scope's instances."""
        return require_written_files(self._provider).export_files(_require_instance_name(name), include)

    async def keep_container(self, name: str, epoch: int, id: str) -> None:
        """Keep the stopped container of one of the scope's instances, and release its resources."""
        await run_to_completion(self._keep_container(_require_instance_name(name), _require_epoch(epoch), id))

    def export_outputs(self, name: str, offset: int = 0) -> AsyncGenerator[bytes, None]:
        """Stream the outputs of one of the scope's instances. Its inputs are staged by `MemberScope.deploy`."""
        return require_task_files(self._provider).export_outputs(_require_instance_name(name), offset)

    async def stop(self, name: str) -> bool:
        """Stop one of the scope's instances. It keeps its resources, so that the borrower can restart it."""
        async with self._partition.lock(_require_instance_name(name)):
            was_killed = await self._provider.stop(name)
            await self._leases.record_stop(self._scope.scope, name)
            return was_killed

    async def freeze(self, name: str, duration_s: float) -> bool:
        """Freeze or thaw one of the scope's instances."""
        return await require_freezing(self._provider).freeze(_require_instance_name(name), duration_s)

    async def restart(self, name: str) -> Instance:
        """Restart one of the scope's instances, unless it is a task."""
        async with self._partition.lock(_require_instance_name(name)):
            if (found := await self._provider.inspect(name)) and is_task_app(found.app):
                self._scope.refuse(Refusal("", "restarting a task"))
            if found:  # first, because a start fails while the host shuts down
                await self._leases.record_stop(self._scope.scope, name, is_stopped=False)
                self._partition.seen_running.add(name)
            return await self._provider.restart(name)

    async def inspect(self, name: str) -> Instance | None:
        """Return one of the scope's instances, or None. A task that is found to have exited frees its resources."""
        found = await self._provider.inspect(_require_instance_name(name))
        if found and found.state == "exited" and is_task_app(found.app):
            await self._leases.free_exited_task(self._scope.scope, name)
            if preemption := await self._leases.find_preemption(self._scope.scope, found):
                return found.model_copy(update={"preemption": preemption})
        return found and self._partition.add_storage_stop(found)

    async def list_instances(self, owner: str, app: str | None = None) -> list[Instance]:
        """List the scope's instances."""
        found = await self._provider.list_instances(self._owner, app and _require_app_name(app))
        return [*map(self._partition.add_storage_stop, found)]

    async def wait_ready(
        self, spec: InstanceSpec, condition: DependencyCondition, started: Instance | None = None
    ) -> Instance:
        """Wait for one of the scope's instances."""
        self._require_allowed_probe(spec.health)
        own = started if started and started.name == spec.name else None
        return await self._provider.wait_ready(spec.model_copy(update={"owner": self._owner}), condition, own)

    async def probe(self, name: str, check: HealthCheck) -> ProbeResult:
        """Run a health check against one of the scope's instances."""
        self._require_allowed_probe(check)
        return await self._provider.probe(_require_instance_name(name), check)

    async def list_listeners(self, name: str) -> tuple[ListeningSocket, ...] | None:
        """Return the listening sockets of one of the scope's instances."""
        inspection = get_port_inspection(self._provider)
        return await inspection.list_listeners(_require_instance_name(name)) if inspection else None

    async def execute(
        self, name: str, command: Sequence[str], *, stdin: bool = False, tty: bool = False
    ) -> ExecSession:
        """Start a command in one of the scope's instances."""
        return await require_exec(self._provider).execute(_require_instance_name(name), command, stdin=stdin, tty=tty)

    def connect(self, name: str, port: int) -> AbstractAsyncContextManager[ByteStream]:
        """Connect to a port of one of the scope's instances. The borrower cannot name an address."""
        return require_port_forwarding(self._provider).connect(_require_instance_name(name), port)

    def logs(self, name: str, query: LogQuery) -> AsyncIterator[LogLine]:
        """Stream the log of one of the scope's instances."""
        return self._provider.logs(_require_instance_name(name), query)

    async def usage(self, owner: str) -> list[UsageSample]:
        """Sample the scope's running instances."""
        return await self._partition.sample_usage()

    def events(self, owner: str) -> AsyncIterator[ProviderEvent]:
        """Stream the events of the scope's instances."""
        return self._provider.events(self._owner)

    async def is_host_port_free(self, port: int, protocol: str = "tcp", *, published: bool = True) -> bool:
        """Return whether the borrower could bind a port. It can publish only on those in the owner's range."""
        if not 0 < port <= 65535 or protocol not in ("tcp", "udp"):
            return False
        accounting = self._leases.accounting
        if published and not await accounting.is_host_port_available(self._scope.scope, (port, protocol)):
            return False
        return await require_host_ports(self._provider).is_host_port_free(port, protocol, published=published)

    async def check_health(self) -> ProviderHealth:
        """Check the provider."""
        return await self._provider.check_health()

    async def aclose(self) -> None:
        """Do nothing: the connections belong to the owner."""

    async def _remove(self, name: str, epoch: int) -> bool:
        async with self._partition.lock(name):
            instance = await self._provider.inspect(name)
            was_killed = await self._provider.remove(name, epoch)
            await self._release_resources(name, instance.app if instance else None)
            return was_killed

    async def _keep_container(self, name: str, epoch: int, id: str) -> None:
        async with self._partition.lock(name):
            await require_written_files(self._provider).keep_container(name, epoch, id)
            if await self._provider.inspect(name) is None:
                await self._release_resources(name, None)

    async def _remove_object(self, resource: ManagedObject, epoch: int) -> None:
        is_network = resource.kind == "network"
        async with self._scope.lock_network(resource.app) if is_network else self._partition.lock(resource.name):
            if is_network:
                await self._close_listeners(resource.app, epoch)
            await self._provider.remove_managed_object(resource, epoch)
            if resource.kind == "instance" and await self._provider.inspect(resource.name) is None:
                await self._release_resources(resource.name, resource.app)
        if resource.kind in ("network", "volume") and not await self._partition.list_objects(resource.app, "network"):
            await self._leases.release_if_unused(self._scope.scope.derive_lease_id(resource.app))

    async def _close_listeners(self, app: str, epoch: int) -> None:
        """Run the cleanup hooks before a network goes, because its subnet may be given to another application."""
        if epoch < await self._provider.get_newest_epoch(app):
            return  # the provider refuses the removal
        for lease in await self._leases.list_scope(self._scope.scope):
            for hook in self._leases.cleanup_hooks if lease.app == app else ():
                await hook(lease)

    async def _release_resources(self, name: str, app: str | None) -> None:
        """Release what an instance held. Its application is unknown if it was already gone."""
        self._partition.storage_stops.pop(name, None)
        self._partition.seen_running.discard(name)
        await self._leases.record_removal(self._scope.scope, name)
        for lease in await self._leases.list_scope(self._scope.scope):
            if app in (None, lease.app):
                await self._leases.accounting.release(lease, [name])

    def _require_allowed_probe(self, check: HealthCheck | None) -> None:
        self._scope.refuse(find_probe_refusal(check) if check else None)


async def run_to_completion(operation: Coroutine[Any, Any, T]) -> T:
    """Delay a cancellation until the operation has ended, so that hanging up cannot skip its accounting."""
    task = asyncio.ensure_future(operation)
    try:
        return await asyncio.shield(task)
    except asyncio.CancelledError:
        task.add_done_callback(lambda done: done.cancelled() or done.exception())
        await asyncio.wait([task])
        raise


def _require_app_name(name: str) -> str:
    return _require_match(_APP_NAME, name, "application")


def _require_instance_name(name: str) -> str:
    return _require_match(_INSTANCE_NAME, name, "instance")


def _require_match(pattern: re.Pattern[str], name: str, kind: str) -> str:
    if not pattern.fullmatch(name):
        hint = "Use the name that the provider lists."
        raise InvalidInput(f"{name[:100]!r} is not a valid {kind} name.", where=kind, hint=hint)
    return name


def _require_epoch(epoch: int) -> int:
    if not 0 <= epoch <= MAX_EPOCH:
        raise InvalidInput("The epoch is out of range.", where="epoch", hint=f"Use 0 to {MAX_EPOCH}.")
    return epoch
