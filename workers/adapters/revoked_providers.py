"""Retirement of revoked members' providers, whose IDs pass to a successor with the same name (decision 0305)."""

from collections.abc import Collection

import structlog
from temporalio.client import Client
from temporalio.service import RPCError, RPCStatusCode

from iarnet.models.activity_io import ProviderEventBatch
from iarnet.models.provider import ProviderHealth, ProviderInfo, ProviderState
from iarnet.models.sharing import split_remote_id
from iarnet.planning.failover import has_successor
from iarnet.providers.peer.candidates import derive_plain_id, derive_retired_id
from iarnet.store.base import Clock, Store

log = structlog.get_logger()


def describe_revocation(info: ProviderInfo) -> ProviderHealth:
    """Return the health of a revoked member's provider."""
    return ProviderHealth(
        reachable=False,
        problem=f"Node {info.node_name} was revoked. A node that joins with its name replaces it; "
        "`iarnet status` shows what waits for its data.",
        hint="It is listed until its components run elsewhere and its volumes are removed (`iarnet volumes ls`).",
    )


class RevokedProviders:
    """Frees the IDs of revoked members' providers, and lets their applications move on."""

    def __init__(self, store: Store, client: Client, clock: Clock) -> None:
        self._store = store
        self._client = client
        self._clock = clock
        self._announced: dict[str, set[str]] = {}

    async def retire(self, info: ProviderInfo, state: ProviderState) -> ProviderInfo | None:
        """Release what a provider holds, and return it with its final ID. Return None if nothing was done."""
        store, retired = self._store, info.model_copy(update={"id": derive_retired_id(info)})
        is_held = await store.ledger.list_leases(info.id) or await store.traffic.list_services(provider_id=info.id)
        if not is_held and (retired.id == info.id or not await self._list_apps(info.id)):
            return None
        changes = {"info": retired, "status": "unreachable", "health": describe_revocation(info)}
        if not await store.providers.retire(info.id, state.model_copy(update=changes | {"seen_at": self._clock()})):
            return None
        log.info("provider retired", provider=info.id, id=retired.id)
        return retired

    async def settle(self, retired: ProviderInfo, active: Collection[ProviderInfo]) -> None:
        """Have a retired provider's applications placed again, and forget the instances that were replaced.

        They are placed again whenever a successor appears among the `active` providers.
        """
        successors = {each.id for each in active if each.node_name == retired.node_name}
        if self._announced.get(retired.id) != successors:
            for app in await self._list_apps(retired.id):
                await self._request_failover(app, retired)
            self._announced[retired.id] = successors
        for instance in await self._store.instances.list(provider_id=retired.id):
            # The successor of a change that has not succeeded may still be rolled back.
            epoch = await self._store.deployments.get_last_successful_epoch(instance.app)
            if has_successor(
                instance, [i for i in await self._store.instances.list(instance.app) if i.epoch <= epoch]
            ):
                await self._store.instances.delete(instance.name, retired.id)

    async def _list_apps(self, provider_id: str) -> set[str]:
        volumes = (volume for volume in await self._store.volumes.list() if volume.provider_id == provider_id)
        instances = await self._store.instances.list(provider_id=provider_id)
        return {*(volume.app for volume in volumes), *(instance.app for instance in instances)}

    async def _request_failover(self, app: str, retired: ProviderInfo) -> None:
        """Tell the application's health watch, which would otherwise avoid the former ID for good."""
        watch = self._client.get_workflow_handle(f"watch.{app}")
        former_id = derive_plain_id(retired.node_name, split_remote_id(retired.remote_id)[0])
        batches = [ProviderEventBatch(provider_id=former_id, cursor=0, status="active")]
        if await self._store.instances.list(app, retired.id):
            batches.append(ProviderEventBatch(provider_id=retired.id, cursor=0, status="unreachable"))
        try:
            for batch in batches:
                await watch.signal("provider_events", batch)
        except RPCError as error:
            if error.status != RPCStatusCode.NOT_FOUND:  # the application is stopped
                raise
