"""Builds and reads the tar archives of tests."""

import io
import tarfile
from collections.abc import Mapping
from typing import Any


def pack_files(files: Mapping[str, bytes | dict[str, Any]], format: int = tarfile.PAX_FORMAT) -> bytes:
    """Return an archive. A value is a file's content, or the attributes of any other entry."""
    stream = io.BytesIO()
    with tarfile.open(fileobj=stream, mode="w", format=format) as archive:
        for name, given in files.items():
            member = tarfile.TarInfo(name)
            for attribute, value in ({"size": len(given)} if isinstance(given, bytes) else given).items():
                setattr(member, attribute, value)
            archive.addfile(member, io.BytesIO(given) if isinstance(given, bytes) else None)
    return stream.getvalue()


def unpack_files(archive: bytes) -> dict[str, bytes]:
    """Return the content of an archive's regular files, by path."""
    with tarfile.open(fileobj=io.BytesIO(archive), mode="r:") as members:
        contents = {each.name.removeprefix("./"): members.extractfile(each) for each in members if each.isreg()}
        return {name: content.read() for name, content in contents.items() if content}


DIRECTORY = {"type": tarfile.DIRTYPE, "mode": 0o755}
