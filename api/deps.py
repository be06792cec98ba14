"""FastAPI dependencies. All are coroutines, because FastAPI runs synchronous dependencies in a thread."""

from collections.abc import AsyncIterator
from typing import Annotated

from fastapi import Depends, Request
from starlette.requests import HTTPConnection

from api.context import ApiContext
from api.permissions import PrincipalDep
from api.runs.starter import WorkflowStarter
from api.runs.status import WorkflowRunMonitor


async def get_api_context(connection: HTTPConnection) -> ApiContext:
    """Return the application's API context."""
    context: ApiContext = connection.app.state.context
    return context


ContextDep = Annotated[ApiContext, Depends(get_api_context)]


async def get_workflow_starter(context: ContextDep, principal: PrincipalDep) -> WorkflowStarter:
    """Return a workflow starter that acts for the request's principal."""
    return WorkflowStarter(
        client=context.temporal,
        deployments=context.store.deployments,
        task_queue=context.task_queue,
        namespace=context.namespace,
        node=context.node,
        ui=context.temporal_ui,
        actor=principal.name,
        principal=principal,
        projects=context.store.projects,
    )


async def get_run_monitor(context: ContextDep) -> WorkflowRunMonitor:
    """Return a monitor for workflow runs."""
    return WorkflowRunMonitor(client=context.temporal, store=context.store)


async def hold_write_lock(request: Request) -> AsyncIterator[None]:
    """Serialize writes that are validated against the result of the previous write."""
    async with request.app.state.write_lock:
        yield


StarterDep = Annotated[WorkflowStarter, Depends(get_workflow_starter)]
RunsDep = Annotated[WorkflowRunMonitor, Depends(get_run_monitor)]
WriteLockDep = Annotated[None, Depends(hold_write_lock, scope="function")]
