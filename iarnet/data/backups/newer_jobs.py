"""The jobs and release phases whose effects a backup lacks (decision 0295).

A restore runs such a release phase again. It does not repeat a job, which need not be idempotent.
"""

from dataclasses import dataclass

from iarnet.data.resources.changes import find_resource_app
from iarnet.models.app import App, Revision
from iarnet.models.backup import Backup
from iarnet.models.volume import build_volume_key
from iarnet.models.workflow_io import ChangeRequest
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


@dataclass(frozen=True)
class PendingRelease:
    """The `components` whose migration or release command has changed since a backup.

    `earlier` is the revision that ran during the backup, or 0 if that is unknown.
    """

    app: str
    components: tuple[str, ...]
    earlier: int
    current: int
    is_running: bool
    has_rollout: bool

    def build_request(self) -> ChangeRequest:
        """Return the change that runs the commands."""
        return ChangeRequest(
            app=self.app,
            cause="start",
            fetch=False,
            revision=self.current,
            rerun_release=self.components,
            may_add_capabilities=False,
        )

    def describe(self, *, will_run: bool) -> str:
        """Return the note for the user."""
        subject = f"the release phase of {', '.join(self.components)} in {self.app} r{self.current}"
        command = f"iarnet rollback {self.app} --revision"
        if not will_run:
            return (
                f"The backup may be older than {subject}, which the restore does not run. Run it with `{command} "
                f"r{self.current} --run-jobs`.{' That ends the rollout.' if self.has_rollout else ''}"
            )
        undo = f" To keep the backup's schema, run `{command} r{self.earlier}` and restore it again."
        return f"The restore runs {subject} on the restored data.{undo if self.earlier else ''}"


async def list_newer_jobs(store: Store, backup: Backup) -> list[NewerJobs]:
    """Return the newer jobs of a backup's application, or of the applications that are bound to its resource."""
    return [jobs for name in await list_data_users(store, backup) if (jobs := await _find_jobs(store, backup, name))]


async def list_data_users(store: Store, backup: Backup) -> list[str]:
    """Return a backup's application, followed by those that are bound to its resource."""
    bindings = await store.resource_bindings.list_bindings(resource=backup.app)
    return [*dict.fromkeys((backup.app, *(binding.app for binding in bindings)))]


async def find_pending_release(store: Store, backup: Backup, name: str) -> PendingRelease | None:
    """Return the release phases of an application that have not run on the data in a backup, or None."""
    app = await find_resource_app(store, name)
    current = await store.revisions.get(name, app.revision) if app else None
    if not (app and current and any(_describe_release(current, c.name) for c in current.components)):
        return None
    is_own = name in await list_data_users(store, backup)
    earlier = await _find_earlier_revision(store, backup, app) if is_own else None
    # A migration tool fails on a schema that a newer version has migrated, and a rollback may deploy a copy.
    applied = [each for each in await store.revisions.list(name) if earlier and each.number <= earlier.number]
    components = tuple(
        c.name
        for c in current.components
        if (release := _describe_release(current, c.name))
        and all(_describe_release(each, c.name) != release for each in applied)
    )
    if not components:
        return None
    return PendingRelease(
        app=name,
        components=components,
        earlier=earlier.number if earlier else 0,
        current=current.number,
        is_running=bool(await store.instances.list(app=name)),
        has_rollout=await store.rollouts.get_open(name) is not None,
    )


async def describe_older_code(store: Store, backup: Backup) -> list[str]:
    """Return a warning if a restore replaces the files that a newer image has delivered to volumes."""
    app = await find_resource_app(store, backup.app)
    earlier = await _find_earlier_revision(store, backup, app) if app else None
    current = await store.revisions.get(app.name, app.revision) if app else None
    if not (earlier and current):
        return []
    keys = {part.volume for part in backup.parts}
    paths = [
        f"{volume.path} of {c.name}"
        for c in current.components
        for volume in c.volumes
        if volume.seed == "directory"
        and build_volume_key(c.name, volume) in keys
        and current.images[c.name] != earlier.images.get(c.name)
    ]
    command = f"iarnet rollback {backup.app} --revision"
    note = (
        f"Code in {', '.join(paths)}, if there is any, returns to r{earlier.number} with the data. To run "
        f"r{current.number} on this data, run `{command} r{earlier.number}`, `iarnet backups restore {backup.id}` "
        f"and `{command} r{current.number} --run-jobs`."
    )
    return [note] if paths else []


async def _find_jobs(store: Store, backup: Backup, name: str) -> NewerJobs | None:
    if not ((app := await find_resource_app(store, name)) and app.completed_jobs):
        return None
    earlier, current = await _find_earlier_revision(store, backup, app), await store.revisions.get(name, app.revision)
    if not (earlier and current and earlier.number < current.number):
        return None
    added = {c.name for c in current.components if c.kind == "job" and not earlier.get_component(c.name)}
    names = sorted((added | list_changed_jobs(earlier, current)) & app.completed_jobs.keys())
    has_rollout = await store.rollouts.get_open(name) is not None
    return NewerJobs(name, tuple(names), earlier.number, current.number, has_rollout) if names else None


async def _find_earlier_revision(store: Store, backup: Backup, app: App) -> Revision | None:
    changes = await store.deployments.list(app.name, _MAX_DEPLOYMENTS, status="succeeded", skip_autoscaling=True)
    # Deployments outlive an application, whose successor numbers its revisions anew.
    number = next(
        (c.revision for c in changes if c.revision and app.created_at <= c.started_at < backup.created_at), 0
    )
    return await store.revisions.get(app.name, number)


def _describe_release(revision: Revision, name: str) -> tuple[object, ...]:
    """Return the image and the commands of a component's release phase, or `()` if it runs nothing."""
    if not ((component := revision.get_component(name)) and component.replicas):
        return ()
    release = component.release
    commands = (() if release.migrate == "never" else release.migration, release.command)
    return (revision.images[name], component.image_pin, *commands) if any(commands) else ()
