"""A manifest is untrusted input, and those in targets must stay readable."""

import json
import traceback
from contextlib import aclosing
from functools import partial
from pathlib import Path
from typing import Any

import pytest

from iarnet.apps.recreation.resources import ResourceRecreator
from iarnet.apps.recreation.secrets import add_secrets, map_credential_scopes, map_secret_names
from iarnet.data.backups.manifests import parse_manifest
from iarnet.data.resources.catalog import ResourceCatalog
from iarnet.errors import BackupCorrupt, BackupTooNew, Conflict, InvalidUrl
from iarnet.models.backup import Restore, RestoreRequest
from iarnet.models.backup_manifest import BackupManifest, BoundResource
from iarnet.models.credential import CredentialScope
from iarnet.secrets.encrypted_store import EncryptedSecretStore, MemoryCiphertextStore
from tests.support.data.backups import MIDNIGHT
from tests.support.stores import new_store

# Never regenerate this file: targets hold manifests like it.
VERSION_1 = Path(__file__).with_name("manifest-v1.json")
ID, SECRET = "000000000001", "sk-live-4c1d7e"


def parse_changed(path: str, value: Any) -> BackupManifest:
    document = node = json.loads(VERSION_1.read_bytes())
    *parents, last = path.split(".")
    for key in parents:
        node = node[int(key) if key.isdigit() else key]
    node[last] = value
    return parse_manifest(json.dumps(document).encode(), ID)


def test_first_version_is_readable() -> None:
    manifest = parse_manifest(VERSION_1.read_bytes(), ID)
    assert manifest.secrets["payments/key"] == SECRET
    assert SECRET not in repr(manifest)


@pytest.mark.parametrize(
    ("path", "value", "error"),
    [
        ("version", 2, BackupTooNew),
        ("configuration.version", 2, BackupTooNew),
        ("configuration.rate_limits", SECRET, BackupTooNew),
        ("secrets", [SECRET], BackupCorrupt),
        ("backup.id", "000000000002", BackupCorrupt),
        ("backup.status", "deleting", BackupCorrupt),
        ("backup.parts.0.stream.snapshot", "--password-command=reboot", BackupCorrupt),
        ("backup.parts.0.volume", "../../etc", BackupCorrupt),
        ("revision.components.web.volumes.0.key", "/etc", BackupCorrupt),
        ("revision.components.web.volumes.0.key", "web/file.settings", BackupCorrupt),
        ("configuration.routes.beta.headers", {"a\nb": "c"}, BackupCorrupt),
        ("configuration.service_configs.web", {"a": "b" * 2**21}, BackupCorrupt),
        ("resources", {}, BackupCorrupt),
    ],
)
def test_manifest_is_refused_without_repeating_it(path: str, value: Any, error: type[Exception]) -> None:
    with pytest.raises(error) as raised:
        parse_changed(path, value)
    assert SECRET not in "".join(traceback.format_exception(raised.value))


@pytest.mark.parametrize(
    ("project", "name", "stored"),
    [
        ("default", "apps/shop/db/password", "apps/copy/db/password"),
        ("default", "@projects/blue/payments/key", "payments/key"),
        ("blue", "payments/key", "@projects/blue/payments/key"),
        ("default", "apps/foreign/db/password", "restored/copy/apps/foreign/db/password"),
        ("blue", "apps/foreign/db/password", "apps/foreign/db/password"),
        ("blue", "apps/foreign/cache/password", "@projects/blue/restored/copy/apps/foreign/cache/password"),
        ("default", "authority/key", "restored/copy/authority/key"),
        ("default", "@backups/blue/local", "backups/blue/local"),
        ("default", "@projects/default/@projects/blue/key", "projects/blue/key"),
        ("default", "credentials/provider-cloud", "credentials/restored/copy/provider-cloud"),
    ],
)
async def test_secret_stays_in_the_project(tmp_path: Path, project: str, name: str, stored: str) -> None:
    secrets = EncryptedSecretStore(MemoryCiphertextStore(), bytes(32))
    await secrets.put("apps/foreign/db/password", SECRET)
    manifest = parse_changed("configuration.overrides.secrets", {"web.env.KEY": name})
    async with aclosing(await new_store(tmp_path / "iarnet.db", lambda: MIDNIGHT)) as store:
        await store.projects.create("blue")
        await store.projects.claim_app_name("foreign", "blue")
        await store.projects.claim_app_name("copy", project)
        assert (await map_secret_names(store, secrets, manifest, project=project, apps={"shop": "copy"}))[
            name
        ] == stored


async def test_restore_mounts_no_credential(tmp_path: Path) -> None:
    secrets = EncryptedSecretStore(MemoryCiphertextStore(), bytes(32))
    await secrets.put("s3/key", SECRET, CredentialScope(purpose="backup"))
    manifest = parse_changed("configuration.overrides.secrets", {"web.env.KEY": "s3/key"})
    async with aclosing(await new_store(tmp_path / "iarnet.db", lambda: MIDNIGHT)) as store:
        names = await map_secret_names(store, secrets, manifest, project="default", apps={"shop": "copy"})
    assert names["s3/key"] == "restored/copy/s3/key"
    async with add_secrets(secrets, {"credentials/git": SECRET}, map_credential_scopes(manifest, names), []):
        scope = await secrets.get_scope("credentials/git")
    assert scope == CredentialScope(purpose="git", urls=("https://git.example.org",))


async def test_existing_secrets_are_neither_overwritten_nor_deleted() -> None:
    secrets, notes = EncryptedSecretStore(MemoryCiphertextStore(), bytes(32)), list[str]()
    await secrets.put("payments/key", "current")
    with pytest.raises(Conflict):
        async with add_secrets(secrets, dict.fromkeys(("payments", "payments/key", "new"), SECRET), {}, notes):
            raise Conflict("A later step has failed.")
    assert (await secrets.get("payments/key"), await secrets.get_version("new")) == ("current", None)
    assert notes == ["The secret payments/key keeps its value, which is not the backup's."]


async def test_external_resource_on_a_private_address_needs_the_permission(tmp_path: Path) -> None:
    secrets = EncryptedSecretStore(MemoryCiphertextStore(), bytes(32))
    bound = BoundResource(kind="external", type="postgres", url="postgresql://app@10.0.0.5/app", password=SECRET)
    restore = Restore(id=ID, backup_id=ID, app="shop", actor="ann", run_id="run", created_at=MIDNIGHT)
    async with aclosing(await new_store(tmp_path / "iarnet.db", lambda: MIDNIGHT)) as store:
        create = partial(
            ResourceRecreator,
            store=store,
            secrets=secrets,
            catalog=ResourceCatalog(),
            restore=restore,
            project="default",
        )
        denied = RestoreRequest(app="shop", backup_id=ID, denied_actions=("node.attach_resources",))
        with pytest.raises(InvalidUrl):
            await create(request=denied).prepare("main", bound)
        await create(request=RestoreRequest(app="shop", backup_id=ID)).prepare("main", bound)
        resource = await store.resources.get("main")
    assert (resource.url, await secrets.get(resource.password_secret or "")) == (bound.url, SECRET)
