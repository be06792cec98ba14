"""Domains, their TLS certificates and ACME challenges."""

from datetime import datetime
from typing import Literal

from pydantic import Field

from iarnet.models.base import AppName, ComponentName, Timestamp, Value
from iarnet.models.traffic import DomainName

PARENT_DOMAIN_PATTERN = r"^([a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?\.)*[a-z]([a-z0-9-]{0,61}[a-z0-9])?$"
CertificateKind = Literal["internal", "uploaded", "acme", "none"]
DomainSharing = Literal["admins", "members", "none"]
"""The nodes whose domains an owner's gateway serves."""


class DomainSpec(Value):
    """A host name that routes to a component through the gateway's HTTP and HTTPS ports.

    A wildcard such as `*.example.org` matches one additional label and requires the certificate kind `uploaded`,
    `internal` or `none`. `port` 0 selects the component's first HTTP port. `allow_http` serves plain HTTP instead of
    redirecting to HTTPS, and is implied by `none`. `redirect_to` redirects all requests to another host, keeping path
    and query.
    """

    host: DomainName
    component: ComponentName
    port: int = Field(default=0, ge=0, le=65535)
    certificate: CertificateKind = "internal"
    allow_http: bool = False
    redirect_to: DomainName | None = None

    @property
    def is_wildcard(self) -> bool:
        """Whether the host starts with `*.`."""
        return self.host.startswith("*.")


class Domain(DomainSpec):
    """A domain of `app`, or without one, of the console.

    Attributes:
        problem: Why there is no valid certificate.
        is_default: The node has chosen it, and updates it with each revision.
        url: Under the base domain, the address that links use.
    """

    app: AppName | Literal[""]
    problem: str = ""
    is_default: bool = False
    url: str = ""


class BaseDomain(Value):
    """The parent of default domains, and how they are served."""

    name: str
    certificate: CertificateKind
    https_port: int = 443

    def format_url(self, host: str) -> str:
        """Return the HTTPS URL of a host."""
        return f"https://{host}" + ("" if self.https_port == 443 else f":{self.https_port}")


class Certificate(Value):
    """The TLS certificate of a domain. `chain` is PEM, with the leaf first.

    `key` names the secret that holds the private key: `tls/{host}/{first 16 hex digits of the leaf's SHA-256}`. Each
    certificate has its own key name, so that both are replaced atomically.

    After an adoption, `inherited_from` is the ID of the node that obtained it. `from_acme` means that it was obtained
    for the certificate kind `acme`, by this node or by a cluster's cert-manager.
    """

    host: DomainName
    chain: str
    key: str
    not_before: Timestamp
    not_after: Timestamp
    issuer: str
    inherited_from: str = ""
    from_acme: bool = False

    @property
    def renew_at(self) -> datetime:
        """The time at two thirds of the lifetime. Let's Encrypt advises this: it leaves a month to fix errors."""
        return self.not_before + (self.not_after - self.not_before) * 2 / 3


class AcmeChallenge(Value):
    """An HTTP-01 challenge, served at http://{host}/.well-known/acme-challenge/{token} (RFC 8555, 8.3)."""

    host: DomainName
    token: str = Field(pattern=r"^[A-Za-z0-9_-]{1,256}$")
    answer: str = Field(pattern=r"^[A-Za-z0-9_.-]{1,512}$")


class ServedDomain(Value):
    """A borrower's domain as the owner stores it. The key of its certificate is a secret of the lease.

    Attributes:
        requested_at: When the owner first received it.
        refusal: Why the owner did not accept it, if that was clear on arrival.
    """

    spec: DomainSpec
    requested_at: Timestamp
    certificate: Certificate | None = None
    challenges: tuple[AcmeChallenge, ...] = ()
    refusal: str = ""


class DomainServer(Value):
    """A gateway that takes part in a domain's application. It serves the domain unless there is a `problem`."""

    node: str
    provider: str
    addresses: tuple[str, ...] = Field(default=(), examples=[["192.0.2.10"]])
    problem: str = ""


class IngressStatus(Value):
    """The state of a domain on a cluster's ingress controller, which has accepted it if it has `addresses`.

    Attributes:
        addresses: The IP addresses or host names that the controller has published.
        problem: Why no controller will accept it, with the next step.
        reason: Why it is not accepted yet, if a controller still may.
        certificate_hint: The next step if cert-manager does not deliver its certificate.
    """

    addresses: tuple[str, ...] = ()
    problem: str = ""
    reason: str = ""
    certificate_hint: str = ""


class DnsRecord(Value):
    """A DNS record that leads to a gateway or an ingress controller."""

    name: str = Field(examples=["shop.example.org"])
    type: Literal["A", "AAAA", "CNAME"]
    value: str = Field(examples=["192.0.2.10"])


def derive_wildcard(host: str) -> str:
    """Return the only wildcard that matches a host, such as `*.example.org` for `shop.example.org`."""
    return f"*.{host.partition('.')[2]}"
