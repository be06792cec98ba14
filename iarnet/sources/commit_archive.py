"""An archive of fetched commits: a tar file with their IDs, a Git pack and LFS content. Every call blocks."""

import io
import shutil
import tarfile
import tempfile
from collections.abc import Collection
from typing import IO

from iarnet.errors import SourceError
from iarnet.sources.git_objects import LFS_DIRECTORY, GitObjectReader
from iarnet.sources.url import is_full_sha

_COMMITS, _PACK = "commits", "objects.pack"
_MAX_LIST_BYTES = 1 << 20
# The same checks as those of a fetch.
_STRICT = "--strict=badTimezone=ignore,missingSpaceBeforeDate=ignore,zeroPaddedFilemode=ignore"


def write_commit_archive(objects: GitObjectReader, commits: Collection[str], target: IO[bytes]) -> None:
    """Write commits without their ancestors. The same input gives the same bytes. Raises `SourceError`."""
    wanted = "".join(f"{commit}\n" for commit in sorted(commits)).encode()
    listing = objects.run("rev-list", "--objects", "--no-object-names", "--no-walk", "--stdin", stdin=wanted)
    with tarfile.open(fileobj=target, mode="w") as archive, tempfile.TemporaryFile(dir=objects.repository) as pack:
        with tempfile.TemporaryFile() as names:
            names.write(listing)
            objects.run_on_files("pack-objects", "-q", "--window=0", "--stdout", stdin=names, stdout=pack)
        _add(archive, _COMMITS, io.BytesIO(wanted))
        _add(archive, _PACK, pack)
        for blob in sorted(objects.lfs_blobs.intersection(listing.decode().split())):
            with (objects.repository / LFS_DIRECTORY / blob).open("rb") as content:
                _add(archive, blob, content)


def read_commit_archive(objects: GitObjectReader, source: IO[bytes]) -> list[str]:
    """Add the content of an untrusted archive to a repository, and return its commits. Raises `SourceError`."""
    commits: list[str] = []
    (lfs := objects.repository / LFS_DIRECTORY).mkdir(exist_ok=True)
    try:
        with tarfile.open(fileobj=source, mode="r:") as archive:
            for member in archive:
                if not member.isfile() or member.issparse() or not (content := archive.extractfile(member)):
                    raise tarfile.ReadError
                if member.name == _COMMITS:
                    commits = [*filter(is_full_sha, content.read(_MAX_LIST_BYTES).decode(errors="replace").split())]
                    with (objects.repository / "shallow").open("a") as shallow:
                        shallow.writelines(f"{commit}\n" for commit in commits)
                elif member.name == _PACK:
                    with tempfile.TemporaryFile(dir=objects.repository) as pack:
                        shutil.copyfileobj(content, pack)
                        objects.run_on_files("index-pack", "--stdin", _STRICT, stdin=pack)
                elif is_full_sha(member.name):
                    with (lfs / member.name).open("wb") as file:
                        shutil.copyfileobj(content, file)
    except tarfile.TarError:
        raise SourceError("The archive of the source is invalid.", hint="Use another backup.") from None
    return commits


def _add(archive: tarfile.TarFile, name: str, content: IO[bytes]) -> None:
    member = tarfile.TarInfo(name)
    member.size = content.seek(0, io.SEEK_END)
    content.seek(0)
    archive.addfile(member, content)
