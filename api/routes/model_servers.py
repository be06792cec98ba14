"""The route that starts a model server."""

from typing import Self

from fastapi import Request, Response
from pydantic import ConfigDict, Field, model_validator

from api.access import authorize
from api.audit import get_request_audit
from api.deps import ContextDep, InferenceDep, StarterDep
from api.errors import error_responses
from api.permissions import ProjectDep, require
from api.router import Router
from api.schemas.resources import ResourceAccepted
from api.secret_scope import SecretScopeDep
from api.views.managed_resources import load_resource_views
from iarnet.data.resources.creation import create_resource
from iarnet.errors import (
    AccessDenied,
    AlreadyExists,
    ChangeInProgress,
    InsufficientCapacity,
    InvalidInput,
    NotFound,
    PrerequisiteMissing,
    RefNotFound,
    RepositoryNotFound,
    SourceError,
)
from iarnet.inference.creation import ServerRequest, build_server
from iarnet.models.access import Resource
from iarnet.models.base import PlainText, Value
from iarnet.models.devices import ModelName
from iarnet.models.managed_resource import ResourceConfig
from iarnet.models.model_serving import SERVE_WORKFLOW, ModelWeights, ServeRequest
from iarnet.models.model_weights import allows_code, select_files

router = Router(prefix="/api/v1/models", tags=["models"])

_SOURCE_ERRORS = (RepositoryNotFound, RefNotFound, AccessDenied, SourceError, PrerequisiteMissing)


class ServeModelBody(Value):
    """A model to run.

    Attributes:
        source: `ORG/NAME[:FILE or :QUANTIZATION][@REVISION]` on Hugging Face. With `upload`, any name for the files.
        upload: The files that the client stores in the directory `weights` of the server's volume, once the
            resource's `preparation` has reached the step `uploading`.
        name: The name by which clients request it. Defaults to `ORG/NAME`, or to the `source` of an upload.
        engine: A resource type with an `engine` section. Defaults to the first that can run the model.
        config: Settings of that type. They replace the estimates.
        token_secret: The name of a secret with an access token, for a gated or private repository.
    """

    model_config = ConfigDict(json_schema_extra={"examples": [{"source": "HuggingFaceTB/SmolLM2-135M-Instruct"}]})

    source: PlainText = Field(min_length=1, max_length=255)
    upload: ModelWeights | None = None
    name: ModelName | None = None
    engine: PlainText | None = Field(default=None, min_length=1, max_length=63)
    provider: PlainText | None = Field(default=None, min_length=1, max_length=63)
    config: ResourceConfig = {}
    token_secret: PlainText | None = Field(default=None, min_length=1, max_length=255)

    @model_validator(mode="after")
    def _check_token(self) -> Self:
        if self.upload and self.token_secret:
            raise ValueError("an upload needs no token_secret")
        return self


@router.post(
    "",
    operation_id="serveModel",
    summary="Serve a model",
    status_code=202,
    responses=error_responses(NotFound, AlreadyExists, ChangeInProgress, InsufficientCapacity, *_SOURCE_ERRORS),
    dependencies=[require("model.manage", "model"), require("resource.create", "resource")],
)
async def serve_model(
    body: ServeModelBody,
    *,
    context: ContextDep,
    inference: InferenceDep,
    starter: StarterDep,
    scope: SecretScopeDep,
    project: ProjectDep,
    request: Request,
    response: Response,
) -> ResourceAccepted:
    """Start a model server as a resource of the selected project, or another replica of a model.

    The resource's `preparation` has the progress. The run ends when the model has answered a request. If it fails,
    the resource is deleted, but not its volume. The setting `trust_remote_code` also needs `node.attach_resources`.
    """
    audit = get_request_audit(request)
    audit.details["source"] = body.source
    if with_code := allows_code(body.config):
        authorize(starter.principal, "node.attach_resources", Resource(kind="node"))
    if body.upload:
        _require_selected_files(body.upload, body.source, with_code=with_code)
        hub, weights, source = None, body.upload, body.source
    else:
        token = (await scope.require_all({"token": body.token_secret or ""}))["token"]
        hub, weights = await inference.hub.resolve(body.source, token_secret=token, with_code=with_code)
        source = hub.repository
    wanted = ServerRequest(
        model=body.name or source,
        source=source,
        weights=weights,
        project=project,
        actor=starter.actor,
        engine=body.engine,
        provider=body.provider,
        settings=body.config,
    )
    resource = await build_server(context.store, context.resource_catalog, wanted, context.clock())
    name = audit.target = resource.name
    take_from = starter.principal.list_projects("app.delete")
    await create_resource(context.store, resource, reuse_data=True, take_from=take_from)
    try:
        serve = ServeRequest(app=name, files=weights.files, hub=hub)
        run = await starter.start_exclusive(SERVE_WORKFLOW, serve, f"serve.{name}")
    except ChangeInProgress:
        await context.store.resources.delete(name)
        raise
    response.headers["Location"] = f"/api/v1/resources/{name}"
    (view,) = await load_resource_views(context, [resource])
    return ResourceAccepted(**dict(view), run=run)


def _require_selected_files(weights: ModelWeights, source: str, *, with_code: bool) -> None:
    paths = [file.path for file in weights.files]
    if others := set(paths).difference(select_files(paths, source, with_code=with_code)):
        hint = "List only the weights and their configuration."
        raise InvalidInput(f"{min(others)} is not a file that an engine reads.", where="upload.files", hint=hint)
