"""Routes that list AI models, and add model servers."""

from itertools import groupby
from typing import Annotated

from fastapi import Path, Request, Response

from api.audit import get_request_audit
from api.deps import ContextDep, InferenceDep, ModelEndpointDep
from api.errors import error_responses
from api.permissions import PrincipalDep, ProjectDep, require
from api.router import Router
from api.schemas.models import AttachedServer, AttachServerBody, ModelList, ModelView
from api.views.model_usage import list_monthly_usage
from iarnet.errors import AlreadyExists, InvalidUrl, NotFound, ServiceError, ServiceTimeout, ServiceUnavailable
from iarnet.inference.attached_servers import attach_server, derive_server_name, parse_server_url
from iarnet.models.devices import ModelName

router = Router(prefix="/api/v1/models", tags=["models"])

_READ = [require("node.read", "node")]


@router.get("", operation_id="listModels", summary="List models", responses=error_responses(), dependencies=_READ)
async def list_models(
    context: ContextDep, inference: InferenceDep, principal: PrincipalDep, endpoint: ModelEndpointDep
) -> ModelList:
    """Return the models of this node and those that members offer, with their replicas, open requests and usage."""
    by_model = groupby(await inference.catalog.list_replicas(), key=lambda each: each.model)
    usage = await list_monthly_usage(context, principal)
    return ModelList(
        models=[ModelView.from_replicas([*replicas], usage) for _, replicas in by_model], endpoint=endpoint
    )


@router.post(
    "/attach",
    operation_id="attachModelServer",
    summary="Attach a model server",
    status_code=201,
    responses=error_responses(NotFound, AlreadyExists, InvalidUrl, ServiceError, ServiceUnavailable, ServiceTimeout),
    dependencies=[require("model.manage", "model"), require("resource.create", "resource")],
)
async def attach_model_server(
    body: AttachServerBody,
    context: ContextDep,
    inference: InferenceDep,
    principal: PrincipalDep,
    project: ProjectDep,
    request: Request,
    response: Response,
) -> AttachedServer:
    """Check an existing OpenAI-compatible server, and store it as a resource of the type `openai`.

    A private address also needs `node.attach_resources`. Deleting the resource detaches the server.
    """
    url = parse_server_url(body.url, body.key)
    name = get_request_audit(request).target = body.name or derive_server_name(url)
    await attach_server(
        context.store,
        context.secrets,
        inference.replicas,
        name=name,
        url=url,
        project=project,
        actor=principal.name,
        allows_local=principal.is_allowed("node.attach_resources"),
        take_from=principal.list_projects("app.delete"),
        now=context.clock(),
    )
    replicas = [each for each in inference.replicas.list_replicas() if each.server == name]
    membership = context.membership
    is_shared = membership and membership.credentials and membership.allow_remote_access
    offered = inference.replicas.list_offered_models() if is_shared else ()
    response.headers["Location"] = f"/api/v1/resources/{name}"
    shared = [each.model for each in replicas if each.model in offered]
    return AttachedServer(name=name, url=url.text, replicas=replicas, shared_models=shared)


@router.get(
    "/{model:path}",
    operation_id="getModel",
    summary="Get a model",
    responses=error_responses(NotFound),
    dependencies=_READ,
)
async def get_model(
    model: Annotated[ModelName, Path(examples=["HuggingFaceTB/SmolLM2-135M-Instruct"])],
    context: ContextDep,
    inference: InferenceDep,
    principal: PrincipalDep,
) -> ModelView:
    """Return a model with its replicas on all nodes, and its usage. Its name may contain slashes."""
    if replicas := await inference.catalog.list_replicas(model):
        return ModelView.from_replicas(replicas, await list_monthly_usage(context, principal, model=model))
    raise NotFound(f"Model {model!r} not found.", where=model, hint="List models with `iarnet models ls`.")
