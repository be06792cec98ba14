"""Disk images: files in the operator's image directory, and verified downloads."""

import asyncio
import errno
import hashlib
import io
import os
import re
import shutil
import struct
import tempfile
import time
from contextlib import suppress
from pathlib import Path
from typing import Any, Literal, NamedTuple
from weakref import WeakValueDictionary

from iarnet.errors import IarnetError, ImageUnavailable
from iarnet.sources.base import Downloader, RemoteSource

_NAME = re.compile(r"[A-Za-z0-9][A-Za-z0-9._+-]{0,200}")
_URL = re.compile(r"(https?://[^#\s]+)#sha256=([0-9a-fA-F]{64})")
_SUFFIXES = ("", ".qcow2", ".img", ".raw")
_REFERENCE_HINT = "Use the name of a file in tasks.vm.image_dir, or https://host/path#sha256=DIGEST."
_CACHE_RETENTION_S = 30 * 86400
_ABANDONED_AFTER_S = 86400

# https://www.qemu.org/docs/master/interop/qcow2.html#header
_QCOW2_MAGIC = b"QFI\xfb"
_QCOW2_HEADER = struct.Struct(">4sIQ8xQI36xQ")
_EXTERNAL_DATA_FILE = 1 << 2
_BOOT_SIGNATURE = b"\x55\xaa"
_SECTOR_BYTES = 512


class DiskImage(NamedTuple):
    """A disk image that refers to no other file. `size_bytes` is the size of the disk that a guest sees."""

    path: Path
    format: Literal["qcow2", "raw"]
    size_bytes: int


class DiskImages:
    """Resolves the image references of tasks.

    Args:
        directory: The operator's images, which a task selects by file name.
        cache: Downloaded images, named by their SHA-256. Those that no task has used for 30 days are deleted.
        downloader: Applies the node's rules for hosts and sizes.
        max_cache_bytes: Beyond this size, a download displaces the least recently used images.
        reserve_bytes: The free disk space that a download must leave.
    """

    def __init__(
        self, directory: Path, cache: Path, downloader: Downloader, *, max_cache_bytes: int, reserve_bytes: int
    ) -> None:
        self._max_cache_bytes = max_cache_bytes
        self._reserve_bytes = reserve_bytes
        self._directory = directory
        self._cache = cache
        self._downloader = downloader
        self._downloads: WeakValueDictionary[str, asyncio.Lock] = WeakValueDictionary()

    async def ensure(self, reference: str) -> None:
        """Download the image if it is a URL and not cached, and check it. Raises `ImageUnavailable`."""
        if match := _URL.fullmatch(reference):
            url, digest = match[1], match[2].lower()
            async with self._downloads.setdefault(digest, asyncio.Lock()):
                if not (self._cache / digest).exists():
                    await self._download(url, digest)
        await asyncio.to_thread(self.find, reference)

    def find(self, reference: str) -> DiskImage:
        """Return an image that is present.

        Raises:
            ImageUnavailable: It is missing or unreadable, is not a disk image, or refers to another file.
        """
        label = RemoteSource(reference).label
        if match := _URL.fullmatch(reference):
            candidates = [self._cache / match[2].lower()]
            with suppress(FileNotFoundError):
                os.utime(candidates[0])
        elif _NAME.fullmatch(reference):
            candidates = [self._directory / f"{reference}{suffix}" for suffix in _SUFFIXES]
        else:
            raise ImageUnavailable(
                f"{label} is neither an image name nor a URL with a checksum.", where="image", hint=_REFERENCE_HINT
            )
        try:
            if path := next((path for path in candidates if path.is_file()), None):
                return _describe_image(path, label)
        except OSError as error:
            hint = "Make the file readable for the node's user."
            raise ImageUnavailable(
                f"Cannot read image {label}: {error.strerror}.", where="image", hint=hint
            ) from error
        hint = f"Copy it to {self._directory}, or use https://host/path#sha256=DIGEST."
        raise ImageUnavailable(f"Image {label} was not found.", where="image", hint=hint)

    async def _download(self, url: str, digest: str) -> None:
        label = RemoteSource(url).label
        try:
            await asyncio.to_thread(self._prune_cache)
            with tempfile.TemporaryDirectory(dir=self._cache, prefix="download-") as directory:
                partial = Path(directory) / digest
                with _DownloadFile(partial, self._reserve_bytes) as file:
                    await self._downloader.download_file(url, file)
                    file.seek(0)
                    actual = (await asyncio.to_thread(hashlib.file_digest, file, "sha256")).hexdigest()
                    await asyncio.to_thread(os.fsync, file.fileno())
                if actual != digest:
                    # The actual digest would tell a task about the content of a URL on an allowed private host.
                    raise ImageUnavailable("Its SHA-256 does not match.", hint="Check the URL and the checksum.")
                _describe_image(partial, label)
                await asyncio.to_thread(self._make_room, partial.stat().st_size)
                partial.rename(self._cache / digest)
        except IarnetError as error:
            message = f"Cannot download image {label}. {error.message}"
            raise ImageUnavailable(message, where="image", hint=error.hint) from error
        except OSError as error:
            message, hint = f"Cannot store image {label}: {error.strerror}.", "Free some disk space on the node."
            raise ImageUnavailable(message, where="image", hint=hint) from error

    def _prune_cache(self) -> None:
        """Delete unused images and the remains of interrupted downloads. A running guest keeps its image open."""
        self._cache.mkdir(mode=0o700, parents=True, exist_ok=True)
        for pattern, retention_s in (("download-*/*", _ABANDONED_AFTER_S), ("?" * 64, _CACHE_RETENTION_S)):
            for path in list(self._cache.glob(pattern)):
                with suppress(FileNotFoundError):
                    if path.stat().st_mtime < time.time() - retention_s:
                        path.unlink()
                        if path.parent != self._cache:
                            path.parent.rmdir()

    def _make_room(self, size_bytes: int) -> None:
        """Delete the least recently used images until one of this size fits, or none is left."""
        images = {}
        for path in self._cache.glob("?" * 64):
            with suppress(FileNotFoundError):
                images[path] = path.stat()
        for path in sorted(images, key=lambda path: images[path].st_mtime, reverse=True):
            size_bytes += images[path].st_size
            if size_bytes > self._max_cache_bytes:
                path.unlink(missing_ok=True)


class _DownloadFile(io.BufferedRandom):
    """A file that cannot fill the disk of the node's database, however many are written at once."""

    def __init__(self, path: Path, reserve_bytes: int) -> None:
        super().__init__(io.FileIO(path, "w+"))
        self._reserve_bytes = reserve_bytes

    def write(self, data: Any, /) -> int:
        if shutil.disk_usage(self.name).free - len(data) < self._reserve_bytes:
            raise OSError(errno.ENOSPC, "it would leave less free disk space than system_reserve.storage")
        return super().write(data)


def _describe_image(path: Path, label: str) -> DiskImage:
    """Read the header here, so that no QEMU program opens an untrusted image with the node's privileges."""
    with path.open("rb") as file:
        header, length = file.read(_SECTOR_BYTES), file.seek(0, os.SEEK_END)
    if header.startswith(_QCOW2_MAGIC) and len(header) == _SECTOR_BYTES:
        _, version, backing_file_offset, size, encryption, features = _QCOW2_HEADER.unpack_from(header)
        if backing_file_offset:
            problem = "has a backing file"
        elif version >= 3 and features & _EXTERNAL_DATA_FILE:
            problem = "has an external data file"
        elif encryption:
            problem = "is encrypted"
        else:
            return DiskImage(path, "qcow2", size)
    elif header[_SECTOR_BYTES - 2 :] == _BOOT_SIGNATURE:
        return DiskImage(path, "raw", length)
    else:
        problem = "is neither a qcow2 image nor a bootable raw disk"
    hint = "Make a self-contained image with `qemu-img convert -O qcow2 SOURCE TARGET`."
    raise ImageUnavailable(f"Image {label} {problem}.", where="image", hint=hint)
