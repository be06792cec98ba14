"""gRPC methods that act in a project, which their request selects.

The server admits a caller who has the method's action in some project. The method then narrows that to one project
with `RpcCaller.enter_project`, or filters a list with `RpcCaller.list_projects`.
"""

import re
from collections.abc import Callable
from contextlib import aclosing
from contextvars import ContextVar
from dataclasses import dataclass
from functools import partial
from typing import Any, NamedTuple

import grpc
from google.protobuf.descriptor import ServiceDescriptor
from google.protobuf.message_factory import GetMessageClass

from api.access import authorize
from api.audit import RequestAudit
from api.context import ApiContext
from api.errors import to_iarnet_error
from api.permissions import authorize_model_server
from iarnet.errors import InvalidInput
from iarnet.models.access import Action, Principal, Resource
from iarnet.models.project import DEFAULT_PROJECT, PROJECT_NAME_PATTERN, ProjectFilter, project_not_found_error
from iarnet.network.transport.status import abort_with_error

ContextSource = Callable[[], ApiContext]
"""Returns the dependencies of the API. Raises `IarnetError` while the node is starting."""


class Admission(NamedTuple):
    """The caller and the permission of a call that the server has admitted."""

    principal: Principal
    action: Action
    resource: Resource
    audit: RequestAudit | None = None


ADMISSION: ContextVar[Admission] = ContextVar("admission")
"""Set in the task of each call. gRPC has no other way from an interceptor to a method."""


@dataclass(frozen=True)
class RpcCaller:
    """The second argument of every method: the caller, and the dependencies of the API."""

    context: ApiContext
    principal: Principal
    action: Action
    resource: Resource
    audit: RequestAudit | None = None

    async def enter_project(self, selected: str, name: str = "") -> str:
        """Authorize the method's action on `name` in a project, and return that project.

        That is the selected one, the caller's only one, or `default`, as in the HTTP API.

        Raises:
            NotFound: The project is missing or foreign; both get the same error.
            Forbidden: The caller lacks the action there.
            InvalidInput: The caller has to select a project.
        """
        principal = self.principal
        project = selected or (next(iter(principal.projects)) if len(principal.projects) == 1 else DEFAULT_PROJECT)
        if not (selected or principal.can_see(project)):
            message = f"{principal.name} has several projects, and none is selected."
            raise InvalidInput(message, where="project", hint="Set the field `project`.")
        if not re.fullmatch(PROJECT_NAME_PATTERN, project):
            raise project_not_found_error(project)
        resource = Resource(kind=self.resource.kind, name=name[:200], project=project)
        if self.audit:
            self.audit.describe(self.action, resource)
            self.audit.is_denied = not principal.is_allowed(self.action, project)
        if not principal.can_see(project):
            raise project_not_found_error(project)
        authorize(principal, self.action, resource)
        await authorize_model_server(self.context.store, principal, self.action, resource, self.audit)
        await self.context.store.projects.get(project)
        return project

    async def list_projects(self, selected: str) -> ProjectFilter:
        """Return the projects that a list includes: the selected one, or else all that the caller may read."""
        if selected:
            return frozenset({await self.enter_project(selected)})
        return self.principal.list_projects(self.action)


def add_project_service(
    server: grpc.aio.Server, service: ServiceDescriptor, servicer: object, get_context: ContextSource
) -> None:
    """Serve each method of `service` with the method of the same name of `servicer`.

    It takes the request and an `RpcCaller`, and is a coroutine or, for a stream, an asynchronous generator. An
    exception aborts the call with a rich status.
    """
    handlers = {}
    for method in service.methods:
        respond, create = (
            (_respond_with_stream, grpc.unary_stream_rpc_method_handler)
            if method.server_streaming
            else (_respond_once, grpc.unary_unary_rpc_method_handler)
        )
        handlers[method.name] = create(
            partial(respond, getattr(servicer, method.name), get_context),
            GetMessageClass(method.input_type).FromString,
            GetMessageClass(method.output_type).SerializeToString,
        )
    server.add_generic_rpc_handlers((grpc.method_handlers_generic_handler(service.full_name, handlers),))


def attach_audit(audit: RequestAudit) -> None:
    """Let the current call's method add its project and target to the audit record."""
    if admission := ADMISSION.get(None):
        ADMISSION.set(admission._replace(audit=audit))


async def _respond_once(method: Any, get_context: ContextSource, request: Any, context: Any) -> Any:
    try:
        return await method(request, RpcCaller(get_context(), *ADMISSION.get()))
    except Exception as error:
        await abort_with_error(context, to_iarnet_error(error))


async def _respond_with_stream(method: Any, get_context: ContextSource, request: Any, context: Any) -> None:
    try:
        async with aclosing(method(request, RpcCaller(get_context(), *ADMISSION.get()))) as responses:
            async for response in responses:
                await context.write(response)
    except grpc.aio.BaseError:
        raise  # the client has gone
    except Exception as error:
        await abort_with_error(context, to_iarnet_error(error))
