"""Images that a declaration pulls from a registry although they are built from this repository."""

from posixpath import basename

from iarnet.analysis.app_draft import AppDraft, ComponentDraft
from iarnet.analysis.backing_services import split_image_reference
from iarnet.analysis.base import RepoFiles
from iarnet.analysis.component_names import to_component_name
from iarnet.analysis.declarations.dockerfile.reader import (
    dockerfile_variant,
    find_runnable_dockerfiles,
    infer_build_context,
    infer_build_target,
    infer_project_directory,
)
from iarnet.analysis.directory_roles import has_manifest
from iarnet.analysis.image_source_dirs import find_image_source_dir
from iarnet.analysis.project_discovery import ProjectDetector
from iarnet.models.component import BuildSpec


def build_images_from_source(files: RepoFiles, detect_project: ProjectDetector, app: AppDraft) -> None:
    """Build each declared image that belongs to this repository instead of pulling it.

    The user asked to deploy this code, not a published release.
    """
    for draft in [draft for draft in app.drafts if draft.facts.get("image")]:
        image = draft.facts["image"]
        directory = find_image_source_dir(files, image, draft.name)
        if directory is None:
            continue
        path = _find_dockerfile(files, image)
        root = directory if path else _buildable_root(files, detect_project, directory)
        if root is None:
            _use_published_image(app, draft, directory)
            continue
        del draft.facts["image"]
        draft.root = root
        if path:
            build = BuildSpec(
                context=infer_build_context(files, path), dockerfile=path, target=infer_build_target(files, path)
            )
            draft.facts["build"] = build
        app.declared_by = app.declared_by or draft.evidence[0].detector
        draft.note(
            "image-in-repository",
            f"{draft.name}: building {image} from {root!r} in this repository instead of pulling it.",
        )


def _use_published_image(app: AppDraft, draft: ComponentDraft, directory: str) -> None:
    """Fall back to the published image, and still treat the declaration as the whole application."""
    app.declared_by = app.declared_by or draft.evidence[0].detector
    image = draft.facts["image"]
    draft.note(
        "image-in-repository",
        f"{draft.name}: no way to build {image} from {directory!r} was found. Using the published image.",
    )


def _find_dockerfile(files: RepoFiles, image: str) -> str | None:
    """Return the Dockerfile named after the image: `Dockerfile.server` for `notes/server` or `notes-server`."""
    name = to_component_name(basename(split_image_reference(image)[0]))
    found = {dockerfile_variant(path): path for path in find_runnable_dockerfiles(files)}
    label = max((label for label in found if label and f"-{name}".endswith(f"-{label}")), key=len, default="")
    labels = [f"{label}{kind}" for kind in ("-production", "-prod", "")] if label else []
    return next((found[candidate] for candidate in labels if candidate in found), None)


def _buildable_root(files: RepoFiles, detect_project: ProjectDetector, directory: str) -> str | None:
    """Return the directory to build: the given one, or that of the repository's only Dockerfile."""
    contexts = {
        infer_project_directory(files, path): infer_build_context(files, path)
        for path in find_runnable_dockerfiles(files)
    }
    profile = detect_project(directory)
    if directory in contexts or (profile and profile.runnable):
        return directory
    if files.strip_base(directory) != "." or len(contexts) != 1:
        return None
    dockerfile_dir, context = next(iter(contexts.items()))
    return dockerfile_dir if context == directory or not has_manifest(files, directory) else None
