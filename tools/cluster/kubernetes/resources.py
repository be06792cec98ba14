"""Volumes and images for the test cluster, which has no volume provisioner and cannot reach Docker Hub."""

from pathlib import Path
from typing import Any

from tools.cluster.hosts import run_program
from tools.setup.paths import exclusive_lock

_PUSH_TIMEOUT_S = 900


def build_static_volumes(
    directory: Path, storage_class: str, count: int, size: str = "100Gi"
) -> list[dict[str, Any]]:
    """Create `count` directories, and return the manifests of PersistentVolumes that every node can mount.

    As with a provisioner's disks, only root can write to a new one, until the kubelet applies a pod's `fsGroup`. It
    does that for `local` volumes, but not for `hostPath` volumes.
    """
    every_node = {"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "Exists"}]}
    manifests = []
    for index in range(count):
        path = directory / str(index)
        if not path.exists():
            path.mkdir(parents=True)
            path.chmod(0o755)
        spec = {
            "storageClassName": storage_class,
            "capacity": {"storage": size},
            "accessModes": ["ReadWriteOnce"],
            "local": {"path": str(path)},
            "nodeAffinity": {"required": {"nodeSelectorTerms": [every_node]}},
        }
        metadata = {"name": f"{storage_class}-{index}"}
        manifests.append({"apiVersion": "v1", "kind": "PersistentVolume", "metadata": metadata, "spec": spec})
    return manifests


def push_image(docker_url: str, image: str, registry: str) -> str:
    """Copy an engine's image to the cluster's registry, under its path on Docker Hub, and return the reference."""
    reference = f"{registry}/{image if '/' in image else f'library/{image}'}"
    with exclusive_lock(f"push-{image.replace('/', '-')}"):
        for words in (("tag", image), ("push",), ("rmi",)):
            run_program("docker", "--host", docker_url, *words, reference, timeout_s=_PUSH_TIMEOUT_S)
    return reference
