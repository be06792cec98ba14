"""The commands that back up and restore a node, with the real restic and without a running node."""

import asyncio
import hashlib
import json
import os
import ssl
import tarfile
import tracemalloc
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from functools import partial
from pathlib import Path
from shutil import copytree

import pytest
from typer.testing import CliRunner, Result

from iarnet.config.settings import Settings
from iarnet.data.backups.node_archive import NodeManifest, restore_archive
from iarnet.errors import InvalidConfig
from iarnet.models.move import Move, MovePlan
from iarnet.models.task_files import FileSet
from iarnet.secrets.encrypted_store import EncryptedSecretStore
from iarnet.store.factory import open_store
from iarnet.store.schema_upgrade import HEAD_REVISION
from iarnet.traffic.certificates.self_signed import ensure_self_signed
from tests.contract.store.builders import GIT
from tests.support.cli import app as program
from tests.support.data.backups import damage_largest_pack, require_restic
from tests.support.data.s3_server import ACCESS_KEY, SECRET_KEY, run_s3_server
from tests.support.migrations import hash_directory, set_revision
from tests.support.postgres import temporary_cluster
from tests.support.stores import new_store
from workers.adapters.identity import NodeIdentity
from workers.process.data_directory import lock_data_directory

pytestmark = pytest.mark.needs("debian-package")

now = partial(datetime.now, UTC)


@dataclass
class Machine:
    """A directory with the data directory `old`, the password file `key`, and a backup in `repository`."""

    root: Path

    def call(
        self, data_dir: str | Path, *words: str, repository: str | Path = "repository", **environ: str
    ) -> Result:
        location = str(repository) if "://" in str(repository) else str(self.root / repository)
        arguments = ["--json", "node", "backup", words[0], location, "--key-file", str(self.root / "key"), *words[1:]]
        base = {"HOME": str(self.root), "IARNET_DATA_DIR": str(self.root / data_dir), "IARNET_NODE_NAME": "one"}
        return CliRunner().invoke(program, arguments, env=base | environ, catch_exceptions=False)


async def create_node(directory: Path) -> None:
    store = await new_store(directory / "iarnet.db", now)
    await store.installation.get_or_create_owner("one-1")
    secrets = EncryptedSecretStore.open(store.secrets, directory / "secrets.key")
    await secrets.put("password", "hunter22")
    await store.apps.create("shop", GIT)
    plan = MovePlan(components=("db",), source="a", target="b")
    await store.moves.create(Move(id="0" * 12, app="shop", plan=plan, run_id="r", spare_copy="b", started_at=now()))
    (directory / "network").mkdir()
    (directory / "network" / "node.key").write_text("identity")
    await NodeIdentity(directory, store.installation, secrets).save()
    await store.aclose()
    ensure_self_signed(directory / "self-signed.crt", directory / "self-signed.key", hosts=["one.test"], now=now())
    (directory / "config.yaml").write_text("agent: {region: north}")


async def require_restored(directory: Path, url: str = "") -> None:
    store = await open_store(url or f"sqlite:///{directory}/iarnet.db", now)
    try:
        secrets = EncryptedSecretStore.open(store.secrets, directory / "secrets.key")
        assert await secrets.get("password") == "hunter22"
        await NodeIdentity(directory, store.installation, secrets).load()
        assert (await store.moves.get("0" * 12)).keeps_spare_copy, "the move may have switched since"
    finally:
        await store.aclose()
    assert (directory / "network" / "node.key").read_text() == "identity"
    assert "north" in (directory / "config.restored.yaml").read_text()
    ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER).load_cert_chain(
        directory / "self-signed.crt", directory / "self-signed.key"
    )


def read_error(result: Result) -> str:
    assert result.exit_code, result.output
    return str(json.loads(result.stderr.splitlines()[-1])["error"]["code"])


@pytest.fixture(scope="module")
def machine(tmp_path_factory: pytest.TempPathFactory) -> Machine:
    require_restic()
    machine = Machine(tmp_path_factory.mktemp("machine"))
    asyncio.run(create_node(machine.root / "old"))
    (machine.root / "key").write_text("correct horse\n")
    assert read_error(machine.call("old", "create")) == "NotFound", "a disk that is not mounted has no repository"
    done = machine.call("old", "create", "--init")
    assert done.exit_code == 0, done.output
    return machine


def test_restore_overwrites_nothing_and_leaves_nothing_after_a_failure(machine: Machine, tmp_path: Path) -> None:
    new, key = tmp_path / "new", (machine.root / "old" / "secrets.key").read_bytes()
    assert read_error(machine.call("old", "restore")) == "Conflict"
    with lock_data_directory(machine.root / "old"):
        assert "still running" in machine.call(new, "restore").stderr
    (tmp_path / "wrong").write_text("wrong")
    assert read_error(machine.call(new, "restore", "--key-file", str(tmp_path / "wrong"))) == "WrongBackupKey"
    assert read_error(machine.call(new, "restore", "--id", "12345678")) == "NotFound"
    damage_largest_pack(copytree(machine.root / "repository", tmp_path / "damaged"))
    assert read_error(machine.call(new, "restore", repository=tmp_path / "damaged")) == "BackupCorrupt"
    assert read_error(machine.call(new, "restore", IARNET_SECRETS__KEY_FILE=str(tmp_path / "wrong"))) == "Conflict"
    unusable = f"sqlite:///{tmp_path}/wrong/iarnet.db"
    assert read_error(machine.call(new, "restore", IARNET_DATABASE_URL=unusable)) == "PrerequisiteMissing"
    assert sorted(each.name for each in new.rglob("*") if each.is_file()) == ["format", "node.lock"]

    assert machine.call(new, "restore").exit_code == 0
    asyncio.run(require_restored(new))
    assert (machine.root / "old" / "secrets.key").read_bytes() == key == (new / "secrets.key").read_bytes()


@pytest.mark.parametrize(
    ("revision", "message"),
    [("0165_from_0164", "pre-release"), ("9999", "newer"), (f"9999_from_{HEAD_REVISION}", "newer")],
)
async def test_backup_of_another_version_restores_nothing(tmp_path: Path, revision: str, message: str) -> None:
    await create_node(tmp_path / "old")
    for name in ("new", "work"):
        (tmp_path / name).mkdir()
    manifest = NodeManifest(node="one", owner="one-1", version="0.1.0", data_dir=tmp_path / "old", created_at=now())
    (tmp_path / "old" / "manifest.json").write_text(manifest.model_dump_json())
    set_revision(tmp_path / "old" / "iarnet.db", revision, "DELETE")
    with tarfile.open(file := tmp_path / "work" / "node.tar", "w") as archive:
        for name in ("manifest.json", "iarnet.db", "secrets.key"):
            archive.add(tmp_path / "old" / name, name)
    before = hash_directory(tmp_path / "new")
    with pytest.raises(InvalidConfig, match=f"backup was written by a {message} version") as raised:
        await restore_archive(Settings(data_dir=tmp_path / "new"), file, now)
    assert ("--id" in raised.value.hint, hash_directory(tmp_path / "new")) == (True, before)


def test_files_of_tasks_are_restored_and_missing_ones_reported(machine: Machine, tmp_path: Path) -> None:
    old, size = tmp_path / "old", 40_000_001
    names = ("outputs.abc.1.1", f"upload.{'a' * 32}", f"upload.{'b' * 32}")

    async def create_indexes() -> None:
        await create_node(old)
        store = await open_store(f"sqlite:///{old}/iarnet.db", now)
        for name in names:
            await store.task_files.put_upload(FileSet(id=name, archive=name, files=()), now() + timedelta(hours=1))
        await store.aclose()

    def hash_files(directory: Path) -> dict[str, bytes]:
        return {each.name: hashlib.sha256(each.read_bytes()).digest() for each in directory.iterdir()}

    asyncio.run(create_indexes())
    (files := old / "task-files").mkdir()
    (files / names[0]).write_bytes(os.urandom(size))
    (files / names[1]).write_bytes(b"input")
    expected = hash_files(files)
    (files / "outputs.abc.2.2").write_bytes(b"a partial transfer")
    call = partial(machine.call, repository=tmp_path / "repository")
    tracemalloc.start()
    try:
        results = [call(old, "create", "--init"), call(tmp_path / "new", "restore")]
        peak = tracemalloc.get_traced_memory()[1]
    finally:
        tracemalloc.stop()
    assert [json.loads(each.stdout)["backup"]["missing_task_files"] for each in results] == [1, 1]
    assert (hash_files(tmp_path / "new" / "task-files"), peak < size) == (expected, True), peak

    elsewhere = {"IARNET_TASKS__DIRECTORY": str(tmp_path / "disk")}
    unusable = f"sqlite:///{machine.root}/key/iarnet.db"
    assert call(tmp_path / "other", "restore", IARNET_DATABASE_URL=unusable, **elsewhere).exit_code
    assert not hash_files(tmp_path / "disk")
    assert call(tmp_path / "other", "restore", **elsewhere).exit_code == 0
    assert hash_files(tmp_path / "disk") == expected


def test_backup_needs_the_right_key_and_another_place(machine: Machine, tmp_path: Path) -> None:
    assert read_error(machine.call("old", "create", "--init", repository="old/inside")) == "InvalidInput"
    assert read_error(machine.call(tmp_path, "create")) == "NotFound"
    (tmp_path / "other.key").touch(mode=0o600)
    (tmp_path / "other.key").write_text("A" * 43 + "=")
    failed = machine.call("old", "create", IARNET_SECRETS__KEY_FILE=str(tmp_path / "other.key"))
    assert read_error(failed) == "InvalidConfig"


def test_retention_spares_other_nodes(machine: Machine, tmp_path: Path) -> None:
    call = partial(machine.call, repository=copytree(machine.root / "repository", tmp_path / "repository"))
    other = json.loads(call("old", "create", IARNET_NODE_NAME="two").stdout)["backup"]
    newest = json.loads(call("old", "create", "--keep", "1").stdout)
    assert len(newest["deleted"]) == 1
    assert json.loads(call("old", "ls").stdout)["backups"] == [newest["backup"], other]
    assert "several nodes" in call(tmp_path / "new", "restore").stderr


def test_postgresql_is_filled_once_and_then_kept(machine: Machine, tmp_path: Path) -> None:
    with temporary_cluster() as server:
        url = f"{server}/postgres"
        for name, is_store_restored in (("first", True), ("second", False)):
            done = machine.call(tmp_path / name, "restore", IARNET_DATABASE_URL=url)
            assert json.loads(done.stdout)["is_store_restored"] == is_store_restored, done.output
            asyncio.run(require_restored(tmp_path / name, url))
        call = partial(machine.call, repository=tmp_path / "repository")
        assert call(tmp_path / "first", "create", "--init", IARNET_DATABASE_URL=url).exit_code == 0


@pytest.mark.needs("third-party")
def test_bucket(machine: Machine, tmp_path: Path) -> None:
    with run_s3_server(tmp_path / "s3") as url:
        call = partial(machine.call, repository=f"{url}/nodes/one", AWS_ACCESS_KEY_ID=ACCESS_KEY)
        assert read_error(call("old", "create", AWS_SECRET_ACCESS_KEY="")) == "InvalidInput"
        for data_dir, *words in (("old", "create", "--init"), (str(tmp_path / "new"), "restore")):
            done = call(data_dir, *words, AWS_SECRET_ACCESS_KEY=SECRET_KEY)
            assert done.exit_code == 0, done.output
    asyncio.run(require_restored(tmp_path / "new"))
