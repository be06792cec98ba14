"""The node's mode: standalone, or inside a Kubernetes cluster."""

from collections.abc import Mapping
from pathlib import Path
from typing import Literal

from iarnet.config.settings import Settings
from iarnet.errors import PrerequisiteMissing
from iarnet.providers.base import LOCAL_PROVIDER_ID

NodeMode = Literal["standalone", "k8s"]

SERVICE_ACCOUNT_TOKEN = Path("/var/run/secrets/kubernetes.io/serviceaccount/token")
"""Kubernetes mounts this file into every pod that may call its API."""


def detect_node_mode(
    mode: Literal["", "standalone", "k8s"], environ: Mapping[str, str], *, service_account: bool
) -> NodeMode:
    """Return the configured mode, or `k8s` if both the cluster's address and a service account are present."""
    if mode:
        return mode
    return "k8s" if environ.get("KUBERNETES_SERVICE_HOST") and service_account else "standalone"


def resolve_node_mode(settings: Settings, environ: Mapping[str, str]) -> Settings:
    """Return the settings with `mode` filled in.

    Raises:
        PrerequisiteMissing: The configured mode is not supported by this version.
    """
    if settings.mode == "k8s":
        raise PrerequisiteMissing(
            "The mode k8s is not supported: this version has no Kubernetes provider.",
            where="mode",
            hint="Leave `mode` empty or set it to standalone, even in a cluster. Add Docker engines with "
            "`iarnet providers add`.",
        )
    found = detect_node_mode(settings.mode, environ, service_account=SERVICE_ACCOUNT_TOKEN.exists())
    return settings.model_copy(update={"mode": found})


def get_local_provider_id(settings: Settings) -> str:
    """Return the provider ID of the local Docker engine. With a shared store, it includes the node name."""
    return f"docker-{settings.node_name}"[:63] if settings.shares_store else LOCAL_PROVIDER_ID


def can_own_providers(settings: Settings) -> bool:
    """Return whether this node may become the owner of registered providers.

    Ownership is permanent, so a node that shares a store and has no local engine needs an explicit `node_name`: a
    container's host name changes when it is re-created.
    """
    return not settings.shares_store or uses_local_docker(settings) or "node_name" in settings.model_fields_set


def uses_local_docker(settings: Settings) -> bool:
    """Return whether to use a local Docker engine. In a cluster, this requires `docker.host`.

    The mode must already be resolved.
    """
    if settings.docker.host:
        return settings.docker.host != "none"
    return settings.mode == "standalone"
