"""Volumes whose location a restored node knows only from its backup (decision 0194)."""

from collections.abc import Iterable, Sequence

from iarnet.errors import VolumeUnavailable
from iarnet.models.component import Component
from iarnet.models.instance import Instance
from iarnet.models.volume import VolumeRecord
from iarnet.models.volume_helper import is_volume_helper
from iarnet.planning.data_location import is_volume_of


def select_unconfirmed_volumes(records: Iterable[VolumeRecord]) -> list[VolumeRecord]:
    """Return the newest record of each volume, if it is unconfirmed."""
    newest = {(record.app, record.key): record for record in sorted(records, key=lambda record: record.epoch)}
    return [record for record in newest.values() if record.is_unconfirmed]


def select_mounted_volumes(records: Iterable[VolumeRecord], instances: Iterable[Instance]) -> list[VolumeRecord]:
    """Return the records of the volumes that an instance mounts. A move removes those, so none has happened."""
    mounted = {(i.app, key, i.provider_id) for i in instances if not is_volume_helper(i.name) for key in i.volumes}
    return [record for record in records if (record.app, record.key, record.provider_id) in mounted]


def find_needed_volume(records: Sequence[VolumeRecord], components: Iterable[Component]) -> VolumeRecord | None:
    """Return one of the volumes that an instance of the components would mount, if there is any."""
    return next((r for c in components if c.replicas for r in records if is_volume_of(c, r.key)), None)


def build_unconfirmed_volume_error(record: VolumeRecord) -> VolumeUnavailable:
    """Return the error for a volume that must not be used until a user confirms its location."""
    app, component = record.app, record.key.partition("/")[0]
    return VolumeUnavailable(
        f"The node's backup has volume {app}/{record.key} on {record.provider_id}, but no instance was found that "
        "uses it there, so it may have moved since.",
        where=f"{app}/{record.key}",
        hint=f"If the data is still there, run `iarnet volumes confirm -a {app} {component}`. If it has moved, add "
        f"`--provider ID`. `iarnet volumes ls {app}` lists the copies.",
    )
