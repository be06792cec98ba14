"""Certificate issuers, created on first use because their dependencies take 0.3 s to import."""

import asyncio
from collections.abc import Callable
from functools import partial
from typing import TYPE_CHECKING, Generic, TypeVar

from iarnet.config.settings import Settings
from iarnet.secrets.base import SecretStore
from iarnet.store.base import Clock
from iarnet.traffic.certificates.base import CertificateIssuer, IssuedCertificate, PublishChallenge

if TYPE_CHECKING:
    from iarnet.traffic.certificates.internal_ca import InternalCA

T = TypeVar("T", bound=CertificateIssuer)


class LazyCertificateIssuer(Generic[T]):
    """A certificate issuer that delegates to one created by `factory`, once and in a thread."""

    def __init__(self, factory: Callable[[], T]) -> None:
        self._factory = factory
        self._creation: asyncio.Task[T] | None = None

    async def issue(self, host: str, publish_challenge: PublishChallenge) -> IssuedCertificate:
        """Issue a certificate, creating the real issuer first if necessary."""
        issuer = await self.get()
        return await issuer.issue(host, publish_challenge)

    async def get(self) -> T:
        """Return the real issuer, creating it on the first call."""
        self._creation = self._creation or asyncio.create_task(asyncio.to_thread(self._factory))
        return await asyncio.shield(self._creation)


class CertificateIssuers:
    """The node's certificate issuers, by certificate kind."""

    def __init__(self, settings: Settings, secrets: SecretStore, clock: Clock) -> None:
        self._internal = LazyCertificateIssuer(partial(_create_internal_ca, settings, secrets, clock))
        acme = LazyCertificateIssuer(partial(_create_acme_issuer, settings, secrets, clock))
        self.by_kind: dict[str, CertificateIssuer] = {"internal": self._internal, "acme": acme}

    async def get_ca_certificate(self) -> str:
        """Return the internal CA's certificate (PEM), which clients must trust."""
        return await (await self._internal.get()).certificate()


def _create_internal_ca(settings: Settings, secrets: SecretStore, clock: Clock) -> "InternalCA":
    from iarnet.traffic.certificates.internal_ca import InternalCA

    names = settings.gateway.internal_ca_names
    return InternalCA(secrets, settings.node_name, clock, names)


def _create_acme_issuer(settings: Settings, secrets: SecretStore, clock: Clock) -> CertificateIssuer:
    from iarnet.traffic.certificates.acme_issuer import AcmeIssuer

    acme = settings.gateway.acme
    return AcmeIssuer(
        acme.directory,
        agree=acme.agree,
        email=acme.email,
        ca_bundle=acme.ca_bundle,
        secrets=secrets,
        clock=clock,
    )
