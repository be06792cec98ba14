"""Zones: the sets of providers whose containers can reach each other. A gang stays in one (decision 0324)."""

from collections import defaultdict
from collections.abc import Iterable, Mapping

from iarnet.models.gang import DIRECT_ZONE, MachineRoute
from iarnet.models.provider import ProviderInfo, ProviderState


class GangZones:
    """The zones of providers. One without an entry in `routes` is assumed to be reachable, as in a simulation."""

    def __init__(self, states: Iterable[ProviderState], routes: Mapping[str, MachineRoute] | None = None) -> None:
        self._routes = {s.info.id: _locate(s.info, (routes or {}).get(s.info.id)) for s in states}
        self._members: defaultdict[tuple[str, str], set[str]] = defaultdict(set)
        for id in self._routes:
            self._members[self._get_key(id)].add(id)

    def list_inside(self, provider_id: str) -> set[str]:
        """Return the IDs of the providers in a provider's zone, including its own."""
        return {*self._members[self._get_key(provider_id)]}

    def list_outside(self, provider_id: str) -> set[str]:
        """Return the IDs of the providers that cannot share a gang with a provider."""
        return self._routes.keys() - self._members[self._get_key(provider_id)]

    def list_isolated(self) -> set[str]:
        """Return the IDs of the providers that share a gang with no other."""
        return {id for members in self._members.values() if len(members) == 1 for id in members}

    def split(self, states: Iterable[ProviderState]) -> list[list[ProviderState]]:
        """Group providers by zone, in the order of each zone's first one."""
        groups: defaultdict[tuple[str, str], list[ProviderState]] = defaultdict(list)
        for state in states:
            groups[self._get_key(state.info.id)].append(state)
        return [*groups.values()]

    def explain_outside(self, provider_id: str) -> dict[str, str]:
        """Return why each of `list_outside` cannot share a gang with a provider, by ID."""

        def explain(id: str) -> str:
            routes = sorted((self._routes[id], self._routes[provider_id]), key=lambda route: bool(route.zone))
            obstacle = next((route.obstacle for route in routes if route.obstacle), "they cannot reach each other")
            return f"cannot share a gang with {provider_id}, because {obstacle}"

        return {id: explain(id) for id in self.list_outside(provider_id)}

    def _get_key(self, provider_id: str) -> tuple[str, str]:
        return (zone, "") if (zone := self._routes[provider_id].zone) else ("", provider_id)


def _locate(info: ProviderInfo, route: MachineRoute | None) -> MachineRoute:
    if not info.runs_containers:  # processes and virtual machines get no network, so they can be anywhere
        return MachineRoute(zone="unconnected")
    if not info.capabilities.overlays:
        return MachineRoute(obstacle=f"{info.id} connects only its own containers")
    if info.is_cloud_machine and (route is None or route.zone):
        return MachineRoute(zone="cloud", obstacle=f"{info.id} is a cloud machine, which joins only other ones")
    return route or MachineRoute(zone=DIRECT_ZONE)
