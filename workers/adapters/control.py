"""Connects adoption and the exchange of control records to the node's network, providers and workflows."""

import asyncio
from collections.abc import Sequence
from contextlib import suppress

from temporalio.client import Client, WorkflowFailureError
from temporalio.common import WorkflowIDConflictPolicy
from temporalio.service import RPCError, RPCStatusCode

from activities.certificates import ensure_certificate_watch
from activities.errors import to_deployment_failure
from activities.options import SHARED_TASK_QUEUE
from activities.reconcile import start_reconciliation
from activities.watches import request_healing
from iarnet.data.backups.fence import is_fenced
from iarnet.errors import Conflict, IarnetError, NotFound, ProviderUnavailable
from iarnet.federation.adoption.adoption import AdoptionService
from iarnet.federation.adoption.context import ControlContext
from iarnet.federation.adoption.exchange import RecordExchange
from iarnet.federation.adoption.standby import StandbyService
from iarnet.federation.forwarded_requests import ApiForwarding
from iarnet.federation.sharing.traffic import convert_binding_paths
from iarnet.inference.catalog import ModelCatalog
from iarnet.models.access import ACTOR_MEMO_KEY, SYSTEM_ACTOR
from iarnet.models.app import AppEvent
from iarnet.models.app_traffic import BorrowedTraffic
from iarnet.models.backup_target import OpenTargetRequest
from iarnet.models.change_lock import change_workflow_id
from iarnet.models.control import AdoptRequest, ControlClaim
from iarnet.models.deployment import DeploymentFailure, DeploymentProgress
from iarnet.models.domains import Certificate, Domain
from iarnet.models.firewall import EgressPolicy
from iarnet.models.sharing import PeerLease, Scope, SupervisedInstance
from iarnet.models.traffic import Service
from iarnet.providers.capabilities import require_host_ports
from workers.adapters.local import LocalAdapters
from workers.adapters.peer_providers import PeerProviderSupervisor
from workers.adapters.sharing import NodeSharing

_PORT_RELEASE_TIMEOUT_S = 5.0
_PORT_POLL_INTERVAL_S = 0.05


class NodeControl:
    """Implements `ControlHost`."""

    def __init__(
        self,
        local: LocalAdapters,
        client: Client,
        sharing: NodeSharing,
        peer_providers: PeerProviderSupervisor,
        models: ModelCatalog,
    ) -> None:
        node, store, network, clock = local.settings.node_name, local.store, local.network, local.clock
        self.wait_for_network = network.wait_until_started
        self.get_credentials = network.get_credentials
        self.list_peers = network.list_peers
        self.list_replicas = models.list_known_replicas
        self.is_trusted_with_secrets = network.is_trusted_with_secrets
        self.allows_remote_access = network.allows_remote_access
        self.attach_providers = peer_providers.attach_adopted
        context = ControlContext(
            store,
            local.secrets,
            sharing.controllers,
            sharing.leases,
            network.loopback_calls,
            self,
            clock,
            local.sources,
            local.resource_catalog,
        )
        self.exchange = RecordExchange(context)
        self.adoption = AdoptionService(context, self.exchange, node=node, owner=local.owner)
        self.standby = StandbyService(context, self.exchange, self.adoption)
        self.forwarding = ApiForwarding(sharing.controllers, network.calls, network, node)
        self._node = node
        self._store = store
        self._providers = local.providers
        self._gateways = local.gateways
        self._sharing = sharing
        self._clock = clock
        self._client = client

    async def run_adoption(self, claim: ControlClaim, project: str | None = None) -> None:
        """Run `AdoptApp`, or join the running one. Raises `Conflict` with the reason why it has failed."""
        try:
            await self._client.execute_workflow(
                "AdoptApp",
                AdoptRequest(app=claim.app, node=self._node, origin=claim.origin_id, project=project),
                id=f"adopt.{claim.app}",
                task_queue=SHARED_TASK_QUEUE,
                id_conflict_policy=WorkflowIDConflictPolicy.USE_EXISTING,
                static_summary=f"adopt {claim.app} from {claim.controller_name}",
                memo={ACTOR_MEMO_KEY: SYSTEM_ACTOR},
            )
        except WorkflowFailureError as error:
            failure = to_deployment_failure(error.cause)
            raise Conflict(failure.message, where=claim.app, hint=failure.hint) from error

    async def scan_target(self, project: str, name: str) -> None:
        """Start `OpenBackupTarget`. It is not awaited, because the target may be out of reach."""
        request = OpenTargetRequest(project=project, name=name)
        await self._client.start_workflow(
            "OpenBackupTarget",
            request,
            id=request.workflow_id,
            task_queue=SHARED_TASK_QUEUE,
            id_conflict_policy=WorkflowIDConflictPolicy.USE_EXISTING,
            memo={ACTOR_MEMO_KEY: SYSTEM_ACTOR},
        )

    async def request_healing(self, app: str) -> None:
        """Signal the health watch, as the return of a provider does."""
        await request_healing(self._client, app)

    def validate_certificate(self, chain: str, key: str, host: str) -> Certificate:
        """Check a certificate as an upload is checked."""
        # Imported lazily: loading the X.509 library would delay the start of every node.
        from iarnet.traffic.certificates.validation import validate_certificate

        return validate_certificate(chain, key, host, self._clock())

    async def watch_certificates(self, domains: Sequence[Domain]) -> None:
        """Start or signal the workflow of each domain that has a certificate."""
        for domain in (each for each in domains if each.certificate != "none"):
            issued_as = None if domain.problem else domain.certificate  # clients may trust only the earlier CA
            await ensure_certificate_watch(self._client, domain.host, changed=True, issued_as=issued_as)

    async def release_app(self, claim: ControlClaim, *, is_origin: bool) -> None:
        """End the application's workflows, lease what runs here to its adopter, and delete its records.

        No instance is stopped and no volume is deleted. The listeners on this node are closed until the adopter has
        configured them, except those of a resource that bound applications use.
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
        paths: list[BorrowedTraffic | None] = []
        if is_origin and claim.is_adopted:
            for provider_id in own & {*(i.provider_id for i in instances), *(s.provider_id for s in services)}:
                lease = await self._lease_to_adopter(claim, provider_id)
                paths.append(convert_binding_paths(lease, await store.traffic.get_app_traffic(name, provider_id)))
        await store.events.add(AppEvent(time=self._clock(), app=name, kind="app.yielded", message=message))
        domains = await store.domains.list(name)
        await store.controls.remove_app(name)
        for borrowed in filter(None, paths):
            await self._reopen_paths(borrowed)
        with suppress(RPCError):  # the next start of this node deletes the keys instead
            await self.watch_certificates(domains)
        await self._end_workflows(name, message)  # one may have started in the meantime
        for provider_id in own:
            with suppress(IarnetError):  # a gateway that is down reads the store when it starts
                await self._gateways.get(provider_id).refresh(name)
                await self._wait_for_ports([each for each in services if each.provider_id == provider_id])
        for provider_id in {each.provider_id for each in instances} if claim.is_deleted else ():
            with suppress(RPCError):  # it also starts whenever the provider connects
                await start_reconciliation(self._client, provider_id)

    async def _end_workflows(self, app: str, reason: str) -> None:
        """Terminate the change and the health watch. A cancelled change would roll back."""
        for workflow_id in (f"watch.{app}", change_workflow_id(app)):
            try:
                await self._client.get_workflow_handle(workflow_id).terminate(reason=reason)
            except RPCError as error:
                if error.status != RPCStatusCode.NOT_FOUND:
                    message = f"Node {self._node} cannot reach its Temporal server: {error.message}"
                    raise ProviderUnavailable(message, where=self._node, hint="Run `iarnet doctor`.") from error
        for deployment in await self._store.deployments.list(app, limit=1):
            if deployment.status == "running":
                failure = DeploymentFailure(code="StaleEpoch", message=reason)
                progress = DeploymentProgress(app=app, deployment_id=deployment.id, status="failed", failure=failure)
                await self._store.deployments.finish(deployment.id, "failed", progress, failure)

    async def _reopen_paths(self, borrowed: BorrowedTraffic) -> None:
        """Replace a resource's own listeners with borrowed ones. Envoy rejects two on the same address."""
        with suppress(IarnetError):  # a gateway that is down reads the store when it starts
            await self._gateways.get(borrowed.provider_id).refresh(borrowed.app)
        await self._store.traffic.put_borrowed(borrowed)
        with suppress(IarnetError):
            await self._gateways.get(borrowed.provider_id).refresh(borrowed.name)

    async def _lease_to_adopter(self, claim: ControlClaim, provider_id: str) -> PeerLease:
        scope = Scope(origin_id=claim.origin_id, provider_id=provider_id, is_local=True)
        entries = await self._store.ledger.list_leases(provider_id, claim.app)
        states = await self._store.firewall.list_states(claim.app, provider_id)
        lease = await self._sharing.leases.convert(
            scope,
            claim,
            [entry for entry in entries if entry.state == "active"],
            supervised=await self._list_supervised(claim.app, provider_id),
            # Without exceptions, until the adopter has sent its own policy.
            egress=EgressPolicy() if any(each.has_egress_filter for each in states) else None,
        )
        for image in {each.image for each in await self._store.instances.list(claim.app, provider_id)}:
            with suppress(IarnetError):  # the adopter then sends or builds it
                await self._sharing.leases.partitions.get(scope).provider.share_image(image)
        return lease

    async def _list_supervised(self, app: str, provider_id: str) -> dict[str, SupervisedInstance]:
        found = {}
        for instance in await self._store.instances.list(app, provider_id):
            spec = await self._store.instances.get_spec(instance.name)
            if spec and (supervised := SupervisedInstance.from_spec(spec, instance)):
                is_stopped = bool(instance.storage_stop) or await is_fenced(self._store, app, instance.name)
                found[instance.name] = supervised.model_copy(update={"is_stopped": is_stopped})
        return found

    async def _wait_for_ports(self, services: Sequence[Service]) -> None:
        """Wait until Envoy has closed the listeners, or the adopter would find their host ports taken."""
        with suppress(TimeoutError):
            async with asyncio.timeout(_PORT_RELEASE_TIMEOUT_S):
                for each in services:
                    host = require_host_ports(self._providers.get(each.provider_id))
                    while each.host_port and not await host.is_host_port_free(each.host_port, each.transport):  # noqa: ASYNC110 - external
                        await asyncio.sleep(_PORT_POLL_INTERVAL_S)
