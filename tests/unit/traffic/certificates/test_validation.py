"""Certificates that Envoy or a client would reject fail validation with a clear reason."""

from datetime import timedelta

import pytest
from cryptography.hazmat.primitives.asymmetric import ec, ed25519, rsa
from cryptography.x509.oid import ExtendedKeyUsageOID

from iarnet.errors import InvalidCertificate
from iarnet.traffic.certificates.validation import validate_certificate
from tests.unit.traffic.certificates.factories import NOW, Key, ec_key, issuer, key_pem, leaf, pem

HOST = "shop.example.org"


def validation_error(chain: str, key: str, host: str = HOST) -> InvalidCertificate:
    with pytest.raises(InvalidCertificate) as caught:
        validate_certificate(chain, key, host, NOW)
    assert caught.value.hint
    assert caught.value.where in ("chain", "key")
    return caught.value


def test_record_contains_only_the_certificates() -> None:
    key = ec_key()
    certificate = leaf(key, HOST)
    record = validate_certificate(
        "my notes\n" + key_pem(key) + pem(certificate, issuer()[1]), key_pem(key), HOST, NOW
    )
    assert record.chain == pem(certificate, issuer()[1])
    assert record.key.startswith(f"tls/{HOST}/")
    assert (record.not_before, record.not_after) == (
        certificate.not_valid_before_utc,
        certificate.not_valid_after_utc,
    )
    assert record.issuer == "CN=Example Authority"


def test_each_certificate_has_its_own_key_name() -> None:
    key = ec_key()
    names = {validate_certificate(pem(leaf(key, HOST)), key_pem(key), HOST, NOW).key for _ in range(2)}
    assert len(names) == 2


@pytest.mark.parametrize(
    ("name", "host", "covered"),
    [
        (HOST, HOST, True),
        (HOST.upper(), HOST, True),
        ("*.example.org", HOST, True),
        ("*.example.org", "*.example.org", True),
        ("*.example.org", "a.b.example.org", False),
        ("*.example.org", "example.org", False),
        ("*.org", "*.example.org", False),
        (HOST, "*.example.org", False),
        ("example.org", HOST, False),
    ],
)
def test_matches_hostnames_like_clients(name: str, host: str, covered: bool) -> None:
    key = ec_key()
    chain = pem(leaf(key, "first.example.org", name))
    if covered:
        assert validate_certificate(chain, key_pem(key), host, NOW).host == host
    else:
        assert (
            f"not valid for {host}. It covers first.example.org, {name}"
            in validation_error(chain, key_pem(key), host).message
        )


@pytest.mark.parametrize(
    ("key", "message"),
    [
        (rsa.generate_private_key(65537, 1024), "1024 bits is too weak"),
        (ed25519.Ed25519PrivateKey.generate(), "don't support this key type"),
        (ec.generate_private_key(ec.SECP256K1()), "don't support this key type"),
    ],
    ids=["rsa-1024", "ed25519", "secp256k1"],
)
def test_rejects_unsupported_keys(key: Key, message: str) -> None:
    assert message in validation_error(pem(leaf(key, HOST)), key_pem(key)).message


@pytest.mark.parametrize("key", [rsa.generate_private_key(65537, 2048), ec.generate_private_key(ec.SECP384R1())])
def test_accepts_supported_keys(key: Key) -> None:
    assert validate_certificate(pem(leaf(key, HOST)), key_pem(key), HOST, NOW).host == HOST


def test_rejects_wildcard_on_single_label() -> None:
    key = ec_key()
    assert (
        "at least two labels" in validation_error(pem(leaf(key, "*.localhost")), key_pem(key), "*.localhost").message
    )


def test_rejects_mismatched_key() -> None:
    error = validation_error(pem(leaf(ec_key(), HOST)), key_pem(ec_key()))
    assert (error.where, "does not match" in error.message) == ("key", True)


def test_an_encrypted_key() -> None:
    key = ec_key()
    assert "encrypted" in validation_error(pem(leaf(key, HOST)), key_pem(key, b"sesame")).message


@pytest.mark.parametrize(("chain", "where"), [("", "chain"), ("-----BEGIN CERTIFICATE-----\nAAAA\n", "chain")])
def test_no_certificate(chain: str, where: str) -> None:
    assert validation_error(chain, key_pem(ec_key())).where == where


@pytest.mark.parametrize("key", ["", "-----BEGIN PRIVATE KEY-----\nAAAA\n-----END PRIVATE KEY-----\n"])
def test_no_key(key: str) -> None:
    assert validation_error(pem(leaf(ec_key(), HOST)), key).where == "key"


def test_expired_and_not_yet_valid() -> None:
    key, day = ec_key(), timedelta(days=1)
    early = leaf(key, HOST, begin=NOW - 3 * day, end=NOW)
    assert "expired on 2026-06-01 12:00 UTC" in validation_error(pem(early), key_pem(key)).message
    late = leaf(key, HOST, begin=NOW + day)
    assert "not valid until 2026-06-02 12:00 UTC" in validation_error(pem(late), key_pem(key)).message


def test_a_chain_in_the_wrong_order() -> None:
    key = ec_key()
    error = validation_error(pem(issuer()[1], leaf(key, HOST)), key_pem(key))
    assert "is not first in the chain" in error.message


def test_rejects_chain_with_unrelated_issuer() -> None:
    key = ec_key()
    assert (
        "was not issued by the next"
        in validation_error(pem(leaf(key, HOST), issuer("Other")[1]), key_pem(key)).message
    )


def test_rejects_ca_bundle() -> None:
    key = ec_key()
    assert "bundle" in validation_error(pem(leaf(key, HOST), *[issuer()[1]] * 10), key_pem(key)).message


def test_requires_server_usage_and_alternative_names() -> None:
    key = ec_key()
    assert (
        "not valid for server authentication"
        in validation_error(pem(leaf(key, HOST, use=ExtendedKeyUsageOID.CLIENT_AUTH)), key_pem(key)).message
    )
    assert "no subject alternative names" in validation_error(pem(leaf(key)), key_pem(key)).message
    assert validate_certificate(pem(leaf(key, HOST, use=None)), key_pem(key), HOST, NOW).host == HOST
