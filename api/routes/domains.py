"""Routes that manage applications' domains and their certificates."""

import asyncio
from collections.abc import Awaitable, Callable, Sequence
from functools import partial
from typing import Annotated, TypeVar

from fastapi import Path

from activities.certificates import ensure_certificate_watch
from api.context import ApiContext
from api.deps import ContextDep, WriteLockDep
from api.errors import error_responses
from api.permissions import AccessDep, PrincipalDep, require
from api.router import Router
from api.routes.gateway_updates import (
    GATEWAY_WRITE_ERRORS,
    AppFilterQuery,
    ListedAppsDep,
    apply_to_gateway,
    require_gateway,
)
from api.schemas.requests import CreateDomainBody, DomainBody, NormalizedDomainName
from api.validation.routes import load_components
from api.views.domains import DomainView, DomainViewBuilder, check_certificate_options
from iarnet.errors import AlreadyExists, Forbidden, GatewayError, InvalidCertificate, InvalidComponent, InvalidInput
from iarnet.models.base import Value
from iarnet.models.domains import Certificate, Domain
from iarnet.models.project import is_visible
from iarnet.models.traffic import is_served_natively
from iarnet.traffic.validation import check_domain_redirect, resolve_route_port

T = TypeVar("T")

router = Router(prefix="/api/v1/communication", tags=["communication"])

DomainPathParam = Annotated[NormalizedDomainName, Path(examples=["shop.localhost"])]


class DomainList(Value):
    """List of domains."""

    domains: list[DomainView]


@router.get(
    "/domains",
    operation_id="listDomains",
    summary="List domains",
    responses=error_responses(*GATEWAY_WRITE_ERRORS),
    dependencies=[require("traffic.read", "domain")],
)
async def list_domains(context: ContextDep, apps: ListedAppsDep, app: AppFilterQuery = None) -> DomainList:
    """Return the domains with their state and certificate details."""
    domains = context.store.domains
    certificates = {c.host: c for c in await domains.list_certificates()}
    listed = [each for each in await domains.list(app, with_console=True) if is_visible(each.app, apps)]
    builder = await _create_view_builder(context, listed)
    return DomainList(domains=[builder.build(each, certificates.get(each.host)) for each in listed])


@router.post(
    "/domains",
    operation_id="addDomain",
    summary="Add a domain",
    status_code=201,
    responses=error_responses(*GATEWAY_WRITE_ERRORS, AlreadyExists, InvalidComponent, InvalidCertificate),
    dependencies=[require("traffic.write", "domain")],
)
async def add_domain(
    body: CreateDomainBody, context: ContextDep, access: AccessDep, principal: PrincipalDep, write_lock: WriteLockDep
) -> DomainView:
    """Serve a component under a domain.

    Unless a certificate is uploaded, one is issued asynchronously; `state` reports the progress.
    A wildcard also needs the permission `node.add_wildcard_domains`.
    """
    await access.authorize("app", body.app)
    require_gateway(context)
    if body.host.startswith("*.") and not principal.is_allowed("node.add_wildcard_domains"):
        message = "A wildcard domain needs the permission node.add_wildcard_domains."
        raise Forbidden(message, where="host", hint="Add each host separately, or ask an administrator of the node.")
    # The store refuses the hosts of other applications, without naming those of other projects.
    taken = {d.host: d for d in await context.store.domains.list(body.app)}
    if body.host in taken and taken[body.host].is_default:
        stored = await context.store.domains.get_certificate(body.host)
        return await _save_domain(context, body, body.host, taken[body.host], stored)
    if body.host in taken:
        hint = f"Remove it first with `iarnet domains rm {body.host}`."
        target = f"{taken[body.host].app}/{taken[body.host].component}"
        raise AlreadyExists(f"Domain {body.host} already routes to {target}.", where=body.host, hint=hint)
    return await _save_domain(context, body, body.host, None, None)


@router.put(
    "/domains/{host}",
    operation_id="changeDomain",
    summary="Update a domain",
    responses=error_responses(*GATEWAY_WRITE_ERRORS, InvalidComponent, InvalidCertificate),
    dependencies=[require("traffic.write", "domain")],
)
async def update_domain(
    host: DomainPathParam, body: DomainBody, context: ContextDep, write_lock: WriteLockDep
) -> DomainView:
    """Change a domain's target or certificate. An uploaded certificate is kept until it is replaced."""
    before = await context.store.domains.get(host)
    _reject_console_domain(before)
    if before.app != body.app:
        raise InvalidInput(
            f"Domain {host} belongs to application {before.app!r}.",
            where="app",
            hint="Remove it from that application first.",
        )
    return await _save_domain(context, body, host, before, await context.store.domains.get_certificate(host))


@router.delete(
    "/domains/{host}",
    operation_id="removeDomain",
    summary="Remove a domain",
    status_code=204,
    responses=error_responses(*GATEWAY_WRITE_ERRORS),
    dependencies=[require("traffic.write", "domain")],
)
async def remove_domain(host: DomainPathParam, context: ContextDep, write_lock: WriteLockDep) -> None:
    """Stop serving a domain and delete its certificate."""
    domains = context.store.domains
    domain, certificate = await domains.get(host), await domains.get_certificate(host)
    _reject_console_domain(domain)
    if domain.is_default:
        hint = f"Stop publishing it with `iarnet deploy {domain.app} --set {domain.component}.publish=false`."
        raise InvalidInput(f"{host} is the default domain of {domain.component}.", where=host, hint=hint)
    undo = partial(_store_domain, context, domain, certificate, None)
    await apply_to_gateway(context, domain.app, partial(domains.delete, host), undo)
    await _signal_certificate_watch(context, domain)


def _reject_console_domain(domain: Domain) -> None:
    if not domain.app:
        hint = "Change base_domain in the node's configuration."
        raise InvalidInput(f"{domain.host} is the console's domain.", where=domain.host, hint=hint)


async def _save_domain(
    context: ApiContext, body: DomainBody, host: str, before: Domain | None, stored: Certificate | None
) -> DomainView:
    """Validate and store a domain atomically: the write is undone if the gateway rejects it."""
    has_uploaded = stored is not None and before is not None and before.certificate == "uploaded"
    check_certificate_options(body, host, has_uploaded=has_uploaded)
    check_domain_redirect(await context.store.domains.list(), host, body.redirect_to)
    components = await load_components(context.store, body.app)
    port = resolve_route_port(components, body.component, body.port, "component")
    certificate = _parse_uploaded_certificate(context, body, host)
    domain = Domain(host=host, port=port, **body.model_dump(exclude={"host", "port", "chain", "key"}))
    undo = (
        partial(_delete_domain, context, host)
        if before is None
        else partial(_store_domain, context, before, stored, None)
    )
    await apply_to_gateway(context, domain.app, partial(_store_domain, context, domain, certificate, body.key), undo)
    if certificate and stored and stored.key != certificate.key:
        await context.secrets.delete(stored.key)
    await _signal_certificate_watch(context, domain, before)
    return (await _create_view_builder(context, [domain])).build(domain, certificate or stored)


def _parse_uploaded_certificate(context: ApiContext, body: DomainBody, host: str) -> Certificate | None:
    """Validate and return the uploaded certificate, if any. Raises `InvalidCertificate`."""
    if body.chain is None or body.key is None:
        return None
    # Imported lazily: loading the X.509 library takes longer than most requests.
    from iarnet.traffic.certificates.validation import validate_certificate

    return validate_certificate(body.chain, body.key, host, context.clock())


async def _store_domain(
    context: ApiContext, domain: Domain, certificate: Certificate | None, key: str | None
) -> None:
    await context.store.domains.put(domain)
    if certificate and key:
        await context.secrets.put(certificate.key, key)
    if certificate:
        await context.store.domains.put_certificate(certificate)


async def _delete_domain(context: ApiContext, host: str) -> None:
    await context.store.domains.delete(host)
    await context.secrets.delete(f"tls/{host}")


async def _signal_certificate_watch(context: ApiContext, domain: Domain, before: Domain | None = None) -> None:
    """Signal the workflow that issues and renews the domain's certificate."""
    if any(d.certificate != "none" for d in (domain, before) if d):
        await ensure_certificate_watch(context.temporal, domain.host, changed=True)


async def _create_view_builder(context: ApiContext, domains: Sequence[Domain]) -> DomainViewBuilder:
    """Collect the gateway's errors. If the gateway is unavailable, both ingress ports report that error."""
    try:
        ingress_errors = await context.gateway.ingress_bind_errors() if context.gateway else {}
        domain_errors = await context.gateway.domain_errors() if context.gateway else {}
    except GatewayError as error:
        ingress_errors, domain_errors = dict.fromkeys((context.http_port, context.https_port), error.message), {}
    services = await context.store.traffic.list_services()
    apps = {service.app for service in services if service.is_native}
    lookup = context.domain_servers
    servers = await _query_by_app(lookup.list_servers, domains) if lookup else {}
    return DomainViewBuilder(
        servers=servers,
        ingresses=await _query_by_app(lookup.describe_ingresses, domains) if lookup else {},
        node=context.node,
        http_port=context.http_port,
        https_port=context.https_port,
        ingress_errors=ingress_errors,
        domain_errors=domain_errors,
        now=context.clock(),
        native_apps={app for app in apps if is_served_natively([s for s in services if s.app == app])},
    )


async def _query_by_app(
    query: Callable[[str, Sequence[Domain]], Awaitable[dict[str, T]]], domains: Sequence[Domain]
) -> dict[str, T]:
    by_app: dict[str, list[Domain]] = {}
    for domain in domains:
        by_app.setdefault(domain.app, []).append(domain)
    found = await asyncio.gather(*(query(app, each) for app, each in by_app.items()))
    return {host: answer for each in found for host, answer in each.items()}
