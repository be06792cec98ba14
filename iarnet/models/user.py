"""Users, their sessions and API tokens, and the keys that sign access tokens."""

from datetime import datetime
from typing import Annotated, Literal, NamedTuple, Self

from pydantic import Field, StringConstraints, model_validator

from iarnet.errors import NotFound
from iarnet.models.access import (
    ANONYMOUS,
    LOCAL_ADMINISTRATOR,
    MEMBER_ACTIONS,
    SYSTEM_ACTOR,
    TEMPORAL_ACTOR,
    UNKNOWN_ACTOR,
    Action,
    Principal,
    Role,
    list_role_actions,
)
from iarnet.models.base import Timestamp, Value
from iarnet.models.devices import ModelName
from iarnet.models.project import ProjectName

OIDC_NAME_PREFIX = "oidc:"
"""Starts the name of every single sign-on user. A local user's name has no colon, so the two never collide."""

LOCAL_NAME_PATTERN = r"[a-z0-9][a-z0-9._@-]{0,63}"
RESERVED_USER_NAMES = frozenset(
    {LOCAL_ADMINISTRATOR.name, ANONYMOUS.name, SYSTEM_ACTOR, TEMPORAL_ACTOR, UNKNOWN_ACTOR, "docs-reader"}
)
MAX_GROUPS = 1000
MIN_PASSWORD_LENGTH = 12

LocalUserName = Annotated[str, StringConstraints(pattern=f"^{LOCAL_NAME_PATTERN}$"), Field(examples=["ada"])]
UserName = Annotated[
    str, StringConstraints(pattern=f"^({OIDC_NAME_PREFIX})?{LOCAL_NAME_PATTERN}$"), Field(examples=["ada"])
]
Password = Annotated[str, StringConstraints(min_length=MIN_PASSWORD_LENGTH, max_length=1024)]
CredentialKind = Literal["password", "oidc", "api-token"]
"""An API token, or a session that was started with a password or through the identity provider."""


class User(Value):
    """A person or a service account.

    Attributes:
        issuer: The identity provider of a single sign-on user; null for a local user.
        subject: The user's ID at that provider.
        groups: The provider's groups as of the last sign-in, or those that an administrator gave a local user.
    """

    name: UserName
    issuer: str | None = None
    subject: str | None = None
    groups: tuple[str, ...] = Field((), examples=[["robotics"]])
    has_password: bool = False
    disabled: bool = False
    created_at: Timestamp
    signed_in_at: Timestamp | None = None


class TokenScope(Value):
    """The most that an API token may do. Its owner's current permissions limit it too.

    Attributes:
        projects: Null for all projects, and for the node.
        role: Allows this role's actions. Without `role` and `actions`, all actions are allowed.
        actions: Allows these actions.
        models: Allows calls of these models below `/v1/`, in exactly one project, and nothing else.
    """

    projects: tuple[ProjectName, ...] | None = Field(min_length=1, max_length=100)
    role: Role | None = None
    actions: tuple[Action, ...] = Field((), max_length=200)
    models: tuple[ModelName, ...] = Field((), max_length=100)

    @model_validator(mode="after")
    def _check_models(self) -> Self:
        if self.models and (self.role or self.actions):
            raise ValueError("a token that is limited to models cannot have a role or actions")
        if self.models and len(self.projects or ()) != 1:
            raise ValueError("a token that is limited to models needs exactly one project")
        return self

    def narrow(self, owner: Principal) -> Principal:
        """Return the owner's permissions that are within the scope."""
        actions: frozenset[Action] = frozenset(["model.call"] if self.models else self.actions)
        if self.role:
            actions |= MEMBER_ACTIONS | list_role_actions(self.role, in_all_projects=self.projects is None)
        return owner.restrict(actions or None, None if self.projects is None else frozenset(self.projects))


class Credential(Value):
    """A session or an API token, without its secret. Only an API token has a `scope`.

    `user` is empty for a token that belongs to its project. Such a token is always limited to models.
    """

    id: str = Field(examples=["0123456789abcdef"])
    user: str = Field(examples=["ada"])
    kind: CredentialKind
    description: str = Field("", examples=["nightly deployment"])
    scope: TokenScope | None = None
    created_at: Timestamp
    expires_at: Timestamp


class SigningKey(NamedTuple):
    """A key that signs access tokens until it is retired. Its value is in the secret store."""

    id: str
    retired_at: datetime | None


class CredentialAccess(NamedTuple):
    """A stored credential of an enabled user, with the data that verifies it.

    Attributes:
        principal: All of the user's permissions, whatever the credential's scope. Without a user, those of the scope.
        key: The signing key that was asked for, if it exists.
    """

    credential: Credential
    secret_hash: str
    groups: tuple[str, ...]
    principal: Principal
    key: SigningKey | None


def user_not_found_error(name: str) -> NotFound:
    """Return the error for a user that does not exist."""
    return NotFound(f"User {name!r} not found.", where=name, hint="List users with `iarnet admin users ls`.")
