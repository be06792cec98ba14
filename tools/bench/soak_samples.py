"""What the soak benchmark measures on a node after each cycle."""

import asyncio
import json
import os
import sqlite3
from collections.abc import Iterator
from contextlib import closing, suppress
from pathlib import Path

import docker
import psutil
from temporalio.service import RPCError

from tests.support.node.cluster import ClusterNode
from tests.support.node.temporal_client import connect_client

PROCESSES = ("node", "temporal", "envoy")
_PROCESS_RECORDS = {"temporal": "temporal/temporal.json", "envoy": "gateway/process.json"}


def sample_node(node: ClusterNode) -> dict[str, float]:
    """Return the measurements by keys such as `memory/envoy`, `bytes/store` and `rows/tasks`.

    Memory is resident anonymous memory in bytes: the kernel drops the pages of files at any time, which would hide
    growth. A process that is not running has no keys.
    """
    return dict([*_sample_processes(node), *_sample_files(node), *_count_rows(node), *_count_objects(node)])


def find_process(node: ClusterNode, name: str) -> psutil.Process | None:
    """Return one of a node's `PROCESSES`, if it is running."""
    with suppress(FileNotFoundError, psutil.NoSuchProcess):
        pid = node.pid if name == "node" else json.loads((node.data / _PROCESS_RECORDS[name]).read_text())["pid"]
        if (process := psutil.Process(pid)).status() != psutil.STATUS_ZOMBIE:
            return process
    return None


def _sample_processes(node: ClusterNode) -> Iterator[tuple[str, float]]:
    for name in PROCESSES:
        if process := find_process(node, name):
            memory = process.memory_info()
            yield f"memory/{name}", memory.rss - memory.shared
            yield f"files/{name}", process.num_fds()
            yield f"threads/{name}", process.num_threads()
            yield f"cpu_s/{name}", round(sum(process.cpu_times()[:4]), 1)


def _sample_files(node: ClusterNode) -> Iterator[tuple[str, float]]:
    sizes: dict[str, int] = {}
    for directory, _, names in os.walk(node.data):
        for path in (Path(directory, name) for name in names):
            with suppress(FileNotFoundError):
                key = _classify_file(path.relative_to(node.data))
                sizes[key] = sizes.get(key, 0) + path.lstat().st_size
    yield from ((f"bytes/{key}", size) for key, size in sizes.items())
    yield "bytes/other", sum(sizes.values()) - sizes["store"] - sizes["history"]


def _classify_file(path: Path) -> str:
    """Count write-ahead logs with their databases, and any other file with its top-level directory."""
    return {"iarnet.db": "store", "temporal.db": "history"}.get(path.name.partition("-")[0], path.parts[0])


def _count_rows(node: ClusterNode) -> Iterator[tuple[str, float]]:
    with closing(sqlite3.connect(f"file:{node.data / 'iarnet.db'}?mode=ro", uri=True, timeout=60)) as database:
        for (table,) in database.execute("SELECT name FROM sqlite_master WHERE type = 'table'").fetchall():
            yield f"rows/{table}", database.execute(f'SELECT count(*) FROM "{table}"').fetchone()[0]


def _count_objects(node: ClusterNode) -> Iterator[tuple[str, float]]:
    with closing(docker.APIClient(base_url=node.engine.url, version="auto")) as engine:
        yield "engine/containers", len(engine.containers(all=True))
        yield "engine/images", len(engine.images(all=True))
        yield "engine/networks", len(engine.networks())
        yield "engine/volumes", len(engine.volumes()["Volumes"] or ())
    with suppress(RPCError, RuntimeError):  # the next operations report a server that is down
        yield from asyncio.run(_count_workflows(node)).items()


async def _count_workflows(node: ClusterNode) -> dict[str, float]:
    client = await connect_client(node)
    queries = {"workflows/open": "ExecutionStatus = 'Running'", "workflows/all": None}
    return {key: (await client.count_workflows(query)).count for key, query in queries.items()}
