"""Protection of autoscaled components from manual replica counts, which their autoscalers would undo."""

from collections.abc import Mapping

from iarnet.errors import Conflict
from iarnet.store.base import Store


async def check_not_autoscaled(store: Store, app: str, settings: Mapping[str, str]) -> None:
    """Raise `Conflict` if the overrides set the replicas of an autoscaled component."""
    if not any(key.endswith(".replicas") for key in settings):
        return
    for autoscaler in await store.autoscalers.list_autoscalers(app):
        name, policy = autoscaler.component, autoscaler.policy
        if settings.get(f"{name}.replicas"):
            raise Conflict(
                f"{app}/{name} is autoscaled between {policy.min_replicas} and {policy.max_replicas} replicas.",
                where=f"{name}.replicas",
                hint=f"Change the bounds with `iarnet apps autoscale set -a {app} {name} --min N --max N`, "
                "or return to "
                f"manual scaling with `iarnet apps autoscale rm -a {app} {name}`.",
            )
