"""Moving uploads between a request, the store and a Git repository (decision 0280)."""

import asyncio
import hashlib
import struct
import sys
import zlib
from collections.abc import AsyncIterator, Iterator, Mapping
from typing import IO

from iarnet.errors import InvalidInput, RefNotFound, SourceError
from iarnet.models.upload import Upload, UploadedFile
from iarnet.sources.base import BlobChunk, UploadRepository
from iarnet.sources.generated_commits import begin_object_hash, build_commit_objects, encode_pack_entry_header
from iarnet.sources.git_objects import GitTree

ID_BYTES = 40
_CHUNK_BYTES = 1 << 20


def read_blob_chunks(body: IO[bytes], sizes: Mapping[str, int]) -> Iterator[BlobChunk]:
    """Split a request body, in which each content follows its ID, and verify each blob before yielding it.

    Raises:
        InvalidInput: A blob is not in `sizes`, or does not match its ID.
    """
    while blob := body.read(ID_BYTES).decode(errors="replace"):
        start, size = body.tell(), sizes.get(blob, 0)
        digest = begin_object_hash("blob", size)
        for part in _read_parts(body, size):
            digest.update(part)
        if blob not in sizes or digest.hexdigest() != blob or body.tell() != start + size:
            hint = "A file may have changed while it was sent. Upload again."
            raise InvalidInput(f"The content of {blob[:12]!r} does not match the upload.", where="body", hint=hint)
        body.seek(start)
        yield from _number_chunks(blob, size, _read_parts(body, size))


def split_blob(blob: str, content: bytes) -> Iterator[BlobChunk]:
    """Split content that is known to match its ID."""
    return _number_chunks(blob, len(content), (content[at : at + _CHUNK_BYTES] for at in _list_offsets(len(content))))


async def write_upload_pack(uploads: UploadRepository, app: str, commit: str, target: IO[bytes]) -> None:
    """Write an upload of the application's project as a Git pack. Raises `RefNotFound`."""
    project = await uploads.get_project(app)
    upload = await uploads.find(project, commit)
    if upload is None or await uploads.list_missing(project, upload):
        hint = f"Upload the code again, for example with `iarnet deploy . -a {app}`."
        raise RefNotFound(f"This node does not have the upload {commit[:12]}.", where=app, hint=hint)
    checksum = hashlib.sha1(usedforsecurity=False)
    async for part in _encode_pack(uploads, project, upload):
        checksum.update(part)
        target.write(part)
    target.write(checksum.digest())


async def restore_upload(uploads: UploadRepository, app: str, commit: str, tree: GitTree) -> None:
    """Store a commit from a backup as an upload again, because its repository is only a cache."""
    upload, project = await asyncio.to_thread(_describe_commit, commit, tree), await uploads.get_project(app)
    await uploads.put(project, commit, upload, sys.maxsize)
    missing = await uploads.list_missing(project, upload)
    chunks = (chunk for blob in missing for chunk in split_blob(blob, tree.objects.read(blob)))
    await uploads.put_chunks(project, chunks, sys.maxsize)


def _describe_commit(commit: str, tree: GitTree) -> Upload:
    try:
        entries = ({"path": e.path, "mode": e.mode, "blob": e.sha, "size_bytes": e.size} for e in tree.list_entries())
        message = tree.objects.read(commit).decode().partition("\n\n")[2].removesuffix("\n")
        upload = Upload(files=tuple(map(UploadedFile.model_validate, entries)), message=message)
    except ValueError:
        upload = None
    if upload is None or build_commit_objects(upload)[-1].id != commit:
        raise SourceError("The archive of the source is not an upload.", hint="Use another backup.")
    return upload


async def _encode_pack(uploads: UploadRepository, project: str, upload: Upload) -> AsyncIterator[bytes]:
    objects, sizes = await asyncio.to_thread(build_commit_objects, upload), upload.blob_sizes
    yield struct.pack(">4sLL", b"PACK", 2, len(objects) + len(sizes))
    for each in objects:
        yield encode_pack_entry_header(each.type, len(each.content)) + zlib.compress(each.content, 0)
    # Level 0, because Git compresses the objects that it keeps.
    async for chunk in uploads.read_chunks(project, sizes):
        if chunk.position == 0:
            compressor = zlib.compressobj(0)
            yield encode_pack_entry_header("blob", sizes[chunk.blob])
        yield compressor.compress(chunk.data) + (compressor.flush() if chunk.is_last else b"")


def _read_parts(file: IO[bytes], size: int) -> Iterator[bytes]:
    return (file.read(min(_CHUNK_BYTES, size - offset)) for offset in _list_offsets(size))


def _number_chunks(blob: str, size: int, parts: Iterator[bytes]) -> Iterator[BlobChunk]:
    last = len(_list_offsets(size)) - 1
    return (BlobChunk(blob, position, position == last, data) for position, data in enumerate(parts))


def _list_offsets(size: int) -> range:
    return range(0, size or 1, _CHUNK_BYTES)
