"""Kills of a controller, a peer and parts of Kubernetes, under applications that span all three providers."""

import json
import time
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, closing, contextmanager, suppress
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path
from random import Random
from typing import Any

import docker
import psutil

from iarnet.providers.kubernetes.names import (
    APP_LABEL,
    COMPONENT_LABEL,
    NAME_ANNOTATION,
    NAME_LABEL,
    OWNER_LABEL,
    REPLICA_LABEL,
)
from tests.e2e.traffic.test_traffic_across_nodes import API
from tests.support.node.busybox import server
from tests.support.node.harness import NodeProcess, until
from tests.support.node.mixed_network import Network, create_mixed_network, proxy_to
from tests.support.providers.kubernetes_cluster import run_private_cluster
from tools.chaos import process_faults
from tools.chaos.application import Application
from tools.chaos.environments import (
    RECOVERY_TIMEOUT_S,
    ObservedInstance,
    SqliteStoreMixin,
    is_provider_reachable,
    list_engine_instances,
    list_engine_resources,
    query_sqlite_store,
)
from tools.chaos.process_faults import Fault

_PEER_LEASES = """
    SELECT json_extract(lease, '$.app'), 'lease ' || id || ' on the peer' FROM peer_leases
    WHERE NOT json_extract(lease, '$.is_cleaned_up')
"""
# The default of 32 refuses an update of the largest component, whose old and new replicas run side by side.
_PEER_INSTANCES = 100
_KINDS = "deployments,replicasets,pods,services,secrets,configmaps,poddisruptionbudgets,networkpolicies"


@dataclass
class MixedProvidersEnvironment(SqliteStoreMixin):
    """A controller's engine, a Kubernetes namespace and a peer's engine, none of which holds anything else."""

    node: NodeProcess
    network: Network
    engines: Sequence[docker.APIClient]
    faults: Sequence[Fault]
    application: Application
    name: str = "providers"
    pause_s: tuple[float, float] = (0.5, 6.0)

    def list_instances(self) -> list[ObservedInstance]:
        containers = [each for engine in self.engines for each in list_engine_instances(engine, OWNER_LABEL)]
        return [*containers, *map(_observe_pod, _list_objects(self.network, "pods", NAME_LABEL))]

    def list_other_resources(self) -> list[tuple[str, str]]:
        objects = [(each["kind"], each["metadata"]) for each in _list_objects(self.network, _KINDS, APP_LABEL)]
        return [
            *(each for engine in self.engines for each in list_engine_resources(engine, OWNER_LABEL)),
            *((metadata["labels"][APP_LABEL], f"{kind} {metadata['name']}") for kind, metadata in objects),
            *query_sqlite_store(self.network.peer, _PEER_LEASES),
        ]


@contextmanager
def mixed_providers_environment(directory: Path) -> Iterator[MixedProvidersEnvironment]:
    """Yield a controller with a private Kubernetes cluster and a peer. Needs root."""
    with ExitStack() as stack:
        cluster = stack.enter_context(run_private_cluster(directory / "kubernetes"))
        network = stack.enter_context(create_mixed_network(cluster, directory))
        network.peer.extra["IARNET_SHARING__INSTANCES"] = str(_PEER_INSTANCES)
        network.join_peer()
        nodes = {"controller": network.controller, "peer": network.peer}
        engines = [stack.enter_context(closing(docker.APIClient(node.engine.url))) for node in nodes.values()]
        faults = [
            *(
                replace(fault, name=f"{role}'s {fault.name}")
                for role, node in nodes.items()
                for fault in (*process_faults.node_faults(node), Fault("gateway", 1, partial(_kill_gateway, node)))
            ),
            Fault("Kubernetes API server", 2, partial(_kill_api_server, network)),
            Fault("pod", 5, partial(_kill_pod, network)),
        ]
        faults = [replace(fault, inject=partial(_inject_and_reconnect, network, fault)) for fault in faults]
        yield MixedProvidersEnvironment(network.controller, network, engines, faults, _create_application(network))


def _create_application(network: Network) -> Application:
    """Return an application in which a request passes from Docker through Kubernetes to the peer."""

    def place(name: str, command: str, provider: str, **more: str) -> tuple[str, str]:
        keys = {"env": f"{{VERSION: {name}}}", "resources": "{cpu: 0.01, memory: 32Mi}", "publish": "false"} | more
        return server(name, command, placement=f"{{provider: {provider}}}", **keys)

    components = [
        place("front", proxy_to("middle"), "local-docker", needs="[middle]", publish="true"),
        place("middle", proxy_to("back"), "k8s", needs="[back]"),
        place("back", API, network.peer.name),
    ]
    return Application(
        dict(components),
        is_serving=lambda app: network.get(network.controller.address(app, "front")) == "frontmiddleback",
        # It keeps the peer's provider in use. An unused one is not listed while its node is dead.
        has_idle_copy=True,
    )


def _list_objects(network: Network, kinds: str, label: str) -> list[Any]:
    return list(network.kube.get(kinds, f"--namespace={network.namespace}", f"--selector={label}")["items"])


def _observe_pod(pod: dict[str, Any]) -> ObservedInstance:
    metadata, labels = pod["metadata"], pod["metadata"]["labels"]
    variables = pod["spec"]["containers"][0].get("env", ())
    return ObservedInstance(
        metadata["annotations"][NAME_ANNOTATION],
        labels[APP_LABEL],
        labels[COMPONENT_LABEL],
        int(labels[REPLICA_LABEL]),
        next((variable["value"] for variable in variables if variable["name"] == "WORD"), ""),
        pod["status"]["phase"] == "Running" and "deletionTimestamp" not in metadata,
    )


def _inject_and_reconnect(network: Network, fault: Fault, random: Random) -> float:
    """Inject a fault. Return the seconds until the controller reaches all providers again.

    Otherwise consecutive faults would add up to an outage that is longer than a change waits for.
    """
    duration_s, started = fault.inject(random), time.monotonic()
    for provider in ("k8s", network.peer.name):
        is_reachable = partial(is_provider_reachable, network.controller, provider)
        until(is_reachable, f"{provider} is reachable after the fault {fault.name!r}", RECOVERY_TIMEOUT_S)
    return duration_s + time.monotonic() - started


def _kill_gateway(node: NodeProcess, random: Random) -> float:
    """Kill a node's Envoy. Return the seconds until the node has started a replacement."""

    def find_gateway() -> psutil.Process | None:
        with suppress(FileNotFoundError, psutil.NoSuchProcess):
            process = psutil.Process(json.loads((node.data / "gateway" / "process.json").read_text())["pid"])
            return process if process.status() != psutil.STATUS_ZOMBIE else None
        return None

    gateway = until(find_gateway, "the gateway runs", RECOVERY_TIMEOUT_S)
    assert gateway
    started = time.monotonic()
    gateway.kill()
    until(lambda: find_gateway() not in (None, gateway), "the gateway has restarted", RECOVERY_TIMEOUT_S)
    return time.monotonic() - started


def _kill_pod(network: Network, random: Random) -> float:
    """Delete an instance's or a gateway's pod without a grace period. Return the seconds until it is gone."""
    pods = until(lambda: network.kubectl("get", "pods", "-o=name"), "there is a pod", RECOVERY_TIMEOUT_S)
    started = time.monotonic()
    network.kubectl("delete", random.choice(pods), "--grace-period=0", "--force", "--ignore-not-found")
    return time.monotonic() - started


def _kill_api_server(network: Network, random: Random) -> float:
    """Kill the API server, which the cluster restarts. Return the seconds until it has ended."""
    option = f"--advertise-address={network.kube.node_address}"
    [killed] = (
        process
        for process in psutil.process_iter(["name", "cmdline"])
        if process.info["name"] == "kube-apiserver" and option in (process.info["cmdline"] or ())
    )
    started = time.monotonic()
    killed.kill()
    until(lambda: not killed.is_running(), "the API server has ended")
    return time.monotonic() - started
