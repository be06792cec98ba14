"""Finds the applications, providers and tasks that reference a secret."""

from collections.abc import Iterable, Iterator

from iarnet.models.app import App, Revision
from iarnet.models.backup_target import BackupTarget
from iarnet.models.project import ProjectFilter, is_visible
from iarnet.models.provider import ProviderRegistration
from iarnet.models.task import ACTIVE_STATES, WAITING_STATES
from iarnet.scheduling.queue.task_lifecycle import list_task_secrets
from iarnet.secrets.base import credential_secret_name, qualify_secret_name
from iarnet.store.base import Store

_MAX_NAMED_TASKS = 5


async def find_secret_references(store: Store, secret: str, projects: ProjectFilter = None) -> list[str]:
    """Describe each reference to a stored name in some projects, such as `shop/web as API_KEY`.

    This covers workloads, Git sources, provider registrations, pools and backup targets.
    """
    apps = [app for app in await store.apps.list(projects) if app.git.credential]
    return [
        *await find_workload_references(store, secret, projects),
        *(
            f"{a.name} as its Git credential"
            for a in apps
            if credential_secret_name(a.git.credential or "") == secret
        ),
        *_provider_references(await store.providers.list_registrations(), secret),
        *(f"pool {p.name}" for p in await store.pools.list_pools() if p.cloud and p.cloud.credential == secret),
        *(f"backup target {each.name}" for each in await find_backup_targets(store, secret)),
    ]


async def find_backup_targets(store: Store, secret: str) -> list[BackupTarget]:
    """Return the targets that have a stored name as one of their access keys."""
    targets = await store.backup_policies.list_targets()
    return [each for each in targets if secret in (each.access_key_secret, each.secret_key_secret)]


async def find_workload_references(store: Store, secret: str, projects: ProjectFilter) -> list[str]:
    """Describe the references of running revisions, pending overrides, unfinished tasks and task templates."""
    found = [
        f"{app.name}{user}"
        for app in await store.apps.list()
        if is_visible(app.project, projects)
        for user in _app_references(app, await store.revisions.get(app.name, app.revision), secret)
    ]
    return [*found, *await _find_task_references(store, secret, projects)]


async def find_outdated_apps(
    store: Store, secret: str, version: str | None, projects: ProjectFilter = None
) -> list[str]:
    """Return the applications that were deployed with another version of a secret.

    Stopped ones are omitted, because new instances always get the current value.
    """
    outdated = []
    for app in (each for each in await store.apps.list() if is_visible(each.project, projects)):
        revision = None if app.status == "stopped" else await store.revisions.get(app.name, app.revision)
        if revision and any(
            secret in c.secret_names and revision.secret_versions.get(c.name, {}).get(secret) != version
            for c in revision.components
        ):
            outdated.append(app.name)
    return outdated


def _app_references(app: App, revision: Revision | None, secret: str) -> Iterator[str]:
    keys = {key for key, name in app.settings.secrets.items() if name == secret}
    for component in revision.components if revision else ():
        keys |= {f"{component.name}.env.{one.name}" for one in component.env if one.secret == secret}
        keys |= {f"{component.name}.file.{one.name}" for one in component.files if one.secret == secret}
        keys |= {f"{component.name}.build.{one.name}" for one in component.build_secrets if one.secret == secret}
    for key in sorted(keys):
        user, _, name = key.split(".", 2)
        yield f"/{user} as {name}"


def _provider_references(registrations: Iterable[ProviderRegistration], secret: str) -> Iterator[str]:
    for provider in registrations:
        yield from (f"provider {provider.id} as {key}" for key, name in provider.secrets.items() if name == secret)


async def _find_task_references(store: Store, secret: str, projects: ProjectFilter) -> list[str]:
    unfinished = await store.tasks.list_tasks((*WAITING_STATES, *ACTIVE_STATES), projects=projects)
    tasks = [
        f"{task.kind} {task.id} as {key}"
        for task in unfinished
        for key, name in list_task_secrets(task).items()
        if name == secret
    ]
    if len(tasks) > _MAX_NAMED_TASKS:
        tasks[_MAX_NAMED_TASKS:] = [f"{len(tasks) - _MAX_NAMED_TASKS} more tasks"]
    templates = await store.task_templates.list_templates(projects)
    return tasks + [
        f"template {each.name} as {key}"
        for each in templates
        for key, name in each.spec.secrets.items()
        if qualify_secret_name(each.project, name) == secret
    ]
