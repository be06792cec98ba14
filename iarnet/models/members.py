"""The members of a replicated resource, as its generated source describes them (decision 0340)."""

from collections.abc import Mapping

from iarnet.models.base import Value
from iarnet.models.resource_type import RESOURCE_COMPONENT, ReplicationTemplate
from iarnet.models.source import GitSource

REPLICAS_SETTING, SYNCHRONOUS_SETTING, REPLACE_AFTER_SETTING = "replicas", "synchronous", "replace_after"
CLUSTER_PASSWORD_SECRET = f"{RESOURCE_COMPONENT}/cluster-password"
"""The secret with which members authenticate each other, relative to their application's secrets."""
BUILD_CONTEXT = "vendor"
"""The directory of a generated source from which the members' image is built. Analysis skips it by its name."""
LAYOUT_FILE = "members.json"


class MemberLayout(Value):
    """The content of `LAYOUT_FILE`. `port` is the one that clients use."""

    count: int
    is_synchronous: bool
    port: int
    template: ReplicationTemplate

    @property
    def names(self) -> tuple[str, ...]:
        """The names of the members' components."""
        return tuple(f"member-{number}" for number in range(1, self.count + 1))


def find_member_layout(git: GitSource) -> MemberLayout | None:
    """Return the layout in a generated source, or None unless it is that of a replicated resource."""
    text = dict(git.files).get(LAYOUT_FILE)
    return MemberLayout.model_validate_json(text) if text else None


def count_replicas(resource_settings: Mapping[str, object]) -> int:
    """Return the value of `replicas` in the settings of a resource whose type has a `replication` section."""
    return int(str(resource_settings.get(REPLICAS_SETTING, 1)))
