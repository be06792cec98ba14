"""The gateway of a peer's provider, as the controller uses it.

The owner's side is `iarnet.federation.sharing.traffic`.
"""

import asyncio
from collections.abc import Awaitable, Callable, Collection
from contextlib import suppress
from typing import TypeVar, cast

from pydantic_core import from_json

from iarnet.errors import (
    BadRequest,
    GatewayError,
    GatewayRefused,
    GatewayUnavailable,
    IarnetError,
    NotFound,
    StaleEpoch,
)
from iarnet.models.app_traffic import AppTraffic
from iarnet.models.base import Value
from iarnet.models.domains import Domain, DomainSpec
from iarnet.models.model_binding import MODELS_APP, MODELS_EPOCH
from iarnet.models.peer_traffic import (
    CONFIGURE_GATEWAY,
    DESCRIBE_GATEWAY,
    MAX_CHALLENGES,
    MAX_DOMAINS,
    QUERY_GATEWAY,
    ConfigureRequest,
    ConfigureResponse,
    OfferedDomain,
    QueryKind,
    QueryRequest,
    QueryResponse,
)
from iarnet.models.provider import ProviderInfo
from iarnet.models.traffic import CircuitBreakerStatus, EndpointLoad, ServiceTraffic
from iarnet.models.tunnels import TunnelGateway
from iarnet.network.compatibility import (
    encode_request,
)
from iarnet.providers.peer.codec import validate_result
from iarnet.secrets.base import SecretStore
from iarnet.store.base import Store
from iarnet.traffic.gateway.mesh import GatewayMesh
from iarnet.traffic.gateway.stored_gateway import StoredGateway
from iarnet.traffic.gateway.traffic_config_state import EMPTY_TRAFFIC_CONFIG, AppTrafficConfig

Response = TypeVar("Response", bound=Value)

CallPeer = Callable[[str, bytes, float], Awaitable[bytes]]
"""Calls a method of the peer's provider with a payload and a timeout in seconds."""

_CHANGE_TIMEOUT_S = 45.0  # the owner may have to start its Envoy first
_QUERY_TIMEOUT_S = 5.0


class PeerGateway(StoredGateway):
    """A `Gateway` that sends each app's whole configuration to the provider's owner, which applies it to its Envoy.

    A domain with a certificate is part of it only while the owner, which `get_info` describes, may have its key.
    Answers about anything that it did not configure are dropped.
    """

    def __init__(
        self,
        store: Store,
        secrets: SecretStore,
        get_info: Callable[[], ProviderInfo],
        call: CallPeer,
        mesh: GatewayMesh | None = None,
    ) -> None:
        super().__init__(store.traffic, get_info().id, mesh)
        self._domains = store.domains
        self._secrets = secrets
        self._get_info = get_info
        self._was_trusted = get_info().trusted_with_secrets
        self._apps = store.apps
        self._controls = store.controls
        self._call = call
        self._sent_version = 0

    async def refresh(self, app: str = "", within_s: float = 10.0) -> None:
        """Send the stored configuration. A change of trust alters it without a change in the store.

        An adoption stores the services before the domains and bindings. Until it has stored all, the owner keeps
        serving the previous controller's configuration, and this raises `GatewayUnavailable`.
        """
        if app and self._get_info().adopted_origin_id:
            await self._require_complete_adoption(app)
        if self._was_trusted != (is_trusted := self._get_info().trusted_with_secrets):
            self._was_trusted, self._version = is_trusted, None
        await super().refresh(app, within_s)

    async def query_domains(self, app: str) -> dict[str, str]:
        """Return, for each host that the owner has received, why it does not serve it, or "" if it does."""
        found = (await self._query("domains", [app])).domains
        return {host: "".join(filter(str.isprintable, reason[:500])) for host, reason in found.items()}

    async def describe_tunnel(self, app: str = "") -> TunnelGateway:
        """Ask the owner how its gateway is reached and recognized."""
        return await self._request(DESCRIBE_GATEWAY, None, TunnelGateway, _CHANGE_TIMEOUT_S)

    async def endpoint_loads(self, app: str = "", component: str = "") -> list[EndpointLoad]:
        """Return the loads that the owner's gateway counts for this node's apps."""
        configs = await self._select(app)
        known = {endpoint.instance for config in configs.values() for endpoint in config.all_endpoints}
        return [load for load in (await self._query("loads", configs, component)).loads if load.instance in known]

    async def health_check_results(self) -> dict[str, bool]:
        """Return the results of the owner's health checks of this node's instances."""
        configs = {name: c for name, c in self._state.applied.items() if any(s.health for s in c.services)}
        known = {endpoint.instance for config in configs.values() for endpoint in config.endpoints}
        try:
            found = (await self._query("health", configs)).health
        except GatewayRefused:
            return {}  # the instances are then probed through the provider
        return {instance: is_passing for instance, is_passing in found.items() if instance in known}

    async def traffic_stats(self, app: str = "") -> list[ServiceTraffic]:
        """Return the statistics of the traffic that entered at the owner's gateway."""
        configs = await self._select(app)
        return [each for each in (await self._query("stats", configs)).stats if each.app in configs]

    async def circuit_breakers(self, app: str = "") -> list[CircuitBreakerStatus]:
        """Return the circuit breaker states. The owner is not asked if no service has limits."""
        configs = {name: c for name, c in (await self._select(app)).items() if any(s.limits for s in c.services)}
        known = {service.name for config in configs.values() for service in config.services}
        return [each for each in (await self._query("breakers", configs)).breakers if each.service in known]

    async def service_bind_errors(self, app: str = "") -> dict[str, str]:
        """Return an error for each service whose listener or whose whole configuration the owner rejected."""
        configs = await self._select(app)
        known = {key for name, config in configs.items() for key in _list_listener_names(name, config)}
        found = (await self._query("bind_errors", configs)).bind_errors
        rejected = {
            key: reason
            for name, (config, reason) in self._rejected.items()
            if configs.get(name) == config
            for key in _list_listener_names(name, config)
        }
        return rejected | {service: error for service, error in found.items() if service in known}

    async def ingress_bind_errors(self) -> dict[int, str]:
        """Return no errors: `query_domains` reports them."""
        return {}

    async def domain_errors(self) -> dict[str, str]:
        """Return no errors: a domain that one peer refuses has not failed. See `query_domains`."""
        return {}

    async def _require_complete_adoption(self, app: str) -> None:
        if any(entry.pending_import for entry in await self._controls.list(app)):
            hint = f"If this lasts, run `iarnet apps adopt {app}` again."
            raise GatewayUnavailable(f"The adoption of {app} is not complete.", where=self._provider_id, hint=hint)

    async def _read(self, app: str) -> AppTrafficConfig:
        config = _to_config(await self._store.get_app_traffic(app, self._provider_id))
        return await self._add_domains(config, await self._domains.list(app)) if config.services else config

    async def _read_all(self) -> dict[str, AppTrafficConfig]:
        stored = await self._store.list_app_traffic(self._provider_id)
        domains = await self._domains.list()
        return {
            app: await self._add_domains(config, [each for each in domains if each.app == app])
            for app, traffic in stored.items()
            if (config := _to_config(traffic)).services
        }

    async def _add_domains(self, config: AppTrafficConfig, domains: Collection[Domain]) -> AppTrafficConfig:
        offered: list[OfferedDomain] = []
        challenges = await self._domains.list_challenges() if domains else []
        for domain in domains:
            certificate = None if domain.certificate == "none" else await self._domains.get_certificate(domain.host)
            if may_serve(self._get_info(), domain) and len(offered) < MAX_DOMAINS:
                spec = DomainSpec(**domain.model_dump(include=set(DomainSpec.model_fields)))
                pending = tuple(each for each in challenges if each.host == domain.host)[:MAX_CHALLENGES]
                offered.append(OfferedDomain(spec=spec, certificate=certificate, challenges=pending))
        return config.model_copy(update={"offered": tuple(offered)})

    async def _add_key(self, domain: OfferedDomain) -> OfferedDomain:
        if domain.certificate:
            with suppress(NotFound):  # it was just renewed or removed, so another configuration follows
                return domain.model_copy(update={"key": await self._secrets.get(domain.certificate.key)})
        return domain

    async def _deliver(self, app: str, config: AppTrafficConfig, before: AppTrafficConfig, within_s: float) -> None:
        try:
            epoch = MODELS_EPOCH if app == MODELS_APP else (await self._apps.get(app)).epoch
        except NotFound:
            return  # the owner removes the configuration together with the app's network
        traffic = AppTraffic(**{name: getattr(config, name) for name in AppTraffic.model_fields})
        domains = tuple([await self._add_key(each) for each in config.offered])
        for _ in range(2):  # after a restart of this node, the first answer tells which version the owner has
            self._sent_version += 1
            request = ConfigureRequest(
                app=app,
                provider_id=self._provider_id,
                epoch=epoch,
                version=self._sent_version,
                traffic=traffic,
                domains=domains,
            )
            response = await self._request(CONFIGURE_GATEWAY, request, ConfigureResponse, _CHANGE_TIMEOUT_S)
            if not response.newer_version:
                return
            self._sent_version = max(self._sent_version, response.newer_version)
        raise GatewayUnavailable(
            f"The gateway of {self._provider_id} keeps reporting a newer configuration of {app}.",
            where=self._provider_id,
            hint="Check that no copy of this node is running.",
        )

    async def _select(self, app: str) -> dict[str, AppTrafficConfig]:
        configs = {app: await self._read(app)} if app else await self._read_all()
        return {name: config for name, config in configs.items() if config.services}

    async def _query(self, kind: QueryKind, apps: Collection[str], component: str = "") -> QueryResponse:
        if not apps:
            return QueryResponse()
        request = QueryRequest(kind=kind, apps=tuple(apps), component=component or None)
        return await self._request(QUERY_GATEWAY, request, QueryResponse, _QUERY_TIMEOUT_S)

    async def _request(self, method: str, request: Value | None, kind: type[Response], timeout_s: float) -> Response:
        """Call the owner, and raise only `StaleEpoch` and the errors of the `Gateway` contract."""
        payload = encode_request(request) if request else b""
        where, hint = self._provider_id, "See `iarnet network peers ls`."
        try:
            async with asyncio.timeout(timeout_s):
                reply = await self._call(method, payload, timeout_s)
            return cast(Response, validate_result(kind, from_json(reply)))
        except TimeoutError:
            raise GatewayUnavailable(f"The gateway of {where} does not respond.", where=where, hint=hint) from None
        except ValueError:
            raise GatewayUnavailable(
                f"The gateway of {where} sent an invalid reply.", where=where, hint=hint
            ) from None
        except (GatewayError, StaleEpoch):
            raise
        except IarnetError as error:
            # Only a configuration that the owner has judged counts as rejected. Anything else is sent again.
            raised = GatewayRefused if isinstance(error, BadRequest) else GatewayUnavailable
            raise raised(error.message, where=where, hint=error.hint or hint) from error


def may_serve(info: ProviderInfo, domain: Domain) -> bool:
    """Return whether a domain has no private key, or the provider's owner is trusted with it."""
    return domain.certificate == "none" or info.trusted_with_secrets


def _list_listener_names(app: str, config: AppTrafficConfig) -> list[str]:
    return [*(service.name for service in config.services), *(link.get_name(app) for link in config.links)]


def _to_config(traffic: AppTraffic) -> AppTrafficConfig:
    """Return the configuration for the owner, which is empty unless the app has services there."""
    return (
        AppTrafficConfig(**dict(traffic))
        if traffic.services and not traffic.is_ingress_only
        else EMPTY_TRAFFIC_CONFIG
    )
