"""The project that a stored secret belongs to (decision 0167)."""

from collections.abc import Collection

from iarnet.secrets.base import find_secret_app, is_node_secret, split_secret_name
from iarnet.store.base import Store


async def find_secret_projects(store: Store, names: Collection[str]) -> dict[str, str | None]:
    """Return the project of each stored name, or None if it is the node's."""
    apps = await store.projects.map_app_names() if any(map(find_secret_app, names)) else {}
    of_providers = {name for each in await store.providers.list_registrations() for name in each.secrets.values()}

    def find(stored: str) -> str | None:
        if is_node_secret(stored) or stored in of_providers:
            return None
        app = find_secret_app(stored)
        return split_secret_name(stored)[0] if app is None else apps.get(app)

    return {stored: find(stored) for stored in names}
