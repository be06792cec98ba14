"""Search, status filter and paging of the list of applications."""

from collections import Counter
from collections.abc import Collection, Sequence
from typing import Literal, get_args

from pydantic import Field

from api.views.apps import AppView, load_app_views
from iarnet.models.app import App, AppStatus
from iarnet.models.base import Value
from iarnet.models.project import ProjectFilter, is_visible
from iarnet.monitoring.lost_providers import select_lost_providers
from iarnet.store.base import Store

AppOrder = Literal["name", "updated"]


class AppList(Value):
    """A page of applications.

    `total` is the number of matching applications on all pages. `counts` has the number of applications in each
    status, after the search but before the status filter.
    """

    apps: list[AppView]
    total: int = Field(examples=[25])
    counts: dict[AppStatus, int] = Field(examples=[{"running": 18, "stopped": 5, "failed": 2}])


async def list_ordinary_apps(store: Store, projects: ProjectFilter) -> list[App]:
    """Return the applications of the projects, except those that run a resource."""
    resources = {resource.name for resource in await store.resources.list_resources(projects)}
    return [app for app in await store.apps.list(projects) if app.name not in resources]


async def load_app_list(
    store: Store,
    projects: ProjectFilter,
    *,
    search: str,
    statuses: Collection[AppStatus],
    order: AppOrder,
    offset: int,
    limit: int,
    others: Sequence[AppView] = (),
) -> AppList:
    """Load a page of this node's applications and of `others`, which other nodes control.

    The number of queries does not depend on the number of applications.
    """
    apps = [app for app in await list_ordinary_apps(store, projects) if _matches_search(app, search)]
    # After a failed deployment or the loss of a provider, the reported status depends on the instances.
    lost = select_lost_providers(await store.providers.list_states())
    stranded = {each.app for id in lost for each in await store.instances.list(provider_id=id)}
    uncertain = [app for app in apps if app.status == "failed" or app.name in stranded]
    views = {view.name: view for view in await load_app_views(store, uncertain)}
    found: list[App | AppView] = [views.get(app.name, app) for app in apps]
    if others := [view for view in others if is_visible(view.project, projects) and _matches_search(view, search)]:
        found = sorted([*found, *others], key=lambda app: app.name)
    matching = [app for app in found if not statuses or app.status in statuses]
    if order == "updated":
        matching.sort(key=lambda app: app.updated_at, reverse=True)
    page = matching[offset:][:limit]
    views |= {view.name: view for view in await load_app_views(store, [a for a in page if isinstance(a, App)])}
    counts = Counter(views.get(app.name, app).status for app in found)
    return AppList(
        apps=[views[app.name] if isinstance(app, App) else app for app in page],
        total=len(matching),
        counts={each: counts[each] for each in get_args(AppStatus)},
    )


def _matches_search(app: App | AppView, search: str) -> bool:
    text = " ".join((app.name, app.title, app.description, app.git.url, app.git.ref)).casefold()
    return all(word in text for word in search.casefold().split())
