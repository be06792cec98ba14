"""The data of an application that its backups leave out."""

import asyncio
from collections.abc import Sequence
from contextlib import suppress

from iarnet.data.backups.inventory import DataInstance
from iarnet.errors import IarnetError
from iarnet.models.instance import Instance
from iarnet.models.volume import parse_image_volume_key
from iarnet.models.written_files import FileQuery
from iarnet.planning.written_files import suggest_volume
from iarnet.providers.base import Providers
from iarnet.providers.capabilities import get_file_reader
from iarnet.store.base import Store

_SCAN_TIMEOUT_S = 20.0


async def describe_omissions(
    store: Store, providers: Providers, app: str, holders: Sequence[DataInstance]
) -> list[str]:
    """Return a warning for the declared volumes that nothing mounts, and for each component with files elsewhere."""
    if not any(each.name == app for each in await store.apps.list()):
        return [f"{app} is deleted, so the backup has only its volumes. Deploy it before you restore them."]
    mounted = {key for each in holders for key in each.instance.volumes}
    unused = {each.key for each in await store.volumes.list(app) if not parse_image_volume_key(each.key)} - mounted
    notes = [f"The backup lacks the volume {key}, which no component mounts." for key in sorted(unused)]
    running = [each for each in await store.instances.list(app=app) if each.state == "running"]
    return [*notes, *filter(None, await asyncio.gather(*(_describe_files(providers, each) for each in running)))]


async def _describe_files(providers: Providers, instance: Instance) -> str:
    with suppress(IarnetError, TimeoutError):  # the data that was saved matters more than this warning
        if files := get_file_reader(providers.get(instance.provider_id)):
            scan = await asyncio.wait_for(files.scan_files(instance.name, FileQuery()), _SCAN_TIMEOUT_S)
            if scan.directories:
                subject = f"The backup lacks the files of {instance.component} in {', '.join(scan.directories)}."
                return f"{subject} {suggest_volume(instance.app, instance.component, scan.directories)}".rstrip()
    return ""
