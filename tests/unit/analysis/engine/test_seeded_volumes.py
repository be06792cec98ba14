"""Writable bind mounts of committed files become seeded volumes."""

from iarnet.analysis.engine import analyze
from iarnet.analysis.in_memory_source_tree import InMemorySourceTree

COMPOSE = """\
services:
  one:
    image: busybox
    volumes: ["./conf:/etc/one", "./conf:/fixed:ro", "./data:/srv/files", "./shop.db:/shop.db", "./hosts:/etc/hosts"]
  two:
    image: busybox
    volumes: ["./data:/data"]
"""


def test_only_writable_mounts_become_volumes() -> None:
    files = {"compose.yaml": COMPOSE} | dict.fromkeys(("conf/a", "data/a", "shop.db", "hosts"), "x")
    components = analyze(InMemorySourceTree(files)).components
    assert {(c.name, v.path): (v.seed, v.concurrent, v.owner_component) for c in components for v in c.volumes} == {
        ("one", "/etc/one"): ("directory", True, None),
        ("one", "/srv/files"): ("directory", False, None),
        ("one", "/shop.db"): ("file", False, None),
        ("two", "/data"): ("directory", False, "one"),
    }
