"""FastAPI dependencies. All are coroutines, because FastAPI runs synchronous dependencies in a thread."""

from collections.abc import AsyncIterator
from typing import Annotated

from fastapi import Depends, Request
from starlette.requests import HTTPConnection

from activities.change_starter import ChangeStarter
from api.context import ApiContext
from api.entry_point import get_entry_point
from api.permissions import PrincipalDep
from api.runs.starter import WorkflowStarter
from api.runs.status import WorkflowRunMonitor
from iarnet.errors import Conflict
from iarnet.inference.services import InferenceServices


async def get_api_context(connection: HTTPConnection) -> ApiContext:
    """Return the application's API context."""
    context: ApiContext = connection.app.state.context
    return context


ContextDep = Annotated[ApiContext, Depends(get_api_context)]


async def get_temporal_ui(connection: HTTPConnection, context: ContextDep, principal: PrincipalDep) -> str:
    """Return the console's page that opens Temporal's web UI, or "" if there is no UI or the caller has no access."""
    entry_point = get_entry_point(connection.scope)
    has_ui = entry_point.has_temporal_ui if entry_point else context.temporal_settings.has_ui
    is_offered = has_ui and principal.is_allowed("temporal.access")
    return f"{connection.base_url}ui/temporal" if is_offered else ""


TemporalUiDep = Annotated[str, Depends(get_temporal_ui)]


async def get_workflow_starter(
    context: ContextDep, principal: PrincipalDep, ui: TemporalUiDep = ""
) -> WorkflowStarter:
    """Return a workflow starter that acts for the request's principal."""
    return WorkflowStarter(
        client=context.temporal,
        changes=ChangeStarter(
            context.temporal, context.store, context.providers, context.clock, context.task_queue, context.node
        ),
        task_queue=context.task_queue,
        node=context.node,
        ui=ui,
        actor=principal.name,
        principal=principal,
        projects=context.store.projects,
    )


async def get_run_monitor(context: ContextDep) -> WorkflowRunMonitor:
    """Return a monitor for workflow runs."""
    return WorkflowRunMonitor(client=context.temporal, store=context.store)


async def get_inference_services(context: ContextDep) -> InferenceServices:
    """Return the services for AI models. Raises `Conflict` if the process has none."""
    if context.inference is None:
        raise Conflict("This process serves no models.", where="models", hint="Use the API of a node.")
    return context.inference


async def get_model_endpoint(connection: HTTPConnection) -> str:
    """Return the base URL for OpenAI's clients, at the address under which the caller reaches this node."""
    return f"{connection.base_url}v1"


async def hold_write_lock(request: Request) -> AsyncIterator[None]:
    """Serialize writes that are validated against the result of the previous write."""
    async with request.app.state.write_lock:
        yield


InferenceDep = Annotated[InferenceServices, Depends(get_inference_services)]
ModelEndpointDep = Annotated[str, Depends(get_model_endpoint)]
StarterDep = Annotated[WorkflowStarter, Depends(get_workflow_starter)]
RunsDep = Annotated[WorkflowRunMonitor, Depends(get_run_monitor)]
WriteLockDep = Annotated[None, Depends(hold_write_lock, scope="function")]
