"""Limits change notices to what a client may read."""

from dataclasses import dataclass

from iarnet.models.access import Action, Principal, ResourceKind
from iarnet.models.change_notice import ChangeBatch, ChangeNotice
from iarnet.models.project import ProjectFilter, is_visible
from iarnet.store.interfaces.projects import ProjectRepository

# The action that reads each kind of subject, and the kind of resource through which the subject has a project.
_READERS: dict[str, tuple[Action, ResourceKind | None]] = {
    "alert": ("alert.read", "project"),
    "app": ("app.read", "app"),
    "backup": ("backup.read", "app"),
    "backup_target": ("backup.read", "project"),
    "group": ("group.read", None),
    "peer": ("peer.read", None),
    "pool": ("provider.read", None),
    "project": ("project.read", "project"),
    "provider": ("provider.read", None),
    "resource": ("resource.read", "resource"),
    "service": ("service.read", "project"),
    "task": ("task.read", "task"),
    "task_template": ("task.read", None),
    "user": ("user.read", None),
}


@dataclass(frozen=True)
class NoticeFilter:
    """The notices for one client, which follows `projects`.

    A notice about a foreign subject is dropped. One whose project is unknown, such as that of a deleted task, loses
    its name, which makes the client read all subjects of that kind again.
    """

    repository: ProjectRepository
    principal: Principal
    projects: ProjectFilter

    async def apply(self, batch: ChangeBatch) -> ChangeBatch:
        """Return the part of a batch that the client may see."""
        if batch is None:
            return None
        kept: set[ChangeNotice] = set()
        for kind in {notice.kind for notice in batch}:
            names = await self._filter_names(kind, {notice.name for notice in batch if notice.kind == kind})
            kept |= {ChangeNotice(kind, name) for name in names}
        return frozenset(kept)

    async def _filter_names(self, kind: str, names: set[str]) -> set[str]:
        # Only an administrator of all projects learns the names of a kind that is not listed.
        action, resource = _READERS.get(kind, ("project.manage", None))
        readable = self.principal.list_projects(action)
        if readable is None and (self.projects is None or resource is None):
            return names
        if kind in _READERS and readable == frozenset():
            return set()
        owners = await self.repository.find_projects(resource, names) if resource else {}
        visible = {name for name, p in owners.items() if is_visible(p, readable) and is_visible(p, self.projects)}
        return visible | ({""} if names - owners.keys() else set())
