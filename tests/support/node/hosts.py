"""Hosts in network namespaces (see `tools/cluster/hosts.py`), and nodes that run on them."""

import os
import shutil
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, field
from functools import partial
from typing import Any

import httpx

from tests.conftest import skip_missing
from tests.support.node import node_fork
from tests.support.node.command_line import CommandResult, run_cli, start_fork_server
from tests.support.node.harness import HTTP, NodeProcess, Process
from tests.support.tiers import require
from tools.cluster.hosts import Host, Internet, enter_namespace

__all__ = ["Host", "HostedNode", "Internet", "create_internet"]


@contextmanager
def create_internet() -> Iterator[Internet]:
    """Yield an empty network. Skips without root, iproute2 and iptables, except in CI."""
    require("root")
    if os.geteuid() != 0:
        skip_missing("permission to create network namespaces (root)")
    if not all(map(shutil.which, ("ip", "iptables", "sysctl"))):
        skip_missing("iproute2, iptables or procps")
    start_fork_server()  # if it were first needed on a host, it would end with that host
    with ExitStack() as stack:
        try:
            internet = Internet(stack)
        except PermissionError:
            skip_missing("permission to create network namespaces (root)")
        yield internet


@dataclass
class HostedNode(NodeProcess):
    """A node whose process, command line and API requests run on `host`."""

    host: Host = field(kw_only=True)

    def launch(self) -> Process:
        run = partial(_run_node, self.host.netns, self.command)
        return node_fork.fork(run, {"IARNET_RESPAWN": "false"} | self.environment, self.directory, self.log)

    @property
    def is_responding(self) -> bool:
        with self.host.enter():
            return super().is_responding

    def cli(self, *words: str, timeout_s: float = 300.0) -> CommandResult:
        return run_cli(words, self.environment, self.directory, timeout_s, self.host.netns)

    def api(self, method: str, path: str, body: Any = None, headers: dict[str, str] | None = None) -> httpx.Response:
        with self.host.enter():
            return super().api(method, path, body, headers)

    def wait_for_run(self, answer: httpx.Response, within_s: float = 300.0) -> Any:
        with self.host.enter():
            return super().wait_for_run(answer, within_s)

    def temporal(self, *words: str, timeout_s: float = 60.0) -> CommandResult:
        with self.host.enter():
            return super().temporal(*words, timeout_s=timeout_s)

    def get(self, url: str, timeout_s: float = 10.0) -> httpx.Response:
        """Request a URL from this node's host."""
        with self.host.enter():
            return HTTP.get(url, timeout=timeout_s)


def _run_node(netns: str, command: str) -> None:
    enter_namespace(netns)
    node_fork.run_command(command)
