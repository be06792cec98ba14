"""The address policy of the node's outbound requests."""

import ipaddress

import pytest
from cryptography.hazmat.primitives.asymmetric import ec
from josepy.jwk import JWKEC

from iarnet.access.identity.oidc_client import OidcClient
from iarnet.config.auth import OidcSettings
from iarnet.errors import AuthorityUnavailable, IdentityProviderError, InvalidUrl, SourceError
from iarnet.runtime.ssrf_guard import classify_address, require_allowed_addresses, resolve_host_addresses
from iarnet.traffic.certificates.acme_session import AcmeSession


@pytest.mark.parametrize(
    "address",
    ["127.0.0.1", "10.1.2.3", "172.16.0.1", "192.168.1.1", "169.254.169.254", "100.64.0.1", "0.0.0.0", "224.0.0.1",
     "255.255.255.255", "192.0.2.1", "::1", "::", "fe80::1", "fc00::1", "ff02::1", "::ffff:127.0.0.1",
     "::ffff:10.0.0.1", "64:ff9b::7f00:1", "64:ff9b::a00:1", "2002:7f00:1::", "2002:c0a8:101::1"],
)  # fmt: skip
def test_private_addresses(address: str) -> None:
    assert classify_address(ipaddress.ip_address(address)) != "public"


@pytest.mark.parametrize(
    "address", ["1.1.1.1", "140.82.121.4", "2606:4700::1111", "::ffff:1.1.1.1", "64:ff9b::101:101"]
)
def test_public_addresses(address: str) -> None:
    assert classify_address(ipaddress.ip_address(address)) == "public"


def test_rejects_host_with_any_private_address() -> None:
    require_allowed_addresses("h", ("1.1.1.1", "2606:4700::1111"), allow_private=False)
    with pytest.raises(InvalidUrl):
        require_allowed_addresses("h", ("1.1.1.1", "10.0.0.1"), allow_private=False)
    with pytest.raises(InvalidUrl):
        require_allowed_addresses("h", ("fe80::1%eth0",), allow_private=False)


async def test_resolves_and_checks_hosts() -> None:
    assert "127.0.0.1" in await resolve_host_addresses("localhost", 443, allow_private=True)
    with pytest.raises(InvalidUrl):
        await resolve_host_addresses("localhost", 443, allow_private=False)
    for host in ("nowhere.invalid", "a" * 70 + ".example"):
        with pytest.raises(SourceError) as error:
            await resolve_host_addresses(host, 443, allow_private=False)
        assert error.value.retryable


@pytest.mark.parametrize("allow_private", [False, True])
@pytest.mark.parametrize(
    "host", ["169.254.169.254", "0xa9fea9fe", "168.63.129.16", "fd00:ec2::254", "fe80::a9fe:a9fe"]
)
async def test_nobody_may_name_a_metadata_address(host: str, allow_private: bool) -> None:
    with pytest.raises(InvalidUrl, match="metadata"):
        await resolve_host_addresses(host, 80, allow_private=allow_private)


@pytest.mark.parametrize(
    ("url", "problem"), [("https://0.0.0.0:1", "not allowed"), ("http://localhost:1", "without HTTPS")]
)
def test_policy_applies_to_acme(url: str, problem: str) -> None:
    session = AcmeSession(url, JWKEC(key=ec.generate_private_key(ec.SECP256R1())), None, 5)
    with pytest.raises(AuthorityUnavailable, match=problem):
        session.register(True, "")


async def test_policy_applies_to_single_sign_on() -> None:
    with pytest.raises(IdentityProviderError, match="not allowed"):
        await OidcClient(OidcSettings(issuer="https://0.0.0.0:1", client_id="node")).build_authorization_url()
