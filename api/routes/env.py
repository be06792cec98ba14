"""Routes that list and change an application's environment variables."""

import asyncio
from contextlib import suppress
from typing import Literal

from fastapi import Response
from pydantic import Field

from api.context import ApiContext
from api.deps import ContextDep, RunsDep, StarterDep
from api.errors import error_responses
from api.permissions import require
from api.router import Router
from api.runs.starter import RunAccepted
from api.schemas.requests import EnvPatch, VariableChanges, VariablesBody
from api.validation.reference_checks import check_components_exist
from api.validation.resource_apps import ORDINARY_APP
from api.variables import VariableOverrides, convert_variables
from api.views.apps import find_latest_analysis
from iarnet.analysis.declarations.env_file import parse_env_file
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

router = Router(prefix="/api/v1/apps/{app}/env", tags=["settings"])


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


class EnvFile(Value):
    """The text of an env file."""

    text: str = Field(max_length=262_144, repr=False, examples=["LOG_LEVEL=debug"])


class ParsedEnvFile(Value):
    """The variables of an env file, by name."""

    env: dict[str, str] = Field(repr=False, examples=[{"LOG_LEVEL": "debug"}])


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
    overrides, removed = await _convert_patch(context, state, patch)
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


@router.post(
    "/parse",
    operation_id="parseEnvFile",
    summary="Parse an env file",
    responses=error_responses(NotFound),
    dependencies=[require("app.configure", "app")],
)
async def parse_variables(app: AppName, body: EnvFile, context: ContextDep) -> ParsedEnvFile:
    """Return the variables of an env file, as Docker Compose reads them. Nothing is stored."""
    await context.store.apps.get(app)
    return ParsedEnvFile(env=await asyncio.to_thread(parse_env_file, body.text, ".env"))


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


async def _convert_patch(context: ApiContext, app: App, patch: EnvPatch) -> tuple[VariableOverrides, dict[str, str]]:
    """Validate a patch, and return the overrides that set its variables and those that remove the others."""
    if patch.component in patch.components:
        message = f"Component {patch.component} is specified twice."
        raise InvalidInput(message, where="components", hint="Put all of its changes in `components`.")
    overrides, removed = VariableOverrides({}, {}, {}), dict[str, str]()
    scopes: list[tuple[str | None, VariableChanges]] = [(patch.component, patch), *patch.components.items()]
    for component, changes in scopes:
        await _check_changes(context.store, app, changes, component)
        variables = VariablesBody(env=changes.env, secret_env=changes.secret_env)
        overrides |= await convert_variables(context.secrets, app, variables, component)
        removed |= {format_variable_key(name, component): "" for name in changes.unset}
    if not (overrides.settings or overrides.secrets or removed):
        raise InvalidInput("No variables are specified.", where="env", hint="Specify at least one variable.")
    return overrides, removed


async def _check_changes(store: Store, app: App, changes: VariableChanges, component: str | None) -> None:
    """Reject contradictory changes and unknown names.

    The components of an application that has a revision are checked by the dry run.
    """
    names = {*changes.env, *changes.secret_env}
    known = _index_variables(app.settings) | _index_variables(await _load_applied(store, app))
    for name in changes.unset:
        if name in names:
            raise InvalidInput(f"{name} is both set and removed.", where=name, hint="Specify each variable once.")
        if format_variable_key(name, component) in app.settings.inherited:
            hint = f"Give it another value with `iarnet env set -a {app.name} {name}=VALUE`, which may be empty."
            raise InvalidInput(
                f"{name} is inherited, so it cannot be removed from {app.name}.", where=name, hint=hint
            )
        if (component or ALL_COMPONENTS, name) not in known:
            raise NotFound(
                f"{name} is not set on {f'component {component}' if component else app.name}.",
                where=name,
                hint=f"List the variables and their components with `iarnet env ls {app.name}`.",
            )
    analysis = await find_latest_analysis(store, app) if component and names and not app.revision else None
    if component and analysis and analysis.components:
        check_components_exist(app.name, analysis.components, [component])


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
            hint=f"Wait for it (`iarnet status {app.name}`), or run `iarnet deployments cancel {app.name}`.",
        )


async def _store_for_next_start(store: Store, request: ChangeRequest) -> None:
    stored = (await store.apps.get(request.app)).settings
    pending = tuple(sorted({*stored.pending, *request.settings, *request.secrets}))
    await store.apps.set_overrides(
        request.app, merge_overrides(stored, request).model_copy(update={"pending": pending})
    )
