"""ID tokens that a conforming provider would never issue, and settings that must not be accepted."""

import time
from typing import Any

import jwt
import pytest
from cryptography.hazmat.primitives.asymmetric import ec
from jwt.algorithms import ECAlgorithm
from pydantic import ValidationError

from iarnet.access.identity.oidc_client import verify_id_token
from iarnet.config.auth import OidcSettings
from iarnet.errors import Unauthorized

SETTINGS = OidcSettings(issuer="https://login.example.com", client_id="iarnet")
KEY, OTHER_KEY = (ec.generate_private_key(ec.SECP256R1()) for _ in range(2))
SHARED_KEY = {"kty": "oct", "kid": "shared", "k": "a2tr" * 11}
KEY_SET = {"keys": [ECAlgorithm.to_jwk(KEY.public_key(), as_dict=True) | {"kid": "one"}, SHARED_KEY]}


def sign(key: Any = KEY, algorithm: str = "ES256", kid: str = "one", **changes: object) -> str:
    now = int(time.time())
    claims = {"iss": SETTINGS.issuer, "aud": "iarnet", "sub": "u1", "nonce": "n", "iat": now, "exp": now + 3600}
    payload = {name: value for name, value in (claims | changes).items() if value is not None}
    return jwt.encode(payload, key, algorithm, headers={"kid": kid})


@pytest.mark.parametrize("changes", [{}, {"aud": ["iarnet"]}, {"aud": ["iarnet", "other"], "azp": "iarnet"}])
def test_valid_token_is_accepted(changes: dict[str, Any]) -> None:
    assert verify_id_token(sign(**changes), KEY_SET, SETTINGS, "n")["sub"] == "u1"


@pytest.mark.parametrize(
    "changes",
    [
        {"key": None, "algorithm": "none"},
        {"key": "k" * 33, "algorithm": "HS256", "kid": "shared"},
        {"key": OTHER_KEY},
        {"kid": "unknown"},
        {"kid": "shared"},
        {"iss": "https://other.example.com"},
        {"aud": "other"},
        {"aud": ["iarnet", "other"]},
        {"azp": "other"},
        {"exp": 1},
        {"exp": None},
        {"nonce": "other"},
        {"nonce": None},
        {"sub": ""},
        {"sub": None},
    ],
    ids=lambda changes: "-".join(changes),
)
def test_invalid_token_is_refused(changes: dict[str, Any]) -> None:
    with pytest.raises(Unauthorized):
        verify_id_token(sign(**changes), KEY_SET, SETTINGS, "n")


@pytest.mark.parametrize(
    "settings",
    [{"issuer": "http://login.example.com", "client_id": "a"}, {"issuer": SETTINGS.issuer}, {"client_id": "a"}],
)
def test_incomplete_or_unencrypted_provider_is_refused(settings: dict[str, str]) -> None:
    with pytest.raises(ValidationError):
        OidcSettings.model_validate(settings)
