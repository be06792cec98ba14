"""Restores that create an application from a manifest, which anyone with the target's key can write."""

import json
import re
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any

import pytest
from temporalio.client import Client

from iarnet.data.backups.manifests import MANIFEST_PATH, MANIFEST_TAG
from iarnet.models.app import AppOverrides
from iarnet.models.backup import RESTORE_WORKFLOW, Backup, RestoreRequest
from iarnet.models.credential import CredentialScope
from tests.workflows.backup_harness import BackupHarness, declare_component, run_backup_harness
from tests.workflows.move_harness import APP

pytestmark = pytest.mark.needs("debian-package")

CREDENTIAL = "tls/node-key"
SECRET = "sk-live-4c1d7e"


@pytest.fixture
async def harness(client: Client, tmp_path: Path) -> AsyncIterator[BackupHarness]:
    """Yield a node with a credential, the target `nas`, and an application."""
    async with run_backup_harness(client, tmp_path) as running:
        await running.secrets.put(CREDENTIAL, SECRET)
        await running.add_target("nas", tmp_path / "nas")
        await running.deploy_components(files=declare_component())
        yield running


async def read_manifest(harness: BackupHarness, backup: Backup) -> dict[str, Any]:
    repository = await harness.targets.open_for_reading(backup)
    return dict(json.loads(await repository.read_file(backup.manifest, MANIFEST_PATH, 1 << 20)))


async def import_forgery(harness: BackupHarness, backup: Backup, manifest: dict[str, Any], id: str) -> None:
    """Store a manifest as that of another backup with this ID, and let the node find it."""

    async def stream() -> AsyncIterator[bytes]:
        yield json.dumps(manifest | {"backup": manifest["backup"] | {"id": id}}).encode()

    repository = await harness.targets.open_for_reading(backup)
    await repository.write(MANIFEST_PATH, stream(), [MANIFEST_TAG, f"backup={id}", f"app={APP}"])
    await harness.scan_target(backup.target)


async def test_manifest_omits_the_credentials_that_the_overrides_name(harness: BackupHarness) -> None:
    # One credential belongs to the node, and one to the project.
    await harness.secrets.put("s3/key", SECRET, CredentialScope(purpose="backup"))
    secrets = {"files.env.NODE_KEY": CREDENTIAL, "files.env.S3_KEY": "s3/key"}
    await harness.store.apps.set_overrides(APP, AppOverrides(secrets=secrets))

    manifest = await read_manifest(harness, await harness.back_up(target="nas"))

    assert manifest["configuration"]["overrides"]["secrets"] == secrets
    assert SECRET not in json.dumps(manifest), "the project's administrators can read the target's key"


async def test_backup_of_a_newer_version_is_refused(harness: BackupHarness) -> None:
    backup = await harness.back_up(target="nas")
    manifest = await read_manifest(harness, backup)
    newer_id = "f" * 12
    await import_forgery(harness, backup, manifest | {"version": 1000}, newer_id)
    instances = await harness.instances(APP)

    error = await harness.run(RESTORE_WORKFLOW, RestoreRequest(app=APP, backup_id=newer_id), f"change.{APP}")

    assert error
    assert error.type == "BackupTooNew"
    assert "Upgrade this node" in str(error.details)
    assert await harness.instances(APP) == instances


async def test_forged_manifest_gains_neither_a_credential_nor_a_permission(harness: BackupHarness) -> None:
    backup = await harness.back_up(target="nas")
    instances = await harness.instances(APP)
    await harness.store.projects.claim_app_name("twin", "default")

    async def restore_forgery(number: int, manifest: dict[str, Any]) -> str:
        """Restore a manifest as an operator, which must change nothing. Return the error's code and message."""
        id = f"{number:012x}"
        await import_forgery(harness, backup, manifest, id)
        denied_actions = ("app.add_capabilities", "node.read_files")
        restore = await harness.try_restore(id, "twin", denied_actions=denied_actions)
        assert restore.failure
        assert [app.name for app in await harness.store.apps.list()] == [APP]
        assert await harness.instances(APP) == instances
        return f"{restore.failure.code}: {restore.failure.message}"

    # The name of the node's credential leads to another secret, which does not exist.
    thieving = await read_manifest(harness, backup)
    thieving["revision"]["overrides"] = {"secrets": {"files.env.KEY": CREDENTIAL}}
    assert f"restored/twin/{CREDENTIAL}" in await restore_forgery(1, thieving)

    privileged = await read_manifest(harness, backup)
    privileged["revision"]["overrides"] = {"values": {"files.capabilities": "SYS_ADMIN"}}
    assert re.match(r"Forbidden: .*app\.add_capabilities", await restore_forgery(2, privileged))

    local = await read_manifest(harness, backup)
    local["configuration"]["source"]["url"] = "file:///etc/a@[b]"
    assert re.match(r"Forbidden: .*node\.read_files", await restore_forgery(3, local))


async def test_application_returns_on_a_node_without_its_provider(client: Client, tmp_path: Path) -> None:
    for name in ("old", "new"):
        (tmp_path / name).mkdir()
    async with run_backup_harness(client, tmp_path / "old") as old:
        await old.activate(old.far)
        await old.add_target("nas", tmp_path / "nas")
        await old.deploy_components(files=declare_component(placement={"provider": "far"}))
        (old.far.get_path("files/data") / "note").write_text("saved")
        backup = await old.back_up(target="nas")

    async with run_backup_harness(client, tmp_path / "new") as new:
        await new.add_target("nas", tmp_path / "nas")
        await new.store.projects.claim_app_name(APP, "default")

        restore = await new.restore(backup.id)

        assert "files.placement.provider is now `any`" in " ".join(restore.notes)
        assert new.locate("files") == ["near"]
        assert new.read_files() == {"note": "saved"}
