"""Hosts that can run a replicated PostgreSQL resource, although they reach no package registry."""

import subprocess

from tests.conftest import skip_missing
from tests.support.node.cluster import Cluster, ClusterNode
from tests.support.node.three_hosts import start_three_hosts
from tests.support.providers.docker_engine import IMAGE, engine_url
from tests.support.tiers import require

PATRONI_IMAGE = "iarnet-postgres-patroni:15"
"""`postgres:15` with Patroni and etcd, on which the members' Dockerfile installs nothing."""
POSTGRES_HOST_IMAGES = (IMAGE, PATRONI_IMAGE)
POSTGRES_HOST_SETTINGS = {"IARNET_SHARING__IMAGES": "postgres:15"}
"""With these, a peer receives only the layers that the members' image adds, instead of 700 MB."""


def require_patroni_image() -> None:
    """Skip the test unless the machine's engine has `PATRONI_IMAGE`."""
    require("third-party")
    argv = ["docker", "--host", engine_url(), "image", "inspect", PATRONI_IMAGE]
    if subprocess.run(argv, capture_output=True, timeout=60, check=False).returncode:
        skip_missing(f"the image {PATRONI_IMAGE} (`python3 tools/setup/machine.py images --all` builds it)")


def tag_postgres_image(node: ClusterNode) -> None:
    """Make `PATRONI_IMAGE` the `postgres:15` of a node that was created with `POSTGRES_HOST_IMAGES`."""
    assert node.engine
    subprocess.run(["docker", "--host", node.engine.url, "tag", PATRONI_IMAGE, "postgres:15"], timeout=60, check=True)


def start_postgres_hosts(cluster: Cluster, *images: str) -> tuple[ClusterNode, ClusterNode, ClusterNode]:
    """Start the hosts of `start_three_hosts` with that `postgres:15`, and further images of the machine's engine."""
    require_patroni_image()
    nodes = start_three_hosts(cluster, {*POSTGRES_HOST_IMAGES, *images}, **POSTGRES_HOST_SETTINGS)
    for node in nodes:
        tag_postgres_image(node)
    return nodes
