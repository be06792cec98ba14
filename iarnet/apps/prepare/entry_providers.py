"""Selection of each component's entry provider: the one whose host is the component's address (decision 0112)."""

from collections.abc import Awaitable, Callable, Collection, Iterable, Mapping, Sequence

from iarnet.apps.prepare.snapshot import AppStateSnapshot
from iarnet.models.component import Component
from iarnet.models.provider import LOCAL_PROVIDER_ID, ProviderInfo
from iarnet.models.sharing import split_remote_id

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
        for component in filter(has_forwardable_port, components):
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


def select_ingress_providers(
    candidates: Iterable[ProviderInfo], node_ids: Collection[str], used: Collection[str]
) -> set[str]:
    """Return one provider with a gateway on each of the nodes, where "" stands for this node (decision 0301).

    It is the one on the node's own machine, or else one in `used`.
    """
    found: dict[str, str] = {}
    for info in sorted(candidates, key=lambda info: (not _is_own_machine(info), info.id not in used, info.id)):
        if info.node_id in node_ids and info.capabilities.networking == "gateway" and info.capabilities.tunnels:
            found.setdefault(info.node_id, info.id)
    return {*found.values()}


def unpublish_host_specific_ports(component: Component) -> Component:
    """Return the component as another provider publishes it. A port that names a host address stays on that host."""
    ports = (port.model_copy(update={"publish": "no"}) if port.host_ip else port for port in component.ports)
    return component.model_copy(update={"ports": tuple(ports)})


def has_forwardable_port(component: Component) -> bool:
    """Return whether a provider without a replica can publish a port of the component."""
    return component.kind != "job" and any(port.publish != "no" and not port.host_ip for port in component.ports)


def _is_own_machine(info: ProviderInfo) -> bool:
    return (split_remote_id(info.remote_id)[0] or info.id) == LOCAL_PROVIDER_ID
