"""Empty restic repositories that open quickly.

`restic init` tunes scrypt to take half a second of CPU time, which each later command spends again. A backup and its
restore run about twenty commands. The parameters are stored in the key file, but restic has no option for them.

Format: https://restic.readthedocs.io/en/stable/100_references.html#keys-encryption-and-mac
"""

import hashlib
import json
import os
from base64 import b64encode
from pathlib import Path

from cryptography.hazmat.primitives.ciphers import Cipher, algorithms, modes
from cryptography.hazmat.primitives.poly1305 import Poly1305

_SCRYPT_COST = 16
_CHUNKER_POLYNOMIAL = "25b468838dcb75"  # any irreducible polynomial of degree 53


def create_repository(directory: Path, password: str) -> None:
    """Create a repository as `restic init` does, but with negligible scrypt parameters."""
    for name in ("data", "index", "keys", "locks", "snapshots"):
        (directory / name).mkdir(parents=True)

    # The master key encrypts the configuration and all data.
    master_key = os.urandom(64)
    config = {"version": 2, "id": os.urandom(32).hex(), "chunker_polynomial": _CHUNKER_POLYNOMIAL}
    (directory / "config").write_bytes(_seal(master_key, config))

    # The password encrypts the master key.
    salt = os.urandom(64)
    user_key = hashlib.scrypt(password.encode(), salt=salt, n=_SCRYPT_COST, r=1, p=1, dklen=64)
    master_key_document = {
        "encrypt": _encode(master_key[:32]),
        "mac": {"k": _encode(master_key[32:48]), "r": _encode(master_key[48:])},
    }
    key_document = {
        "kdf": "scrypt",
        "N": _SCRYPT_COST,
        "r": 1,
        "p": 1,
        "salt": _encode(salt),
        "data": _encode(_seal(user_key, master_key_document)),
    }
    key_file = json.dumps(key_document).encode()
    (directory / "keys" / hashlib.sha256(key_file).hexdigest()).write_bytes(key_file)


def _seal(key: bytes, document: object) -> bytes:
    """Encrypt a JSON document with AES-256-CTR and Poly1305-AES. Return the nonce, the ciphertext and the MAC."""
    nonce = os.urandom(16)
    ciphertext = _encrypt(key[:32], nonce, json.dumps(document).encode())

    # Poly1305-AES needs the encrypted nonce, which is the first block of the key stream.
    encrypted_nonce = _encrypt(key[32:48], nonce, bytes(16))
    mac = Poly1305.generate_tag(key[48:] + encrypted_nonce, ciphertext)
    return nonce + ciphertext + mac


def _encrypt(key: bytes, nonce: bytes, plaintext: bytes) -> bytes:
    encryptor = Cipher(algorithms.AES(key), modes.CTR(nonce)).encryptor()
    return encryptor.update(plaintext) + encryptor.finalize()


def _encode(value: bytes) -> str:
    return b64encode(value).decode()
