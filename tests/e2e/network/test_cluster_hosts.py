"""Hosts with their own Docker engines: a power loss, and cleanup after a killed run."""

import asyncio
import os
import subprocess
import sys
from pathlib import Path

import httpx
import psutil
import pytest

from tests.support.node.busybox import application, server
from tests.support.node.cluster import create_cluster, start_nodes
from tests.support.node.harness import until
from tests.support.node.hosts import create_internet
from tests.support.providers.docker_engine import IMAGE
from tools.cluster.engines import ensure_template

RUN_CONTAINER = """
import contextlib, pathlib, subprocess, sys
from tools.cluster.engines import create_engine
from tools.cluster.hosts import Internet

with contextlib.ExitStack() as stack:
    host = Internet(stack).add_host()
    engine = stack.enter_context(create_engine(host, pathlib.Path(sys.argv[1])))
    engine.start()
    engine.wait_until_up()
    engine.docker("run", "--detach", sys.argv[2], "sleep", "300")
    with host.enter():
        subprocess.Popen(["sleep", "300"], start_new_session=True)
    print(engine.directory, flush=True)
    sys.stdin.read()
"""


def test_no_thread_of_the_event_loop_stays_on_a_host() -> None:
    async def visit_host() -> tuple[str, str]:
        with internet.add_host().enter():
            during = await asyncio.to_thread(os.readlink, "/proc/thread-self/ns/net")
        return during, await asyncio.to_thread(os.readlink, "/proc/thread-self/ns/net")

    with create_internet() as internet, asyncio.Runner(loop_factory=asyncio.new_event_loop) as runner:
        during, after = runner.run(visit_host())

    assert during != after == os.readlink("/proc/thread-self/ns/net")


def test_application_returns_after_a_power_loss(tmp_path: Path) -> None:
    with create_cluster(tmp_path) as cluster:
        node, observer = cluster.add_node_with_engine(), cluster.add_node()
        start_nodes(node)
        node.ok("deploy", application(tmp_path / "outage", server()).url, "--name", "outage")
        url = f"http://{node.host.ip}:{httpx.URL(node.address('outage')).port}"
        assert observer.get(url).text == "ok\n"
        processes = [psutil.Process(pid) for pid in node.host.list_processes()]
        processes += [child for process in processes for child in process.children(recursive=True)]
        assert {"dockerd", "httpd", "envoy", "temporal"} <= {process.name() for process in processes}

        node.kill_host()

        until(lambda: not any(map(_is_alive, processes)), "all processes have ended")
        with pytest.raises(httpx.TransportError) as failure:
            observer.get(url, timeout_s=1)
        assert "refused" not in str(failure.value)

        node.restart_host()

        def is_serving() -> bool:
            try:
                return observer.get(url).text == "ok\n"
            except httpx.TransportError:
                return False

        until(is_serving, "the application serves again")
        assert node.list_containers("outage", stopped=True) == ["iarnet-outage-web-r1-0"]


def test_killed_run_leaves_nothing(docker_url: str) -> None:
    with create_internet():
        argv = [sys.executable, "-c", RUN_CONTAINER, str(ensure_template(docker_url, [IMAGE])), IMAGE]
    with subprocess.Popen(argv, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as run:
        assert run.stdout
        directory = Path(run.stdout.readline().strip())
        processes = psutil.Process(run.pid).children(recursive=True)
        assert [process.name() for process in processes].count("sleep") == 2
        run.kill()

    until(lambda: not any(map(_is_alive, processes)), "all processes have ended")
    assert not directory.exists()
    assert not list(Path("/sys/fs/cgroup").glob(f"*/{directory.name}"))


def _is_alive(process: psutil.Process) -> bool:
    try:
        return process.is_running() and process.status() != psutil.STATUS_ZOMBIE
    except psutil.NoSuchProcess:
        return False
