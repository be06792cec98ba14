"""Routes for an application's overrides, which apply without a commit."""

from fastapi import Request

from api.deps import ContextDep
from api.errors import error_responses
from api.permissions import authorize_resource, require
from api.router import Router
from api.schemas.requests import OverridesPatch
from api.secret_scope import SecretScopeDep
from api.validation.resource_apps import ORDINARY_APP
from iarnet.analysis.overrides import parse_capabilities, validate_override_values
from iarnet.errors import NotFound
from iarnet.models.access import Resource
from iarnet.models.app import AppOverrides
from iarnet.models.base import AppName
from iarnet.models.component import UNPRIVILEGED_CAPABILITIES
from iarnet.secrets.base import split_secret_name

router = Router(prefix="/api/v1/apps/{app}/settings", tags=["settings"], responses=error_responses(NotFound))


@router.get("", operation_id="getSettings", summary="Get overrides", dependencies=[require("app.configure", "app")])
async def get_overrides(app: AppName, context: ContextDep) -> AppOverrides:
    """Return an application's overrides. Secrets appear by name only."""
    return _with_given_names((await context.store.apps.get(app)).settings)


@router.patch(
    "",
    operation_id="patchSettings",
    summary="Update overrides",
    dependencies=[require("app.configure", "app"), ORDINARY_APP],
)
async def patch_overrides(
    app: AppName, patch: OverridesPatch, context: ContextDep, scope: SecretScopeDep, request: Request
) -> AppOverrides:
    """Merge overrides for the next deployment. Setting a key's value clears its secret, and vice versa."""
    old = (await context.store.apps.get(app)).settings
    validate_override_values({key: value for key, value in patch.values.items() if value})
    # Otherwise the next deployment by someone who has the permission would approve them unseen.
    if any(_grants_privileges(key, value) for key, value in patch.values.items() if value != old.values.get(key)):
        await authorize_resource(request, "app.add_capabilities", Resource(kind="app", name=app))
    secrets = await scope.require_all(patch.secrets)
    settings = AppOverrides(
        values=_merge(old.values, patch.values, patch.secrets),
        secrets=_merge(old.secrets, secrets, patch.values),
        observed={key: value for key, value in old.observed.items() if key not in patch.values},
        pending=old.pending,
        inherited=tuple(key for key in old.inherited if key not in patch.values and key not in patch.secrets),
    )
    await context.store.apps.set_overrides(app, settings)
    return await get_overrides(app, context)


def _grants_privileges(key: str, value: str | None) -> bool:
    is_capabilities = key.partition(".")[2] == "capabilities"
    return is_capabilities and not UNPRIVILEGED_CAPABILITIES.issuperset(parse_capabilities(value or ""))


def _with_given_names(overrides: AppOverrides) -> AppOverrides:
    """Return the overrides with the secret names that a request would use."""
    secrets = {key: split_secret_name(stored)[1] for key, stored in overrides.secrets.items()}
    return overrides.model_copy(update={"secrets": secrets})


def _merge(old: dict[str, str], new: dict[str, str | None], other: dict[str, str | None]) -> dict[str, str]:
    taken = {key for key, value in other.items() if value is not None}
    merged = old | new
    return {k: v for k, v in merged.items() if (v if k in new else k not in taken) and v is not None}
