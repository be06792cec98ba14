"""Attaches a node's providers, and retries those that are unavailable."""

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable, Sequence
from contextlib import asynccontextmanager, suppress
from dataclasses import dataclass, field

import structlog
from temporalio.client import Client

from iarnet.errors import (
    AlreadyExists,
    Conflict,
    IarnetError,
    InvalidInput,
    NotFound,
    ProviderRefused,
    ProviderUnavailable,
)
from iarnet.models.provider import (
    LOCAL_CLUSTER_ID,
    ProviderHealth,
    ProviderInfo,
    ProviderInspection,
    ProviderRegistration,
    ProviderState,
)
from iarnet.models.resources import Capacity, Resources
from iarnet.models.sharing import is_borrowed
from iarnet.models.workload import is_task_app
from iarnet.monitoring.registry import ProviderMonitorRegistry
from iarnet.providers.base import Provider
from iarnet.providers.builds.pool import BuildEngine, BuilderPool
from iarnet.providers.capabilities import check_provider_access
from iarnet.providers.registry import ProviderRegistry, local_provider_info, registered_provider_info
from iarnet.runtime import fault_injection
from iarnet.runtime.controllers import IDLE_S, Controller, ControllerRunner
from iarnet.store.base import Clock, Store
from workers.adapters.host_providers import HostProviderCandidate
from workers.adapters.local_cluster import LocalCluster
from workers.adapters.remote_gateways import RemoteGateways
from workers.recovery.missing_workflows import end_provider_watch, ensure_provider_watch

_SYNC_INTERVAL_S = 2.0
_GATEWAY_IMAGE_TIMEOUT_S = 30.0
_HOST_RETRY_INTERVAL_S = 30.0
_HOST_WAIT_S = 2.0
_NO_CAPACITY = Capacity(total=Resources(), used=Resources(), available=Resources())

log = structlog.get_logger()


@dataclass(frozen=True)
class ProviderSupervisor:
    """Adds, restores and removes the providers of a node. Each attached provider has a monitor and a watch.

    Attributes:
        local_provider_id: The provider ID of the local Docker engine.
        docker_urls: Where to look for the local engine; empty if it is disabled.
        forget_engine: Set while the local engine is that of another process. It lets a new engine take its ID.
        local_cluster: The node's own cluster, in the mode `k8s`.
        host_candidates: The providers that run tasks directly on this machine.
        _problems: The last reported error of each provider that could not be attached.
    """

    node: str
    providers: ProviderRegistry
    store: Store
    monitors: ProviderMonitorRegistry
    builder: BuilderPool
    remote_gateways: RemoteGateways
    client: Client
    local_provider_id: str
    docker_urls: tuple[str, ...]
    clock: Clock
    forget_engine: Callable[[], Awaitable[None]] | None = None
    local_cluster: LocalCluster | None = None
    host_candidates: Sequence[HostProviderCandidate] = ()
    _hosts_tried: asyncio.Event = field(default_factory=asyncio.Event)
    _problems: dict[str, str] = field(default_factory=dict)
    _lock: asyncio.Lock = field(default_factory=asyncio.Lock)

    @asynccontextmanager
    async def supervise(self, runner: ControllerRunner) -> AsyncIterator[None]:
        """Attach the available providers, and keep retrying the others for the duration of the block."""
        await self._report_disabled_cluster()
        await self._withdraw_other_hosts()
        await self._sync()
        controllers = (
            Controller("providers", self._sync, interval_s=_SYNC_INTERVAL_S, wake_on={"provider"}),
            Controller(
                "host-providers",
                self._sync_hosts,
                interval_s=_HOST_RETRY_INTERVAL_S,
                starts_at_once=True,
            ),
        )
        async with runner.run(*controllers):
            yield

    async def wait_for_host_providers(self) -> None:
        """Wait briefly for the first attempt to attach them, so that the first task is not refused.

        They are probed while the rest of the node starts, so this rarely has to wait.
        """
        with suppress(TimeoutError):
            await asyncio.wait_for(self._hosts_tried.wait(), _HOST_WAIT_S)

    async def attach_existing(self, provider: Provider) -> None:
        """Attach an existing provider object, or raise `AlreadyExists` if its ID is in use."""
        self.providers.add(provider)
        await self._attach(provider)

    async def add(self, registration: ProviderRegistration) -> ProviderHealth:
        """Connect to a provider and register it. An unreachable provider is not stored.

        Raises:
            ProviderUnavailable: The provider does not respond.
            ProviderRefused: The provider's account lacks a permission.
            AlreadyExists: The ID is in use.
            InvalidInput: The registration is invalid or uses the local engine's ID.
            NotFound: A referenced secret does not exist.
        """
        await self._require_unreserved(registration.id)
        registration = await self.providers.resolve_registration(registration)
        async with self._lock:
            provider = await self.providers.register(registration)
            try:
                health = await _require_reachable(provider)
                await self.store.providers.register(registration)
                fault_injection.crash_if_fault_armed("provider.registered")
            except BaseException:
                await self.providers.unregister(registration.id)
                raise
            await self._attach(provider, added=True)
            return health

    async def inspect(self, registration: ProviderRegistration) -> ProviderInspection:
        """Connect to a provider once, without registering it. Raises like `add`."""
        await self._require_unreserved(registration.id)
        return await self.providers.inspect(registration)

    async def refresh(self, provider_id: str) -> None:
        """Apply a provider's stored registration, and measure it now if this node monitors it."""
        async with self._lock:
            for registration in await self.store.providers.list_registrations():
                if registration.id == provider_id:
                    await self.providers.update(registration)
        await self.monitors.measure(provider_id)

    async def reconnect(self, provider_id: str) -> None:
        """Create a provider again from its stored registration. Its instances and gateway keep running."""
        async with self._lock:
            await self._undo_attach(provider_id)
        await self._restore()

    async def remove(self, provider_id: str) -> None:
        """Unregister a provider. If it is unreachable, the records of its instances are deleted too.

        Raises:
            NotFound: The provider is not registered.
            Conflict: The provider is reachable and still runs applications, or is the local engine.
        """
        async with self._lock:
            await self._require_registered(provider_id)
            await self._delete_instance_records(provider_id)
            await end_provider_watch(self.client, provider_id)
            await self._detach(provider_id)
            await self.store.providers.unregister(provider_id)
            if provider_id == self.local_provider_id and self.forget_engine:
                await self.forget_engine()

    async def _require_unreserved(self, provider_id: str) -> None:
        hint = "Choose another ID."
        if provider_id == self.local_provider_id:
            raise InvalidInput(f"{provider_id} is this node's local Docker engine.", where="id", hint=hint)
        if provider_id == LOCAL_CLUSTER_ID:
            raise InvalidInput(f"{provider_id} is reserved for a node's own cluster.", where="id", hint=hint)
        if self._find_host_candidate(provider_id):
            raise InvalidInput(f"{provider_id} is reserved for this node's own machine.", where="id", hint=hint)
        if await self._is_discovered(provider_id):
            raise AlreadyExists(f"{provider_id} is a peer's provider.", where="id", hint=hint)

    async def _sync_hosts(self) -> None:
        missing = [each for each in self.host_candidates if not self._is_attached(each.info.id)]
        results = await asyncio.gather(*map(self._attach_host_provider, missing), return_exceptions=True)
        self._hosts_tried.set()
        for error in filter(None, results):
            raise error

    async def _attach_host_provider(self, candidate: HostProviderCandidate) -> None:
        id = candidate.info.id
        if not candidate.is_enabled:
            await self._withdraw_host_provider(id, f"Provider {id} is disabled.", f"Set {candidate.setting} to true.")
            return
        try:
            provider = await candidate.create(candidate.info)
        except IarnetError as error:
            if self._problems.get(id) != error.message:
                log.info("provider unavailable", provider=id, problem=error.message, hint=error.hint)
            await self._withdraw_host_provider(id, error.message, error.hint)
        else:
            await self.attach_existing(provider)

    async def _withdraw_host_provider(self, provider_id: str, problem: str, hint: str) -> None:
        """List a provider that cannot be used only while it has tasks. Most machines lack one, which is no fault."""
        previous = await self._find_own_state(provider_id)
        if previous and previous.info.origin == "internal":
            if await self.store.ledger.list_leases(provider_id):
                await self._report_error(previous.info, problem, hint)
            else:
                await end_provider_watch(self.client, provider_id)
                await self.store.providers.unregister(provider_id)
        self._problems[provider_id] = problem

    async def _withdraw_other_hosts(self) -> None:
        """Withdraw the host providers of earlier leaders."""
        types = {each.info.type for each in self.host_candidates}
        for info in (state.info for state in await self.store.providers.list_states()):
            if info.type in types and not (self._find_host_candidate(info.id) or self._is_attached(info.id)):
                problem = "Its machine is that of a process which does not lead the node."
                await self._withdraw_host_provider(info.id, problem, "Its tasks are followed again when it leads.")
                self._problems.pop(info.id)

    def _find_host_candidate(self, provider_id: str) -> HostProviderCandidate | None:
        return next((each for each in self.host_candidates if each.info.id == provider_id), None)

    async def _sync(self) -> float | None:
        await asyncio.gather(self._attach_local_providers(), self._restore())
        is_complete = not self.local_cluster and all(map(self._find_host_candidate, self._problems))
        return IDLE_S if is_complete else None

    async def _attach_local_providers(self) -> None:
        """Attach the node's own cluster and engine. A detected mode prefers the cluster and falls back to Docker."""
        if not self.local_cluster:
            await self._attach_local_docker(self.docker_urls)
        elif fallback_urls := self.local_cluster.fallback_docker_urls:
            await self._attach_local_cluster(self.local_cluster)
            # An engine that was used once may still run applications.
            if LOCAL_CLUSTER_ID in self._problems or await self._find_own_state(self.local_provider_id):
                await self._attach_local_docker(fallback_urls)
        else:
            await asyncio.gather(
                self._attach_local_cluster(self.local_cluster), self._attach_local_docker(self.docker_urls)
            )

    async def _attach_local_cluster(self, cluster: LocalCluster) -> None:
        info = cluster.clusters.local_info
        if self._is_attached(info.id) or not cluster.is_attempt_due:
            return
        try:
            provider = await cluster.connect()
        except IarnetError as error:
            previous = await self._find_own_state(info.id)
            await self._report_error(previous.info if previous else info, error.message, error.hint)
        else:
            await self.attach_existing(provider)

    async def _report_disabled_cluster(self) -> None:
        """Mark the cluster of an earlier configuration as unreachable, so that placement skips it."""
        if not self.local_cluster and (previous := await self._find_own_state(LOCAL_CLUSTER_ID)):
            await self._report_error(previous.info, "The node's own cluster is disabled.", "Set the mode to k8s.")

    async def _find_own_state(self, provider_id: str) -> ProviderState | None:
        return next((s for s in await self.store.providers.list_states() if s.info.id == provider_id), None)

    async def _attach_local_docker(self, urls: tuple[str, ...]) -> None:
        if self._is_attached(self.local_provider_id):
            return
        for url in urls:
            if provider := await self.providers.discover_local_docker([url]):
                self.builder.use_local_engine(BuildEngine(provider.info.id, url, provider.info.architecture))
                await self._attach(provider)
                return
        await self._report_missing_docker(urls)

    async def _report_missing_docker(self, urls: tuple[str, ...]) -> None:
        """Mark the local engine as unreachable, even if it was active before, so that placement skips it."""
        states = await self.store.providers.list_states()
        previous = next((s.info for s in states if s.info.id == self.local_provider_id), None)
        if previous and self.forget_engine:
            # With a monitor, its applications are moved as from any unreachable provider.
            await self._attach(self.providers.add_absent_local_docker(previous))
        elif urls and (previous or self.docker_urls):
            where = ", ".join(urls)
            hint = "Start Docker; it is detected within seconds. Run `iarnet doctor` for details."
            # Its leases still count against the other providers of the machine.
            machine = {"machine": previous.machine if previous else ""}
            info = local_provider_info(self.node, self.local_provider_id).model_copy(update=machine)
            await self._report_error(info, f"No Docker engine is reachable at {where}.", hint)
        elif previous:
            hint = "Set docker.host, or connect an engine with `iarnet providers create`."
            await self._report_error(previous, "The local Docker engine is disabled on this node.", hint)

    async def _restore(self) -> None:
        """Attach the registered providers that are not attached yet, and apply edits."""
        async with self._lock:
            registered = await self.store.providers.list_registrations()
            missing = [r for r in registered if not self._is_attached(r.id)]
            await asyncio.gather(*(self._restore_one(r) for r in missing))
            for edited in filter(self.providers.is_outdated, registered):
                await self.providers.update(edited)

    async def _restore_one(self, registration: ProviderRegistration) -> None:
        try:
            provider = await self.providers.register(registration)
        except IarnetError as error:
            await self._report_error(registered_provider_info(registration, self.node), error.message, error.hint)
        else:
            await self._attach(provider)

    def _is_attached(self, provider_id: str) -> bool:
        return any(p.info.id == provider_id for p in self.providers.all())

    async def _is_discovered(self, provider_id: str) -> bool:
        return any(s.info.node_id and s.info.id == provider_id for s in await self.store.providers.list_states())

    async def _attach(self, provider: Provider, *, added: bool = False) -> None:
        """Attach a provider completely or not at all: a partly attached one would never be retried."""
        try:
            await self.remote_gateways.attach(provider, self.builder, _GATEWAY_IMAGE_TIMEOUT_S if added else 0)
            await self.monitors.add(provider)
            await ensure_provider_watch(self.client, provider.info, added=added)
        except BaseException:
            await self._undo_attach(provider.info.id)
            raise
        self._problems.pop(provider.info.id, None)
        log.info("provider attached", provider=provider.info.id, host=provider.info.host)

    async def _undo_attach(self, provider_id: str) -> None:
        """Undo a partial attachment on this node. The provider's instances and gateway keep running."""
        await self.monitors.remove(provider_id)
        await self.remote_gateways.detach(provider_id)
        await self.providers.unregister(provider_id)

    async def _detach(self, provider_id: str) -> None:
        """Detach a removed provider and delete its gateway. Its instances keep running."""
        await self.monitors.remove(provider_id)
        await self.remote_gateways.remove(provider_id)
        await self.providers.unregister(provider_id)
        self._problems.pop(provider_id, None)
        log.info("provider removed", provider=provider_id)

    async def _report_error(self, info: ProviderInfo, problem: str, hint: str) -> None:
        """Log an attachment error and store it in the provider's state, unless it is unchanged."""
        if self._problems.get(info.id) == problem:
            return
        self._problems[info.id] = problem
        log.warning("failed to attach provider", provider=info.id, problem=problem, hint=hint)
        await self.store.providers.save_state(self._unreachable_state(info, problem, hint))

    def _unreachable_state(self, info: ProviderInfo, problem: str = "", hint: str = "") -> ProviderState:
        health = ProviderHealth(reachable=False, problem=problem, hint=hint)
        return ProviderState(
            info=info, status="unreachable", capacity=_NO_CAPACITY, health=health, seen_at=self.clock()
        )

    async def _require_registered(self, provider_id: str) -> None:
        registered = [r.id for r in await self.store.providers.list_registrations()]
        if provider_id in registered or (provider_id == self.local_provider_id and self.forget_engine):
            return
        if provider_id == self.local_provider_id and self._is_attached(self.local_provider_id):
            hint = "To disable it, start the node with docker.host set to none."
            raise Conflict(
                f"{self.local_provider_id} is this node's local Docker engine.",
                where=self.local_provider_id,
                hint=hint,
            )
        if candidate := self._find_host_candidate(provider_id):
            hint = f"To disable it, start the node with {candidate.setting} set to false."
            raise Conflict(f"{provider_id} is this node's own machine.", where=provider_id, hint=hint)
        if provider_id == LOCAL_CLUSTER_ID and self.local_cluster:
            hint = "To disable it, start the node in the mode standalone."
            raise Conflict(f"{provider_id} is this node's own cluster.", where=provider_id, hint=hint)
        if await self._is_discovered(provider_id):
            hint = "To stop using a member, run `iarnet network deny add NODE`."
            raise Conflict(f"{provider_id} is a peer's provider.", where=provider_id, hint=hint)
        known = ", ".join(registered) or "none"
        raise NotFound(
            f"Provider {provider_id} is not registered.", where=provider_id, hint=f"Registered providers: {known}."
        )

    async def _delete_instance_records(self, provider_id: str) -> None:
        instances = await self.store.instances.list(provider_id=provider_id)
        leases = await self.store.ledger.list_leases(provider_id=provider_id)
        if apps := sorted({i.app for i in instances} | {x.app for x in leases}):
            await self._require_unreachable(provider_id, apps)
        await self.store.ledger.release([lease.id for lease in leases])
        for instance in instances:
            await self.store.instances.delete(instance.name, provider_id)

    async def _require_unreachable(self, provider_id: str, apps: list[str]) -> None:
        names = ", ".join(apps)
        if await self._is_reachable(provider_id):
            await self._require_no_tasks(provider_id)
            own = [app for app in apps if not is_borrowed(app)]
            raise Conflict(
                f"Provider {provider_id} is still running {names}.",
                where=provider_id,
                hint=f"Stop or delete its apps first: iarnet apps stop {own[0]}."
                if own
                else "Evict the other members' applications first; see `iarnet network leases ls`.",
            )
        log.warning("deleting instance records of an unreachable provider", provider=provider_id, apps=names)

    async def _require_no_tasks(self, provider_id: str) -> None:
        leases = await self.store.ledger.list_leases(provider_id=provider_id)
        if ids := sorted(lease.component for lease in leases if is_task_app(lease.app)):
            tasks = f"{len(ids)} tasks" if ids[1:] else f"task {ids[0]}"
            raise Conflict(
                f"Provider {provider_id} is still running {tasks}.",
                where=provider_id,
                hint=f"Wait for its tasks, or stop them: iarnet tasks stop {ids[0]}. See `iarnet tasks ls`.",
            )

    async def _is_reachable(self, provider_id: str) -> bool:
        return self._is_attached(provider_id) and (await self.providers.get(provider_id).check_health()).reachable


async def _require_reachable(provider: Provider) -> ProviderHealth:
    health = await check_provider_access(provider)
    if not health.reachable:
        kind = ProviderRefused if health.is_incomplete else ProviderUnavailable
        raise kind(health.problem, where=provider.info.id, hint=health.hint)
    return health
