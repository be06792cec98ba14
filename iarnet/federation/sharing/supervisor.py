"""Restarts of borrowed instances while their controller is silent (decision 0299).

An instance keeps its address (decision 0298), so no gateway needs to learn of a restart.
"""

import asyncio
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass, field
from functools import partial
from typing import Protocol

from iarnet.errors import IarnetError
from iarnet.federation.sharing.controllers import ControlTable
from iarnet.federation.sharing.leases import LeaseService
from iarnet.federation.sharing.partitions import Partition
from iarnet.models.control import ControlClaim, Replacement
from iarnet.models.instance import Instance
from iarnet.models.sharing import PeerLease
from iarnet.providers.capabilities import require_egress_control
from iarnet.runtime.controllers import Controller, KeyedPass
from iarnet.runtime.local_health import loop_time

SILENCE_S = 25.0
"""How long a running controller may make no call before it counts as silent. Its monitor calls every 10 s."""

_LOST_SILENCE_S = 3.0
"""The same for a controller that gossip does not list as running."""

_INTERVAL_S, _IDLE_INTERVAL_S = 2.0, 10.0
_FIRST_BACKOFF_S, _MAX_BACKOFF_S, _BACKOFF_RESET_S = 1.0, 300.0, 600.0

ResumeEndpoints = Callable[[PeerLease, Callable[[str], Awaitable[bool]]], Awaitable[None]]


class Voters(Protocol):
    """The other nodes of the applications that run here."""

    def is_running(self, node_id: str) -> bool:
        """Return whether gossip lists a member as running."""

    async def list_replacements(self, claim: ControlClaim) -> Sequence[Replacement] | None:
        """Return the forced replacements that the controller or a majority knows of; None if neither answers."""


@dataclass
class _Backoff:
    """The event loop's time of an instance's last restart, and the delay until its next one."""

    restarted_at: float
    delay_s: float


@dataclass
class _LeaseState:
    """The supervision of one lease since this node has started."""

    is_listed: bool = False
    backoffs: dict[str, _Backoff] = field(default_factory=dict)


class LeaseSupervisor:
    """Keeps the instances of active leases running. It does nothing while their controller does that."""

    def __init__(
        self,
        leases: LeaseService,
        table: ControlTable,
        voters: Voters,
        resume_endpoints: ResumeEndpoints,
        get_node_id: Callable[[], str],
    ) -> None:
        self._leases = leases
        self._table = table
        self._voters = voters
        self._resume_endpoints = resume_endpoints
        self._get_node_id = get_node_id
        self._states: dict[str, _LeaseState] = {}

    @property
    def controller(self) -> Controller:
        """The controller that supervises each lease. A provider that hangs delays no other."""
        return Controller(
            "lease-supervisor",
            self._list_passes,
            interval_s=_INTERVAL_S,
            expected_errors=(IarnetError,),
        )

    async def supervise(self, lease: PeerLease) -> None:
        """Restart a lease's exited instances and resume its endpoints, if its controller is silent."""
        state, is_silent = self._states.setdefault(lease.id, _LeaseState()), self._is_silent(lease)
        if state.is_listed and not is_silent:
            state.backoffs.clear()
            self._leases.restart_problems.pop(lease.id, None)
            return
        partition = self._leases.partitions.get(lease.scope)
        instances = await partition.provider.list_instances(partition.owner, lease.app)
        partition.seen_running.update(each.name for each in instances if each.state == "running")
        state.is_listed = True
        if not is_silent:
            return
        await self._resume_endpoints(lease, partial(_is_ready, lease, partition))
        exited = [each for each in instances if _should_restart(lease, partition, each)]
        due = [each for each in exited if _is_due(state, each.name)]
        found = await asyncio.gather(*(self._try_restart(lease, partition, each, state) for each in due))
        known = self._leases.restart_problems.get(lease.id, {})
        problems = {each.name: known.get(each.name, "") for each in exited}
        problems |= {each.name: problem for each, problem in zip(due, found, strict=True)}
        self._leases.restart_problems[lease.id] = {name: problem for name, problem in problems.items() if problem}

    async def _list_passes(self) -> dict[str, KeyedPass] | float:
        # The health watch of an application that this node has adopted is always there.
        others = (each for each in await self._leases.list_leases() if each.controller_id != self._get_node_id())
        leases = [each for each in others if each.state == "active"]
        self._states = {each.id: self._states[each.id] for each in leases if each.id in self._states}
        for id in self._leases.restart_problems.keys() - self._states.keys():
            del self._leases.restart_problems[id]
        return {lease.id: partial(self.supervise, lease) for lease in leases} or _IDLE_INTERVAL_S

    def _is_silent(self, lease: PeerLease) -> bool:
        limit_s = SILENCE_S if self._voters.is_running(lease.controller_id) else _LOST_SILENCE_S
        return self._leases.measure_silence_s(lease) >= limit_s

    async def _try_restart(
        self, lease: PeerLease, partition: Partition, instance: Instance, state: _LeaseState
    ) -> str:
        """Restart an instance and extend its backoff, or return why that is not possible."""
        if obstacle := await self._find_obstacle(lease, partition, instance):
            return obstacle
        last, now = state.backoffs.get(instance.name), loop_time()
        delay_s = 2 * last.delay_s if last and now - last.restarted_at < _BACKOFF_RESET_S else _FIRST_BACKOFF_S
        state.backoffs[instance.name] = _Backoff(now, min(delay_s, _MAX_BACKOFF_S))
        try:
            await self._restart(lease, partition, instance.name)
        except IarnetError as error:
            return f"{error.message} {error.hint}".strip()
        return ""

    async def _find_obstacle(self, lease: PeerLease, partition: Partition, instance: Instance) -> str:
        """Return why starting an instance could make it run twice, or ""."""
        entry = self._table.find((lease.scope.origin_id, lease.app))
        if entry is None:
            is_known = instance.name in partition.seen_running
            return "" if is_known else "It may be a singleton, and its controller has sent no control record."
        claim, replacements = entry.claim, entry.claim.replacements
        is_exclusive = lease.supervised[instance.name].has_data or instance.component in claim.singletons
        # The record may be older than the component, or than its becoming a singleton.
        if (is_exclusive or instance.revision > claim.revision) and instance.name not in partition.seen_running:
            if (reported := await self._voters.list_replacements(claim)) is None:
                return (
                    f"It must not run twice, and neither {claim.controller_name} nor a majority of the application's "
                    f"nodes answers. Start them, or run `iarnet apps adopt {lease.app}` on an admin node."
                )
            replacements = (*replacements, *reported)
        if any(each.covers(instance, self._get_node_id()) for each in replacements):
            return "A forced deployment has replaced it."
        return ""

    async def _restart(self, known: PeerLease, partition: Partition, name: str) -> None:
        async with partition.lock(name):
            # The controller may have returned, and stopped or started the instance.
            lease, instance = await self._leases.find(known.id), await partition.provider.inspect(name)
            if not (lease and instance and self._is_silent(lease) and _should_restart(lease, partition, instance)):
                return
            if lease.egress:  # a restart of the host removes the filter
                async with partition.lock(f"egress {lease.app}"):
                    current = await self._leases.find(lease.id) or lease
                    await require_egress_control(partition.provider).restrict_egress(lease.app, current.egress)
            await partition.provider.restart(name)
            partition.seen_running.add(name)
        what = f"had {name} restarted without its controller: it {instance.exit_description}"
        await self._leases.add_event(lease, "restarted", what)


def _should_restart(lease: PeerLease, partition: Partition, instance: Instance) -> bool:
    supervised = lease.supervised.get(instance.name)
    if supervised is None or supervised.is_stopped or lease.state != "active" or instance.state != "exited":
        return False
    is_complete = supervised.is_one_off and instance.exit_code == 0
    return not (is_complete or partition.add_storage_stop(instance).storage_stop)


def _is_due(state: _LeaseState, name: str) -> bool:
    backoff = state.backoffs.get(name)
    return backoff is None or loop_time() >= backoff.restarted_at + backoff.delay_s


async def _is_ready(lease: PeerLease, partition: Partition, name: str) -> bool:
    supervised = lease.supervised.get(name)
    instance = await partition.provider.inspect(name) if supervised and not supervised.is_stopped else None
    if supervised is None or instance is None or instance.state != "running":
        return False
    return supervised.health is None or (await partition.provider.probe(name, supervised.health)).ready
