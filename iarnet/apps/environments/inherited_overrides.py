"""The parts of inheritance that belong to a deployment. The store keeps the overrides themselves up to date."""

from iarnet.models.app import AppOverrides, Revision
from iarnet.models.variables import is_variable_secret
from iarnet.models.workflow_io import ChangeRequest
from iarnet.planning.inheritance import inherit_overrides, move_variable_secret, restore_inherited
from iarnet.planning.override_merge import merge_overrides
from iarnet.secrets.base import SecretStore
from iarnet.store.base import Store


async def merge_with_inherited(store: Store, overrides: AppOverrides, request: ChangeRequest) -> AppOverrides:
    """Merge a request into overrides. In an environment, a key that it removes gets the inherited value again."""
    merged = merge_overrides(overrides, request)
    removed = {*request.settings, *request.secrets} - {*merged.values, *merged.secrets}
    environment = await store.environments.find(request.app) if removed else None
    if environment is None or environment.parent is None:
        return merged
    parent = await store.apps.get(environment.parent)
    return restore_inherited(merged, inherit_overrides(merged, parent.settings, environment), removed)


async def copy_inherited_secrets(store: Store, secrets: SecretStore, revision: Revision) -> None:
    """Copy the secret variables that a revision inherits, because references resolve only in their application."""
    overrides = revision.settings
    names = [name for key, name in overrides.secrets.items() if key in overrides.inherited]
    missing = [name for name in filter(is_variable_secret, names) if not await secrets.get_version(name)]
    environment = await store.environments.find(revision.app) if missing else None
    if environment is None or environment.parent is None:
        return
    for name in missing:
        # A parent that has inherited it too has no copy before its own next deployment.
        for original in (move_variable_secret(name, app) for app in (environment.parent, environment.base)):
            if await secrets.get_version(original):
                await secrets.put(name, await secrets.get(original))
                break
