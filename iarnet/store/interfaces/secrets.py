"""The store's interface for secrets."""

from typing import Protocol


class SecretRepository(Protocol):
    """Storage of encrypted secret values. Only `iarnet.secrets` can decrypt them."""

    async def put(self, name: str, ciphertext: bytes) -> None:
        """Store an encrypted value, replacing the one with the same name."""
        ...

    async def get(self, name: str) -> bytes | None:
        """Return an encrypted value, or None."""

    async def delete(self, prefix: str) -> None:
        """Delete all secrets whose names start with the case-sensitive `prefix`."""
        ...

    async def list_names(self, prefix: str = "") -> list[str]:
        """Return the sorted names that start with `prefix`."""
        ...
