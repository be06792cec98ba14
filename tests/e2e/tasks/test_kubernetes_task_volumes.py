"""Named volumes in the tasks of a cluster whose applications and tasks share a namespace."""

from pathlib import Path

import pytest

from iarnet.models.provider import LOCAL_PROVIDER_ID
from iarnet.models.volume_helper import HELPER_IMAGE
from tests.e2e.tasks.test_task_volumes import run
from tests.support.node.other_provider import run_with_provider
from tests.support.providers.kubernetes_cluster import KubernetesCluster


def test_pods_write_to_a_volume_of_the_cluster_and_read_a_copy_of_another(
    request: pytest.FixtureRequest, kubernetes_cluster: KubernetesCluster, tmp_path: Path
) -> None:
    kubernetes_cluster.push_image(HELPER_IMAGE)
    with run_with_provider(request, "kubernetes", tmp_path / "nodes", HELPER_IMAGE) as hub:
        hub.ok("resources", "create", "files", "source", f"--provider={LOCAL_PROVIDER_ID}")
        hub.ok("resources", "create", "files", "target", "--provider=other")
        run(hub, "echo sample > /data/a", "-v", "source:/data")
        run(hub, "cp /in/a /out/a && ! touch /in/b", "-v", "source:/in:ro", "-v", "target:/out", "--cpu=0.1")
        assert run(hub, "cat /data/a", "-v", "target:/data:ro", f"--provider={LOCAL_PROVIDER_ID}") == "sample"
