"""Workers of a program find what its users have sent where the program lays it."""

from iarnet.analysis.draft import Draft, Findings
from iarnet.models.component import Volume
from iarnet.models.edge import Edge

_KEPT = ("ignored", "mounted", "uploads")
"""Who has found that something is kept in a folder of the code."""


def share_folders(findings: Findings) -> None:
    """Where both are of one folder, and their images are made alike."""
    for keeper in [draft for draft in findings.drafts if any(e.detector in _KEPT for e in draft.evidence)]:
        kept: tuple[Volume, ...] = keeper.facts["volumes"]
        for draft in findings.drafts:
            if draft.kind == "worker" and not draft.volumes and _is_of(draft, keeper):
                draft.facts["volumes"] = tuple(
                    one.model_copy(update={"owner_component": keeper.name}) for one in kept
                )
                findings.edges.append(Edge(from_=draft.name, to=keeper.name, type="volume", condition="started"))


def _is_of(draft: Draft, keeper: Draft) -> bool:
    own = draft.build
    other = keeper.build
    return draft.root == keeper.root and bool(own and other and own.dockerfile == other.dockerfile)
