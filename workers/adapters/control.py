"""Connects adoption and the exchange of control records to the node's network, providers and workflows."""

import asyncio
from collections.abc import Collection, Sequence
from contextlib import suppress
from typing import TYPE_CHECKING

from temporalio.client import Client
from temporalio.service import RPCError, RPCStatusCode

from activities.reconcile import start_reconciliation
from iarnet.errors import IarnetError, NotFound, ProviderUnavailable
from iarnet.federation.adoption.adoption import AdoptionService
from iarnet.federation.adoption.context import ControlContext
from iarnet.federation.adoption.exchange import RecordExchange
from iarnet.models.app import AppEvent
from iarnet.models.control import ControlClaim
from iarnet.models.deployment import DeploymentFailure, DeploymentProgress
from iarnet.models.network import Member, Peer
from iarnet.models.sharing import Scope
from iarnet.models.traffic import Service
from iarnet.network.base import SealingCredentials
from iarnet.network.loopback import LoopbackCalls
from iarnet.providers.base import Providers
from iarnet.providers.capabilities import require_host_ports
from iarnet.secrets.base import SecretStore
from iarnet.store.base import Clock, Store
from iarnet.traffic.gateway.base import Gateways
from workers.adapters.peer_providers import PeerProviderSupervisor
from workers.adapters.sharing import NodeSharing

if TYPE_CHECKING:
    from workers.adapters.network import NetworkService

_NETWORK_START_TIMEOUT_S = 30.0
_PORT_RELEASE_TIMEOUT_S = 5.0
_PORT_POLL_INTERVAL_S = 0.05


class NodeControl:
    """Implements `ControlHost`."""

    def __init__(
        self,
        *,
        node: str,
        owner: str,
        store: Store,
        secrets: SecretStore,
        providers: Providers,
        gateways: Gateways,
        sharing: NodeSharing,
        peer_providers: PeerProviderSupervisor,
        calls: LoopbackCalls,
        clock: Clock,
        shares_store: bool,
    ) -> None:
        context = ControlContext(store, secrets, sharing.controllers, sharing.leases, calls, self, clock)
        self.exchange = RecordExchange(context, publishes=not shares_store)
        self.adoption = AdoptionService(context, self.exchange, node=node, owner=owner)
        self._node = node
        self._store = store
        self._providers = providers
        self._gateways = gateways
        self._sharing = sharing
        self._peer_providers = peer_providers
        self._clock = clock
        self._network: NetworkService | None = None
        self._is_connected = asyncio.Event()
        calls.get_member = self._get_member
        peer_providers.list_adopted_origins = self._list_adopted_origins

    def connect(self, network: "NetworkService") -> None:
        """Use the node's network, which starts after the workers."""
        self._network = network
        self._sharing.scopes.node_id = network.membership.node_id
        self._peer_providers.describe_node = network.describe_node
        self._is_connected.set()

    async def wait_for_network(self) -> None:
        """Wait until the network has started, if it does."""
        with suppress(TimeoutError):
            async with asyncio.timeout(_NETWORK_START_TIMEOUT_S):
                await self._is_connected.wait()

    def get_credentials(self) -> SealingCredentials | None:
        """Return the node's credentials, or None while it is not a member."""
        return self._network.membership.credentials if self._network else None

    def list_peers(self) -> Sequence[Peer]:
        """Return the members that gossip knows."""
        return self._network.list_peers() if self._network else ()

    def is_trusted_with_secrets(self, node_id: str, name: str) -> bool:
        """Look the member up in the trust list."""
        return self._network is not None and self._network.membership.is_trusted_with_secrets(node_id, name)

    async def attach_providers(self, origin_id: str, node_id: str = "", provider_ids: Collection[str] = ()) -> None:
        """Attach providers through the supervisor. See `ControlHost.attach_providers`."""
        await self._peer_providers.attach_adopted(origin_id, node_id, provider_ids)

    async def release_app(self, claim: ControlClaim, *, is_origin: bool) -> None:
        """End the application's workflows, lease what runs here to its adopter, and delete its records.

        No instance is stopped and no volume is deleted. The listeners on this node are closed until the adopter has
        configured them.
        """
        name, store = claim.app, self._store
        try:
            if (await store.apps.get(name)).created_at != claim.created_at:
                return
        except NotFound:
            return
        message = f"{name} was adopted by node {claim.controller_name}"
        message += " and then deleted." if claim.is_deleted else ", which controls it now."
        await self._end_workflows(name, message)
        own = {state.info.id for state in await store.providers.list_states() if not state.info.node_id}
        instances, services = await store.instances.list(app=name), await store.traffic.list_services(name)
        if is_origin and claim.is_adopted:
            for provider_id in own & {*(i.provider_id for i in instances), *(s.provider_id for s in services)}:
                await self._lease_to_adopter(claim, provider_id)
        await store.events.add(AppEvent(time=self._clock(), app=name, kind="app.yielded", message=message))
        await store.controls.remove_app(name)
        await self._end_workflows(name, message)  # one may have started in the meantime
        for provider_id in own:
            with suppress(IarnetError):  # a gateway that is down reads the store when it starts
                await self._gateways.get(provider_id).refresh(name)
                await self._wait_for_ports([each for each in services if each.provider_id == provider_id])
        for provider_id in {each.provider_id for each in instances} if claim.is_deleted else ():
            with suppress(RPCError):  # it also starts whenever the provider connects
                await start_reconciliation(self._get_client(), provider_id)

    async def _end_workflows(self, app: str, reason: str) -> None:
        """Terminate the change and the health watch. A cancelled change would roll back."""
        for workflow_id in (f"watch.{app}", f"change.{app}"):
            try:
                await self._get_client().get_workflow_handle(workflow_id).terminate(reason=reason)
            except RPCError as error:
                if error.status != RPCStatusCode.NOT_FOUND:
                    message = f"Node {self._node} cannot reach its Temporal server: {error.message}"
                    raise ProviderUnavailable(message, where=self._node, hint="Run `iarnet doctor`.") from error
        for deployment in await self._store.deployments.list(app, limit=1):
            if deployment.status == "running":
                failure = DeploymentFailure(code="StaleEpoch", message=reason)
                progress = DeploymentProgress(app=app, deployment_id=deployment.id, status="failed", failure=failure)
                await self._store.deployments.finish(deployment.id, "failed", progress, failure)

    async def _lease_to_adopter(self, claim: ControlClaim, provider_id: str) -> None:
        scope = Scope(origin_id=claim.origin_id, provider_id=provider_id, is_local=True)
        entries = await self._store.ledger.list_leases(provider_id, claim.app)
        await self._sharing.leases.convert(scope, claim, [entry for entry in entries if entry.state == "active"])
        for image in {each.image for each in await self._store.instances.list(claim.app, provider_id)}:
            with suppress(IarnetError):  # the adopter then sends or builds it
                await self._sharing.leases.partitions.get(scope).provider.share_image(image)

    async def _wait_for_ports(self, services: Sequence[Service]) -> None:
        """Wait until Envoy has closed the listeners, or the adopter would find their host ports taken."""
        with suppress(TimeoutError):
            async with asyncio.timeout(_PORT_RELEASE_TIMEOUT_S):
                for each in services:
                    host = require_host_ports(self._providers.get(each.provider_id))
                    while each.host_port and not await host.is_host_port_free(each.host_port, each.transport):  # noqa: ASYNC110 - external
                        await asyncio.sleep(_PORT_POLL_INTERVAL_S)

    def _get_client(self) -> Client:
        assert self._sharing.client
        return self._sharing.client

    def _get_member(self) -> Member | None:
        return credentials.member if (credentials := self.get_credentials()) else None

    def _list_adopted_origins(self) -> set[str]:
        return {each.claim.origin_id for each in self._sharing.controllers.list_entries() if each.is_adopted_here}
