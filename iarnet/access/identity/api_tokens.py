"""Creates the scoped, expiring tokens with which programs act for a user, or call models for a project."""

from datetime import timedelta

from iarnet.access.identity.opaque_tokens import ApiToken, generate_id, generate_secret, hash_secret
from iarnet.access.identity.verifier import SESSION_ONLY_ACTIONS, UserPrincipal
from iarnet.errors import InvalidInput
from iarnet.models.access import Action, Principal
from iarnet.models.project import project_not_found_error
from iarnet.models.user import Credential, TokenScope
from iarnet.store.base import Clock, Store


async def create_api_token(
    store: Store,
    clock: Clock,
    caller: Principal,
    *,
    owner: str,
    scope: TokenScope,
    description: str,
    lifetime_s: float,
) -> tuple[Credential, str]:
    """Store a token for `owner`, and return its record and its value. The caller must be allowed to act for it.

    With an empty `owner`, the token belongs to its project, and the scope must name models.

    Raises:
        NotFound: The owner does not exist, or a project is missing or foreign.
        InvalidInput: The scope names an action that the token would not have.
    """
    assert owner or scope.models
    user = await store.users.get(owner) if owner else None
    for project in scope.projects or ():
        if not caller.can_see(project):
            raise project_not_found_error(project)
        await store.projects.get(project)
    if user:
        _check_actions(scope, await store.role_bindings.load_principal(user.name, user.groups))
    token, now = ApiToken(generate_id(), generate_secret()), clock()
    record = Credential(
        id=token.id,
        user=owner,
        kind="api-token",
        description=description,
        scope=scope,
        created_at=now,
        expires_at=now + timedelta(seconds=lifetime_s),
    )
    session_id = caller.credential.id if isinstance(caller, UserPrincipal) else None
    await store.credentials.add_api_token(record, hash_secret(token.secret), created_with=session_id)
    return record, token.format()


def _check_actions(scope: TokenScope, owner: Principal) -> None:
    granted = scope.narrow(owner)
    named: tuple[Action, ...] = ("model.call",) if scope.models else scope.actions
    for action in named:
        if action in SESSION_ONLY_ACTIONS:
            hint = "Leave it out, and sign in to do that."
            raise InvalidInput(f"An API token cannot have the permission {action}.", where="scope", hint=hint)
        if granted.list_projects(action) == frozenset():
            step = "Give the owner the role deployer in the project" if scope.models else "Leave it out"
            hint = f"{step}. A token never has more permissions than its owner."
            raise InvalidInput(f"{owner.name} lacks the permission {action} in this scope.", where="scope", hint=hint)
