"""`python -m bench [ROW ...] [--scale S]`: measure, and print the table. See bench/README.md."""

import argparse
import asyncio
import os
import platform
import signal
import tempfile
import time
from collections.abc import Awaitable, Callable
from pathlib import Path

from bench.crash_recovery import resuming
from bench.deploy_time import deploying
from bench.failures import envoy_killed, instance_killed, node_killed
from bench.gateway_scale import apps
from bench.idle_connections import idle
from bench.instance_restart import restarting
from bench.load_generator import LoadProgram, load_program
from bench.many_apps import many
from bench.noop_import import reimporting
from bench.operations import operations
from bench.options import Options
from bench.postgresql import servers
from bench.report import Figure, table
from bench.rolling_update import replacing
from bench.route_updates import changes
from bench.throughput import throughput
from bench.workflow_overhead import durable
from iarnet.runtime import gc_tuning
from workers.temporal import log_forwarding

Row = Callable[[LoadProgram, Path, Options], Awaitable[list[Figure]]]

ROWS: dict[str, Row] = {
    "throughput": throughput,
    "changes": changes,
    "instance": instance_killed,
    "envoy": envoy_killed,
    "node": node_killed,
    "idle": idle,
    "apps": apps,
    "replacing": replacing,
    "resuming": resuming,
    "deploying": deploying,
    "durable": durable,
    "servers": servers,
    "operations": operations,
    "many": many,
    "reimporting": reimporting,
    "restarting": restarting,
}


def main() -> None:
    parser = argparse.ArgumentParser(prog="python -m bench", description=__doc__)
    parser.add_argument("rows", nargs="*", metavar="ROW", help=f"of {', '.join(ROWS)}; default: all")
    parser.add_argument("--scale", type=float, default=1.0, help="share of the full size; 0.05 is a quick look")
    given = parser.parse_args()
    if unknown := set(given.rows) - ROWS.keys():
        parser.error(f"no row is called {', '.join(sorted(unknown))}; there are {', '.join(ROWS)}")
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # as Ctrl-C, so that nothing of it stays
    # As a node does: some of them run in this process.
    gc_tuning.settle()
    log_forwarding.take_over()
    print(asyncio.run(measure(given.rows or list(ROWS), Options(given.scale))))


async def measure(rows: list[str], options: Options) -> str:
    figures: list[Figure] = []
    with tempfile.TemporaryDirectory(prefix="iarnet-bench-") as folder:
        program = await load_program(Path(folder))
        for row in rows:
            print(f"{row} …  (load average {os.getloadavg()[0]:.1f})", flush=True)
            place = Path(folder) / row
            place.mkdir()
            began = time.monotonic()
            found = await ROWS[row](program, place, options)
            print(f"{table(found)}\n  {time.monotonic() - began:.0f} s", flush=True)  # a later row may fail
            figures += found
    machine = f"{os.cpu_count()} cores, {platform.system()} {platform.release()}, Python {platform.python_version()}"
    return f"\n{machine}, load average at the end {os.getloadavg()[0]:.1f}\n\n{table(figures)}"


if __name__ == "__main__":
    main()
