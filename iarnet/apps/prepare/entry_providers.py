"""Selection of each component's entry provider: the one whose host is the component's address (decision 0112)."""

from collections.abc import Awaitable, Callable, Collection, Mapping, Sequence

from iarnet.apps.prepare.snapshot import AppStateSnapshot
from iarnet.models.component import Component
from iarnet.models.provider import ProviderInfo

IsReachable = Callable[[ProviderInfo], Awaitable[bool]]
"""Returns whether this node can connect to a provider's host."""


class EntryProviderSelector:
    """Selects the entry providers of one change.

    Args:
        snapshot: The application's state before the change.
        placed: The components on each provider after the change.
        controller_ids: This node's own providers that the change may use, whether or not anything runs there.
        is_reachable: Asked at most once per provider, and only if a component needs a new entry provider.
    """

    def __init__(
        self,
        snapshot: AppStateSnapshot,
        placed: Mapping[str, Collection[str]],
        controller_ids: Sequence[str],
        is_reachable: IsReachable,
    ) -> None:
        self._snapshot = snapshot
        self._placed = placed
        self._is_reachable = is_reachable
        self._reachable: dict[str, bool] = {}
        active = (id for id in (*controller_ids, *placed) if id in snapshot.active)
        self._forwarders = [id for id in active if snapshot.states[id].info.capabilities.tunnels]

    async def select(self, components: Sequence[Component], scope: Collection[str] | None) -> dict[str, str]:
        """Return the entry provider by component name. A component that no provider makes reachable has none."""
        entries: dict[str, str] = {}
        for component in filter(_has_forwardable_port, components):
            name = component.name
            if not (homes := [id for id, names in self._placed.items() if name in names]):
                continue
            candidates, current = [*homes, *self._forwarders], self._snapshot.entry_providers.get(name)
            if current and current in candidates and not self._is_moved(name, homes, current):
                entries[name] = current
            elif (scope is None or name in scope) and (found := await self._find_reachable(candidates)):
                entries[name] = found
        return entries

    def _is_moved(self, name: str, homes: Collection[str], entry: str) -> bool:
        """Return whether the component leaves its entry provider, or all of its providers. Lost ones don't count."""
        snapshot = self._snapshot
        current = {
            i.provider_id
            for i in snapshot.actual
            if i.component == name and i.state != "lost" and i.epoch <= snapshot.last_successful_epoch
        } & snapshot.active
        return entry in current - {*homes} or (bool(current) and current.isdisjoint(homes))

    async def _find_reachable(self, provider_ids: Sequence[str]) -> str | None:
        for id in provider_ids:
            if id not in self._reachable:
                self._reachable[id] = await self._is_reachable(self._snapshot.states[id].info)
            if self._reachable[id]:
                return id
        return None


def unpublish_host_specific_ports(component: Component) -> Component:
    """Return the component as another provider publishes it. A port that names a host address stays on that host."""
    ports = (port.model_copy(update={"publish": "no"}) if port.host_ip else port for port in component.ports)
    return component.model_copy(update={"ports": tuple(ports)})


def _has_forwardable_port(component: Component) -> bool:
    return component.kind != "job" and any(port.publish != "no" and not port.host_ip for port in component.ports)
