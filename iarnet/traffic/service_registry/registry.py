"""The service registry, which the HTTP and gRPC APIs share. The callers have authorized each request."""

import re
from collections.abc import AsyncGenerator, Mapping, Sequence
from contextlib import aclosing
from datetime import timedelta
from secrets import token_hex
from typing import NamedTuple

from iarnet.errors import AlreadyExists, Conflict, IarnetError, InvalidInput, NotFound, ServiceUnavailable
from iarnet.models.project import ProjectFilter
from iarnet.models.service_registry import (
    Origin,
    ServiceConfig,
    ServiceConfigUpdate,
    ServiceEntry,
    ServiceId,
    ServiceRegistration,
    ServiceSpec,
    service_not_found_error,
)
from iarnet.store.base import Clock, Store
from iarnet.traffic.service_registry.address_policy import AddressPolicy, AddressRules
from iarnet.traffic.service_registry.catalog import CatalogItem, CatalogSite, ServiceCatalog, summarize_health
from iarnet.traffic.service_registry.change_signal import ChangeSignal
from iarnet.traffic.service_registry.controller import GatewayController
from iarnet.traffic.service_registry.targets import ServiceRequest, ServiceResponse

METHODS = ("GET", "HEAD", "POST", "PUT", "PATCH", "DELETE", "OPTIONS")

_PATH = re.compile(r"/[!-\"$-~]{0,8000}")
_HEADER_NAME = re.compile(r"[A-Za-z0-9!#$%&'*+.^_`|~-]{1,200}")  # a token of RFC 9110
_HEADER_VALUE = re.compile(r"([!-~]([ -~]{0,8000}[!-~])?)?")
_GATEWAY_HEADERS = re.compile(r"host|connection|content-length|expect|te|transfer-encoding|upgrade|x-envoy-.*")
_MAX_HEADERS = 64
_MAX_HEADER_BYTES = 32 * 1024
_AVAILABLE = ("healthy", "degraded")
_DISABLED = "The service gateway is disabled on this node."


class DirectAccess(NamedTuple):
    """The URL of an exposed service, and the key that its callers send in `X-IARNet-Key`."""

    url: str
    key: str


class ServiceRegistry:
    """Lists, registers, configures and calls services.

    Without a `controller` there is no gateway, so external services are not checked and nothing can be called.
    A method that names a service raises `NotFound` if it does not exist.
    """

    def __init__(
        self,
        store: Store,
        clock: Clock,
        *,
        catalog: ServiceCatalog | None = None,
        policy: AddressPolicy | None = None,
        controller: GatewayController | None = None,
    ) -> None:
        self._repository = store.services
        self._clock = clock
        self._catalog = catalog or ServiceCatalog(store, CatalogSite())
        self._policy = policy or AddressPolicy(AddressRules())
        self._controller = controller
        self._changes = ChangeSignal(store)

    async def list_services(self, projects: ProjectFilter) -> list[ServiceEntry]:
        """Return the services of the projects, ordered by project and name."""
        items = await self._catalog.list_items(projects, self._clock())
        return await self._complete(items, items, projects)

    async def get_service(self, service: ServiceId) -> ServiceEntry:
        """Return one service."""
        item, now = await self._require(service), self._clock()
        found = [await self._catalog.find(service._replace(name=name), now) for name in item.entry.dependencies]
        return (await self._complete([item], [*filter(None, found)], frozenset({service.project})))[0]

    async def watch_services(
        self, projects: ProjectFilter, name: str = ""
    ) -> AsyncGenerator[list[ServiceEntry], None]:
        """Yield the services of the projects, or those with `name`, and again after each change but a renewal."""
        previous = None
        async with aclosing(self._changes.follow()) as changes:
            async for _ in changes:
                services = [each for each in await self.list_services(projects) if name in ("", each.name)]
                if (current := [each.model_copy(update={"expires_at": None}) for each in services]) != previous:
                    previous = current
                    yield services

    async def register(self, service: ServiceId, spec: ServiceSpec, *, allows_private: bool) -> ServiceEntry:
        """Create or replace an external service, and return it after the first health check of its endpoints.

        Raises:
            InvalidUrl: An endpoint cannot be resolved, or its address is not allowed.
            InvalidInput: The service depends on itself.
            Conflict: The configuration file declares the service, or the project has too many.
            GatewayError: The service is stored, but the gateway does not have it yet.
        """
        self._require_stored(service)
        if service.name in spec.dependencies:
            raise InvalidInput(f"{service.name} depends on itself.", where="dependencies", hint="Remove that entry.")
        origins = [*map(Origin.parse, spec.endpoints)]
        if allows_private:  # the node may just have opened a port
            await self._policy.inspect_machine()
        await self._policy.refresh(origins)
        for origin in origins:
            self._policy.get_addresses(origin, "machine" if allows_private else "public")
        expires_at = self._clock() + timedelta(seconds=spec.ttl_s) if spec.ttl_s else None
        await self._repository.register(
            ServiceRegistration(**service._asdict(), spec=spec, allows_private=allows_private, expires_at=expires_at)
        )
        await self._sync(wait_for_checks=True)
        return await self.get_service(service)

    async def renew(self, service: ServiceId) -> ServiceEntry:
        """Start an external service's TTL again, also after it has expired. Raises `Conflict` without a TTL."""
        self._require_stored(service)
        was_expired = (await self._require(service)).entry.status == "expired"
        await self._repository.renew(service, self._clock())
        if was_expired:
            await self._sync(wait_for_checks=True)
        return await self.get_service(service)

    async def deregister(self, service: ServiceId) -> None:
        """Delete an external service with its configuration and key. Raises `Conflict` for any other service."""
        self._require_stored(service)
        await self._repository.deregister(service)
        await self._sync()

    async def call(self, service: ServiceId, request: ServiceRequest) -> ServiceResponse:
        """Send a request to a healthy endpoint, and return its response, whatever its status.

        Raises:
            InvalidInput: The request is malformed.
            InvalidUrl: None of the service's addresses is allowed.
            Conflict: The service cannot be called through the gateway.
            ServiceError: The service has expired, or did not respond.
        """
        _validate_request(request)
        item = await self._require(service)
        if item.entry.status == "expired":
            raise ServiceUnavailable(f"{service.name} has expired.", where=service.name, hint=item.entry.call_problem)
        controller = self._require_callable(item)
        assert item.target
        return await controller.call(service, item.target, request)

    async def expose(self, service: ServiceId, *, rotate: bool) -> DirectAccess:
        """Give a service a new key, and return once the gateway accepts only that one.

        Raises:
            AlreadyExists: It has a key, and `rotate` is not set.
            Conflict: It cannot be called through the gateway, or the gateway's port is in use.
        """
        controller = self._require_callable(await self._require(service))
        previous = (await self._repository.map_key_salts()).get(service)
        if previous and not rotate:
            hint = "Pass --rotate to replace its key. The old key then stops working."
            raise AlreadyExists(f"Service {service.name!r} is already exposed.", where=service.name, hint=hint)
        salt = token_hex(16)
        await self._repository.set_key_salt(service, salt)
        try:
            await controller.sync(wait_for_checks=True)
            return DirectAccess(controller.require_direct_url(service), controller.derive_key(service, salt))
        except IarnetError:
            if not previous:  # a key that was to be replaced must not come back
                await self._repository.set_key_salt(service, None)
            raise

    async def unexpose(self, service: ServiceId) -> None:
        """Delete a service's key, and return once the gateway refuses it. Raises `NotFound` without a key."""
        if service not in await self._repository.map_key_salts():
            hint = "List services with `iarnet services ls`."
            raise NotFound(f"Service {service.name!r} is not exposed.", where=service.name, hint=hint)
        await self._repository.set_key_salt(service, None)
        await self._sync()

    async def list_configs(self, service: ServiceId) -> list[ServiceConfig]:
        """Return the kept versions of a service's configuration, newest first."""
        await self._require(service)
        return await self._repository.list_configs(service)

    async def get_config(self, service: ServiceId, version: int | None = None) -> ServiceConfig:
        """Return a version of a service's configuration, by default the newest."""
        await self._require(service)
        configs = await self._repository.list_configs(service, limit=1 if version is None else None)
        if found := next((each for each in (*configs, ServiceConfig()) if version in (None, each.version)), None):
            return found
        hint = f"List the kept versions with `iarnet services config history {service.name}`."
        raise NotFound(f"The configuration of {service.name} has no version {version}.", where="version", hint=hint)

    async def set_config(self, service: ServiceId, update: ServiceConfigUpdate, actor: str) -> ServiceConfig:
        """Store a new version, unless nothing changes. Raises `Conflict` if another version is expected."""
        await self._require(service)
        return await self._repository.append_config(service, update, actor=actor, now=self._clock())

    async def watch_config(self, service: ServiceId, known: int | None = None) -> AsyncGenerator[ServiceConfig, None]:
        """Yield the newest version unless it is the `known` one, and then every later version in order."""
        async with aclosing(self._changes.follow()) as changes:
            async for _ in changes:
                newest = await self.get_config(service)
                # A lower version means that the service was deleted and created again.
                if known is None or newest.version < known:
                    configs = [newest]
                else:
                    configs = await self._repository.list_configs(service, after=known)
                for config in reversed(configs):
                    known = config.version
                    yield config

    async def _require(self, service: ServiceId) -> CatalogItem:
        if item := await self._catalog.find(service, self._clock()):
            return item
        raise service_not_found_error(service.name)

    def _require_stored(self, service: ServiceId) -> None:
        if self._catalog.find_configured(service):
            hint = "Edit `services` in the node's configuration file, and restart the node."
            raise Conflict(f"The configuration file declares {service.name}.", where=service.name, hint=hint)
        if service.owner:
            hint = "Components and resources are listed for as long as they exist."
            raise Conflict(f"{service.name} is not the name of an external service.", where=service.name, hint=hint)

    def _require_callable(self, item: CatalogItem) -> GatewayController:
        name = item.entry.name
        if self._controller is None:
            raise Conflict(_DISABLED, where=name, hint="Set service_gateway.enabled to true.")
        if item.target is None:
            hint = "See which services can be called in docs/how-to/register-a-service.md."
            raise Conflict(f"{name} cannot be called. {item.entry.call_problem}", where=name, hint=hint)
        return self._controller

    async def _sync(self, *, wait_for_checks: bool = False) -> None:
        if self._controller:
            await self._controller.sync(wait_for_checks=wait_for_checks)

    async def _complete(
        self, items: Sequence[CatalogItem], dependencies: Sequence[CatalogItem], projects: ProjectFilter
    ) -> list[ServiceEntry]:
        """Add health, unmet dependencies, the direct URL and the configuration's version to the entries."""
        versions = await self._repository.map_config_versions(projects)
        exposed = await self._repository.map_key_salts()
        # Only a dependency's own endpoints count, so a cycle needs no special care.
        available = {each.id for each in dependencies if self._add_health(each).status in _AVAILABLE}
        entries = []
        for item in items:
            entry, controller = self._add_health(item), self._controller
            unmet = tuple(name for name in entry.dependencies if (entry.project, name) not in available)
            changes = {
                "status": "degraded" if unmet and entry.status == "healthy" else entry.status,
                "unmet_dependencies": unmet,
                "call_problem": entry.call_problem if controller else _DISABLED,
                "is_exposed": item.id in exposed,
                "direct_url": controller.find_direct_url(item.id) if controller and item.id in exposed else None,
                "config_version": versions.get(item.id, 0),
            }
            entries.append(entry.model_copy(update=changes))
        return entries

    def _add_health(self, item: CatalogItem) -> ServiceEntry:
        if not (self._controller and item.target and item.entry.kind == "external"):
            return item.entry
        endpoints = tuple(self._controller.describe_endpoint(item.id, origin) for origin, _ in item.target.origins)
        return item.entry.model_copy(update={"endpoints": endpoints, "status": summarize_health(endpoints)})


def _validate_request(request: ServiceRequest) -> None:
    if request.method not in METHODS:
        raise InvalidInput("Unknown HTTP method.", where="method", hint=f"Use one of {', '.join(METHODS)}.")
    if not _PATH.fullmatch(request.path):
        hint = "Start it with a slash, and percent-encode spaces, `#` and characters outside ASCII."
        raise InvalidInput("The path is not valid. A call cannot name another server.", where="path", hint=hint)
    _validate_headers(request.headers)


def _validate_headers(headers: Mapping[str, str]) -> None:
    if len(headers) > _MAX_HEADERS or sum(len(n) + len(v) for n, v in headers.items()) > _MAX_HEADER_BYTES:
        message = f"A call has at most {_MAX_HEADERS} headers, of {_MAX_HEADER_BYTES} bytes in all."
        raise InvalidInput(message, where="headers", hint="Send fewer headers.")
    for name, value in headers.items():
        if not (_HEADER_NAME.fullmatch(name) and _HEADER_VALUE.fullmatch(value)):
            raise InvalidInput("A header is not valid.", where="headers", hint="Use only printable ASCII characters.")
        if _GATEWAY_HEADERS.fullmatch(name.lower()):
            raise InvalidInput(f"The gateway sets the header {name}.", where="headers", hint="Leave it out.")
