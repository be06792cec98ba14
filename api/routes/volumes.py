"""Routes that list and delete volumes, and confirm their location."""

from pydantic import Field

from api.context import ApiContext
from api.deps import ContextDep, RunsDep, StarterDep
from api.errors import error_responses
from api.permissions import AccessDep, VisibleAppsDep, VisibleProjectsDep, require
from api.router import Router
from api.views.volumes import VolumeView, list_volume_views
from iarnet.errors import ChangeInProgress, Conflict, NotFound, PrerequisiteMissing, ProviderError, VolumeUnavailable
from iarnet.models.base import AppName, ComponentName, PlainText, Value
from iarnet.models.project import is_visible
from iarnet.models.reconciliation import ProviderDriftReport, ReconcileRequest
from iarnet.models.volume import VolumeRecord
from iarnet.models.volume_helper import is_volume_helper
from iarnet.planning.drift import CHANGING_STATUSES
from iarnet.planning.unconfirmed_volumes import select_unconfirmed_volumes

router = Router(prefix="/api/v1/volumes", tags=["volumes"])


class VolumeList(Value):
    """List of volumes."""

    volumes: list[VolumeView]


class VolumeConfirmation(Value):
    """The location of a component's data."""

    component: ComponentName = Field(examples=["db"])
    provider: PlainText = Field(default="", description="The provider that the volumes have moved to, if any.")


class ConfirmedVolumes(Value):
    """The volumes whose location was confirmed."""

    volumes: list[VolumeRecord] = Field(
        examples=[[{"app": "shop", "key": "db/data", "provider_id": "rack-2", "epoch": 3, "is_unconfirmed": False}]]
    )


@router.get(
    "",
    operation_id="listVolumes",
    summary="List volumes",
    responses=error_responses(),
    dependencies=[require("volume.read", "app")],
)
async def list_volumes(
    context: ContextDep, access: AccessDep, apps: VisibleAppsDep, projects: VisibleProjectsDep, app: PlainText = ""
) -> VolumeList:
    """Return all volumes, or those of one application, including deleted applications."""
    if app:
        await access.authorize("app", app)
    found = await list_volume_views(context, app)
    visible = (v for v in found if (is_visible(v.project, projects) if v.project else is_visible(v.app, apps)))
    return VolumeList(volumes=found if app else list(visible))


@router.delete(
    "/{app}/{component}/{volume}",
    operation_id="deleteVolume",
    summary="Delete a volume",
    status_code=204,
    responses=error_responses(NotFound, Conflict, ChangeInProgress, ProviderError, PrerequisiteMissing),
    dependencies=[require("volume.delete", "app")],
)
async def delete_volume(
    app: PlainText,
    component: PlainText,
    volume: PlainText,
    *,
    context: ContextDep,
    starter: StarterDep,
    runs: RunsDep,
    provider: PlainText = "",
    force: bool = False,
) -> None:
    """Delete an orphaned volume with its data. `provider` is required if several providers have the volume.

    With `force`, also delete an idle volume. If the provider is unavailable, `force` deletes only the record, which
    otherwise ties the component to that provider.
    """
    key = f"{component}/{volume}"
    found = await _find_volume(context, app, key, provider)
    if found.copy_of:
        hint = "The node deletes it when it is unused for long, or the disk is nearly full."
        raise Conflict(f"Volume {found.name} is a cached copy of {found.copy_of}.", where=found.name, hint=hint)
    if found.project and found.state != "orphaned":
        hint = f"Remove both with `iarnet {found.kind}s rm {component}`."
        raise Conflict(f"Volume {found.name} belongs to the {found.kind} {component}.", where=found.name, hint=hint)
    if any(each.name == app and each.status in CHANGING_STATUSES for each in await context.store.apps.list()):
        hint = f"Wait for it to end; follow it with `iarnet status {app}`."
        raise ChangeInProgress(f"A change of {app} is in progress.", where=app, hint=hint)
    states = await context.store.providers.list_states()
    if not any(state.info.id == found.provider_id and state.status == "active" for state in states):
        if not force:
            raise VolumeUnavailable(
                f"Volume {found.name} is on provider {found.provider_id}, which is unavailable.",
                where=found.provider_id,
                hint="Restore the provider, or add --force to abandon all data in the volume and delete its record.",
            )
        await context.store.volumes.delete(app, found.provider_id, [key])
        return
    _require_unused(found, force)
    run = await starter.reconcile(ReconcileRequest(provider_id=found.provider_id, delete_volume=found.name))
    report: ProviderDriftReport = await runs.result(run.workflow_id, run.run_id, ProviderDriftReport)
    if problems := [finding.problem for finding in report.findings if finding.outcome != "done"]:
        hint = "Remove any container that mounts it, wait for the running change, and try again."
        raise Conflict(f"Volume {found.name} was not deleted: {problems[0]}", where=found.name, hint=hint)


@router.post(
    "/{app}/confirm",
    operation_id="confirmVolumes",
    summary="Confirm the location of volumes",
    responses=error_responses(NotFound, Conflict, ProviderError),
    dependencies=[require("app.move", "app")],
)
async def confirm_volumes(app: AppName, body: VolumeConfirmation, context: ContextDep) -> ConfirmedVolumes:
    """Tell a restored node where a component's volumes are, so that it may start the component. No data changes."""
    store, epoch = context.store, (await context.store.apps.get(app)).epoch
    unconfirmed = select_unconfirmed_volumes(await store.volumes.list(app))
    records = [record for record in unconfirmed if record.key.partition("/")[0] == body.component]
    if not records:
        hint = f"`iarnet volumes ls {app}` lists the components that have volumes."
        raise NotFound(f"No volume of {app}/{body.component} needs a confirmation.", where="component", hint=hint)
    if body.provider:
        keys = await _select_existing_keys(context, app, body.provider, {record.key for record in records})
        records = [VolumeRecord(app=app, key=key, provider_id=body.provider, epoch=epoch) for key in sorted(keys)]
    await _require_no_other_user(context, app, records)
    await store.volumes.confirm(records, exclusive=bool(body.provider))
    return ConfirmedVolumes(volumes=[record.model_copy(update={"is_unconfirmed": False}) for record in records])


async def _select_existing_keys(context: ApiContext, app: str, provider_id: str, keys: set[str]) -> set[str]:
    """Return the keys of the volumes that a provider has, or all if only a worker can ask it."""
    if not any(state.info.id == provider_id for state in await context.store.providers.list_states()):
        hint = "List the providers with `iarnet providers ls`. Add it again if it is newer than the node's backup."
        raise NotFound(f"Provider {provider_id!r} not found.", where="provider", hint=hint)
    try:
        provider = context.providers.get(provider_id)
    except NotFound:
        return keys
    found = await provider.list_managed_objects(context.owner)
    if existing := keys & {
        each.name for each in found if (each.kind, each.app, each.misnamed) == ("volume", app, False)
    }:
        return existing
    hint = f"`iarnet volumes ls {app}` lists the copies."
    raise NotFound(f"Provider {provider_id} has no volume {app}/{min(keys)}.", where="provider", hint=hint)


async def _require_no_other_user(context: ApiContext, app: str, records: list[VolumeRecord]) -> None:
    """Raise `Conflict` if an instance on a reachable provider mounts another copy of one of the volumes."""
    states = await context.store.providers.list_states()
    active = {state.info.id for state in states if state.status == "active" and state.info.runs_containers}
    for provider in (each for each in context.providers.all() if each.info.id in active):
        id = provider.info.id
        keys = {record.key for record in records if record.provider_id != id}
        for instance in await provider.list_instances(context.owner, app) if keys else ():
            if keys.intersection(instance.volumes) and not is_volume_helper(instance.name):
                hint = (
                    f"Pass `--provider {id}` to use that copy, or remove the instance with `iarnet node reconcile`."
                )
                raise Conflict(f"{instance.name} uses the copy on {id}.", where="provider", hint=hint)


async def _find_volume(context: ApiContext, app: str, key: str, provider: str) -> VolumeView:
    name = f"{app}/{key}"
    views = await list_volume_views(context, app, measure=False)
    found = [view for view in views if view.name == name and provider in ("", view.provider_id)]
    if not found:
        raise NotFound(f"Volume {name!r} not found.", where=name, hint="List volumes with `iarnet volumes ls`.")
    if len(found) > 1:
        providers = ", ".join(view.provider_id for view in found)
        raise Conflict(f"Volume {name} exists on {providers}.", where=name, hint="Choose one with --provider.")
    return found[0]


def _require_unused(volume: VolumeView, force: bool) -> None:
    if volume.state == "in-use":
        hint = f"Run `iarnet apps stop {volume.app}` first."
        raise Conflict(f"Volume {volume.name} is in use.", where=volume.name, hint=hint)
    if volume.state == "idle" and not force:
        hint = f"Add --force to delete it with all its data; {volume.component} then starts with an empty volume."
        raise Conflict(f"{volume.app} needs volume {volume.name} when it starts.", where=volume.name, hint=hint)
