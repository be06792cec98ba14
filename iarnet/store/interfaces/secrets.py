"""The store's interface for secrets."""

from typing import Protocol

from iarnet.models.credential import CredentialScope


class SecretRepository(Protocol):
    """Storage of encrypted secret values. Only `iarnet.secrets` can decrypt them."""

    async def put(self, name: str, ciphertext: bytes, scope: CredentialScope | None = None) -> None:
        """Store an encrypted value, replacing the one with the same name. Without `scope`, it keeps its scope."""
        ...

    async def get(self, name: str) -> bytes | None:
        """Return an encrypted value, or None."""

    async def get_scope(self, name: str) -> CredentialScope | None:
        """Return the scope of a credential, or None for any other name."""
        ...

    async def set_scope(self, name: str, scope: CredentialScope | None) -> None:
        """Replace the scope of a secret, if it exists."""
        ...

    async def delete(self, prefix: str) -> None:
        """Delete all secrets whose names start with the case-sensitive `prefix`."""
        ...

    async def list_names(self, prefix: str = "") -> list[str]:
        """Return the sorted names that start with `prefix`."""
        ...
