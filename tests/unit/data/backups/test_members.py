"""The members of a replicated resource that a backup reads, and the one that a restore fills."""

from dataclasses import replace
from datetime import UTC, datetime
from typing import Any

import pytest

from iarnet.data.backups.backup_plan import plan_backup
from iarnet.data.backups.inventory import DataInstance
from iarnet.data.backups.restore_plan import match_parts, rename_volume, require_reachable_members
from iarnet.errors import Conflict
from iarnet.models.backup import Backup, BackupOptions, BackupPart, ResourceOrigin, RestoreRequest, StoredStream
from iarnet.models.component import Volume
from iarnet.models.instance import Instance, InstanceSpec
from iarnet.models.resource_type import BackupCommands

ID = "0" * 12
KEYS = {"member-1": "server/data", "member-2": "member-2/data", "member-3": "member-3/data.7"}


def build_holder(component: str, key: str, state: str = "running", *, is_lost: bool = False) -> DataInstance:
    names: dict[str, Any] = {"name": component, "app": "main", "component": component}
    volumes = (Volume(name="data", key=key, path="/data"),)
    spec = InstanceSpec(
        **names, kind="database", owner="me", revision=1, replica=0, epoch=1, image="pg", volumes=volumes
    )
    instance = Instance.model_validate(
        names | {"provider_id": key, "spec_hash": "", "state": state, "volumes": [key]}
    )
    commands = BackupCommands(dump=("dump",), restore=("restore",))
    return DataInstance(instance, spec, commands, is_server=True, is_lost=is_lost, is_replicable=True)


def build_members(state: str = "running", lost: str = "") -> list[DataInstance]:
    return [build_holder(name, key, state, is_lost=name == lost) for name, key in KEYS.items()]


def build_backup(parts: dict[str, str], primary: str = "") -> Backup:
    stream = StoredStream(snapshot="0", path="", size_bytes=1, sha256="")
    return Backup(
        id=ID,
        app="main",
        project="default",
        resource=ResourceOrigin(type="postgres", settings={}, primary=primary),
        target="local",
        parts=tuple(BackupPart(component=name, volume=key, stream=stream) for name, key in parts.items()),
        actor="ada",
        run_id="run",
        created_at=datetime(2026, 1, 1, tzinfo=UTC),
    )


def match(backup: Backup, holders: list[DataInstance], **options: Any) -> dict[str, str]:
    units = match_parts(backup, RestoreRequest(app="main", backup_id=ID, **options), holders)
    return {unit.component: unit.instance for unit in units}


@pytest.mark.parametrize("components", [(), ("server",)])
def test_running_members_have_one_dump_and_no_copies(components: tuple[str, ...]) -> None:
    [group] = plan_backup(ID, build_members(lost="member-1"), BackupOptions(app="main", components=components)).groups
    assert ([(each.component, each.instance) for each in group.dumps], group.volumes) == (
        [("server", "member-2")],
        (),
    )


def test_stopped_members_are_copied() -> None:
    groups = plan_backup(ID, build_members("removed"), BackupOptions(app="main")).groups
    assert {each.component: each.volume for group in groups for each in (*group.dumps, *group.volumes)} == KEYS


@pytest.mark.parametrize("volume", ["", "server/data", "member-3/data.4"])
def test_data_of_a_single_server_goes_to_one_reachable_member(volume: str) -> None:
    backup, members = build_backup({"server": volume}), build_members(lost="member-1")
    assert match(backup, members, verify_only=True) == {"server": "member-2"}
    assert rename_volume(backup.parts[0], members[1]).volume == (volume and "member-2/data")


def test_the_files_of_the_last_primary_are_restored_unless_others_are_named() -> None:
    backup, single = build_backup(KEYS, primary="member-3"), [build_holder("server", "server/data")]
    assert match(backup, single) == {"member-3": "server"}
    assert match(backup, build_members(), components=("member-2",)) == {"member-2": "member-1"}
    assert match(backup, single, verify_only=True) == {"member-1": "", "member-2": "", "member-3": "server"}


def test_volumes_without_a_resource_fill_no_member() -> None:
    with pytest.raises(Conflict, match="cannot take the data"):
        match(build_backup(KEYS).model_copy(update={"resource": None}), build_members())


def test_a_lost_member_prevents_a_restore() -> None:
    require_reachable_members("main", [replace(build_holder("server", "server/data"), is_lost=True)])
    with pytest.raises(Conflict, match="member-2 is on member-2/data, which is unreachable"):
        require_reachable_members("main", build_members(lost="member-2"))
