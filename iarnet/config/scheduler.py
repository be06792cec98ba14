"""Settings of the scheduler."""

from pydantic import Field

from iarnet.models.base import Value
from iarnet.models.scheduler import PolicyName


class SchedulerSettings(Value):
    """How this node chooses among the providers that can run a workload."""

    policy: PolicyName = Field(
        default="default",
        description="placement policy, unless `iarnet providers policies set` or a workload selects one",
    )
