"""Tests that share an engine may use the same application name, because their helpers hide each other's objects."""

import secrets
from contextlib import closing

import docker
import pytest

from iarnet.providers.docker.container_spec import OWNER_LABEL
from tests.support.node.engine import find_container, list_engine_objects
from tests.support.providers import docker_engine
from tests.support.providers.docker_engine import IMAGE, prune_networks, sweeping_client


def create_objects(client: docker.APIClient, node: str, app: str) -> str:
    """Create a container, a network and a volume as a node does, and return the container's ID."""
    owner = f"{node}-abcdef"
    labels = {OWNER_LABEL: owner, "iarnet.app": app, "iarnet.name": f"{app}-web"}
    client.create_network(f"{app}.{owner}", internal=True, labels=labels)
    client.create_volume(f"{app}-data.{owner}", labels=labels)
    return str(client.create_container(IMAGE, ["true"], name=f"{app}-web.{owner}", labels=labels)["Id"])


def test_helpers_leave_out_the_objects_of_another_test(docker_url: str) -> None:
    app, this_node, other_node = [f"t{secrets.token_hex(4)}" for _ in range(3)]
    with (
        sweeping_client(docker_url, this_node) as engine,
        sweeping_client(docker_url, other_node) as other_engine,
        closing(docker.APIClient(docker_url, version="auto")) as plain_engine,
        pytest.MonkeyPatch.context() as patch,
    ):
        own_container = create_objects(engine, this_node, app)
        create_objects(other_engine, other_node, app)
        assert len(list_engine_objects(docker_url, app)) == 6

        # Now the other node belongs to another process.
        patch.setattr(docker_engine, "_current_owners", [this_node])
        assert list_engine_objects(docker_url, app) == [f"{app}-web", app, f"{app}-data"]
        assert find_container(plain_engine, f"{app}-web") == own_container

        prune_networks(engine, app)
        remaining = plain_engine.networks(filters={"label": f"iarnet.app={app}"})
        assert [network["Name"] for network in remaining] == [f"{app}.{other_node}-abcdef"]
