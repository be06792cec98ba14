"""The targets of a project, and the restic repositories behind them."""

import asyncio
from contextlib import suppress
from pathlib import Path
from urllib.parse import urlsplit
from weakref import WeakValueDictionary

from iarnet.data.backups.restic import ResticRepository
from iarnet.errors import BackupError, BackupTargetFull, BackupTargetUnavailable, NotFound, SourceError
from iarnet.models.backup import Backup
from iarnet.models.backup_target import LOCAL_TARGET, BackupTarget
from iarnet.runtime.ssrf_guard import resolve_host_addresses
from iarnet.secrets.base import SecretStore
from iarnet.secrets.credentials import read_credential
from iarnet.store.base import Store

KEY_LENGTH = 43  # 256 bits of letters and digits
_CONNECT_TIMEOUT_S = 15.0
_PRIVATE_HINT = "Use a public address, or let an administrator of all projects add the target."


class BackupTargets:
    """Opens targets on this node. `directory` holds each project's `local` target, and `program` is restic."""

    def __init__(self, store: Store, secrets: SecretStore, *, directory: Path, work_dir: Path, program: str) -> None:
        self._store = store
        self._secrets = secrets
        self._directory = directory
        self._work_dir = work_dir
        self._program = program
        self._locks: WeakValueDictionary[str, asyncio.Lock] = WeakValueDictionary()

    async def get(self, project: str, name: str) -> BackupTarget:
        """Return a target. Raises `NotFound`."""
        if name == LOCAL_TARGET:
            return build_local_target(self._directory, project)
        return await self._store.backup_policies.get_target(project, name)

    async def open_for_writing(self, project: str, name: str) -> tuple[ResticRepository, str]:
        """Return a target's repository and its ID.

        A missing repository is created only for `local`, and for a target that has never been opened. Otherwise a
        disk that is not mounted would silently be replaced by the directory below it.

        Raises:
            InvalidUrl: The target's host has an address that it may not use.
            IarnetError: As `ResticRepository.open`.
        """
        target = await self.get(project, name)
        # Two processes that initialize one repository would leave it with two master keys.
        async with self._locks.setdefault(target.location, asyncio.Lock()):
            if not target.repository_id:
                await self._secrets.ensure(target.key_secret, KEY_LENGTH)
            repository = await self._connect(target)
            found = await repository.open(create=not target.repository_id)
        _require_same_repository(target, found)
        return repository, found

    async def identify(self, target: BackupTarget) -> str:
        """Return the ID of a new target's repository, also if it is full. Raises as `open_for_writing`."""
        try:
            return (await self.open_for_writing(target.project, target.name))[1]
        except BackupTargetFull:
            with suppress(NotFound):
                return await (await self._connect(target)).read_id()
            raise

    async def open_for_listing(self, target: BackupTarget) -> ResticRepository:
        """Return a target's repository without writing a lock. Raises as `open_for_writing`."""
        repository = await self._connect(target)
        _require_same_repository(target, await repository.read_id())
        return repository

    async def open_for_reading(self, backup: Backup) -> ResticRepository:
        """Return the repository that holds a backup, also if it is too full for a lock.

        Raises:
            NotFound: This node finds no repository there, or another one.
            IarnetError: As `open_for_writing`.
        """
        repository = await self._connect(await self.get(backup.project, backup.target))
        try:
            found = await repository.open()
        except BackupTargetFull:
            found = await repository.read_id()
        if found != backup.repository_id:
            raise NotFound(
                f"The backup target {backup.target} no longer holds the repository of backup {backup.id}.",
                where=repository.location,
                hint=f"Node {backup.node} wrote it. Put that repository at this location.",
            )
        return repository

    async def _connect(self, target: BackupTarget) -> ResticRepository:
        credentials: dict[str, str] = {}
        if target.kind == "s3":
            await _require_reachable(target)
            names = {"AWS_ACCESS_KEY_ID": target.access_key_secret, "AWS_SECRET_ACCESS_KEY": target.secret_key_secret}
            for variable, name in names.items():
                credentials[variable], _ = await read_credential(self._secrets, name, "backup", target.location)
            # Without them, restic would fall back to the role of the node's machine.
            if not all(credentials.values()):
                message = f"A credential of the backup target {target.name} is empty."
                raise BackupError(message, where=target.name, hint="Set it with `iarnet env secrets set`.")
        return ResticRepository(
            name=target.name,
            location=f"s3:{target.location}" if target.kind == "s3" else target.location,
            password=await self._secrets.get(target.key_secret),
            credentials=credentials | ({"AWS_DEFAULT_REGION": target.region} if target.region else {}),
            work_dir=self._work_dir,
            program=self._program,
        )


def build_local_target(directory: Path, project: str) -> BackupTarget:
    """Return a project's `local` target."""
    return BackupTarget(name=LOCAL_TARGET, project=project, kind="directory", location=str(directory / project))


def _require_same_repository(target: BackupTarget, found: str) -> None:
    name = target.name
    if target.repository_id not in ("", found):
        hint = "Check that the right disk or bucket is in place, or add it as a new target."
        raise BackupError(f"The backup target {name} now holds another repository.", where=name, hint=hint)


async def _require_reachable(target: BackupTarget) -> None:
    """Check the addresses of an S3 target, and connect once, because restic retries for many minutes.

    restic resolves the name again. A target without `allows_private` has an HTTPS URL, so a name that is rebound to
    a private address fails the check of the certificate.
    """
    url = urlsplit(target.location)
    host, port = url.hostname or "", url.port or (443 if url.scheme == "https" else 80)
    try:
        addresses = await resolve_host_addresses(host, port, allow_private=target.allows_private, hint=_PRIVATE_HINT)
    except SourceError as error:
        raise BackupTargetUnavailable(error.message, where=target.name, hint=error.hint) from error
    problem = ""
    for address in addresses:
        try:
            async with asyncio.timeout(_CONNECT_TIMEOUT_S):
                _, writer = await asyncio.open_connection(address, port)
        except OSError as error:
            problem = error.strerror or "timeout"
        else:
            writer.close()
            return
    hint = "Check its address and that it is running, then try again."
    message = f"The backup target {target.name} is unreachable: {problem}."
    raise BackupTargetUnavailable(message, where=target.location, hint=hint)
