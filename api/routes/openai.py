"""The OpenAI-compatible endpoint. OpenAI's API reference describes it, so the node's OpenAPI document does not."""

import re
from typing import Any

from fastapi import Request, Response

from api.deps import InferenceDep
from api.model_response import ModelResponse, describe_model
from api.permissions import PrincipalDep, ProjectDep, require
from api.router import Router
from iarnet.errors import Forbidden
from iarnet.inference.requests import MAX_REQUEST_BYTES, parse_request
from iarnet.inference.router import create_unknown_model_error
from iarnet.models.inference import ModelCaller

router = Router(prefix="/v1", include_in_schema=False, dependencies=[require("model.call", "model")])

BODY_LIMITS = {re.compile("/v1/"): MAX_REQUEST_BYTES}


@router.get("/models")
async def list_callable_models(inference: InferenceDep, principal: PrincipalDep, _: ProjectDep) -> dict[str, Any]:
    """List the models that the caller can call now."""
    models = inference.router.list_models().items()
    return {"object": "list", "data": [describe_model(*each) for each in models if principal.may_call_model(each[0])]}


@router.get("/models/{model:path}")
async def get_callable_model(
    model: str, inference: InferenceDep, principal: PrincipalDep, _: ProjectDep
) -> dict[str, Any]:
    """Return a model of that list."""
    if not (principal.may_call_model(model) and (owners := inference.router.list_models().get(model))):
        raise create_unknown_model_error(model[:200])
    return describe_model(model, owners)


@router.post("/chat/completions")
@router.post("/completions")
@router.post("/embeddings")
async def call_model(
    request: Request, inference: InferenceDep, principal: PrincipalDep, project: ProjectDep
) -> Response:
    """Send a request to a replica of the model that its body names."""
    parsed = parse_request(request.scope["route"].path.removeprefix("/v1/"), await request.body())
    if not principal.may_call_model(parsed.model):
        hint = "Use another token, or one of the models that `iarnet admin tokens ls` shows for this one."
        raise Forbidden(f"This token may not call the model {parsed.model!r}.", where="model", hint=hint)
    return ModelResponse(inference.router, ModelCaller(name=principal.name, project=project), parsed)
