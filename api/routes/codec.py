"""A Temporal codec server, with which the Temporal CLI and web UI encrypt inputs and decrypt histories.

Protocol: https://docs.temporal.io/production-deployment/data-encryption
"""

import base64
from typing import Annotated

from fastapi import APIRouter
from pydantic import BaseModel, ConfigDict, Field
from temporalio.api.common.v1 import Payload
from temporalio.converter import PayloadCodec

from api.context import ApiContext
from api.deps import ContextDep
from api.errors import error_responses
from api.middleware.temporal_ui import CODEC_PATH, get_ui_codec_path
from api.permissions import require
from iarnet.models.base import Value
from iarnet.models.bound_input import ID_KEY, ISSUED_AT_KEY, OPERATOR_PURPOSE, PURPOSE_KEY, REJECTED_ENCODING

router = APIRouter(prefix=CODEC_PATH, tags=["runs"], responses=error_responses())
# Temporal's messages have up to 4 MiB, which base64 enlarges by a third.
BODY_LIMITS = {f"{CODEC_PATH}/{operation}": 6 * 1024 * 1024 for operation in ("encode", "decode")}

_Base64 = Annotated[str, Field(pattern=r"^(?:[A-Za-z0-9+/]{4})*(?:[A-Za-z0-9+/]{2}==|[A-Za-z0-9+/]{3}=)?$")]


class CodecPayload(BaseModel):
    """A Temporal payload in the JSON form of Protocol Buffers. `data` and the metadata values are in base64."""

    metadata: dict[str, _Base64] | None = None
    data: _Base64 | None = None


class CodecPayloads(BaseModel):
    """The request and response of a codec server."""

    model_config = ConfigDict(
        json_schema_extra={
            "examples": [{"payloads": [{"metadata": {"encoding": "anNvbi9wbGFpbg=="}, "data": "e30="}]}]
        }
    )

    payloads: list[CodecPayload] = []


class CodecSettings(Value):
    """Settings for Temporal's tools. `ui_codec_path` contains a key that decrypts, and is empty without a UI."""

    address: str = Field(examples=["127.0.0.1:7233"])
    namespace: str = Field(examples=["iarnet"])
    codec_path: str = Field(examples=[CODEC_PATH])
    ui: str = Field(examples=["http://127.0.0.1:8233"])
    ui_codec_path: str = Field(examples=[f"{CODEC_PATH}/ui/KEY"])


@router.get(
    "",
    operation_id="getCodecSettings",
    summary="Get the settings for Temporal's tools",
    dependencies=[require("payload.decode", "run")],
)
async def get_codec_settings(context: ContextDep) -> CodecSettings:
    """Return Temporal's address as the node sees it, and the paths of the codec server for the CLI and the web UI."""
    return CodecSettings(
        address=context.temporal.service_client.config.target_host,
        namespace=context.namespace,
        codec_path=CODEC_PATH,
        ui=context.temporal_ui,
        ui_codec_path=get_ui_codec_path(context.token) if context.temporal_ui else "",
    )


@router.post(
    "/encode",
    operation_id="encodePayloads",
    summary="Encrypt payloads",
    dependencies=[require("payload.encode", "run")],
)
async def encode_payloads(body: CodecPayloads, context: ContextDep) -> CodecPayloads:
    """Encrypt payloads. Each is valid as the input of one start, signal or update within five minutes."""
    payloads = [_to_proto(each) for each in body.payloads]
    for payload in payloads:
        payload.metadata[PURPOSE_KEY] = OPERATOR_PURPOSE.encode()
    return CodecPayloads(payloads=[_from_proto(each) for each in await _get_codec(context).encode(payloads)])


@router.post(
    "/decode",
    operation_id="decodePayloads",
    summary="Decrypt payloads",
    dependencies=[require("payload.decode", "run")],
)
async def decode_payloads(body: CodecPayloads, context: ContextDep) -> CodecPayloads:
    """Decrypt payloads. Those that this installation did not encrypt are returned as they are."""
    payloads = [_to_proto(each) for each in body.payloads]
    decoded = await _get_codec(context).decode(payloads)
    readable = [
        old if new.metadata.get("encoding") == REJECTED_ENCODING else new
        for old, new in zip(payloads, decoded, strict=True)
    ]
    return CodecPayloads(payloads=[_from_proto(each) for each in readable])


def _get_codec(context: ApiContext) -> PayloadCodec:
    codec = context.temporal.data_converter.payload_codec
    assert codec, "a node's client always has a codec"
    return codec


def _to_proto(payload: CodecPayload) -> Payload:
    metadata = {key: base64.b64decode(value) for key, value in (payload.metadata or {}).items()}
    return Payload(metadata=metadata, data=base64.b64decode(payload.data or ""))


def _from_proto(payload: Payload) -> CodecPayload:
    # Temporal's tools print a payload as plain JSON only if its encoding is its only metadata.
    keys = sorted(payload.metadata.keys() - {PURPOSE_KEY, ID_KEY, ISSUED_AT_KEY})
    return CodecPayload(
        metadata={key: base64.b64encode(payload.metadata[key]).decode() for key in keys},
        data=base64.b64encode(payload.data).decode(),
    )
