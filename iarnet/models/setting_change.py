"""The changes with which a deployment applies the settings in `iarnet.yaml` (decision 0272)."""

from typing import Any, Literal, Self

from pydantic import Field

from iarnet.models.access import Action
from iarnet.models.base import Value

Section = Literal[
    "resources",
    "firewall_rules",
    "bindings",
    "domains",
    "routes",
    "autoscalers",
    "alert_rules",
    "backup_schedule",
    "push",
    "previews",
]
"""The fields of `AppSettings`, in the order in which they are applied."""

SECTION_ACTIONS: dict[Section, tuple[Action, ...]] = {
    "resources": ("resource.create",),
    "firewall_rules": ("firewall.write",),
    "bindings": ("resource.bind",),
    "domains": ("traffic.write",),
    "routes": ("traffic.write",),
    "autoscalers": ("app.operate",),
    "alert_rules": ("alert.manage",),
    "backup_schedule": ("backup.manage",),
    "push": ("app.deploy",),
    "previews": ("app.configure", "app.create", "traffic.write"),
}
"""The permissions that the API's routes need for each section."""

SETTING_ACTIONS = frozenset[Action]({"resource.configure", "backup.restore"}).union(*SECTION_ACTIONS.values())
"""Every permission that a change can need."""


class SettingChange(Value):
    """A difference between `iarnet.yaml` and an application's settings, and what a deployment does about it.

    `before` and `after` are entries as in the file, without default values. `keep` leaves the difference, for the
    `reason` given. A change that `is_early` precedes the plan's operations, and all others follow their success.
    """

    key: str = Field(description="The section, and the entry's name in it.", examples=["domains.shop.example.org"])
    action: Literal["create", "update", "remove", "keep"]
    before: dict[str, Any] | None = None
    after: dict[str, Any] | None = None
    summary: str = Field(default="", examples=["certificate: internal -> acme"])
    reason: str = ""
    location: str = Field(default="", examples=["iarnet.yaml:12"])
    is_early: bool = False

    @property
    def section(self) -> str:
        """The top-level key in the file."""
        return self.key.partition(".")[0]

    @property
    def name(self) -> str:
        """The entry's name, which is empty in a section that has only one."""
        return self.key.partition(".")[2]

    def invert(self) -> Self:
        """Return the change that reverts this one."""
        action = {"create": "remove", "remove": "create"}.get(self.action, self.action)
        return self.model_copy(update={"action": action, "before": self.after, "after": self.before})

    def describe(self) -> str:
        """Return a note for the result of a deployment."""
        verb = "did not change" if self.action == "keep" else f"{self.action}d"
        return f"{self.location}: {verb} {self.key}. {self.reason}".strip()
