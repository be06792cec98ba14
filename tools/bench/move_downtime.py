"""Benchmark: the downtime of moving a 1 GiB volume to a peer, of which 1 % changes after the first copy."""

import asyncio
import json
import shlex
import statistics
from pathlib import Path
from typing import Any

from iarnet.models.resources import MIB
from iarnet.models.volume_helper import HELPER_IMAGE
from tests.support.node.busybox import application, server
from tests.support.node.cluster import ClusterNode
from tests.support.providers.docker_engine import IMAGE
from tools.bench.load_generator import LoadGenerator
from tools.bench.options import Options
from tools.bench.peer_network import run_network
from tools.bench.report import BenchmarkResult

_GOAL_S = 5.0
_PAGE_BYTES = 8192
# The server keeps rewriting one page in a hundred, so every pass finds all of them changed. It starts at once.
SERVER_PROGRAM = f"""
import http.server, os, random, threading, time
def rewrite():
    while not time.sleep(1):
        if os.path.exists("/data/filled"):
            with open("/data/pages", "r+b") as file:
                pages = os.path.getsize("/data/pages") // {_PAGE_BYTES}
                for page in random.Random(0).sample(range(pages), pages // 100):
                    os.pwrite(file.fileno(), os.urandom({_PAGE_BYTES}), page * {_PAGE_BYTES})
threading.Thread(target=rewrite, daemon=True).start()
http.server.HTTPServer(("", 8080), http.server.BaseHTTPRequestHandler).serve_forever()
"""
FILL_PROGRAM = """
import os, sys
with open("/data/pages", "wb") as file:
    for _ in range(int(sys.argv[1])):
        file.write(os.urandom(1 << 20))
    os.fsync(file.fileno())
open("/data/filled", "w").close()
"""


async def run(generator: LoadGenerator, directory: Path, options: Options) -> list[BenchmarkResult]:
    return await asyncio.to_thread(_measure, directory, options)


def _measure(directory: Path, options: Options) -> list[BenchmarkResult]:
    size_mib = max(16, round(1024 * options.scale))
    keys = {"image": HELPER_IMAGE, "volumes": "{data: /data}", "placement": "{provider: local-docker}"}
    store = server("store", json.dumps(shlex.join(["python3", "-c", SERVER_PROGRAM])), publish="false", **keys)
    with run_network(directory, 2, images=(IMAGE, HELPER_IMAGE)) as (_, (controller, peer)):
        controller.ok("deploy", application(directory / "pages", store).url, "--name", "pages")
        controller.ok("exec", "-a", "pages", "store", "--", "python3", "-c", FILL_PROGRAM, str(size_mib))
        downtimes = []
        for number in range(min(options.rounds, 3)):
            move = _move(controller, "local-docker" if number % 2 else peer.name)
            downtimes.append(move["downtime_s"])
            options.log(f"{move['downtime_s']:.2f} s down, {move['copied_bytes'] / MIB:.0f} MiB copied")
    median = statistics.median(downtimes)
    return [
        BenchmarkResult(
            f"move of {size_mib} MiB with 1 % changed, stop to healthy with the start, median of {len(downtimes)}",
            f"{median:.2f} s",
            f"≤ {_GOAL_S:g} s plus the program's start",
            met=median <= _GOAL_S,
        )
    ]


def _move(controller: ClusterNode, target: str) -> dict[str, Any]:
    move = dict(controller.ok("--json", "apps", "move", "-a", "pages", "store", "--to", target).json["move"])
    controller.ok("volumes", "moves", "confirm", "-a", "pages", "--yes")
    return move
