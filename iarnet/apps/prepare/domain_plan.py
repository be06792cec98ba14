"""Planning of an application's networking together with its domains."""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from functools import partial

from iarnet.apps.default_domains import DefaultDomains
from iarnet.apps.prepare.entry_providers import select_ingress_providers
from iarnet.apps.prepare.network_plan import NetworkingRequest, NetworkPlan, NetworkPlanner
from iarnet.apps.prepare.provider_selection import ProviderSelector
from iarnet.apps.prepare.snapshot import AppStateSnapshot
from iarnet.models.activity_io import PrepareChangeInput
from iarnet.models.app import Revision
from iarnet.models.domains import Domain
from iarnet.models.placement import Placement
from iarnet.models.plan import WARNING_PREFIX
from iarnet.models.provider import LOCAL_PROVIDER_ID
from iarnet.models.traffic import is_served_natively
from iarnet.planning.public_urls import https_urls_by_port
from iarnet.store.base import Store
from iarnet.traffic.firewall.client_providers import list_client_providers

_INGRESS_HTTPS_PORT = 443


@dataclass(frozen=True)
class DomainPlanner:
    """Chooses the default domains and the gateways that serve an application's domains.

    `owner` is the installation's owner label; `https_port` is the port of this node's gateway.
    """

    store: Store
    selector: ProviderSelector
    networking: NetworkPlanner
    default_domains: DefaultDomains | None
    owner: str
    https_port: int

    async def plan(
        self,
        prepare: PrepareChangeInput,
        revision: Revision,
        placement: Placement,
        snapshot: AppStateSnapshot,
        scope: set[str] | None,
    ) -> NetworkPlan:
        """Plan the networking, and store the new default domains that it can serve."""
        plan = partial(self._plan_with_domains, prepare, revision, placement, snapshot, scope)
        defaults = await self.default_domains.plan(revision) if self.default_domains else []
        if snapshot.adopter_id and prepare.request.cause == "heal":  # a new URL would replace healthy instances
            defaults = [each for each in defaults if any(each.host == known.host for known in snapshot.domains)]
        network = await plan(defaults)
        notes = [f"{each.component} has the domain {each.host}" for each in defaults if not each.url]
        if snapshot.is_preview and not (defaults or snapshot.domains):
            notes = [f"{WARNING_PREFIX}the preview has no domain, because no component publishes an HTTP port"]
        if unserved := [each for each in defaults if each.url and not network.is_served_here(each.component)]:
            defaults = [each for each in defaults if each not in unserved]
            network = await plan(defaults)
            notes += [
                f"{d.component} is not served at {d.host}: this node's gateway does not reach it" for d in unserved
            ]
        if self.default_domains and defaults and not prepare.dry_run:
            await self.default_domains.add(revision.app, defaults)
        return replace(network, notes=(*network.notes, *notes))

    async def _plan_with_domains(
        self,
        prepare: PrepareChangeInput,
        revision: Revision,
        placement: Placement,
        snapshot: AppStateSnapshot,
        scope: set[str] | None,
        defaults: Sequence[Domain],
    ) -> NetworkPlan:
        added = [each for each in snapshot.domains if not each.is_default]
        domains = [*added, *defaults]
        own = (s.info.id for s in self.selector.list_candidates(snapshot) if s.info.origin == "internal")
        used = [snapshot.states[id].info.capabilities for id in placement.provider_ids]
        https_port = _INGRESS_HTTPS_PORT if len(used) == 1 and used[0].native_services else self.https_port
        clients = await list_client_providers(self.store, revision.app, snapshot.firewall_rules)
        # The base domain points to this node. But a domain that an Ingress serves must stay in its cluster.
        if any(each.url for each in defaults) and not (added and is_served_natively(snapshot.services)):
            clients |= {LOCAL_PROVIDER_ID}
        usable = snapshot.active - {*prepare.request.avoid_providers}
        candidates = [state.info for state in self.selector.list_candidates(snapshot) if state.info.id in usable]
        if snapshot.adopter_id and domains:
            clients |= select_ingress_providers(candidates, {snapshot.adopter_id}, snapshot.used)
        witnesses = {"", *(each.id for each in revision.witnesses)} if revision.witnesses else set()
        return await self.networking.plan(
            NetworkingRequest(
                revision=revision,
                placement=placement,
                snapshot=snapshot,
                scope=scope,
                owner=self.owner,
                epoch=prepare.deployment.epoch,
                public_urls=partial(https_urls_by_port, domains=domains, https_port=https_port),
                domains=domains,
                dry_run=prepare.dry_run,
                rolling_back=prepare.compensation,
                controller_ids=[id for id in own if id not in prepare.request.avoid_providers],
            ),
            clients & {info.id for info in candidates},
            select_ingress_providers(candidates, witnesses, snapshot.used),
        )
