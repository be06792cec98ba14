"""The files in which a node keeps its key and its membership.

The membership is one file that is replaced atomically, so a crash leaves either the old state or the new one.
"""

import base64
import os
from pathlib import Path
from typing import Annotated, Any

from pydantic import BeforeValidator, Field, PlainSerializer

from iarnet.errors import InvalidConfig, StoreUnavailable
from iarnet.models.base import Timestamp, Value
from iarnet.network.membership.access_policy import PolicyChanges
from iarnet.network.membership.certificates import PrivateKey, decode_private_key, encode_private_key, generate_key

Base64 = Annotated[
    bytes,
    BeforeValidator(lambda value: base64.b64decode(value, validate=True) if isinstance(value, str) else value),
    PlainSerializer(lambda value: base64.b64encode(value).decode(), when_used="json"),
]
"""Bytes that are written as base64 in JSON."""


class TokenRecord(Value):
    """A join token at its issuer. `redeemed_by` maps node IDs to names."""

    secret_hash: Base64
    admin: bool
    uses: int
    expires_at: Timestamp
    redeemed_by: dict[str, str] = {}


class Enrollment(Value):
    """A member's records of its network. Certificates are DER.

    Attributes:
        authority_key: The CA's key as PEM; empty unless this is an admin node.
        seed_addresses: Peer addresses that an admin node named at the last registration or renewal.
        admin_addresses: Join addresses by node ID. A node whose certificate expired has no other way to find one.
        tokens: The join tokens that this node issued, by ID.
        registered_names: Names by node ID, of the nodes that registered here.
        recovery_public_key: The key that must sign a rotation of the CA. After joining, only an operator changes it.
        rotation: The signed document of the latest rotation, or empty.
        retired_keys: On an admin node, the keys of earlier CAs, which decrypt the records of lost controllers.
        excluded: The nodes that this node knew and that the rotation did not keep. They count as revoked.
        rotation_sources: The first join addresses seen under this CA. Its key can neither revoke nor displace them.
    """

    authority: Base64
    certificate: Base64
    authority_key: Base64 = Field(default=b"", repr=False)
    revocations: Base64 = b""
    seed_addresses: tuple[str, ...] = ()
    admin_addresses: dict[str, str] = {}
    tokens: dict[str, TokenRecord] = {}
    registered_names: dict[str, str] = {}
    recovery_public_key: str = ""
    rotation: Base64 = b""
    retired_keys: tuple[Base64, ...] = Field(default=(), repr=False)
    excluded: tuple[str, ...] = ()
    rotation_sources: tuple[str, ...] = ()


class MembershipState(Value):
    """Everything but the node's key. `spent_tokens` are hashes of tokens that must not cause another join."""

    enrollment: Enrollment | None = None
    spent_tokens: tuple[str, ...] = ()
    policy_changes: PolicyChanges = PolicyChanges()


class MembershipFiles:
    """The directory `network` in the data directory. The node's key is created on first use.

    Raises:
        InvalidConfig: A file is unreadable or damaged. Nothing is overwritten.
    """

    def __init__(self, directory: Path) -> None:
        self.directory = directory
        self.key_file = directory / "node.key"
        self.state_file = directory / "membership.json"
        self.state = self._read_state()
        self.key = self._read_or_create_key()

    @property
    def enrollment(self) -> Enrollment:
        """The enrollment of a node that is a member."""
        assert self.state.enrollment is not None
        return self.state.enrollment

    def update(self, **changes: Any) -> None:
        """Store changed fields of the state. Raises `StoreUnavailable`, and then nothing has changed."""
        state = self.state.model_copy(update=changes)
        if state != self.state:
            _write_private_file(self.state_file, state.model_dump_json(indent=1).encode())
            self.state = state

    def update_enrollment(self, **changes: Any) -> None:
        """Store changed fields of the enrollment. Raises like `update`."""
        self.update(enrollment=self.enrollment.model_copy(update=changes))

    def create_damage_error(self, path: Path, problem: str) -> InvalidConfig:
        """Return the error for a file that cannot be used."""
        return InvalidConfig(
            f"The node's network identity cannot be used: {problem}",
            where=str(path),
            hint=f"Delete {self.directory.with_name('identity_version')} to load the store's copy. Or delete "
            f"{self.directory}, which gives the node a new ID, and join again.",
        )

    def _read_state(self) -> MembershipState:
        try:
            return MembershipState.model_validate_json(self.state_file.read_bytes())
        except FileNotFoundError:
            return MembershipState()
        except OSError as error:
            raise self.create_damage_error(self.state_file, f"{error.strerror}.") from error
        except ValueError:
            # The validation error quotes the file, which may contain the CA's key.
            raise self.create_damage_error(self.state_file, "the membership file is damaged.") from None

    def _read_or_create_key(self) -> PrivateKey:
        if not self.key_file.exists() and self.state.enrollment is None:
            _write_private_file(self.key_file, encode_private_key(generate_key()))
        try:
            return decode_private_key(self.key_file.read_bytes())
        except (OSError, ValueError) as error:
            raise self.create_damage_error(self.key_file, "the node's key is missing or damaged.") from error


def _write_private_file(path: Path, data: bytes) -> None:
    draft = path.with_name(f"{path.name}.new")
    try:
        path.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
        draft.unlink(missing_ok=True)
        with os.fdopen(os.open(draft, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600), "wb") as file:
            file.write(data)
            file.flush()
            os.fsync(file.fileno())
        draft.replace(path)
        directory = os.open(path.parent, os.O_RDONLY)
        try:
            os.fsync(directory)
        finally:
            os.close(directory)
    except OSError as error:
        raise StoreUnavailable(
            f"Cannot write the node's network state: {error.strerror}.",
            where=str(path),
            hint="Check the free space and the permissions of the data directory.",
        ) from error
