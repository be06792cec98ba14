"""The rules by which committed files are merged into a volume that the program writes to."""

import pytest

from iarnet.providers.docker.file_merge import (
    FileMerge,
    SeedManifest,
    find_changed_paths,
    merge_files,
    select_subtrees,
)

DIR = "directory:"


def merge(base: dict[str, str], incoming: dict[str, str], current: dict[str, str]) -> FileMerge:
    manifest = SeedManifest(versions={path: tuple(version.split("|")) for path, version in base.items()})
    return merge_files(manifest, find_changed_paths(manifest, base, incoming), incoming, current)


@pytest.mark.parametrize(
    ("base", "incoming", "current", "expected"),
    [
        ("", "a:644", "", "writes"),
        ("a:644", "b:644", "a:777", "writes"),
        ("a:644", "a:755", "a:644", "writes"),
        ("a:644", "b:644", "", "writes"),
        ("a:644|b:644", "a:644", "b:644", "writes"),
        ("a:644", "", "a:644", "deletions"),
        ("a:644", "a:644", "mine:644", ""),
        ("a:644", "a:644", "", ""),
        ("a:644", "b:644", "mine:644", "conflicts"),
        ("a:644", "", "mine:644", "conflicts"),
        ("", "b:644", "mine:644", "conflicts"),
    ],
)
def test_only_files_that_the_program_left_alone_change(base: str, incoming: str, current: str, expected: str) -> None:
    found = merge(*({"f": version} if version else {} for version in (base, incoming, current)))
    assert found == FileMerge(**({expected: ["f"]} if expected else {}))


def test_directory_goes_away_only_without_files_of_the_program() -> None:
    base = {"d": DIR, "d/f": "a:644"}
    used = base | {"d/mine": "m:644"}
    assert merge(base, {}, base) == FileMerge(deletions=["d/f", "d"])
    assert merge(base, {}, used) == FileMerge(deletions=["d/f"])
    assert merge(base, {"d": "b:644"}, base) == FileMerge(writes=["d"], deletions=["d/f"])
    assert merge(base, {"d": "b:644"}, used) == FileMerge(deletions=["d/f"], conflicts=["d"])
    assert merge({}, base, {"d": "mine:644"}) == FileMerge(conflicts=["d", "d/f"])


def test_nothing_is_written_below_a_link_of_the_program() -> None:
    base = {"d": DIR, "d/f": "a:644", "d/old": "a:644"}
    assert merge(base, {"d": DIR, "d/f": "b:644"}, {"d": "link:777"}) == FileMerge(conflicts=["d/f"])


def test_subtrees_are_as_deep_as_the_limit_allows() -> None:
    paths = ["a/b/1", "a/b/2", "a/c", "a/c/3"]
    assert [select_subtrees(paths, limit) for limit in (3, 2, 1)] == [paths[:3], ["a/b", "a/c"], ["a"]]
