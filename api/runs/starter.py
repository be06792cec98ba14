"""Starts and cancels workflows. They are referenced by type name, so any worker may run them."""

import secrets
from collections.abc import AsyncIterator
from dataclasses import dataclass
from datetime import timedelta
from typing import Any
from urllib.parse import quote

from pydantic import ConfigDict, JsonValue
from temporalio.client import (
    Client,
)
from temporalio.common import (
    WorkflowIDConflictPolicy,
    WorkflowIDReusePolicy,
)
from temporalio.exceptions import WorkflowAlreadyStartedError

from activities.change_starter import ChangeStarter, build_search_attributes
from activities.open_runs import find_open_run
from activities.options import WORKFLOW_TASK_TIMEOUT
from iarnet.errors import ChangeInProgress, Conflict
from iarnet.models.access import ACTOR_MEMO_KEY, Principal, Resource
from iarnet.models.backup_target import NODE_BACKUP_WORKFLOW, NodeBackupRequest, OpenTargetRequest
from iarnet.models.change_lock import change_workflow_id
from iarnet.models.control import AdoptRequest
from iarnet.models.drain import REQUEST_MEMO_KEY, DrainRequest, drain_workflow_id
from iarnet.models.move import MOVE_WORKFLOW, MoveRequest
from iarnet.models.reconciliation import ReconcileRequest
from iarnet.models.retention import PruneRequest
from iarnet.models.setting_change import SETTING_ACTIONS
from iarnet.models.volume_transfer import TRANSFER_WORKFLOW, TransferRequest
from iarnet.models.workflow_io import (
    AnalyzeRequest,
    ChangeRequest,
    ImportRequest,
    StartedWorkflow,
)
from iarnet.runtime import fault_injection
from iarnet.store.interfaces.projects import ProjectRepository

RPC_TIMEOUT = timedelta(seconds=10)


RUN_EXAMPLE: dict[str, JsonValue] = {
    "workflow_id": "change.shop",
    "run_id": "019a9f6e-5f0a-7c0e-8a57-0d7f3b1c2d4e",
    "url": "http://localhost:8083/ui/temporal?workflow_id=change.shop&run_id=019a9f6e-5f0a-7c0e-8a57-0d7f3b1c2d4e",
    "follow": "/api/v1/runs/change.shop/019a9f6e-5f0a-7c0e-8a57-0d7f3b1c2d4e",
}


class RunAccepted(StartedWorkflow):
    """A started run. `follow` is the API path of its progress.

    `url` opens it in Temporal's web UI by way of the console, and is empty unless the caller may use that UI.
    """

    model_config = ConfigDict(json_schema_extra={"examples": [RUN_EXAMPLE]})

    follow: str


@dataclass(frozen=True, kw_only=True)
class WorkflowStarter:
    """Starts the workflows behind the API's routes on behalf of `actor`, the request's principal."""

    client: Client
    changes: ChangeStarter
    task_queue: str
    node: str
    ui: str
    actor: str
    principal: Principal
    projects: ProjectRepository

    async def import_app(self, request: ImportRequest, ref: str) -> RunAccepted:
        """Start an import, or join the running import of the same ref."""
        run_id = import_workflow_id(request.app, ref if request.mode == "update" else f"{request.mode}.{ref}")
        return await self._start_or_join(
            "ImportApp", request, run_id, request.app, f"import {request.app} {ref}".strip()
        )

    async def analyze_app(self, request: AnalyzeRequest) -> RunAccepted:
        """Start an analysis, or join the running analysis of the same commit unless the request has variables."""
        run_id = f"analyze.{request.app}.{request.commit[:12]}"
        if request.settings or request.secrets:
            run_id += f".{secrets.token_hex(6)}"
        return await self._start_or_join("AnalyzeApp", request, run_id, request.app, f"analyze {request.app}")

    async def adopt(self, request: AdoptRequest) -> RunAccepted:
        """Start an `AdoptApp` workflow, or join the running one."""
        app = request.app
        return await self._start_or_join("AdoptApp", request, f"adopt.{app}", app, f"adopt {app}")

    async def plan(self, request: ChangeRequest) -> RunAccepted:
        """Start a `PlanChange` workflow."""
        run_id = f"plan.{request.app}.{secrets.token_hex(6)}"
        request = await self._with_permissions(request)
        return await self._start("PlanChange", request, run_id, request.app, request.cause, f"plan {request.app}")

    async def change(self, kind: str, request: ChangeRequest) -> RunAccepted:
        """Start a change of `kind` `DeployApp`, `StopApp` or `DeleteApp`. Raises `ChangeInProgress`."""
        return await self.start_locked(kind, await self._with_permissions(request), request.app, request.cause)

    async def move(self, request: MoveRequest) -> RunAccepted:
        """Start a `MoveComponents` workflow. Raises `ChangeInProgress`."""
        return await self.start_locked(MOVE_WORKFLOW, request, request.app, "migrate")

    async def start_locked(self, kind: str, request: Any, app: str, cause: str) -> RunAccepted:
        """Start a workflow that holds an application's lock. Raises `ChangeInProgress`."""
        run_id = await self.changes.start(kind, request, app=app, cause=cause, initiator="user", actor=self.actor)
        return self._report_start(change_workflow_id(app), run_id)

    async def _with_permissions(self, request: ChangeRequest) -> ChangeRequest:
        """Add what planning must know about the caller. A stored request that is repeated does not keep its own."""
        project = await self.projects.find_project(Resource(kind="app", name=request.app))
        may_add = self.principal.is_allowed("app.add_capabilities", project)
        denied = tuple(sorted(each for each in SETTING_ACTIONS if not self.principal.is_allowed(each, project)))
        return request.model_copy(update={"may_add_capabilities": may_add, "denied_actions": denied})

    async def start_exclusive(self, kind: str, request: Any, workflow_id: str) -> RunAccepted:
        """Start a workflow whose ID has the form `VERB.APP`. Raises `ChangeInProgress` if that ID is in use."""
        verb, app = workflow_id.split(".")
        try:
            return await self._start(kind, request, workflow_id, app, "configure", f"{verb} {app}")
        except WorkflowAlreadyStartedError as error:
            message, hint = f"The workflow {workflow_id} is still running.", "Wait for it to end, and try again."
            raise ChangeInProgress(message, where=f"{workflow_id}/{error.run_id or ''}", hint=hint) from None

    async def drain(self, request: DrainRequest) -> RunAccepted:
        """Start a `DrainProvider` workflow. Raises `ChangeInProgress`."""
        id = request.provider_id
        try:
            memo = {REQUEST_MEMO_KEY: request}
            return await self._start_maintenance(
                "DrainProvider", request, drain_workflow_id(id), f"drain {id}", memo=memo
            )
        except WorkflowAlreadyStartedError:
            hint = f"Follow it with `iarnet providers drain {id}`, or add --cancel."
            raise ChangeInProgress(f"{id} is already being drained.", where=id, hint=hint) from None

    async def reconcile(self, request: ReconcileRequest) -> RunAccepted:
        """Start a `Reconcile` workflow for one provider."""
        workflow_id = f"reconcile.{request.provider_id}.{secrets.token_hex(6)}"
        summary = f"{'check drift on' if request.dry_run else 'reconcile'} {request.provider_id}"
        return await self._start_maintenance("Reconcile", request, workflow_id, summary)

    async def prune(self, request: PruneRequest) -> RunAccepted:
        """Start a `Prune` workflow for one node."""
        summary = f"prune {request.node}{' (dry run)' if request.dry_run else ''}"
        return await self._start_maintenance("Prune", request, f"prune.{secrets.token_hex(6)}", summary)

    async def transfer(self, request: TransferRequest) -> RunAccepted:
        """Start a `TransferFiles` workflow."""
        id, verb = f"transfer.{request.app}.{secrets.token_hex(6)}", "write" if request.writable else "read"
        return await self._start_maintenance(TRANSFER_WORKFLOW, request, id, f"{verb} {request.app}/{request.key}")

    async def open_backup_target(self, request: OpenTargetRequest, *, is_new: bool = True) -> RunAccepted:
        """Start an `OpenBackupTarget` workflow. A running one is joined, or for a new target, replaced."""
        policy = WorkflowIDConflictPolicy
        handle = await self.client.start_workflow(
            "OpenBackupTarget",
            request,
            id=request.workflow_id,
            task_queue=self.task_queue,
            id_conflict_policy=policy.TERMINATE_EXISTING if is_new else policy.USE_EXISTING,
            static_summary=f"open the backup target {request.name}",
            memo={ACTOR_MEMO_KEY: self.actor},
            rpc_timeout=RPC_TIMEOUT,
        )
        return self._accepted(handle.id, handle.result_run_id or "")

    async def back_up_node(self, request: NodeBackupRequest) -> RunAccepted:
        """Start a `BackupNode` workflow."""
        id, summary = f"{request.schedule_id}.{secrets.token_hex(6)}", f"back up the node to {request.target}"
        return await self._start_maintenance(NODE_BACKUP_WORKFLOW, request, id, summary)

    async def cancel(self, app: str) -> RunAccepted:
        """Cancel the running change, which then rolls back, or else an import. Raises `Conflict` if none runs."""
        async for workflow_id in self._list_cancellable_ids(app):
            if run_id := await find_open_run(self.client, workflow_id):
                await self.client.get_workflow_handle(workflow_id, run_id=run_id).cancel(rpc_timeout=RPC_TIMEOUT)
                return self._accepted(workflow_id, run_id)
        raise Conflict(
            f"Application {app!r} has no deployment in progress.", where=app, hint="There is nothing to cancel."
        )

    async def _list_cancellable_ids(self, app: str) -> AsyncIterator[str]:
        yield f"serve.{app}"  # it also cancels its change
        yield change_workflow_id(app)
        # The ID of an import ends with its ref, which is stored only once the import has succeeded.
        query = f"WorkflowType = 'ImportApp' AND ExecutionStatus = 'Running' AND IarnetApp = '{app}'"
        async for run in self.client.list_workflows(query, rpc_timeout=RPC_TIMEOUT):
            yield run.id

    def _accepted(self, workflow_id: str, run_id: str) -> RunAccepted:
        """Build the response for a run, with its web UI and progress links."""
        wid, rid = quote(workflow_id, safe=""), quote(run_id, safe="")
        url = f"{self.ui}?workflow_id={wid}&run_id={rid}"
        return RunAccepted(
            workflow_id=workflow_id, run_id=run_id, url=url if self.ui else "", follow=f"/api/v1/runs/{wid}/{rid}"
        )

    async def _start_maintenance(
        self, kind: str, arg: Any, workflow_id: str, summary: str, *, memo: dict[str, Any] | None = None
    ) -> RunAccepted:
        handle = await self.client.start_workflow(
            kind,
            arg,
            id=workflow_id,
            task_queue=self.task_queue,
            static_summary=summary,
            memo={ACTOR_MEMO_KEY: self.actor, **(memo or {})},
            request_eager_start=True,
            rpc_timeout=RPC_TIMEOUT,
        )
        return self._accepted(handle.id, handle.result_run_id or "")

    async def _start_or_join(self, kind: str, arg: Any, workflow_id: str, app: str, summary: str) -> RunAccepted:
        try:
            return await self._start(kind, arg, workflow_id, app, "deploy", summary)
        except WorkflowAlreadyStartedError as error:
            return self._accepted(workflow_id, error.run_id or "")

    async def _start(self, kind: str, arg: Any, workflow_id: str, app: str, cause: str, summary: str) -> RunAccepted:
        handle = await self.client.start_workflow(
            kind,
            arg,
            id=workflow_id,
            task_queue=self.task_queue,
            id_conflict_policy=WorkflowIDConflictPolicy.FAIL,
            id_reuse_policy=WorkflowIDReusePolicy.ALLOW_DUPLICATE,
            search_attributes=build_search_attributes(app, cause, self.node),
            static_summary=summary,
            memo={ACTOR_MEMO_KEY: self.actor},
            task_timeout=WORKFLOW_TASK_TIMEOUT,
            request_eager_start=True,
            rpc_timeout=RPC_TIMEOUT,
        )
        return self._report_start(handle.id, handle.result_run_id or "")

    def _report_start(self, workflow_id: str, run_id: str) -> RunAccepted:
        fault_injection.crash_if_fault_armed("run.started")
        return self._accepted(workflow_id, run_id)


def import_workflow_id(app: str, ref: str) -> str:
    """Return the workflow ID of the import of an application's ref."""
    return f"import.{app}.{_sanitize_id(ref) or 'default'}"


def _sanitize_id(text: str) -> str:
    """Replace characters that are unsafe in a workflow ID; Temporal's HTTP API allows no slash."""
    return "".join(c if c.isascii() and (c.isalnum() or c in "._-") else "-" for c in text)
