"""The inputs of a build from an application's source: its Dockerfile and the files of its context."""

import asyncio
import posixpath
import tempfile
from collections.abc import AsyncIterator, Mapping
from contextlib import asynccontextmanager
from dataclasses import dataclass
from typing import IO

from iarnet.errors import BuildFailed
from iarnet.models.image import BuildRequest
from iarnet.providers.builds.context import dockerignore_exceptions_for_copy, parse_dockerignore
from iarnet.providers.builds.file_overlay import create_file_overlay_build, ignore_all_except
from iarnet.providers.builds.image_tags import name_built_image
from iarnet.sources.base import SourceStore, SourceTree


@dataclass(frozen=True)
class BuildInputs:
    """A Dockerfile as it was written, a tar archive of the context's directory, and the patterns to leave out."""

    dockerfile: str
    archive: IO[bytes]
    ignore: list[str]


@asynccontextmanager
async def open_build_inputs(sources: SourceStore, request: BuildRequest) -> AsyncIterator[BuildInputs]:
    """Read a build's inputs from the source store. Raises `BuildFailed` if the Dockerfile is missing."""
    if request.build.overlay:
        text, ignore = "", ignore_all_except(source for source, _ in request.build.overlay)
    else:
        tree = await sources.tree(request.app, request.tree)
        text, ignore = await asyncio.to_thread(_read_dockerfile, tree, request)
    directory = posixpath.normpath(posixpath.join(request.subdir, request.build.context))
    with tempfile.TemporaryFile() as archive:
        async for chunk in sources.archive(request.app, request.tree, directory):
            await asyncio.to_thread(archive.write, chunk)
        archive.seek(0)
        yield BuildInputs(text, archive, ignore)


async def split_overlay_build(
    sources: SourceStore, request: BuildRequest, *, args: Mapping[str, str], base_images: Mapping[str, str]
) -> tuple[BuildRequest, BuildRequest]:
    """Return the request for the image without its overlay, and the request that adds the overlay to that image."""
    tree = await sources.tree(request.app, request.tree)
    plain = request.build.model_copy(update={"overlay": ()})
    directory = await asyncio.to_thread(tree.subtree, request.subdir) if request.subdir else tree
    base = await asyncio.to_thread(
        name_built_image, request.app, directory, plain, args=args, base_images=base_images
    )
    return (
        request.model_copy(update={"build": plain, "image": base}),
        request.model_copy(update={"build": create_file_overlay_build(base, request.build), "secret_values": {}}),
    )


def _read_dockerfile(tree: SourceTree, request: BuildRequest) -> tuple[str, list[str]]:
    """Return the Dockerfile and the ignore patterns. `NAME.dockerignore` takes precedence over the context's file."""
    root = tree.subtree(request.subdir) if request.subdir else tree
    build = request.build
    path = build.dockerfile_path
    text = build.dockerfile_inline if build.dockerfile_inline is not None else _read_text(root, path)
    if text is None:
        raise BuildFailed(
            f"Dockerfile {path!r} was not found in the repository.",
            where=path,
            hint="Check the Dockerfile's path, which is relative to the application's directory.",
            component=request.component,
        )
    specific_ignore = _read_text(root, f"{path}.dockerignore") if build.dockerfile_inline is None else None
    ignore = (
        specific_ignore
        if specific_ignore is not None
        else _read_text(root, posixpath.join(build.context, ".dockerignore"))
    )
    patterns = parse_dockerignore(ignore or "")
    return text, patterns + (
        dockerignore_exceptions_for_copy(text) if patterns and build.dockerfile_inline is not None else []
    )


def _read_text(tree: SourceTree, path: str) -> str | None:
    content = tree.read(posixpath.normpath(path))
    return None if content is None else content.decode("utf-8", "replace")
