"""Reordering or renaming components does not detach them from their volume data."""

import pytest

from iarnet.models.component import Component, Volume
from iarnet.planning.volume_ownership import preserve_volume_owners

PG = Volume(name="pg", path="/data")


def mounting(name: str, owner: str | None = None, path: str = "/data") -> Component:
    return Component(
        name=name, kind="worker", image="i", volumes=(PG.model_copy(update={"owner_component": owner, "path": path}),)
    )


def owners(components: tuple[Component, ...]) -> dict[str, str]:
    return {c.name: v.owner_component or c.name for c in components for v in c.volumes}


UNSHARED = [mounting("db")]
SHARED = [mounting("db"), mounting("backup", "db", "/from")]


@pytest.mark.parametrize(
    ("before", "now", "expected"),
    [
        ([], UNSHARED, {"db": "db"}),
        (UNSHARED, SHARED, {"db": "db", "backup": "db"}),
        (UNSHARED, [mounting("backup", path="/from"), mounting("db", "backup")], {"db": "db", "backup": "db"}),
        (SHARED, [mounting("backup", path="/from")], {"backup": "db"}),
        (UNSHARED, [mounting("postgres")], {"postgres": "db"}),
        (UNSHARED, [mounting("postgres", path="/elsewhere")], {"postgres": "postgres"}),
        ([mounting("postgres", "db")], [mounting("postgres", path="/elsewhere")], {"postgres": "db"}),
        (SHARED, [mounting("db"), mounting("backup", path="/from")], {"db": "db", "backup": "backup"}),
        ([mounting("a"), mounting("b")], [mounting("c")], {"c": "c"}),
    ],
    ids=[
        "first deployment",
        "becomes shared",
        "shared with a component listed first",
        "owner removed",
        "renamed",
        "different component",
        "renamed and mounted elsewhere",
        "no longer shared",
        "ambiguous rename",
    ],
)
def test_volume_keeps_its_owner(before: list[Component], now: list[Component], expected: dict[str, str]) -> None:
    found = preserve_volume_owners(now, before)
    assert owners(found) == expected
    assert owners(preserve_volume_owners(now, found)) == expected, "stable in later revisions"
