"""The archive of a node: a tar file with a manifest, its keys, its store and the files of tasks (decision 0194)."""

import os
import tarfile
from collections.abc import AsyncIterator, Iterator, Sequence
from contextlib import ExitStack, asynccontextmanager, contextmanager
from functools import partial
from pathlib import Path
from shutil import copyfile, copyfileobj
from typing import IO

from sqlalchemy import make_url

from iarnet import __version__
from iarnet.config.locations import CERTIFICATE_FILE_NAME, KEY_FILE_NAME
from iarnet.config.settings import Settings
from iarnet.errors import BackupCorrupt, Conflict, NotFound
from iarnet.models.base import Timestamp, Value
from iarnet.secrets.encrypted_store import EncryptedSecretStore
from iarnet.store.base import Clock
from iarnet.store.database import Database, format_database_url
from iarnet.store.factory import open_database, open_store
from iarnet.store.schema_upgrade import require_supported_file
from iarnet.store.secrets import SqlSecretRepository
from iarnet.store.snapshots import find_owner, list_task_archives, load_snapshot, write_snapshot

CONFIG_COPY = "config.restored.yaml"
"""The node's configuration file in a restored data directory. It is not loaded, because it may name old paths."""

WORK_DIR_PREFIX = ".node-backup-"
"""Starts the name of the temporary directory that a backup or a restore has in the data directory."""

_MANIFEST, _STORE, _KEY = "manifest.json", "iarnet.db", "secrets.key"
_TASK_FILES = "task-files"
_CHUNK_BYTES = 1 << 18


class NodeManifest(Value):
    """The origin of an archive. `owner` is the label of the node's containers and volumes.

    `missing_task_files` counts the uploads and outputs that the store lists and `tasks.directory` did not have.
    """

    node: str
    owner: str
    version: str
    data_dir: Path
    created_at: Timestamp
    missing_task_files: int = 0


async def write_archive(settings: Settings, config_files: Sequence[Path], file: Path, clock: Clock) -> NodeManifest:
    """Prepare the archive of a node, which may be running, in `file` and next to it. `stream_archive` reads it.

    Raises:
        NotFound: The node has no store or no key.
        InvalidConfig: The key does not decrypt the store's secrets.
        StoreUnavailable: The database does not respond.
        OSError: A file cannot be read or written.
    """
    snapshot, started_at = file.with_name(_STORE), clock()
    owner = await _find_owner(settings.database_url)
    if owner is None or not settings.secrets.key_file.exists():
        where = str(settings.secrets.key_file) if owner else format_database_url(make_url(settings.database_url))
        hint = "Run this on the node's machine, with the node's --data-dir, --config and environment variables."
        raise NotFound(f"There is no node's {'key' if owner else 'store'} at {where}.", where=where, hint=hint)
    async with _open(settings.database_url) as database:
        await EncryptedSecretStore.open(SqlSecretRepository(database, clock), settings.secrets.key_file).check()
        # On SQLite, a write would block the node. On PostgreSQL, a read is not a transaction.
        await (database.write if settings.shares_store else database.read)(partial(write_snapshot, file=snapshot))
    manifest = NodeManifest(
        node=settings.node_name,
        owner=owner,
        version=__version__,
        data_dir=settings.data_dir.absolute(),
        created_at=started_at,
        missing_task_files=_link_task_files(settings, snapshot, file.with_name(_TASK_FILES)),
    )
    file.with_name(_MANIFEST).write_text(manifest.model_dump_json(indent=1))
    files = _locate_keys(settings) | ({CONFIG_COPY: config_files[0]} if config_files else {})
    with tarfile.open(file, "w", dereference=True) as archive:
        for name, path in {_MANIFEST: file.with_name(_MANIFEST), _STORE: snapshot, **files}.items():
            if path.exists():
                with path.open("rb") as content:  # opened first, because the node may replace the file
                    archive.addfile(archive.gettarinfo(arcname=name, fileobj=content), content)
    snapshot.unlink()
    return manifest


def stream_archive(file: Path) -> Iterator[bytes]:
    """Yield the archive that `write_archive` has prepared. The files of tasks join it here, so they need no copy."""
    for path in sorted(file.with_name(_TASK_FILES).iterdir()):
        member = tarfile.TarInfo(f"{_TASK_FILES}/{path.name}")
        member.size, member.mode = path.stat().st_size, 0o600
        yield member.tobuf()
        yield from _read_chunks(path, member.size)
        yield bytes(-member.size % tarfile.BLOCKSIZE)
    yield from _read_chunks(file, file.stat().st_size)


def read_manifest(file: Path) -> NodeManifest:
    """Return the manifest of an archive. Raises `BackupCorrupt`."""
    with _read_archive(file) as archive:
        return NodeManifest.model_validate_json(_open_member(archive, _MANIFEST).read(), extra="ignore")


async def restore_archive(settings: Settings, file: Path, clock: Clock) -> bool:
    """Put an archive's content where the settings say. Nothing is overwritten, and a failure leaves nothing.

    Returns:
        False if the database has survived with the node's store, which is newer than the archive's and is kept.

    Raises:
        Conflict: The database or a key file belongs to another node.
        BackupCorrupt: The archive is malformed.
        InvalidConfig: The archive is from a pre-release or a newer version.
        OSError: A file cannot be written.
    """
    manifest, snapshot = read_manifest(file), file.with_name(_STORE)
    owner = await _find_owner(settings.database_url)
    if owner not in (None, manifest.owner):
        where = format_database_url(make_url(settings.database_url))
        hint = "Set database_url to an empty database."
        raise Conflict(f"The database belongs to another installation, {owner}.", where=where, hint=hint)
    with ExitStack() as undo:
        with _read_archive(file) as archive:
            with snapshot.open("xb") as target:
                copyfileobj(_open_member(archive, _STORE), target)
            require_supported_file(snapshot, "backup", where="--id", allow_newer=False)
            for name, path in (_locate_keys(settings) | {CONFIG_COPY: settings.data_dir / CONFIG_COPY}).items():
                if name == _KEY or name in archive.getnames():
                    _create_private_file(path, _open_member(archive, name).read(), undo)
            _restore_task_files(archive, settings.task_file_storage.directory, undo)
        if owner is None:
            await _prepare_snapshot(snapshot, clock)
            undo.callback(_remove_files, [p for p in _list_sqlite_files(settings.database_url) if not p.exists()])
            async with _open(settings.database_url) as database:
                await database.write(partial(load_snapshot, file=snapshot, taken_at=manifest.created_at, now=clock()))
        undo.pop_all()
    return owner is None


def _link_task_files(settings: Settings, snapshot: Path, directory: Path) -> int:
    """Keep the files that a snapshot lists, which the node may delete at any time. Return how many are missing."""
    directory.mkdir()
    missing = 0
    for name in list_task_archives(snapshot):
        source = settings.task_file_storage.directory / name
        try:
            try:
                os.link(source, directory / name)
            except OSError:  # another file system, or one without hard links
                copyfile(source, directory / name)
        except FileNotFoundError:
            missing += 1
    return missing


def _read_chunks(path: Path, size: int) -> Iterator[bytes]:
    with path.open("rb") as content:
        while size:
            if not (chunk := content.read(min(size, _CHUNK_BYTES))):
                raise Conflict(f"{path.name} changed during the backup.", where=path.name, hint="Back up again.")
            size -= len(chunk)
            yield chunk


def _restore_task_files(archive: tarfile.TarFile, directory: Path, undo: ExitStack) -> None:
    for member in archive.getnames():
        parent, _, name = member.rpartition("/")
        # No name is used twice, so a file that has survived has the same content.
        if parent != _TASK_FILES or (path := directory / name).exists():
            continue
        directory.mkdir(mode=0o700, parents=True, exist_ok=True)
        incomplete = directory / f"{WORK_DIR_PREFIX}incomplete"
        undo.callback(_remove_files, [incomplete, path])
        with os.fdopen(os.open(incomplete, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o600), "wb") as target:
            copyfileobj(_open_member(archive, member), target)
            target.flush()
            os.fsync(target.fileno())
        incomplete.rename(path)


def _locate_keys(settings: Settings) -> dict[str, Path]:
    """Return the path of each key file by its name in the archive. Clients pin the self-signed certificate."""
    self_signed = {name: settings.data_dir / name for name in (CERTIFICATE_FILE_NAME, KEY_FILE_NAME)}
    return {_KEY: settings.secrets.key_file, "token": settings.token_file, **self_signed}


async def _find_owner(url: str) -> str | None:
    # Opening a SQLite file would create it.
    if (files := _list_sqlite_files(url)) and not files[0].exists():
        return None
    async with _open(url) as database:
        return await database.read(find_owner)


def _list_sqlite_files(url: str) -> list[Path]:
    path = make_url(url).database if url.startswith("sqlite") else None
    return [Path(f"{path}{suffix}") for suffix in ("", "-wal", "-shm") if path]


def _remove_files(paths: list[Path]) -> None:
    for path in filter(Path.exists, paths):
        path.unlink()


@asynccontextmanager
async def _open(url: str) -> AsyncIterator[Database]:
    database = open_database(url)
    try:
        yield database
    finally:
        await database.aclose()


async def _prepare_snapshot(snapshot: Path, clock: Clock) -> None:
    """Upgrade the schema, and keep the node from deleting the copy of a move, which may since have switched to it."""
    store = await open_store(f"sqlite:///{snapshot}", clock)
    try:
        for move in await store.moves.list_moves(only_open=True):
            if move.spare_copy:
                await store.moves.update(move.id, lambda each: each.model_copy(update={"keeps_spare_copy": True}))
    finally:
        await store.aclose()


@contextmanager
def _read_archive(file: Path) -> Iterator[tarfile.TarFile]:
    try:
        with tarfile.open(file, "r:") as archive:
            yield archive
    except (tarfile.TarError, KeyError, ValueError) as error:
        hint = "Choose another one with --id. `iarnet node backup ls` lists them."
        raise BackupCorrupt("The backup is not the archive of a node.", where="--id", hint=hint) from error


def _open_member(archive: tarfile.TarFile, name: str) -> IO[bytes]:
    if (content := archive.extractfile(name)) is None:
        raise KeyError(name)
    return content


def _create_private_file(path: Path, content: bytes, undo: ExitStack) -> None:
    if path.exists():
        if path.read_bytes().strip() != content.strip():
            hint = "Move it aside, or configure another path."
            raise Conflict(f"{path} exists, and differs from the file in the backup.", where=str(path), hint=hint)
        return
    path.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
    with os.fdopen(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600), "wb") as file:
        undo.callback(path.unlink)
        file.write(content)
        file.flush()
        os.fsync(file.fileno())
