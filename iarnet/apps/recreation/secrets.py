"""The names under which the secrets of a manifest are stored, all of them within one project."""

import re
from collections.abc import AsyncIterator, Mapping
from contextlib import asynccontextmanager

from iarnet.data.backups.manifests import list_secret_references
from iarnet.models.backup_manifest import BackupManifest
from iarnet.secrets.base import (
    SecretStore,
    app_secret_prefix,
    find_secret_app,
    qualify_secret_name,
    split_secret_name,
)
from iarnet.store.base import Store
from iarnet.store.secret_projects import find_secret_projects


async def map_secret_names(
    store: Store, secrets: SecretStore, manifest: BackupManifest, *, project: str, apps: Mapping[str, str]
) -> dict[str, str]:
    """Return the stored name here of each secret that a manifest uses.

    `apps` has the new names of its application and of the bound resources. A name that would be the node's or
    another project's, or that another application does not have yet, moves below `restored/APP/`. This also applies
    to an administrator, who has not chosen those names.
    """
    origin = manifest.backup.app
    names = {name for name in manifest.secrets if find_secret_app(name) == origin}
    names |= list_secret_references(manifest.configuration, manifest.revision) if manifest.configuration else set()
    mapped = {}
    for name in names:
        given = "/".join(re.findall(r"[A-Za-z0-9_.-]+", split_secret_name(name)[1])) or "unnamed"
        if (owner := find_secret_app(given)) and owner in apps:
            given = app_secret_prefix(apps[owner]) + given.removeprefix(app_secret_prefix(owner))
        stored = qualify_secret_name(project, given)
        is_own = (await find_secret_projects(store, [stored]))[stored] == project
        if not (is_own and (owner in (None, origin) or await secrets.get_version(stored))):
            kind = "credentials/" if given.startswith("credentials/") else ""
            stored = qualify_secret_name(project, f"{kind}restored/{apps[origin]}/{given.removeprefix(kind)}")
        mapped[name] = stored
    return mapped


@asynccontextmanager
async def add_secrets(secrets: SecretStore, values: Mapping[str, str], notes: list[str]) -> AsyncIterator[None]:
    """Store the secrets that do not exist, and delete them again if the block fails. Note those that differ."""
    added = set()
    try:
        for name, value in sorted(values.items()):
            if not await secrets.get_version(name):
                added.add(name)
                await secrets.put(name, value)
            elif await secrets.get(name) != value:
                notes.append(f"The secret {split_secret_name(name)[1]} keeps its value, which is not the backup's.")
        yield
    except BaseException:
        for name in added:
            # Deleting a secret also deletes those below it, which may be older.
            if added.issuperset(await secrets.names(name)):
                await secrets.delete(name)
        raise
