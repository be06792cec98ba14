"""Identification of the project that a component's image contains, and of its source directory."""

import re
from posixpath import basename, dirname, join, normpath, relpath

from iarnet.analysis import backing_services
from iarnet.analysis.app_draft import ComponentDraft
from iarnet.analysis.base import FieldEvidence, ProjectProfile, RepoFiles
from iarnet.analysis.component_names import name_from_directory
from iarnet.analysis.declarations.dockerfile.reader import infer_project_directory
from iarnet.analysis.declarations.dockerfile.stages import read_base_image_and_env
from iarnet.analysis.directory_roles import find_manifests, has_manifest, is_auxiliary_dir
from iarnet.analysis.ecosystems.start_commands import ECOSYSTEM_BY_EXECUTABLE, LANGUAGE_BY_ECOSYSTEM, split_command
from iarnet.analysis.project_discovery import ProjectDetector
from iarnet.models.component import BuildSpec


def find_source_root(files: RepoFiles, root: str, dockerfile: str) -> str:
    """Return the source directory. If the build context holds several projects, it is the Dockerfile's."""
    directory = infer_project_directory(files, dockerfile)
    if not has_manifest(files, directory):
        return root
    several = directory.startswith(f"{root}/") and not has_manifest(files, root)
    return directory if root == "." or several else root


def detect_project_built_into_image(
    files: RepoFiles, detect_project: ProjectDetector, draft: ComponentDraft, start: str | None, *, allow_sole: bool
) -> ProjectProfile | None:
    """Return the profile of the project that is built from a component's root directory.

    If the root has no runnable project, a subproject is used: the one that the start command names, else the one
    named like the component, else, if `allow_sole` is true, the only server or the only subproject.
    """
    root = draft.root or "."
    profile = detect_project(root, start)
    default_profile = detect_project(root) if start else profile
    directories = sorted({dirname(path) or "." for path in find_manifests(files, root, 4)} - {root})[
        :_MAX_SUBPROJECTS
    ]
    if not directories or (profile and default_profile and default_profile.runnable):
        return profile
    command_words = set(re.split(r"[^\w.-]+", start or ""))
    directories = [directory for directory in directories if not is_auxiliary_dir(relpath(directory, root))]
    named = [
        directory
        for directory in directories
        if basename(directory) in command_words and _is_runnable(detect_project, directory)
    ]
    if len(named) == 1:
        return detect_project(named[0], start)
    members = {
        directory: found for directory in directories if (found := detect_project(directory)) and found.runnable
    }
    named = [
        directory for directory, found in members.items() if _is_named_in_command(command_words, directory, found)
    ]
    same_name = [directory for directory in members if name_from_directory(directory) == draft.name]
    servers = [directory for directory, found in members.items() if found.kind in ("web", "api")]
    rest = (servers, list(members)) if allow_sole and not (profile and profile.framework) else ()
    chosen = next((choice[0] for choice in (named, same_name, *rest) if len(choice) == 1), None)
    return detect_project(chosen, start) if chosen else profile


_MAX_SUBPROJECTS = 60


def _is_runnable(detect_project: ProjectDetector, directory: str) -> bool:
    profile = detect_project(directory)
    return profile is not None and profile.runnable


def detect_bind_mounted_project(
    files: RepoFiles, detect_project: ProjectDetector, draft: ComponentDraft, start: str | None
) -> ProjectProfile | None:
    """Return the profile of a project that is bind-mounted into a runtime-only image, and set the draft's root.

    The mount that contains the working directory is preferred.
    """
    mounts = draft.facts.get("bind_mounts", ())
    work = f"{draft.facts.get('working_dir') or ''}/"
    within = [normpath(join(s, work[len(t) :].strip("/"))) for s, t in mounts if work.startswith(f"{t.rstrip('/')}/")]
    directory = next(
        (directory for directory in (*within, *(s for s, _ in mounts)) if has_manifest(files, directory)), None
    )
    profile = detect_project(directory, start) if directory else None
    if directory and profile:
        draft.root = directory
    return profile


def _is_named_in_command(command_words: set[str], directory: str, profile: ProjectProfile) -> bool:
    binary = re.match(r"\./([\w.-]+)", profile.start_command or "")
    names = {basename(directory), *(binary.groups() if binary else ())}
    return any(word in names or word.endswith(f"-{basename(directory)}") for word in command_words)


def infer_language_from_image(files: RepoFiles, draft: ComponentDraft, build: BuildSpec, start: str | None) -> None:
    """Infer the language from the start command's tool or the base image when no project was detected."""
    path = build.dockerfile or ""
    base, _ = read_base_image_and_env(files, path, build.target)
    tool = ECOSYSTEM_BY_EXECUTABLE.get(next(iter(split_command(start or "")), ""))
    image = backing_services.split_image_reference(base)[0].rpartition("/")[2]
    if found := LANGUAGE_BY_ECOSYSTEM.get(tool or "") or LANGUAGE_BY_ECOSYSTEM.get(
        _TOOL_BY_BASE_IMAGE.get(image, image)
    ):
        draft.merge_fact("language", found, FieldEvidence("language", found, path, confidence=0.6), "dockerfile")


_TOOL_BY_BASE_IMAGE = {
    "golang": "go",
    "openjdk": "java",
    "eclipse-temurin": "java",
    "amazoncorretto": "java",
    "bun": "node",
}
