"""Volume ownership for non-root processes. A new volume belongs to root unless its directory exists in the image."""

from shlex import quote

from iarnet.analysis.app_draft import AppDraft
from iarnet.analysis.base import RepoFiles
from iarnet.analysis.declarations.dockerfile.stages import DockerfileStage, find_dockerfile_stage


def chown_generated_image_volumes(_files: RepoFiles, app: AppDraft) -> None:
    """Create and chown the directories of declared volumes in generated images."""
    for draft in app.drafts:
        writable = " ".join(quote(v.path) for v in draft.volumes if not (v.read_only or v.path in draft.data_dirs))
        if draft.user and writable:
            draft.add_build_step(f"RUN mkdir -p {writable} && chown {draft.user} {writable}")


def chown_dockerfile_volumes(files: RepoFiles, app: AppDraft) -> None:
    """Create missing volume directories in the repository's own image, owned by its user.

    The image may have no shell, so this uses `WORKDIR`: BuildKit gives a directory that it creates to the current
    user.
    """
    for draft in app.drafts:
        build = draft.build
        path = (build and build.dockerfile) or ""
        stage = find_dockerfile_stage(files, path) if build and path and not build.target else None
        if build is None or stage is None or str(draft.facts.get("user") or "root").split(":")[0] in ("root", "0"):
            continue
        if missing := [volume.path for volume in draft.volumes if not _is_created_by_stage(stage, volume.path)]:
            steps = "\n".join(f"WORKDIR {directory}" for directory in (*missing, stage.workdir))
            draft.set_dockerfile(f"{(files.text(path) or '').rstrip()}\n{steps}\n")


def _is_created_by_stage(stage: DockerfileStage, path: str) -> bool:
    """Return whether the Dockerfile already creates the directory, in which case it may also set its owner."""
    return any(
        f"{directory}/".startswith(f"{path}/") for directory in (*stage.created_dirs, *stage.copy_destinations)
    )
