"""Activities of `ServeModel`."""

from collections.abc import AsyncGenerator, Callable
from functools import partial

from temporalio import activity

from activities.heartbeat import auto_heartbeat
from activities.startup.failure_logs import deduplicate_log_tail, read_log_tail
from iarnet.data.volumes.lifecycle import VolumeHelpers
from iarnet.data.volumes.transfers import plan_app_transfer
from iarnet.errors import Conflict, NotReady
from iarnet.inference.base import ServerChecks
from iarnet.inference.downloads import WeightsTransfer
from iarnet.models.managed_resource import ManagedResource, ModelPreparation
from iarnet.models.model_serving import HubSource, ServeRequest
from iarnet.models.resource_changes import DeleteResourceRequest
from iarnet.models.resource_type import RESOURCE_COMPONENT, WEIGHTS_VOLUME
from iarnet.providers.base import Providers
from iarnet.store.base import Clock, Store

_REPORT_INTERVAL_S = 1.0
_ATTACHED_LINES = 30


class ModelServerActivities:
    """Activities that take a stored model server through its preparation.

    Args:
        store: The node's store.
        providers: Supply the log of a server that does not answer.
        helpers: Starts the helper that writes the weights.
        clock: Limits how often progress is stored.
        read_file: Streams a file of a repository from a byte offset.
        checks: Sends a server its first request.
    """

    def __init__(
        self,
        store: Store,
        providers: Providers,
        helpers: VolumeHelpers,
        clock: Clock,
        read_file: Callable[[HubSource, str, int], AsyncGenerator[bytes, None]],
        checks: ServerChecks,
    ) -> None:
        self._store = store
        self._providers = providers
        self._helpers = helpers
        self._clock = clock
        self._read_file = read_file
        self._checks = checks

    @activity.defn
    async def check_model_server(self, name: str) -> None:
        """Raise `NotFound` or `Conflict` unless a resource is a model server that is being prepared."""
        _require_preparation(await self._store.resources.get(name))

    @activity.defn
    async def fetch_weights(self, request: ServeRequest) -> None:
        """Download the missing files of a server, or wait for their upload. Raises like `WeightsTransfer`."""
        name, info, total_bytes = request.app, activity.info(), sum(file.size_bytes for file in request.files)
        reported_at = None

        async def report(done_bytes: int) -> None:
            nonlocal reported_at
            if reported_at is None or abs((self._clock() - reported_at).total_seconds()) >= _REPORT_INTERVAL_S:
                reported_at = self._clock()
                sizes = {"done_bytes": done_bytes, "total_bytes": total_bytes}
                await self._advance(
                    name, ModelPreparation(step="downloading" if request.hub else "uploading", **sizes)
                )

        async with auto_heartbeat():
            plan = await plan_app_transfer(self._store, name, f"{RESOURCE_COMPONENT}/{WEIGHTS_VOLUME}", writable=True)
            helper = plan.build_helper(info.workflow_id or "", info.workflow_run_id or "")
            async with self._helpers.open(helper) as volume:
                transfer = WeightsTransfer(volume, request.files, report)
                if request.hub:
                    await transfer.download(partial(self._read_file, request.hub))
                else:
                    await transfer.wait_for_upload()
            await self._advance(
                name, ModelPreparation(step="starting", done_bytes=total_bytes, total_bytes=total_bytes)
            )

    @activity.defn
    async def verify_model_server(self, name: str) -> None:
        """Send the server its first request, and end its preparation once that is answered."""
        async with auto_heartbeat():
            if (resource := await self._store.resources.get(name)).preparation:
                try:
                    await self._checks.require_answer(resource)
                except NotReady as error:  # the log is deleted with the server
                    for instance in await self._store.instances.list(app=name):
                        lines = await read_log_tail(self._providers.get(instance.provider_id), instance.name)
                        error.log = deduplicate_log_tail(lines, _ATTACHED_LINES)
                    raise
                await self._advance(name, None)
            await self._checks.refresh(name)

    @activity.defn
    async def plan_model_server_removal(self, name: str) -> DeleteResourceRequest | None:
        """Return the deletion of a server whose preparation has failed, or None if it is gone. Its volume stays."""
        resource = await self._store.resources.find(name)
        return DeleteResourceRequest(resource=name) if resource and resource.preparation else None

    async def _advance(self, name: str, preparation: ModelPreparation | None) -> None:
        def change(resource: ManagedResource) -> ManagedResource:
            _require_preparation(resource)
            return resource.model_copy(update={"preparation": preparation})

        await self._store.resources.update(name, change)


def _require_preparation(resource: ManagedResource) -> None:
    if resource.is_deleting or resource.preparation is None:
        state = "being deleted" if resource.is_deleting else "not a new model server"
        raise Conflict(f"{resource.name} is {state}.", where=resource.name, hint="Run `iarnet models serve`.")
