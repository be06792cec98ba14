"""`make up PROVIDER=kubernetes` and `make down`."""

import os
import re
import shlex
import subprocess
import sys
from pathlib import Path

import pytest

from tests.support.node.harness import HTTP
from tests.support.providers.kubernetes_cluster import KubernetesCluster
from workers.process.quickstart import CHECKOUT_DIR

pytestmark = [pytest.mark.timeout(900), pytest.mark.release]


def run(command: str, directory: Path, **variables: str) -> subprocess.CompletedProcess[str]:
    environment = {name: value for name, value in os.environ.items() if name != "KUBECONFIG"} | variables
    argv = [sys.executable, "-m", "tools.cluster.kubernetes", command, f"--directory={directory}"]
    return subprocess.run(argv, cwd=CHECKOUT_DIR, env=environment, capture_output=True, text=True, timeout=800)


def assert_shop_works(done: subprocess.CompletedProcess[str]) -> str:
    assert done.returncode == 0, done.stdout + done.stderr
    (url,) = re.findall(r"shop/web: +(http\S+)", done.stdout)
    assert all(HTTP.get(f"{url}/status").json().values())
    return str(url)


@pytest.mark.usefixtures("kubernetes_cluster")  # skips where no cluster can run
def test_starts_and_removes_a_test_cluster(tmp_path: Path) -> None:
    try:
        first = run("up", tmp_path)
        url = assert_shop_works(first)
        (kubectl,) = re.findall(r"(\S+/kubectl .*)", first.stdout)
        assert subprocess.check_output(shlex.split(kubectl), text=True, timeout=60).count("Running") == 5
        assert assert_shop_works(run("up", tmp_path)) == url
    finally:
        done = run("down", tmp_path)
    assert done.returncode == 0, done.stderr
    assert list(tmp_path.iterdir()) == []


def test_uses_the_current_context_and_keeps_its_claims(kube: KubernetesCluster, tmp_path: Path) -> None:
    namespace = kube.create_namespace()
    account = kube.create_service_account(namespace, rules=[{"apiGroups": ["*"], "resources": ["*"], "verbs": ["*"]}])
    for image in ("postgres:15", "redis:7"):
        kube.push_image(image)
    variables = {
        "KUBECONFIG": str(account.kubeconfig),
        "IARNET_BUILDS__REGISTRY": kube.registry,
        "IARNET_KUBERNETES__STORAGE_CLASS": kube.create_volumes(2),
        # The account cannot read the nodes' addresses.
        "IARNET_KUBERNETES__NODE_ADDRESS": kube.node_address,
    }
    try:
        assert_shop_works(run("up", tmp_path, **variables))
        assert len(kube.get("pods", f"--namespace={namespace}")["items"]) == 5
    finally:
        done = run("down", tmp_path)
    assert done.returncode == 0, done.stdout + done.stderr
    left = kube.get("pods,services,persistentvolumeclaims", f"--namespace={namespace}")["items"]
    assert {each["kind"] for each in left} == {"PersistentVolumeClaim"}


@pytest.mark.parametrize(
    ("registry", "message"), [("", "Set IARNET_BUILDS__REGISTRY"), ("localhost:5000", "one readable file")]
)
def test_refuses_an_unusable_context_before_it_starts_anything(tmp_path: Path, registry: str, message: str) -> None:
    done = run("up", tmp_path, KUBECONFIG=str(tmp_path / "absent"), IARNET_BUILDS__REGISTRY=registry)
    assert done.returncode == 1
    assert message in done.stderr
    assert list(tmp_path.iterdir()) == []
