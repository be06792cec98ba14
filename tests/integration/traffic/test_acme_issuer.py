"""The ACME issuer against a real ACME server."""

import asyncio
import ssl
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any

import pytest
from cryptography import x509

from iarnet.errors import (
    AuthorityError,
    AuthorityRefused,
    AuthorityUnavailable,
    IarnetError,
    InvalidConfig,
    RateLimited,
)
from iarnet.models.domains import AcmeChallenge
from iarnet.secrets.encrypted_store import EncryptedSecretStore, MemoryCiphertextStore
from iarnet.traffic.certificates.acme_issuer import AcmeIssuer
from iarnet.traffic.certificates.self_signed import ensure_self_signed
from tests.support.ports import find_free_port
from tests.support.traffic.pebble_server import BLOCKED, ChallengeServer, PebbleServer, run_pebble
from workers.node import utc_now

pytestmark = pytest.mark.needs("third-party")

HOST = "shop.example.org"


@pytest.fixture(scope="module")
async def pebble(tmp_path_factory: pytest.TempPathFactory) -> AsyncIterator[PebbleServer]:
    async with run_pebble(tmp_path_factory.mktemp("pebble")) as running:
        yield running


@pytest.fixture
def secrets() -> EncryptedSecretStore:
    return EncryptedSecretStore(MemoryCiphertextStore(), bytes(32))


def make_issuer(pebble: PebbleServer, secrets: EncryptedSecretStore, **values: Any) -> AcmeIssuer:
    defaults = {
        "directory": pebble.directory,
        "agree": True,
        "email": "owner@example.org",
        "ca_bundle": pebble.ca_bundle,
    }
    return AcmeIssuer(**defaults | values, secrets=secrets, clock=utc_now)


async def ignore_challenge(challenge: AcmeChallenge) -> None:
    """Don't publish the challenge, so that validation fails."""


async def issue_error(acme: AcmeIssuer, host: str = HOST) -> IarnetError:
    with pytest.raises((AuthorityError, InvalidConfig)) as caught:
        await acme.issue(host, ignore_challenge)
    return caught.value


async def test_issues_certificate_for_validated_domain(
    pebble: PebbleServer, secrets: EncryptedSecretStore, tmp_path: Path
) -> None:
    challenges = ChallengeServer()
    async with challenges.serving(pebble.http_port):
        first, second = [await make_issuer(pebble, secrets).issue(HOST, challenges.publish) for _ in range(2)]
    assert set(challenges.requested_hosts) == {HOST}
    assert first.certificate.key != second.certificate.key
    assert len(await secrets.names("acme")) == 1
    chain = x509.load_pem_x509_certificates(first.certificate.chain.encode())
    root = x509.load_pem_x509_certificate((await pebble.root()).encode())
    chain[-1].verify_directly_issued_by(root)
    (tmp_path / "chain").write_text(first.certificate.chain)
    (tmp_path / "key").write_text(first.key)
    ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER).load_cert_chain(tmp_path / "chain", tmp_path / "key")


async def test_failed_validation_is_refused(pebble: PebbleServer, secrets: EncryptedSecretStore) -> None:
    unreachable = await issue_error(make_issuer(pebble, secrets))
    assert isinstance(unreachable, AuthorityRefused)
    assert "connection refused" in unreachable.message
    assert "gateway.http_port" in unreachable.hint
    async with ChallengeServer().serving(pebble.http_port):
        wrong_server = await issue_error(make_issuer(pebble, secrets))
    assert isinstance(wrong_server, AuthorityRefused)
    assert "404" in wrong_server.message


async def test_dns_failure_is_refused(pebble: PebbleServer, secrets: EncryptedSecretStore) -> None:
    await pebble.break_dns("lost.example.org")
    error = await issue_error(make_issuer(pebble, secrets), "lost.example.org")
    assert isinstance(error, AuthorityRefused)
    assert "lost.example.org" in error.message


async def test_blocked_domain_suggests_internal_ca(pebble: PebbleServer, secrets: EncryptedSecretStore) -> None:
    error = await issue_error(make_issuer(pebble, secrets), BLOCKED)
    assert isinstance(error, AuthorityRefused)
    assert BLOCKED in error.message
    assert "internal CA" in error.hint


async def test_wildcard_has_no_http01_challenge(pebble: PebbleServer, secrets: EncryptedSecretStore) -> None:
    error = await issue_error(make_issuer(pebble, secrets), "*.shop.example.org")
    assert "does not offer an HTTP-01 challenge" in error.message


async def test_terms_of_service_need_explicit_consent(pebble: PebbleServer, secrets: EncryptedSecretStore) -> None:
    error = await issue_error(make_issuer(pebble, secrets, agree=False))
    assert (error.code, error.where) == ("InvalidConfig", "gateway.acme.agree")
    assert "Do%20what%20thou%20wilt" in error.message


async def test_invalid_email_is_refused(pebble: PebbleServer, secrets: EncryptedSecretStore) -> None:
    error = await issue_error(make_issuer(pebble, secrets, email="nobody"))
    assert isinstance(error, AuthorityRefused)


async def test_untrusted_server_is_unavailable(pebble: PebbleServer, secrets: EncryptedSecretStore) -> None:
    error = await issue_error(make_issuer(pebble, secrets, ca_bundle=None))
    assert isinstance(error, AuthorityUnavailable)
    assert "CERTIFICATE_VERIFY_FAILED" in error.message
    assert "gateway.acme.ca_bundle" in error.hint


async def test_request_timeout(pebble: PebbleServer, secrets: EncryptedSecretStore) -> None:
    async with unresponsive_server() as port:
        error = await issue_error(
            make_issuer(pebble, secrets, directory=f"https://127.0.0.1:{port}/", request_timeout_s=1)
        )
    assert isinstance(error, AuthorityUnavailable)
    assert "timed out" in error.message


async def test_order_timeout(pebble: PebbleServer, secrets: EncryptedSecretStore) -> None:
    """Pebble is stuck waiting for a web server that never responds."""
    async with unresponsive_server(pebble.http_port):
        error = await issue_error(make_issuer(pebble, secrets, order_timeout_s=1))
    assert isinstance(error, AuthorityUnavailable)
    assert "did not complete the order within 1 s" in error.message


@asynccontextmanager
async def unresponsive_server(port: int = 0) -> AsyncIterator[int]:
    """Run a server that accepts connections and never responds."""
    writers: list[asyncio.StreamWriter] = []
    listener = await asyncio.start_server(lambda _, writer: writers.append(writer), "127.0.0.1", port)
    try:
        yield int(listener.sockets[0].getsockname()[1])
    finally:
        for writer in writers:
            writer.transport.abort()
        listener.close()
        await listener.wait_closed()


@asynccontextmanager
async def answering_server(directory: Path, head: str, body: bytes = b"") -> AsyncIterator[dict[str, Any]]:
    """Run an HTTPS server with one response, and yield the issuer's settings for it."""

    async def answer(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        await reader.readuntil(b"\r\n\r\n")
        writer.write(f"HTTP/1.1 {head}\r\ncontent-length: {len(body)}\r\nconnection: close\r\n\r\n".encode() + body)
        writer.close()

    certificate, key, context = directory / "crt", directory / "key", ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    ensure_self_signed(certificate, key, hosts=(), now=utc_now())
    context.load_cert_chain(certificate, key)
    async with await asyncio.start_server(answer, "127.0.0.1", 0, ssl=context) as listener:
        yield {"directory": f"https://127.0.0.1:{listener.sockets[0].getsockname()[1]}/", "ca_bundle": certificate}


async def test_non_acme_server_is_unavailable(
    pebble: PebbleServer, secrets: EncryptedSecretStore, tmp_path: Path
) -> None:
    gone = await issue_error(make_issuer(pebble, secrets, directory=f"https://127.0.0.1:{find_free_port()}/"))
    assert isinstance(gone, AuthorityUnavailable)
    async with answering_server(tmp_path, "404 Not Found") as settings:
        other = await issue_error(make_issuer(pebble, secrets, **settings))
    assert isinstance(other, AuthorityUnavailable)
    assert "status 404" in other.message


async def test_rate_limit_reports_retry_after(
    pebble: PebbleServer, secrets: EncryptedSecretStore, tmp_path: Path
) -> None:
    """Pebble has no rate limits, so this imitates Let's Encrypt's response (RFC 8555, section 6.6)."""
    head = "429 Slow\r\nretry-after: 1234\r\ncontent-type: application/problem+json"
    body = b'{"type": "urn:ietf:params:acme:error:rateLimited", "detail": "too many new orders recently"}'
    async with answering_server(tmp_path, head, body) as settings:
        error = await issue_error(make_issuer(pebble, secrets, **settings))
    assert isinstance(error, RateLimited)
    assert "too many new orders recently" in error.message
    assert error.retry_after_s == 1234
