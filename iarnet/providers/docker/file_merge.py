"""Three-way merge of an image's files into a volume that a program also writes to. Pure.

A *version* is `{content}:{mode}`, where the content is a SHA-256 digest or `DIRECTORY`. Paths are relative to the
volume's root. See decision 0084 for the rules.
"""

import posixpath
from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass, field

from iarnet.models.base import Value

DIRECTORY = "directory"
ABSENT = ""


class SeedSource(Value):
    """A component's last delivery. `image` is empty if it must be repeated."""

    image: str = ""
    paths: tuple[str, ...] = ()


class SeedManifest(Value):
    """The files that images delivered to a volume.

    `versions` holds the delivered version of each path, or several if a delivery was interrupted. `sources` has an
    entry per component, because the images of components that share a volume may have different files.
    """

    versions: dict[str, tuple[str, ...]] = {}
    sources: dict[str, SeedSource] = {}


@dataclass
class FileMerge:
    """The paths to write, to delete, and to leave alone because both sides changed them."""

    writes: list[str] = field(default_factory=list)
    deletions: list[str] = field(default_factory=list)
    conflicts: list[str] = field(default_factory=list)


def find_changed_paths(manifest: SeedManifest, delivered: Iterable[str], incoming: Mapping[str, str]) -> list[str]:
    """Return the paths that the image adds or changes, or that were `delivered` and it no longer has."""
    changed = {path for path, version in incoming.items() if manifest.versions.get(path) != (version,)}
    return sorted(changed | {path for path in delivered if path not in incoming and path in manifest.versions})


def merge_files(
    manifest: SeedManifest, changed: Collection[str], incoming: Mapping[str, str], current: Mapping[str, str]
) -> FileMerge:
    """Decide what happens to each changed path. `current` holds the volume's versions at and below those paths.

    Only content counts as a change by the program, because many entrypoints change owners and modes.
    """
    merge = FileMerge()
    in_use = {parent for path in current.keys() - changed for parent in list_parents(path)}
    for path in sorted(changed, reverse=True):  # children first
        now, new = _content(current.get(path, ABSENT)), _content(incoming.get(path, ABSENT))
        is_pristine = now in (ABSENT, new, *map(_content, manifest.versions.get(path, ())))
        if now == DIRECTORY and (new == DIRECTORY or (new == ABSENT and path in in_use)):
            pass
        elif not is_pristine or (now == DIRECTORY and path in in_use):
            merge.conflicts.append(path)
        elif new != ABSENT:
            merge.writes.append(path)
        elif now != ABSENT:
            merge.deletions.append(path)
            continue
        if now != ABSENT:
            in_use.update(list_parents(path))
    # Nothing is written below a file or link that the program put in place of a directory.
    replaced = {path for path in current.keys() - changed if _content(current[path]) != DIRECTORY}
    blocked = {*merge.conflicts, *replaced}
    merge.conflicts += [path for path in merge.writes if not blocked.isdisjoint(list_parents(path))]
    merge.writes = sorted(set(merge.writes) - set(merge.conflicts))
    return merge


def select_subtrees(paths: Collection[str], limit: int) -> list[str]:
    """Return the deepest subtrees that cover `paths`: at most `limit`, unless there are more top-level entries."""
    known = set(paths)
    roots = {path for path in known if known.isdisjoint(list_parents(path))}
    depth = max((path.count("/") for path in roots), default=0)
    while len(roots) > limit and depth > 0:
        roots = {"/".join(path.split("/")[:depth]) for path in roots}
        depth -= 1
    return sorted(roots)


def list_parents(path: str) -> list[str]:
    """Return the directories above a relative path, nearest first."""
    parents = []
    while path := posixpath.dirname(path):
        parents.append(path)
    return parents


def _content(version: str) -> str:
    return version.partition(":")[0]
