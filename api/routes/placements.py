"""Routes that explain and simulate placement."""

from typing import Annotated

from fastapi import Body, Query

from api.deps import ContextDep
from api.errors import error_responses
from api.permissions import (
    AccessibleProjectsDep,
    PrincipalDep,
    ProjectDep,
    VisibleProjectsDep,
    require,
)
from api.router import Router
from api.routes.tasks import TasksDep, authorize_specs
from api.views.foreign_work import mask_explanation, mask_placements, mask_simulation
from api.views.placements import explain_app, explain_task, list_placements
from api.views.simulation import simulate_scenario
from iarnet.errors import AlreadyExists, Conflict, NotFound
from iarnet.models.base import AppName, ComponentName, Value
from iarnet.models.explanation import AppExplanation, PlacementRecord, TaskExplanation, WorkloadKind
from iarnet.models.simulation import Scenario, SimulationResult
from iarnet.models.task import TaskId

router = Router(prefix="/api/v1", tags=["placement"])

_READ_TASKS, _READ_APPS = require("task.read", "task"), require("app.read", "app")


class PlacementList(Value):
    """Placement decisions, newest first."""

    placements: list[PlacementRecord]


@router.get(
    "/placements",
    operation_id="listPlacements",
    summary="List recent placement decisions",
    responses=error_responses(),
    dependencies=[_READ_TASKS, _READ_APPS],
)
async def list_recent_placements(
    context: ContextDep,
    projects: VisibleProjectsDep,
    kind: Annotated[WorkloadKind | None, Query(description="Only decisions for this kind of workload.")] = None,
    limit: Annotated[int, Query(ge=1, le=200)] = 50,
) -> PlacementList:
    """Return the newest decisions for tasks, claims, allocations and the components of applications.

    The list changes only together with a task or an application, so their change notices cover it.
    """
    records = await list_placements(context.store, kind, limit, projects)
    return PlacementList(placements=await mask_placements(context.store, records, projects))


@router.get(
    "/placements/{task_id}",
    operation_id="explainTask",
    summary="Explain a task, claim or allocation",
    responses=error_responses(NotFound, Conflict),
    dependencies=[_READ_TASKS],
)
async def get_task_explanation(
    task_id: TaskId, context: ContextDep, tasks: TasksDep, projects: AccessibleProjectsDep
) -> TaskExplanation:
    """Return the stored decision of each attempt and, for work that waits, what keeps it from starting now."""
    return await mask_explanation(
        context.store, await explain_task(context.store, tasks.dispatcher, task_id), projects
    )


@router.get(
    "/apps/{app}/why",
    operation_id="explainApp",
    summary="Explain an application's placement",
    responses=error_responses(NotFound),
    dependencies=[_READ_APPS],
)
async def get_app_explanation(
    app: AppName,
    context: ContextDep,
    component: Annotated[ComponentName | None, Query(description="Only this component.")] = None,
) -> AppExplanation:
    """Return the latest decision for each component, with each provider's score or reason for rejection."""
    return await explain_app(context.store, app, component)


@router.post(
    "/simulations",
    operation_id="simulate",
    summary="Simulate a scenario",
    responses=error_responses(NotFound, AlreadyExists, Conflict),
    dependencies=[require("placement.simulate", "node"), _READ_TASKS, _READ_APPS],
)
async def simulate(
    scenario: Annotated[Scenario, Body(examples=[{"lose": ["rack-2"]}])],
    context: ContextDep,
    tasks: TasksDep,
    principal: PrincipalDep,
    project: ProjectDep,
    projects: AccessibleProjectsDep,
) -> SimulationResult:
    """Run the scheduler on an edited copy of the present state. Nothing is changed or stored.

    The scenario's tasks are in the selected project. The result leaves out the work of other people's projects.
    """
    authorize_specs(principal, scenario.tasks, project)
    return await mask_simulation(context.store, await simulate_scenario(context, tasks, scenario, project), projects)
