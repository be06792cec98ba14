"""Encryption to the key of the network's CA, which only admin nodes hold. It uses HPKE (RFC 9180) in base mode."""

from cryptography.exceptions import InvalidTag
from cryptography.hazmat.primitives import hpke

from iarnet.errors import Unauthorized
from iarnet.network.membership.certificates import PrivateKey, PublicKey

_SUITE = hpke.Suite(hpke.KEM.P256, hpke.KDF.HKDF_SHA256, hpke.AEAD.AES_256_GCM)


def seal_data(key: PublicKey, data: bytes, context: bytes) -> bytes:
    """Encrypt `data` so that it can be read only with the private key and the same `context`."""
    return _SUITE.encrypt(data, key, context)


def unseal_data(key: PrivateKey, sealed: bytes, context: bytes) -> bytes:
    """Decrypt the result of `seal_data`. Raises `Unauthorized`."""
    try:
        return _SUITE.decrypt(sealed, key, context)
    except (InvalidTag, ValueError):
        message = "The data is corrupt, or was encrypted for another network or purpose."
        raise Unauthorized(message, where="sealed data", hint="Check the node that sent it.") from None
