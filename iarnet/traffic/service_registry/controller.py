"""Keeps the service gateway in step with the store, and sends calls through it."""

import asyncio
import hmac
import time
from collections.abc import Awaitable, Callable, Iterable
from typing import TYPE_CHECKING

import structlog

from iarnet.errors import Conflict, InvalidUrl, PrerequisiteMissing
from iarnet.models.service_registry import Origin, ServiceEndpoint, ServiceId
from iarnet.runtime.controllers import IDLE_S, Controller
from iarnet.store.base import Clock
from iarnet.store.interfaces.services import ServiceRepository
from iarnet.traffic.service_registry.address_policy import RESOLVE_TIMEOUT_S, AddressPolicy
from iarnet.traffic.service_registry.catalog import ServiceCatalog
from iarnet.traffic.service_registry.targets import (
    DEFAULT_TIMEOUT_S,
    HealthReport,
    ServiceRequest,
    ServiceResponse,
    Target,
    Upstream,
)

if TYPE_CHECKING:
    from iarnet.traffic.service_registry.gateway import ServiceGateway

_INTERVAL_S = 1.0
_DNS_WAIT_S = 0.5
_KEEP_CALLED_S = 2 * DEFAULT_TIMEOUT_S
_HEALTH_MESSAGES = {"unhealthy": "It fails its health check.", "ejected": "Its circuit breaker is open."}

log = structlog.get_logger()


class GatewayController:
    """Gives the gateway all external services, and those components and resources that are exposed or were called.

    So its cost does not depend on the number of applications.

    Args:
        repository: The storage of the registry.
        catalog: The source of services.
        policy: Checks every address before the gateway gets it.
        clock: Decides whether a TTL has expired.
        create_gateway: Called when the gateway is first needed, because its modules are slow to import.
        secrets_key: The node's encryption key, from which the keys of services are derived.
    """

    def __init__(
        self,
        repository: ServiceRepository,
        catalog: ServiceCatalog,
        policy: AddressPolicy,
        clock: Clock,
        *,
        create_gateway: Callable[[], Awaitable["ServiceGateway"]],
        secrets_key: bytes,
    ) -> None:
        self._repository = repository
        self._catalog = catalog
        self._policy = policy
        self._clock = clock
        self._create_gateway = create_gateway
        self._secrets_key = secrets_key
        self._gateway: ServiceGateway | None = None
        self._lock = asyncio.Lock()
        self._loaded = asyncio.Event()
        self._is_closed = False
        self._called_at: dict[ServiceId, float] = {}
        self._upstreams: dict[ServiceId, Upstream] = {}
        self._refusals: dict[tuple[ServiceId, Origin], InvalidUrl] = {}
        self._health: HealthReport = {}
        self._announced: set[tuple[str, object]] = set()

    def create_controller(self, *, may_be_running: bool) -> Controller:
        """Return the controller that applies changes and reads health. It adopts or stops an earlier Envoy."""

        async def reconcile() -> float | None:
            try:
                if may_be_running:
                    async with self._lock:
                        await self._load_gateway()
                await self.sync()
            except Exception:
                self._health = {}
                raise
            return None if self._gateway else IDLE_S

        return Controller(
            "service-gateway",
            reconcile,
            interval_s=_INTERVAL_S,
            wake_on={"service"},
            wakeup=self._loaded,
            starts_at_once=True,
        )

    async def aclose(self, *, keep_direct_calls: bool) -> None:
        """Stop the gateway, unless a service is exposed and `keep_direct_calls` is set."""
        async with self._lock:
            self._is_closed = True
        if self._gateway:
            if not (keep_direct_calls and any(each.key for each in self._upstreams.values())):
                await self._gateway.stop()
            await self._gateway.aclose()

    async def sync(self, *, wait_for_checks: bool = False) -> None:
        """Apply the stored services, and read the health of the endpoints. Raises `IarnetError`."""
        async with self._lock:
            if self._is_closed:  # the gRPC server stops later, and must not start an Envoy that nothing manages
                raise PrerequisiteMissing("The node is stopping.", hint="Retry when it is back.")
            upstreams = await self._load_upstreams()
            if upstreams or self._gateway:
                await (await self._load_gateway()).apply(upstreams)
            self._upstreams = {each.service: each for each in upstreams}
        if self._gateway:
            if wait_for_checks:
                await self._gateway.wait_until_checked()
            self._health = await self._gateway.read_health()
            await self._announce_changes()

    async def call(self, service: ServiceId, target: Target, request: ServiceRequest) -> ServiceResponse:
        """Send a request through the gateway. Raises `ServiceError`, `GatewayError` or `InvalidUrl`."""
        if service.owner:
            self._called_at[service] = time.monotonic()
        if service not in self._upstreams or self._upstreams[service].target != target:
            await self._policy.refresh(origin for origin, _ in target.origins)
            await self.sync()
        if (upstream := self._upstreams.get(service)) is None:
            raise Conflict(f"Service {service.name!r} has just changed.", where=service.name, hint="Try again.")
        if not upstream.addresses and (refusal := self._refusals.get((service, target.origins[0][0]))):
            raise InvalidUrl(refusal.message, where=refusal.where, hint=refusal.hint)
        assert self._gateway
        return await self._gateway.call(service, request, target.timeout_s)

    def describe_endpoint(self, service: ServiceId, origin: Origin) -> ServiceEndpoint:
        """Return the last known health of a server."""
        if refusal := self._refusals.get((service, origin)):
            return ServiceEndpoint(address=str(origin), health="unhealthy", message=refusal.message)
        health = self._health.get((service, origin), "unknown")
        return ServiceEndpoint(address=str(origin), health=health, message=_HEALTH_MESSAGES.get(health, ""))

    def find_direct_url(self, service: ServiceId) -> str | None:
        """Return the URL of an exposed service, or None while the gateway's port is closed."""
        base = self._gateway.direct_url if self._gateway else None
        return f"{base}/{service}/" if base else None

    def require_direct_url(self, service: ServiceId) -> str:
        """Return the URL of an exposed service. Raises the reason why the port is closed."""
        if url := self.find_direct_url(service):
            return url
        problem = self._gateway.direct_problem if self._gateway else None
        raise problem or PrerequisiteMissing("The service gateway is not running.", hint="Try again.")

    def derive_key(self, service: ServiceId, salt: str) -> str:
        """Return a service's key. The store holds only the salt, so reading it does not give the key."""
        return hmac.new(self._secrets_key, f"iarnet service key\0{service}\0{salt}".encode(), "sha256").hexdigest()

    async def _load_gateway(self) -> "ServiceGateway":
        if self._gateway is None:
            self._gateway = await self._create_gateway()
            self._loaded.set()
        return self._gateway

    async def _load_upstreams(self) -> list[Upstream]:
        now, salts = self._clock(), await self._repository.map_key_salts()
        oldest = time.monotonic() - _KEEP_CALLED_S
        self._called_at = {service: at for service, at in self._called_at.items() if at > oldest}
        items = await self._catalog.list_external(None, now)
        for service in [each for each in salts.keys() | self._called_at.keys() if each.owner]:
            if item := await self._catalog.find(service, now):
                items.append(item)
        # An exposed service that is stopped or expired stays, so that its callers get 503 rather than 401.
        targets = {each.id: each.target or Target(()) for each in items if each.target or each.id in salts}
        if targets:
            # At the start, a short wait would take endpoints away from an Envoy that has outlived the last process.
            within_s = _DNS_WAIT_S if self._upstreams else RESOLVE_TIMEOUT_S
            await self._policy.refresh((o for each in targets.values() for o, _ in each.origins), within_s)
        refusals: dict[tuple[ServiceId, Origin], InvalidUrl] = {}
        upstreams = [
            Upstream(
                service,
                target,
                tuple(self._check_addresses(service, target, refusals)),
                self.derive_key(service, salts[service]) if service in salts else None,
            )
            for service, target in sorted(targets.items())
        ]
        self._refusals = refusals
        return upstreams

    def _check_addresses(
        self, service: ServiceId, target: Target, refusals: dict[tuple[ServiceId, Origin], InvalidUrl]
    ) -> Iterable[tuple[Origin, str]]:
        for origin, reach in target.origins:
            try:
                yield from ((origin, address) for address in self._policy.get_addresses(origin, reach))
            except InvalidUrl as error:
                refusals[service, origin] = error
                if (service, origin) not in self._refusals:
                    log.warning("service endpoint not used", service=str(service), problem=error.message)

    async def _announce_changes(self) -> None:
        """Tell the watchers of each project in which an endpoint's health has changed, or a service has expired."""
        current: set[tuple[str, object]] = {
            (service.project, (service, self.describe_endpoint(service, origin)))
            for service, upstream in self._upstreams.items()
            for origin, _ in upstream.target.origins
        }
        for project in {project for project, _ in current ^ self._announced}:
            await self._repository.announce(project)
        self._announced = current
