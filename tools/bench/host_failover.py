"""Benchmark: time until an application answers again after its host is killed, with IARNet and with Nomad."""

import asyncio
import random
import shlex
import statistics
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, suppress
from functools import partial
from pathlib import Path
from typing import NamedTuple, Protocol

import httpx

from tests.support.node.busybox import SERVE, application, server
from tests.support.node.cluster import ClusterNode, wait_for_convergence
from tests.support.node.harness import HTTP, until
from tests.support.providers.docker_engine import IMAGE
from tools.bench.docker_engine import engine_url
from tools.bench.load_generator import LoadGenerator
from tools.bench.nomad import NomadCluster
from tools.bench.options import Options
from tools.bench.peer_network import has_active_providers, run_network
from tools.bench.report import BenchmarkResult
from tools.cluster.engines import Engine, ensure_template
from tools.cluster.hosts import Host

APP = "failover"
REPETITIONS = 4
_GOAL_S = 10.0
_PORT = 20080
_POLL_INTERVAL_S = 0.1
_TIMEOUT_S = 120.0


class Orchestrator(Protocol):
    """A controller host that keeps one instance running on either of two other hosts."""

    controller: Host
    engines: list[Engine]

    def is_declared_dead(self, engine: Engine) -> bool: ...

    def restart_host(self, engine: Engine) -> None: ...

    def is_settled(self) -> bool: ...


class Failover(NamedTuple):
    """The seconds from the kill until the host is declared dead, and until the application answers."""

    detected_s: float
    answered_s: float


async def run(generator: LoadGenerator, directory: Path, options: Options) -> list[BenchmarkResult]:
    return await asyncio.to_thread(_measure, directory, options)


def _measure(directory: Path, options: Options) -> list[BenchmarkResult]:
    """Kill a host of each cluster at the same time, so that background load affects both."""
    rounds = []
    with run_network(directory, 3) as (cluster, nodes), ExitStack() as stack, ThreadPoolExecutor() as pool:
        nomad = NomadCluster(stack, cluster.internet, directory / "nomad", ensure_template(engine_url(), [IMAGE]))
        systems: list[Orchestrator] = [_Iarnet(nodes, directory / "repository"), _Nomad(nomad)]
        victims: list[Engine] = []
        for _ in range(options.scaled(REPETITIONS)):
            for system, victim in zip(systems, victims, strict=False):
                system.restart_host(victim)
            victims = [_wait_until_settled(system) for system in systems]
            time.sleep(random.uniform(2, 7))  # a kill must not depend on the phase of probes and heartbeats
            rounds.append(list(pool.map(_time_failover, systems, victims)))
            options.log("; ".join(map(_format_round, ("IARNet", "Nomad"), rounds[-1])))
    ours, theirs = zip(*rounds, strict=True)
    ours_s, theirs_s = (statistics.median(each.answered_s for each in side) for side in (ours, theirs))
    return [
        BenchmarkResult(
            f"host killed → application answers again, median of {len(rounds)}",
            f"{_summarize(ours)}; {ours_s / theirs_s:.2f}×",
            f"≤ {_GOAL_S:g} s, and faster than Nomad",
            f"Nomad: {_summarize(theirs)}",
            met=ours_s <= _GOAL_S and ours_s < theirs_s,
        )
    ]


class _Iarnet:
    def __init__(self, nodes: list[ClusterNode], repository: Path) -> None:
        self._node, self._peers = nodes[0], {node.engine: node for node in nodes[1:]}
        self.controller, self.engines = self._node.host, list(self._peers)
        web = server(publish=str(_PORT), placement="{provider: [node2, node3]}")
        self._node.ok("deploy", application(repository, web).url, "--name", APP)

    def is_declared_dead(self, engine: Engine) -> bool:
        return self._node.list_statuses()[self._peers[engine].name] == "dead"

    def restart_host(self, engine: Engine) -> None:
        self._peers[engine].restart_host()
        wait_for_convergence(self._node, *self._peers.values())

    def is_settled(self) -> bool:
        return (
            has_active_providers(self._node, len(self._peers))
            and self._node.api("GET", f"/api/v1/apps/{APP}").json()["status"] == "running"
            and sum(len(peer.list_containers(APP, stopped=True)) for peer in self._peers.values()) == 1
        )


class _Nomad:
    def __init__(self, cluster: NomadCluster) -> None:
        self._cluster = cluster
        self.controller, self.engines = cluster.server, cluster.engines
        cluster.run_job(APP, IMAGE, shlex.split(SERVE), port=8080, host_port=_PORT)

    def is_declared_dead(self, engine: Engine) -> bool:
        return self._cluster.list_statuses().get(engine.host.ip) == "down"

    def restart_host(self, engine: Engine) -> None:
        self._cluster.start_client(engine)

    def is_settled(self) -> bool:
        return set(self._cluster.list_statuses().values()) == {"ready"}


def _wait_until_settled(system: Orchestrator) -> Engine:
    """Wait until both hosts are available and exactly one answers, and return its engine."""

    def find_serving() -> list[Engine]:
        serving = [engine for engine in system.engines if _answers(system.controller, engine.host)]
        return serving if len(serving) == 1 and system.is_settled() else []

    return until(find_serving, f"{type(system).__name__} runs one instance", _TIMEOUT_S)[0]


def _time_failover(system: Orchestrator, victim: Engine) -> Failover:
    (survivor,) = (engine.host for engine in system.engines if engine is not victim)
    killed_at = time.monotonic()
    victim.host.power_off()
    victim.kill()
    times = []
    for condition in (partial(system.is_declared_dead, victim), partial(_answers, system.controller, survivor)):
        while not condition():
            if time.monotonic() > killed_at + _TIMEOUT_S:
                raise TimeoutError(f"{type(system).__name__} did not fail over within {_TIMEOUT_S:g} s")
            time.sleep(_POLL_INTERVAL_S)
        times.append(time.monotonic() - killed_at)
    return Failover(*times)


def _answers(client: Host, host: Host) -> bool:
    with client.enter(), suppress(httpx.TransportError):
        return HTTP.get(f"http://{host.ip}:{_PORT}/", timeout=1).text == "ok\n"
    return False


def _format_round(name: str, failover: Failover) -> str:
    return f"{name} {failover.answered_s:.1f} s, detected after {failover.detected_s:.1f} s"


def _summarize(failovers: tuple[Failover, ...]) -> str:
    detected, answered = zip(*failovers, strict=True)
    spread = f"{min(answered):.1f}–{max(answered):.1f} s"
    return f"{statistics.median(answered):.1f} s ({spread}), detected after {statistics.median(detected):.1f} s"
