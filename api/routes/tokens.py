"""Routes that manage API tokens, and the key that signs access tokens."""

from typing import Annotated

from fastapi import Depends, Path, Query
from pydantic import Field

from api.access import authorize
from api.deps import ContextDep
from api.errors import error_responses
from api.permissions import PrincipalDep, require
from api.router import Router
from api.routes.auth import forbid_caching
from iarnet.access.identity.api_tokens import create_api_token
from iarnet.access.identity.opaque_tokens import ID_PATTERN
from iarnet.access.identity.verifier import UserPrincipal
from iarnet.errors import Conflict, NotFound
from iarnet.models.access import LOCAL_ADMINISTRATOR, Resource
from iarnet.models.base import STRICT_NUMBER, PlainText, StrictBoolean, Value
from iarnet.models.user import Credential, TokenScope, UserName

router = Router(prefix="/api/v1", tags=["users"])

_DAY_S = 86400


class ApiTokenBody(Value):
    """An API token. `user` is its owner; naming anyone but the caller needs `user.manage`.

    Without `user`, a token for models that is created with the node's own token belongs to its project.
    """

    description: PlainText = Field(min_length=1, max_length=200, examples=["nightly deployment"])
    scope: TokenScope = Field(examples=[{"projects": ["default"], "role": "deployer"}])
    lifetime_s: Annotated[int, Field(ge=60, le=366 * _DAY_S), STRICT_NUMBER] = 30 * _DAY_S
    user: UserName | None = None


class CreatedApiToken(Credential):
    """An API token with its value, which is not stored and cannot be shown again."""

    token: str = Field(repr=False, examples=["iarnet_api_0123456789abcdef_c2VjcmV0"])


class ApiTokenList(Value):
    """API tokens that have not expired."""

    tokens: list[Credential]


class KeyRotationBody(Value):
    """With `revoke`, the access tokens of earlier keys stop working at once. Sessions continue with new ones."""

    revoke: StrictBoolean = Field(False, examples=[False])


class RotatedKey(Value):
    """The key that signs access tokens from now on."""

    id: str = Field(examples=["0123456789abcdef"])


@router.get(
    "/tokens",
    operation_id="listApiTokens",
    summary="List API tokens",
    responses=error_responses(),
    dependencies=[require("account.read", "token")],
)
async def list_tokens(
    principal: PrincipalDep,
    context: ContextDep,
    all_users: Annotated[bool, Query(description="Include the tokens of other users; needs `user.read`.")] = False,
) -> ApiTokenList:
    """Return the caller's API tokens, without their values. An API token sees only itself."""
    if all_users:
        authorize(principal, "user.read", Resource(kind="token"))
    elif isinstance(principal, UserPrincipal) and principal.credential.kind == "api-token":
        return ApiTokenList(tokens=[principal.credential])
    owner = "" if principal is LOCAL_ADMINISTRATOR else principal.name
    return ApiTokenList(tokens=await context.store.credentials.list_api_tokens(None if all_users else owner))


@router.post(
    "/tokens",
    operation_id="createApiToken",
    summary="Create an API token",
    status_code=201,
    responses=error_responses(NotFound, Conflict),
    dependencies=[require("account.manage", "token"), Depends(forbid_caching)],
)
async def create_token(body: ApiTokenBody, principal: PrincipalDep, context: ContextDep) -> CreatedApiToken:
    """Create a token that has its owner's current permissions within its scope. An API token cannot create one."""
    owner = body.user or principal.name
    if owner != principal.name:
        authorize(principal, "user.manage", Resource(kind="user", name=owner))
    elif principal is LOCAL_ADMINISTRATOR and body.scope.models:
        owner = ""
    elif not isinstance(principal, UserPrincipal):
        hint = "Create a service account with `iarnet admin users create NAME --no-password`, and pass `--user NAME`."
        raise Conflict(f"An API token belongs to a user, and {owner} is not one.", where="user", hint=hint)
    record, token = await create_api_token(
        context.store,
        context.clock,
        principal,
        owner=owner,
        scope=body.scope,
        description=body.description,
        lifetime_s=body.lifetime_s,
    )
    return CreatedApiToken(**dict(record), token=token)


@router.delete(
    "/tokens/{token_id}",
    operation_id="revokeApiToken",
    summary="Revoke an API token",
    status_code=204,
    responses=error_responses(NotFound),
    dependencies=[require("account.manage", "token")],
)
async def revoke_token(
    token_id: Annotated[str, Path(pattern=f"^{ID_PATTERN}$", examples=["0123456789abcdef"])],
    principal: PrincipalDep,
    context: ContextDep,
) -> None:
    """Delete one of the caller's tokens, or with `user.manage` anyone's, and end its streams."""
    owner = None if principal.is_allowed("user.manage") else principal.name
    if not await context.store.credentials.delete_api_token(token_id, owner):
        raise NotFound(
            f"Token {token_id!r} not found.", where=token_id, hint="List tokens with `iarnet admin tokens ls`."
        )


@router.post(
    "/signing-keys/rotate",
    operation_id="rotateSigningKey",
    summary="Rotate the signing key",
    responses=error_responses(),
    dependencies=[require("signing_key.rotate", "node")],
)
async def rotate_signing_key(body: KeyRotationBody, context: ContextDep) -> RotatedKey:
    """Sign access tokens with a new key. Earlier keys verify until their tokens have expired, unless revoked."""
    return RotatedKey(id=await context.identity.keys.rotate(revoke=body.revoke))
