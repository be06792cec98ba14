"""Routes that detect and repair drift between the store and the providers."""

import asyncio
from collections.abc import Sequence

from api.access import authorize
from api.deps import ContextDep, RunsDep, StarterDep
from api.errors import error_responses
from api.permissions import PrincipalDep, require
from api.router import Router
from api.runs.starter import WorkflowStarter
from api.runs.status import WorkflowRunMonitor
from api.schemas.requests import ReconcileBody
from iarnet.errors import NotFound, PrerequisiteMissing, ProviderError
from iarnet.models.access import Resource
from iarnet.models.base import PlainText, Value
from iarnet.models.provider import ProviderState
from iarnet.models.reconciliation import ProviderDriftReport, ReconcileRequest
from iarnet.store.interfaces.providers import ProviderRepository

router = Router(prefix="/api/v1/reconciliation", tags=["providers"])


class ReconciliationView(Value):
    """One drift report per provider."""

    providers: list[ProviderDriftReport]


@router.get(
    "",
    operation_id="planReconciliation",
    summary="Plan a reconciliation",
    responses=error_responses(NotFound, PrerequisiteMissing),
    dependencies=[require("provider.manage", "provider")],
)
async def plan_reconciliation(
    context: ContextDep, starter: StarterDep, runs: RunsDep, provider: PlainText = "", remove_volumes: bool = False
) -> ReconciliationView:
    """Report drift and the actions that would repair it, without changing anything."""
    states = await _select_providers(context.store.providers, provider)
    request = ReconcileRequest(provider_id="", dry_run=True, remove_volumes=remove_volumes)
    return await _reconcile_all(request, states, starter, runs)


@router.post(
    "",
    operation_id="reconcile",
    summary="Reconcile providers",
    responses=error_responses(NotFound, PrerequisiteMissing),
    dependencies=[require("provider.manage", "provider")],
)
async def reconcile_providers(
    context: ContextDep,
    starter: StarterDep,
    runs: RunsDep,
    principal: PrincipalDep,
    body: ReconcileBody = ReconcileBody(),
) -> ReconciliationView:
    """Repair drift and report the outcome of each action."""
    if body.remove_volumes:
        authorize(principal, "volume.delete", Resource(kind="app"))
    states = await _select_providers(context.store.providers, body.provider_id)
    return await _reconcile_all(
        ReconcileRequest(provider_id="", remove_volumes=body.remove_volumes), states, starter, runs
    )


async def _select_providers(rows: ProviderRepository, provider_id: str) -> list[ProviderState]:
    """Return the specified provider, or all that are in use if `provider_id` is empty. Raises `NotFound`."""
    states = await rows.list_states()
    found = [state for state in states if state.info.id == provider_id or not (provider_id or state.is_advertised)]
    if provider_id and not found:
        hint = "List providers with `iarnet providers ls`."
        raise NotFound(f"Provider {provider_id!r} not found.", where=provider_id, hint=hint)
    return found


async def _reconcile_all(
    request: ReconcileRequest, states: Sequence[ProviderState], starter: WorkflowStarter, runs: WorkflowRunMonitor
) -> ReconciliationView:
    requests = [request.model_copy(update={"provider_id": state.info.id}) for state in states]
    reports = [
        _reconcile_provider(request, state, starter, runs) for request, state in zip(requests, states, strict=True)
    ]
    return ReconciliationView(providers=list(await asyncio.gather(*reports)))


async def _reconcile_provider(
    request: ReconcileRequest, state: ProviderState, starter: WorkflowStarter, runs: WorkflowRunMonitor
) -> ProviderDriftReport:
    """Reconcile one provider. Its errors go into its report, so that they don't affect the other providers."""
    if state.status == "unreachable":
        problem = state.health.problem or "provider is unreachable"
        return ProviderDriftReport(provider_id=request.provider_id, problem=problem, hint=state.health.hint)
    try:
        run = await starter.reconcile(request)
        found: ProviderDriftReport = await runs.result(run.workflow_id, run.run_id, ProviderDriftReport)
    except ProviderError as error:
        return ProviderDriftReport(provider_id=request.provider_id, problem=error.message, hint=error.hint)
    return found
