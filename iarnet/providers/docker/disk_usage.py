"""Measurement of what a container has written. Blocking."""

from typing import Any

import docker

from iarnet.errors import ProviderError
from iarnet.providers.docker_engine.raw_requests import send_engine_request


def measure_container(client: docker.APIClient, container: dict[str, Any]) -> int:
    """Return the bytes in the writable layer and the own volumes of a container, given its `docker inspect` data.

    The engine can only measure all of its volumes at once, so that is requested only if the container has one.

    Raises:
        ProviderError: The engine could not determine a size.
    """
    sizes = [measure_layer(client, container["Id"])]
    # Only the mounts of `InstanceSpec.mounts` have this option.
    requested = container["HostConfig"].get("Mounts") or ()
    shared = {mount["Source"] for mount in requested if (mount.get("VolumeOptions") or {}).get("NoCopy")}
    if names := {mount["Name"] for mount in container["Mounts"] or () if mount["Type"] == "volume"} - shared:
        volumes = send_engine_request(client, "GET", "/system/df", params={"type": "volume"}).json()["Volumes"]
        sizes += [volume["UsageData"]["Size"] for volume in volumes or () if volume["Name"] in names]
    if min(sizes) < 0:
        message, where = "The engine could not measure the container's files.", container["Name"].lstrip("/")
        raise ProviderError(message, where=where, hint="See the log of the Docker engine.")
    return int(sum(sizes))


def measure_layer(client: docker.APIClient, id: str) -> int:
    """Return the bytes in a container's writable layer, or a negative number if the engine cannot tell."""
    found = send_engine_request(client, "GET", f"/containers/{id}/json", params={"size": "true"}).json()
    return int(found.get("SizeRw") or 0)
