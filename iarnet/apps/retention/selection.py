"""Selection of the revisions, commits and records that an application keeps (decision 0222). Pure."""

from collections.abc import Callable, Collection, Hashable, Iterable, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime, timedelta

from iarnet.models.app import App, Revision
from iarnet.models.image import is_locally_built
from iarnet.models.image_pin import name_image_by_digest
from iarnet.models.retention import DeploymentOutcome, ExpiredHistory, RetentionPolicy
from iarnet.models.source import SourceSnapshot

# A client imports a commit and deploys it in a second request.
_IMPORT_RETENTION = timedelta(days=1)


@dataclass(frozen=True)
class AppHistory:
    """An application's past.

    Attributes:
        revisions: By number.
        deployments: Newest first.
        in_use: The numbers of the revisions that instances or an open rollout belong to.
    """

    app: App
    revisions: Mapping[int, Revision]
    deployments: Sequence[DeploymentOutcome]
    in_use: Collection[int] = ()

    def list_image_revisions(self, policy: RetentionPolicy) -> list[Revision]:
        """Return the revisions whose images are kept. A rollback cannot build promoted images, so they all are."""
        recent = self._list_revisions(self._select_releases(policy.images, _identify_images))
        return [*recent, *(revision for revision in self.revisions.values() if revision.promotion)]

    def select_commits(self, policy: RetentionPolicy, sources: Sequence[SourceSnapshot]) -> set[str]:
        """Return the commits to keep on disk. `sources` are the application's imports and edits, newest first."""
        revisions = self._list_revisions(self._select_all_releases(policy))
        kept = _select_source_commits(revisions, sources)
        return kept | {source.edit.base for source in sources if source.edit}

    def select_expired(
        self, policy: RetentionPolicy, sources: Sequence[SourceSnapshot], now: datetime
    ) -> ExpiredHistory:
        """Return the records to delete. Saved edits never expire, because they exist nowhere else."""
        kept = [*self.deployments[: policy.deployments], *self._select_all_releases(policy)]
        # A rollback returns to one of these, which may differ from its successor only in its settings.
        kept += [each for each in self.deployments if each.cause != "autoscale"][: policy.deployments]
        # Its epoch tells which instances are known to have become ready, even if it was a stop.
        kept += [each for each in self.deployments if each.status == "succeeded"][:1]
        # Their requests say what was pushed last, and must outlast any amount of autoscaling.
        kept += [each for each in self.deployments if each.cause == "deploy"][: policy.commits]
        kept += self._select_volume_layouts()
        revisions = self._list_revisions(kept)
        numbers = {each.number for each in revisions} | {each.previous_revision for each in kept}
        commits = _select_source_commits((self.revisions[n] for n in numbers & self.revisions.keys()), sources)
        old = (source for source in sources if not source.edit and now - source.fetched_at > _IMPORT_RETENTION)
        return ExpiredHistory(
            app=self.app.name,
            epoch=self.app.epoch,
            deployments=tuple(sorted(each.number for each in {*self.deployments} - {*kept})),
            revisions=tuple(sorted(self.revisions.keys() - numbers)),
            imports=tuple(source.commit for source in old if source.commit not in commits),
            kept_events=policy.events,
        )

    def _select_all_releases(self, policy: RetentionPolicy) -> list[DeploymentOutcome]:
        by_commit = self._select_releases(policy.commits, lambda revision: revision.commit)
        return [*self._select_releases(policy.images, _identify_images), *by_commit]

    def _select_releases(self, count: int, identify: Callable[[Revision], Hashable]) -> list[DeploymentOutcome]:
        """Return the last success of each of the last `count` versions. Scaling or a restart is no new version."""
        found: dict[Hashable, DeploymentOutcome] = {}
        for each in self.deployments:
            if each.status == "succeeded" and (revision := self.revisions.get(each.revision)):
                found.setdefault(identify(revision), each)
        return list(found.values())[:count]

    def _list_revisions(self, deployments: Iterable[DeploymentOutcome]) -> list[Revision]:
        """Return the deployments' revisions, those in use, and the last attempted one, which a retry needs."""
        attempted = (each.revision for each in self.deployments[:1])
        numbers = {self.app.revision, max(self.revisions, default=0), *attempted, *self.in_use}
        numbers |= {each.revision for each in deployments}
        return [self.revisions[number] for number in numbers & self.revisions.keys()]

    def _select_volume_layouts(self) -> list[DeploymentOutcome]:
        """Return the deployments from whose revisions a component that is added again learns where its data is."""
        newest: dict[Hashable, DeploymentOutcome] = {}
        for each in self.deployments:
            revision = self.revisions.get(each.revision)
            for c in revision.components if revision else ():
                layout = (c.name, c.volumes, c.image_volumes.model_dump_json(), c.secret_names)
                newest.setdefault((each.status == "succeeded", layout), each)
        return list(newest.values())


def list_image_identities(revision: Revision) -> set[str]:
    """Return the names, IDs and digests by which a revision refers to its images."""
    pins = [component.image_pin for component in revision.components if component.image_pin]
    digests = (image.partition("@")[2] for image in revision.images.values())
    return {*revision.images.values(), *digests, *(pin.id for pin in pins), *(pin.digest for pin in pins)} - {""}


def list_removable_references(revision: Revision, *, has_copies: bool) -> set[str]:
    """Return the references of the revision's images that can be built, pulled or transferred again.

    `has_copies` means that the engine is not the one on which the revision's tags were resolved.
    """
    references = set(filter(is_locally_built, revision.images.values()))
    for component in revision.components:
        if component.image and (pin := component.image_pin):
            references |= {name_image_by_digest(component.image, pin.digest)} if pin.digest else set()
            references |= {pin.id} if pin.id and has_copies else set()
    return references


def _identify_images(revision: Revision) -> Hashable:
    return frozenset(list_image_identities(revision))


def _select_source_commits(revisions: Iterable[Revision], sources: Sequence[SourceSnapshot]) -> set[str]:
    """Return the commits that revisions are built from, and the latest import."""
    commits = {source.commit for source in [each for each in sources if not each.edit][:1]}
    trees: set[str] = set()
    for revision in revisions:
        commits.add(revision.commit)
        trees.update(revision.skipped_components.values())
    return commits | {source.commit for source in sources if source.tree in trees}
