"""Tracking of where a Dockerfile copies repository files to in its image."""

import posixpath
from dataclasses import dataclass, field
from fnmatch import fnmatch

from iarnet.analysis.base import RepoFiles
from iarnet.analysis.ecosystems.manifests import list_parents
from iarnet.models.component import BuildSpec
from iarnet.runtime.dockerfile_parser import parse_dockerfile


@dataclass
class _Stage:
    """A build stage. `copies` holds pairs of a repository path and an image path."""

    workdir: str = "/"
    copies: list[tuple[str, str]] = field(default_factory=list)


def is_copied_by_build(files: RepoFiles, build: BuildSpec, source: str, target: str) -> bool:
    """Return whether the build copies `source` to `target`. False if the Dockerfile cannot be parsed."""
    copies = _find_copies(files, build)
    ancestors = [source, *list_parents(source)]
    return any(
        copied in ancestors
        and posixpath.normpath(posixpath.join(destination, posixpath.relpath(source, copied))) == target
        for copied, destination in copies
    )


def _find_copies(files: RepoFiles, build: BuildSpec) -> list[tuple[str, str]]:
    text = build.dockerfile_inline or files.text(build.dockerfile or "")
    try:
        commands = parse_dockerfile(text) if text else ()
    except ValueError:
        return []
    stages: dict[str, _Stage] = {}
    stage = _Stage()
    for command in commands:
        verb, value = command.cmd.lower(), command.value
        if verb == "from" and value:
            parent = stages.get(value[0].lower(), _Stage())
            stage = _Stage(parent.workdir, list(parent.copies))
            stages[value[2].lower() if len(value) == 3 else f" {len(stages)}"] = stage
        elif verb == "workdir" and value:
            stage.workdir = posixpath.normpath(posixpath.join(stage.workdir, value[0]))
        elif verb in ("copy", "add") and not any(flag.startswith("--from") for flag in command.flags):
            stage.copies += _copy_pairs(files, build.context, stage.workdir, value)
    return stages.get((build.target or "").lower(), stage).copies


def _copy_pairs(files: RepoFiles, context: str, workdir: str, value: tuple[str, ...]) -> list[tuple[str, str]]:
    *sources, last = value
    target = posixpath.normpath(posixpath.join(workdir, last))
    is_directory = last.endswith("/") or len(sources) > 1 or last in (".", "./")
    found: list[tuple[str, str]] = []
    for source in sources:
        path = posixpath.normpath(posixpath.join(context, source.lstrip("/") or "."))
        for match in _expand_glob(files, path):
            is_file = files.exists(match)
            keeps_name = is_directory or any(letter in path for letter in "*?[")
            found.append(
                (match, posixpath.join(target, posixpath.basename(match)) if is_file and keeps_name else target)
            )
    return found


def _expand_glob(files: RepoFiles, path: str) -> list[str]:
    if not any(letter in path for letter in "*?["):
        return [path]
    directory = posixpath.dirname(path) or "."
    return [match for match in files.paths(directory, 1) if fnmatch(match, path)]
