"""Overlays: files from the source tree that are added on top of a built image. Pure."""

import json
import posixpath
import re
from collections.abc import Iterable

from iarnet.models.component import BuildSpec


def create_file_overlay_build(base_image: str, build: BuildSpec) -> BuildSpec:
    """Return a build that only copies the overlay's files onto `base_image`.

    In a generated image, they belong to its user, like the application's other files.
    """
    users = [] if build.is_custom else re.findall(r"^USER (\d+)$", build.dockerfile_inline or "", re.MULTILINE)[-1:]
    copy = f"COPY --chown={users[0]}:{users[0]}" if users else "COPY"
    copies = [f"{copy} {json.dumps([_escape_glob(source), target])}" for source, target in build.overlay]
    lines = [f"FROM {base_image}", *(f"USER {user}" for user in users), *copies, ""]
    return BuildSpec(context=".", dockerfile_inline="\n".join(lines), overlay=build.overlay)


def overlay_base_image(build: BuildSpec) -> str:
    """Return the base image of a build that `create_file_overlay_build` returned."""
    return (build.dockerfile_inline or "").partition("\n")[0].removeprefix("FROM ")


def ignore_all_except(paths: Iterable[str]) -> list[str]:
    """Return ignore patterns that exclude everything except `paths`.

    An overlay replaces a bind mount, so the repository's `.dockerignore` doesn't apply to it.
    """
    sources = [posixpath.normpath(source) for source in paths]
    return [] if "." in sources else ["*", *(f"!{source}" for source in sources)]


def _escape_glob(path: str) -> str:
    """Escape glob characters, so that `COPY` takes the path literally."""
    return "".join(f"[{char}]" if char in "*?[" else char for char in path)
