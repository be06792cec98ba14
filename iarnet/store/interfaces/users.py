"""The interfaces of the storage of users, credentials and signing keys. Secrets reach them only as hashes."""

from collections.abc import Sequence
from datetime import datetime
from typing import NamedTuple, Protocol

from iarnet.models.user import Credential, CredentialAccess, User


class AccessChanges(Protocol):
    """Counts this process's writes of users, credentials, signing keys, projects and bindings."""

    count: int

    async def wait(self, count: int, timeout_s: float) -> None:
        """Wait until `self.count` differs from `count`, or for the timeout."""


class RefreshHashes(NamedTuple):
    """The hashes of a refresh token's two parts: the one that all tokens of a session share, and its own."""

    family: str
    current: str


class UserRepository(Protocol):
    """Users. A method that takes the name of a missing user raises `NotFound`, unless it says otherwise."""

    async def create(self, name: str, password_hash: str | None, groups: Sequence[str] = ()) -> User:
        """Create a local user, or raise `AlreadyExists`."""
        ...

    async def save_external(self, issuer: str, subject: str, names: Sequence[str], groups: Sequence[str]) -> User:
        """Replace the groups of a provider's user, or create it with the first free name and without bindings.

        Raises:
            AlreadyExists: All names are taken.
        """
        ...

    async def get(self, name: str) -> User:
        """Return a user."""
        ...

    async def list_users(self) -> list[User]:
        """Return all users, sorted by name."""
        ...

    async def has_passwords(self) -> bool:
        """Return whether any user has a password."""
        ...

    async def find_password_hash(self, name: str) -> str | None:
        """Return the hash of a user's password, or None if there is no such user or password."""
        ...

    async def update(self, name: str, *, disabled: bool | None = None, groups: Sequence[str] | None = None) -> User:
        """Change what is not None. Disabling a user ends its sessions.

        Raises:
            Conflict: The user is the last administrator, or the groups are the identity provider's.
        """
        ...

    async def set_password(
        self, name: str, password_hash: str, *, replaces: str | None = None, keep_session: str = ""
    ) -> None:
        """Set a local user's password, and end all of its sessions but `keep_session`.

        Raises:
            Conflict: The user is not local, or its hash is no longer `replaces`.
        """

    async def delete(self, name: str) -> None:
        """Delete a user with its credentials and bindings. Raises `Conflict` for the last administrator."""


class CredentialRepository(Protocol):
    """Sessions and API tokens, and the list of signing keys. An expired credential counts as missing."""

    async def add_session(self, session: Credential, hashes: RefreshHashes, *, password_hash: str | None) -> bool:
        """Store a session and return True, unless the user is gone or disabled, or now has another password hash."""
        ...

    async def add_api_token(self, token: Credential, secret_hash: str, *, created_with: str | None) -> None:
        """Store an API token. `created_with` is the ID of the caller's session, if it has one.

        Raises:
            NotFound: The user does not exist, or for a token without one, its project.
            Unauthorized: The caller's session has ended.
            Conflict: The user has too many tokens.
        """

    async def rotate(
        self, session_id: str, presented: RefreshHashes, replacement: str | None
    ) -> tuple[Credential, bool] | None:
        """Replace a session's current hash, or delete the session if that hash is outdated or `replacement` is None.

        Returns:
            The session and whether it continues, or None if no session has this ID and family.
        """
        ...

    async def load_access(self, credential_id: str, key_id: str | None) -> CredentialAccess | None:
        """Return a credential with its user's permissions and a signing key, or None if the user is disabled."""
        ...

    async def list_api_tokens(self, user: str | None) -> list[Credential]:
        """Return the API tokens of one user, with "" those without a user, or with None all, oldest first."""
        ...

    async def delete_api_token(self, token_id: str, user: str | None) -> bool:
        """Delete an API token if it belongs to `user`, or with None to anyone. Return whether there was one."""
        ...

    async def delete_all(self, user: str) -> None:
        """Delete a user's sessions and API tokens, or raise `NotFound`."""

    async def find_signing_key(self) -> str | None:
        """Return the ID of the key that is not retired, if there is one."""
        ...

    async def has_signing_key(self, key_id: str) -> bool:
        """Return whether a key exists, retired or not."""
        ...

    async def add_signing_key(self, key_id: str, *, delete_before: datetime | None) -> list[str]:
        """Add a key and retire the others. Delete those retired before `delete_before`, or with None all of them.

        Returns:
            The IDs of the deleted keys.
        """
        ...
