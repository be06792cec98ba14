"""The status of firewall rules, according to the states that the controllers have recorded."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Literal

from pydantic import Field

from iarnet.errors import Conflict
from iarnet.models.component import Component
from iarnet.models.firewall import GATEWAY_HOST, FirewallRule, FirewallState
from iarnet.models.provider import ProviderState
from iarnet.planning.firewall import has_subject
from iarnet.store.base import Store
from iarnet.traffic.firewall.layout import AppLayout, load_layout

RuleState = Literal["enforced", "pending", "failed", "inactive"]


class FirewallRuleStatus(FirewallRule):
    """A rule, and whether it is in force.

    - `enforced`: every provider concerned has confirmed it.
    - `pending`: a provider has not confirmed it yet, or is unreachable.
    - `failed`: a provider cannot apply it.
    - `inactive`: there is nothing to apply it to, for example because the application is stopped.
    """

    state: RuleState
    message: str = Field(default="", description="Why the rule is not enforced.")
    address: str | None = Field(
        default=None,
        description="For `allow-app`, the `HOST:PORT` to which the source connects.",
        examples=[f"{GATEWAY_HOST}:61432"],
    )


@dataclass(frozen=True)
class AppFirewall:
    """An application's rules, with all that their status depends on. The mappings are by provider ID.

    `components` are those of the current revision, or None if there is none.
    """

    rules: list[FirewallRule]
    layout: AppLayout
    components: Sequence[Component] | None
    providers: Mapping[str, ProviderState]
    states: Mapping[str, FirewallState]

    def describe(self, rule: FirewallRule) -> FirewallRuleStatus:
        """Return the status of one of the rules."""
        state, message = self._evaluate(rule)
        return FirewallRuleStatus(**dict(rule), state=state, message=message, address=self._find_address(rule))

    def require_enforceable(self, rule: FirewallRule) -> None:
        """Raise `Conflict` if a reachable provider cannot apply a rule where the application runs now."""
        provider_ids = self.layout.list_providers(rule)
        # While the source is stopped, it is enough that it could be placed next to the application.
        candidates = [] if provider_ids else sorted(self.layout.hosts)
        blocked = {id: obstacle for id in (*provider_ids, *candidates) if (obstacle := self._find_obstacle(rule, id))}
        if blocked and len(blocked) >= len(candidates):
            id = min(blocked)
            raise Conflict(
                f"The rule {rule.id} cannot be enforced on {id}: {blocked[id]}.",
                where=id,
                hint="Remove the cause, or use another provider with `--set COMPONENT.placement.provider=ID`.",
            )

    def list_holders(self, rule_id: str) -> list[str]:
        """Return the IDs of the application's providers on which a rule is still recorded as applied."""
        used = self.layout.hosts | self.layout.participants
        return [id for id, state in self.states.items() if id in used and rule_id in {x.id for x in state.applied}]

    def _evaluate(self, rule: FirewallRule) -> tuple[RuleState, str]:
        if not self.layout.hosts:
            return "inactive", f"{rule.app} is not running."
        if self.components is not None and not has_subject(rule, self.components):
            return "inactive", f"The current revision of {rule.app} does not have this port."
        if not (provider_ids := self.layout.list_providers(rule)):
            return "inactive", f"{rule.source_app} is not running."
        for id in provider_ids:
            if obstacle := self._find_obstacle(rule, id):
                return "failed", f"It cannot be enforced on {id}: {obstacle}."
            if id in self.states and (problem := self.states[id].problems.get(rule.id)):
                return "failed", f"It could not be applied on {id}: {problem}"
        for id in provider_ids:
            if id in self.providers and self.providers[id].status == "unreachable":
                return "pending", f"Provider {id} is unreachable."
            if rule.source_app and id not in self.layout.hosts:
                return "pending", f"{rule.app} has no tunnel from {id} yet; see `iarnet apps events {rule.app}`."
            if id not in self.states or rule not in self.states[id].applied:
                return "pending", f"Provider {id} has not confirmed it yet."
        return "enforced", ""

    def _find_obstacle(self, rule: FirewallRule, provider_id: str) -> str:
        """Return "" for an unreachable provider, whose capabilities are unknown."""
        state = self.providers.get(provider_id)
        return self.layout.find_obstacle(rule, state.info) if state and state.status != "unreachable" else ""

    def _find_address(self, rule: FirewallRule) -> str | None:
        confirmed = (state.addresses.get(rule.id) for id, state in self.states.items() if id in self.layout.hosts)
        ids = self.layout.list_providers(rule) or self.layout.hosts
        is_in_cluster = any(
            id in self.providers and self.providers[id].info.capabilities.native_services for id in ids
        )
        expected = f"{GATEWAY_HOST}:{rule.access_port}" if rule.access_port and not is_in_cluster else None
        return next(filter(None, confirmed), expected)


async def load_app_firewall(store: Store, app: str, *new: FirewallRule) -> AppFirewall:
    """Read an application's firewall, which can then also judge the `new` rules. Raises `NotFound`."""
    stored = await store.apps.get(app)
    revision, rules = await store.revisions.get(app, stored.revision), await store.firewall.list_rules(app)
    return AppFirewall(
        rules=rules,
        layout=await load_layout(store, app, [*rules, *new]),
        components=revision.components if revision else None,
        providers={state.info.id: state for state in await store.providers.list_states()},
        states={state.provider_id: state for state in await store.firewall.list_states(app)},
    )
