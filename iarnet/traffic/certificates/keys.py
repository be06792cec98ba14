"""Generation and serialization of private keys."""

from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat


def generate_private_key() -> ec.EllipticCurvePrivateKey:
    """Generate a private key on the P-256 curve, which all TLS clients support."""
    return ec.generate_private_key(ec.SECP256R1())


def private_key_to_pem(key: ec.EllipticCurvePrivateKey) -> str:
    """Serialize a private key as unencrypted PKCS #8 PEM. The secret store encrypts it at rest."""
    return key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption()).decode()
