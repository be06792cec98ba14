"""Starting and removing volume helpers.

Example:
    helper = VolumeHelper(app=app, provider_id=id, volumes=(HelperVolume(key=key),), workflow_id=…, run_id=…)
    async with helpers.open(helper) as volumes, aclosing(volumes.export_archive(key)) as chunks:
        async for chunk in chunks: …
"""

import asyncio
import inspect
from collections.abc import AsyncIterator, Awaitable, Callable, Collection
from contextlib import asynccontextmanager
from functools import cache
from types import ModuleType

import structlog

from iarnet.data.volumes import agent
from iarnet.data.volumes.mounts import AGENT_PATH, MountedVolumes
from iarnet.errors import IarnetError, ImageUnavailable, NotFound, ProviderError, StaleEpoch
from iarnet.models.component import Volume
from iarnet.models.container import ContainerFile, ContainerOptions
from iarnet.models.instance import InstanceSpec
from iarnet.models.resources import MIB, Resources
from iarnet.models.volume_helper import HELPER_COMPONENT, HELPER_IMAGE, VolumeHelper
from iarnet.models.volume_transfer import TRANSFER_PURPOSE
from iarnet.models.workload import TASK_EPOCH, is_task_app
from iarnet.planning.drift import CHANGING_STATUSES
from iarnet.planning.unconfirmed_volumes import build_unconfirmed_volume_error, select_unconfirmed_volumes
from iarnet.providers.base import AdmissionControl, ImageSource, Provider, Providers
from iarnet.providers.capabilities import get_image_store, require_exec, select_image_source
from iarnet.runtime import fault_injection, transfer_agent
from iarnet.store.base import Store

IsRunOpen = Callable[[str, str | None], Awaitable[bool]]
"""Returns whether the run with this workflow ID and run ID is still running. None selects the latest run."""

_CAPABILITIES = ("CHOWN", "DAC_OVERRIDE", "FOWNER", "FSETID")
_RESOURCES = Resources(cpu_millis=100, memory_bytes=256 * MIB)

log = structlog.get_logger()


class VolumeHelpers:
    """The helpers on this node's providers. `owner` is the installation's owner label, and `image` their image.

    A helper has the current epoch of its application, so it neither fences a change nor needs the application's lock.
    A caller that writes to a volume which a component uses must hold that lock.
    """

    def __init__(
        self, store: Store, providers: Providers, images: ImageSource, owner: str, image: str = HELPER_IMAGE
    ) -> None:
        self._image = image
        self._store = store
        self._providers = providers
        self._images = images
        self._owner = owner

    @asynccontextmanager
    async def open(self, helper: VolumeHelper, writer: InstanceSpec | None = None) -> AsyncIterator[MountedVolumes]:
        """Run a helper for the block. Raises like `start`. One that cannot be removed now is removed later."""
        try:
            yield await self.start(helper, writer)
        finally:
            await asyncio.shield(self.try_remove(helper))

    async def start(self, helper: VolumeHelper, writer: InstanceSpec | None = None) -> MountedVolumes:
        """Record and start a helper. One of an earlier attempt is replaced, which ends the commands in it.

        Where root is not allowed, it runs as the user of `writer`, the instance for which it fills new volumes.
        Without one, the provider selects the owner of the existing volumes.

        Raises:
            NotFound: A volume that is only to be read, or is that of a transfer, does not exist.
            VolumeUnavailable: The node was restored, and a volume may have moved since its backup.
            ImageUnavailable: The provider cannot get the helper's image.
            IarnetError: As `Provider.deploy`.
        """
        for record in select_unconfirmed_volumes(await self._store.volumes.list(helper.app)):
            if record.key in helper.mount_paths:
                raise build_unconfirmed_volume_error(record)
        provider = self._providers.get(helper.provider_id)
        mounted = self.attach(helper)
        if not helper.writable or helper.purpose == TRANSFER_PURPOSE:
            await self._require_volumes(provider, helper)
        try:
            await self._deploy(provider, helper, writer)
        except ImageUnavailable as error:
            raise self._explain_missing_image(helper.provider_id, error) from error
        except StaleEpoch as error:
            hint = "Try again when the change has ended."
            raise ProviderError(
                f"A change of {helper.app} started meanwhile.", where=helper.app, hint=hint
            ) from error
        fault_injection.crash_if_fault_armed("helper.started")
        return mounted

    async def ensure_image(self, provider_id: str) -> None:
        """Deliver the helpers' image to a provider in advance. Raises `ImageUnavailable`."""
        provider = self._providers.get(provider_id)
        try:
            if image_store := get_image_store(provider):
                await image_store.ensure_image(self._image, select_image_source(self._images, provider))
        except ImageUnavailable as error:
            raise self._explain_missing_image(provider_id, error) from error

    def attach(self, helper: VolumeHelper) -> MountedVolumes:
        """Return the volumes of a helper that an earlier step has started. Raises `ProviderRefused`."""
        runner = require_exec(self._providers.get(helper.provider_id))
        return MountedVolumes(helper, runner, [volume.key for volume in helper.volumes])

    async def remove(self, helper: VolumeHelper) -> None:
        """Remove a helper if it exists, its scratch volumes, and then its record. Other volumes stay."""
        provider = self._providers.get(helper.provider_id)
        epoch, is_changing = await self._read_epoch(helper.app)
        await provider.remove(helper.name, epoch)
        if scratch := {volume.key for volume in helper.volumes if volume.is_scratch}:
            await self.delete_volumes(helper.app, helper.provider_id, scratch)
        if not is_changing:
            await self.release_provider(helper.app, helper.provider_id, epoch)
        await self._store.volume_helpers.delete(helper.name)

    async def end_transfers(self, app: str, provider_id: str, keys: Collection[str]) -> None:
        """Remove the helpers through which clients copy files to or from volumes. They resume later."""
        for helper in await self._store.volume_helpers.list_helpers():
            is_transfer = (helper.purpose, helper.app, helper.provider_id) == (TRANSFER_PURPOSE, app, provider_id)
            if is_transfer and helper.volumes[0].key in keys:
                await self.remove(helper)

    async def release_provider(self, app: str, provider_id: str, epoch: int) -> None:
        """Remove the network, namespace or lease that only helpers needed on a provider."""
        store, provider = self._store, self._providers.get(provider_id)
        if not (
            await store.instances.list(app=app, provider_id=provider_id)
            or await store.traffic.list_services(app, provider_id)
            or await provider.list_instances(self._owner, app)
        ):
            await provider.release(app, epoch)

    async def list_volume_keys(self, app: str, provider_id: str) -> set[str]:
        """Return the keys of an application's volumes that exist on a provider."""
        found = await self._providers.get(provider_id).list_managed_objects(self._owner)
        return {each.name for each in found if each.kind == "volume" and each.app == app and not each.misnamed}

    async def delete_volumes(self, app: str, provider_id: str, keys: set[str]) -> None:
        """Delete volumes with their data and records. Raises `Conflict` if an instance or a helper mounts one."""
        provider = self._providers.get(provider_id)
        epoch, _ = await self._read_epoch(app)
        for each in await provider.list_managed_objects(self._owner):
            if each.kind == "volume" and each.app == app and each.name in keys and not each.misnamed:
                await provider.remove_managed_object(each, epoch)
        await self._store.volumes.delete(app, provider_id, keys)

    async def remove_abandoned(self, is_open: IsRunOpen) -> bool:
        """Remove the helpers of ended runs from the reachable providers. Return False if no run has one."""
        if helpers := await self._store.volume_helpers.list_helpers():
            active = await self.list_active_providers()
            for helper in helpers:
                if helper.provider_id in active and not await is_open(helper.workflow_id, helper.run_id):
                    await self.try_remove(helper)
        return bool(helpers)

    async def list_active_providers(self) -> set[str]:
        """Return the IDs of the reachable providers."""
        states = await self._store.providers.list_states()
        return {state.info.id for state in states if state.status == "active"}

    def _explain_missing_image(self, provider_id: str, error: ImageUnavailable) -> ImageUnavailable:
        return ImageUnavailable(
            f"Provider {provider_id} cannot get {self._image}, which reads and writes volumes: {error.message}",
            where=provider_id,
            hint=f"Load the image on the node's engine, or set volumes.helper_image to another. {error.hint}",
        )

    async def _deploy(self, provider: Provider, helper: VolumeHelper, writer: InstanceSpec | None) -> None:
        if image_store := get_image_store(provider):
            await image_store.ensure_image(self._image, select_image_source(self._images, provider))
        await self._store.volume_helpers.record(helper)
        epoch, _ = await self._read_epoch(helper.app)
        spec = build_helper_spec(helper, provider, image=self._image, owner=self._owner, epoch=epoch)
        if writer and isinstance(provider, AdmissionControl):
            user = await provider.find_volume_user(writer, select_image_source(self._images, provider))
            spec = spec.model_copy(update={"user": user or spec.user})
        await provider.remove(helper.name, epoch)
        await provider.wait_ready(spec, "started", await provider.deploy(spec))

    async def try_remove(self, helper: VolumeHelper) -> None:
        """Remove a helper, or else leave it to `remove_abandoned`."""
        try:
            await self.remove(helper)
        except IarnetError as error:
            log.warning("volume helper not removed", helper=helper.name, problem=error.message)

    async def _read_epoch(self, name: str) -> tuple[int, bool]:
        """Return the newest epoch of an application, even a deleted one, and whether a change is running."""
        if is_task_app(name):  # a task may start at any time, and only their janitor releases a provider
            return TASK_EPOCH, True
        try:
            app = await self._store.apps.get(name)
        except NotFound:
            return max((each.epoch for each in await self._store.deployments.list(name, limit=1)), default=0), False
        return app.epoch, app.status in CHANGING_STATUSES

    async def _require_volumes(self, provider: Provider, helper: VolumeHelper) -> None:
        """Refuse a missing volume, because the provider would create an empty one in its place."""
        existing = await self.list_volume_keys(helper.app, helper.provider_id)
        if missing := [volume.key for volume in helper.volumes if not (volume.is_scratch or volume.key in existing)]:
            raise NotFound(
                f"Provider {provider.info.id} has no volume {helper.app}/{missing[0]}.",
                where=provider.info.id,
                hint="List the volumes with `iarnet volumes ls`.",
            )


def build_helper_spec(
    helper: VolumeHelper, provider: Provider, *, image: str, owner: str, epoch: int
) -> InstanceSpec:
    """Return the spec of a helper: root with only the capabilities for files, and if possible no network."""
    options = provider.info.capabilities.container_options
    writable = {volume.key for volume in helper.volumes if helper.writable or volume.is_scratch}
    program = transfer_agent if helper.purpose == TRANSFER_PURPOSE else agent
    return InstanceSpec(
        name=helper.name,
        app=helper.app,
        component=HELPER_COMPONENT,
        kind="worker",
        owner=owner,
        revision=1,
        replica=0,
        epoch=epoch,
        image=image,
        entrypoint=("sleep",),
        command=("infinity",),
        volumes=tuple(
            Volume(name=f"volume-{number}", key=key, path=path, read_only=key not in writable)
            for number, (key, path) in enumerate(helper.mount_paths.items())
        ),
        resources=_RESOURCES.model_copy(update={"storage_bytes": helper.storage_bytes}),
        user="0:0",
        capabilities=_CAPABILITIES,
        files=(ContainerFile(name="agent", path=AGENT_PATH, value=_read_source(program)),),
        container=ContainerOptions(
            network="none" if options is None or "network" in options else "app", stop_grace_period_s=2
        ),
    )


@cache
def _read_source(module: ModuleType) -> str:
    return inspect.getsource(module)
