"""Lookup of the single points of failure of an application that asks for high availability."""

from collections.abc import Iterable, Iterator, Mapping, Sequence

from iarnet.models.app import Revision
from iarnet.models.control import ControlEntry
from iarnet.models.domains import DomainServer
from iarnet.models.inference import ModelReplica
from iarnet.models.network import LIVE_STATUSES, Peer
from iarnet.models.plan import Plan
from iarnet.models.problem import Problem
from iarnet.models.provider import ProviderState
from iarnet.planning.high_availability import build_failure_point, list_component_failure_points
from iarnet.planning.model_availability import list_model_failure_points
from iarnet.store.base import Store
from iarnet.traffic.domain_servers import DomainServerLookup, explain_unserved


async def load_failure_points(
    store: Store,
    node: str,
    revision: Revision,
    locations: Iterable[tuple[str, str]],
    replicas: Sequence[ModelReplica],
) -> list[Problem]:
    """Return the parts that the loss of one more machine would stop; none without `high_availability`.

    Args:
        node: The name of this node, which controls the application.
        locations: The component and the provider ID of each instance that runs or is planned.
        replicas: The replicas of all models that this node knows.
    """
    if not revision.high_availability:
        return []
    states = {state.info.id: state for state in await store.providers.list_states()}
    peers = {peer.info.id: peer for peer in await store.peers.list_peers(node)}
    entry = next((each for each in await store.controls.list(revision.app) if each.role == "controller"), None)
    bound = {each.binding.resource for each in revision.bindings if not each.binding.model}
    apps = [app for app in await store.apps.list() if app.name in bound] if bound else []
    replicated = [a.name for a in apps if (own := await store.revisions.get(a.name, a.revision)) and own.members]
    return [
        *list_component_failure_points(revision, _group_by_machine(locations, states), replicated),
        *list_model_failure_points(revision.list_models(), replicas),
        *_explain_control(revision, entry, peers, node),
    ]


async def load_ingress_failure_points(
    store: Store, lookup: DomainServerLookup | None, revision: Revision
) -> list[Problem]:
    """Return the domains and the published ports of a highly available application that only one node serves."""
    if not revision.high_availability:
        return []
    app, states = revision.app, {state.info.id: state for state in await store.providers.list_states()}
    servers = await lookup.list_servers(app, await store.domains.list(app)) if lookup else {}
    published = ((s.component, s.provider_id) for s in await store.traffic.list_services(app) if s.host_port)
    remedy = f"`iarnet deploy {app} --no-fetch` publishes it on each running witness, or says what prevents that."
    return [
        *_explain_domains(app, servers),
        *(
            build_failure_point(component, f"Only {ids[0]} publishes the ports of {component}.", remedy)
            for component, ids in _group_by_machine(published, states).items()
            if len(ids) == 1 and not states[ids[0]].info.capabilities.native_services
        ),
    ]


async def predict_domain_failure_points(store: Store, revision: Revision, plan: Plan) -> list[Problem]:
    """Return the stored domains that at most one node can serve after a change. No owner is asked."""
    if not (revision.high_availability and plan.ingress_providers):
        return []
    ids = {*plan.placement.provider_ids, *plan.ingress_providers}
    states = [state for state in await store.providers.list_states() if state.info.id in ids]
    servers = {
        domain.host: [
            DomainServer(node=each.info.node_name, provider=each.info.id, problem=explain_unserved(domain, each))
            for each in states
        ]
        for domain in await store.domains.list(revision.app)
    }
    return [*_explain_domains(revision.app, servers)]


def _explain_domains(app: str, servers: Mapping[str, Sequence[DomainServer]]) -> Iterator[Problem]:
    for host, candidates in servers.items():
        serving = [each for each in candidates if not each.problem]
        if candidates and len(serving) < 2:
            remedy = " ".join(each.problem for each in candidates if each.problem)
            remedy = remedy or f"Start the witnesses, and run `iarnet deploy {app} --no-fetch`."
            message = f"Only {serving[0].node} serves {host}." if serving else f"No node serves {host}."
            yield build_failure_point("", message, remedy)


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
    app = revision.app
    deploy = f"`iarnet resources set {app}`" if revision.members else f"`iarnet deploy {app} --no-fetch`"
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
    for id, name in standbys.items():
        for model in (each for each in revision.list_models() if entry and each in entry.standby_models.get(id, ())):
            remedy = f"Serve it on {name}, or on another node that {name} trusts (`iarnet network trust add NODE`)."
            yield build_failure_point(
                "", f"Without {node}, the standby {name} could not call the model {model}.", remedy
            )
