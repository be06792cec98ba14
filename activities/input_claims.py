"""The activity that makes workflow inputs single-use."""

from temporalio import activity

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
            holder = await self._claims.claim(claim.input_id, claim.holder)
        return claim.receipt if holder == claim.holder else ""
