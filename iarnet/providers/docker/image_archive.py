"""Splitting of a `docker save` archive into one archive per layer.

Format: https://github.com/moby/docker-image-spec/blob/main/v1.2.md#combined-image-json--filesystem-changeset-format
"""

import hashlib
import json
import posixpath
import re
import tarfile
import zlib
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from typing import IO, Any

from iarnet.errors import ImageUnavailable

TRANSFER_LABEL = "iarnet.carried"
"""The label of intermediate images that exist only during a transfer."""

DIGEST = re.compile(r"sha256:[0-9a-f]{64}")

_CHUNK = 1 << 20
_MAX_LAYERS = 256
_GZIP_MAGIC = b"\x1f\x8b"
# gzip, bzip2, xz and Zstandard, including its skippable frames
_COMPRESSION_MAGIC = re.compile(rb"\x1f\x8b|BZh|\xfd7zXZ\x00|\x28\xb5\x2f\xfd|[\x50-\x5f]\x2a\x4d\x18")
_BLOCK = tarfile.BLOCKSIZE


@dataclass(frozen=True)
class _Extent:
    offset: int
    size: int


class LayeredImage:
    """An image whose layers are in a file, as far as they have been appended. Closing it aborts any read in progress.

    Attributes:
        config: The image's configuration.
        digests: The digests of the uncompressed layers, from the bottom.

    Raises:
        ImageUnavailable: The configuration is invalid.
    """

    def __init__(self, archive: IO[bytes], config: bytes, tags: Sequence[str] | None) -> None:
        self.config = config
        self._archive = archive
        self._tags = tags
        self._layers: dict[int, _Extent] = {}
        try:
            self._parsed_config: dict[str, Any] = json.loads(config)
            self.digests: list[str] = self._parsed_config["rootfs"]["diff_ids"]
            if not isinstance(self.digests, list) or not all(map(DIGEST.fullmatch, self.digests)):
                raise ValueError("a layer has no SHA-256 digest")
            if len(self.digests) > _MAX_LAYERS:
                raise ValueError(f"it has more than {_MAX_LAYERS} layers")
        except (KeyError, ValueError, TypeError, RecursionError) as error:
            raise ImageUnavailable(
                f"The image's configuration is invalid: {error}", hint="Rebuild the image."
            ) from error

    @contextmanager
    def append_layer(self, index: int) -> Iterator[None]:
        """Record what the block writes to the file as a layer."""
        offset = self._archive.seek(0, 2)
        yield
        self._layers[index] = _Extent(offset, self._archive.tell() - offset)

    def has_layer(self, index: int) -> bool:
        """Return whether the file holds a layer."""
        return index in self._layers

    def is_compressed(self, index: int) -> bool:
        """Return whether an engine would decompress a layer in the file."""
        self._archive.seek(self._layers[index].offset)
        return _COMPRESSION_MAGIC.match(self._archive.read(8)) is not None

    @property
    def layer_count(self) -> int:
        """The number of layers."""
        return len(self.digests)

    def partial_image_id(self, depth: int) -> str:
        """Return the image ID that an engine assigns to the partial image with `depth` layers."""
        return f"sha256:{hashlib.sha256(self._partial_config(depth)).hexdigest()}"

    def read_complete(self) -> Iterator[bytes]:
        """Stream an archive of the image with all its layers."""
        return self._read_archive(self.layer_count, range(self.layer_count))

    def read_partial(self, depth: int, *, include_layer: bool, tag: str = "") -> Iterator[bytes]:
        """Stream the archive of an image that consists of the first `depth` layers.

        The archive contains the data of only the last of these layers, or of none without `include_layer`. With all
        layers it describes the original image; with fewer, an image with a deterministic ID and at most `tag`.
        """
        return self._read_archive(depth, [depth - 1] if include_layer else [], tag)

    def _read_archive(self, depth: int, included: Sequence[int], partial_tag: str = "") -> Iterator[bytes]:
        config, last = self._partial_config(depth), depth == self.layer_count
        manifest = [
            {
                "Config": "config.json",
                "RepoTags": self._tags if last else ([partial_tag] if partial_tag else None),
                "Layers": [f"{number}.tar" for number in range(depth)],
            }
        ]
        yield from _tar_member("manifest.json", json.dumps(manifest).encode())
        yield from _tar_member("config.json", config)
        for index in included:
            extent = self._layers[index]
            yield _header(f"{index}.tar", extent.size)
            yield from _read_extent(self._archive, extent)
            yield _padding(extent.size)
        yield bytes(2 * _BLOCK)

    def _partial_config(self, depth: int) -> bytes:
        if depth == self.layer_count:
            return self.config
        platform = {
            key: self._parsed_config[key] for key in ("architecture", "os", "variant") if key in self._parsed_config
        }
        layers = {"type": "layers", "diff_ids": self.digests[:depth]}
        return json.dumps(platform | {"config": {"Labels": {TRANSFER_LABEL: "true"}}, "rootfs": layers}).encode()


class ImageArchive(LayeredImage):
    """A `docker save` archive of one image."""

    def __init__(self, archive: IO[bytes], tags: Sequence[str] = ()) -> None:
        """Read the manifest. Blocks. Raises `ImageUnavailable` unless the archive holds exactly one image.

        `tags` replace those of the archive, except in `read_all`.
        """
        archive.seek(0)
        try:
            with tarfile.open(fileobj=archive, mode="r:") as members:
                (manifest,) = json.loads(_read_member(members, "manifest.json"))
                super().__init__(archive, _read_member(members, manifest["Config"]), tags or manifest["RepoTags"])
                layers = zip(self.digests, manifest["Layers"], strict=True)
                self._layers = {index: _locate_layer(members, name) for index, (_, name) in enumerate(layers)}
        except (tarfile.TarError, KeyError, ValueError, TypeError) as error:
            raise ImageUnavailable(
                f"The exported image archive is invalid: {error}", hint="Rebuild the image."
            ) from error

    def read_all(self) -> Iterator[bytes]:
        """Stream the original archive."""
        return _read_extent(self._archive, _Extent(0, self._archive.seek(0, 2)))

    def read_layer(self, index: int) -> Iterator[bytes]:
        """Stream a layer uncompressed, as its digest describes it. The containerd image store exports gzip."""
        extent = self._layers[index]
        self._archive.seek(extent.offset)
        if self._archive.read(len(_GZIP_MAGIC)) != _GZIP_MAGIC:
            yield from _read_extent(self._archive, extent)
            return
        inflater = zlib.decompressobj(zlib.MAX_WBITS | 16)
        for chunk in _read_extent(self._archive, extent):
            yield inflater.decompress(chunk, _CHUNK)
            while inflater.unconsumed_tail:
                yield inflater.decompress(inflater.unconsumed_tail, _CHUNK)
        yield inflater.flush()


def _read_member(members: tarfile.TarFile, name: str) -> bytes:
    member = members.extractfile(name)
    if member is None:
        raise KeyError(name)
    return member.read()


def _locate_layer(members: tarfile.TarFile, name: str) -> _Extent:
    """Locate a layer in the archive. A duplicate layer is a symbolic link to the first copy."""
    member = members.getmember(name)
    if member.issym():
        member = members.getmember(posixpath.normpath(posixpath.join(posixpath.dirname(name), member.linkname)))
    return _Extent(member.offset_data, member.size)


def _tar_member(name: str, content: bytes) -> Sequence[bytes]:
    return _header(name, len(content)), content, _padding(len(content))


def _header(name: str, size: int) -> bytes:
    member = tarfile.TarInfo(name)
    member.size = size
    return member.tobuf(tarfile.GNU_FORMAT)


def _padding(size: int) -> bytes:
    return bytes(-size % _BLOCK)


def _read_extent(archive: IO[bytes], extent: _Extent) -> Iterator[bytes]:
    archive.seek(extent.offset)
    remaining = extent.size
    while remaining:
        chunk = archive.read(min(remaining, _CHUNK))
        if not chunk:
            raise EOFError("the archive is truncated")
        remaining -= len(chunk)
        yield chunk
