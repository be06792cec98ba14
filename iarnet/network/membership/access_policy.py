"""The allow, deny and trust lists and the remote-access switch: settings, and runtime changes that override them.

A runtime change is kept as a difference from the settings. It is forgotten once the settings agree with it, so that
later edits of the settings take effect again.
"""

from collections.abc import Iterable
from dataclasses import dataclass

from iarnet.config.network import NetworkSettings
from iarnet.models.base import Value
from iarnet.models.membership import AccessListName


@dataclass(frozen=True)
class AccessLists:
    """Node names and IDs. `deny` takes precedence, and an empty `allow` allows every member.

    Only the members in `trust` may receive secrets.
    """

    allow: frozenset[str] = frozenset()
    deny: frozenset[str] = frozenset()
    trust: frozenset[str] = frozenset()


class PolicyChanges(Value):
    """Differences from the settings. In the lists, true adds an entry and false removes one."""

    allow: dict[str, bool] = {}
    deny: dict[str, bool] = {}
    trust: dict[str, bool] = {}
    allow_remote_access: bool | None = None

    def set_entries(self, list_name: AccessListName, nodes: Iterable[str], *, is_listed: bool) -> "PolicyChanges":
        """Return the changes with nodes added to a list, or removed from it."""
        return self.model_copy(update={list_name: getattr(self, list_name) | dict.fromkeys(nodes, is_listed)})

    def drop_redundant(self, settings: NetworkSettings) -> "PolicyChanges":
        """Return the changes that differ from the settings."""
        is_redundant = self.allow_remote_access == settings.allow_remote_access
        return PolicyChanges(
            allow={node: listed for node, listed in self.allow.items() if listed != (node in settings.allow)},
            deny={node: listed for node, listed in self.deny.items() if listed != (node in settings.deny)},
            trust={node: listed for node, listed in self.trust.items() if listed != (node in settings.trust)},
            allow_remote_access=None if is_redundant else self.allow_remote_access,
        )

    def resolve_lists(self, settings: NetworkSettings) -> AccessLists:
        """Return the lists in effect."""
        return AccessLists(
            _apply(settings.allow, self.allow), _apply(settings.deny, self.deny), _apply(settings.trust, self.trust)
        )

    def resolve_remote_access(self, settings: NetworkSettings) -> bool:
        """Return whether remote access is on."""
        return settings.allow_remote_access if self.allow_remote_access is None else self.allow_remote_access


def _apply(configured: Iterable[str], changes: dict[str, bool]) -> frozenset[str]:
    return frozenset(node for node in (*configured, *changes) if changes.get(node, True))
