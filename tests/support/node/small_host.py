"""A node whose engine and data share a small disk, and whose containers and builds cannot exhaust this machine."""

import json
import shlex
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from iarnet.models.resources import GIB
from tests.support.node.cluster import Cluster, ClusterNode
from tests.support.providers.docker_engine import IMAGE
from tools.cluster.hosts import run_program

_CGROUPS = Path("/sys/fs/cgroup")


@contextmanager
def create_small_host(
    cluster: Cluster, disk_bytes: int, images: tuple[str, ...] = (IMAGE,), /, **settings: str
) -> Iterator[ClusterNode]:
    """Yield a node that has not started. Its `directory` is on the small disk."""
    node = cluster.add_node_with_engine(None, images, **settings)
    engine, data = node.engine, node.engine.directory / "data"
    engine.kill()
    with (image := engine.directory / "disk").open("wb") as file:
        file.truncate(disk_bytes)
    run_program("mkfs.ext4", "-q", "-m0", "-O", "^has_journal", "-d", str(data), str(image))
    run_program("mount", "-o", "loop", str(image), str(data))
    try:
        _limit_cgroup(engine.directory.name)
        engine.start()
        engine.wait_until_up()
        node.directory = data / "node"
        yield node
    finally:
        try:
            node.cleanup()
        finally:
            engine.kill()
            run_program("umount", "--lazy", str(data))


def build_writer(*paths: str) -> str:
    """Return a script that ignores SIGTERM, and appends up to 40 MiB per second to each file."""
    writes = "".join(f"dd if=/dev/zero bs=1M count=4 2>/dev/null >> {path}; " for path in paths)
    return f'trap "" TERM; while :; do {writes}sleep 0.1; done'


def quote_script(script: str) -> str:
    """Return the `command` of `iarnet.yaml` that runs a script."""
    return json.dumps(shlex.join(["sh", "-c", script]))


def _limit_cgroup(name: str) -> None:
    """Bound everything on an engine, in case the limits under test fail."""
    files = {f"memory/{name}/memory.limit_in_bytes": 2 * GIB, f"pids/{name}/pids.max": 2000}
    if (_CGROUPS / "cgroup.controllers").exists():
        files = {f"{name}/memory.max": 2 * GIB, f"{name}/pids.max": 2000}
    for file, value in files.items():
        (_CGROUPS / file).parent.mkdir(exist_ok=True)
        (_CGROUPS / file).write_text(str(value))
