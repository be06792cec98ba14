"""The admission of calls to Temporal, shared by the proxies for its CLI and its web UI; see decision 0251."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

from api.access import authorize
from api.audit import RequestAudit
from api.context import ApiContext
from iarnet.errors import Forbidden, IarnetError, Unauthorized
from iarnet.models.access import Principal, Resource

_READ_PREFIXES = ("Count", "Describe", "Get", "List", "PollWorkflowExecutionUpdate", "Query")
# An allowlist, so that a method of a later Temporal version cannot disable the node.
_AUDIT_ACTIONS = {
    "StartWorkflowExecution": "workflow.start",
    "SignalWithStartWorkflowExecution": "workflow.start",
    "ExecuteMultiOperation": "workflow.start",
    "SignalWorkflowExecution": "workflow.signal",
    "UpdateWorkflowExecution": "workflow.update",
    "RequestCancelWorkflowExecution": "workflow.cancel",
    "TerminateWorkflowExecution": "workflow.terminate",
    "ResetWorkflowExecution": "workflow.reset",
    "DeleteWorkflowExecution": "workflow.delete",
    **dict.fromkeys(("StartBatchOperation", "StopBatchOperation"), "workflow.batch"),
    **dict.fromkeys(("CreateSchedule", "UpdateSchedule", "PatchSchedule", "DeleteSchedule"), "workflow.schedule"),
    **dict.fromkeys(("SetWorkerDeploymentCurrentVersion", "UpdateWorkflowExecutionOptions"), "workflow.set_version"),
}


@asynccontextmanager
async def audit_call(context: ApiContext, source: str) -> AsyncIterator[RequestAudit]:
    """Yield the record of a call from the address `source`, and store it if the call is a change or is denied."""
    audit = RequestAudit(context.audit, source=source)
    try:
        yield audit
        await audit.finish()
    except IarnetError as error:
        audit.error = error.code
        await audit.finish()
        raise
    finally:
        await audit.finish("unknown")


async def authenticate_caller(context: ApiContext, audit: RequestAudit, key: str, *, hint: str) -> Principal:
    """Return the administrator that a Temporal key identifies. `hint` says how to get a new key.

    Raises:
        Unauthorized: The key is missing, invalid, expired or revoked.
        Forbidden: Its user is no longer an administrator.
        TooManyRequests: The address has sent too many invalid keys.
    """
    principal = await context.identity.verifier.authenticate_temporal_key(key, context.token)
    if principal is None:
        context.rate_limiter.admit_failed_authentication(audit.source)
        raise Unauthorized("The Temporal key is missing, expired or revoked.", where="Authorization", hint=hint)
    audit.actor = principal.name
    audit.describe("temporal.access", Resource(kind="node"))
    authorize(principal, "temporal.access", Resource(kind="node"))
    return principal


async def admit_method(context: ApiContext, audit: RequestAudit, method: str, *, namespace: str, target: str) -> None:
    """Check a call of one of Temporal's gRPC methods, and store its intent if it is a change.

    `namespace` is empty for a method without one. `target` is the ID of a workflow, schedule or batch job.

    Raises:
        Forbidden: The call could disable the node, or concerns another namespace.
        StoreUnavailable: The intent was not stored.
    """
    audit.details["operation"] = f"Temporal {method}"
    if namespace not in ("", context.namespace):
        hint = f"Select the namespace {context.namespace}."
        raise Forbidden("The node gives access only to its own namespace.", where="namespace", hint=hint)
    if method.startswith(_READ_PREFIXES):
        return
    if method not in _AUDIT_ACTIONS:
        hint = "Act on workflows or schedules instead. The node manages the namespace and runs the workers."
        raise Forbidden(f"The node does not forward {method} to Temporal.", where=method, hint=hint)
    audit.describe(_AUDIT_ACTIONS[method], Resource(kind="run", name=target))
    await audit.begin_change()
