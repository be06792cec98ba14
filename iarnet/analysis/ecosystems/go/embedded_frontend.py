"""Detection of a front end whose build output a Go binary includes with `//go:embed`."""

import re
from collections.abc import Iterator
from dataclasses import dataclass
from posixpath import dirname, normpath

from iarnet.analysis.base import RepoFiles
from iarnet.analysis.directory_roles import is_auxiliary_dir
from iarnet.analysis.dockerfiles.node import NodeBuild
from iarnet.analysis.ecosystems.go.source_scanner import GoModule
from iarnet.analysis.ecosystems.manifests import find_regex_matches, join_path
from iarnet.analysis.ecosystems.node.detector import detect_frontend_build

_EMBED = re.compile(r"^[ \t]{0,9}//go:embed[ \t]+([^\n]{1,300})", re.MULTILINE)
_OUTPUT_DIRS = ("assets/", "static/", "js/", "css/", "_app/", "_next/", "_nuxt/")
"""Directories that show real build output. An `index.html` alone may be a placeholder for the compiler."""


@dataclass(frozen=True)
class EmbeddedFrontend:
    """A front end that is compiled into a Go binary.

    Attributes:
        source_dir: The directory with the front end's `package.json`.
        target: The directory that the Go code embeds.
        build: The build that fills `target`, or None if the output is committed.
    """

    source_dir: str
    target: str
    build: NodeBuild | None = None


def find_embedded_frontend(files: RepoFiles, module: GoModule, directories: list[str]) -> EmbeddedFrontend | None:
    """Return the front end of the module whose output the given packages embed, or None."""
    targets = list(dict.fromkeys(_embed_targets(module, directories)))
    if not targets:
        return None
    frontend_dirs = [dirname(path) or "." for path in files.find_by_name(("package.json",), module.root, 4)]
    frontend_dirs = [
        frontend_dir
        for frontend_dir in frontend_dirs
        if frontend_dir != "." and not is_auxiliary_dir(frontend_dir.removeprefix(f"{module.root}/"))
    ]
    for target in targets:
        for frontend_dir in frontend_dirs:
            if build := _build_into(files, frontend_dir, target):
                is_committed = any(files.has_prefix(f"{target}/{name}") for name in _OUTPUT_DIRS)
                return EmbeddedFrontend(frontend_dir, target, None if is_committed else build)
    missing = [target for target in targets if not files.has_prefix(target)]
    builds = [
        (frontend_dir, build)
        for frontend_dir in frontend_dirs
        if (build := detect_frontend_build(files, frontend_dir))
    ]
    return EmbeddedFrontend(builds[0][0], missing[0], builds[0][1]) if len(builds) == len(missing) == 1 else None


def _embed_targets(module: GoModule, directories: list[str]) -> Iterator[str]:
    for directory in directories:
        for text in module.packages[directory].values():
            for found in find_regex_matches(_EMBED, text):
                stems = (re.split(r"[*?\[]", word.strip('"`').removeprefix("all:"))[0] for word in found[1].split())
                yield from (normpath(join_path(directory, stem)) for stem in stems if stem.strip("/"))


def _build_into(files: RepoFiles, frontend_dir: str, target: str) -> NodeBuild | None:
    """Return the build that writes the front end to `target`: its default script, or one that names `target`."""
    build = detect_frontend_build(files, frontend_dir, into=target)
    return build if build and normpath(join_path(frontend_dir, build.output or "")) == target else None
