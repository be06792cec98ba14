"""The names under which the secrets of a manifest are stored, all of them within one project."""

import re
from collections.abc import AsyncIterator, Mapping
from contextlib import asynccontextmanager

from iarnet.data.backups.manifests import find_git_credential, list_secret_references
from iarnet.models.backup_manifest import BackupManifest
from iarnet.models.credential import CredentialScope, get_server_url
from iarnet.secrets.base import (
    SecretStore,
    app_secret_prefix,
    find_secret_app,
    qualify_secret_name,
    split_secret_name,
)
from iarnet.secrets.credentials import is_mountable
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
    credential = find_git_credential(manifest.configuration) if manifest.configuration else None
    mapped = {}
    for name in names:
        given = "/".join(re.findall(r"[A-Za-z0-9_.-]+", split_secret_name(name)[1])) or "unnamed"
        if (owner := find_secret_app(given)) and owner in apps:
            given = app_secret_prefix(apps[owner]) + given.removeprefix(app_secret_prefix(owner))
        stored = qualify_secret_name(project, given)
        is_own = (await find_secret_projects(store, [stored]))[stored] == project
        # The backup's own value takes the place of a secret that has become a credential since.
        is_own &= name == credential or await is_mountable(secrets, stored)
        if not (is_own and (owner in (None, origin) or await secrets.get_version(stored))):
            kind = "credentials/" if given.startswith("credentials/") else ""
            stored = qualify_secret_name(project, f"{kind}restored/{apps[origin]}/{given.removeprefix(kind)}")
        mapped[name] = stored
    return mapped


def map_credential_scopes(manifest: BackupManifest, names: Mapping[str, str]) -> dict[str, CredentialScope]:
    """Return the scope of a manifest's Git credential by its name here. Without one, it is for its own server."""
    configuration = manifest.configuration
    if not (configuration and (name := find_git_credential(configuration))):
        return {}
    scope = manifest.credential_scope or CredentialScope(
        purpose="git", urls=(get_server_url(configuration.source.url),)
    )
    return {names[name]: scope}


@asynccontextmanager
async def add_secrets(
    secrets: SecretStore, values: Mapping[str, str], scopes: Mapping[str, CredentialScope], notes: list[str]
) -> AsyncIterator[None]:
    """Store the secrets that do not exist, and delete them again if the block fails. Note those that differ."""
    added = set()
    try:
        for name, value in sorted(values.items()):
            if not await secrets.get_version(name):
                added.add(name)
                await secrets.put(name, value, scopes.get(name))
            elif await secrets.get(name) != value:
                notes.append(f"The secret {split_secret_name(name)[1]} keeps its value, which is not the backup's.")
        yield
    except BaseException:
        for name in added:
            # Deleting a secret also deletes those below it, which may be older.
            if added.issuperset(await secrets.names(name)):
                await secrets.delete(name)
        raise
