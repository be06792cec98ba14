"""The `node backup` commands. They use the node's files, and not its API."""

from collections.abc import Iterator
from contextlib import contextmanager
from datetime import UTC, datetime
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Annotated

import typer

from iarnet.cli.session import IGNORED_CONFIG_NOTE, CliSession, get_session
from iarnet.config.settings import LoadedSettings, Settings
from iarnet.errors import BackupError, InvalidInput, NotFound
from iarnet.models.quantity import format_size

if TYPE_CHECKING:
    from iarnet.data.backups.node_backups import NodeBackup
    from iarnet.data.backups.restic import ResticRepository

_S3_CREDENTIALS = ("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY")
_S3_OPTIONS = ("AWS_SESSION_TOKEN", "AWS_DEFAULT_REGION")
_now = partial(datetime.now, UTC)

_RepositoryArgument = Annotated[
    str,
    typer.Argument(
        metavar="REPOSITORY",
        help="A directory, or the URL of an S3 bucket with an optional prefix.",
        show_default=False,
    ),
]
_KeyFileOption = Annotated[
    Path, typer.Option("--key-file", metavar="FILE", help="File with the repository's password.", show_default=False)
]


def back_up_node(
    ctx: typer.Context,
    repository: _RepositoryArgument,
    key_file: _KeyFileOption,
    init: Annotated[bool, typer.Option("--init", help="Create the repository if it does not exist.")] = False,
    keep: Annotated[
        int | None, typer.Option(min=1, metavar="N", help="Delete all but the newest N backups of this node.")
    ] = None,
) -> None:
    """Back up the local node's store, keys and task files.

    The node may be running. The data of applications is not included; see `iarnet backups`.
    """
    import asyncio

    from workers.process.data_directory import require_data_format

    session = get_session(ctx)
    loaded = load_local_settings(session)
    data_dir = loaded.settings.data_dir.resolve()
    if not data_dir.is_dir():
        raise NotFound(f"There is no node in {data_dir}.", where="--data-dir", hint="Name the node's data directory.")
    with report_file_errors():
        require_data_format(data_dir)
    for path in (key_file, *(() if _is_url(repository) else (Path(repository),))):
        if (session.cwd / path).resolve().is_relative_to(data_dir):
            message = f"{path} is in the data directory, so it would be lost with the node."
            raise InvalidInput(message, where=str(path), hint="Keep it on another disk or machine.")
    with _create_work_dir(data_dir) as work_dir:
        target = _describe_repository(session, loaded.settings, repository, key_file, work_dir)
        backup, expired = asyncio.run(_back_up(loaded, target, init=init, keep=keep))
    text = f"Backed up node {backup.node} as {backup.id} ({format_size(backup.size_bytes)})."
    text += f" Deleted {', '.join(each.id for each in expired)}." if expired else ""
    _report_missing_files(session, backup)
    session.output.print_result({"backup": backup, "deleted": expired}, text)


def list_node_backups(ctx: typer.Context, repository: _RepositoryArgument, key_file: _KeyFileOption) -> None:
    """List the backups of nodes in a repository."""
    import asyncio

    from iarnet.data.backups.node_backups import find_repository, list_backups

    session = get_session(ctx)
    with _create_work_dir(None) as work_dir:
        source = _describe_repository(session, load_local_settings(session).settings, repository, key_file, work_dir)
        backups = asyncio.run(list_backups(asyncio.run(find_repository(source))))
    if session.output.json or not backups:
        return session.output.print_result({"backups": backups}, "No backups.")
    rows = ((b.id, b.node, _format_time(b.created_at), format_size(b.size_bytes), b.version) for b in backups)
    return session.output.print_table(("id", "node", "created", "size", "version"), rows)


def restore_node(
    ctx: typer.Context,
    repository: _RepositoryArgument,
    key_file: _KeyFileOption,
    id: Annotated[str, typer.Option("--id", metavar="ID", help="The backup. Defaults to the newest.")] = "",
) -> None:
    """Restore a node's backup into an empty data directory.

    The backed-up node must not run any more. Afterwards, start its service, or run `iarnet up`.
    """
    import asyncio

    from iarnet.data.backups.node_archive import CONFIG_COPY
    from workers.process.data_directory import lock_data_directory
    from workers.recovery.restored_directory import require_empty_directory

    session = get_session(ctx)
    settings, output = load_local_settings(session).settings, session.output
    with report_file_errors():
        require_empty_directory(settings.data_dir)
        with lock_data_directory(settings.data_dir), _create_work_dir(settings.data_dir) as work_dir:
            source = _describe_repository(session, settings, repository, key_file, work_dir)
            backup, is_store_restored = asyncio.run(_restore(settings, source, id))
    text = f"Restored node {backup.node} as of {_format_time(backup.created_at)} into {settings.data_dir}."
    if not is_store_restored:
        text = f"Restored the keys of node {backup.node}. Its database has survived, and was left as it is."
    if (config := settings.data_dir / CONFIG_COPY).exists():
        output.print_note(f"The node's configuration file is now {config}. It is not loaded from there.")
    _report_missing_files(session, backup)
    if backup.node != settings.node_name:
        output.print_note(f"Set node_name to {backup.node}, or the node becomes {settings.node_name}.", "yellow")
    text += " Start its service, or run `iarnet up`."
    output.print_result({"backup": backup, "is_store_restored": is_store_restored}, text)


def _report_missing_files(session: CliSession, backup: "NodeBackup") -> None:
    if count := backup.missing_task_files:
        note = f"warning: The backup lacks {count} of the uploads and outputs, which tasks.directory did not have."
        session.output.print_note(note, "yellow")


async def _back_up(
    loaded: LoadedSettings, repository: "ResticRepository", *, init: bool, keep: int | None
) -> "tuple[NodeBackup, list[NodeBackup]]":
    from iarnet.data.backups.node_archive import write_archive
    from iarnet.data.backups.node_backups import expire_backups, upload_backup

    file = repository.work_dir / "node.tar"
    manifest = await write_archive(loaded.settings, loaded.config_files, file, _now)
    try:
        await repository.open(create=init)
    except NotFound as error:
        raise NotFound(error.message, where=error.where, hint=f"{error.hint} To create it, add --init.") from error
    backup = await upload_backup(repository, file, manifest)
    return backup, await expire_backups(repository, backup, keep) if keep else []


async def _restore(settings: Settings, repository: "ResticRepository", id: str) -> "tuple[NodeBackup, bool]":
    from iarnet.data.backups.node_archive import read_manifest, restore_archive
    from iarnet.data.backups.node_backups import download_backup, find_repository, list_backups, select_backup
    from workers.recovery.restored_directory import require_stopped_node, take_over_processes

    repository = await find_repository(repository)
    backup, file = select_backup(await list_backups(repository), id), repository.work_dir / "node.tar"
    await download_backup(repository, backup, file)
    previous = read_manifest(file).data_dir
    if previous.resolve() != settings.data_dir.resolve():  # this process holds that lock
        require_stopped_node(previous)
    is_store_restored = await restore_archive(settings, file, _now)
    await take_over_processes(previous, settings.data_dir)
    return backup, is_store_restored


def load_local_settings(session: CliSession) -> LoadedSettings:
    """Load the settings of the node on this machine. Raises `InvalidInput` if another node is selected."""
    if session.server or session.context:
        hint = "Run it on the node's machine, and select the node with --data-dir or --config."
        raise InvalidInput("This command does not work through a node's API.", where="--server", hint=hint)
    if session.ignores_config_file and not session.output.json:
        session.output.print_note(f"warning: {IGNORED_CONFIG_NOTE}.", style="yellow")
    return session.load()


def _describe_repository(
    session: CliSession, settings: Settings, location: str, key_file: Path, work_dir: Path
) -> "ResticRepository":
    from iarnet.data.backups.restic import ResticRepository

    if not (password := (session.cwd / key_file).read_text(errors="replace").strip()) or not password.isprintable():
        hint = "Write a long random password to it, such as the output of `openssl rand -hex 32`."
        raise InvalidInput(f"{key_file} does not contain one line of text.", where="--key-file", hint=hint)
    credentials = {key: value for key in (*_S3_CREDENTIALS, *_S3_OPTIONS) if (value := session.environ.get(key))}
    if _is_url(location) and not credentials.keys() >= {*_S3_CREDENTIALS}:
        hint = f"Set the environment variables {' and '.join(_S3_CREDENTIALS)}."
        raise InvalidInput("The credentials of the bucket are missing.", where="REPOSITORY", hint=hint)
    return ResticRepository(
        name=location,
        location=f"s3:{location}" if _is_url(location) else str(session.cwd / location),
        password=password,
        credentials=credentials,
        work_dir=work_dir,
        program=settings.backups.restic,
    )


def _is_url(location: str) -> bool:
    """Tell a bucket from a directory. Raises `InvalidInput` for any other URL."""
    scheme, separator, rest = location.partition("://")
    if separator and (scheme not in ("http", "https") or "@" in rest):
        hint = "Use a directory, or a URL without credentials such as https://s3.example.com/bucket/node."
        raise InvalidInput("The repository's URL is not supported.", where="REPOSITORY", hint=hint)
    return bool(separator)


@contextmanager
def _create_work_dir(parent: Path | None) -> Iterator[Path]:
    """Yield a private temporary directory. The archive has keys, so it must stay in the data directory."""
    from tempfile import TemporaryDirectory

    from iarnet.data.backups.node_archive import WORK_DIR_PREFIX

    with report_file_errors(), TemporaryDirectory(prefix=WORK_DIR_PREFIX, dir=parent) as directory:
        yield Path(directory)


@contextmanager
def report_file_errors() -> Iterator[None]:
    """Turn an `OSError` into an error with a next step."""
    try:
        yield
    except OSError as error:
        hint = "Check the path, its permissions and the free space. Run this as the node's user."
        raise BackupError(f"Cannot use a file: {error.strerror}.", where=error.filename or "", hint=hint) from error


def _format_time(time: datetime) -> str:
    return f"{time:%Y-%m-%d %H:%M:%S} UTC"
