"""Offers the providers of peers to placement, and attaches each one for as long as this node uses it."""

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable, Collection, Mapping, Sequence
from contextlib import asynccontextmanager, suppress
from dataclasses import dataclass
from typing import TYPE_CHECKING, TypeVar

import structlog
from temporalio.client import Client
from temporalio.service import RPCError

from iarnet.errors import IarnetError
from iarnet.federation.sharing.controllers import ControlTable
from iarnet.models.network import LIVE_STATUSES, UPGRADE_GRACE_S, Peer
from iarnet.models.provider import LOCAL_PROVIDER_ID, ProviderHealth, ProviderInfo, ProviderState
from iarnet.models.sharing import join_remote_id
from iarnet.monitoring.registry import ProviderMonitorRegistry
from iarnet.providers.peer.candidates import derive_retired_id, describe_adopted_provider, describe_peer_providers
from iarnet.runtime.controllers import IDLE_S, Controller
from workers.adapters.gateways import create_peer_gateway
from workers.adapters.local import LocalAdapters
from workers.adapters.revoked_providers import RevokedProviders, describe_revocation
from workers.recovery.missing_workflows import end_provider_watch, ensure_provider_watch

if TYPE_CHECKING:
    from iarnet.providers.peer.provider import PeerProvider

T = TypeVar("T")

# Free capacity changes without an entry in the feed of peer changes.
_REFRESH_INTERVAL_S = 5.0
_IDLE_CHECK_INTERVAL_S = 5.0
_RETRY_DELAY_S = 1.0
_FORGOTTEN = "The provider's node is no longer a member of this node's network."

log = structlog.get_logger()


@dataclass
class _Attachment:
    """A peer's provider in use. `task` starts its monitor and its watch, and ends once nothing is left on it."""

    provider: "PeerProvider"
    task: asyncio.Task[None]
    is_forgotten: bool = False


class PeerProviderSupervisor:
    """Keeps a `ProviderState` for each provider that a member advertises.

    The first `ProviderRegistry.get` of such a provider gives it a client, a gateway, a monitor and a watch. It loses
    them when neither the store nor the peer has anything of this node's on it.

    Every provider, including this node's own, is offered once more for each origin of an adopted application.
    """

    def __init__(
        self, local: LocalAdapters, client: Client, monitors: ProviderMonitorRegistry, controls: ControlTable
    ) -> None:
        self._node = local.settings.node_name
        self._local_provider_id = LOCAL_PROVIDER_ID
        self._owner = local.owner
        self._store = local.store
        self._providers = local.providers
        self._gateways = local.gateways
        self._mesh = local.mesh
        self._network = local.network
        self._secrets = local.secrets
        self._clock = local.clock
        self._client = client
        self._monitors = monitors
        self._controls = controls
        self._revoked = RevokedProviders(local.store, client, local.clock)
        self._infos: dict[str, ProviderInfo] = {}
        self._attachments: dict[str, _Attachment] = {}
        self._detaching: dict[str, asyncio.Task[None]] = {}
        self._alive: set[str] = set()
        self._lock = asyncio.Lock()

    @asynccontextmanager
    async def supervise(self) -> AsyncIterator[None]:
        """Attach the providers that the previous process used, without waiting for their peers."""
        states = [state for state in await self._store.providers.list_states() if state.info.node_id]
        self._infos = {state.info.id: state.info.model_copy(update={"home": self._node}) for state in states}
        self._providers.connect_discovered = self._attach
        for state in states:
            # The process may have ended between its first reservation and the monitor's first measurement.
            if not state.is_advertised or state.reserved.memory_bytes:
                self._attach(state.info.id)
        try:
            yield
        finally:
            self._infos = {}
            tasks = [*(each.task for each in self._attachments.values()), *self._detaching.values()]
            for task in tasks:
                task.cancel()
            await asyncio.gather(*tasks, return_exceptions=True)

    def create_controller(self) -> Controller:
        """Return the controller that follows the peer table."""

        async def refresh() -> float:
            await self.refresh()
            return _REFRESH_INTERVAL_S if self._infos or self._alive else IDLE_S

        return Controller("peer-providers", refresh, interval_s=0.05, wake_on={"peer"}, starts_at_once=True)

    async def refresh(self) -> None:
        """Bring the states and the attached providers up to date with the peer table and the trust list."""
        async with self._lock:
            # Gossip does not report a revocation of a peer that it has not heard of since a restart.
            peers = [
                peer.model_copy(update={"status": "revoked"}) if self._network.is_revoked(peer.info.id) else peer
                for peer in await self._store.peers.list_peers(self._node)
                if peer.verified
            ]
            service = self._network.service
            if service is None or not (peers or self._infos or self._list_adopted_origins()):
                return
            stored = {state.info.id: state for state in await self._store.providers.list_states()}
            registered = [each.id for each in await self._store.providers.list_registrations()]
            known = [self._mark_revoked(self._infos.get(id, state.info)) for id, state in stored.items()]
            states = describe_peer_providers(
                peers,
                known,
                [self._local_provider_id, *registered],
                home=self._node,
                is_trusted=self._is_trusted,
                now=self._clock(),
            )
            if self._list_adopted_origins() or any(i.adopted_origin_id for i in known):
                own = Peer(info=await service.describe_node(), status="alive", last_seen=self._clock())
                peers = [*peers, own]
                own_states = describe_peer_providers(
                    [own], (), (), home=self._node, is_trusted=self._is_trusted, now=self._clock()
                )
                states += self._describe_adopted([*states, *own_states], peers, known)
                await self._attach_recorded(stored.values())
            # An adoption has counted these as lost, so their return must be reported as a change.
            lost = {id for id, s in stored.items() if s.info.adopted_origin_id and s.status == "unreachable"}
            await self._update_attachments(peers, {state.info.id: state.info for state in states}, lost)
            await self._save_states(states, stored)
            await self._retire_revoked(stored)

    async def attach_adopted(self, origin_id: str, node_id: str = "", provider_ids: Collection[str] = ()) -> None:
        """Attach the providers that adopted applications have records on, and an origin's scopes on one member."""
        await self.refresh()
        wanted = {(node_id, join_remote_id(id, origin_id)) for id in provider_ids}
        for id, info in list(self._infos.items()):
            if (info.node_id, info.remote_id) in wanted and id not in self._attachments:
                self._attach(id)

    def _list_adopted_origins(self) -> set[str]:
        return {each.claim.origin_id for each in self._controls.list_entries() if each.is_adopted_here}

    def _is_trusted(self, node_id: str, name: str, origin_id: str = "") -> bool:
        """Also trust a member with an origin's adopted applications if their earlier controllers did."""
        adopted = (e for e in self._controls.list_entries() if e.is_adopted_here and e.claim.origin_id == origin_id)
        is_inherited = any(node_id in entry.trusted_nodes for entry in adopted) and not self._network.is_revoked(
            node_id
        )
        is_own = node_id == self._network.get_node_id()
        return is_own or is_inherited or self._network.is_trusted_with_secrets(node_id, name)

    def _mark_revoked(self, info: ProviderInfo) -> ProviderInfo:
        is_revoked = info.node_id not in ("", self._network.get_node_id()) and self._network.is_revoked(info.node_id)
        return info if info.is_revoked == is_revoked else info.model_copy(update={"is_revoked": is_revoked})

    async def _retire_revoked(self, stored: Mapping[str, ProviderState]) -> None:
        """Move the records of revoked peers' providers to their final IDs. The former ones then become idle."""
        for id, info in [(id, each.provider.info) for id, each in self._attachments.items() if id in stored]:
            if not info.is_revoked:
                continue
            if (retired := await self._revoked.retire(info, stored[id])) and retired.id not in self._attachments:
                self._infos[retired.id] = retired
                self._attach(retired.id)
            if derive_retired_id(info) == id:
                active = [state.info for state in stored.values() if state.status == "active"]
                with suppress(RPCError):  # the next refresh repeats it
                    await self._revoked.settle(info, [each for each in active if not each.is_revoked])

    def _describe_adopted(
        self, states: Sequence[ProviderState], peers: Sequence[Peer], known: Sequence[ProviderInfo]
    ) -> list[ProviderState]:
        names = {peer.info.id: peer.info.name for peer in peers}

        def describe(state: ProviderState, origin_id: str) -> ProviderState:
            id, name = state.info.node_id, names[state.info.node_id]
            info = state.info.model_copy(update={"trusted_with_secrets": self._is_trusted(id, name, origin_id)})
            info = describe_adopted_provider(info, id, name, info.remote_id, origin_id=origin_id, known=known)
            return state.model_copy(update={"info": info})

        origins = sorted(self._list_adopted_origins())
        return [describe(state, origin_id) for origin_id in origins for state in states if state.info.runs_containers]

    async def _attach_recorded(self, stored: Collection[ProviderState]) -> None:
        """Attach the providers that an adoption has stored. That of the lost controller is not advertised."""
        for info in (state.info for state in stored if state.info.adopted_origin_id):
            if await self._has_records(info.id) and info.id not in self._attachments:
                self._infos.setdefault(info.id, info)
                self._attach(info.id)

    async def _update_attachments(
        self, peers: Sequence[Peer], advertised: Mapping[str, ProviderInfo], lost: Collection[str]
    ) -> None:
        members = {peer.info.id: peer for peer in peers}
        self._alive = {id for id, peer in members.items() if peer.status == "alive"}
        self._infos = {id: each.provider.info for id, each in self._attachments.items()} | dict(advertised)
        for id, attachment in list(self._attachments.items()):
            provider = attachment.provider
            peer = members.get(provider.info.node_id)
            origin_id = provider.info.adopted_origin_id
            is_trusted = peer is not None and self._is_trusted(peer.info.id, peer.info.name, origin_id)
            # The monitor's health checks are newer than gossip.
            measured = provider.info.model_dump(include={"architecture"}) | {
                "capabilities": provider.info.capabilities
            }
            provider.info = self._mark_revoked(advertised.get(id, provider.info)).model_copy(
                update=measured | {"trusted_with_secrets": is_trusted}
            )
            is_yielded = provider.info.adopted_origin_id not in ("", *self._list_adopted_origins())
            attachment.is_forgotten = is_yielded or peer is None or peer.status == "revoked"
            await self._apply_status(provider, peer, is_lost=id in lost)

    async def _apply_status(self, provider: "PeerProvider", peer: Peer | None, *, is_lost: bool) -> None:
        if peer and peer.status in LIVE_STATUSES:
            if peer.status == "alive":
                provider.connection.set_problem("")
            return
        problem = f"Node {peer.info.name} is {peer.status}." if peer else _FORGOTTEN
        if peer and peer.status == "left" and not is_lost:
            remaining_s = UPGRADE_GRACE_S - (self._clock() - peer.last_seen).total_seconds()
            if peer.info.is_upgrading and remaining_s > 0:
                provider.connection.expect_return(f"Node {peer.info.name} is being upgraded.", remaining_s)
            else:
                # A node that stops on purpose may be restarting, so the monitor's grace period applies.
                provider.connection.set_problem(f"Node {peer.info.name} has stopped.")
            return
        health = ProviderHealth(reachable=False, problem=problem, hint="See `iarnet network peers ls`.")
        if provider.info.is_revoked:
            health = describe_revocation(provider.info)
        provider.connection.set_problem(health.problem)
        await self._monitors.report_unreachable(provider.info.id, health)

    async def _save_states(self, states: Sequence[ProviderState], stored: Mapping[str, ProviderState]) -> None:
        for state in states:
            id, before = state.info.id, stored.get(state.info.id)
            if attachment := self._attachments.get(id):
                # The monitor stores the rest, but placement must see a change of trust or labels at once.
                if before and before.info != attachment.provider.info:
                    await self._store.providers.save_state(
                        before.model_copy(update={"info": attachment.provider.info})
                    )
            elif not before or state != before.model_copy(
                update={"seen_at": state.seen_at, "reserved": state.reserved, "granted": state.granted}
                | {"pools": (), "groups": (), "is_cordoned": False}
            ):
                await self._store.providers.save_state(state)
        for id, before in stored.items():
            if before.info.node_id and id not in self._infos:
                await self._store.providers.unregister(id)

    def _attach(self, provider_id: str) -> None:
        if (info := self._infos.get(provider_id)) is None:
            return
        from iarnet.providers.peer.provider import PeerProvider

        is_alive, calls = info.node_id in self._alive, self._network.loopback_calls
        provider = PeerProvider(info, calls, owner=self._owner, secrets=self._secrets, is_confirmed=is_alive)
        self._providers.add(provider)
        self._gateways.add(provider_id, create_peer_gateway(self._store, self._secrets, calls, self._mesh, provider))
        task = asyncio.create_task(self._run_attachment(provider, self._detaching.get(provider_id)))
        self._attachments[provider_id] = _Attachment(provider, task)

    async def _run_attachment(self, provider: "PeerProvider", previous: asyncio.Task[None] | None) -> None:
        id, client = provider.info.id, self._client
        if previous:
            await asyncio.wait([previous])
        await _retry(lambda: ensure_provider_watch(client, provider.info, added=True), id)
        await self._monitors.add(provider)
        await _retry(self.refresh, id)
        log.info("provider attached", provider=id, host=provider.info.host)
        while not await _retry(lambda: self._wait_until_idle(self._attachments[id]), id):
            pass
        # From here on, the next use attaches the provider anew.
        self._detaching[id] = self._attachments.pop(id).task
        self._gateways.remove(id)
        await self._providers.unregister(id)
        try:
            await self._monitors.remove(id)
            await _retry(lambda: end_provider_watch(client, id), id)
        finally:
            if self._detaching.get(id) is asyncio.current_task():
                del self._detaching[id]
        log.info("provider detached", provider=id)
        await _retry(self.refresh, id)

    async def _wait_until_idle(self, attachment: _Attachment) -> bool:
        """Return, after a pause, whether the provider can be detached.

        What runs on a lost peer is removed when it returns, so the provider stays attached until then.
        """
        provider = attachment.provider
        await asyncio.sleep(_IDLE_CHECK_INTERVAL_S)
        if await self._has_records(provider.info.id):
            return False
        try:
            if not attachment.is_forgotten and await provider.list_managed_objects(self._owner):
                return False
        except IarnetError:
            return False
        return not await self._has_records(provider.info.id)

    async def _has_records(self, provider_id: str) -> bool:
        store = self._store
        return bool(
            await store.ledger.list_leases(provider_id=provider_id)
            or await store.instances.list(provider_id=provider_id)
            or await store.traffic.list_services(provider_id=provider_id)
            or any(volume.provider_id == provider_id for volume in await store.volumes.list())
        )


async def _retry(step: Callable[[], Awaitable[T]], provider_id: str) -> T:
    """Repeat a step for as long as the store or Temporal is unavailable."""
    while True:
        try:
            return await step()
        except (IarnetError, RPCError) as error:
            log.warning("managing a peer's provider failed", provider=provider_id, problem=str(error))
            await asyncio.sleep(_RETRY_DELAY_S)
