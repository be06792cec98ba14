"""The settings that connect Temporal's tools to this node."""

from fastapi import APIRouter
from pydantic import Field

from api.deps import ContextDep
from api.errors import error_responses
from api.permissions import require
from iarnet.models.base import Value

router = APIRouter(prefix="/api/v1/codec", tags=["runs"], responses=error_responses())


class CodecSettings(Value):
    """Settings for Temporal's tools."""

    address: str = Field(examples=["127.0.0.1:7233"])
    namespace: str = Field(examples=["iarnet"])
    ui: str = Field(examples=["http://127.0.0.1:8233"])


@router.get(
    "",
    operation_id="getCodecSettings",
    summary="Get the settings for Temporal's tools",
    dependencies=[require("payload.decode", "run")],
)
async def get_codec_settings(context: ContextDep) -> CodecSettings:
    """Return Temporal's address as the node sees it."""
    return CodecSettings(
        address=context.temporal.service_client.config.target_host,
        namespace=context.namespace,
        ui=context.temporal_ui,
    )
