"""The interface of TLS certificate issuers."""

from collections.abc import Awaitable, Callable
from dataclasses import dataclass, field
from typing import Protocol

from iarnet.models.domains import AcmeChallenge, Certificate

PublishChallenge = Callable[[AcmeChallenge], Awaitable[None]]
"""Publishes an ACME challenge, and returns once the response is served at the challenge's host."""


@dataclass(frozen=True)
class IssuedCertificate:
    """A validated certificate and its private key in PEM format."""

    certificate: Certificate
    key: str = field(repr=False)


class CertificateIssuer(Protocol):
    """A source of TLS certificates for domains."""

    async def issue(self, host: str, publish_challenge: PublishChallenge) -> IssuedCertificate:
        """Issue a certificate for the host, with a new private key.

        `publish_challenge` is called if the issuer needs proof of control over the host. Retrying is safe, but each
        attempt counts against the certificate authority's rate limits.

        Raises:
            AuthorityUnavailable: The certificate authority could not be reached or timed out.
            AuthorityRefused: It rejected the request.
            RateLimited: Its rate limit was exceeded.
            InvalidConfig: A required setting is missing.
        """
        ...
