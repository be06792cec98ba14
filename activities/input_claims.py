"""The activity that makes workflow inputs single-use."""

from temporalio import activity

from iarnet.models.access import TEMPORAL_ACTOR
from iarnet.models.audit import AuditEntry
from iarnet.models.bound_input import InputClaim
from iarnet.store.base import InputClaimRepository


class InputClaimActivities:
    """Activities that record which run used an input."""

    def __init__(self, claims: InputClaimRepository) -> None:
        self._claims = claims

    @activity.defn
    async def claim_input(self, claim: InputClaim) -> str:
        """Claim an input, and return the claim's receipt, or "" if the input is expired or has another holder."""
        if claim.expired:
            holder = await self._claims.get_holder(claim.input_id)
        else:
            holder = await self._claims.claim(claim.input_id, claim.holder, _create_audit_entry(claim))
        return claim.receipt if holder == claim.holder else ""


def _create_audit_entry(claim: InputClaim) -> AuditEntry | None:
    """Describe an input that was sent directly to Temporal. The API has recorded all others."""
    if not claim.operator_use:
        return None
    info, (kind, _, handler) = activity.info(), claim.operator_use.partition(" ")
    return AuditEntry(
        time=info.started_time,
        actor=TEMPORAL_ACTOR,
        action=f"workflow.{kind}",
        target_kind="run",
        target=info.workflow_id or "",
        outcome="succeeded",
        details={"workflow_type": info.workflow_type or "", "run_id": info.workflow_run_id or ""}
        | ({"handler": handler} if handler else {}),
    )
