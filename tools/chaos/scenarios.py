"""The chaos scenarios and the environments that they run in."""

from collections.abc import Callable, Mapping
from contextlib import AbstractContextManager
from dataclasses import dataclass
from pathlib import Path

from tools.chaos.clock_faults import clock_jump_environment
from tools.chaos.disk_faults import full_disk_environment, slow_disk_environment
from tools.chaos.engine_faults import private_engine_environment
from tools.chaos.environments import ChaosEnvironment, docker_environment, memory_environment
from tools.chaos.network_faults import remote_engine_environment
from tools.chaos.provider_faults import mixed_providers_environment
from tools.chaos.server_faults import servers_environment

ENVIRONMENTS: dict[str, Callable[[Path], AbstractContextManager[ChaosEnvironment]]] = {
    "memory": memory_environment,
    "Docker": docker_environment,
    "servers": servers_environment,
    "dockerd": private_engine_environment,
    "full disk": full_disk_environment,
    "slow disk": slow_disk_environment,
    "clock": clock_jump_environment,
    "network": remote_engine_environment,
    "providers": mixed_providers_environment,
}


@dataclass(frozen=True)
class Scenario:
    """A chaos scenario.

    Attributes:
        description: The faults, as a clause for the report.
        shares: The fraction of the faults for each environment.
        report: File name of the report.
        min_faults: Number of faults that a run needs for its report to be saved.
        apps: Number of simulated users, each with one application, per environment.
    """

    description: str
    shares: Mapping[str, float]
    report: str
    min_faults: int = 50
    apps: int = 3


SCENARIOS = {
    "kills": Scenario(
        "the node (worker and API), its Temporal server, or both are killed with SIGKILL",
        {"memory": 0.6, "Docker": 0.4},
        "chaos.md",
        min_faults=1000,
    ),
    "servers": Scenario(
        "the worker, the API, Temporal, PostgreSQL, or all four are killed with SIGKILL",
        {"servers": 1},
        "chaos-servers.md",
    ),
    "dockerd": Scenario(
        "the Docker engine, the node, or both are killed with SIGKILL (a restarted engine stops all containers)",
        {"dockerd": 1},
        "chaos-dockerd.md",
    ),
    "disk": Scenario(
        "the data directory's disk is full or slow (up to 0.5 s per write) for up to 15 s, and "
        "sometimes the node is then killed",
        {"full disk": 0.5, "slow disk": 0.5},
        "chaos-disk.md",
    ),
    "clock": Scenario(
        "the node's clock, but not Temporal's, jumps to an offset of up to 36 hours, or the node is killed",
        {"clock": 1},
        "chaos-clock.md",
    ),
    "network": Scenario(
        "the connection to a remote engine is cut for up to 8 s or stalls for up to 12 s, or the node is killed",
        {"network": 1},
        "chaos-network.md",
    ),
    "providers": Scenario(
        "the controller, a peer, their Temporal servers or gateways, the Kubernetes API server or a pod is killed "
        "with SIGKILL, while each application has components on Docker, on Kubernetes and on the peer",
        {"providers": 1},
        "chaos-providers.md",
        min_faults=200,
        apps=2,
    ),
}
