"""Routes that run a command in a component's instance."""

import asyncio

from fastapi import WebSocket

from api.context import ApiContext
from api.deps import ContextDep
from api.errors import error_responses
from api.permissions import require
from api.router import Router
from api.routes.logs import find_instances
from api.schemas.requests import ExecBody, InteractiveExecBody
from api.streaming.exec_memory_kills import MemoryKillReportingSession
from api.streaming.exec_websocket import serve_exec_session
from api.validation.reference_checks import not_running_error
from api.validation.resource_apps import require_not_upgrading
from api.views.replication import find_replication_template
from iarnet.data.resources.replication import require_primary
from iarnet.errors import Conflict, NotFound, ProviderUnavailable
from iarnet.models.base import AppName, ComponentName
from iarnet.models.instance import ExecResult, Instance
from iarnet.providers.base import ExecSession
from iarnet.providers.capabilities import require_exec
from iarnet.providers.exec_result import collect_exec_result

router = Router(prefix="/api/v1/apps/{app}/components/{component}", tags=["logs"])


@router.post(
    "/exec",
    operation_id="execute",
    summary="Run a command in a component",
    responses=error_responses(NotFound, Conflict, ProviderUnavailable),
    dependencies=[require("app.exec", "app")],
)
async def exec_command(app: AppName, component: ComponentName, body: ExecBody, context: ContextDep) -> ExecResult:
    """Run a command in one instance and return its output and exit code when it exits. Not idempotent.

    A WebSocket on the same path streams input and output; see `iarnet/runtime/exec_protocol.py`.
    """
    result = await collect_exec_result(await _start_exec_session(context, app, component, body))
    redact = await context.secrets.load_app_redactor(app)
    return result.model_copy(update={"output": await asyncio.to_thread(redact, result.output)})


@router.websocket("/exec", dependencies=[require("app.exec", "app")])
async def exec_interactive(socket: WebSocket, app: AppName, component: ComponentName, context: ContextDep) -> None:
    """Run a command interactively. Output is not redacted, because it may be data such as a database dump."""
    await serve_exec_session(
        socket,
        InteractiveExecBody,
        lambda body: _start_exec_session(context, app, component, body, reads=body.reads, terminal=body.terminal),
    )


async def select_running_instance(context: ApiContext, app: str, component: str, name: str | None) -> Instance:
    """Return the running instance with this name, or the first one. Raises `NotFound` or `Conflict`.

    The address of a replicated resource stands for its members, and by default for the primary.
    """
    if template := await find_replication_template(context, app, component):
        await require_not_upgrading(context.store, app)
        if name is None:
            return await require_primary(context.store, context.providers, app, template)
    found = await find_instances(context.store, app, None if template else component)
    running = [i for i in found if i.state == "running"]
    if not running:
        raise not_running_error(app, component)
    instance = next((i for i in running if name in (None, i.name)), None)
    if instance is None:
        raise NotFound(
            f"Component {component!r} has no running instance {name!r}.",
            where="instance",
            hint=f"Running instances: {', '.join(i.name for i in running)}.",
        )
    await require_not_upgrading(context.store, app)
    return instance


async def _start_exec_session(
    context: ApiContext,
    app: str,
    component: str,
    body: ExecBody,
    *,
    reads: bool = False,
    terminal: bool = False,
) -> ExecSession:
    instance = await select_running_instance(context, app, component, body.instance)
    provider = context.providers.get(instance.provider_id)
    session = await require_exec(provider).execute(instance.name, body.command, stdin=reads, tty=terminal)
    return MemoryKillReportingSession(session, instance, context.store, context.clock, terminal=terminal)
