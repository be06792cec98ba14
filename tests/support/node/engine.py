"""Inspect the Docker engine directly, bypassing the node. The objects of other tests are left out."""

from contextlib import closing
from typing import Any

import docker

from iarnet.providers.docker_engine.image_ownership import BUILDER_LABEL
from tests.support.providers.docker_engine import ScopedClient, belongs_to_other_test


def find_container(engine: docker.APIClient, instance: str) -> str:
    """Return the ID of an instance's container, or "" if there is none."""
    for container in engine.containers(all=True, filters={"label": f"iarnet.name={instance}"}):
        if not belongs_to_other_test(container):
            return str(container["Id"])
    return ""


def list_engine_objects(docker_url: str, app: str) -> list[str]:
    """Return the containers, networks, volumes and images with the application's label, without the owner suffix."""
    label = {"label": f"iarnet.app={app}"}
    with closing(ScopedClient(base_url=docker_url, version="auto")) as client:
        images = [each for each in client.images(filters=label) if not belongs_to_other_test(each, BUILDER_LABEL)]
        return [
            *(_strip_owner(c["Names"][0], c) for c in client.containers(all=True, filters=label)),
            *(_strip_owner(n["Name"], n) for n in client.networks(filters=label)),
            *(_strip_owner(v["Name"], v) for v in client.volumes(filters=label)["Volumes"]),
            *(i["RepoTags"][0] for i in images if i["RepoTags"]),
        ]


def _strip_owner(name: str, found: dict[str, Any]) -> str:
    return name.lstrip("/").replace(f".{found['Labels']['iarnet.owner']}", "")
