"""The parts of a control claim with which owners decide whether to restart an instance (decision 0299)."""

from collections.abc import Sequence

from iarnet.models.control import AppState, ControlClaim, Replacement
from iarnet.models.network import LIVE_STATUSES, Peer
from iarnet.planning.failover import has_successor


def update_restart_terms(claim: ControlClaim, state: AppState, peers: Sequence[Peer]) -> ControlClaim:
    """Return the claim with the voters, the singletons and the remaining replacements of an application's state."""
    return claim.model_copy(
        update={
            "voter_ids": _select_voters(claim, state, peers),
            "singletons": tuple(each.name for each in state.revision.components if each.singleton),
            "replacements": tuple(each for each in claim.replacements if _is_needed(each, state)),
        }
    )


def _select_voters(claim: ControlClaim, state: AppState, peers: Sequence[Peer]) -> tuple[str, ...]:
    if state.revision.witnesses:
        return tuple(each.id for each in state.revision.witnesses)
    # An owner that cannot learn of a change must count the same votes as the controller.
    if claim.voter_ids and any(each.state.status == "unreachable" for each in state.providers):
        return claim.voter_ids
    voters = {claim.controller_id, *(each.node_id for each in state.providers)}
    if len(voters) == 2:  # without a third, neither would have a majority once the other is lost
        members = [each for each in peers if each.verified and each.status != "revoked"]
        members.sort(key=lambda p: (p.info.id not in claim.voter_ids, p.status not in LIVE_STATUSES, p.info.id))
        voters.update([each.info.id for each in members if each.info.id not in voters][:1])
    return tuple(sorted(voters))


def _is_needed(replacement: Replacement, state: AppState) -> bool:
    """Return False once the application uses the member again, and has no superseded instance there."""
    providers = {p.state.info.id: p.state.status for p in state.providers if p.node_id == replacement.node_id}
    if not providers or "unreachable" in providers.values():
        return True
    instances = [each.instance for each in state.instances if each.instance.component == replacement.component]
    return any(each.provider_id in providers and has_successor(each, instances) for each in instances)
