"""What the API refuses before it starts a backup or a restore, and what it passes on to the workflow."""

from pathlib import Path
from typing import Any
from unittest.mock import AsyncMock

import httpx
import pytest

from activities.change_starter import ChangeStarter
from api.context import ApiContext
from iarnet.data.backups.targets import BackupTargets
from iarnet.errors import InvalidUrl
from iarnet.models.backup_target import BackupTarget
from iarnet.models.source import GitSource
from tests.support.data.backups import build_backup
from tests.support.users import add_user, bearer

KEYS = {"access_key_secret": "a", "secret_key_secret": "b"}


@pytest.mark.parametrize(
    ("target", "code"),
    [
        ({"location": "/etc"}, "Forbidden"),
        ({"location": "http://s3.example.com/bucket"} | KEYS, "Forbidden"),
        ({"location": "https://user:password@s3.example.com/bucket"} | KEYS, "InvalidUrl"),
        ({"location": "https://s3.example.com:99999/bucket"} | KEYS, "InvalidUrl"),
        ({"location": "rclone:remote:path"}, "InvalidUrl"),
        ({"location": "https://s3.example.com/bucket"}, "InvalidInput"),
        ({"location": "https://s3.example.com/bucket"} | KEYS, "NotFound"),
    ],
)
async def test_project_administrator_cannot_add(
    api_context: ApiContext, client: httpx.AsyncClient, target: dict[str, Any], code: str
) -> None:
    headers = bearer(await add_user(api_context, "ann", "administrator", "default"))
    response = await client.post("/api/v1/backup-targets", json={"name": "offsite"} | target, headers=headers)
    assert response.json()["code"] == code
    assert await api_context.store.backup_policies.list_targets() == []


@pytest.mark.parametrize("host", ["localhost", "169.254.169.254", "[::1]"])
async def test_private_address_is_refused_at_every_use(api_context: ApiContext, tmp_path: Path, host: str) -> None:
    store, target = api_context.store, {"name": "offsite", "project": "default", "kind": "s3"}
    await store.backup_policies.add_target(BackupTarget.model_validate(target | {"location": f"https://{host}/b"}))
    targets = BackupTargets(store, api_context.secrets, directory=tmp_path, work_dir=tmp_path, program="restic")
    with pytest.raises(InvalidUrl, match="metadata" if host.startswith("169.") else "private network"):
        await targets.open_for_reading(build_backup(target="offsite"))


@pytest.mark.parametrize("host", ["169.254.169.254", "[::ffff:169.254.169.254]", "100.100.100.200", "168.63.129.16"])
async def test_metadata_address_is_refused_for_administrators(
    api_context: ApiContext, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, host: str
) -> None:
    monkeypatch.setattr("asyncio.open_connection", lambda *_: pytest.fail("The address was contacted."))
    store, target = api_context.store, {"name": "offsite", "project": "default", "kind": "s3", "allows_private": True}
    await store.backup_policies.add_target(BackupTarget.model_validate(target | {"location": f"http://{host}/b"}))
    targets = BackupTargets(store, api_context.secrets, directory=tmp_path, work_dir=tmp_path, program="restic")
    with pytest.raises(InvalidUrl, match="cloud metadata"):
        await targets.open_for_reading(build_backup(target="offsite"))


async def test_backup_stays_in_its_project(api_context: ApiContext, client: httpx.AsyncClient) -> None:
    store = api_context.store
    await store.projects.create("blue")
    await store.apps.create("other", GitSource(url="https://example.com/other.git"), project="blue")
    backup = await store.backups.add(build_backup(resource={"type": "postgres", "settings": {}}))
    response = await client.post(f"/api/v1/backups/{backup.id}/restore", json={"into": "other", "replace": True})
    assert response.json()["code"] == "AlreadyExists"


async def test_incomplete_backup_is_not_restored(api_context: ApiContext, client: httpx.AsyncClient) -> None:
    backup = await api_context.store.backups.add(build_backup(status="failed"))
    response = await client.post(f"/api/v1/backups/{backup.id}/restore", json={"replace": True})
    assert (response.status_code, "has the status failed" in response.text) == (409, True)


async def test_restore_gets_the_options_and_what_its_caller_may_not_do(
    api_context: ApiContext, client: httpx.AsyncClient, monkeypatch: pytest.MonkeyPatch
) -> None:
    start = AsyncMock(return_value="a" * 32)
    monkeypatch.setattr(ChangeStarter, "start", start)
    backup = await api_context.store.backups.add(build_backup(manifest="0" * 8))
    operator = bearer(await add_user(api_context, "olga", "operator", "default"))

    options = {"into": "twin", "safety_backup": "none"}
    response = await client.post(f"/api/v1/backups/{backup.id}/restore", json=options, headers=operator)

    assert response.status_code == 202, response.text
    _, request = start.call_args.args
    assert request.app == "twin"
    assert request.safety_backup == "none"
    assert {"app.add_capabilities", "node.read_files"} <= set(request.denied_actions)
    assert "app.create" not in request.denied_actions
