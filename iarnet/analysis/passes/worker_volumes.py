"""Sharing of a server's upload and data volumes with its background workers."""

from iarnet.analysis.app_draft import AppDraft, ComponentDraft
from iarnet.analysis.base import RepoFiles
from iarnet.models.component import Volume
from iarnet.models.edge import Edge

_VOLUME_DETECTORS = ("gitignored_data_dirs", "documented_volumes", "upload_volumes")
"""The detectors that add volumes inside the code directory."""


def share_volumes_with_workers(_files: RepoFiles, app: AppDraft) -> None:
    """Mount a server's data volumes in the workers that have the same root directory and Dockerfile."""
    for owner in [draft for draft in app.drafts if any(e.detector in _VOLUME_DETECTORS for e in draft.evidence)]:
        volumes: tuple[Volume, ...] = owner.facts["volumes"]
        for draft in app.drafts:
            if draft.kind == "worker" and not draft.volumes and _has_same_source(draft, owner):
                draft.facts["volumes"] = tuple(
                    volume.model_copy(update={"owner_component": owner.name}) for volume in volumes
                )
                app.edges.append(Edge(from_=draft.name, to=owner.name, type="volume", condition="started"))


def _has_same_source(draft: ComponentDraft, owner: ComponentDraft) -> bool:
    build = draft.build
    other = owner.build
    return draft.root == owner.root and bool(build and other and build.dockerfile == other.dockerfile)
