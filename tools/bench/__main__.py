"""`python -m tools.bench [BENCHMARK ...] [--scale S]`: run benchmarks and print their results. See README.md."""

import argparse
import asyncio
import os
import platform
import signal
import tempfile
import time
from collections.abc import Awaitable, Callable
from pathlib import Path

from iarnet.runtime import gc_tuning
from tools.bench import (
    authorization,
    autoscaling,
    backup_pause,
    console,
    crash_recovery,
    database_failover,
    deploy_time,
    file_transfer,
    foreign_secrets,
    gateway_failures,
    gateway_scale,
    gossip_scale,
    gossip_serf,
    host_failover,
    idle_connections,
    instance_restart,
    kubernetes_deploy_time,
    many_apps,
    model_endpoint,
    move_downtime,
    noop_import,
    operation_rate,
    peer_deploy_time,
    placement_cost,
    placement_rate,
    postgresql,
    push_to_serving,
    rolling_update,
    route_updates,
    service_calls,
    soak,
    task_rate,
    task_start,
    throughput,
    tunnel_throughput,
    workflow_overhead,
    written_files,
)
from tools.bench.load_generator import LoadGenerator, build_load_generator
from tools.bench.options import Options
from tools.bench.report import BenchmarkResult, format_table
from workers.temporal import log_forwarding

Benchmark = Callable[[LoadGenerator, Path, Options], Awaitable[list[BenchmarkResult]]]

BENCHMARKS: dict[str, Benchmark] = {
    "throughput": throughput.run,
    "tunnel_throughput": tunnel_throughput.run,
    "service_calls": service_calls.run,
    "route_updates": route_updates.run,
    "gateway_failures": gateway_failures.run,
    "idle_connections": idle_connections.run,
    "gateway_scale": gateway_scale.run,
    "rolling_update": rolling_update.run,
    "crash_recovery": crash_recovery.run,
    "deploy_time": deploy_time.run,
    "push_to_serving": push_to_serving.run,
    "workflow_overhead": workflow_overhead.run,
    "postgresql": postgresql.run,
    "operation_rate": operation_rate.run,
    "many_apps": many_apps.run,
    "noop_import": noop_import.run,
    "written_files": written_files.run,
    "instance_restart": instance_restart.run,
    "task_rate": task_rate.run,
    "task_start": task_start.run,
    "file_transfer": file_transfer.run,
    "model_endpoint": model_endpoint.run,
    "placement_rate": placement_rate.run,
    "placement_cost": placement_cost.run,
    "autoscaling": autoscaling.run,
    "gossip_scale": gossip_scale.run,
    "gossip_serf": gossip_serf.run,
    "host_failover": host_failover.run,
    "database_failover": database_failover.run,
    "peer_deploy_time": peer_deploy_time.run,
    "backup_pause": backup_pause.run,
    "move_downtime": move_downtime.run,
    "kubernetes_deploy_time": kubernetes_deploy_time.run,
    "authorization": authorization.run,
    "foreign_secrets": foreign_secrets.run,
    "console": console.run,
    "soak": soak.run,
}
DEFAULT_BENCHMARKS = [name for name in BENCHMARKS if name != "soak"]  # which takes an hour


def main() -> None:
    parser = argparse.ArgumentParser(prog="python -m tools.bench", description=__doc__)
    parser.add_argument(
        "benchmarks", nargs="*", metavar="BENCHMARK", help=f"any of {', '.join(BENCHMARKS)}; default: all but soak"
    )
    parser.add_argument(
        "--scale", type=float, default=1.0, help="fraction of the full workload; 0.05 is a smoke test"
    )
    args = parser.parse_args()
    if unknown := set(args.benchmarks) - BENCHMARKS.keys():
        parser.error(f"unknown benchmark {', '.join(sorted(unknown))}; choose from {', '.join(BENCHMARKS)}")
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # clean up as on Ctrl-C
    # Some benchmarks run a node in this process, so set it up as a node would.
    gc_tuning.freeze_and_enable_gc()
    log_forwarding.forward_temporal_core_logs()
    print(asyncio.run(run_benchmarks(args.benchmarks or DEFAULT_BENCHMARKS, Options(args.scale))))


async def run_benchmarks(names: list[str], options: Options) -> str:
    results: list[BenchmarkResult] = []
    with tempfile.TemporaryDirectory(prefix="iarnet-bench-") as directory:
        generator = await build_load_generator(Path(directory))
        for name in names:
            print(f"{name} …  (load average {os.getloadavg()[0]:.1f})", flush=True)
            work_dir = Path(directory) / name
            work_dir.mkdir()
            started_at = time.monotonic()
            new_results = await BENCHMARKS[name](generator, work_dir, options)
            # Print each table immediately, because a later benchmark may fail.
            print(f"{format_table(new_results)}\n  {time.monotonic() - started_at:.0f} s", flush=True)
            results += new_results
    machine = f"{os.cpu_count()} cores, {platform.system()} {platform.release()}, Python {platform.python_version()}"
    return f"\n{machine}, load average at the end {os.getloadavg()[0]:.1f}\n\n{format_table(results)}"


if __name__ == "__main__":
    main()
