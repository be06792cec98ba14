"""Routes with which administrators manage users."""

from pydantic import Field

from api.deps import ContextDep
from api.errors import error_responses
from api.permissions import require
from api.router import Router
from iarnet.errors import AlreadyExists, Conflict, NotFound
from iarnet.models.access import SubjectName
from iarnet.models.base import StrictBoolean, Value
from iarnet.models.user import MAX_GROUPS, RESERVED_USER_NAMES, LocalUserName, Password, User, UserName

router = Router(prefix="/api/v1/users", tags=["users"])


class UserBody(Value):
    """A local user. Without a password, it is a service account, which can use only API tokens."""

    name: LocalUserName
    password: Password | None = Field(None, repr=False, examples=["correct-horse-battery"])
    groups: tuple[SubjectName, ...] = Field((), max_length=MAX_GROUPS, examples=[["robotics"]])


class UserPatch(Value):
    """The fields to change. `groups` replaces the groups of a local user."""

    disabled: StrictBoolean | None = None
    groups: tuple[SubjectName, ...] | None = Field(None, max_length=MAX_GROUPS, examples=[["robotics"]])


class PasswordBody(Value):
    """A password of at least 12 characters."""

    password: Password = Field(repr=False, examples=["correct-horse-battery"])


class UserList(Value):
    """Local and single sign-on users."""

    users: list[User]


@router.get(
    "",
    operation_id="listUsers",
    summary="List users",
    responses=error_responses(),
    dependencies=[require("user.read", "user")],
)
async def list_users(context: ContextDep) -> UserList:
    """Return all users. A single sign-on user is listed after the first sign-in."""
    return UserList(users=await context.store.users.list_users())


@router.post(
    "",
    operation_id="createUser",
    summary="Create a local user",
    status_code=201,
    responses=error_responses(AlreadyExists),
    dependencies=[require("user.manage", "user")],
)
async def create_user(body: UserBody, context: ContextDep) -> User:
    """Create a user. It may do nothing until a role is bound to it or to one of its groups."""
    if body.name in RESERVED_USER_NAMES:
        raise AlreadyExists(f"The name {body.name!r} is reserved.", where=body.name, hint="Choose another name.")
    password_hash = await context.identity.passwords.hash(body.password) if body.password else None
    return await context.store.users.create(body.name, password_hash, body.groups)


@router.get(
    "/{username}",
    operation_id="getUser",
    summary="Get a user",
    responses=error_responses(NotFound),
    dependencies=[require("user.read", "user")],
)
async def get_user(username: UserName, context: ContextDep) -> User:
    """Return a user."""
    return await context.store.users.get(username)


@router.patch(
    "/{username}",
    operation_id="updateUser",
    summary="Disable or enable a user, or set its groups",
    responses=error_responses(NotFound, Conflict),
    dependencies=[require("user.manage", "user")],
)
async def update_user(username: UserName, body: UserPatch, context: ContextDep) -> User:
    """Change a user. Disabling ends its sessions and streams, and suspends its API tokens."""
    return await context.store.users.update(username, disabled=body.disabled, groups=body.groups)


@router.put(
    "/{username}/password",
    operation_id="resetPassword",
    summary="Reset a user's password",
    status_code=204,
    responses=error_responses(NotFound, Conflict),
    dependencies=[require("user.manage", "user")],
)
async def reset_password(username: UserName, body: PasswordBody, context: ContextDep) -> None:
    """Set a local user's password, and end its sessions. Its API tokens stay valid."""
    await context.store.users.set_password(username, await context.identity.passwords.hash(body.password))


@router.post(
    "/{username}/revoke",
    operation_id="revokeUserCredentials",
    summary="Revoke a user's sessions and API tokens",
    status_code=204,
    responses=error_responses(NotFound),
    dependencies=[require("user.manage", "user")],
)
async def revoke_credentials(username: UserName, context: ContextDep) -> None:
    """End all of a user's sessions and streams, and delete its API tokens. It can sign in again."""
    await context.store.credentials.delete_all(username)


@router.delete(
    "/{username}",
    operation_id="deleteUser",
    summary="Remove a user",
    status_code=204,
    responses=error_responses(NotFound, Conflict),
    dependencies=[require("user.manage", "user")],
)
async def delete_user(username: UserName, context: ContextDep) -> None:
    """Remove a user with its sessions, API tokens and role bindings. Its applications and tasks keep running.

    A single sign-on user can sign in again as a new user, with the roles of its groups. Disable it to prevent that.
    """
    await context.store.users.delete(username)
