"""Volumes of programs without the rights of root: a new one belongs to root where the image has no such folder."""

from shlex import quote

from iarnet.analysis.base import Files
from iarnet.analysis.declarations.stages import Stage, stage_of
from iarnet.analysis.draft import Findings


def hand_over_declared(findings: Findings) -> None:
    """Where the image is generated: whatever else such a program keeps is made with its folder."""
    for draft in findings.drafts:
        written = " ".join(quote(volume.path) for volume in draft.volumes if not volume.read_only)
        if draft.user and written:
            draft.prepare(f"RUN mkdir -p {written} && chown {draft.user} {written}")


def hand_over(files: Files, findings: Findings) -> None:
    """Where the image is the repository's own, and may have no shell: BuildKit gives a folder that `WORKDIR` makes to
    the user of the image."""
    for draft in findings.drafts:
        build = draft.build
        path = (build and build.dockerfile) or ""
        stage = stage_of(files, path) if build and path and not build.target else None
        if build is None or stage is None or str(draft.facts.get("user") or "root").split(":")[0] in ("root", "0"):
            continue
        if missing := [volume.path for volume in draft.volumes if not _is_there(stage, volume.path)]:
            steps = "\n".join(f"WORKDIR {folder}" for folder in (*missing, stage.folder))
            draft.write(f"{(files.text(path) or '').rstrip()}\n{steps}\n")


def _is_there(stage: Stage, path: str) -> bool:
    """Its steps may also have given it to somebody."""
    return any(f"{folder}/".startswith(f"{path}/") for folder in (*stage.made, *stage.filled))
