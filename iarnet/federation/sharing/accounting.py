"""The capacity and host ports of other members' applications, in the same ledger as this node's own."""

import asyncio
from collections.abc import Callable, Collection, Iterable
from datetime import timedelta
from ipaddress import ip_address, ip_network
from weakref import WeakValueDictionary

from iarnet.errors import (
    InsufficientCapacity,
    NotFound,
    PortTaken,
    ProviderRefused,
    ProviderUnavailable,
    SpecMismatch,
)
from iarnet.federation.sharing.nominations import Nominations
from iarnet.models.allocation import is_allocation_name
from iarnet.models.devices import Device, DeviceGrant, DeviceNeeds
from iarnet.models.instance import InstanceSpec
from iarnet.models.lease import HostPort, Lease, select_counted
from iarnet.models.peer_workloads import MAX_PEER_TASKS
from iarnet.models.preemption import Preemption
from iarnet.models.provider import ProviderState
from iarnet.models.quantity import format_milli_units, format_size
from iarnet.models.resources import Resources
from iarnet.models.sharing import RESERVATION_S, PeerLease, Scope, SharingPolicy
from iarnet.models.volume_helper import is_volume_helper
from iarnet.models.workload import TASK_APP, TASK_EPOCH, is_task_app
from iarnet.scheduling.memory_headroom import share_memory_headroom
from iarnet.scheduling.placement.capacity import allocatable_resources, enforced_resources, free_resources
from iarnet.scheduling.placement.devices import DeviceAllocator, mark_used, release_devices
from iarnet.store.base import Clock, Store

_MAX_HOST_PORTS = 64
_UNLIMITED = Resources(**dict.fromkeys(Resources.model_fields, 2**56))


class PeerAccounting:
    """Reserves resources for borrowers, within the limit per peer and the provider's free capacity.

    Attributes:
        changed: Set, and then replaced, when there may be more capacity for borrowers' tasks.
        nominations: The tasks for which others are being preempted.
    """

    def __init__(self, store: Store, policy: SharingPolicy, clock: Clock, on_release: Callable[[], None]) -> None:
        self._on_release = on_release
        self.changed = asyncio.Event()
        self.nominations = Nominations(store, policy, clock)
        self._awaited_providers: Collection[str] = ()
        self._store = store
        self._policy = policy
        self._clock = clock
        # All calls of a peer arrive at this process. The ledger's transaction orders them with local deployments.
        self._locks: WeakValueDictionary[str, asyncio.Lock] = WeakValueDictionary()

    async def reserve(self, lease: PeerLease, spec: InstanceSpec, *, exists: bool = False) -> Lease:
        """Hold an instance's resources for 60 s, unless they are held already, and return its entry.

        Raises:
            InsufficientCapacity: They exceed a limit.
            SpecMismatch: The instance `exists` and holds other resources. Spec hashes can be made to collide.
        """
        entry = self.build_entry(
            lease,
            spec.name,
            spec.resources,
            spec.device_needs,
            component=spec.component,
            epoch=spec.epoch,
            priority=spec.priority,
            preemptible=spec.preemptible,
        ).model_copy(update={"is_claim": spec.is_claim, "bandwidth_bps": spec.container.bandwidth_bps})
        entry = entry.model_copy(update={"cpu_limit_millis": spec.container.cpu_limit_millis})
        # Every instance may burst to one core. A higher limit must be within what the owner lends.
        if spec.cpu_limit_millis > max(spec.resources.get_cpu_limit(), self._policy.resources.cpu_millis):
            limit, total = map(format_milli_units, (spec.cpu_limit_millis, self._policy.resources.cpu_millis))
            raise self._limit_error(entry, "cpu", f"its cpu_limit is {limit}, and the most is {total}")
        if spec.memory_burst:
            headroom = spec.request_memory_headroom((await self.get_state(lease.scope.provider_id)).capacity)
            # The borrower's own grant is within the quota of its project.
            entry = entry.model_copy(update={"memory_headroom_bytes": min(headroom, spec.memory_headroom_bytes)})
        if spec.allocation:
            entry = entry.model_copy(update={"parent": _entry_id(lease, spec.allocation)})
        return await self._reserve_entry(lease, entry, exists=exists)

    async def reserve_task(self, lease: PeerLease, entry: Lease) -> tuple[DeviceGrant, ...]:
        """Hold a task's entry for 60 s, unless the task has been deployed, and return its devices.

        Raises:
            InsufficientCapacity: It exceeds a limit.
        """
        held = await self.find_entry(lease, entry.instance)
        if held and held.preemption and held.state == "reserved" and not held.resources.memory_bytes:
            await self.release(lease, [entry.instance])  # it was preempted before the borrower had used it
        # An allocation is never replaced, because its members depend on its size.
        elif held and (held.state == "active" or is_allocation_name(entry.instance)):
            return held.devices
        devices = (await self._reserve_entry(lease, entry, exists=False)).devices
        if await self.nominations.remove(lease, entry.instance):
            self._announce_change()
        return devices

    async def hold_allocation(self, lease: PeerLease, name: str, duration_s: float) -> float:
        """Let an allocation expire after a duration, or release it with zero. Return the seconds granted, if any.

        Raises:
            InsufficientCapacity: It was preempted, and is now released.
        """
        if duration_s and (entry := await self.find_entry(lease, name)) and entry.preemption:
            await self.release(lease, [name])
            raise _build_preempted_error(entry.preemption, entry.provider_id)
        if not (granted_s := min(duration_s, self._policy.max_allocation_s)):
            await self.release(lease, [name])
            return 0.0
        expires_at = self._clock() + timedelta(seconds=granted_s)
        return granted_s if await self._store.ledger.set_expiry(_entry_id(lease, name), expires_at) else 0.0

    async def list_allocations(self, lease: PeerLease) -> list[Lease]:
        """Return the ledger's entries for a lease's allocations."""
        entries = await self.list_entries(lease) if is_task_app(lease.app) else []
        return [entry for entry in entries if is_allocation_name(entry.instance)]

    async def require_task_capacity(self, lease: PeerLease, entry: Lease, count: int = 1) -> None:
        """Raise `InsufficientCapacity` if `reserve_task` would for `count` such entries.

        Nothing is written, and the lease need not exist.
        """
        held = await self.list_origin_entries(lease.scope.origin_id)
        if any(each.id == entry.id and not each.preemption for each in held):
            return
        others = [each for each in held if each.id != entry.id]
        others += [entry.model_copy(update={"id": str(number)}) for number in range(1, count)]
        self.require_peer_limits(lease, entry, others)
        state = await self.get_state(lease.scope.provider_id)
        allocator, resources = DeviceAllocator(state.capacity.devices, state.granted), entry.resources
        if any(allocator.allocate(resources.gpu_millis, entry.device_needs) is None for _ in range(count)):
            message = f"{allocator.describe_shortage(resources.gpu_millis, entry.device_needs)}."
            raise InsufficientCapacity(message, where=state.info.id, hint="Wait, or request less.")
        for key in enforced_resources(state):
            if (needed := getattr(resources, key) * count) > (free := getattr(free_resources(state), key)):
                format_amount = format_milli_units if key.endswith("millis") else format_size
                message = f"{key.partition('_')[0]} {format_amount(needed)} requested, {format_amount(free)} free."
                raise InsufficientCapacity(message, where=state.info.id, hint="Wait, or request less.")
        await self.require_turn(lease, entry.priority)
        await self._require_task_limit(lease, others)

    async def require_turn(self, lease: PeerLease, priority: int) -> None:
        """Raise `InsufficientCapacity` if this node's own tasks, or a nominated one, come before a borrower's."""
        if (provider_id := lease.scope.provider_id) in self._awaited_providers:
            message = f"Node {self._policy.node} starts its own waiting tasks first."
            raise InsufficientCapacity(message, where=provider_id, hint="Wait for other tasks to end.")
        await self.nominations.require_turn(lease, priority)

    def set_awaited_providers(self, provider_ids: Collection[str]) -> None:
        """Keep borrowers' new tasks off the providers for which this node's own tasks are waiting."""
        self._awaited_providers = provider_ids
        self._announce_change()

    async def keep_only_storage(self, lease: PeerLease, entry: Lease) -> None:
        """Release the CPU, memory and devices of an instance that will never run again. It still counts as one."""
        storage = Resources(storage_bytes=entry.resources.storage_bytes)
        released = {"device_needs": DeviceNeeds(), "devices": (), "memory_headroom_bytes": 0}
        kept = entry.model_copy(update={"resources": storage, **released})
        async with self._locks.setdefault(lease.scope.origin_id, asyncio.Lock()):
            if entry in await self.list_entries(lease):  # the lease may have ended
                await self._store.ledger.reserve([kept], {entry.provider_id: _UNLIMITED})
        self._announce_release()

    async def copy_entries(self, lease: PeerLease, entries: Iterable[Lease]) -> None:
        """Hold for a lease what this node's own application holds. No limit applies: the instances exist."""
        copies = [x.model_copy(update={"id": _entry_id(lease, x.instance), "app": lease.ledger_app}) for x in entries]
        await self._store.ledger.reserve(copies, {lease.scope.provider_id: _UNLIMITED})

    async def activate(self, lease: PeerLease, name: str) -> bool:
        """Hold an instance's resources until it is removed. Return False if its reservation has been given away."""
        try:
            await self._store.ledger.activate(_entry_id(lease, name))
        except NotFound:
            return False
        return True

    async def release(self, lease: PeerLease, names: Collection[str]) -> None:
        """Release the resources and host ports of instances."""
        await self._store.ledger.release([_entry_id(lease, name) for name in names])
        self._announce_release()
        for name in names:
            await self.claim_host_ports(lease, name, ())

    async def release_all(self, lease: PeerLease) -> None:
        """Release everything that a lease holds."""
        async with self._locks.setdefault(lease.scope.origin_id, asyncio.Lock()):
            await self._store.ledger.release([entry.id for entry in await self.list_entries(lease)])
        self._announce_release()
        await self._store.ledger.release_ports(lease.ledger_app)

    async def list_entries(self, lease: PeerLease) -> list[Lease]:
        """Return the ledger's entries for a lease, one per instance."""
        return await self._store.ledger.list_leases(app=lease.ledger_app)

    async def find_entry(self, lease: PeerLease, name: str) -> Lease | None:
        """Return the ledger's entry for an instance, or None."""
        return next((each for each in await self.list_entries(lease) if each.instance == name), None)

    async def measure_share(self, scope: Scope) -> Resources:
        """Return the most that the scope's instances may reserve now, including what they hold."""
        state = await self.get_state(scope.provider_id)
        held = await self.list_origin_entries(scope.origin_id)
        here = sum_resources(each for each in held if each.provider_id == scope.provider_id)
        allowed = self._policy.resources.minus(sum_resources(held).minus(here))
        free = allocatable_resources(state).minus(state.reserved.minus(here))
        if "cpu_millis" not in enforced_resources(state):
            free = free.model_copy(update={"cpu_millis": state.capacity.total.cpu_millis})
        return allowed.minus(allowed.minus(free))

    async def list_devices(self, scope: Scope) -> tuple[Device, ...]:
        """Return the provider's devices, with all grants but those of the scope's tasks, which its ledger records."""
        state = await self.get_state(scope.provider_id)
        if state.granted and (lease := await self._store.peer_leases.find(scope.derive_lease_id(TASK_APP))):
            entries = select_counted(await self.list_entries(lease))
            state = release_devices(state, (grant for entry in entries for grant in entry.devices))
        return mark_used(state.capacity.devices, state.granted)

    def require_publishable(self, port: int, address: str | None = None) -> None:
        """Raise `ProviderRefused` unless borrowers may publish on a host port and, if given, a host address."""
        ports = self._policy.host_ports
        if port not in ports:
            raise ProviderRefused(
                f"Node {self._policy.node} lets peers publish only the ports {ports[0]}-{ports[-1]}, not {port}.",
                where="host_port",
                hint="Let IARNet choose the port with `--set COMPONENT.publish=auto`.",
            )
        if port in self._policy.gateway_ports:
            message = f"Host port {port} is reserved for the gateway of node {self._policy.node}."
            raise ProviderRefused(message, where="host_port", hint="Choose another port.")
        if address and ip_address(address) in ip_network(self._policy.network_pool):
            raise ProviderRefused(
                f"{address} belongs to the application networks of node {self._policy.node}.",
                where="host_ip",
                hint="Publish the port without an address.",
            )

    async def claim_host_ports(self, lease: PeerLease, holder: str, ports: Collection[HostPort]) -> None:
        """Replace the host ports of `holder`, which is an instance or another part of the lease's application.

        Raises:
            ProviderRefused: A port is outside the owner's range, or there are too many.
            PortTaken: Another application has claimed a port.
        """
        ledger, provider_id, app = self._store.ledger, lease.scope.provider_id, lease.ledger_app
        wanted = {f"{holder}/{port}/{transport}": (port, transport) for port, transport in ports}
        for port, _ in ports:
            self.require_publishable(port)
        async with self._locks.setdefault(lease.scope.origin_id, asyncio.Lock()):
            held = {key for _, key in await ledger.list_app_ports(app)}
            kept = {key for key in held if not key.startswith(f"{holder}/")} | wanted.keys()
            if len(kept) > _MAX_HOST_PORTS:
                message = (
                    f"Node {self._policy.node} allows a peer's application at most {_MAX_HOST_PORTS} host ports."
                )
                raise ProviderRefused(message, where="ports", hint="Publish fewer ports.")
            for key in sorted(wanted.keys() - held):
                if not await ledger.claim_port(provider_id, app, key, wanted[key], held):
                    raise PortTaken(
                        f"Host port {wanted[key][0]} is in use on node {self._policy.node}.",
                        where=provider_id,
                        hint="Let IARNet choose the port with `--set COMPONENT.publish=auto`.",
                    )
            if held - kept:
                await ledger.release_ports(app, {(provider_id, key) for key in kept})

    async def is_host_port_available(self, scope: Scope, port: HostPort) -> bool:
        """Return whether a port is in the owner's range and not claimed by anyone but the scope."""
        if port[0] not in self._policy.host_ports or port[0] in self._policy.gateway_ports:
            return False
        claim = (await self._store.ledger.list_ports(scope.provider_id)).get(port)
        leases = await self._store.peer_leases.list(scope.origin_id) if claim else ()
        return claim is None or any(lease.ledger_app == claim[0] for lease in leases)

    def build_entry(
        self,
        lease: PeerLease,
        name: str,
        resources: Resources,
        needs: DeviceNeeds,
        *,
        component: str = "task",
        epoch: int = TASK_EPOCH,
        priority: int = 0,
        preemptible: bool = True,
    ) -> Lease:
        """Return the reservation for one of a lease's instances. Nothing is written."""
        return Lease(
            id=_entry_id(lease, name),
            provider_id=lease.scope.provider_id,
            app=lease.ledger_app,
            project="",
            component=component,
            instance=name,
            resources=resources,
            device_needs=needs,
            state="reserved",
            epoch=epoch,
            expires_at=self._clock() + timedelta(seconds=RESERVATION_S),
            priority=priority,
            preemptible=preemptible,
            granted_at=self._clock(),
        )

    async def _reserve_entry(self, lease: PeerLease, entry: Lease, *, exists: bool) -> Lease:
        provider_id = lease.scope.provider_id
        state = await self.get_state(provider_id)
        async with self._locks.setdefault(lease.scope.origin_id, asyncio.Lock()):
            held = await self.list_origin_entries(lease.scope.origin_id)
            for each in held:
                if each.preemption and each.id in (entry.id, entry.parent):
                    raise _build_preempted_error(each.preemption, provider_id)
            before = next(((x.resources, x.device_needs) for x in held if x.id == entry.id), None)
            is_held = before == (entry.resources, entry.device_needs)
            if exists and before and not is_held:
                message = f"{entry.instance} already exists with other resources."
                raise SpecMismatch(message, where=provider_id, component=entry.component, hint="Remove it first.")
            if not is_held:
                others = [each for each in held if each.id != entry.id]
                # As in the ledger, an entry neither enters nor leaves an allocation.
                parent = next((each.parent for each in held if each.id == entry.id), entry.parent)
                entry = entry.model_copy(update={"parent": parent})
                self.require_peer_limits(lease, entry, others)
                if is_task_app(lease.app):
                    # Like that of an application, a helper does not wait: it saves the files of preempted work.
                    if not (parent or is_volume_helper(entry.instance)):
                        await self.require_turn(lease, entry.priority)
                    await self._require_task_limit(lease, others)
            if entry.memory_headroom_bytes:
                (entry,) = share_memory_headroom([entry], held, self._policy.resources.memory_bytes)
            cpu_limited = [provider_id] if "cpu_millis" in enforced_resources(state) else []
            limits = {provider_id: allocatable_resources(state)}
            return (await self._store.ledger.reserve([entry], limits, cpu_limited))[0]

    async def _require_task_limit(self, lease: PeerLease, others: list[Lease]) -> None:
        node, provider_id, hint = self._policy.node, lease.scope.provider_id, "Wait for other tasks to end."
        if len(others) < MAX_PEER_TASKS:
            return
        leases = await self._store.peer_leases.list(lease.scope.origin_id)
        apps = {each.ledger_app for each in leases if is_task_app(each.app)}
        if sum(each.app in apps and each.resources.memory_bytes > 0 for each in others) >= MAX_PEER_TASKS:
            message = f"Node {node} runs at most {MAX_PEER_TASKS} tasks of one peer at a time."
            raise InsufficientCapacity(message, where=provider_id, hint=hint)

    def _announce_release(self) -> None:
        self._on_release()
        self._announce_change()

    def _announce_change(self) -> None:
        self.changed.set()
        self.changed = asyncio.Event()

    async def get_state(self, provider_id: str) -> ProviderState:
        """Return the state of one of this node's providers. Raises `ProviderUnavailable`."""
        for state in await self._store.providers.list_states():
            if state.info.id == provider_id:
                return state
        message = f"Node {self._policy.node} has not measured provider {provider_id} yet."
        raise ProviderUnavailable(message, where=provider_id, hint="Try again in a few seconds.")

    async def list_origin_entries(self, origin_id: str) -> list[Lease]:
        """Return the ledger's entries for all leases of one borrower."""
        leases = await self._store.peer_leases.list(origin_id)
        return [entry for lease in leases for entry in await self.list_entries(lease)]

    def require_peer_limits(self, lease: PeerLease, entry: Lease, others: list[Lease]) -> None:
        """Raise `InsufficientCapacity` if an entry and the borrower's `others` exceed a limit per peer."""
        policy, used = self._policy, sum_resources(others)
        if len(others) >= policy.instances:
            raise self._limit_error(
                entry, "instances", f"{lease.origin_name} has {len(others)} of {policy.instances}"
            )
        if entry.parent:  # its allocation has been counted
            return
        for key, limit in policy.resources:
            if (needed := getattr(entry.resources, key)) and needed > limit - getattr(used, key):
                format_amount = format_milli_units if key.endswith("millis") else format_size
                requested, held, total = map(format_amount, (needed, getattr(used, key), limit))
                detail = f"{requested} requested, and {lease.origin_name} holds {held} of {total}"
                raise self._limit_error(entry, key.partition("_")[0], detail)
        for kind, count in entry.device_needs.counts.items():
            taken = sum(each.device_needs.counts.get(kind, 0) for each in select_counted(others))
            if taken + count > (allowed := policy.devices.get(kind, 0)):
                detail = f"{count} {kind} requested, and {lease.origin_name} holds {taken} of {allowed}"
                raise self._limit_error(entry, "devices", detail)

    def _limit_error(self, entry: Lease, name: str, detail: str) -> InsufficientCapacity:
        return InsufficientCapacity(
            f"{entry.component} exceeds the limit of node {self._policy.node} on {name} per peer: {detail}.",
            where=f"sharing.{name}",
            component=entry.component,
            hint=f"Request less, or ask the operator of {self._policy.node} to raise sharing.{name}.",
        )


def sum_resources(entries: Iterable[Lease]) -> Resources:
    """Return the total of the ledger's entries."""
    return sum((entry.resources for entry in select_counted(entries)), Resources())


def _build_preempted_error(preemption: Preemption, provider_id: str) -> InsufficientCapacity:
    return InsufficientCapacity(preemption.describe(), where=provider_id, hint="Wait, or raise the priority.")


def _entry_id(lease: PeerLease, name: str) -> str:
    return f"{lease.ledger_app}/{name}"
