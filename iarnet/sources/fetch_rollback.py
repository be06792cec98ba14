"""Rollback of a failed fetch, so that it leaves nothing in the repository."""

import shutil
from pathlib import Path
from typing import ClassVar

from iarnet.sources.git_objects import LFS_DIRECTORY


class GitFetchRollback:
    """A context manager around a fetch into `REFS` that restores the repository if the fetch fails."""

    REFS: ClassVar[str] = "refs/iarnet-new"

    def __init__(self, repository: Path) -> None:
        self._repository = repository
        self._shallow = repository / "shallow"
        self._shallow_backup = repository / "shallow.before"
        self._packs = repository / "objects" / "pack"

    def __enter__(self) -> None:
        self._remove_temporary_files()
        self._files_before = self._list_files()
        if self._shallow.exists():
            shutil.copyfile(self._shallow, self._shallow_backup)

    def __exit__(self, kind: type[BaseException] | None, *_: object) -> None:
        if kind is not None:
            self._roll_back()
        self._remove_temporary_files()

    def _roll_back(self) -> None:
        """Restore the previous state without writing data, because the disk may be full."""
        if self._shallow_backup.exists():
            self._shallow_backup.replace(self._shallow)
        else:
            self._shallow.unlink(missing_ok=True)
        for path in self._list_files() - self._files_before:
            path.unlink()

    def _list_files(self) -> set[Path]:
        return {*self._packs.glob("*"), *(self._repository / LFS_DIRECTORY).glob("*")}

    def _remove_temporary_files(self) -> None:
        """Remove temporary refs and files, including those left by a crash."""
        shutil.rmtree(self._repository / self.REFS, ignore_errors=True)
        (self._repository / "shallow.lock").unlink(missing_ok=True)
        self._shallow_backup.unlink(missing_ok=True)
        for path in self._packs.glob("tmp_*"):
            path.unlink(missing_ok=True)
