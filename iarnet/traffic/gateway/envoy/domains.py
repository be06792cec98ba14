"""Synchronization of the shared HTTP and HTTPS listeners with the domains and certificates in the store."""

import asyncio
from collections.abc import Awaitable, Callable, Mapping, Sequence
from typing import Any

import structlog
from cryptography import x509
from cryptography.exceptions import UnsupportedAlgorithm
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat, load_pem_private_key

from iarnet.errors import GatewayRefused, IarnetError
from iarnet.models.app_traffic import BORROWED_APP_PREFIX
from iarnet.models.domains import Certificate, Domain
from iarnet.secrets.base import SecretStore
from iarnet.store.interfaces.traffic import DomainRepository
from iarnet.traffic.gateway.borrowed_domains import DomainSelection
from iarnet.traffic.gateway.envoy.config.ingress_listeners import (
    HTTP_INGRESS,
    HTTPS_INGRESS,
    TlsKeyPair,
    build_http_ingress,
    build_https_ingress,
)
from iarnet.traffic.gateway.envoy.config.resources import CLUSTER_TYPE, ENDPOINTS_TYPE, ROUTES_TYPE, XdsResources
from iarnet.traffic.gateway.envoy.config.virtual_hosts import AppXdsResources, IngressConfig, VirtualHostBuilder
from iarnet.traffic.gateway.envoy.config_rejections import IngressRejectionReporter
from iarnet.traffic.gateway.envoy.vhost_bisect import apply_valid_virtual_hosts, list_virtual_hosts
from iarnet.traffic.gateway.envoy.xds.server import AdsServer

log = structlog.get_logger()


class IngressDomainSync:
    """Keeps Envoy's ingress listeners in sync with the store.

    All app updates pass through this class, so that a domain never routes to a cluster that has been removed.
    """

    def __init__(
        self,
        domains: DomainRepository,
        secrets: SecretStore,
        ads: AdsServer,
        ingress: IngressConfig,
        *,
        is_local: bool = True,
        select_borrowed: Callable[[], Awaitable[DomainSelection]] | None = None,
    ) -> None:
        """Create the synchronizer.

        Only the gateway with `is_local` handles the domains of apps that it does not serve, by returning an error
        page. `select_borrowed` returns the domains that it serves for other nodes.
        """
        self._select_borrowed = select_borrowed
        self._borrowed = DomainSelection()
        self._only_borrowed: set[str] = set()
        self._domains = domains
        self._secrets = secrets
        self._ads = ads
        self._ingress = ingress
        self._is_local = is_local
        self._apps: dict[str, AppXdsResources] = {}
        self._key_pairs: dict[str, TlsKeyPair] = {}
        self._stored_key_names: dict[str, str] = {}
        self._applied_key_names: dict[str, str] = {}
        self._certificate_errors: dict[str, str] = {}
        self._desired: dict[str, XdsResources] = {}
        self._rejections = IngressRejectionReporter(ads, ingress)
        self._has_challenges = False
        self._lock = asyncio.Lock()

    async def apps_with_domains(self) -> set[str]:
        """Return the names of the apps that have a domain."""
        return {domain.app for domain in await self._domains.list()} | (await self._load_borrowed()).apps

    async def has_domains(self, app: str) -> bool:
        """Return whether an app has a domain."""
        if await self._domains.list(app):
            return True
        return app.startswith(BORROWED_APP_PREFIX) and app in (await self._load_borrowed()).apps

    def preload_app(self, app: str, app_resources: AppXdsResources, *, has_domains: bool) -> None:
        """Register an app's resources before the xDS server starts."""
        self._ads.put(app, app_resources.resources)
        if has_domains:
            self._apps[app] = app_resources

    async def start(self) -> None:
        """Register the ingress resources. Call this after all apps have been preloaded."""
        for key, resources in (await self._build_ingress()).items():
            self._put_if_changed(key, resources)
        self._applied_key_names = self._stored_key_names

    async def apply_app(
        self, app: str, app_resources: AppXdsResources, *, has_domains: bool, within_s: float
    ) -> GatewayRefused | None:
        """Apply an app's resources and update the domains that route to it.

        Old clusters are kept until no domain refers to them.

        Returns:
            A new rejection of the domain configuration, if any.

        Raises:
            GatewayRefused: Envoy rejected the app's own resources.
            GatewayUnavailable: Envoy did not respond in time.
        """
        before, rejection = self._apps.get(app, AppXdsResources((), {})), None
        if any(each.host_port in (self._ingress.http, self._ingress.https) for each in app_resources.services):
            await self.follow_borrowed(within_s)  # borrowers yield the port first
        if has_domains or app in self._apps:
            await self._put_and_wait(app, _with_old_clusters(before.resources, app_resources.resources), within_s)
            self._apps[app] = app_resources
            if not has_domains:
                del self._apps[app]
            if not has_domains or _affects_domains(before, app_resources):
                rejection = await self.refresh(within_s)
        await self._put_and_wait(app, app_resources.resources, within_s)
        return rejection

    async def refresh(self, within_s: float) -> GatewayRefused | None:
        """Apply the stored domains, certificates and ACME challenges.

        Returns:
            The first unreported error of a port that can't be bound or a domain that can't be served. Binding is
                retried until it succeeds.

        Raises:
            GatewayUnavailable: Envoy did not respond in time.
        """
        async with self._lock:
            excluded = self._rejections.excluded_domains.keys()
            before = [
                h for h in list_virtual_hosts(self._desired.get(HTTP_INGRESS, {})) if excluded.isdisjoint(h.domains)
            ]
            changed = [
                await self._apply_if_changed(key, built, within_s)
                for key, built in (await self._build_ingress()).items()
            ]
            await self._exclude_rejected(before, within_s)
            self._applied_key_names = self._stored_key_names
            return self._rejections.report_new(self._only_borrowed) if any(changed) else None

    async def follow_borrowed(self, within_s: float) -> None:
        """Apply a new decision about borrowed domains. It depends on port claims, which have no traffic version."""
        if self._borrowed.apps and await self._load_borrowed() != self._borrowed:
            await self.refresh(within_s)

    async def exclude_rejected_domains(self, within_s: float) -> None:
        """Exclude the domains that Envoy rejected after it connected. Raises `GatewayUnavailable`.

        The rejections are marked as reported, so that they are not blamed on a later change.
        """
        async with self._lock:
            await self._exclude_rejected((), within_s)
            self._rejections.report_new(self._only_borrowed)

    def ingress_bind_errors(self) -> dict[int, str]:
        """Return the bind error of each ingress port that can't be opened. Binding is retried continuously."""
        return self._rejections.ingress_bind_errors()

    def domain_errors(self) -> dict[str, str]:
        """Return the reason why each affected domain is not served; empty while a new certificate is pending."""
        pending = [host for host, key in self._stored_key_names.items() if self._applied_key_names.get(host) != key]
        return {**dict.fromkeys(pending, ""), **self._rejections.domain_errors(), **self._certificate_errors}

    async def _build_ingress(self) -> dict[str, XdsResources]:
        """Build the ingress resources, HTTPS first because HTTP redirects to it."""
        stored = [d for d in await self._domains.list(with_console=True) if self._is_local or self._serves(d.app)]
        borrowed = self._borrowed = await self._load_borrowed()
        # A host is in both only if this node has adopted its app, whose services then have the borrowed name.
        foreign = {d.host: d for d in borrowed.domains}
        own = {d.host: d.model_copy(update={"problem": ""}) for d in stored if d.host not in foreign}
        domains = own | foreign
        builder = VirtualHostBuilder(self._ingress, domains, self._apps)
        certificates = [c for c in await self._domains.list_certificates() if c.host in own]
        pairs = await self._load_key_pairs(domains, [*certificates, *borrowed.certificates])
        challenges = [*(c for c in await self._domains.list_challenges() if c.host in own), *borrowed.challenges]
        is_needed = {HTTP_INGRESS: bool(own), HTTPS_INGRESS: not own.keys().isdisjoint(pairs)}
        self._only_borrowed = {*foreign, *(key for key in is_needed if not is_needed[key])}
        self._has_challenges = bool(challenges)
        return {
            HTTPS_INGRESS: build_https_ingress(builder, pairs),
            HTTP_INGRESS: build_http_ingress(builder, pairs, challenges),
        }

    async def _load_borrowed(self) -> DomainSelection:
        return await self._select_borrowed() if self._select_borrowed else DomainSelection()

    def _serves(self, app: str) -> bool:
        return app in self._apps and bool(self._apps[app].services)

    async def _load_key_pairs(
        self, domains: Mapping[str, Domain], stored: Sequence[Certificate]
    ) -> dict[str, TlsKeyPair]:
        certificates = [c for c in stored if domains[c.host].certificate != "none"]
        self._stored_key_names, self._certificate_errors = {c.host: c.key for c in certificates}, {}
        loaded = {c.key: self._key_pairs.get(c.key) or await self._load_key_pair(c) for c in certificates}
        self._key_pairs = {key: pair for key, pair in loaded.items() if pair}
        return {c.host: self._key_pairs[c.key] for c in certificates if c.key in self._key_pairs}

    async def _load_key_pair(self, certificate: Certificate) -> TlsKeyPair | None:
        """Load and verify a certificate's key.

        Envoy would reject a whole update because of one invalid certificate.
        """
        try:
            pair = TlsKeyPair(certificate.chain, await self._secrets.get(certificate.key))
            await asyncio.to_thread(_verify_key_pair, pair)
        except (IarnetError, ValueError, TypeError, UnsupportedAlgorithm, x509.InvalidVersion) as error:
            log.error("certificate is unusable", host=certificate.host, problem=str(error))
            self._certificate_errors[certificate.host] = f"its certificate is unusable: {error}"
            return None
        return pair

    async def _put_and_wait(self, app: str, resources: XdsResources, within_s: float) -> None:
        self._ads.put(app, resources)
        await self._ads.wait_until_applied(app, within_s)

    def _put_if_changed(self, key: str, resources: XdsResources) -> bool:
        """Pass the resources to the xDS server if they changed, and return whether they did."""
        if resources == self._desired.get(key, {}):
            return False
        self._desired[key] = resources
        if key == HTTP_INGRESS:
            self._rejections.excluded_domains = {}
        self._ads.put(key, resources, skip_rejected=True)
        return True

    async def _apply_if_changed(self, key: str, resources: XdsResources, within_s: float) -> bool:
        """Apply the resources if they changed, and return whether they did. Rejected resources are skipped."""
        if not self._put_if_changed(key, resources):
            return False
        await self._ads.wait_until_applied(key, within_s)
        return True

    async def _exclude_rejected(self, before: Sequence[Any], within_s: float) -> None:
        """Exclude the domains that make Envoy reject the HTTP route configuration, which all domains share."""
        if self._has_challenges:  # an Envoy that has just started may not have them yet
            await self._ads.wait_until_applied(HTTP_INGRESS, within_s)
        if any(kind == ROUTES_TYPE for kind, _ in self._ads.rejected_resources(HTTP_INGRESS)):
            self._rejections.excluded_domains = await apply_valid_virtual_hosts(
                self._ads, self._desired[HTTP_INGRESS], before, within_s
            )


def _affects_domains(old: AppXdsResources, new: AppXdsResources) -> bool:
    """Return whether the services or routes changed. Endpoint changes don't affect domains."""
    return old.services != new.services or old.routes != new.routes


def _with_old_clusters(before: XdsResources, after: XdsResources) -> XdsResources:
    """Return the new resources plus the old clusters, which domains may still refer to."""
    return {
        t: {**(before.get(t, {}) if t in (CLUSTER_TYPE, ENDPOINTS_TYPE) else {}), **by_name}
        for t, by_name in after.items()
    }


def _verify_key_pair(pair: TlsKeyPair) -> None:
    """Raise `ValueError` if the private key does not match the certificate."""
    leaf = x509.load_pem_x509_certificate(pair.chain.encode()).public_key()
    key = load_pem_private_key(pair.key.encode(), password=None).public_key()
    form = (Encoding.DER, PublicFormat.SubjectPublicKeyInfo)
    if leaf.public_bytes(*form) != key.public_bytes(*form):
        raise ValueError("the private key does not match the certificate")
