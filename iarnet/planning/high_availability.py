"""The replicas and witnesses of a highly available revision, and its single points of failure (decision 0296)."""

from collections.abc import Collection, Iterator, Mapping, Sequence

from iarnet.errors import InsufficientCapacity
from iarnet.models.app import Revision, Witness
from iarnet.models.component import Component, PlacementConstraints
from iarnet.models.network import Peer
from iarnet.models.problem import Problem

MIN_WITNESSES = 3
"""The smallest group that still has a majority after the loss of one member."""

_MIN_REPLICAS = 2
_SERVER_KINDS = ("web", "api", "static")
_STATEFUL_KINDS = ("database", "cache", "queue")


def add_redundancy(component: Component, *, has_chosen_replicas: bool) -> Component:
    """Spread a stateless component over nodes, and give a server a second replica unless the user chose a count.

    A worker keeps its count: a second copy of a program that polls or schedules would repeat its work.
    """
    if component.kind == "job" or _is_bound_to_machine(component):
        return component
    placement = component.placement or PlacementConstraints()
    needs_more = component.kind in _SERVER_KINDS and component.replicas and not has_chosen_replicas
    return component.model_copy(
        update={
            "replicas": max(component.replicas, _MIN_REPLICAS) if needs_more else component.replicas,
            "placement": placement.model_copy(update={"spread": placement.spread or True}),
        }
    )


def select_witnesses(app: str, members: Sequence[Peer], current: Sequence[Witness]) -> tuple[Witness, ...]:
    """Return the nodes whose majority decides whether the controller of an application is lost.

    A witness stays one while it is lost, and is replaced only after it has left the network for good.

    Args:
        app: The application's name, for errors.
        members: This node, and then the other members of its network. Empty outside a network.
        current: The witnesses of the running revision.

    Raises:
        InsufficientCapacity: There are no witnesses yet, and too few nodes or no other admin node.
    """
    known = {peer.info.id for peer in members if peer.status != "revoked"}
    kept = [each for each in current if each.id in known]
    others = (peer for peer in members[1:] if peer.status == "alive" and _offers_containers(peer))
    candidates = [*members[:1], *sorted(others, key=lambda peer: (not peer.info.is_admin, peer.info.name))]
    if not current:
        _require_enough_nodes(app, candidates)
    chosen = dict.fromkeys(each.id for each in kept)
    added = [Witness(id=peer.info.id, name=peer.info.name) for peer in candidates if peer.info.id not in chosen]
    gone = [each for each in current if each not in kept]
    return tuple(sorted([*kept, *added, *gone][: max(MIN_WITNESSES, len(kept))], key=lambda each: each.name))


def list_component_failure_points(
    revision: Revision, machines: Mapping[str, Collection[str]], replicated: Collection[str] = ()
) -> list[Problem]:
    """Return the components and resources that one machine takes with it.

    Args:
        revision: A revision with `high_availability`.
        machines: By component, the ID of one provider on each machine that runs it.
        replicated: The names of the bound resources that have members.
    """
    single = ((c, min(machines[c.name])) for c in revision.components if len(machines.get(c.name, ())) == 1)
    found = [each for component, where in single for each in _explain_component(revision.app, component, where)]
    bound = {each.binding.resource for each in revision.bindings if not each.binding.model}
    for resource in sorted(bound - {*replicated}):
        message = f"The resource {resource} is not replicated."
        found.append(build_failure_point("", message, f"Check its backups with `iarnet backups ls {resource}`."))
    return found


def build_failure_point(component: str, message: str, remedy: str) -> Problem:
    """Return a single point of failure. `component` is empty if it concerns the whole application."""
    return Problem(code="single-point-of-failure", component=component, message=message, remedy=remedy)


def _is_bound_to_machine(component: Component) -> bool:
    return bool(component.singleton or component.volumes) or component.kind in _STATEFUL_KINDS


def _offers_containers(peer: Peer) -> bool:
    return any("container" in provider.capabilities.workloads for provider in peer.info.providers)


def _require_enough_nodes(app: str, candidates: Sequence[Peer]) -> None:
    otherwise = f"Or deploy {app} with `--set high_availability=false`."
    if (count := max(len(candidates), 1)) < MIN_WITNESSES:
        raise InsufficientCapacity(
            f"High availability needs {MIN_WITNESSES} running nodes that offer a provider in one network, and there "
            f"{'is only this one' if count == 1 else f'are {count}'}.",
            where="high_availability",
            hint=f"Invite {MIN_WITNESSES - count} more with `iarnet network tokens create --admin`. {otherwise}",
        )
    if not candidates[1].info.is_admin:
        raise InsufficientCapacity(
            "High availability needs another running admin node, as the standby that replaces this one.",
            where="high_availability",
            hint=f"Invite one with `iarnet network tokens create --admin`. {otherwise}",
        )


def _explain_component(app: str, component: Component, where: str) -> Iterator[Problem]:
    name = component.name
    is_pinned = component.placement is not None and len(component.placement.providers) == 1
    if component.kind == "job" or component.quorum or not component.replicas:
        return
    if _is_bound_to_machine(component) and not component.singleton:
        message = f"{name} keeps its data only on {where}."
        yield build_failure_point(name, message, f"Check its backups with `iarnet backups ls {app}`.")
    elif component.singleton:
        message = f"{name} is a singleton, so it waits for {where} if that is lost."
        yield build_failure_point(name, message, "Remove `singleton` if it may briefly run twice.")
    elif is_pinned:
        remedy = f"Run `iarnet deploy {app} --no-fetch --set {name}.placement.provider=any`."
        yield build_failure_point(name, f"{name} may run only on {where}.", remedy)
    elif component.replicas > 1:
        remedy = f"See what keeps it off the others with `iarnet deployments why {app} -c {name}`."
        yield build_failure_point(name, f"All replicas of {name} run on {where}.", remedy)
    elif component.ports:
        message = f"{name} has one replica, on {where}, and does not answer during a failover."
        remedy = f"Run `iarnet scale -a {app} {name}=2`, or raise the minimum of its autoscaler."
        yield build_failure_point(name, message, remedy)
