"""Twenty gossip engines over gRPC against twenty Serf agents: the time until all know of an update or a failure."""

import asyncio
import json
import re
import shutil
import signal
import socket
import statistics
import sys
import time
from abc import ABC, abstractmethod
from asyncio.subprocess import DEVNULL, PIPE, STDOUT, Process
from collections import defaultdict
from contextlib import AsyncExitStack, suppress
from datetime import UTC, datetime, timedelta
from pathlib import Path

from iarnet.network.membership.certificates import create_authority, encode_private_key, generate_key
from tools.bench.load_generator import LoadGenerator
from tools.bench.options import Options
from tools.bench.report import BenchmarkResult

MEMBERS = 20
_EVENT = re.compile(r"EventMember(Join|Update|Failed): (\S+)")
_DEADLINE_S = 120


class Cluster(ABC):
    """Members as processes on loopback. An event counts when its log line is read here, for both systems alike."""

    def __init__(self) -> None:
        self.running: dict[str, Process] = {}
        self.false_deaths = 0
        self._processes: list[Process] = []
        self._readers: list[asyncio.Task[None]] = []
        self._events: defaultdict[tuple[str, str], dict[str, float]] = defaultdict(dict)

    @abstractmethod
    async def spawn(self, name: str, address: str, seeds: list[str]) -> Process: ...

    @abstractmethod
    async def request_update(self, name: str, value: str) -> None: ...

    async def start(self, size: int) -> None:
        seeds: list[str] = []
        for name in (f"member-{number}" for number in range(size)):
            address = _find_free_address()
            process = self.running[name] = await self.spawn(name, address, seeds)
            self._processes.append(process)
            self._readers.append(asyncio.create_task(self._read_events(name, process)))
            await self._await_event("Join", name)
            seeds = seeds or [address]
        for name in self.running:
            await self._await_event("Join", name)

    async def measure_update(self, name: str) -> float:
        """Return the time from the origin's own log line, which leaves out the startup of Serf's command line."""
        self._events.pop(("Update", name), None)
        await self.request_update(name, str(time.monotonic_ns()))
        times = await self._await_event("Update", name)
        return max(times.values()) - min(times.values())

    async def measure_failure(self, signal_number: signal.Signals) -> float:
        name, process = self.running.popitem()
        self._events.pop(("Failed", name), None)
        started_at = time.monotonic()
        process.send_signal(signal_number)
        return max((await self._await_event("Failed", name)).values()) - started_at

    async def aclose(self) -> None:
        self.running.clear()
        for process in self._processes:
            with suppress(ProcessLookupError):
                process.kill()
        await asyncio.gather(*(process.wait() for process in self._processes), *self._readers)

    async def _read_events(self, observer: str, process: Process) -> None:
        assert process.stdout
        async for line in process.stdout:
            if match := _EVENT.search(line.decode()):
                self._events[match[1], match[2]].setdefault(observer, time.monotonic())
                self.false_deaths += match[1] == "Failed" and match[2] in self.running

    async def _await_event(self, kind: str, name: str) -> dict[str, float]:
        async with asyncio.timeout(_DEADLINE_S):
            while self.running.keys() - self._events[kind, name].keys():  # noqa: ASYNC110
                await asyncio.sleep(0.02)
        return self._events[kind, name]


class EngineCluster(Cluster):
    def __init__(self) -> None:
        super().__init__()
        self._authority = create_authority(datetime.now(UTC))

    async def spawn(self, name: str, address: str, seeds: list[str]) -> Process:
        key, authority = generate_key(), self._authority
        issued = authority.issue(
            key.public_key(), name, admin=False, now=datetime.now(UTC), lifetime=timedelta(days=1)
        )
        config = {
            "key": encode_private_key(key).decode(),
            "certificate": issued.hex(),
            "authority": authority.certificate.hex(),
            "address": address,
            "seeds": seeds,
        }
        process = await asyncio.create_subprocess_exec(
            sys.executable, "-m", "tools.bench.gossip_member", stdin=PIPE, stdout=PIPE, cwd=Path(__file__).parents[2]
        )
        _write_line(process, json.dumps(config))
        return process

    async def request_update(self, name: str, value: str) -> None:
        _write_line(self.running[name], value)


class SerfCluster(Cluster):
    def __init__(self) -> None:
        super().__init__()
        self._rpc_addresses: dict[str, str] = {}

    async def spawn(self, name: str, address: str, seeds: list[str]) -> Process:
        rpc_address = self._rpc_addresses[name] = _find_free_address()
        arguments = [f"-node={name}", f"-bind={address}", f"-rpc-addr={rpc_address}", *(f"-join={s}" for s in seeds)]
        return await asyncio.create_subprocess_exec(
            "serf", "agent", "-profile=lan", *arguments, stdin=DEVNULL, stdout=PIPE, stderr=STDOUT
        )

    async def request_update(self, name: str, value: str) -> None:
        process = await asyncio.create_subprocess_exec(
            "serf", "tags", f"-rpc-addr={self._rpc_addresses[name]}", "-set", f"region={value}", stdout=DEVNULL
        )
        await process.wait()


async def run(_: LoadGenerator, __: Path, options: Options) -> list[BenchmarkResult]:
    if not shutil.which("serf"):
        return [BenchmarkResult("gossip against Serf", "skipped: run `apt-get install serf`")]
    size = max(5, options.scaled(MEMBERS))
    ours, serf = clusters = EngineCluster(), SerfCluster()
    times_s: defaultdict[tuple[str, Cluster], list[float]] = defaultdict(list)
    async with AsyncExitStack() as stack:
        for cluster in clusters:
            stack.push_async_callback(cluster.aclose)
            await cluster.start(size)
        # Serf retransmits the joins for a few seconds, and the engines close their surplus links.
        await asyncio.sleep(2 * options.round_s)
        for name in list(ours.running)[: 2 * options.rounds]:
            for cluster in clusters:
                times_s["update", cluster].append(await cluster.measure_update(name))
            await asyncio.sleep(1)
        for _round in range(min(3, options.rounds)):
            for event, signal_number in (("crash", signal.SIGKILL), ("hang", signal.SIGSTOP)):
                for cluster in clusters:
                    times_s[event, cluster].append(await cluster.measure_failure(signal_number))
    results = []
    for event in ("update", "crash", "hang"):
        own, baseline = times_s[event, ours], times_s[event, serf]
        ratio = statistics.median(own) / statistics.median(baseline)
        results.append(
            BenchmarkResult(
                f"{event} known to all of {size} members",
                f"{_format_times(own)} ({ratio:.2f}×)",
                "" if event == "hang" else "≤ 0.5× of Serf",
                _format_times(baseline),
                None if event == "hang" else ratio <= 0.5,
            )
        )
    deaths = BenchmarkResult(
        "false deaths", str(ours.false_deaths), "0", str(serf.false_deaths), not ours.false_deaths
    )
    return [*results, deaths]


def _format_times(times_s: list[float]) -> str:
    return f"median {statistics.median(times_s):.3f} s, max {max(times_s):.3f} s"


def _write_line(process: Process, line: str) -> None:
    assert process.stdin
    process.stdin.write(f"{line}\n".encode())


def _find_free_address() -> str:
    with socket.socket() as probe:
        probe.bind(("127.0.0.1", 0))
        return f"127.0.0.1:{probe.getsockname()[1]}"
