"""The owner's storage of a borrower's domains. `BorrowedDomains` decides which of them are served."""

from collections.abc import Sequence
from hashlib import sha256

from iarnet.federation.sharing.secrets import lease_secret_prefix
from iarnet.models.domains import ServedDomain
from iarnet.models.peer_traffic import OfferedDomain
from iarnet.models.sharing import PeerLease
from iarnet.providers.base import HostPorts
from iarnet.secrets.base import SecretStore
from iarnet.store.base import Clock
from iarnet.traffic.gateway.borrowed_domains import BorrowedDomains


class DomainIntake:
    """Turns offered domains into stored ones, whose private keys are secrets of their lease."""

    def __init__(self, domains: BorrowedDomains, secrets: SecretStore, clock: Clock) -> None:
        self.domains = domains
        self._secrets = secrets
        self._clock = clock

    async def admit(
        self,
        lease: PeerLease,
        offered: Sequence[OfferedDomain],
        previous: Sequence[ServedDomain],
        *,
        host: HostPorts,
        limit: int,
    ) -> tuple[ServedDomain, ...]:
        """Store the keys, and return the domains. Those beyond the first `limit` are refused."""
        known = {each.spec.host: each for each in previous}
        admitted: list[ServedDomain] = []
        for offer in {each.spec.host: each for each in offered}.values():
            before = known.get(offer.spec.host)
            domain = ServedDomain(spec=offer.spec, requested_at=before.requested_at if before else self._clock())
            if len(admitted) >= limit:
                refusal = f"{self.domains.node} serves at most {limit} domains of an application with these routes."
            elif before and not before.refusal and self.domains.list_ports(domain) <= self.domains.list_ports(before):
                refusal = ""
            else:
                refusal = await self._explain_foreign_port(lease, domain, host)
            changes = {"refusal": refusal} if refusal else await self._store_certificate(lease, offer)
            admitted.append(domain.model_copy(update=changes))
        return tuple(admitted)

    async def delete_unused_keys(self, lease: PeerLease, domains: Sequence[ServedDomain]) -> None:
        """Delete the lease's private keys, except those of `domains`."""
        used = {each.certificate.key for each in domains if each.certificate}
        for name in {*await self._secrets.names(_key_prefix(lease))} - used:
            await self._secrets.delete(name)

    async def _explain_foreign_port(self, lease: PeerLease, domain: ServedDomain, host: HostPorts) -> str:
        """Refuse a port that another program uses. Envoy would keep trying, and take it when the program restarts."""
        ports = self.domains.list_ports(domain) - await self.domains.list_published(lease.scope.provider_id)
        for port in sorted(ports):
            if not await host.is_host_port_free(port, published=False):
                return (
                    f"Another program on {self.domains.node} uses port {port}. "
                    f"Free the port, and run `iarnet apps restart {lease.app}`."
                )
        return ""

    async def _store_certificate(self, lease: PeerLease, offer: OfferedDomain) -> dict[str, object]:
        """Return the certificate and the challenges, which can then name no other host and no other secret."""
        host, certificate = offer.spec.host, None
        if offer.certificate and offer.key:
            digest = sha256(f"{host}\n{offer.certificate.chain}\n{offer.key}".encode()).hexdigest()[:32]
            certificate = offer.certificate.model_copy(update={"host": host, "key": f"{_key_prefix(lease)}/{digest}"})
            if not await self._secrets.get_version(certificate.key):
                await self._secrets.put(certificate.key, offer.key)
        challenges = {each.token: each.model_copy(update={"host": host}) for each in offer.challenges}
        return {"certificate": certificate, "challenges": tuple(challenges.values())}


def _key_prefix(lease: PeerLease) -> str:
    return f"{lease_secret_prefix(lease.id)}/tls"
