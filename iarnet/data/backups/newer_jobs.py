"""Jobs, such as migrations, whose effects a backup lacks. A restore does not repeat them: one may be its cause."""

from dataclasses import dataclass

from iarnet.data.resources.changes import find_resource_app
from iarnet.models.backup import Backup
from iarnet.models.release_phase import StepKind, format_history_key
from iarnet.planning.completed_jobs import list_changed_jobs
from iarnet.store.base import Store

_MAX_DEPLOYMENTS = 1000


@dataclass(frozen=True)
class NewerJobs:
    """The jobs that an application has added or changed since its `earlier` revision, which ran during a backup."""

    app: str
    names: tuple[str, ...]
    earlier: int
    current: int
    has_rollout: bool

    @property
    def note(self) -> str:
        """The warning for the user."""
        command = f"iarnet rollback {self.app} --revision"
        return (
            f"The backup is older than the job {', '.join(self.names)} of {self.app}, so its schema may not suit "
            f"r{self.current}. Repeat the job with `{command} r{self.current} --run-jobs`, or return to the "
            f"earlier code with `{command} r{self.earlier}`."
        ) + (" Either command ends the rollout, and gives its revision all requests." if self.has_rollout else "")


async def list_newer_jobs(store: Store, backup: Backup) -> list[NewerJobs]:
    """Return the newer jobs of a backup's application, or of the applications that are bound to its resource."""
    bound = [binding.app for binding in await store.resource_bindings.list_bindings(resource=backup.app)]
    return [jobs for name in (backup.app, *bound) if (jobs := await _find_newer_jobs(store, backup, name))]


async def _find_newer_jobs(store: Store, backup: Backup, name: str) -> NewerJobs | None:
    if not ((app := await find_resource_app(store, name)) and app.completed_jobs):
        return None
    changes = await store.deployments.list(name, _MAX_DEPLOYMENTS, status="succeeded", skip_autoscaling=True)
    # Deployments outlive an application, whose successor numbers its revisions anew.
    number = next(
        (c.revision for c in changes if c.revision and app.created_at <= c.started_at < backup.created_at), 0
    )
    earlier, current = await store.revisions.get(name, number), await store.revisions.get(name, app.revision)
    if not (earlier and current and earlier.number < current.number):
        return None
    added = {c.name for c in current.components if c.kind == "job" and not earlier.get_component(c.name)}
    names = sorted((added | list_changed_jobs(earlier, current)) & app.completed_jobs.keys())
    kinds: tuple[StepKind, ...] = ("migration", "release")
    names += [
        f"{c.name} (its release phase)"
        for c in current.components
        if current.images[c.name] != earlier.images.get(c.name)
        and any(format_history_key(c.name, kind) in app.completed_jobs for kind in kinds)
    ]
    has_rollout = await store.rollouts.get_open(name) is not None
    return NewerJobs(name, tuple(names), earlier.number, current.number, has_rollout) if names else None
