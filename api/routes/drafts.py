"""Routes that preview and export an application's components with overrides that are not stored."""

import asyncio
from contextlib import suppress

from fastapi import Depends
from pydantic import Field

from activities.errors import to_deployment_failure
from api.access import authorize
from api.context import ApiContext
from api.deps import ContextDep, RunsDep, StarterDep
from api.errors import error_responses
from api.permissions import get_accessible_projects, require
from api.router import Router
from api.runs.starter import WorkflowStarter
from api.runs.status import WorkflowRunMonitor
from api.schemas.requests import OverrideMap
from iarnet.analysis.export_comparison import compare_export
from iarnet.analysis.overrides import apply_overrides
from iarnet.analysis.service.base import is_analysis_current
from iarnet.analysis.service.cache import find_analysis
from iarnet.analysis.service.removals import check_removals
from iarnet.analysis.service_catalog import BACKING_SERVICES
from iarnet.analysis.yaml_export import export_iarnet_yaml, export_settings
from iarnet.data.configuration.reader import read_configuration
from iarnet.errors import (
    Conflict,
    IarnetError,
    InvalidComponent,
    InvalidInput,
    MissingVariable,
    NotFound,
    NothingToRun,
    PrerequisiteMissing,
)
from iarnet.models.access import Action, Principal, Resource
from iarnet.models.analysis import Analysis, AnalysisWarning, Evidence
from iarnet.models.app import AppOverrides
from iarnet.models.base import AppName, Value
from iarnet.models.component import Component, ComponentKind
from iarnet.models.deployment import DeploymentFailure, UnsetVariable
from iarnet.models.edge import Edge
from iarnet.models.source import SourceSnapshot
from iarnet.models.variables import ALL_COMPONENTS, get_analysis_variables
from iarnet.models.workflow_io import AnalyzeRequest, AnalyzeResult, ChangeRequest
from iarnet.planning.dependency_graph import topological_order
from iarnet.planning.desired_state import check_has_components, validate_component
from iarnet.planning.override_merge import merge_overrides
from iarnet.planning.required_variables import check_required_variables, list_unset_variables
from iarnet.planning.revision_diff import changes_builds_or_data

router = Router(prefix="/api/v1", tags=["analysis"])

_ERRORS = error_responses(NotFound, Conflict, InvalidComponent, NothingToRun, MissingVariable, PrerequisiteMissing)
_READ_ACTIONS: dict[str, Action] = {
    "resources": "resource.read",
    "bindings": "resource.read",
    "domains": "traffic.read",
    "routes": "traffic.read",
    "firewall_rules": "firewall.read",
    "alert_rules": "alert.read",
    "backup_schedule": "backup.read",
}


class DraftBody(Value):
    """Overrides to merge into the stored ones, as in a deployment request. An empty value removes one."""

    settings: OverrideMap = {}


class Draft(Value):
    """The components that a deployment without a fetch would run.

    `overrides` includes those of the request. `detected_edges` are the dependencies without overrides, and `removed`
    lists the components that overrides remove. The draft cannot be deployed while it has `missing` variables or
    `problems`.
    """

    source: SourceSnapshot
    components: tuple[Component, ...]
    edges: tuple[Edge, ...]
    detected_edges: tuple[Edge, ...]
    removed: tuple[str, ...]
    evidence: tuple[Evidence, ...]
    warnings: tuple[AnalysisWarning, ...]
    overrides: AppOverrides
    missing: tuple[UnsetVariable, ...]
    problems: tuple[DeploymentFailure, ...]


class ExportedDraft(Value):
    """The text of an `iarnet.yaml`.

    `notes` name the settings that the format cannot express, the overrides to keep, and what differs when the commit
    is analyzed with the file. Without notes, the file gives the same components and dependencies.
    """

    content: str = Field(examples=["components:\n  web:\n    image: nginx:stable\n"])
    notes: tuple[str, ...]


class CatalogService(Value):
    """A backing service. The override `NAME.add=IMAGE` adds it with its port, volume, health check and password."""

    key: str = Field(examples=["postgres"])
    kind: ComponentKind
    image: str = Field(examples=["postgres:15"])


class ServiceCatalog(Value):
    """List of backing services."""

    services: tuple[CatalogService, ...]


@router.get(
    "/catalog",
    operation_id="listCatalogServices",
    summary="List backing services",
    responses=error_responses(),
    # The catalog is the same in every project, so the action in any of them is enough.
    dependencies=[require("analysis.run", "node"), Depends(get_accessible_projects)],
)
async def list_catalog_services() -> ServiceCatalog:
    """Return the databases, caches and message brokers that can be added to an application."""
    return ServiceCatalog(
        services=tuple(CatalogService(key=s.key, kind=s.kind, image=s.image) for s in BACKING_SERVICES)
    )


@router.post(
    "/apps/{app}/draft",
    operation_id="previewDraft",
    summary="Preview overrides",
    responses=_ERRORS,
    dependencies=[require("app.configure", "app")],
)
async def preview_draft(
    app: AppName, context: ContextDep, starter: StarterDep, runs: RunsDep, body: DraftBody = DraftBody()
) -> Draft:
    """Return the components with overrides applied, and what prevents their deployment. No override is stored.

    The commit is the running one or, if there is none, the latest import.
    """
    source, detected, overrides = await _load_inputs(context, starter, runs, app, body)
    # Without its required variables, a Compose project may have none of the components that overrides name.
    is_incomplete = bool(detected.compose_variables.missing)
    analysis = detected if is_incomplete and not detected.components else apply_overrides(detected, overrides)
    names = {component.name for component in analysis.components}
    return Draft(
        source=source,
        components=analysis.components,
        edges=analysis.edges,
        detected_edges=detected.edges,
        removed=tuple(component.name for component in detected.components if component.name not in names),
        evidence=analysis.evidence,
        warnings=analysis.warnings,
        overrides=overrides,
        missing=list_unset_variables(analysis, analysis.components),
        problems=() if is_incomplete else _list_problems(app, analysis),
    )


@router.post(
    "/apps/{app}/export",
    operation_id="exportDraft",
    summary="Export as iarnet.yaml",
    responses=_ERRORS,
    dependencies=[require("app.configure", "app")],
)
async def export_draft(
    app: AppName, context: ContextDep, starter: StarterDep, runs: RunsDep, body: DraftBody = DraftBody()
) -> ExportedDraft:
    """Return the components with overrides applied, and the settings, as an `iarnet.yaml` without secret values.

    Components are left out if the repository's other files describe them exactly and this file could not. Each
    section of the settings needs the permission to read it.
    """
    source, detected, overrides = await _load_inputs(context, starter, runs, app, body)
    check_required_variables(app, list_unset_variables(detected))
    analysis = apply_overrides(detected, overrides)
    check_has_components(app, analysis.components)
    content, notes = export_iarnet_yaml(analysis, overrides)
    differences, is_harmful = await _verify_export(context, source, content, analysis, overrides)
    notes += differences
    settings, setting_notes = await _export_settings(context, starter.principal, app)
    keys = sorted(overrides.values | overrides.secrets)
    is_declared = any(each.detector == "iarnet.yaml" for each in detected.evidence)
    is_lossy = settings and notes and all(key.startswith(f"{ALL_COMPONENTS}.") for key in keys)
    if (is_harmful or is_lossy) and not is_declared:
        content = (
            "version: 1\n" * (not settings) + "# The components are detected from the repository's other files.\n"
        )
        notes = (f"The file does not replace these overrides, so keep them: {', '.join(keys)}.",) if keys else ()
    elif is_harmful:
        notes = ("Do not commit this file as it is. It changes a build, or where data is kept.", *notes)
    return ExportedDraft(content=content + settings, notes=notes + setting_notes)


async def _export_settings(context: ApiContext, principal: Principal, app: str) -> tuple[str, tuple[str, ...]]:
    # The settings in a file apply to the base application, from whichever environment it was exported.
    link, project = await context.store.environments.find(app), (await context.store.apps.get(app)).project
    configuration = await read_configuration(context.store, link.base if link and link.parent else app)
    for key in configuration.list_entries():
        action = _READ_ACTIONS.get(key.partition(".")[0], "app.read")
        authorize(principal, action, Resource(kind="app", name=app, project=project))
    content, notes = export_settings(configuration)
    base = await context.store.apps.get(link.base if link and link.parent else app)
    if (revision := await context.store.revisions.get(base.name, base.revision)) and revision.high_availability:
        content = f"high_availability: true\n{content}"
    for name in configuration.resources:
        if any(each.enabled for each in await context.store.backup_policies.list_schedules(app=name)):
            command = f"iarnet backups schedules set {name}"
            notes += (f"The file lacks the backup schedule of {name}. On another node, run `{command}`.",)
    return content, notes


async def _verify_export(
    context: ApiContext, source: SourceSnapshot, content: str, expected: Analysis, overrides: AppOverrides
) -> tuple[tuple[str, ...], bool]:
    """Analyze the commit with the exported file. Return notes on what differs, and whether builds or data do."""
    if context.analyze_manifest is None:
        note = "The file was not verified with the external analyzer. Keep the overrides, and review the next plan."
        return (note,), False
    try:
        exported = await context.analyze_manifest(source, content, get_analysis_variables(overrides))
    except (InvalidComponent, NothingToRun) as error:
        return (f"Do not commit this file as it is. Its analysis fails: {error.message}",), False
    except IarnetError as error:
        return (f"The file was not verified: {error.message}",), False
    notes = await asyncio.to_thread(compare_export, expected, exported, overrides)
    with suppress(InvalidInput):  # the notes name the override that is refused
        exported = apply_overrides(exported, overrides)
    return notes, changes_builds_or_data(expected.components, exported.components)


async def _load_inputs(
    context: ApiContext, starter: WorkflowStarter, runs: WorkflowRunMonitor, app: str, body: DraftBody
) -> tuple[SourceSnapshot, Analysis, AppOverrides]:
    """Return the commit, its analysis and the merged overrides. The commit is analyzed first if necessary."""
    state = await context.store.apps.get(app)
    source = await context.store.revisions.get_source(app, state.commit or "")
    if source is None:
        raise Conflict(f"Application {app!r} has not been imported.", where=app, hint=f"iarnet deploy {app}")
    variables = get_analysis_variables(state.settings)
    analysis = await find_analysis(context.store, source, variables)
    if analysis is None or not is_analysis_current(analysis):
        run = await starter.analyze_app(AnalyzeRequest(app=app, commit=source.commit))
        await runs.result(run.workflow_id, run.run_id, AnalyzeResult)
        analysis = await find_analysis(context.store, source, variables)
    if analysis is None:
        raise Conflict(f"The variables of {app!r} changed during the analysis.", where=app, hint="Try again.")
    overrides = merge_overrides(state.settings, ChangeRequest(app=app, settings=body.settings))
    if not analysis.compose_variables.missing:
        running = await context.store.revisions.get(app, state.revision)
        await check_removals(context.store, app, analysis, overrides.values, running)
    return source, analysis, overrides


def _list_problems(app: str, analysis: Analysis) -> tuple[DeploymentFailure, ...]:
    """Run the checks of a deployment, except the one for required variables."""
    problems = []
    for component in analysis.components:
        try:
            validate_component(app, component)
        except IarnetError as error:
            problems.append(error)
    try:
        check_has_components(app, analysis.components)
        topological_order((c.name for c in analysis.components), analysis.edges)
    except IarnetError as error:
        problems.append(error)
    return tuple(map(to_deployment_failure, problems))
