"""The API's part in binding models: it finds the model that a name stands for, and serves their workloads."""

from collections.abc import Iterable
from dataclasses import dataclass

from starlette.datastructures import Headers
from starlette.responses import JSONResponse
from starlette.types import ASGIApp, Receive, Scope, Send

from api.context import ApiContext
from api.middleware.auth import FORWARDED_PRINCIPAL_KEY
from api.model_response import describe_error
from iarnet.errors import Forbidden, IarnetError, InvalidInput, NotFound, Unauthorized
from iarnet.inference.workload_keys import verify_workload_key
from iarnet.models.access import Principal
from iarnet.models.inference import ModelReplica


@dataclass(frozen=True)
class WorkloadEndpoint:
    """An ASGI application that lets only the keys of bindings and tasks reach `app`, and only below `/v1/`."""

    app: ASGIApp
    context: ApiContext

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        """Pass a request on as one of the key's holder, or respond with an error in OpenAI's format."""
        if scope["type"] != "http":
            return await send({"type": "websocket.close"})
        try:
            scope[FORWARDED_PRINCIPAL_KEY] = await self._authenticate(scope)
        except IarnetError as error:
            return await JSONResponse(describe_error(error, error.status), error.status)(scope, receive, send)
        return await self.app(scope, receive, send)

    async def _authenticate(self, scope: Scope) -> Principal:
        if not scope["path"].startswith("/v1/"):
            raise NotFound("This address serves only models.", hint="Request a path below `OPENAI_BASE_URL`.")
        key = Headers(scope=scope).get("authorization", "").partition(" ")[2].strip()
        if principal := await verify_workload_key(self.context.store, self.context.secrets, key):
            return principal
        hint = "Send `OPENAI_API_KEY`. It is valid until its binding is removed or its task ends."
        raise Unauthorized("Missing or invalid key.", where="Authorization", hint=hint)


def require_known_models(context: ApiContext, models: Iterable[str]) -> None:
    """Raise `NotFound` for a model that no node has, and `Forbidden` for one that only untrusted nodes have."""
    for model in models:
        if not (replicas := [each for each in _list_replicas(context) if each.model == model]):
            hint = "See `iarnet models ls`, or start it with `iarnet models serve`."
            raise NotFound(f"No node serves the model {model}.", where=model, hint=hint)
        if all(each.status == "untrusted" for each in replicas):
            raise Forbidden(f"No trusted node serves the model {model}.", where=model, hint=replicas[0].message)


async def find_named_model(context: ApiContext, name: str, project: str) -> str | None:
    """Return the model of the server with this name, or with no such resource in the project, the model itself.

    Raises:
        InvalidInput: The server has several models.
    """
    replicas, resource = _list_replicas(context), await context.store.resources.find(name)
    if not (resource and resource.project == project):
        return next((each.model for each in replicas if each.model == name), None)
    if len(models := sorted({each.model for each in replicas if each.server == name})) > 1:
        raise InvalidInput(f"{name} serves several models.", where=name, hint=f"Name one: {', '.join(models[:20])}.")
    return resource.model or next(iter(models), None)


def _list_replicas(context: ApiContext) -> list[ModelReplica]:
    return context.inference.catalog.list_known_replicas() if context.inference else []
