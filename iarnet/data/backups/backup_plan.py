"""The plan of a backup: its dumps and volumes. Pure."""

import re
from collections.abc import Sequence
from pathlib import PurePosixPath

from iarnet.data.backups.inventory import DataInstance
from iarnet.data.backups.plans import require_components
from iarnet.errors import Conflict
from iarnet.models.backup import Backup, BackupOptions, BackupPlan, BackupRequest, PartSource, SourceGroup
from iarnet.models.instance import InstanceSpec
from iarnet.models.volume import build_volume_key

# Redis and its forks either write at once, or lose their data when they stop. A configuration file may say either.
_OTHER_PERSISTENCE = re.compile(r"""--appendonly\s+["']?yes|--save\s+(""|'')|\.conf\b""")


def plan_backup(
    id: str, instances: Sequence[DataInstance], options: BackupOptions, resources: tuple[BackupRequest, ...] = ()
) -> BackupPlan:
    """Return the dumps and the volumes to save. Instances that share a volume are in one group.

    A replicated resource has one dump. Only while none of its members runs are their volumes copied.

    Raises:
        InvalidComponent: A requested component has no volumes.
        Conflict: There is no volume and no bound resource, or a volume exists on several providers.
    """
    holders = [each for each in instances if each.keys]
    if not (holders or resources):
        hint = f"Only volumes are backed up. See `iarnet volumes ls {options.app}`."
        raise Conflict(f"{options.app} has no volume.", where=options.app, hint=hint)
    require_components(options.components, {each.dump_component for each in holders}, options.app)
    if member := next((h for h in holders if h.is_member and h.commands and h.is_running and not h.is_lost), None):
        place = {"instance": member.instance.name, "provider_id": member.instance.provider_id}
        dump = PartSource(component=member.dump_component, volume="", covers=(), **place)
        return BackupPlan(id=id, groups=(SourceGroup(dumps=(dump,), volumes=()),))
    groups: list[list[DataInstance]] = []
    for holder in (each for each in holders if each.dump_component in (options.components or [each.dump_component])):
        sharing = [group for group in groups if any({*each.keys} & {*holder.keys} for each in group)]
        groups = [group for group in groups if group not in sharing]
        groups.append([*(each for group in sharing for each in group), holder])
    return BackupPlan(id=id, resources=resources, groups=tuple(map(_plan_group, groups)))


def apply_plan(backup: Backup, plan: BackupPlan, instances: Sequence[DataInstance]) -> Backup:
    """Return a new backup with the number of its parts, and with the servers whose files may be damaged."""
    planned = sum(len(group.dumps) + len(group.list_uncovered(group.dumps)) for group in plan.groups)
    copied = {each.instance for group in plan.groups for each in group.list_uncovered(group.dumps)}
    copied -= {each.instance for group in plan.groups for each in group.dumps}
    failed = sorted({h.spec.component for h in instances if h.is_server and h.has_failed and h.spec.name in copied})
    notes = tuple(f"{component} had failed, so its files may be damaged." for component in failed)
    return backup.model_copy(update={"planned_parts": planned, "fallbacks": tuple(failed), "notes": notes})


def saves_when_stopped(spec: InstanceSpec) -> bool:
    """Return whether an instance is a cache that keeps its latest writes in memory, and saves them when it stops."""
    words = (*(spec.entrypoint or ()), *(spec.command or ()))
    return spec.kind == "cache" and not _OTHER_PERSISTENCE.search(" ".join(word or "''" for word in words))


def _plan_group(holders: Sequence[DataInstance]) -> SourceGroup:
    dumps: list[PartSource] = []
    volumes: dict[str, PartSource] = {}
    for holder in holders:
        instance = holder.instance
        source = PartSource(component=instance.component, instance=instance.name, provider_id=instance.provider_id)
        if holder.commands and holder.is_running and not holder.is_member:
            dumps.append(source.model_copy(update={"covers": list_covered_volumes(holder, holder.commands.paths)}))
        for key in holder.keys:
            if volumes.setdefault(key, source.model_copy(update={"volume": key})).provider_id != source.provider_id:
                hint = "Keep the component on one provider, or leave it out with --component."
                raise Conflict(f"Volume {key} exists on several providers.", where=key, hint=hint)
    return SourceGroup(dumps=tuple(dumps), volumes=tuple(volumes.values()))


def list_covered_volumes(holder: DataInstance, data_paths: Sequence[str]) -> tuple[str, ...]:
    """Return the volumes that need no copy besides the dump: those of the image, of its data, and single files."""

    def holds_data(path: PurePosixPath) -> bool:
        return any(path.is_relative_to(each) or PurePosixPath(each).is_relative_to(path) for each in data_paths)

    unrelated = {
        build_volume_key(holder.spec.component, volume)
        for volume in holder.spec.volumes
        if data_paths and volume.seed != "file" and not holds_data(PurePosixPath(volume.path))
    }
    return tuple(key for key in holder.keys if key not in unrelated)
