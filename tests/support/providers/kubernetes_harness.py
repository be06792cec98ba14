"""The provider harness for a real Kubernetes cluster."""

import asyncio
import functools
import uuid
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress
from pathlib import Path
from typing import Any, cast

from iarnet.config.kubernetes import KubernetesOptions
from iarnet.errors import IarnetError
from iarnet.models.instance import InstanceSpec
from iarnet.models.provider import ProviderInfo
from iarnet.providers.exec_result import collect_exec_result
from iarnet.providers.kubernetes import kinds, launcher
from iarnet.providers.kubernetes.client import ConfigurationLoader, KubernetesClient
from iarnet.providers.kubernetes.controllers import Workload
from iarnet.providers.kubernetes.credentials import TrustedKubeconfig
from iarnet.providers.kubernetes.images import ClusterImages, PodImage
from iarnet.providers.kubernetes.namespaces import ensure_namespace
from iarnet.providers.kubernetes.provider import KubernetesProvider
from iarnet.providers.kubernetes.workloads import watch_workloads
from iarnet.providers.registries.client import RegistryClient
from iarnet.providers.registries.credentials import RegistryCredentials
from iarnet.secrets.base import SecretStore
from tests.support.providers.docker_engine import IMAGE
from tests.support.providers.kubernetes_cluster import KubernetesCluster
from tests.support.providers.provider_harness import SEND_COMMAND, SERVER_COMMAND, PlainSecrets

CLUSTER_TIMEOUT_S = 90.0


class _NoCredentials:
    async def names(self, prefix: str) -> list[str]:
        return []


class KubernetesHarness:
    """The harness for a cluster. `kube` changes it without going through the provider."""

    def __init__(self, kube: KubernetesCluster, image: str, options: KubernetesOptions) -> None:
        run = uuid.uuid4().hex[:8]
        self.kube = kube
        self.image = image
        self.options = options
        self.owner, self.app = f"test-{run}", f"t{run}"
        self.providers: list[KubernetesProvider] = []
        self.provider = self.restarted()
        self.cluster = self.provider.cluster
        self.client = self.cluster.client
        self.names = self.cluster.names
        self.namespace = self.names.namespace(self.app)

    def restarted(self, **options: Any) -> KubernetesProvider:
        """Return the provider as a new process would see it, with some options changed."""
        return self._connect(TrustedKubeconfig(self.kube.kubeconfig).load_configuration, options)

    def connect_as(self, kubeconfig: Path) -> KubernetesProvider:
        """Return the provider with the credentials of another account."""
        return self._connect(TrustedKubeconfig(kubeconfig).load_configuration, {})

    def unreachable(self) -> KubernetesProvider:
        async def load_configuration() -> Any:
            configuration = await TrustedKubeconfig(self.kube.kubeconfig).load_configuration()
            configuration.host = "https://127.0.0.1:1"
            return configuration

        return self._connect(load_configuration, {})

    async def create_foreign(self, name: str) -> None:
        await ensure_namespace(self.cluster, self.app)
        labels = {"app": "foreign"}
        template = {"metadata": {"labels": labels}, "spec": {"containers": [{"name": "main", "image": self.image}]}}
        await self.client.create(
            {
                "apiVersion": "apps/v1",
                "kind": "Deployment",
                "metadata": {"name": self.names.controller(name), "namespace": self.namespace},
                "spec": {"replicas": 0, "selector": {"matchLabels": labels}, "template": template},
            }
        )

    async def foreign_exists(self, name: str) -> bool:
        """Return whether the foreign Deployment exists and was never changed."""
        found = await self.client.get(kinds.DEPLOYMENT, self.namespace, self.names.controller(name))
        return found is not None and found["metadata"]["generation"] == 1 and "labels" not in found["metadata"]

    async def crash_before_start(self, spec: InstanceSpec) -> None:
        await launcher.create_workload(
            await watch_workloads(self.cluster), spec, PodImage(spec.image), PlainSecrets()
        )

    async def exit_instance(self, name: str, exit_code: int) -> None:
        """Make the instance exit until the kubelet delays its restart, which it does from the second exit on."""
        while True:
            before = await self.wait_for(name, lambda each: each.instance.state == "running")
            await self.run_in_main_process(name, f"exit {exit_code}")
            if before.is_job or before.run_id[1]:
                break
            await self.wait_for(name, lambda each: each.run_id[1] > 0)
        await self.wait_for(name, lambda each: each.instance.state == "exited")

    async def write_log(self, name: str, text: str, stream: str = "stdout") -> None:
        await self.run_in_main_process(name, f"echo '{text}'" + (" >&2" if stream == "stderr" else ""))

    async def break_readiness(self, name: str) -> None:
        await self.run_in_main_process(name, "killall httpd")

    async def restore_readiness(self, name: str) -> None:
        await self.run_in_main_process(name, SERVER_COMMAND)

    async def remove_externally(self, name: str) -> None:
        await self.cluster.delete((await self.wait_for(name, lambda _: True)).controller)

    async def has_network(self) -> bool:
        return False

    async def has_volume(self, component: str, volume: str) -> bool:
        name = self.names.claim(self.app, f"{component}/{volume}")
        return await self.client.get(kinds.PERSISTENT_VOLUME_CLAIM, self.namespace, name) is not None

    async def run_in_main_process(self, name: str, command: str) -> None:
        """Run a shell command in the instance's main process."""
        session = await self.provider.execute(name, ("sh", "-c", SEND_COMMAND, command))
        with suppress(IarnetError):  # the command may end the container, and this session with it
            await collect_exec_result(session)

    async def run(self, name: str, *command: str) -> str:
        """Run a command in an instance, and return its output."""
        result = await collect_exec_result(await self.provider.execute(name, command))
        assert result.exit_code == 0, result.output
        return result.output

    async def wait_for(self, name: str, condition: Any) -> Workload:
        """Return an instance's workload once it meets a condition."""
        view = await watch_workloads(self.cluster)
        return await self.cluster.cache.wait_for(
            lambda: found if (found := view.get(name)) and condition(found) else None, timeout_s=CLUSTER_TIMEOUT_S
        )

    async def aclose(self) -> None:
        for namespace in await self.client.list(kinds.NAMESPACE, labels=self.names.selector()):
            await self.client.delete(kinds.NAMESPACE, None, namespace["metadata"]["name"])
        for provider in self.providers:
            await provider.aclose()

    def _connect(self, load_configuration: ConfigurationLoader, options: dict[str, Any]) -> KubernetesProvider:
        info = ProviderInfo(id="cluster-under-test", name="Kubernetes", type="kubernetes")
        registries = RegistryClient(RegistryCredentials(cast(SecretStore, _NoCredentials())))
        provider = KubernetesProvider(
            info,
            KubernetesClient(info.id, load_configuration),
            owner=self.owner,
            secrets=PlainSecrets(),
            options=self.options.model_copy(update=options),
            images=ClusterImages(info.id, registries, self.kube.registry),
        )
        self.providers.append(provider)
        return provider


@asynccontextmanager
async def kubernetes_harness(kube: KubernetesCluster, **options: Any) -> AsyncIterator[KubernetesHarness]:
    """Yield a harness with a unique owner and application, by default with its own namespace and two volumes."""
    image = await asyncio.to_thread(push_image, kube.kubeconfig, kube.registry, kube.programs, IMAGE)
    if "storage_class" not in options:
        options["storage_class"] = await asyncio.to_thread(kube.create_volumes, 2)
    defaults = {"namespace": "default", "namespace_per_app": "namespace" not in options}
    harness = KubernetesHarness(kube, image, KubernetesOptions.model_validate(defaults | options))
    try:
        yield harness
    finally:
        await harness.aclose()


@functools.cache
def push_image(kubeconfig: Path, registry: str, programs: Path, image: str) -> str:
    """Copy an image to the cluster's registry once per process, and return its reference."""
    return KubernetesCluster(kubeconfig, registry, programs).push_image(image)
