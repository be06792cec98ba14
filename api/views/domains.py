"""Read models and validation of domains."""

from collections.abc import Collection, Mapping, Sequence
from datetime import datetime, timedelta
from typing import Literal

from pydantic import Field

from api.schemas.requests import DomainBody
from iarnet.errors import InvalidInput
from iarnet.models.base import ComponentName, Timestamp, Value
from iarnet.models.domains import Certificate, CertificateKind, DnsRecord, Domain, DomainServer, IngressStatus
from iarnet.traffic.domain_servers import list_dns_records

_EXPIRY_WARNING = timedelta(days=14)


class DomainView(Value):
    """Status of a domain.

    `state` is `ready` (served at `url`), `waiting` (for its certificate), `pending` (for a cluster's ingress
    controller or cert-manager) or `failed`. `problem` says why it will not be served as it is. `warning` says why it
    is not served yet, or reports an upcoming failure, such as an expiring certificate. The node manages a domain
    that `is_default`, and the console's, which has no `app`. `servers` are the gateways that take part in its
    application, and `dns_records` lead to those that serve it, or to the ingress controller.
    """

    host: str = Field(examples=["shop.localhost"])
    app: str = Field(examples=["shop"])
    component: ComponentName
    port: int
    url: str = Field(examples=["https://shop.localhost"])
    certificate: CertificateKind
    allow_http: bool
    redirect_to: str | None
    state: Literal["ready", "waiting", "pending", "failed"]
    is_default: bool = False
    problem: str = ""
    warning: str = ""
    issuer: str = ""
    not_before: Timestamp | None = None
    not_after: Timestamp | None = None
    servers: tuple[DomainServer, ...] = ()
    dns_records: tuple[DnsRecord, ...] = ()


class DomainViewBuilder:
    """Builds domain views from the gateway's current errors.

    The errors are keyed by ingress port and by domain. An empty domain error means that the gateway has not loaded
    the domain's certificate yet. The domains of `native_apps` are served by their cluster, on the default ports.
    `servers` and `ingresses` are keyed by domain. `node` is this node's name.
    """

    def __init__(
        self,
        *,
        http_port: int,
        https_port: int,
        ingress_errors: Mapping[int, str],
        domain_errors: Mapping[str, str],
        now: datetime,
        native_apps: Collection[str] = (),
        servers: Mapping[str, Sequence[DomainServer]] | None = None,
        ingresses: Mapping[str, IngressStatus] | None = None,
        node: str = "",
    ) -> None:
        self._ingresses = ingresses or {}
        self._servers = servers or {}
        self._node = node
        self._http_port = http_port
        self._https_port = https_port
        self._ingress_errors = ingress_errors
        self._domain_errors = domain_errors
        self._now = now
        self._native_apps = native_apps

    def build(self, domain: Domain, certificate: Certificate | None) -> DomainView:
        """Return the view of a domain with its stored certificate."""
        tls = domain.certificate != "none"
        certificate, ingress = certificate if tls else None, self._ingresses.get(domain.host)
        if ingress and domain.certificate == "acme":
            # cert-manager is responsible, so this node's earlier attempts and other certificates do not count.
            domain = domain.model_copy(update={"problem": ""})
            certificate = certificate if certificate and certificate.from_acme else None
        problem, servers = self._problem(domain, certificate), tuple(self._servers.get(domain.host, ()))
        if servers and all(each.problem for each in servers):
            problem = problem or " ".join(each.problem for each in servers)
        used = certificate is not None and domain.host not in self._domain_errors
        state = "failed" if problem else "ready" if used or not tls else "waiting"
        warning = self._warning(domain, certificate)
        if ingress and domain.certificate == "acme":
            warning = self._explain_cert_manager(ingress, certificate)
            state = "pending" if state == "waiting" else state
        if ingress and not ingress.addresses and state in ("ready", "pending"):
            state, problem, warning = "pending", ingress.problem, ingress.reason
        return DomainView(
            **domain.model_dump(exclude={"problem", "url"}),
            url=self._url(domain, tls=tls),
            state=state,
            problem=problem,
            servers=servers,
            dns_records=tuple(list_dns_records(domain.host, servers, ingress.addresses if ingress else ())),
            warning=warning,
            **(certificate.model_dump(include={"issuer", "not_before", "not_after"}) if certificate else {}),
        )

    def _problem(self, domain: Domain, certificate: Certificate | None) -> str:
        """Describe why the domain is not served. A failed renewal counts only once the certificate expires."""
        ports = [*([self._https_port] if certificate else []), self._http_port]
        port_errors = dict.fromkeys(
            self._ingress_errors[port]
            for port in ports
            if port in self._ingress_errors and domain.app not in self._native_apps
        )
        rejections = [reason] if (reason := self._domain_errors.get(domain.host)) else []
        if certificate is None or certificate.not_after <= self._now:
            return " ".join(
                [*([domain.problem] if domain.problem else _expiry_errors(certificate)), *rejections, *port_errors]
            )
        return " ".join([*rejections, *port_errors])

    def _warning(self, domain: Domain, certificate: Certificate | None) -> str:
        if certificate is None or certificate.not_after <= self._now:
            return ""
        if domain.problem:
            return domain.problem
        if domain.certificate == "uploaded" and certificate.not_after - self._now < _EXPIRY_WARNING:
            return f"The certificate expires at {certificate.not_after:%Y-%m-%d %H:%M} UTC. Upload a new one."
        if domain.certificate == "internal" and self._node and certificate.inherited_from:
            return (
                f"From {certificate.renew_at:%Y-%m-%d}, its certificate comes from the internal CA of {self._node}. "
                "Have clients trust that one too: `iarnet domains ca`."
            )
        return ""

    def _explain_cert_manager(self, ingress: IngressStatus, certificate: Certificate | None) -> str:
        if not ingress.certificate_hint:
            return ""
        if certificate is None:
            return f"cert-manager has not issued its certificate yet. {ingress.certificate_hint}"
        if self._now > max(certificate.renew_at, certificate.not_after - _EXPIRY_WARNING):
            return f"cert-manager has not renewed its certificate. {ingress.certificate_hint}"
        return ""

    def _url(self, domain: Domain, *, tls: bool) -> str:
        scheme, port, default_port = ("https", self._https_port, 443) if tls else ("http", self._http_port, 80)
        return f"{scheme}://{domain.host}" + (
            "" if port == default_port or domain.app in self._native_apps else f":{port}"
        )


def _expiry_errors(certificate: Certificate | None) -> list[str]:
    return [f"The certificate expired at {certificate.not_after:%Y-%m-%d %H:%M} UTC."] if certificate else []


def check_certificate_options(body: DomainBody, host: str, *, has_uploaded: bool) -> None:
    """Raise `InvalidInput` if the certificate options are inconsistent.

    `has_uploaded` is true if the domain already has an uploaded certificate.
    """
    pair = (body.chain is not None, body.key is not None)
    if any(pair) and not all(pair):
        missing = "key" if pair[0] else "chain"
        raise InvalidInput(
            "An uploaded certificate needs both a chain and a key.", where=missing, hint=f"Specify the {missing} too."
        )
    if body.certificate == "uploaded" and not (all(pair) or has_uploaded):
        hint = "Specify `chain` and `key`, or set `certificate` to internal, acme or none."
        raise InvalidInput("No certificate was uploaded.", where="chain", hint=hint)
    if all(pair) and body.certificate != "uploaded":
        hint = "Set `certificate` to `uploaded`."
        raise InvalidInput(
            f"Certificate kind {body.certificate!r} does not accept a chain or key.", where="certificate", hint=hint
        )
    if body.certificate == "acme" and host.startswith("*."):
        hint = (
            "Add each domain separately, or upload a certificate. The HTTP-01 challenge does not support wildcards."
        )
        raise InvalidInput(
            f"ACME can't issue a certificate for the wildcard domain {host}.", where="certificate", hint=hint
        )
