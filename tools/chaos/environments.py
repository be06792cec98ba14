"""Chaos environments: a node with a provider, the faults to inject, and ways to observe the state from outside."""

import sqlite3
from collections.abc import Iterator, Sequence
from contextlib import closing, contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Protocol

import docker
import docker.errors

from iarnet.providers.docker.container_spec import APP_LABEL, COMPONENT_LABEL, NAME_LABEL, OWNER_LABEL
from iarnet.providers.memory.provider import MemoryProvider
from tests.support.node.harness import NodeProcess
from tests.support.providers.docker_engine import engine_url, sweeping_client
from tools.chaos import memory_provider, process_faults
from tools.chaos.application import DEFAULT_APPLICATION, Application
from tools.chaos.node import PROVIDER_SOCKET_VARIABLE, run_node
from tools.chaos.process_faults import Fault

RECOVERY_TIMEOUT_S = 120.0
"""Time limit for the node to use a dependency again after an outage."""


@dataclass(frozen=True)
class ObservedInstance:
    """An instance as the provider reports it. `marker` is the value of its `WORD` environment variable."""

    name: str
    app: str
    component: str
    replica: int
    marker: str
    running: bool


class ChaosEnvironment(Protocol):
    """An environment to inject faults into.

    `pause_s` is the range of the pause between recovery and the next fault.
    """

    name: str
    node: NodeProcess
    faults: Sequence[Fault]
    pause_s: tuple[float, float]
    application: Application

    def list_instances(self) -> list[ObservedInstance]:
        """Return the instances that exist on the provider."""

    def list_other_resources(self) -> list[tuple[str, str]]:
        """Return `(app, name)` for every other resource of an application, such as networks and volumes."""
        ...

    def query_store(self, query: str) -> list[tuple[Any, ...]]:
        """Run a query against the node's store."""
        ...


class SqliteStoreMixin:
    node: NodeProcess

    def query_store(self, query: str) -> list[tuple[Any, ...]]:
        return query_sqlite_store(self.node, query)


def query_sqlite_store(node: NodeProcess, query: str) -> list[tuple[Any, ...]]:
    """Run a query against a node's store, without write access."""
    with closing(sqlite3.connect(f"file:{node.data / 'iarnet.db'}?mode=ro", uri=True)) as store:
        return store.execute(query).fetchall()


@dataclass
class MemoryEnvironment(SqliteStoreMixin):
    node: NodeProcess
    provider: MemoryProvider
    faults: Sequence[Fault]
    name: str = "memory"
    pause_s: tuple[float, float] = (0.1, 0.8)
    application: Application = DEFAULT_APPLICATION

    def list_instances(self) -> list[ObservedInstance]:
        return [
            ObservedInstance(
                spec.name,
                spec.app,
                spec.component,
                spec.replica,
                next((env.value or "" for env in spec.env if env.name == "WORD"), ""),
                instance.state == "running",
            )
            for spec, instance in self.provider.snapshot()
        ]

    def list_other_resources(self) -> list[tuple[str, str]]:
        networks = [(app, f"network of {app}") for app in set(self.provider.networks)]
        return [*networks, *((volume.partition("/")[0], volume) for volume in set(self.provider.volumes))]


@dataclass
class DockerEnvironment(SqliteStoreMixin):
    node: NodeProcess
    engine: docker.APIClient
    faults: Sequence[Fault]
    name: str = "Docker"
    pause_s: tuple[float, float] = (0.2, 2.0)
    application: Application = DEFAULT_APPLICATION

    def list_instances(self) -> list[ObservedInstance]:
        return list_engine_instances(self.engine, f"{OWNER_LABEL}={self.node.owner}")

    def list_other_resources(self) -> list[tuple[str, str]]:
        return list_engine_resources(self.engine, f"{OWNER_LABEL}={self.node.owner}")


def list_engine_instances(engine: docker.APIClient, label: str) -> list[ObservedInstance]:
    """Return the instances on an engine that have a label, given as `KEY` or `KEY=VALUE`."""
    instances = []
    for container in engine.containers(all=True, filters={"label": [label, NAME_LABEL]}):
        try:
            environment = engine.inspect_container(container["Id"])["Config"]["Env"]
        except docker.errors.NotFound:
            continue
        labels, running = container["Labels"], container["State"] == "running"
        marker = next((entry.removeprefix("WORD=") for entry in environment if entry.startswith("WORD=")), "")
        name = labels[NAME_LABEL]
        replica = int(name.rpartition("-")[2])
        instances.append(ObservedInstance(name, labels[APP_LABEL], labels[COMPONENT_LABEL], replica, marker, running))
    return instances


def list_engine_resources(engine: docker.APIClient, label: str) -> list[tuple[str, str]]:
    """Return `(app, name)` for the applications' networks and volumes on an engine that have a label."""
    filters = {"label": [label, APP_LABEL]}
    networks = engine.networks(filters=filters)
    volumes = engine.volumes(filters=filters)["Volumes"] or ()
    return [(each["Labels"][APP_LABEL], each["Name"]) for each in (*networks, *volumes)]


def create_memory_node(directory: Path, **extra: str) -> NodeProcess:
    """Return a node process, not yet started, that uses the `memory` provider instead of an engine."""
    variables = {"IARNET_GATEWAY__ENABLED": "false", PROVIDER_SOCKET_VARIABLE: str(directory / "provider.sock")}
    return NodeProcess(directory / "node", "none", extra=variables | extra, run=run_node)


@contextmanager
def run_memory_node(process: NodeProcess) -> Iterator[MemoryProvider]:
    """Start the node and its out-of-process provider, whose instances survive kills of the node."""
    with memory_provider.serve_memory_provider(Path(process.extra[PROVIDER_SOCKET_VARIABLE])) as provider:
        try:
            process.up()
            yield provider
        finally:
            process.cleanup()


@contextmanager
def memory_environment(directory: Path) -> Iterator[MemoryEnvironment]:
    process = create_memory_node(directory)
    with run_memory_node(process) as provider:
        yield MemoryEnvironment(process, provider, process_faults.node_faults(process))


@contextmanager
def docker_environment(directory: Path) -> Iterator[DockerEnvironment]:
    url = engine_url()
    process = NodeProcess(directory / "node", url)
    with sweeping_client(url, process.name) as engine:
        try:
            process.up()
            yield DockerEnvironment(process, engine, process_faults.node_faults(process))
        finally:
            process.cleanup()


def is_provider_reachable(process: NodeProcess, provider: str) -> bool:
    """Return whether the node can reach the provider now."""
    response = process.api("POST", f"/api/v1/providers/{provider}/test")
    return bool(response.is_success and response.json()["reachable"])
