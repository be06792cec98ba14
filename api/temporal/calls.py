"""The admission of calls to Temporal, shared by the proxies for its CLI and its web UI; see decision 0251."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import dataclass

from activities.open_runs import is_run_open
from api.access import authorize
from api.audit import RequestAudit
from api.context import ApiContext
from iarnet.errors import Forbidden, IarnetError, ResetRefused, Unauthorized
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


@dataclass(frozen=True)
class TemporalCall:
    """A call of one of Temporal's gRPC methods.

    Attributes:
        method: The name of the method.
        namespace: Empty for a method without one.
        target: The ID of a workflow, schedule or batch job.
        is_batch_reset: Whether it starts a batch job that resets workflows.
    """

    method: str
    namespace: str
    target: str
    is_batch_reset: bool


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


async def admit_call(context: ApiContext, audit: RequestAudit, call: TemporalCall) -> None:
    """Check a call, and store its intent if it is a change.

    Raises:
        Forbidden: The call could disable the node, or concerns another namespace.
        ResetRefused: The call could terminate a running workflow.
        StoreUnavailable: The intent was not stored.
    """
    method = call.method
    audit.details["operation"] = f"Temporal {method}"
    if call.namespace not in ("", context.namespace):
        hint = f"Select the namespace {context.namespace}."
        raise Forbidden("The node gives access only to its own namespace.", where="namespace", hint=hint)
    if method.startswith(_READ_PREFIXES):
        return
    if method not in _AUDIT_ACTIONS:
        hint = "Act on workflows or schedules instead. The node manages the namespace and runs the workers."
        raise Forbidden(f"The node does not forward {method} to Temporal.", where=method, hint=hint)
    audit.describe(_AUDIT_ACTIONS[method], Resource(kind="run", name=call.target))
    await audit.begin_change()
    if call.is_batch_reset:
        hint = "Reset the failed deployments one at a time."
        raise ResetRefused("A batch of resets could terminate running changes.", where=method, hint=hint)
    if method == "ResetWorkflowExecution" and await is_run_open(context.temporal, call.target):
        hint = "Wait until it has ended, or cancel it."
        raise ResetRefused(f"A reset would terminate the open run of {call.target}.", where=call.target, hint=hint)
