"""Splitting of a `docker save` archive into one archive per layer.

Format: https://github.com/moby/docker-image-spec/blob/main/v1.2.md#combined-image-json--filesystem-changeset-format
"""

import hashlib
import json
import posixpath
import tarfile
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import IO, Any

from iarnet.errors import ImageUnavailable

TRANSFER_LABEL = "iarnet.carried"
"""The label of intermediate images that exist only during a transfer."""

_CHUNK = 1 << 20
_BLOCK = tarfile.BLOCKSIZE


@dataclass(frozen=True)
class _Extent:
    offset: int
    size: int


class ImageArchive:
    """A `docker save` archive of one image. The file must stay open; closing it aborts any read in progress."""

    def __init__(self, archive: IO[bytes]) -> None:
        """Read the manifest. Blocks. Raises `ImageUnavailable` unless the archive holds exactly one image."""
        self._archive = archive
        archive.seek(0)
        try:
            with tarfile.open(fileobj=archive, mode="r:") as members:
                (manifest,) = json.loads(_read_member(members, "manifest.json"))
                self._config = _read_member(members, manifest["Config"])
                self._layers = [_locate_layer(members, name) for name in manifest["Layers"]]
            self._tags = manifest["RepoTags"]
            self._parsed_config: dict[str, Any] = json.loads(self._config)
            self._digests: list[str] = self._parsed_config["rootfs"]["diff_ids"]
        except (tarfile.TarError, KeyError, ValueError, TypeError) as error:
            raise ImageUnavailable(
                f"The exported image archive is invalid: {error}", hint="Rebuild the image."
            ) from error

    @property
    def layer_count(self) -> int:
        """The number of layers."""
        return len(self._layers)

    def partial_image_id(self, depth: int) -> str:
        """Return the image ID that an engine assigns to the partial image with `depth` layers."""
        return f"sha256:{hashlib.sha256(self._partial_config(depth)).hexdigest()}"

    def read_all(self) -> Iterator[bytes]:
        """Stream the original archive."""
        return _read_extent(self._archive, _Extent(0, self._archive.seek(0, 2)))

    def read_partial(self, depth: int, *, include_layer: bool) -> Iterator[bytes]:
        """Stream the archive of an image that consists of the first `depth` layers.

        The archive contains the data of only the last of these layers, or of none without `include_layer`. With all
        layers it describes the original image; with fewer, an untagged image with a deterministic ID.
        """
        config, last = self._partial_config(depth), depth == self.layer_count
        manifest = [
            {
                "Config": "config.json",
                "RepoTags": self._tags if last else None,
                "Layers": [f"{number}.tar" for number in range(depth)],
            }
        ]
        yield from _tar_member("manifest.json", json.dumps(manifest).encode())
        yield from _tar_member("config.json", config)
        if include_layer:
            extent = self._layers[depth - 1]
            yield _header(f"{depth - 1}.tar", extent.size)
            yield from _read_extent(self._archive, extent)
            yield _padding(extent.size)
        yield bytes(2 * _BLOCK)

    def _partial_config(self, depth: int) -> bytes:
        if depth == self.layer_count:
            return self._config
        platform = {
            key: self._parsed_config[key] for key in ("architecture", "os", "variant") if key in self._parsed_config
        }
        layers = {"type": "layers", "diff_ids": self._digests[:depth]}
        return json.dumps(platform | {"config": {"Labels": {TRANSFER_LABEL: "true"}}, "rootfs": layers}).encode()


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
