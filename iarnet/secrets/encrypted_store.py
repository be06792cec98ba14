"""A secret store that encrypts values with AES-256-GCM (NIST SP 800-38D) under one key file.

The secret's name is authenticated as associated data, so a ciphertext cannot be moved to another name.
"""

import asyncio
import base64
import binascii
import os
import secrets
import stat
import string
import tempfile
from collections.abc import Iterator, Mapping
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Protocol

from cryptography.exceptions import InvalidTag
from cryptography.hazmat.primitives.ciphers.aead import AESGCM

from iarnet.errors import InvalidConfig, InvalidInput, NotFound, StoreUnavailable
from iarnet.models.component import EnvVar
from iarnet.models.credential import CredentialScope
from iarnet.secrets.base import (
    HEADER_BYTES,
    NODE_OWNER,
    RETIRED_SECRET_PREFIX,
    SecretRow,
    SecretUsage,
    is_node_secret,
    split_secret_name,
)
from iarnet.secrets.credentials import read_workload_secret
from iarnet.secrets.masked_values import MaskedValues
from iarnet.secrets.redaction import Redactor

_KEY_BYTES, _NONCE_BYTES, _FORMAT_VERSION = 32, 12, b"\x01"
_RESTORED_FORMAT_VERSION = b"\x02"
"""Followed by the secret's version and then the nonce. Another node must not choose a nonce for this key."""
_ALPHABET = string.ascii_letters + string.digits
_PLACEHOLDER = "{secret}"


class CiphertextStore(Protocol):
    """Storage for encrypted values by name. Prefixes match character by character, not by path segment."""

    async def put(self, name: str, ciphertext: bytes, scope: CredentialScope | None = None) -> None:
        """Store a ciphertext, replacing any previous one. Without `scope`, it keeps its scope."""
        ...

    async def get(self, name: str) -> bytes | None:
        """Return the ciphertext, or None if the name does not exist."""
        ...

    async def get_scope(self, name: str) -> CredentialScope | None:
        """Return the scope of a credential, or None for any other name."""
        ...

    async def set_scope(self, name: str, scope: CredentialScope | None) -> None:
        """Replace the scope of a secret, if it exists."""
        ...

    async def delete(self, prefix: str) -> None:
        """Delete all entries whose names start with `prefix`."""
        ...

    async def list_names(self, prefix: str) -> list[str]:
        """List the names that start with `prefix`."""
        ...


class EncryptedSecretStore:
    """A `SecretStore` that encrypts values before storing them. `key` is 32 bytes long.

    Without `usage`, it knows no projects: every value is masked everywhere, until the process exits.
    """

    def __init__(self, rows: CiphertextStore, key: bytes, usage: SecretUsage | None = None) -> None:
        if len(key) != _KEY_BYTES:
            raise InvalidConfig(
                f"The secret encryption key is {len(key)} bytes long; expected {_KEY_BYTES}.", where="secrets"
            )
        self._rows, self._cipher = rows, AESGCM(key)
        self._held: dict[str, str] = {}
        self._usage, self._masked = usage, MaskedValues()
        self._lock = asyncio.Lock()

    @classmethod
    def open(cls, rows: CiphertextStore, key_file: Path, usage: SecretUsage | None = None) -> "EncryptedSecretStore":
        """Create a store with the key in `key_file`, generating the file if needed. Raises `InvalidConfig`."""
        return cls(rows, load_or_create_encryption_key(key_file), usage)

    async def check(self) -> None:
        """Verify the key against the stored secrets, and load them all for `redact`.

        Running instances may log values that this process has not read since it started, so redaction needs all of
        them.

        Raises:
            InvalidConfig: The stored secrets were encrypted with a different key.
        """
        names = await self.names()
        for name in names[:1]:
            await self.get(name)
        for name in names[1:]:
            # A corrupted secret is reported when it is used, not at startup.
            with suppress(InvalidConfig):
                await self.get(name)
        await self.refresh_masking()

    async def refresh_masking(self) -> None:
        """Mask the retired values and those that other processes have stored, and forget those that are gone."""
        if self._usage is None:
            return
        rows, known = await self._usage.list_rows(), self._masked.list_headers()
        for row in rows:
            if row.header not in known:
                await self.load_row(row)
        await self._masked.retain({*(row.header for row in rows), *map(str.encode, self._held)})

    async def put(self, name: str, value: str, scope: CredentialScope | None = None) -> None:
        """Encrypt and store a secret, unless its value is unchanged. Raises `InvalidInput` for an invalid name."""
        with suppress(NotFound, InvalidConfig):
            if await self.get(name) == value and (scope is None or scope == await self.get_scope(name)):
                return
        await self._write(name, value, _FORMAT_VERSION, scope)

    async def restore(self, name: str, value: str, version: str) -> None:
        """Encrypt and store a secret with a version of 24 hexadecimal digits. Raises like `put`."""
        await self._write(name, value, _RESTORED_FORMAT_VERSION + bytes.fromhex(version))

    @contextmanager
    def hold_in_memory(self, values: Mapping[str, str]) -> Iterator[None]:
        """Serve values from memory until the block ends. They are redacted like stored ones."""
        for name, value in values.items():
            self._masked.add(NODE_OWNER, name.encode(), value)
        self._held.update(values)
        try:
            yield
        finally:
            for name in values:
                del self._held[name]

    async def get(self, name: str) -> str:
        """Decrypt and return a secret. Raises `NotFound`, or `InvalidConfig` if decryption fails."""
        if name in self._held:
            return self._held[name]
        ciphertext = await self._rows.get(_storage_key(name))
        if ciphertext is None:
            _, given = split_secret_name(name)
            hint = f"Store it first: `iarnet env secrets set {given}`."
            raise NotFound(f"Secret {given!r} not found.", where=given, hint=hint)
        value = self._decrypt(name, ciphertext)
        self._masked.add(await self._find_owner(name), ciphertext[:HEADER_BYTES], value)
        return value

    async def get_version(self, name: str) -> str | None:
        """Return the ciphertext's nonce in hex, which is random and new for each write, or None if there is none."""
        ciphertext = await self._rows.get(_storage_key(name))
        return None if ciphertext is None else ciphertext[1 : 1 + _NONCE_BYTES].hex()

    async def get_scope(self, name: str) -> CredentialScope | None:
        """Return the stored scope. A name that the node reserves is a credential even without one."""
        stored = await self._rows.get_scope(_storage_key(name))
        return stored or (CredentialScope(purpose="node") if is_node_secret(name) else None)

    async def set_scope(self, name: str, scope: CredentialScope | None) -> None:
        """Replace the scope of a secret, if it exists."""
        await self._rows.set_scope(_storage_key(name), scope)

    async def ensure(self, name: str, length: int = 32) -> None:
        """Generate a random secret unless it exists. Concurrent calls in this process generate only one."""
        async with self._lock:
            if await self._rows.get(_storage_key(name)) is None:
                await self.put(name, "".join(secrets.choice(_ALPHABET) for _ in range(length)))

    async def delete(self, prefix: str) -> None:
        """Delete a secret and all secrets below it. Matches whole segments: `shop` spares `shop2/db`."""
        if not prefix.strip("/"):
            raise InvalidInput("Cannot delete all secrets at once.", hint="Specify an application or a secret.")
        for name in await self.names(prefix):
            await self._retire(name)
        await self._rows.delete(_storage_key(prefix))

    async def names(self, prefix: str = "") -> list[str]:
        """List the sorted names at and below `prefix`, or all names if it is empty."""
        keys = await self._rows.list_names(_storage_key(prefix) if prefix else "")
        return sorted(key.removesuffix("/") for key in keys if not key.startswith(f"{RETIRED_SECRET_PREFIX}/"))

    async def resolve(self, env: EnvVar) -> str | None:
        """Return the variable's value with `{secret}` substituted, or the bare secret if it has no value."""
        if env.secret is None:
            return env.value
        secret = await read_workload_secret(self, env.secret)
        return secret if env.value is None else env.value.replace(_PLACEHOLDER, secret)

    def encrypt(self, data: bytes, purpose: str) -> bytes:
        """Return a random nonce and the ciphertext."""
        # No secret's name starts with a slash, so this ciphertext cannot pass for a secret's.
        nonce = os.urandom(_NONCE_BYTES)
        return nonce + self._cipher.encrypt(nonce, data, f"/{purpose}".encode())

    def decrypt(self, ciphertext: bytes, purpose: str) -> bytes:
        """Reverse `encrypt`. Raises `InvalidConfig`."""
        try:
            return self._cipher.decrypt(ciphertext[:_NONCE_BYTES], ciphertext[_NONCE_BYTES:], f"/{purpose}".encode())
        except (InvalidTag, ValueError):
            message = f"The record {purpose} was encrypted with a different key, or is corrupted."
            hint = "Use the same key file in all processes that share the database."
            raise InvalidConfig(message, where="secrets.key_file", hint=hint) from None

    def redact(self, text: str) -> str:
        """Mask the known values of all projects."""
        return self._masked.redact_all(text)

    def get_redactor(self, project: str) -> Redactor:
        """Return the redactor of a project."""
        return self._masked.get_redactor(project)

    async def load_app_redactor(self, app: str, instance: str = "") -> Redactor:
        """Load what another process has stored, or an administrator has bound from another project."""
        with suppress(StoreUnavailable):
            project, rows = await self._usage.list_app_rows(app, instance) if self._usage and app else (None, [])
            if project:
                for row in rows:
                    if not self._masked.contains(project, row.header):
                        await self.load_row(row, project)
                return self.get_redactor(project)
        return self._masked.redact_all

    async def load_row(self, row: SecretRow, project: str = "") -> str:
        """Decrypt a row, and mask its value for its owner and for `project`."""
        ciphertext = await self._rows.get(row.key) or b""
        try:
            value = self._decrypt(row.name, ciphertext)
        except InvalidConfig:
            return ""
        for owner in filter(None, (await self._find_owner(row.name), project)):
            self._masked.add(owner, ciphertext[:HEADER_BYTES], value)
        return value

    async def _write(self, name: str, value: str, header: bytes, scope: CredentialScope | None = None) -> None:
        if not name or name != name.strip("/"):
            raise InvalidInput(f"{name!r} is not a valid secret name.", hint="Use a name such as credentials/github.")
        self._masked.require_room(owner := await self._find_owner(name))
        await self._retire(name)
        nonce = os.urandom(_NONCE_BYTES)
        ciphertext = header + nonce + self._cipher.encrypt(nonce, value.encode(), name.encode())
        await self._rows.put(_storage_key(name), ciphertext, scope)
        self._masked.add(owner, ciphertext[:HEADER_BYTES], value)

    def _decrypt(self, name: str, ciphertext: bytes) -> str:
        if ciphertext.startswith(_RESTORED_FORMAT_VERSION):
            ciphertext = _FORMAT_VERSION + ciphertext[1 + _NONCE_BYTES :]
        nonce, rest = ciphertext[1 : 1 + _NONCE_BYTES], ciphertext[1 + _NONCE_BYTES :]
        try:
            if not ciphertext.startswith(_FORMAT_VERSION):
                raise InvalidTag
            return self._cipher.decrypt(nonce, rest, name.encode()).decode()
        except (InvalidTag, ValueError):
            raise InvalidConfig(
                f"Secret {name!r} was encrypted with a different key, or is corrupted.",
                where="secrets.key_file",
                hint="Restore this node's previous key file, or store the secret again.",
            ) from None

    async def _find_owner(self, name: str) -> str:
        return await self._usage.find_owner(name) if self._usage else NODE_OWNER

    async def _retire(self, name: str) -> None:
        """Keep a copy of a value that workloads may have, so that it is still masked after a restart."""
        if self._usage and not is_node_secret(name) and (ciphertext := await self._rows.get(_storage_key(name))):
            await self._rows.put(f"{RETIRED_SECRET_PREFIX}/{name}/{ciphertext[:HEADER_BYTES].hex()}/", ciphertext)


def _storage_key(name: str) -> str:
    """Return the storage key of a name. The trailing slash keeps a prefix from matching a sibling name."""
    return name.rstrip("/") + "/"


class MemoryCiphertextStore:
    """An in-memory `CiphertextStore`. Its contents are lost when the process exits."""

    def __init__(self) -> None:
        self._ciphertexts: dict[str, bytes] = {}
        self._scopes: dict[str, CredentialScope | None] = {}

    async def put(self, name: str, ciphertext: bytes, scope: CredentialScope | None = None) -> None:
        """Store a ciphertext in memory."""
        self._scopes[name] = scope or await self.get_scope(name)
        self._ciphertexts[name] = ciphertext

    async def get_scope(self, name: str) -> CredentialScope | None:
        """Return the scope of an existing entry, or None."""
        return self._scopes.get(name) if name in self._ciphertexts else None

    async def set_scope(self, name: str, scope: CredentialScope | None) -> None:
        """Replace the scope of an entry."""
        self._scopes[name] = scope

    async def get(self, name: str) -> bytes | None:
        """Return the ciphertext, or None if the name does not exist."""
        return self._ciphertexts.get(name)

    async def delete(self, prefix: str) -> None:
        """Delete all entries whose names start with `prefix`."""
        self._ciphertexts = {
            name: ciphertext for name, ciphertext in self._ciphertexts.items() if not name.startswith(prefix)
        }

    async def list_names(self, prefix: str) -> list[str]:
        """List the names that start with `prefix`, in insertion order."""
        return [name for name in self._ciphertexts if name.startswith(prefix)]


def load_or_create_encryption_key(path: Path) -> bytes:
    """Load the base64-encoded 32-byte key, generating the file with mode 0600 if it does not exist.

    Processes that start concurrently get the same key.

    Raises:
        InvalidConfig: The file is accessible to other users or does not contain a key.
    """
    if not path.exists():
        _generate_key_file(path)
    if stat.S_IMODE(path.stat().st_mode) & 0o077:
        raise InvalidConfig(
            f"{path} is accessible to other users.", where="secrets.key_file", hint=f"chmod 600 {path}"
        )
    try:
        key = base64.b64decode(path.read_bytes().strip(), validate=True)
    except binascii.Error:
        key = b""
    if len(key) != _KEY_BYTES:
        hint = "Restore the key file. If it is lost, so are the secrets: delete the file and store them again."
        raise InvalidConfig(f"{path} does not contain a valid key.", where="secrets.key_file", hint=hint)
    return key


def _generate_key_file(path: Path) -> None:
    """Create the key file atomically: `link` fails if another process created it first."""
    path.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
    handle, name = tempfile.mkstemp(dir=path.parent)
    with os.fdopen(handle, "wb") as file:
        file.write(base64.b64encode(AESGCM.generate_key(bit_length=_KEY_BYTES * 8)) + b"\n")
        file.flush()
        os.fsync(file.fileno())
    try:
        os.link(name, path)
    except FileExistsError:
        return
    finally:
        os.unlink(name)
