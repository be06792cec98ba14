"""Builders for the Envoy virtual hosts that serve domains. No I/O.

Reference: https://www.envoyproxy.io/docs/envoy/v1.40.0/api-v3/config/route/v3/route_components.proto
"""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from envoy.config.route.v3.route_components_pb2 import Route, VirtualHost

from iarnet.models.domains import AcmeChallenge, Domain
from iarnet.models.traffic import HTTP_PROTOCOLS, Service
from iarnet.traffic.gateway.envoy.config.access_log import virtual_host_metadata
from iarnet.traffic.gateway.envoy.config.clusters import http1_cluster_name
from iarnet.traffic.gateway.envoy.config.forwarded_headers import FORWARDED_HTTPS
from iarnet.traffic.gateway.envoy.config.listeners import ListenerAddress
from iarnet.traffic.gateway.envoy.config.request_tracing import RequestTracing
from iarnet.traffic.gateway.envoy.config.resources import CLUSTER_TYPE, ROUTES_TYPE, XdsResources
from iarnet.traffic.gateway.envoy.config.source_restrictions import restrict_virtual_host

_ACME_CHALLENGE_PATH = "/.well-known/acme-challenge/"
_PERMANENT_REDIRECT = "PERMANENT_REDIRECT"  # 308 preserves the request method


@dataclass(frozen=True)
class IngressConfig:
    """The address and ports of the shared HTTP and HTTPS listeners, and the access log they write to.

    `trusted_proxies` are the distinct CIDR blocks whose forwarding headers the listeners accept.
    """

    address: str
    http: int
    https: int
    access_log: Path | None = None
    trusted_proxies: tuple[str, ...] = ()
    tracing: RequestTracing | None = None


@dataclass(frozen=True)
class AppXdsResources:
    """An app's services and the xDS resources built from them.

    `unbound_routes` are the route configurations of services without a listener, which Envoy does not receive.
    """

    services: Sequence[Service]
    resources: XdsResources
    unbound_routes: Mapping[str, Any] = field(default_factory=dict)

    @property
    def routes(self) -> Mapping[str, Any]:
        """The route configurations of all services, by listener name."""
        return self.unbound_routes or self.resources.get(ROUTES_TYPE, {})


@dataclass(frozen=True)
class VirtualHostBuilder:
    """Builds the virtual hosts of domains. `domains` is keyed by hostname, `apps` by app name."""

    ingress: IngressConfig
    domains: Mapping[str, Domain]
    apps: Mapping[str, AppXdsResources]

    def build_http_host(self, domain: Domain, challenges: Iterable[AcmeChallenge], *, certified: bool) -> Any:
        """Build a domain's virtual host for plain HTTP. ACME challenges take precedence over all other routes."""
        if domain.allow_http or domain.certificate == "none":
            routes = self._domain_routes(domain, tls=False)
        elif domain.redirect_to:
            routes = [self._host_redirect(domain.redirect_to, tls=True)]
        elif certified:
            routes = [self._https_redirect(domain)]
        else:
            routes = [
                _direct_response(503, f"There is no certificate for {domain.host} yet. Please try again later.")
            ]
        proxied = self._proxied_https_routes(domain) if self.ingress.trusted_proxies else []
        return self._virtual_host(domain, [*map(_challenge_route, challenges), *proxied, *routes])

    def build_https_host(self, domain: Domain) -> Any:
        """Build a domain's virtual host for HTTPS."""
        return self._virtual_host(domain, self._domain_routes(domain, tls=True))

    def build_misdirected_hosts(self, domain: Domain) -> list[Any]:
        """Build the virtual hosts that respond with 421 to other hostnames on a domain's TLS connection.

        Clients may reuse a connection for any hostname that its certificate covers (RFC 9110, section 15.5.20).
        """
        text = "This connection is for a different domain."
        subdomains = [h for h in self.domains if domain.host.startswith("*.") and h.endswith(domain.host[1:])]
        others = sorted(host for host in subdomains if host != domain.host)
        misdirected = (
            [VirtualHost(name="misdirected", domains=others, routes=[_direct_response(421, text)])] if others else []
        )
        return [*misdirected, build_default_virtual_host(421, text)]

    def _domain_routes(self, domain: Domain, *, tls: bool) -> list[Any]:
        if not domain.app:  # the console, which the API serves on its own port
            target = {"scheme_redirect": "https", "host_redirect": domain.host, "port_redirect": domain.port}
            return [Route(match={"prefix": "/"}, redirect=target | {"response_code": "TEMPORARY_REDIRECT"})]
        if domain.redirect_to:
            return [self._host_redirect(domain.redirect_to, tls=tls)]
        internal_host = self._copy_internal_host(domain)
        return (
            [*internal_host.routes]
            if internal_host
            else [_direct_response(503, "The application for this domain is not running here.")]
        )

    def _proxied_https_routes(self, domain: Domain) -> list[Any]:
        """Build the routes of requests that a trusted proxy received over HTTPS. A redirect to HTTPS would loop."""
        routes = self._domain_routes(domain, tls=True)
        for route in routes:
            route.match.headers.add(**FORWARDED_HTTPS)
            if route.HasField("redirect"):
                route.redirect.ClearField("port_redirect")  # clients reach the proxy, not this listener
        return routes

    def _https_redirect(self, domain: Domain) -> Any:
        redirect: dict[str, Any] = {"https_redirect": True, "response_code": _PERMANENT_REDIRECT}
        if not domain.host.startswith("*."):
            redirect["host_redirect"] = domain.host  # drops the request's port
        if self.ingress.https != 443 or (self.ingress.http != 80 and "host_redirect" not in redirect):
            redirect["port_redirect"] = self.ingress.https
        return Route(match={"prefix": "/"}, redirect=redirect)

    def _host_redirect(self, host: str, *, tls: bool) -> Any:
        """Build a redirect to `host`: on the ingress port if this gateway serves it, else on the default port."""
        port, default_port = (self.ingress.https, 443) if tls else (self.ingress.http, 80)
        redirect: dict[str, Any] = {"host_redirect": host, "response_code": _PERMANENT_REDIRECT}
        redirect["scheme_redirect"] = "https" if tls else "http"
        if host in self.domains and port != default_port:
            redirect["port_redirect"] = port
        return Route(match={"prefix": "/"}, redirect=redirect)

    def _virtual_host(self, domain: Domain, routes: Sequence[Any]) -> Any:
        """Build a domain's virtual host, with the same retry policy and stats as the component's own port."""
        virtual_host = self._copy_internal_host(domain) or VirtualHost(name=f"{domain.app}/{domain.component}")
        del virtual_host.domains[:], virtual_host.routes[:]
        virtual_host.domains.append(domain.host)
        if domain.is_wildcard:
            virtual_host.routes.append(_deeper_hosts_route(domain.host))
        virtual_host.routes.extend(routes)
        virtual_host.metadata.CopyFrom(
            VirtualHost(metadata=virtual_host_metadata(domain.component, domain.app)).metadata
        )
        return virtual_host

    def _copy_internal_host(self, domain: Domain) -> Any:
        """Copy the virtual host of the component's own port, using HTTP/1.1 clusters where they exist.

        Returns None if the component is not served here.
        """
        app_resources = self.apps.get(domain.app)
        service = _target_service(domain, app_resources.services) if app_resources else None
        if app_resources is None or service is None:
            return None
        bind = ListenerAddress(service, service.address, service.port)
        configuration: Any = app_resources.routes[bind.name]
        copy = VirtualHost()
        copy.CopyFrom(configuration.virtual_hosts[0])
        restrict_virtual_host(copy, service, app_resources.services)
        for action in (route.route for route in copy.routes):
            for target in (action, *action.request_mirror_policies):
                if target.cluster:  # assigning an empty name would clear the weighted clusters
                    target.cluster = _prefer_http1(target.cluster, app_resources)
            for weighted in action.weighted_clusters.clusters:
                weighted.name = _prefer_http1(weighted.name, app_resources)
        return copy


def build_default_virtual_host(status: int, text: str) -> Any:
    """Build the catch-all virtual host, which gives unknown hostnames a fixed response."""
    return VirtualHost(name="default", domains=["*"], routes=[_direct_response(status, text)])


def _target_service(domain: Domain, services: Iterable[Service]) -> Service | None:
    """Return the service that a domain points to.

    If the component has a single HTTP port, it is used even if its number changed after the domain was added.
    """
    candidates = [s for s in services if s.component == domain.component and s.protocol in HTTP_PROTOCOLS]
    matching = [s for s in candidates if domain.port in (0, s.port) or len(candidates) == 1]
    return min(matching, key=lambda s: s.port, default=None)


def _prefer_http1(cluster: str, app_resources: AppXdsResources) -> str:
    http1_name = http1_cluster_name(cluster)
    return http1_name if http1_name in app_resources.resources[CLUSTER_TYPE] else cluster


def _deeper_hosts_route(wildcard: str) -> Any:
    """Build the route that limits a wildcard to one label. Envoy's own wildcards match any number."""
    route = _direct_response(404, "No application has this domain.")
    regex = rf"([^.]*\.){{{wildcard.count('.') + 1}}}[^:].*"
    route.match.headers.add(name=":authority", string_match={"safe_regex": {"regex": regex}})
    return route


def _challenge_route(challenge: AcmeChallenge) -> Any:
    return Route(
        match={"path": f"{_ACME_CHALLENGE_PATH}{challenge.token}"},
        direct_response={"status": 200, "body": {"inline_string": challenge.answer}},
    )


def _direct_response(status: int, text: str) -> Any:
    return Route(match={"prefix": "/"}, direct_response={"status": status, "body": {"inline_string": f"{text}\n"}})
