"""The interface of the storage of firewall rules."""

from typing import Protocol

from iarnet.models.firewall import FirewallRule, FirewallState


class FirewallRepository(Protocol):
    """Firewall rules, and their state on each provider. Every write increments the traffic version.

    A rule is deleted with its application and with its source application.
    """

    async def add_rule(self, rule: FirewallRule, *, replace: bool = False) -> FirewallRule:
        """Store a rule, and return it with its `access_port`.

        Raises:
            NotFound: The application or the source application does not exist.
            AlreadyExists: The application has a rule with this ID, and `replace` is not set.
            Conflict: The application has too many rules, or the source has no free access port.
        """
        ...

    async def list_rules(self, app: str | None = None, source_app: str | None = None) -> list[FirewallRule]:
        """Return the rules, ordered by application and ID."""
        ...

    async def is_involved(self, app: str) -> bool:
        """Return whether an application is named by a rule, has a state or a binding, or may be a preview.

        Only environments and managed resources can be previews.
        """
        ...

    async def delete_rule(self, app: str, id: str) -> None:
        """Delete a rule. Raises `NotFound`, or `Conflict` if it belongs to a binding."""
        ...

    async def list_states(self, app: str | None = None, provider_id: str | None = None) -> list[FirewallState]:
        """Return the states, ordered by application and provider."""
        ...

    async def save_state(self, state: FirewallState) -> None:
        """Create or replace a state. An empty state is deleted, and that of a deleted application is ignored."""
        ...
