"""Renaming or reordering volumes and components does not detach them from their data."""

from collections.abc import Sequence

import pytest

from iarnet.models.component import Component, Volume
from iarnet.models.volume import build_image_volume_key, build_volume_key
from iarnet.planning.volume_identity import ImageChange, VolumeHistory, assign_volume_keys, describe_volume_changes

IMAGE_KEY = build_image_volume_key("db", 0, "/data")


def mounting(name: str, owner: str | None = None, path: str = "/data", volume: str = "pg") -> Component:
    return Component(
        name=name, kind="worker", image="i", volumes=(Volume(name=volume, path=path, owner_component=owner),)
    )


def bare(name: str, replicas: int = 1) -> Component:
    return Component(name=name, kind="worker", image="i", replicas=replicas)


def binding(name: str, **fields: object) -> Component:
    volume = Volume.model_validate({"name": "site", "path": "/data", "seed": "directory", **fields})
    return bare(name).model_copy(update={"volumes": (volume,)})


def list_keys(components: Sequence[Component]) -> dict[str, str]:
    return {c.name: build_volume_key(c.name, v) for c in components for v in c.volumes}


def deploy(*revisions: Sequence[Component], images: Sequence[str] = ()) -> tuple[Sequence[Component], bool]:
    """Deploy in turn. Return the last revision and whether it needs confirmation. `images` are image volume keys."""
    current: Sequence[Component] = ()
    earlier: list[Component] = []
    stored: set[str] = set()
    for components in revisions:
        history = VolumeHistory(current, earlier, stored, {c.name: ["/data"] for c in components if images})
        current = assign_volume_keys(components, history)
        changes = describe_volume_changes(current, history)
        earlier, stored = [*current, *earlier], {*stored, *images, *list_keys(current).values()}
        assert assign_volume_keys(components, VolumeHistory(current, earlier, stored)) == current, "stable"
    return current, bool(changes.unconfirmed)


DB = [mounting("db")]
SHARED = [mounting("db"), mounting("backup", "db", "/from")]
BOTH = {"db": "db/pg", "backup": "db/pg"}
CASES = {
    "first deployment": ([DB], {"db": "db/pg"}, False),
    "becomes shared": ([DB, SHARED], BOTH, False),
    "shared with a component listed first": (
        [DB, [mounting("backup", path="/from"), mounting("db", "backup")]],
        BOTH,
        False,
    ),
    "owner removed": ([SHARED, [mounting("backup", path="/from")]], {"backup": "db/pg"}, False),
    "component renamed": ([DB, [mounting("store")]], {"store": "db/pg"}, False),
    "volume renamed": ([DB, [mounting("db", volume="new")]], {"db": "db/pg"}, False),
    "both renamed": ([DB, [mounting("store", volume="new")]], {"store": "db/pg"}, False),
    "renamed back": ([DB, [mounting("store", volume="new")], DB], {"db": "db/pg"}, False),
    "renamed, then moved": ([DB, [mounting("store")], [mounting("store", path="/x")]], {"store": "db/pg"}, False),
    "old name reused": (
        [DB, [mounting("store")], [mounting("store"), *DB]],
        {"store": "db/pg", "db": "db/pg_2"},
        False,
    ),
    "removed and added again": (
        [DB, [mounting("db", volume="b")], [], [mounting("db", volume="b")]],
        {"db": "db/pg"},
        False,
    ),
    "component removed": ([[*DB, bare("web")], [bare("web")]], {}, False),
    "bind mount to volume": ([[binding("db")], DB], {"db": "db/site"}, False),
    "volume to bind mount": ([DB, [binding("db")]], {"db": "db/pg"}, False),
    "code mount removed": ([[binding("db", concurrent=True)], [bare("db")]], {}, False),
    "file to directory": ([[binding("db", seed="file")], [binding("db")]], {"db": "db/site"}, True),
    "mount removed": ([DB, [bare("db")]], {}, True),
    "renamed and moved at once": ([DB, [mounting("store", path="/x")]], {"store": "store/pg"}, True),
    "no longer shared": (
        [SHARED, [mounting("backup", path="/from"), *DB]],
        {"db": "db/pg", "backup": "backup/pg"},
        True,
    ),
    "ambiguous rename": ([[mounting("a"), mounting("b")], [mounting("c")]], {"c": "c/pg"}, True),
}


@pytest.mark.parametrize(("revisions", "keys", "needs_confirmation"), CASES.values(), ids=CASES)
def test_volume_keeps_its_key_or_needs_confirmation(
    revisions: list[list[Component]], keys: dict[str, str], needs_confirmation: bool
) -> None:
    found, unconfirmed = deploy(*revisions)
    assert (list_keys(found), unconfirmed) == (keys, needs_confirmation)


def test_image_volumes_follow_a_renamed_component() -> None:
    [store], unconfirmed = deploy([bare("db")], [bare("store")], images=[IMAGE_KEY])
    assert (store.image_volumes.owner, unconfirmed) == ("db", False)


def test_declared_volume_continues_an_image_volume_and_the_reverse() -> None:
    found, unconfirmed = deploy([bare("db")], DB, images=[IMAGE_KEY])
    assert (list_keys(found), unconfirmed) == ({"db": IMAGE_KEY}, False)
    assert deploy([bare("db")], DB, [bare("db")], images=[IMAGE_KEY]) == ((bare("db"),), False)
    [db], unconfirmed = deploy(DB, [bare("db")], images=["other/image.0.x"])
    assert (db.image_volumes.keys, unconfirmed) == ({"/data": "db/pg"}, False)


def test_merging_the_image_volumes_of_replicas_needs_confirmation() -> None:
    assert deploy([bare("db", 2)], DB, images=[IMAGE_KEY, build_image_volume_key("db", 1, "/data")])[1]


def test_kept_data_of_a_deleted_application_is_not_left_behind_silently() -> None:
    history = VolumeHistory(stored={"db/pg"})
    assert describe_volume_changes([mounting("store")], history).unconfirmed
    assert describe_volume_changes([bare("store")], VolumeHistory(stored={IMAGE_KEY})).unconfirmed
    assert not describe_volume_changes(DB, history).unconfirmed


def test_directory_stays_seeded_without_committed_files() -> None:
    [web], _ = deploy([binding("web")], [binding("web", seed=None)])
    assert web.volumes[0].seed == "directory"


@pytest.mark.parametrize(("after", "counts"), [(["/data"], (0, 0)), (["/other"], (0, 1)), (None, (1, 0))])
def test_new_image_must_declare_the_path_of_an_image_volume(after: list[str] | None, counts: tuple[int, int]) -> None:
    history = VolumeHistory([bare("db")], stored={IMAGE_KEY}, image_changes={"db": ImageChange(["/data"], after)})
    changes = describe_volume_changes([bare("db")], history)
    assert (len(changes.notes), len(changes.unconfirmed)) == counts
