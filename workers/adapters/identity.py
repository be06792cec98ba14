"""Keeps the files by which other nodes recognize this one in its store, for the next leader; see decision 0344."""

import asyncio
import json
import os
from collections.abc import Iterator
from contextlib import contextmanager
from hashlib import sha256
from pathlib import Path

from iarnet.errors import StoreUnavailable
from iarnet.secrets.encrypted_store import EncryptedSecretStore
from iarnet.store.interfaces.installation import InstallationRepository

_MEMBERSHIP = "network/membership.json"
_PATTERNS = (
    "network/node.key",
    _MEMBERSHIP,
    *(f"{directory}/{name}" for directory in ("gateway", "gateway/*") for name in ("tunnel.pem", "tunnel-port")),
)
_VERSION_FILE = "identity_version"
_PURPOSE = "node identity"


class NodeIdentity:
    """The node's key, its membership, and the keys and ports of its gateways' tunnels.

    The leader works on files in its data directory, and the store has an encrypted copy of them. The file
    `identity_version` names the copy from which the files descend.
    """

    def __init__(self, data_dir: Path, rows: InstallationRepository, secrets: EncryptedSecretStore) -> None:
        self._data_dir = data_dir
        self._rows = rows
        self._secrets = secrets
        self._files: dict[str, str] = {}
        self._is_saved = False
        self._lock = asyncio.Lock()

    async def load(self) -> None:
        """Replace the files with the store's copy, unless this data directory has made that copy.

        In that case, the files are at least as new, and a file that an operator has deleted stays deleted.

        Raises:
            InvalidConfig: The copy was encrypted with another key.
            StoreUnavailable: The store or a file cannot be read or written.
        """
        sealed = await self._rows.get_identity()
        if sealed is None or await asyncio.to_thread(self._read_version) == sha256(sealed).hexdigest():
            return
        await asyncio.to_thread(self._write_files, self._decrypt(sealed))
        # The new version tells the former leader that its files are outdated.
        await self.save()

    async def save(self) -> None:
        """Copy the files to the store if they have changed. Raises `StoreUnavailable`."""
        async with self._lock:
            # A data directory that is lost while the node runs must not take the store's copy with it.
            files = self._files | await asyncio.to_thread(self._read_files)
            if self._is_saved and files == self._files:
                return
            self._files, self._is_saved = files, False
            await self._rows.put_identity(sealed := self._secrets.encrypt(json.dumps(files).encode(), _PURPOSE))
            await asyncio.to_thread(self._write_file, _VERSION_FILE, sha256(sealed).hexdigest())
            self._is_saved = True

    async def is_member(self) -> bool:
        """Return whether the store's copy says that the node is a member of a network. Raises like `load`."""
        files = self._decrypt(sealed) if (sealed := await self._rows.get_identity()) else {}
        return bool(json.loads(files.get(_MEMBERSHIP, "{}")).get("enrollment"))

    def _decrypt(self, sealed: bytes) -> dict[str, str]:
        files: dict[str, str] = json.loads(self._secrets.decrypt(sealed, _PURPOSE))
        return files

    def _list_names(self) -> list[str]:
        return [str(path.relative_to(self._data_dir)) for each in _PATTERNS for path in self._data_dir.glob(each)]

    def _read_version(self) -> str:
        with _translate_file_errors():
            return file.read_text() if (file := self._data_dir / _VERSION_FILE).exists() else ""

    def _read_files(self) -> dict[str, str]:
        with _translate_file_errors():
            # Latin-1 preserves any bytes.
            return {name: (self._data_dir / name).read_bytes().decode("latin-1") for name in self._list_names()}

    def _write_files(self, files: dict[str, str]) -> None:
        for name, content in files.items():
            self._write_file(name, content)
        with _translate_file_errors():
            for name in {*self._list_names()} - files.keys():
                (self._data_dir / name).unlink()

    def _write_file(self, name: str, content: str) -> None:
        path = self._data_dir / name
        draft = path.with_name(f"{path.name}.new")
        with _translate_file_errors():
            for parent in reversed(Path(name).parents):
                (self._data_dir / parent).mkdir(mode=0o700, exist_ok=True)
            with os.fdopen(os.open(draft, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o600), "wb") as file:
                file.write(content.encode("latin-1"))
                file.flush()
                os.fsync(file.fileno())
            draft.replace(path)
            directory = os.open(path.parent, os.O_RDONLY)
            try:
                os.fsync(directory)
            finally:
                os.close(directory)


@contextmanager
def _translate_file_errors() -> Iterator[None]:
    try:
        yield
    except OSError as error:
        raise StoreUnavailable(
            f"Cannot copy the node's identity: {error.strerror}.",
            where=error.filename or "data_dir",
            hint="Check the free space and the permissions of the data directory.",
        ) from error
