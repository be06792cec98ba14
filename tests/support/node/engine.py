"""Inspect the Docker engine directly, bypassing the node."""

from typing import Any

import docker


def find_container(engine: docker.APIClient, instance: str) -> str:
    """Return the ID of an instance's container, or "" if there is none."""
    found = engine.containers(all=True, filters={"label": f"iarnet.name={instance}"})
    return str(found[0]["Id"]) if found else ""


def list_engine_objects(docker_url: str, app: str) -> list[str]:
    """Return the containers, networks, volumes and images with the application's label, without the owner suffix."""
    client = docker.APIClient(base_url=docker_url, version="auto")
    try:
        label = {"label": f"iarnet.app={app}"}
        return [
            *(_strip_owner(c["Names"][0], c) for c in client.containers(all=True, filters=label)),
            *(_strip_owner(n["Name"], n) for n in client.networks(filters=label)),
            *(_strip_owner(v["Name"], v) for v in client.volumes(filters=label)["Volumes"] or ()),
            *(i["RepoTags"][0] for i in client.images(filters=label) if i["RepoTags"]),
        ]
    finally:
        client.close()


def _strip_owner(name: str, found: dict[str, Any]) -> str:
    return name.lstrip("/").replace(f".{found['Labels']['iarnet.owner']}", "")
