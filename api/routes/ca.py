"""Route that exports the internal CA's certificate."""

from pydantic import Field

from api.deps import ContextDep
from api.errors import error_responses
from api.permissions import require
from api.router import Router
from iarnet.errors import PrerequisiteMissing
from iarnet.models.base import Value

router = Router(prefix="/api/v1", tags=["communication"])


class CaCertificateView(Value):
    """The internal CA's certificate as PEM, for browser and system trust stores. The key is never exported."""

    certificate: str = Field(examples=["-----BEGIN CERTIFICATE-----\n…"])


@router.get(
    "/authority",
    operation_id="getAuthority",
    summary="Get the internal CA certificate",
    responses=error_responses(PrerequisiteMissing),
    dependencies=[require("node.read", "node")],
)
async def get_ca_certificate(context: ContextDep) -> CaCertificateView:
    """Return the internal CA's certificate. The CA is created on first use."""
    if context.authority is None:
        raise PrerequisiteMissing(
            "This node has no internal CA.", where="authority", hint="Start the node with `iarnet up`."
        )
    return CaCertificateView(certificate=await context.authority())
