"""The node's mode: standalone, or inside a Kubernetes cluster."""

import os
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Literal

from iarnet.config.kubernetes import KubernetesSettings
from iarnet.config.settings import Settings
from iarnet.errors import InvalidConfig, PrerequisiteMissing
from iarnet.providers.docker.factory import default_docker_sockets
from iarnet.providers.kubernetes.credentials import ServiceAccount, find_service_account

NodeMode = Literal["standalone", "k8s"]


@dataclass(frozen=True)
class NodeEnvironment:
    """Where a node runs.

    Attributes:
        service_account: That of the node's pod, if the node runs in a cluster.
        falls_back_to_docker: Neither the mode nor `docker.host` is configured, so a Docker engine may replace a
            cluster that cannot be used.
        config_files: The files from which its settings were read.
    """

    service_account: ServiceAccount | None = None
    falls_back_to_docker: bool = False
    config_files: tuple[Path, ...] = ()


def inspect_environment(settings: Settings, environ: Mapping[str, str]) -> NodeEnvironment:
    """Return where a node with these unresolved settings runs."""
    return NodeEnvironment(find_service_account(environ), not settings.mode and not settings.docker.host)


def resolve_node_mode(settings: Settings, environment: NodeEnvironment) -> Settings:
    """Return the settings with `mode` filled in: `k8s` if the node has a cluster of its own.

    That is the one in `kubernetes.kubeconfig`, or else the one that it runs in. `KUBECONFIG` and `~/.kube/config` are
    never read, because they often point to a production cluster (decision 0119).

    Raises:
        PrerequisiteMissing: The mode is `k8s`, but the node has no cluster.
        InvalidConfig: A Kubernetes setting, or the base domain, would have no effect.
    """
    cluster = settings.kubernetes
    has_cluster = bool(cluster.kubeconfig or environment.service_account)
    if settings.mode == "k8s" and not has_cluster:
        raise PrerequisiteMissing(
            "The mode is k8s, but this process does not run in a pod with a service account.",
            where="mode",
            hint="Set kubernetes.kubeconfig to use a cluster from outside, or leave `mode` empty to use Docker.",
        )
    mode: NodeMode = settings.mode or ("k8s" if has_cluster else "standalone")
    if mode == "standalone" and cluster != KubernetesSettings():
        raise InvalidConfig(
            "The `kubernetes` settings have no effect, because the mode is standalone.",
            where="kubernetes",
            hint="Set kubernetes.kubeconfig and the mode k8s, or pass options to `iarnet providers create` instead.",
        )
    if cluster.context and not cluster.kubeconfig:
        hint = "Set kubernetes.kubeconfig, or remove the context."
        raise InvalidConfig("A context requires a kubeconfig.", where="kubernetes.context", hint=hint)
    if settings.base_domain and mode == "k8s" and not (settings.docker.host_network or settings.docker.host):
        raise InvalidConfig(
            "`base_domain` requires a gateway on the node's own Docker engine, but this node uses only a cluster.",
            where="base_domain",
            hint="Remove the setting, and add each domain with `iarnet domains create`.",
        )
    return settings.model_copy(update={"mode": mode})


def list_docker_urls(settings: Settings) -> tuple[str, ...]:
    """Return the URLs at which to look for this process's Docker engine."""
    if not uses_local_docker(settings):
        return ()
    return (settings.docker.host,) if settings.docker.host else default_docker_sockets(Path.home(), os.getuid())


def uses_local_docker(settings: Settings) -> bool:
    """Return whether to use a local Docker engine. In a cluster, this requires `docker.host`.

    The mode must already be resolved.
    """
    if settings.docker.host:
        return settings.docker.host != "none"
    return settings.mode == "standalone"
