"""A certificate issuer that uses an ACME server (RFC 8555) with HTTP-01 challenges (section 8.3)."""

import asyncio
import hashlib
from collections.abc import Callable
from pathlib import Path
from typing import TypeVar

from cryptography import x509
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.hashes import SHA256
from cryptography.hazmat.primitives.serialization import Encoding, load_pem_private_key
from josepy.jwk import JWKEC

from iarnet.errors import AuthorityUnavailable, NotFound
from iarnet.models.domains import AcmeChallenge
from iarnet.secrets.base import SecretStore
from iarnet.store.base import Clock
from iarnet.traffic.certificates.acme_session import AcmeOrder, AcmeSession
from iarnet.traffic.certificates.base import IssuedCertificate, PublishChallenge
from iarnet.traffic.certificates.keys import generate_private_key, private_key_to_pem
from iarnet.traffic.certificates.validation import validate_certificate

T = TypeVar("T")


class AcmeIssuer:
    """A `CertificateIssuer` that obtains certificates from an ACME server such as Let's Encrypt.

    The account key is created on first use and stored as the secret `acme/<digest of the directory URL>`.

    Args:
        directory: URL of the ACME directory.
        agree: Whether the user accepts the server's terms of service.
        email: Contact address of the account; may be empty.
        ca_bundle: CA certificates for verifying the server, if the system does not trust it.
        secrets: The store for the account key.
        clock: Returns the current time.
        request_timeout_s: Timeout of each HTTP request.
        order_timeout_s: Timeout for validation and signing together.
    """

    def __init__(
        self,
        directory: str,
        *,
        agree: bool,
        email: str,
        ca_bundle: Path | None,
        secrets: SecretStore,
        clock: Clock,
        request_timeout_s: int = 15,
        order_timeout_s: float = 180,
    ) -> None:
        self._directory = directory
        self._agree = agree
        self._email = email
        self._ca_bundle = ca_bundle
        self._secrets = secrets
        self._clock = clock
        self._request_timeout_s = request_timeout_s
        self._order_timeout_s = order_timeout_s
        self._lock = asyncio.Lock()

    async def issue(self, host: str, publish_challenge: PublishChallenge) -> IssuedCertificate:
        """Order a certificate, publish its HTTP-01 challenges, and wait until it is signed."""
        session = AcmeSession(
            self._directory, await self._load_account_key(), self._ca_bundle, self._request_timeout_s
        )
        key = generate_private_key()
        await asyncio.to_thread(session.register, self._agree, self._email)
        order = await asyncio.to_thread(session.create_order, _build_csr(key, host))
        for challenge, token, answer in session.pending_challenges(order):
            await publish_challenge(AcmeChallenge(host=host, token=token, answer=answer))
            await asyncio.to_thread(session.answer_challenge, challenge)
        try:
            async with asyncio.timeout(self._order_timeout_s):
                authorized = await _poll_until_done(session.poll_authorizations, order)
                finalized = await asyncio.to_thread(session.finalize_order, authorized)
                chain = await _poll_until_done(session.poll_certificate, finalized)
        except TimeoutError:
            raise AuthorityUnavailable(
                f"{self._directory} did not complete the order within {self._order_timeout_s:g} s."
            ) from None
        pem = private_key_to_pem(key)
        return IssuedCertificate(validate_certificate(chain, pem, host, self._clock()), pem)

    async def _load_account_key(self) -> JWKEC:
        name = f"acme/{hashlib.sha256(self._directory.encode()).hexdigest()[:16]}"
        async with self._lock:
            try:
                pem = await self._secrets.get(name)
            except NotFound:
                pem = private_key_to_pem(generate_private_key())
                await self._secrets.put(name, pem)
        return JWKEC(key=load_pem_private_key(pem.encode(), password=None))


async def _poll_until_done(poll: Callable[[AcmeOrder], T | None], order: AcmeOrder) -> T:
    """Call `poll` until it returns a result. No sleep is needed, because an unsuccessful poll takes a second."""
    while (result := await asyncio.to_thread(poll, order)) is None:
        pass
    return result


def _build_csr(key: ec.EllipticCurvePrivateKey, host: str) -> bytes:
    """Build a PEM certificate signing request (RFC 2986).

    The host is only a SAN, as clients ignore the common name.
    """
    names = x509.SubjectAlternativeName([x509.DNSName(host)])
    request = x509.CertificateSigningRequestBuilder().subject_name(x509.Name([])).add_extension(names, critical=False)
    return request.sign(key, SHA256()).public_bytes(Encoding.PEM)
