"""The internal CA, verified with a TLS client that trusts it."""

import asyncio
import ssl
from collections.abc import Iterable
from datetime import timedelta
from pathlib import Path

import pytest

from iarnet.errors import AuthorityRefused
from iarnet.models.domains import AcmeChallenge
from iarnet.secrets.encrypted_store import EncryptedSecretStore, MemoryCiphertextStore
from iarnet.traffic.certificates.base import IssuedCertificate
from iarnet.traffic.certificates.internal_ca import INTERNAL_CA_SECRET, InternalCA
from workers.node import utc_now

NAMES = ("localhost", "example.org")


async def fail_on_challenge(challenge: AcmeChallenge) -> None:
    raise AssertionError(f"the internal CA must not publish a challenge for {challenge.host}")


def make_ca(secrets: EncryptedSecretStore, days: int = 0, names: Iterable[str] = NAMES) -> InternalCA:
    """Return the CA with its clock set `days` ahead."""
    return InternalCA(secrets, "home", lambda: utc_now() + timedelta(days=days), names)


@pytest.fixture
def secrets() -> EncryptedSecretStore:
    return EncryptedSecretStore(MemoryCiphertextStore(), bytes(32))


async def handshake(directory: Path, pair: IssuedCertificate, trusted: str, name: str) -> str:
    """Perform a handshake with a client that trusts only the `trusted` CA, and return the TLS version."""
    (directory / "chain").write_text(pair.certificate.chain)
    (directory / "key").write_text(pair.key)
    server_context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    server_context.load_cert_chain(directory / "chain", directory / "key")
    server = await asyncio.start_server(lambda _, writer: writer.close(), "127.0.0.1", 0, ssl=server_context)
    async with server:
        client = ssl.create_default_context(cadata=trusted)
        port = server.sockets[0].getsockname()[1]
        _, writer = await asyncio.open_connection("127.0.0.1", port, ssl=client, server_hostname=name)
        version: str = writer.get_extra_info("ssl_object").version()
        writer.close()
        return version


@pytest.mark.parametrize(
    ("host", "server_name"),
    [
        ("shop.localhost", "shop.localhost"),
        ("*.shop.localhost", "web.shop.localhost"),
        (f"{'a' * 60}.example.org",) * 2,
    ],
)
async def test_trusting_client_accepts_issued_certificate(
    tmp_path: Path, secrets: EncryptedSecretStore, host: str, server_name: str
) -> None:
    ca = make_ca(secrets)
    pair = await ca.issue(host, fail_on_challenge)
    assert await handshake(tmp_path, pair, await ca.certificate(), server_name) == "TLSv1.3"
    with pytest.raises(ssl.SSLCertVerificationError, match="mismatch"):
        await handshake(tmp_path, pair, await ca.certificate(), "other.example.org")
    assert pair.key not in repr(pair)


async def test_ca_is_created_once_and_differs_between_nodes(tmp_path: Path, secrets: EncryptedSecretStore) -> None:
    certificates = await asyncio.gather(*(make_ca(secrets).certificate(), make_ca(secrets).certificate()))
    ca = make_ca(secrets)
    assert await ca.certificate() == await make_ca(secrets).certificate() in certificates
    other_ca = make_ca(EncryptedSecretStore(MemoryCiphertextStore(), bytes(32)))
    with pytest.raises(ssl.SSLCertVerificationError, match="verify failed"):
        await handshake(
            tmp_path, await ca.issue("a.localhost", fail_on_challenge), await other_ca.certificate(), "a.localhost"
        )


@pytest.mark.parametrize("host", ["example.com", "notlocalhost", "*.org", "localhost.example.com"])
async def test_refuses_hosts_outside_permitted_domains(secrets: EncryptedSecretStore, host: str) -> None:
    with pytest.raises(AuthorityRefused, match="only issues certificates for example") as raised:
        await make_ca(secrets).issue(host, fail_on_challenge)
    assert raised.value.where == "gateway.internal_ca_names"


async def test_client_enforces_name_constraints(
    tmp_path: Path, secrets: EncryptedSecretStore, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The name constraints also limit anyone who obtains the CA's key."""
    ca = make_ca(secrets, names=["LOCALHOST."])
    trusted = await ca.certificate()
    monkeypatch.setattr(ca, "_names", ["localhost", "example.com"])
    monkeypatch.setattr(
        "iarnet.traffic.certificates.internal_ca._permitted_domains", lambda _: ["localhost", "example.com"]
    )
    pair = await ca.issue("example.com", fail_on_challenge)
    with pytest.raises(ssl.SSLCertVerificationError, match="permitted subtree violation"):
        await handshake(tmp_path, pair, trusted, "example.com")


async def test_changing_permitted_domains_creates_new_ca(secrets: EncryptedSecretStore) -> None:
    first = await make_ca(secrets).certificate()
    assert await make_ca(secrets, names=reversed(NAMES)).certificate() == first
    assert await make_ca(secrets, names=["localhost"]).certificate() != first


async def test_replaces_ca_before_certificates_would_outlive_it(secrets: EncryptedSecretStore) -> None:
    first = await make_ca(secrets).certificate()
    assert await make_ca(secrets, days=3500).certificate() == first
    assert await make_ca(secrets, days=3600).certificate() != first
    assert "PRIVATE KEY" in await secrets.get(INTERNAL_CA_SECRET)
    assert "PRIVATE KEY" not in first
