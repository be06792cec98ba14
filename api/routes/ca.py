"""Who signs our own certificates."""

from fastapi import APIRouter
from pydantic import Field

from api.deps import Given
from api.errors import refusals
from iarnet.errors import PrerequisiteMissing
from iarnet.models.base import Value

router = APIRouter(prefix="/api/v1", tags=["communication"])


class AuthorityView(Value):
    """`certificate` is PEM, for browsers and systems to trust. Its key never leaves the node."""

    certificate: str = Field(examples=["-----BEGIN CERTIFICATE-----\n…"])


@router.get(
    "/authority",
    operation_id="getAuthority",
    summary="The authority that signs the node's own certificates",
    responses=refusals(PrerequisiteMissing),
)
async def get_authority(given: Given) -> AuthorityView:
    """Made at the first use."""
    if given.authority is None:
        raise PrerequisiteMissing(
            "nothing signs certificates on this node", where="authority", hint="start it with `iarnet up`"
        )
    return AuthorityView(certificate=await given.authority())
