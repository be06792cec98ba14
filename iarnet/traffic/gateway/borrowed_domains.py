"""The owner's decision which domains of other nodes its gateway serves (decision 0300).

It is made anew from the store whenever the listeners are built, so the owner's later domains, ports and settings win.
"""

from collections.abc import Collection, Iterable, Iterator
from dataclasses import dataclass, field

from iarnet.models.app_traffic import BorrowedTraffic
from iarnet.models.domains import AcmeChallenge, Certificate, Domain, DomainSharing, ServedDomain, derive_wildcard
from iarnet.store.base import Store


@dataclass
class DomainSelection:
    """The borrowed domains that a gateway serves, and the reason for each other one by application and host."""

    domains: list[Domain] = field(default_factory=list)
    certificates: list[Certificate] = field(default_factory=list)
    challenges: list[AcmeChallenge] = field(default_factory=list)
    refusals: dict[tuple[str, str], str] = field(default_factory=dict)

    @property
    def apps(self) -> set[str]:
        """The applications that have asked for a domain, by their names on this node."""
        return {*(each.app for each in self.domains), *(app for app, _ in self.refusals)}


@dataclass(frozen=True)
class BorrowedDomains:
    """Selects among the domains that borrowers have sent to the gateways of the node named `node`."""

    store: Store
    node: str
    sharing: DomainSharing = "admins"
    http_port: int = 80
    https_port: int = 443

    async def select(self, provider_id: str) -> DomainSelection:
        """Return the decision for one provider. Of two borrowers that want a host, the earlier one gets it."""
        selection = DomainSelection()
        offers = [(each, d) for each in await self.store.traffic.list_borrowed(provider_id) for d in each.domains]
        if not offers:
            return selection
        own, published = await self.store.domains.list(with_console=True), await self.list_published(provider_id)
        adopted = await self._list_adopted({borrowed.app for borrowed, _ in offers})
        offers.sort(key=lambda x: ((x[0].origin_id, x[0].app) not in adopted, x[1].requested_at, x[0].name))
        for borrowed, domain in offers:
            # An adopter reaches its own machine as a borrower, so its own domains arrive here too.
            is_own = (borrowed.origin_id, borrowed.app) in adopted
            others = [each for each in (*own, *selection.domains) if each.app != borrowed.name]
            reasons = (
                *(() if is_own else self._explain_forbidden(borrowed, domain, others)),
                *(f"An application of {self.node} publishes port {n}." for n in self.list_ports(domain) & published),
                *filter(None, [domain.refusal]),
            )
            if reasons:
                selection.refusals[borrowed.name, domain.spec.host] = reasons[0]
                continue
            selection.domains.append(Domain(**dict(domain.spec), app=borrowed.name))
            selection.certificates += filter(None, [domain.certificate])
            selection.challenges += domain.challenges
        return selection

    def list_ports(self, domain: ServedDomain) -> set[int]:
        """Return the ports on which a domain needs the gateway to listen."""
        return {self.http_port} if domain.spec.certificate == "none" else {self.http_port, self.https_port}

    async def list_published(self, provider_id: str) -> set[int]:
        """Return the gateway's ports that the owner's applications have claimed."""
        claims = await self.store.ledger.list_ports(provider_id)
        return {port for port in (self.http_port, self.https_port) if (port, "tcp") in claims}

    async def are_only_users(self, provider_id: str) -> bool:
        """Return whether the gateway's ports are open for borrowers alone, who yield them to the owner."""
        is_wanted = any(each.domains for each in await self.store.traffic.list_borrowed(provider_id))
        return is_wanted and not await self.store.domains.list(with_console=True)

    async def _list_adopted(self, apps: Collection[str]) -> set[tuple[str, str]]:
        entries = [entry for app in apps for entry in await self.store.controls.list(app)]
        return {entry.claim.key for entry in entries if entry.is_adopted_here}

    def _explain_forbidden(
        self, borrowed: BorrowedTraffic, domain: ServedDomain, others: Iterable[Domain]
    ) -> Iterator[str]:
        if self.sharing == "none":
            yield f"{self.node} serves no domains for peers. Its operator can set sharing.domains to `admins`."
        if not borrowed.is_from_admin and domain.spec.is_wildcard:
            yield f"{self.node} serves wildcard domains only for admin nodes. Add each host separately."
        if not borrowed.is_from_admin and self.sharing == "admins":
            yield (
                f"{self.node} serves domains only for admin nodes. Its operator can set sharing.domains to `members`."
            )
        if any(_overlaps(domain.spec.host, other.host) for other in others):
            yield f"{self.node} serves this host for another application. Remove it there, or choose another host."


def _overlaps(one: str, other: str) -> bool:
    return one in (other, derive_wildcard(other)) or other == derive_wildcard(one)
