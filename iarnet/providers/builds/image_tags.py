"""Content-based image tags, so that unchanged components are not rebuilt. Pure."""

import hashlib
import posixpath
from collections.abc import Mapping

from iarnet.models.component import BuildSpec
from iarnet.models.hashing import compute_hash
from iarnet.sources.base import SourceTree


def name_built_image(
    app: str, tree: SourceTree, build: BuildSpec, *, args: Mapping[str, str], base_images: Mapping[str, str]
) -> str:
    """Return the `image_name` of a build from the application's directory `tree`. Raises as `hash_build_inputs`."""
    return image_name(app, hash_build_inputs(tree, build), build, args=args, base_images=base_images)


def hash_build_inputs(tree: SourceTree, build: BuildSpec) -> str:
    """Return a hash of the build's inputs: its context, its overlay and its Dockerfile, which may be outside.

    `tree` is the application's directory. Raises `NotFound` if the context doesn't exist.
    """
    context = tree.subtree(build.context) if posixpath.normpath(build.context) != "." else tree
    dockerfile = tree.read(build.dockerfile) or b"" if build.dockerfile else b""
    overlay = b"".join(_overlay_fingerprint(tree, source) for source, _ in build.overlay)
    return hashlib.sha256(context.hash.encode() + b"\0" + dockerfile + overlay).hexdigest()


def _overlay_fingerprint(tree: SourceTree, path: str) -> bytes:
    if posixpath.normpath(path) == ".":
        return tree.hash.encode()
    if path in tree.paths():
        return b"\0" + b"".join(tree.read_all([path]))
    return b"\0" + tree.subtree(path).hash.encode()


def downloads_image_name(app: str, image: str) -> str:
    """Return the name of the temporary image that holds the remote `ADD` sources for the build of `image`."""
    return f"iarnet/{app}:{compute_hash(image, 'downloads')}"


def image_name(
    app: str,
    content: str,
    build: BuildSpec,
    *,
    args: Mapping[str, str] | None = None,
    base_images: Mapping[str, str] | None = None,
) -> str:
    """Return `iarnet/{app}:{16 hex digits}`. Components with identical builds share one image.

    `args` and `base_images` are the builder's settings.
    """
    return f"iarnet/{app}:{compute_hash(app, content, build, dict(args or {}), dict(base_images or {}))}"
