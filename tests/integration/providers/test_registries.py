"""Pushing images for clusters and pulling private ones, with a real engine and a registry that requires a login."""

from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

import docker
import pytest

from iarnet.errors import (
    IarnetError,
    ImageUnavailable,
    InvalidUrl,
    PrerequisiteMissing,
    ProviderError,
    ProviderRefused,
    ProviderUnavailable,
)
from iarnet.providers.builds.docker import DockerBuilder
from iarnet.providers.builds.pool import BuildEngine, BuilderPool
from iarnet.providers.docker.images import ImageFetcher
from iarnet.providers.docker_engine.client import connect_docker_engine
from iarnet.providers.kubernetes.images import ClusterImages
from iarnet.providers.registries.client import RegistryClient
from iarnet.providers.registries.credentials import RegistryCredentials, format_docker_config
from iarnet.runtime.ssrf_guard import HostAllowlist
from iarnet.secrets.encrypted_store import EncryptedSecretStore, MemoryCiphertextStore
from tests.integration.providers.test_builder import BASE, DOWNLOADER, HOST, NOW, BuildFixture, engine, shop
from tests.support.providers.private_registry import PASSWORD, PrivateRegistry, run_private_registry

__all__ = ["engine", "shop"]

pytestmark = pytest.mark.needs("docker")

LOOPBACK = "127.0.0.1"
"""Allows a registry and its token service, which has another port."""


@pytest.fixture
def registry(tmp_path: Path) -> Iterator[PrivateRegistry]:
    with run_private_registry(tmp_path / "registry", with_reader=True) as running:
        yield running


@pytest.fixture
async def credentials(registry: PrivateRegistry) -> RegistryCredentials:
    stored = RegistryCredentials(EncryptedSecretStore(MemoryCiphertextStore(), bytes(32)))
    await stored.save(registry.credential)
    await stored.save(registry.reader, pull_only=True)
    return stored


@pytest.fixture
def architecture(engine: docker.APIClient) -> str:
    return str(engine.version()["Arch"])


@pytest.fixture
def builder(shop: BuildFixture, registry: PrivateRegistry, credentials: RegistryCredentials) -> DockerBuilder:
    return shop.builder(credentials=credentials.find, allowlist=HostAllowlist((registry.address,)))


@pytest.fixture
async def private_image(shop: BuildFixture, builder: DockerBuilder, registry: PrivateRegistry) -> str:
    """An image of the application that only the registry has."""
    name = f"{registry.address}/acme/base:1"
    built = await build(shop, builder)
    await builder.push_image(built, name)
    await builder.remove_images(shop.app)
    return name


async def build(shop: BuildFixture, builder: DockerBuilder, content: str = "one") -> str:
    shop.write_file("Dockerfile", f"FROM {BASE}\nCOPY file /file\nVOLUME /data/\n")
    shop.write_file("file", content)
    return (await shop.build(builder)).image


def create_images(credentials: RegistryCredentials, prefix: str, *allowed: str) -> ClusterImages:
    return ClusterImages("lab", RegistryClient(credentials, allowlist=HostAllowlist(allowed)), prefix)


async def test_a_built_image_is_referenced_by_digest_and_then_needs_no_builder(
    shop: BuildFixture,
    builder: DockerBuilder,
    registry: PrivateRegistry,
    credentials: RegistryCredentials,
    architecture: str,
) -> None:
    image, prefix = await build(shop, builder), f"{registry.address}/team"
    images = create_images(credentials, prefix)
    assert not await images.is_pushed(image, architecture)
    await images.ensure(image, builder, architecture)
    pushed = await images.resolve(shop.app, image, architecture)

    name, _, digest = pushed.reference.partition("@")
    assert name == f"{prefix}/iarnet-{shop.app}"
    assert registry.request("GET", f"team/iarnet-{shop.app}/manifests/{digest}").is_success
    assert (pushed.volume_paths, pushed.architecture) == (("/data",), architecture)
    assert pushed.docker_config == format_docker_config(registry.reader)
    assert pushed.docker_config not in repr(pushed)
    assert shop.images() == [image]
    found = shop.engine.inspect_image(image)
    # The containerd image store lists every image under its own name and ID.
    assert set(found["RepoDigests"]) <= {f"iarnet/{shop.app}@{found['Id']}"}

    restarted = create_images(credentials, prefix)
    await restarted.ensure(image, None, architecture)
    assert await restarted.resolve(shop.app, image, architecture) == pushed
    for reference in (image, pushed.reference):
        with pytest.raises(ProviderRefused, match="private to it"):
            await restarted.resolve("other", reference, architecture)

    registry.request("DELETE", f"team/iarnet-{shop.app}/manifests/{digest}").raise_for_status()
    with pytest.raises(ImageUnavailable, match="neither in"):
        await restarted.ensure(image, None, architecture)
    await restarted.ensure(image, builder, architecture)
    assert await restarted.is_pushed(image, architecture)


async def test_an_image_that_only_the_engine_has_is_pushed_again_when_it_changes(
    shop: BuildFixture,
    builder: DockerBuilder,
    registry: PrivateRegistry,
    credentials: RegistryCredentials,
    architecture: str,
) -> None:
    images, name, references = create_images(credentials, registry.address), f"{shop.app}/local:1", []
    for content in ("one", "two"):
        shop.engine.tag(await build(shop, builder, content), *name.split(":"))
        await images.ensure(name, builder, architecture)
        references.append((await images.resolve(shop.app, name, architecture)).reference)
    assert references[0] != references[1]
    assert registry.list_repositories() == ["iarnet.prebuilt"]
    without_engine = await create_images(credentials, registry.address).resolve(shop.app, name, architecture)
    assert without_engine.reference == references[1]

    with pytest.raises(PrerequisiteMissing, match="has no registry") as raised:
        await create_images(credentials, "").check(shop.app, name, builder, architecture)
    assert "builds.registry" in raised.value.hint
    with pytest.raises(ImageUnavailable, match=f"is built for {architecture}"):
        await images.ensure(name, builder, "s390x")


@pytest.mark.parametrize("with_reader", [True, False])
async def test_a_cluster_never_gets_a_credential_that_can_push(tmp_path: Path, *, with_reader: bool) -> None:
    credentials = RegistryCredentials(EncryptedSecretStore(MemoryCiphertextStore(), bytes(32)))
    with run_private_registry(tmp_path / "registry", with_reader=with_reader) as registry:
        images, image = create_images(credentials, "", LOOPBACK), f"{registry.address}/acme/base:1"
        await credentials.save(registry.credential, "red")
        for attempt in (
            images.check("shop", image, None, "amd64", "red"),
            images.resolve("shop", image, "amd64", "red"),
        ):
            with pytest.raises(PrerequisiteMissing, match="no pull-only credential") as raised:
                await attempt
            assert f"registries set {registry.address} --pull-only" in raised.value.hint

        await credentials.save(registry.credential, "red", pull_only=True)
        with pytest.raises(PrerequisiteMissing, match=f"can push to {registry.address}/acme/base"):
            await images.resolve("shop", image, "amd64", "red")
        [uploads] = (tmp_path / "registry").rglob("_uploads")
        assert list(uploads.glob("*/data")) == [], "the upload was not canceled"


async def test_a_cluster_pulls_other_images_directly(
    shop: BuildFixture,
    builder: DockerBuilder,
    registry: PrivateRegistry,
    credentials: RegistryCredentials,
    architecture: str,
    private_image: str,
) -> None:
    with pytest.raises(InvalidUrl, match="private network"):
        await create_images(credentials, "").ensure(private_image, builder, architecture)
    images = create_images(credentials, "", LOOPBACK)
    await images.ensure(private_image, builder, architecture)
    direct = await images.resolve(shop.app, private_image, architecture)
    assert (direct.reference, direct.volume_paths, direct.architecture) == (private_image, ("/data",), "")
    assert direct.docker_config

    registry.stop()
    unknown = await create_images(credentials, "", LOOPBACK).resolve(shop.app, private_image, architecture)
    assert (unknown.reference, unknown.volume_paths) == (private_image, None)


async def test_docker_pulls_and_builds_with_the_stored_credential(
    shop: BuildFixture,
    builder: DockerBuilder,
    registry: PrivateRegistry,
    credentials: RegistryCredentials,
    private_image: str,
) -> None:
    async with connect_docker_engine(HOST) as client:
        with pytest.raises(ImageUnavailable) as raised:
            await ImageFetcher(client).ensure(private_image, None)
        assert f"iarnet admin registries set {registry.address}" in raised.value.hint
        with pytest.raises(ImageUnavailable):
            await ImageFetcher(client, credentials=credentials.find).pull(private_image, anonymous=True)
        await ImageFetcher(client, credentials=credentials.find).ensure(private_image, None)
    await builder.remove_images(shop.app)

    shop.write_file("Dockerfile", f"FROM {private_image}\nCOPY file /copy\n")
    with pytest.raises(IarnetError) as refused:
        await shop.build(shop.builder(allowlist=HostAllowlist((registry.address,))))
    assert "iarnet admin registries set" in refused.value.hint
    lines: list[str] = []
    built = await shop.build(builder, lines)
    assert shop.run(built.image, "cat", "/file") == "one"
    assert PASSWORD not in "\n".join(lines)


async def test_a_wrong_credential_and_a_stopped_registry_name_the_next_step(
    shop: BuildFixture,
    builder: DockerBuilder,
    registry: PrivateRegistry,
    credentials: RegistryCredentials,
    architecture: str,
) -> None:
    image, images = await build(shop, builder), create_images(credentials, registry.address)
    await RegistryClient(credentials).verify_credential(registry.credential)
    wrong = replace(registry.credential, password="not the password")
    await credentials.save(wrong)
    for attempt in (
        RegistryClient(credentials).verify_credential(wrong),
        images.ensure(image, builder, architecture),
        builder.push_image(image, f"{registry.address}/acme/web:1"),
    ):
        with pytest.raises(ImageUnavailable) as raised:
            await attempt
        assert f"iarnet admin registries set {registry.address}" in raised.value.hint
        assert wrong.password not in str(raised.value.details())
    assert shop.images() == [image]

    registry.stop()
    with pytest.raises(ProviderError, match="unreachable") as stopped:
        await images.ensure(image, builder, architecture)
    assert stopped.value.retryable


async def test_the_pool_builds_on_an_engine_of_the_architecture_and_survives_its_outage(
    shop: BuildFixture, registry: PrivateRegistry, credentials: RegistryCredentials, architecture: str, tmp_path: Path
) -> None:
    stopped = f"unix://{tmp_path}/stopped.sock"
    engines = [BuildEngine("idle", stopped, architecture, is_active=False), BuildEngine("box", HOST, architecture)]

    async def list_engines() -> list[BuildEngine]:
        return engines

    pool = BuilderPool(
        lambda address: DockerBuilder(
            address, shop.sources, DOWNLOADER, clock=lambda: NOW, credentials=credentials.find
        ),
        list_engines,
    )
    pool.use_local_engine(BuildEngine("local", stopped, "s390x"))
    shop.write_file("Dockerfile", f"FROM {BASE}\nCOPY Dockerfile /\n")
    request, lines = await shop.request(shop.builder()), list[str]()
    await pool.build(request.model_copy(update={"architectures": (architecture,)}), lines.append)
    assert lines[0] == "Building on provider box"
    images, source = create_images(credentials, registry.address), pool.for_architecture(architecture)
    await images.ensure(request.image, source, architecture)
    await images.ensure(BASE, shop.builder(credentials=credentials.find), architecture)
    base = await images.resolve(shop.app, BASE, architecture)

    engines.pop()
    # A provider must not conclude that it should pull a built image.
    with pytest.raises(ProviderUnavailable):
        await source.has_image(request.image)
    for image in (request.image, BASE):
        await images.check(shop.app, image, source, architecture)
        await images.ensure(image, source, architecture)
    assert (await images.resolve(shop.app, BASE, architecture)).reference == base.reference
