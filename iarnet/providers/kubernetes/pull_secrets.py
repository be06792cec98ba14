"""Keeps the pull secrets of existing pods up to date, because Kubernetes pulls again when it replaces a pod."""

import json
from base64 import b64encode
from contextlib import suppress
from functools import partial

from iarnet.errors import NotFound
from iarnet.models.project import DEFAULT_PROJECT
from iarnet.models.registry import get_server_address
from iarnet.providers.kubernetes import kinds
from iarnet.providers.kubernetes.cluster import Cluster
from iarnet.providers.kubernetes.names import CREDENTIAL_ANNOTATION
from iarnet.providers.kubernetes.pod_data import PULL_SECRET_KEY
from iarnet.providers.kubernetes.pull_credentials import list_secret_registries
from iarnet.providers.registries.credentials import RegistryCredentials, format_docker_config
from iarnet.runtime.controllers import Controller, run_controllers

_INTERVAL_S = 10.0


async def maintain_pull_secrets(cluster: Cluster, credentials: RegistryCredentials) -> None:
    """Refresh the pull secrets until canceled. The store is polled, because another process may handle a login."""
    name, refresh = f"pull-secrets/{cluster.provider_id}", partial(refresh_pull_secrets, cluster, credentials)
    await run_controllers(Controller(name, refresh, interval_s=_INTERVAL_S))


async def refresh_pull_secrets(cluster: Cluster, credentials: RegistryCredentials) -> None:
    """Write each pull-only credential to its project's pull secrets for its registry. Current ones cost no request.

    If the project has only a credential that may push, its pull secrets for that registry are emptied.
    """
    for project, registry in await credentials.list_registries():
        credential, address = await credentials.find_pull_only(registry, project), get_server_address(registry)
        config = format_docker_config(credential) if credential else json.dumps({"auths": {address: {}}})
        wanted = b64encode(config.encode()).decode()
        for secret in (await cluster.watch(kinds.SECRET)).list():
            holder = (secret["metadata"].get("annotations") or {}).get(CREDENTIAL_ANNOTATION, DEFAULT_PROJECT)
            is_holder = holder == project and address in list_secret_registries(secret)
            if is_holder and secret["data"][PULL_SECRET_KEY] != wanted:
                metadata = secret["metadata"]
                changes = {"metadata": {"uid": metadata["uid"]}, "data": {PULL_SECRET_KEY: wanted}}
                with suppress(NotFound):
                    await cluster.client.patch(kinds.SECRET, metadata["namespace"], metadata["name"], changes)
