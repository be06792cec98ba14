"""The choice of volumes for the data that instances have written outside theirs (decision 0293)."""

import asyncio
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field

from iarnet.apps.prepare.snapshot import AppStateSnapshot
from iarnet.errors import IarnetError
from iarnet.models.activity_io import PrepareChangeInput
from iarnet.models.app import Revision
from iarnet.models.component import Component, Volume
from iarnet.models.plan import Operation, Plan
from iarnet.models.written_files import AUTO_VOLUMES_FIELD, FileQuery, FileScan, SavedFiles, is_within
from iarnet.planning.override_merge import merge_overrides
from iarnet.planning.written_files import build_volume_overrides, find_volume, may_carry_data
from iarnet.providers.base import Providers
from iarnet.providers.capabilities import get_file_reader, reads_pod_files
from iarnet.store.base import Store

AUTOMATIC_CAUSES = ("heal", "recover", "migrate", "autoscale", "rollout")
_SCAN_TIMEOUT_S = 20.0


@dataclass
class CarriedData:
    """The volumes and copies with which a plan keeps written data.

    Attributes:
        components: The components whose volumes differ from those in the requested revision.
        overrides: The overrides of the volumes that are added to them.
        directories: By component, the directories whose data is yet to be copied.
    """

    components: dict[str, Component] = field(default_factory=dict)
    overrides: dict[str, str] = field(default_factory=dict)
    directories: dict[str, tuple[str, ...]] = field(default_factory=dict)
    notes: list[str] = field(default_factory=list)


async def find_carried_data(
    store: Store,
    providers: Providers,
    *,
    prepare: PrepareChangeInput,
    plan: Plan,
    revision: Revision,
    snapshot: AppStateSnapshot,
) -> CarriedData:
    """Find the data without which the plan's new instances would start.

    It is in an instance that the plan replaces, or in the saved files of one that a stop or failed change removed.
    """
    carried = CarriedData()
    infos = ((op.component, snapshot.states[op.provider_id].info) for op in plan.operations if op.kind == "deploy")
    deploying = {name for name, info in infos if info.capabilities.written_files or reads_pod_files(info)}
    components = [c for c in revision.components if c.name in deploying and may_carry_data(revision, c)]
    if not components or prepare.pins or prepare.precedes_restore or await store.resources.find(plan.app):
        return carried
    saved = [each for each in await store.saved_files.list(plan.app) if each.carried and each.is_available]
    found = await asyncio.gather(*(_scan_predecessor(providers, prepare, plan, c, snapshot) for c in components))
    if saved or any(found):
        stored = merge_overrides((await store.apps.get(plan.app)).settings, prepare.request).values
        for component, locations in zip(components, found, strict=True):
            own = [each for each in saved if each.component == component.name]
            _add_component(carried, component, locations, saved=own, stored=stored, snapshot=snapshot)
    return carried


async def scan_instance(providers: Providers, removal: Operation, query: FileQuery) -> FileScan:
    """Scan an instance, or report nothing if that fails. Its removal scans it again."""
    with suppress(IarnetError, TimeoutError):
        if files := get_file_reader(providers.get(removal.provider_id)):
            return await asyncio.wait_for(files.scan_files(removal.instance, query), _SCAN_TIMEOUT_S)
    return FileScan()


async def _scan_predecessor(
    providers: Providers, prepare: PrepareChangeInput, plan: Plan, component: Component, snapshot: AppStateSnapshot
) -> dict[str, str]:
    """Return the locations of the data of a component's only instance, if the plan replaces that."""
    request, name = prepare.request, component.name
    if prepare.compensation or request.cause in AUTOMATIC_CAUSES:
        return {}
    removal = next((op for op in plan.operations if (op.kind, op.component) == ("remove", name)), None)
    is_single = component.replicas == sum(each.component == name for each in snapshot.actual) == 1
    found = (await scan_instance(providers, removal, FileQuery())).data.locations if removal and is_single else {}
    requested = request.restore_files.get(name, ())
    return {path: found[path] for path in found if not any(is_within(path, each) for each in requested)}


def _add_component(
    carried: CarriedData,
    component: Component,
    found: Mapping[str, str],
    *,
    saved: Sequence[SavedFiles],
    stored: Mapping[str, str],
    snapshot: AppStateSnapshot,
) -> None:
    name, prefix, volumes = component.name, f"{component.name}.volumes.", list(component.volumes)
    locations = {**found, **{path: each.carried[path] for each in saved for path in each.pending}}
    # An earlier change has chosen these volumes. If that change failed, the revision lacks them.
    directories = {*locations.values(), *(directory for each in saved for directory in each.carried.values())}
    overrides = {
        key: path
        for key, path in stored.items()
        if key.startswith(prefix)
        and any(is_within(each, path) for each in directories)
        and all(v.path != path and prefix + v.name != key for v in volumes)
    }
    volumes += (Volume(name=key.removeprefix(prefix), path=path, seed="directory") for key, path in overrides.items())
    # A volume that was left behind has older data, which would take precedence.
    taken = {each.key.rpartition("/")[2] for each in snapshot.volumes}
    taken |= {key.removeprefix(prefix) for key in stored}
    added = build_volume_overrides(component.model_copy(update={"volumes": volumes}), locations.values(), taken)
    volumes += (Volume(name=key.removeprefix(prefix), path=path, seed="directory") for key, path in added.items())
    targets = {
        path: volume
        for path, directory in locations.items()
        if (volume := find_volume(volumes, directory)) and not (volume.read_only or volume.seed == "file")
    }
    # The engine copies the image's files only into an empty volume.
    seeded = tuple(v.model_copy(update={"seed": "directory"}) if v in targets.values() else v for v in volumes)
    if seeded != component.volumes:
        carried.components[name] = component.model_copy(update={"volumes": seeded})
        carried.overrides |= overrides | added
    if targets:
        carried.directories[name] = tuple(sorted({volume.path for volume in targets.values()}))
        carried.notes.append(
            f"{name} keeps its data in {', '.join(sorted(targets))}, which moves into a volume at "
            f"{', '.join(carried.directories[name])} (`{name}.{AUTO_VOLUMES_FIELD}=false` turns this off)"
        )
