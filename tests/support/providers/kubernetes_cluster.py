"""A real Kubernetes cluster for tests. The fixtures `kubernetes_cluster` and `kube` are in `tests/conftest.py`."""

import json
import os
import secrets
import subprocess
import tempfile
from collections.abc import Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, field, replace
from functools import cache, cached_property
from pathlib import Path
from typing import Any

from tests.conftest import skip_missing
from tests.support.providers.docker_engine import engine_url
from tests.support.tiers import require
from tools.cluster.hosts import ClusterError
from tools.cluster.kubernetes.resources import build_static_volumes, push_image
from tools.cluster.kubernetes.supervisor import ensure_cluster, install_programs, stop_cluster

TIMEOUT_S = 240
Manifest = Mapping[str, Any]


@dataclass(frozen=True)
class ServiceAccount:
    """A service account's token, and a self-contained kubeconfig whose context has its namespace."""

    name: str
    namespace: str
    token: str
    kubeconfig: Path


@dataclass(frozen=True)
class KubernetesCluster:
    """Administrator access to a cluster. What the `create_` methods create is deleted when the scope ends.

    Attributes:
        kubeconfig: A self-contained kubeconfig.
        registry: `localhost:PORT`. Pods pull what Docker pushes there by the same name. It also mirrors Docker Hub.
        programs: The directory with `kubectl` and `helm`.
    """

    kubeconfig: Path
    registry: str
    programs: Path
    _cleanup: ExitStack = field(default_factory=ExitStack, repr=False)

    @contextmanager
    def scope(self) -> Iterator["KubernetesCluster"]:
        """Yield the same cluster with a scope of its own, for a test or a module."""
        with ExitStack() as cleanup:
            yield replace(self, _cleanup=cleanup)

    @cached_property
    def _connection(self) -> dict[str, str]:
        return dict(
            json.loads(self.kubectl("config", "view", "--raw", "--minify", "-o=json"))["clusters"][0]["cluster"]
        )

    @property
    def server(self) -> str:
        """The URL of the API server."""
        return self._connection["server"]

    @cached_property
    def node_address(self) -> str:
        """The IP address at which this machine reaches node ports."""
        return self.server.removeprefix("https://").partition(":")[0]

    @property
    def machine_address(self) -> str:
        """The IP address at which pods reach this machine."""
        return f"{self.node_address.rpartition('.')[0]}.1"

    def kubectl(self, *words: str, stdin: str = "") -> str:
        """Run `kubectl` and return its output; fails the test if it fails."""
        return self._run(self.programs / "kubectl", words, stdin)

    def helm(self, *words: str) -> str:
        """Run `helm` and return its output; fails the test if it fails."""
        return self._run(self.programs / "helm", words, "")

    def get(self, *words: str) -> Any:
        """Return the parsed output of `kubectl get WORDS`."""
        return json.loads(self.kubectl("get", *words, "-o=json"))

    def apply(self, *manifests: Manifest) -> None:
        """Apply manifests. They are not deleted afterwards, except with their namespace."""
        self.kubectl("apply", "-f-", stdin=json.dumps({"apiVersion": "v1", "kind": "List", "items": manifests}))

    def delete_later(self, *words: str) -> None:
        """Run `kubectl delete WORDS` when the scope ends, without waiting for finalizers."""
        self._cleanup.callback(self.kubectl, "delete", *words, "--ignore-not-found", "--wait=false")

    def create_namespace(self) -> str:
        """Create a namespace with a unique name."""
        name = _generate_name()
        self.delete_later("namespace", name)
        self.kubectl("create", "namespace", name)
        # No pod can be created before the default service account exists.
        self.kubectl("wait", "--for=create", "serviceaccount/default", f"--namespace={name}", "--timeout=120s")
        return name

    def create_service_account(
        self, namespace: str, *, rules: Sequence[Manifest] = (), cluster_rules: Sequence[Manifest] = ()
    ) -> ServiceAccount:
        """Create an account with RBAC `rules` in its namespace and `cluster_rules` everywhere."""
        name = _generate_name()
        manifests = [_manifest("v1", "ServiceAccount", name, namespace)]
        subjects = [{"kind": "ServiceAccount", "name": name, "namespace": namespace}]
        group = "rbac.authorization.k8s.io"
        for kind, granted, where in (("Role", rules, namespace), ("ClusterRole", cluster_rules, "")):
            reference = {"apiGroup": group, "kind": kind, "name": name}
            manifests += [
                _manifest(f"{group}/v1", kind, name, where, rules=list(granted)),
                _manifest(f"{group}/v1", f"{kind}Binding", name, where, roleRef=reference, subjects=subjects),
            ]
        self.delete_later("clusterrole,clusterrolebinding", name)
        self.apply(*manifests)
        token = self.kubectl("create", "token", name, f"--namespace={namespace}").strip()
        kubeconfig = self._create_directory() / "kubeconfig"
        document = {
            "apiVersion": "v1",
            "kind": "Config",
            "current-context": name,
            "clusters": [{"name": name, "cluster": self._connection}],
            "users": [{"name": name, "user": {"token": token}}],
            "contexts": [{"name": name, "context": {"cluster": name, "user": name, "namespace": namespace}}],
        }
        kubeconfig.write_text(json.dumps(document))
        return ServiceAccount(name, namespace, token, kubeconfig)

    def create_volumes(self, count: int = 1, size: str = "100Gi") -> str:
        """Create empty static volumes that every node can mount, and return their unique storage class.

        A volume serves one claim, and is not reused after that claim is deleted.
        """
        storage_class = _generate_name()
        manifests = build_static_volumes(self._create_directory(), storage_class, count, size)
        self.delete_later("persistentvolume", *(manifest["metadata"]["name"] for manifest in manifests))
        self.apply(*manifests)
        return storage_class

    def push_image(self, image: str) -> str:
        """Copy an image of the machine's engine, such as `busybox:stable`, to the registry.

        Pods can then pull it by that name, through the mirror, or by the returned reference.
        """
        return push_image(engine_url(), image, self.registry)

    def _create_directory(self) -> Path:
        return Path(self._cleanup.enter_context(tempfile.TemporaryDirectory(ignore_cleanup_errors=True)))

    def _run(self, program: Path, words: Sequence[str], stdin: str) -> str:
        done = subprocess.run(
            [program, *words],
            env=os.environ | {"KUBECONFIG": str(self.kubeconfig)},
            input=stdin,
            capture_output=True,
            text=True,
            timeout=TIMEOUT_S,
            check=False,
        )
        assert done.returncode == 0, f"{program} {' '.join(words)}:\n{done.stdout}\n{done.stderr}"
        return done.stdout


@contextmanager
def open_shared_cluster(directory: Path, owner_pid: int) -> Iterator[KubernetesCluster]:
    """Yield the cluster in `directory`, which the first caller starts and which ends with the process `owner_pid`.

    `IARNET_TEST_KUBECONFIG` and `IARNET_TEST_REGISTRY` select a test cluster that is already running instead.
    """
    programs = _require_programs()
    if kubeconfig := os.environ.get("IARNET_TEST_KUBECONFIG"):
        cluster = KubernetesCluster(Path(kubeconfig), os.environ["IARNET_TEST_REGISTRY"], programs)
    else:
        running = ensure_cluster(directory, programs, owner_pid=owner_pid)
        cluster = KubernetesCluster(running.kubeconfig, running.registry, programs)
    with cluster.scope() as scoped:
        yield scoped


@contextmanager
def run_private_cluster(directory: Path) -> Iterator[KubernetesCluster]:
    """Yield a new cluster, for a test that disturbs whole nodes."""
    programs = _require_programs()
    try:
        running = ensure_cluster(directory, programs, owner_pid=os.getpid())
        with KubernetesCluster(running.kubeconfig, running.registry, programs).scope() as cluster:
            yield cluster
    finally:
        stop_cluster(directory)


@cache
def _require_programs() -> Path:
    require("kubernetes")
    if os.geteuid() != 0:
        skip_missing("permission to run a Kubernetes cluster (root)")
    try:
        return install_programs()
    except ClusterError as error:
        skip_missing(f"Kubernetes ({error})")
        raise


def _generate_name() -> str:
    return f"test-{secrets.token_hex(4)}"


def _manifest(version: str, kind: str, name: str, namespace: str = "", **fields: Any) -> dict[str, Any]:
    metadata = {"name": name} | ({"namespace": namespace} if namespace else {})
    return {"apiVersion": version, "kind": kind, "metadata": metadata, **fields}
