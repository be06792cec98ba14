"""Routes that list and change an application's environment variables."""

from contextlib import suppress
from typing import Literal

from fastapi import APIRouter, Response
from pydantic import Field

from api.deps import ContextDep, RunsDep, StarterDep
from api.errors import error_responses
from api.permissions import require
from api.runs.starter import RunAccepted
from api.schemas.requests import EnvPatch, VariablesBody
from api.validation.reference_checks import check_components_exist
from api.validation.resource_apps import ORDINARY_APP
from api.variables import convert_variables
from api.views.apps import find_latest_analysis
from iarnet.errors import (
    ChangeInProgress,
    InsufficientCapacity,
    InvalidComponent,
    InvalidInput,
    MissingVariable,
    NotFound,
    NothingToRun,
    PrerequisiteMissing,
    StopUnconfirmed,
    VolumeUnavailable,
)
from iarnet.models.app import App, AppOverrides
from iarnet.models.base import AppName, Value
from iarnet.models.plan import Plan
from iarnet.models.variables import ALL_COMPONENTS, format_variable_key, parse_variable_key
from iarnet.models.workflow_io import ChangeRequest
from iarnet.planning.override_merge import merge_overrides
from iarnet.store.base import Store

router = APIRouter(prefix="/api/v1/apps/{app}/env", tags=["settings"])


class Variable(Value):
    """An environment variable. `component` is null for an application variable, and `value` is null for a secret.

    `state` compares it with the current revision: `pending` if the next deployment sets or changes it, and `removing`
    if the next deployment removes it. `inherited` is present if an environment has it from its parent.
    """

    name: str = Field(examples=["LOG_LEVEL"])
    component: str | None
    value: str | None = Field(examples=["debug"])
    secret: bool
    state: Literal["applied", "pending", "removing"]
    inherited: bool = Field(default=False, exclude_if=lambda inherited: not inherited)


class VariableList(Value):
    """List of an application's variables."""

    variables: list[Variable]


class EnvUpdate(Value):
    """The deployment that applies the variables, or null if they were stored for the application's next start."""

    run: RunAccepted | None


@router.get(
    "",
    operation_id="listVariables",
    summary="List environment variables",
    responses=error_responses(NotFound),
    dependencies=[require("app.configure", "app")],
)
async def list_variables(app: AppName, context: ContextDep) -> VariableList:
    """Return the variables that were set on an application and its components, without the values of secrets."""
    state = await context.store.apps.get(app)
    stored, running = _index_variables(state.settings), _index_variables(await _load_applied(context.store, state))
    variables = []
    for (component, name), (value, secret) in sorted((running | stored).items()):
        key = (component, name)
        variables.append(
            Variable(
                name=name,
                component=None if component == ALL_COMPONENTS else component,
                value=None if secret else value,
                secret=secret,
                inherited=format_variable_key(name, component) in state.settings.inherited,
                state="removing"
                if key not in stored
                else "applied"
                if stored[key] == running.get(key)
                else "pending",
            )
        )
    return VariableList(variables=variables)


@router.patch(
    "",
    operation_id="patchVariables",
    summary="Set and remove environment variables",
    status_code=202,
    responses=error_responses(
        *(NotFound, ChangeInProgress, PrerequisiteMissing, InvalidComponent, NothingToRun, MissingVariable),
        *(InsufficientCapacity, VolumeUnavailable, StopUnconfirmed),
    ),
    dependencies=[require("app.configure", "app"), require("app.deploy", "app"), ORDINARY_APP],
)
async def patch_variables(
    app: AppName, patch: EnvPatch, context: ContextDep, starter: StarterDep, runs: RunsDep, response: Response
) -> EnvUpdate:
    """Start applying variables to the running commit or, if nothing runs, store them for the next start.

    A request that is refused changes nothing.
    """
    store = context.store
    state = await store.apps.get(app)
    await _check_patch(store, state, patch)
    variables = VariablesBody(env=patch.env, secret_env=patch.secret_env)
    overrides = await convert_variables(context.secrets, state, variables, patch.component)
    removed = {format_variable_key(name, patch.component): "" for name in patch.unset}
    request = overrides.add_to(
        ChangeRequest(app=app, cause="configure", fetch=False, revision=state.revision or None, settings=removed)
    )
    is_running = await _is_running(store, state)
    if state.revision:
        # A stopped application needs no capacity until it starts.
        with suppress(*(() if is_running else (InsufficientCapacity, VolumeUnavailable, StopUnconfirmed))):
            dry_run = await starter.plan(request)
            await runs.result(dry_run.workflow_id, dry_run.run_id, Plan)
    async with overrides.store_secrets(context.secrets):
        await _check_unchanged(store, state)
        if not is_running:
            await _store_for_next_start(store, request)
            return EnvUpdate(run=None)
        run = await starter.change("DeployApp", request)
    response.headers["Location"] = run.follow
    return EnvUpdate(run=run)


def _index_variables(overrides: AppOverrides) -> dict[tuple[str, str], tuple[str, bool]]:
    """Map (component, name) to the value or the secret's name, and whether it is a secret."""
    return {
        variable: (value, key in overrides.secrets)
        for key, value in (overrides.values | overrides.secrets).items()
        if (variable := parse_variable_key(key))
    }


async def _load_applied(store: Store, app: App) -> AppOverrides:
    revision = await store.revisions.get(app.name, app.revision)
    return revision.settings if revision else AppOverrides()


async def _check_patch(store: Store, app: App, patch: EnvPatch) -> None:
    """Reject an empty or contradictory patch, and unknown names.

    The components of an application that has a revision are checked by the dry run.
    """
    names = {*patch.env, *patch.secret_env}
    if not (names or patch.unset):
        raise InvalidInput("No variables are specified.", where="env", hint="Specify at least one variable.")
    known = _index_variables(app.settings) | _index_variables(await _load_applied(store, app))
    for name in patch.unset:
        if name in names:
            raise InvalidInput(f"{name} is both set and removed.", where=name, hint="Specify each variable once.")
        if format_variable_key(name, patch.component) in app.settings.inherited:
            hint = f"Give it another value with `iarnet env set -a {app.name} {name}=VALUE`, which may be empty."
            raise InvalidInput(
                f"{name} is inherited, so it cannot be removed from {app.name}.", where=name, hint=hint
            )
        if (patch.component or ALL_COMPONENTS, name) not in known:
            raise NotFound(
                f"{name} is not set on {f'component {patch.component}' if patch.component else app.name}.",
                where=name,
                hint=f"List the variables and their components with `iarnet env ls {app.name}`.",
            )
    analysis = await find_latest_analysis(store, app) if patch.component and names and not app.revision else None
    if patch.component and analysis and analysis.components:
        check_components_exist(app.name, analysis.components, [patch.component])


async def _is_running(store: Store, app: App) -> bool:
    """Check whether a revision is running. A stopped application whose start failed has no instances."""
    if not app.revision or app.status == "stopped":
        return False
    return app.status != "failed" or bool(await store.instances.list(app=app.name))


async def _check_unchanged(store: Store, app: App) -> None:
    """Raise `ChangeInProgress` if a change is running or has run since `app` was read, which makes it outdated."""
    now = await store.apps.get(app.name)
    if now.epoch != app.epoch or now.status in ("deploying", "stopping", "deleting"):
        raise ChangeInProgress(
            f"Another change to {app.name!r} is in progress.",
            where=app.name,
            hint=f"Wait for it and try again, or cancel it with `iarnet deployments cancel {app.name}`.",
        )


async def _store_for_next_start(store: Store, request: ChangeRequest) -> None:
    stored = (await store.apps.get(request.app)).settings
    pending = tuple(sorted({*stored.pending, *request.settings, *request.secrets}))
    await store.apps.set_overrides(
        request.app, merge_overrides(stored, request).model_copy(update={"pending": pending})
    )
