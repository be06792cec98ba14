"""A node with an engine of its own and a second provider named `other`: a peer or a Kubernetes cluster."""

from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Literal

import pytest

from iarnet.providers.docker.gateway_container import DEFAULT_BASE_IMAGE
from tests.support.node.cluster import ClusterNode, create_cluster, start_network
from tests.support.node.harness import until
from tests.support.node.mixed_network import forward_loopback_port
from tests.support.providers.docker_engine import IMAGE
from tests.support.providers.kubernetes_links import link_hosts

OtherProvider = Literal["peer", "kubernetes"]

_IMAGES = (IMAGE, DEFAULT_BASE_IMAGE)


@contextmanager
def run_with_provider(
    request: pytest.FixtureRequest, kind: OtherProvider, directory: Path, *images: str, **settings: str
) -> Iterator[ClusterNode]:
    """Start the node. Both of its providers can run BusyBox, and its own engine also has `images`."""
    with ExitStack() as stack:
        if kind == "peer":
            cluster = stack.enter_context(create_cluster(directory))
            hub = cluster.add_node_with_engine(None, (*_IMAGES, *images), **settings)
            peer = cluster.add_node_with_engine(None, _IMAGES, IARNET_SHARING__IMAGES=IMAGE)
            peer.name = "other"
            start_network(hub, peer)
            hub.ok("network", "trust", "add", peer.name)
            until(lambda: "other" in hub.ok("providers").out, "the peer's provider is listed")
        else:
            kube = stack.enter_context(request.getfixturevalue("kubernetes_cluster").scope())
            namespace = kube.create_namespace()
            kube.push_image(IMAGE)
            cluster = stack.enter_context(create_cluster(directory))
            hub = cluster.add_node_with_engine(
                None, (*_IMAGES, *images), IARNET_BUILDS__REGISTRY=kube.registry, **settings
            )
            stack.enter_context(link_hosts(kube, hub.host))
            stack.enter_context(forward_loopback_port(hub.host, int(kube.registry.rpartition(":")[2])))
            start_network(hub)
            options = ("--namespace", namespace, "--config-value", f"storage_class={kube.create_volumes(4)}")
            hub.ok("providers", "create", "other", "--kubeconfig", str(kube.kubeconfig), *options)
        yield hub
