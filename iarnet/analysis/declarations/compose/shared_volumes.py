"""Ownership of volumes that several Compose services mount."""

from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field

from iarnet.analysis.base import FieldEvidence
from iarnet.analysis.declarations.compose.mounts import VolumeMount
from iarnet.analysis.declarations.yaml_tree import YamlNode
from iarnet.models.component import Volume
from iarnet.models.edge import Edge


@dataclass
class SharedVolumes:
    """Tracks shared volumes. The first component to mount one owns it; the others must run on the same engine."""

    owners: dict[str, str] = field(default_factory=dict)
    users: dict[tuple[str, str], YamlNode] = field(default_factory=dict)

    def register(self, component: str, declared_by: str, mount: VolumeMount) -> Volume:
        """Register a mount and return the volume as `component` sees it.

        `declared_by` is the component whose `volumes` lists the mount. It differs from `component` with
        `volumes_from`, and identifies anonymous volumes.
        """
        owner = self.owners.setdefault(mount.source or f"{declared_by}:{mount.volume.path}", declared_by)
        if owner == component:
            return mount.volume
        self.users.setdefault((component, owner), mount.node)
        return mount.volume.model_copy(update={"owner_component": owner})

    def owner_edges(self, known: Iterable[Edge]) -> Iterator[tuple[Edge, FieldEvidence]]:
        """Yield an edge from each volume user to the owner, unless they are already connected.

        An additional edge between connected components could create a cycle.
        """
        found = list(known)
        for (name, owner), node in self.users.items():
            if owner not in _connected(name, found):
                edge = Edge(from_=name, to=owner, type="volume", condition="started")
                found.append(edge)
                yield edge, FieldEvidence(f"{name}->{owner}", "started", node.path, node.line)


def _connected(name: str, edges: list[Edge]) -> set[str]:
    found, before = {name}, set[str]()
    while found != before:
        before = set(found)
        found |= {end for edge in edges if {edge.from_, edge.to} & before for end in (edge.from_, edge.to)}
    return found
