"""Placement by the architectures of prebuilt images, with a real engine and registry."""

import asyncio
import gzip
import hashlib
import json
import shutil
import subprocess
from collections.abc import AsyncIterator, Iterator
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

import httpx
import pytest

from activities.planning import PlanningActivities
from iarnet.apps.prepare.host_ports import HostPortAllocator
from iarnet.errors import InsufficientCapacity
from iarnet.models.project import DEFAULT_PROJECT
from iarnet.providers.base import ImageSource
from iarnet.providers.builds.docker import DockerBuilder
from iarnet.providers.memory.provider import MemoryProvider
from iarnet.runtime.ssrf_guard import NO_PRIVATE_HOSTS, HostAllowlist
from tests.conftest import skip_missing
from tests.integration.federation.test_peer_images import create_layer
from tests.support.node.busybox import worker
from tests.support.node.harness import until
from tests.support.ports import find_free_address
from tests.support.providers.docker_engine import engine_url
from tests.support.providers.peer_harness import create_archive, create_peer_pair
from tests.support.providers.provider_harness import docker_harness
from tests.support.stores import new_store
from tests.unit.activities.test_failover import Cluster
from tests.unit.activities.test_planning import OWNER, clock

pytestmark = pytest.mark.needs("docker")

MANIFEST = "application/vnd.docker.distribution.manifest.v2+json"
MANIFEST_LIST = "application/vnd.docker.distribution.manifest.list.v2+json"


@dataclass(frozen=True)
class Registry:
    address: str
    log: Path
    process: subprocess.Popen[bytes]

    def push(self, name: str, *architectures: str) -> str:
        """Push an image, with a manifest list if it has several architectures, and return its name."""
        entries = []
        for architecture in architectures:
            layer = create_layer()
            config = {"os": "linux", "architecture": architecture}
            rootfs = {"type": "layers", "diff_ids": [_digest(layer)]}
            parts = {
                "config": self._upload(
                    name, "container.image.v1+json", json.dumps(config | {"rootfs": rootfs}).encode()
                ),
                "layers": [self._upload(name, "image.rootfs.diff.tar.gzip", gzip.compress(layer, 1))],
            }
            entries.append(self._put_manifest(name, MANIFEST, parts) | {"platform": config})
        if len(entries) > 1:
            self._put_manifest(name, MANIFEST_LIST, {"manifests": entries})
        return f"{self.address}/{name}:1"

    def count_lookups(self) -> int:
        return sum("/manifests/" in line and "docker/" in line for line in self.log.read_text().splitlines())

    def _upload(self, name: str, kind: str, content: bytes) -> dict[str, object]:
        location = httpx.post(f"http://{self.address}/v2/{name}/blobs/uploads/").headers["Location"]
        httpx.put(f"{location}&digest={_digest(content)}", content=content).raise_for_status()
        return {"mediaType": f"application/vnd.docker.{kind}", "size": len(content), "digest": _digest(content)}

    def _put_manifest(self, name: str, kind: str, fields: dict[str, object]) -> dict[str, object]:
        content = json.dumps({"schemaVersion": 2, "mediaType": kind, **fields}).encode()
        url = f"http://{self.address}/v2/{name}/manifests/1"
        httpx.put(url, content=content, headers={"Content-Type": kind}).raise_for_status()
        return {"mediaType": kind, "size": len(content), "digest": _digest(content)}


@pytest.fixture
def registry(tmp_path: Path) -> Iterator[Registry]:
    if not shutil.which("docker-registry"):
        skip_missing("docker-registry")
    address, settings, log = find_free_address(), tmp_path / "registry.yaml", tmp_path / "registry.log"
    storage = {"filesystem": {"rootdirectory": str(tmp_path / "registry")}}
    settings.write_text(json.dumps({"version": "0.1", "storage": storage, "http": {"addr": address}}))

    def is_up() -> bool:
        with suppress(httpx.TransportError):
            return httpx.get(f"http://{address}/v2/").is_success
        return False

    argv = ["docker-registry", "serve", str(settings)]
    with log.open("wb") as file, subprocess.Popen(argv, stdout=file, stderr=file) as process:
        try:
            until(is_up, "the registry answers")
            yield Registry(address, log, process)
        finally:
            process.kill()


@pytest.fixture
async def cluster(tmp_path: Path, registry: Registry) -> AsyncIterator[Cluster]:
    """The providers `one` (amd64), `two` (s390x) and `three` (riscv64)."""
    store = await new_store(tmp_path / "iarnet.db", clock)
    made = Cluster(store, tmp_path)
    made.set_info("two", architecture="s390x")
    made.set_info("three", architecture="riscv64")
    use_new_builder(made, HostAllowlist([registry.address]))
    yield made
    await store.aclose()


def use_new_builder(cluster: Cluster, allowlist: HostAllowlist) -> DockerBuilder:
    """Plan with a builder that has cached nothing."""
    builder = DockerBuilder(engine_url(), cluster.sources, cluster.sources, clock=clock, allowlist=allowlist)
    ports = HostPortAllocator(cluster.store.ledger, range(20_000, 20_010))
    cluster.planning = PlanningActivities(
        cluster.store, cluster.registry, ports, cluster.resolver, OWNER, OWNER, clock, images=builder
    )
    return builder


async def test_images_go_only_to_their_architectures(cluster: Cluster, registry: Registry) -> None:
    single, several = registry.push("single", "s390x"), registry.push("several", "arm64", "riscv64")
    await cluster.set_provider_status(one="active", two="active", three="active")
    await cluster.import_components(worker("single", image=single), worker("several", image=several))
    await cluster.change()
    assert (cluster.locate("single"), cluster.locate("several")) == (["two"], ["three"])
    assert registry.count_lookups()

    with pytest.raises(InsufficientCapacity, match="built for arm64, riscv64, provider is amd64"):
        await cluster.change(settings={"several.placement.provider": "one"})


async def test_one_architecture_needs_no_lookup(cluster: Cluster, registry: Registry) -> None:
    await cluster.start(worker("web", image=registry.push("web", "amd64")))
    assert (cluster.locate("web"), registry.count_lookups()) == (["one"], 0)


async def test_private_registry_is_not_asked_unless_allowed(cluster: Cluster, registry: Registry) -> None:
    builder = use_new_builder(cluster, NO_PRIVATE_HOSTS)
    assert await builder.list_architectures(registry.push("web", "s390x")) == ()
    assert registry.count_lookups() == 0


async def test_image_that_only_the_engine_has_is_filtered(cluster: Cluster) -> None:
    async with docker_harness() as harness:
        harness.image_tags.append(image := f"iarnet-test/{harness.app}:1")
        archive = create_archive(image, [create_layer()], architecture="riscv64")
        await asyncio.to_thread(lambda: list(harness.client.load_image(archive)))
        await cluster.set_provider_status(one="active", two="active", three="active")
        await cluster.import_components(worker("web", image=image))
        await cluster.change()
        assert cluster.locate("web") == ["three"]


async def test_pulled_variant_neither_restricts_nor_reaches_other_architectures(
    cluster: Cluster, registry: Registry
) -> None:
    allowlist = HostAllowlist([registry.address])
    async with docker_harness() as harness:
        native = (await asyncio.to_thread(harness.client.version))["Arch"]
        harness.image_tags.append(image := registry.push("web", native, "s390x"))
        await asyncio.to_thread(harness.client.pull, image)
        await cluster.set_provider_status(one="active", two="active", three="active")
        await cluster.import_components(worker("web", image=image, placement="{provider: two}"))
        await cluster.change()

        builder = use_new_builder(cluster, allowlist)
        assert [await is_offered_to_peer(builder, image, each) for each in (native, "s390x")] == [True, False]
        registry.process.kill()
        assert await builder.list_architectures(image) == (native,)
        assert (await cluster.change()).is_empty, "an outage of the registry moves nothing"


async def is_offered_to_peer(builder: DockerBuilder, image: str, architecture: str) -> bool:
    answers = []

    class Owner(MemoryProvider):
        async def ensure_image(
            self, image: str, source: ImageSource | None = None, project: str = DEFAULT_PROJECT
        ) -> None:
            answers.append(source is not None and await source.has_image(image))

    async with create_peer_pair() as pair:
        await pair.lend("scoped", Owner, architecture=architecture).ensure_image(image, builder)
    return answers[0]


def _digest(content: bytes) -> str:
    return f"sha256:{hashlib.sha256(content).hexdigest()}"
