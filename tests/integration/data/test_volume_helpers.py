"""Reading, writing and copying volumes through helpers on a real engine."""

import asyncio
import json
from collections.abc import AsyncIterator
from contextlib import aclosing, closing
from dataclasses import dataclass
from datetime import UTC, datetime
from functools import partial
from pathlib import Path
from typing import Any

import pytest

from iarnet.data.volumes.lifecycle import VolumeHelpers
from iarnet.data.volumes.mounts import MountedVolumes, copy_verified, index_target, send_changes
from iarnet.errors import ImageUnavailable, InsufficientCapacity, NotFound, ProviderError, ProviderRefused
from iarnet.models.source import GitSource
from iarnet.models.volume_helper import HelperVolume, VolumeHelper
from iarnet.providers.base import Provider
from iarnet.providers.builds.unavailable_builder import UnavailableImageBuilder
from iarnet.providers.docker.container_spec import volume_labels
from iarnet.providers.exec_result import collect_exec_result
from iarnet.store.sql import SqlStore
from tests.support.providers.kubernetes_cluster import KubernetesCluster
from tests.support.providers.kubernetes_harness import kubernetes_harness
from tests.support.providers.provider_harness import DockerHarness, SingleImageSource, docker_harness
from tests.support.stores import new_store
from tests.support.traffic.gateway_doubles import SingleItemRegistry

pytestmark = pytest.mark.needs("docker")

SOURCE, TARGET, SMALL = "db/source", "db/target", "db/small"
MIB = 1 << 20

_CREATE_TREE = r"""
import os, socket
os.makedirs("private/empty")
open("private/data", "wb").write(os.urandom(9 << 20))
open(b"odd \xff\n name", "w").write("text")
open("empty", "w").close()
with open("sparse", "wb") as file:
    file.seek(1 << 36); file.write(b"middle"); file.truncate(1 << 37)
os.link("private/data", "second-name")
os.symlink("/etc/passwd", "link")
os.mkfifo("pipe")
socket.socket(socket.AF_UNIX).bind("socket")
os.setxattr("empty", "user.note", b"\0kept")
for path, mode in ((".", 0o750), ("private", 0o700), ("private/data", 0o6755), ("link", 0)):
    os.lchown(path, 999, 70)
    if mode: os.chmod(path, mode)
os.utime("empty", (1, 1_000_000))
"""
# Written independently of the agent's checksum.
_DESCRIBE_TREE = r"""
import hashlib, json, os, stat
def describe(path):
    s = os.lstat(path)
    found = [s.st_mode, s.st_uid, s.st_gid, s.st_mtime_ns]
    if stat.S_ISLNK(s.st_mode):
        found.append(os.readlink(path))
    if stat.S_ISREG(s.st_mode):
        with open(path, "rb") as file:
            file.seek(1 << 36 if s.st_size > 1 << 36 else 0)
            found += [s.st_size, s.st_nlink, s.st_blocks < 50_000, hashlib.md5(file.read(16 << 20)).hexdigest()]
        found += [os.getxattr(path, name).hex() for name in os.listxattr(path) if name.startswith("user.")]
    return found
paths = ["."] + [f"{parent}/{name}" for parent, a, b in os.walk(".") for name in a + b if name != "socket"]
print(json.dumps({path: describe(path) for path in paths}))
"""


@dataclass
class Site:
    """One provider, and a writable helper with all volumes."""

    harness: DockerHarness
    store: SqlStore
    helpers: VolumeHelpers

    def get(self, provider_id: str) -> Provider:
        return self.harness.provider

    def all(self) -> list[Provider]:
        return [self.harness.provider]

    def describe_helper(self, *keys: str, **fields: Any) -> VolumeHelper:
        return VolumeHelper(
            app=self.harness.app,
            provider_id=self.harness.provider.info.id,
            volumes=tuple(HelperVolume(key=key) for key in keys),
            **{"workflow_id": "change.shop", "run_id": "run"} | fields,
        )


@pytest.fixture(scope="module")
async def site(tmp_path_factory: pytest.TempPathFactory) -> AsyncIterator[Site]:
    store = await new_store(tmp_path_factory.mktemp("helpers") / "iarnet.db", partial(datetime.now, UTC))
    async with docker_harness() as harness:
        await store.apps.create(harness.app, GitSource(url="https://example.com/shop.git"))
        harness.client.create_volume(
            harness.names.volume(harness.app, *SMALL.split("/")),
            driver_opts={"type": "tmpfs", "device": "tmpfs", "o": "size=1m"},
            labels=volume_labels(harness.owner, harness.app, "db"),
        )
        site = Site(harness, store, None)  # type: ignore[arg-type]
        site.helpers = VolumeHelpers(store, site, SingleImageSource("", []), harness.owner)
        yield site
    await store.aclose()


@pytest.fixture(scope="module")
async def shared_helper(site: Site) -> MountedVolumes:
    return await site.helpers.start(site.describe_helper(SOURCE, TARGET, SMALL, writable=True, purpose="shared"))


@pytest.fixture
async def volumes(shared_helper: MountedVolumes) -> MountedVolumes:
    for key in shared_helper.keys:
        await run_python(
            shared_helper, key, "import subprocess; subprocess.run('find . -mindepth 1 -delete'.split())"
        )
    await run_python(shared_helper, SOURCE, _CREATE_TREE)
    return shared_helper


async def run_python(volumes: MountedVolumes, key: str, code: str) -> str:
    program = f"import os; os.chdir({volumes.helper.mount_paths[key]!r})\n{code}"
    result = await collect_exec_result(await volumes.runner.execute(volumes.helper.name, ["python3", "-c", program]))
    assert result.exit_code == 0, result.output
    return result.output


async def describe(volumes: MountedVolumes, key: str) -> dict[str, Any]:
    return dict(json.loads(await run_python(volumes, key, _DESCRIBE_TREE)))


async def test_archive_preserves_everything_and_replaces_the_content(site: Site, volumes: MountedVolumes) -> None:
    await run_python(volumes, TARGET, "open('old', 'w').close()")
    async with site.helpers.open(site.describe_helper(SOURCE)) as reader:
        await volumes.import_archive(TARGET, reader.export_archive(SOURCE, allow_changes=False))
        with pytest.raises(ProviderError, match="Read-only"):
            await reader.import_archive(SOURCE, volumes.export_archive(TARGET))
    assert await describe(volumes, TARGET) == await describe(volumes, SOURCE)
    assert await volumes.select(TARGET).compute_checksum() == await volumes.select(SOURCE).compute_checksum()
    assert await site.store.volume_helpers.list_helpers() == [volumes.helper]


async def test_second_pass_sends_only_changed_blocks(volumes: MountedVolumes) -> None:
    source, target = volumes.select(SOURCE), volumes.select(TARGET)
    first = await copy_verified(source, target)
    assert await describe(volumes, TARGET) == await describe(volumes, SOURCE)
    changes = """
import shutil
before = os.stat("private/data")
with open("private/data", "r+b") as file:
    file.seek(5 << 20); file.write(b"changed")
    file.seek(1 << 20); file.write(bytes(1 << 16))
os.utime("private/data", ns=(before.st_atime_ns, before.st_mtime_ns))
os.rmdir("private/empty"); os.symlink("..", "private/empty")
os.unlink("link"); os.makedirs("link/inner")
os.unlink("pipe"); os.removexattr("empty", "user.note"); os.truncate("sparse", 5)
"""
    await run_python(volumes, SOURCE, changes)
    await index_target(source, target)
    second = await send_changes(source, target)
    assert await describe(volumes, TARGET) == await describe(volumes, SOURCE)
    assert second.is_stable
    assert 0 < second.sent_bytes < 100_000
    assert first != second.checksum == await target.compute_checksum()


async def test_slow_reader_gets_the_whole_archive(volumes: MountedVolumes) -> None:
    """An engine drops what is unread two seconds after a command has exited."""
    size = sum([len(chunk) async for chunk in volumes.export_archive(SOURCE)])
    received, has_paused = 0, False
    async for chunk in volumes.export_archive(SOURCE):
        received += len(chunk)
        if not has_paused and size - received < 2 * MIB:
            has_paused = await asyncio.sleep(3, True)
    assert received == size > 9 * MIB


async def test_full_target_is_reported(volumes: MountedVolumes) -> None:
    assert (await volumes.select(SMALL).measure()).free_bytes == MIB
    await run_python(volumes, SOURCE, "os.removexattr('empty', 'user.note')")
    with pytest.raises(InsufficientCapacity, match="no space left"):
        await copy_verified(volumes.select(SOURCE), volumes.select(SMALL))
    with pytest.raises(InsufficientCapacity, match="no space left"):
        await volumes.import_archive(SMALL, volumes.export_archive(SOURCE))


async def test_broken_input_fails_the_import(volumes: MountedVolumes) -> None:
    async def cut_off(error: Exception | None) -> AsyncIterator[bytes]:
        chunks = [chunk async for chunk in volumes.export_archive(SOURCE)]
        yield b"".join(chunks)[: 3 * MIB]
        if error:
            raise error

    with pytest.raises(NotFound, match="lost"):
        await volumes.import_archive(TARGET, cut_off(NotFound("lost")))
    with pytest.raises(ProviderRefused, match="Unexpected EOF"):
        await volumes.import_archive(TARGET, cut_off(None))


async def test_sealed_helper_refuses_writes_until_it_is_replaced(site: Site, volumes: MountedVolumes) -> None:
    helper = site.describe_helper(TARGET, writable=True)
    await (target := await site.helpers.start(helper)).compute_checksum(seal=True)
    with pytest.raises(ProviderRefused, match="must not change"):
        await copy_verified(volumes.select(SOURCE), target)
    async with site.helpers.open(helper) as target:
        await copy_verified(volumes.select(SOURCE), target)


async def test_missing_volume_is_not_created_for_reading(site: Site) -> None:
    with pytest.raises(NotFound, match="has no volume"):
        await site.helpers.start(site.describe_helper("db/missing"))
    assert not await site.harness.has_volume("db", "missing")


async def test_image_that_a_cluster_lacks_names_the_setting(kube: KubernetesCluster, tmp_path: Path) -> None:
    store = await new_store(tmp_path / "iarnet.db", partial(datetime.now, UTC))
    async with aclosing(store), kubernetes_harness(kube) as harness:
        await store.apps.create(harness.app, GitSource(url="https://example.com/shop.git"))
        providers, images = SingleItemRegistry(harness.provider), UnavailableImageBuilder()
        helpers = VolumeHelpers(store, providers, images, harness.owner, f"{kube.registry}/missing:1")
        helper = VolumeHelper(
            app=harness.app,
            provider_id=harness.provider.info.id,
            volumes=(HelperVolume(key=TARGET),),
            workflow_id="change.shop",
            run_id="run",
            writable=True,
        )
        with pytest.raises(ImageUnavailable, match="missing:1") as raised:
            await helpers.start(helper)
        assert "volumes.helper_image" in raised.value.hint
        assert await harness.provider.list_instances(harness.owner, harness.app) == []


async def test_mirror_follows_every_kind_of_change(site: Site, volumes: MountedVolumes) -> None:
    changes = (
        "pass",
        "os.truncate('private/data', 5 << 20); os.remove('empty'); os.mkdir('empty'); os.rename('sparse', 'moved')",
        "os.truncate('second-name', 9 << 20); os.rmdir('empty'); open('empty', 'w').write('back')",
        "os.remove('private/data'); open('private/data', 'w').write('unlinked'); os.rename('moved', 'sparse')",
        "os.pwrite(os.open('second-name', os.O_WRONLY), os.urandom(70_000), (4 << 20) - 9)",
        "os.truncate('second-name', 3); os.truncate('second-name', 9 << 20)",
    )
    async with site.helpers.open(site.describe_helper(SOURCE, TARGET, writable=True)) as pair:
        for number, change in enumerate(changes):
            await run_python(pair, SOURCE, change)
            assert (await pair.mirror(is_final=number % 2 == 1)).is_stable
            source, target = [json.loads(await run_python(pair, key, _DESCRIBE_TREE)) for key in pair.keys]
            assert source == target


async def test_mirror_finds_a_write_to_a_page_that_was_already_dirty(site: Site, volumes: MountedVolumes) -> None:
    program = (
        "import mmap, sys; file = open(sys.argv[1], 'r+b'); pages = mmap.mmap(file.fileno(), 0)\n"
        "for line in sys.stdin: pages[:3] = line[:3].encode(); print(flush=True)"
    )
    async with site.helpers.open(site.describe_helper(SOURCE, TARGET, writable=True)) as pair:
        command = ["python3", "-c", program, f"{pair.helper.mount_paths[SOURCE]}/private/data"]
        with closing(await pair.runner.execute(pair.helper.name, command, stdin=True)) as writer:
            await writer.write(b"old\n")
            await writer.read()
            # The file is old enough to be skipped before the kernel writes the page back by itself, after 30 s.
            async with asyncio.timeout(120):
                while not (await pair.mirror()).is_idle:  # noqa: ASYNC110 - the condition is a file's age
                    await asyncio.sleep(2)
            for text in ("new", "end"):
                await writer.write(f"{text}\n".encode())
                await writer.read()
                await pair.mirror(is_final=True)
                assert text in await run_python(pair, TARGET, "print(open('private/data', 'rb').read(3))")
