"""`make up PROVIDER=kubernetes` and `make down`: the example shop on the user's cluster or on the test cluster.

Each cluster gets a node of its own, so that a later command never addresses the wrong cluster.
"""

import argparse
import hashlib
import json
import os
import shutil
import subprocess
import sys
from pathlib import Path

import yaml

from iarnet.models.provider import LOCAL_CLUSTER_ID
from tools.cluster.hosts import ClusterError, run_program
from tools.cluster.kubernetes.resources import build_static_volumes, push_image
from tools.cluster.kubernetes.supervisor import ensure_cluster, install_programs, is_running, stop_cluster
from tools.setup.paths import Stopwatch, exclusive_lock, print_progress
from workers.process.quickstart import STATE_DIR, Quickstart

_COMPONENTS = ("web", "api", "worker", "postgres", "redis")
_BASE_IMAGES = ("postgres:15", "redis:7")
_TEST_CLUSTER = "test-cluster"
_SETTINGS_FILE = "settings.json"
_STORAGE_CLASS, _VOLUME_COUNT = "local", 10


def main() -> int:
    """Run the command and return the exit status."""
    parser = argparse.ArgumentParser(prog="python -m tools.cluster.kubernetes", description=__doc__)
    parser.add_argument("command", choices=("up", "down"))
    parser.add_argument("app", nargs="?", help=argparse.SUPPRESS)
    parser.add_argument("--directory", type=Path, default=STATE_DIR / "kubernetes", help="the nodes' data and logs")
    arguments = parser.parse_args()
    if arguments.app:
        parser.error("PROVIDER=kubernetes deploys only the shop. For APP, see docs/how-to/deploy-to-kubernetes.md.")
    directory = arguments.directory.resolve()
    try:
        with exclusive_lock("kubernetes-quickstart"):
            if arguments.command == "down":
                return stop_all(directory)
            if kubeconfig := os.environ.get("KUBECONFIG"):
                return deploy_to_current_context(directory, Path(kubeconfig))
            return deploy_to_test_cluster(directory / _TEST_CLUSTER)
    except (ClusterError, OSError, subprocess.SubprocessError) as error:
        print(error, file=sys.stderr)
        return 1


def deploy_to_current_context(directory: Path, kubeconfig: Path) -> int:
    """Deploy the shop to the namespace of the kubeconfig's current context, and return the exit status."""
    if not os.environ.get("IARNET_BUILDS__REGISTRY"):
        raise ClusterError(
            "The shop's images reach your cluster through a registry. Set IARNET_BUILDS__REGISTRY to one that you "
            "can push to, such as ghcr.io/acme, or unset KUBECONFIG to use a test cluster on this machine."
        )
    try:
        context = str(yaml.safe_load(kubeconfig.read_bytes())["current-context"] or "")
    except (OSError, yaml.YAMLError, KeyError, TypeError):
        context = ""
    if not context:
        raise ClusterError(f"KUBECONFIG must name one readable file with a current context, but it is {kubeconfig}.")
    path = str(kubeconfig.resolve())
    print_progress(f"Deploying to the context {context} of {path}.")
    key = hashlib.sha256(f"{path}\n{context}".encode()).hexdigest()[:8]
    settings = {name: value for name, value in os.environ.items() if name.startswith("IARNET_KUBERNETES__")}
    settings |= {"IARNET_KUBERNETES__KUBECONFIG": path, "IARNET_KUBERNETES__CONTEXT": context}
    return _deploy_shop(directory / f"context-{key}", settings)


def deploy_to_test_cluster(directory: Path) -> int:
    """Start the test cluster if necessary, deploy the shop to it, and return the exit status."""
    if os.geteuid() != 0:
        raise ClusterError(
            "The test cluster needs root. Run this as root, or set KUBECONFIG to use your own cluster."
        )
    watch, programs = Stopwatch(), install_programs()
    if not is_running(directory / "cluster"):
        _remove_test_cluster(directory)  # the node's records of an earlier cluster are of no use
    cluster = ensure_cluster(directory / "cluster", programs)
    volumes = build_static_volumes(cluster.data / "volumes", _STORAGE_CLASS, _VOLUME_COUNT)
    (directory / "volumes.json").write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": volumes}))
    kubectl = (str(programs / "kubectl"), f"--kubeconfig={cluster.kubeconfig}")
    run_program(*kubectl, "apply", f"--filename={directory / 'volumes.json'}")
    for image in _BASE_IMAGES:
        push_image(_get_docker_url(), image, cluster.registry)
    print_progress(f"cluster two Kubernetes nodes are ready ({watch}): {' '.join(kubectl)} get pods")
    settings = {
        "IARNET_KUBERNETES__KUBECONFIG": str(cluster.kubeconfig),
        "IARNET_KUBERNETES__STORAGE_CLASS": _STORAGE_CLASS,
        "IARNET_BUILDS__REGISTRY": cluster.registry,
    }
    return _deploy_shop(directory, settings)


def stop_all(directory: Path) -> int:
    """Remove the test cluster with its data. On other clusters, stop the applications and keep their claims."""
    if (directory / _TEST_CLUSTER).exists():
        _remove_test_cluster(directory / _TEST_CLUSTER)
        print_progress("The Kubernetes test cluster has been removed, with its data.")
    status = 0
    for record in sorted(directory.glob(f"context-*/{_SETTINGS_FILE}")):
        if Quickstart(record.parent, json.loads(record.read_text())).down():
            status = 1
        else:
            record.unlink()
    return status


def _deploy_shop(directory: Path, cluster_settings: dict[str, str]) -> int:
    settings = cluster_settings | {
        "IARNET_MODE": "k8s",
        "IARNET_DOCKER__HOST": _get_docker_url(),
        # The default ports belong to the node of `make up`.
        "IARNET_LISTEN_ADDR": "127.0.0.1:0",
        "IARNET_PEER_LISTEN_ADDR": "none",
        "IARNET_TEMPORAL__PORT": "0",
        "IARNET_TEMPORAL__UI_PORT": "0",
    }
    directory.mkdir(mode=0o700, parents=True, exist_ok=True)
    (directory / _SETTINGS_FILE).write_text(json.dumps(settings))
    # The engine builds the images, but it must not run them.
    placement = (f"--set={component}.placement.provider={LOCAL_CLUSTER_ID}" for component in _COMPONENTS)
    return Quickstart(directory, settings).up("", *placement)


def _remove_test_cluster(directory: Path) -> None:
    if not Quickstart(directory).terminate_node():
        raise ClusterError(f"The node in {directory} is still shutting down. Try again.")
    stop_cluster(directory / "cluster")
    shutil.rmtree(directory, ignore_errors=True)


def _get_docker_url() -> str:
    return os.environ.get("DOCKER_HOST") or "unix:///var/run/docker.sock"


if __name__ == "__main__":
    sys.exit(main())
