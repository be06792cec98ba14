"""Password hashing with Argon2id (RFC 9106)."""

import asyncio
from concurrent.futures import ThreadPoolExecutor
from functools import cache
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from pwdlib import PasswordHash

# Each hash takes 64 MiB and a core.
_MAX_CONCURRENT_HASHES = 2


class PasswordHasher:
    """Hashes passwords in threads of its own, so that a flood of sign-ins delays only other sign-ins."""

    def __init__(self) -> None:
        self._threads = ThreadPoolExecutor(_MAX_CONCURRENT_HASHES, thread_name_prefix="argon2")

    async def hash(self, password: str) -> str:
        """Return a salted hash in the PHC string format."""
        return await asyncio.get_running_loop().run_in_executor(self._threads, _hash, password)

    async def verify(self, password: str, password_hash: str | None) -> bool:
        """Return whether a password matches. Without a hash, do the same work, so that timing reveals no user."""
        return await asyncio.get_running_loop().run_in_executor(self._threads, _verify, password, password_hash)


def _hash(password: str) -> str:
    return _load_algorithm().hash(_encode(password))


def _verify(password: str, password_hash: str | None) -> bool:
    if password_hash is None:
        _hash(password)
        return False
    return _load_algorithm().verify(_encode(password), password_hash)


def _encode(password: str) -> bytes:
    """Encode any string; JSON can carry lone surrogates."""
    return password.encode("utf-8", "surrogatepass")


@cache
def _load_algorithm() -> "PasswordHash":
    from pwdlib import PasswordHash

    return PasswordHash.recommended()
