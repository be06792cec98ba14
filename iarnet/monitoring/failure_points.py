"""Lookup of the single points of failure of an application that asks for high availability."""

from collections.abc import Iterable, Iterator, Mapping

from iarnet.models.app import Revision
from iarnet.models.control import ControlEntry
from iarnet.models.network import LIVE_STATUSES, Peer
from iarnet.models.problem import Problem
from iarnet.models.provider import ProviderState
from iarnet.planning.high_availability import build_failure_point, list_component_failure_points
from iarnet.store.base import Store


async def load_failure_points(
    store: Store, node: str, revision: Revision, locations: Iterable[tuple[str, str]]
) -> list[Problem]:
    """Return the parts that the loss of one more machine would stop; none without `high_availability`.

    Args:
        node: The name of this node, which controls the application.
        locations: The component and the provider ID of each instance that runs or is planned.
    """
    if not revision.high_availability:
        return []
    states = {state.info.id: state for state in await store.providers.list_states()}
    peers = {peer.info.id: peer for peer in await store.peers.list_peers(node)}
    entry = next((each for each in await store.controls.list(revision.app) if each.role == "controller"), None)
    return [
        *list_component_failure_points(revision, _group_by_machine(locations, states)),
        *_explain_control(revision, entry, peers, node),
    ]


def _group_by_machine(
    locations: Iterable[tuple[str, str]], states: Mapping[str, ProviderState]
) -> dict[str, list[str]]:
    machines: dict[str, dict[str, str]] = {}
    for component, id in locations:
        if id in states and states[id].status == "active":
            machines.setdefault(component, {})[states[id].info.node_key] = id
    return {component: [*ids.values()] for component, ids in machines.items()}


def _explain_control(
    revision: Revision, entry: ControlEntry | None, peers: Mapping[str, Peer], node: str
) -> Iterator[Problem]:
    app, deploy = revision.app, f"`iarnet deploy {revision.app} --no-fetch`"
    if not revision.witnesses:
        remedy = f"Form a network of three nodes, two of them admin nodes, and run {deploy}."
        yield build_failure_point("", f"Only {node} can control {app}, because it has no witnesses.", remedy)
        return
    others = {each.id: each.name for each in revision.witnesses if each.id in peers or each.name != node}
    lost = [name for id, name in others.items() if id not in peers or peers[id].status not in LIVE_STATUSES]
    for name in lost:
        remedy = (
            f"Start it. If it is gone for good, run `iarnet network revoke {name}`, add a node, and run {deploy}."
        )
        yield build_failure_point("", f"The witness {name} is lost, so no majority survives another loss.", remedy)
    standbys = {id: name for id, name in others.items() if name not in lost and peers[id].info.is_admin}
    if not (standbys or lost):
        remedy = "Make a second witness an admin node: join it with `iarnet network tokens create --admin`."
        yield build_failure_point("", f"Only {node} can control {app}, because it has no standby.", remedy)
    # Before the first deployment with these witnesses, none has been asked.
    is_asked = entry is not None and {*entry.claim.witness_ids} == {each.id for each in revision.witnesses}
    if entry and is_asked and "" not in entry.standbys.values():
        for id, name in standbys.items():
            reason = entry.standbys.get(id, "It has not answered yet.")
            yield build_failure_point("", f"The standby {name} could not adopt {app}.", reason)
