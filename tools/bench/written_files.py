"""Benchmark: what the check for files outside volumes adds to the deployment of a new commit."""

import asyncio
import statistics
import time
from contextlib import closing
from pathlib import Path

import docker

from iarnet.models.retention import RetentionPolicy
from iarnet.models.written_files import FileQuery
from iarnet.providers.docker.written_files import scan_container
from tests.support.node.harness import run_node
from tests.support.node.repository import repository
from tests.support.providers.docker_engine import engine_url
from tools.bench.load_generator import LoadGenerator
from tools.bench.options import Options
from tools.bench.report import BenchmarkResult

_APP = "written-files"
_GOAL = 0.05
_SOURCE = 'from flask import Flask\n\napp = Flask(__name__)\napp.get("/")(lambda: "ok")\n'
_NOISE = "for n in $(seq 100); do echo x > /tmp/$n; done"


async def run(generator: LoadGenerator, directory: Path, options: Options) -> list[BenchmarkResult]:
    return await asyncio.to_thread(_measure, directory, options)


def _measure(directory: Path, options: Options) -> list[BenchmarkResult]:
    source = repository(directory / "source", **{"app.py": _SOURCE, "requirements.txt": "flask\ngunicorn\n"})
    (directory / "node").mkdir()
    url, durations = engine_url(), []
    with run_node(directory / "node", url) as node, closing(docker.APIClient(url, version="auto")) as client:
        node.ok("deploy", source.url, "--name", _APP)
        for number in range(options.scaled(5)):
            source.write("app.py", f"{_SOURCE}# {number}\n").commit()
            durations.append(node.ok("--json", "deploy", _APP).json["result"]["duration_s"])
        image = client.inspect_container(*node.instances(_APP).values())["Image"]
        checks = {
            "nothing written, any engine": _time_check(client, image, "true", is_local=False),
            "temporary files, local engine": _time_check(client, image, _NOISE, is_local=True),
            "temporary files, engine API only": _time_check(client, image, _NOISE, is_local=False),
        }
    total_s = statistics.median(durations)
    return [
        BenchmarkResult(
            f"check for written files in a redeployment of {total_s:.2f} s: {case}",
            f"{1000 * check_s:.0f} ms, {check_s / total_s:.1%}",
            f"≤ {_GOAL:.0%}",
            met=check_s <= _GOAL * total_s,
        )
        for case, check_s in checks.items()
    ]


def _time_check(client: docker.APIClient, image: str, script: str, *, is_local: bool) -> float:
    """Return the median seconds of the requests that planning and a removal add for one instance."""
    id = client.create_container(image, entrypoint=["sh", "-c", script], network_disabled=True)["Id"]
    try:
        client.start(id)
        client.wait(id)
        seconds = []
        for _ in range(5):
            started_at = time.perf_counter()
            for above_bytes in (RetentionPolicy().saved_files_bytes, 0):
                client.inspect_container(id)
                scan_container(client, id, FileQuery(above_bytes=above_bytes), is_local=is_local)
            client.stop(id)
            seconds.append(time.perf_counter() - started_at)
        return statistics.median(seconds)
    finally:
        client.remove_container(id, force=True)
