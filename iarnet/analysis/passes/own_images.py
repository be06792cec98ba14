"""Images that a declaration takes from a registry although this repository is where they are made."""

from posixpath import basename

from iarnet.analysis.base import Files
from iarnet.analysis.declarations.dockerfile import context_of, dockerfiles, home, target_of, variant
from iarnet.analysis.draft import Draft, Findings
from iarnet.analysis.folders import own_manifest
from iarnet.analysis.image_names import folder_of_image
from iarnet.analysis.names import component_name
from iarnet.analysis.roots import Recogniser
from iarnet.analysis.services import split_image
from iarnet.models.component import Build


def build_own(files: Files, recognise: Recogniser, findings: Findings) -> None:
    """What is asked for is this repository's code: it is built, not fetched."""
    for draft in [draft for draft in findings.drafts if draft.facts.get("image")]:
        image = draft.facts["image"]
        folder = folder_of_image(files, image, draft.name)
        if folder is None:
            continue
        path = _dockerfile_of(files, image)
        made = folder if path else _made(files, recognise, folder)
        if made is None:
            _fetch(findings, draft, folder)
            continue
        del draft.facts["image"]
        draft.root = made
        if path:
            build = Build(context=context_of(files, path), dockerfile=path, target=target_of(files, path))
            draft.facts["build"] = build
        findings.whole = findings.whole or draft.evidence[0].detector
        draft.warn("own-image", f"{draft.name}: {image} is made from {made!r} of this repository; that is built")


def _fetch(findings: Findings, draft: Draft, folder: str) -> None:
    """The release that is published is as good, and all that the file wants to run."""
    findings.whole = findings.whole or draft.evidence[0].detector
    image = draft.facts["image"]
    draft.warn("own-image", f"{draft.name}: nothing says how {image} is made from {folder!r}; the published one runs")


def _dockerfile_of(files: Files, image: str) -> str | None:
    """The one that is called as the image ends: `Dockerfile.server` for `notes/server` or `notes-server`."""
    name = component_name(basename(split_image(image)[0]))
    found = {variant(path): path for path in dockerfiles(files)}
    label = max((label for label in found if label and f"-{name}".endswith(f"-{label}")), key=len, default="")
    labels = [f"{label}{kind}" for kind in ("-production", "-prod", "")] if label else []
    return next((found[each] for each in labels if each in found), None)


def _made(files: Files, recognise: Recogniser, folder: str) -> str | None:
    """Where it is built: there, or where the only Dockerfile of the project is."""
    packed = {home(files, path): context_of(files, path) for path in dockerfiles(files)}
    profile = recognise(folder)
    if folder in packed or (profile and profile.runnable):
        return folder
    if folder != "." or len(packed) != 1:
        return None
    about, context = next(iter(packed.items()))
    return about if context == "." or not own_manifest(files, ".") else None
