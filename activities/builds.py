"""Activity that builds images and stores their build logs."""

import asyncio
from collections import deque
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress

from temporalio import activity

from activities.app_project import get_app_project
from activities.heartbeat import auto_heartbeat
from iarnet.errors import IarnetError, ProviderUnavailable
from iarnet.models.activity_io import OperationInput
from iarnet.models.hashing import compute_hash
from iarnet.models.image import BuildRequest, BuildResult
from iarnet.providers.builds.base import ImageBuilder
from iarnet.runtime import fault_injection
from iarnet.secrets.base import SecretStore, resolve_secret_references
from iarnet.secrets.credentials import read_workload_secret
from iarnet.store.base import Store

MAX_BUILD_LOG_LINES = 2000
"""Matches the number of lines that the store retains."""

LOG_SAVE_INTERVAL_S = 1.0

MAX_CONCURRENT_BUILDS = 4
"""Limit per node. Further builds wait inside the activity, because a wait in the task queue would be
indistinguishable from an unreachable node.
"""


class BuildActivities:
    """Activities that build container images."""

    def __init__(self, store: Store, builder: ImageBuilder, secrets: SecretStore) -> None:
        self._secrets = secrets
        self._store = store
        self._builder = builder
        self._slots = asyncio.Semaphore(MAX_CONCURRENT_BUILDS)

    @activity.defn
    async def build_image(self, op_input: OperationInput) -> BuildResult:
        """Build the image unless it exists. The log is stored with the component, even on failure."""
        request = op_input.operation.build
        assert request is not None, "a build operation carries its request"
        lines: deque[str] = deque(maxlen=MAX_BUILD_LOG_LINES)
        async with auto_heartbeat(), self._slots, self._saving_log(request, lines):
            try:
                resolved = await self._resolve_secrets(request)
                result = await self._builder.build(await self._add_project(resolved), lines.append)
                fault_injection.crash_if_fault_armed("image.built")
            except IarnetError as error:
                error.component = request.component
                raise
        return result.model_copy(update={"log": result.log[-5:]})

    async def rebuild_lost_image(self, op_input: OperationInput, image: str) -> bool:
        """Repeat a change's build if no reachable engine has the image, and return whether it did.

        The engine that built it may have been lost together with the former leader. Raises as `build_image`.
        """
        plan = await self._store.deployments.get_plan(op_input.deployment_id)
        builds = [each for each in plan.operations if each.build and each.build.image == image] if plan else []
        with suppress(ProviderUnavailable):
            if not builds or await self._builder.has_image(image):
                return False
        await self.build_image(op_input.model_copy(update={"operation": builds[0]}))
        return True

    async def _add_project(self, request: BuildRequest) -> BuildRequest:
        """Set the project and its cache scope. A single project needs none, and its Dockerfiles keep their lines.

        The default project needs one too once there are others, or its Dockerfiles could declare theirs.
        """
        project = await get_app_project(self._store, request.app)
        scope = compute_hash(project) if len(await self._store.projects.list_projects()) > 1 else ""
        return request.model_copy(update={"project": project, "cache_scope": scope})

    async def _resolve_secrets(self, request: BuildRequest) -> BuildRequest:
        """Add the values of secrets. The image keeps the name that was derived from their references."""
        args = {
            name: await resolve_secret_references(self._secrets.get, request.app, value)
            for name, value in request.build.args.items()
        }
        values = {
            each.name: await read_workload_secret(self._secrets, each.secret)
            if each.secret
            else await resolve_secret_references(self._secrets.get, request.app, each.value or "")
            for each in request.build.secrets
            if each.is_set
        }
        build = request.build.model_copy(update={"args": args})
        return request.model_copy(update={"build": build, "secret_values": values})

    @asynccontextmanager
    async def _saving_log(self, request: BuildRequest, lines: deque[str]) -> AsyncIterator[None]:
        """Save the log periodically while the block runs, so that clients can follow it from the store."""
        task = asyncio.create_task(self._save_periodically(request, lines))
        try:
            yield
        finally:
            task.cancel()
            # A failed periodic save is ignored. Only the final save must succeed.
            await asyncio.gather(task, return_exceptions=True)
            await self._save_log(request, tuple(lines))

    async def _save_periodically(self, request: BuildRequest, lines: deque[str]) -> None:
        saved: tuple[str, ...] = ()
        while True:
            await asyncio.sleep(LOG_SAVE_INTERVAL_S)
            if (current := tuple(lines)) != saved:
                await self._save_log(request, current)
                saved = current

    async def _save_log(self, request: BuildRequest, lines: tuple[str, ...]) -> None:
        if lines:
            await self._store.events.save_build_log(request.app, request.component, request.image, lines)
