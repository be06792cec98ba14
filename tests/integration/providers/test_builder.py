"""Builds of real repositories on a real engine, with a 1 MB base image."""

import asyncio
import io
import json
import os
import subprocess
import tarfile
import uuid
from collections.abc import AsyncIterator, Iterator
from dataclasses import dataclass, replace
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import docker
import docker.errors
import pytest
import pytest_asyncio

from iarnet.errors import (
    BuildFailed,
    IarnetError,
    ImageUnavailable,
    InsufficientCapacity,
    ProviderRefused,
    ProviderUnavailable,
)
from iarnet.models.component import BuildSpec
from iarnet.models.image import BuildRequest, BuildResult
from iarnet.models.source import GitSource
from iarnet.providers.builds.docker import DockerBuilder
from iarnet.secrets.redaction import Redactor
from iarnet.sources.base import Downloader
from iarnet.sources.downloads import SourceDownloader
from iarnet.sources.git import GitSourceStore
from tests.conftest import skip_missing
from tests.support.providers.provider_harness import docker_harness, instance_spec

pytestmark = pytest.mark.needs("docker")

HOST = os.environ.get("DOCKER_HOST", "unix:///var/run/docker.sock")
BASE = "busybox:stable"
NOW = datetime(2030, 5, 6, 7, 8, 9, tzinfo=UTC)
DOWNLOADER = SourceDownloader(GitSourceStore)


@pytest.fixture(scope="module")
def engine() -> Iterator[docker.APIClient]:
    try:
        client = docker.APIClient(base_url=HOST, version="auto")
        client.inspect_image(BASE)
    except docker.errors.DockerException as error:
        skip_missing(f"a Docker engine with {BASE} ({error})")
    yield client
    client.close()


@dataclass
class BuildFixture:
    """A repository and an application with a unique name, so that concurrent tests don't interfere."""

    app: str
    directory: Path
    sources: GitSourceStore
    engine: docker.APIClient

    def write_file(self, name: str, content: str, mode: int = 0o644) -> None:
        path = self.directory / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(content)
        path.chmod(mode)

    def builder(self, downloader: Downloader = DOWNLOADER, **options: Any) -> DockerBuilder:
        return DockerBuilder(HOST, self.sources, downloader, clock=lambda: NOW, **options)

    async def request(self, builder: DockerBuilder, subdir: str = "", **build: Any) -> BuildRequest:
        await asyncio.to_thread(self._commit)
        git = GitSource(url=f"file://{self.directory}")
        commit = await self.sources.resolve(git)
        tree = (await self.sources.fetch(self.app, git, commit)).tree
        spec = BuildSpec(**build)
        root = await self.sources.tree(self.app, tree)
        image = builder.image_name_for(self.app, root.subtree(subdir) if subdir else root, spec)
        root.close()
        return BuildRequest(app=self.app, component="web", tree=tree, subdir=subdir, build=spec, image=image)

    async def build(
        self, builder: DockerBuilder | None = None, lines: list[str] | None = None, **build: Any
    ) -> BuildResult:
        builder = builder or self.builder()
        request = await self.request(builder, **build)
        return await builder.build(request, (lines if lines is not None else []).append)

    def run(self, image: str, *command: str) -> str:
        container = self.engine.create_container(image, list(command) or None, network_disabled=True)["Id"]
        try:
            self.engine.start(container)
            self.engine.wait(container)
            return bytes(self.engine.logs(container)).decode()
        finally:
            self.engine.remove_container(container, force=True)

    def images(self) -> list[str]:
        found = self.engine.images(filters={"label": f"iarnet.app={self.app}"})
        return [name for image in found for name in image["RepoTags"] or []]

    def _commit(self) -> None:
        identity = ("-c", "user.name=Ada", "-c", "user.email=ada@example.org")
        for args in (("init", "-q"), ("add", "-A"), (*identity, "commit", "-q", "--allow-empty", "-m", "change")):
            subprocess.run(["git", *args], cwd=self.directory, check=True)


@pytest_asyncio.fixture
async def shop(tmp_path: Path, engine: docker.APIClient) -> AsyncIterator[BuildFixture]:
    app = f"t-{uuid.uuid4().hex[:10]}"
    (tmp_path / "shop").mkdir()
    test_app = BuildFixture(app, tmp_path / "shop", GitSourceStore(tmp_path / "sources", allow_file=True), engine)
    yield test_app
    await test_app.builder().remove_images(app)
    assert not test_app.images()


async def test_image_of_another_application_is_refused_under_any_name(shop: BuildFixture) -> None:
    shop.write_file("Dockerfile", f"ARG B=unused\nFROM ${{B:-{BASE}}} AS on-linux\nFROM on-$TARGETOS\n")
    built = await shop.build(dockerfile="Dockerfile", args={"B": ""})
    alias = f"{shop.app}-alias"
    shop.engine.tag(built.image, alias)
    other = replace(shop, app=f"{shop.app}-other")
    for text in (
        f"FROM {alias}",
        f"FROM {BASE}\nCOPY --from={alias} /bin /x",
        f"FROM {BASE}\nRUN --mount=from={alias},target=/x true",
        f"ARG B={BASE}\nFROM ${{B:-{built.image}}}",
    ):
        other.write_file("Dockerfile", text)
        with pytest.raises(BuildFailed, match="is private to it"):
            await other.build(dockerfile="Dockerfile", args={"B": ""})
    async with docker_harness() as harness:
        image_id = built.digest.removeprefix("sha256:")
        for image in (alias, built.digest, image_id[:10]):
            with pytest.raises(ProviderRefused, match=r"is private to it|is an image ID") as error:
                await harness.provider.deploy(instance_spec(harness, image=image))
            assert error.value.where == "web.image"


async def test_health_check_of_an_image_runs_at_most_once_a_second(shop: BuildFixture) -> None:
    async with docker_harness() as harness:
        ours = replace(shop, app=harness.app)
        ours.write_file("Dockerfile", f"FROM {BASE}\nHEALTHCHECK --interval=1ms --retries=7 CMD true\n")
        built = await ours.build(dockerfile="Dockerfile")
        harness.image_tags.append(built.image)
        instance = await harness.provider.deploy(instance_spec(harness, image=built.image))
        check = shop.engine.inspect_container(instance.id)["Config"]["Healthcheck"]
    assert check == {"Test": ["CMD-SHELL", "true"], "Interval": 10**9, "Retries": 7}


async def test_full_disk_refuses_only_new_builds(shop: BuildFixture, tmp_path: Path) -> None:
    shop.write_file("Dockerfile", f"FROM {BASE}\n")
    await shop.build(dockerfile="Dockerfile")
    assert (await shop.build(shop.builder(min_free_bytes=1 << 60), dockerfile="Dockerfile")).cached
    shop.write_file("more", "x")
    for data_dir, where in ((None, shop.engine.info()["DockerRootDir"]), (tmp_path, str(tmp_path))):
        with pytest.raises(InsufficientCapacity, match="nearly full") as error:
            await shop.build(shop.builder(min_free_bytes=1 << 60, data_dir=data_dir), dockerfile="Dockerfile")
        assert error.value.where == where


# Failed builds.


async def test_failed_step_is_reported_with_its_output(shop: BuildFixture) -> None:
    shop.write_file(
        "Dockerfile", f"FROM {BASE}\nRUN echo one\nRUN echo before; printf '\\033[31mred\\033[0m\\n' >&2; exit 3\n"
    )
    with pytest.raises(BuildFailed) as error:
        await shop.build(dockerfile="Dockerfile")
    assert "step [3/3] RUN" in error.value.message
    assert "code: 3" in error.value.message
    assert error.value.component == "web"
    assert error.value.where == "Dockerfile"
    assert "before" in error.value.log
    assert "red" in error.value.log
    assert not shop.images()


@pytest.mark.parametrize(
    ("text", "hint"),
    [
        ("COPY nothing /x", "build context"),
        ("RUN no-such-program", "base image"),
        ("RUN --mount=type=secret,id=x,required=true true", "--secret COMPONENT.build.ID=NAME"),
    ],
)
async def test_failure_has_matching_hint(shop: BuildFixture, text: str, hint: str) -> None:
    shop.write_file("Dockerfile", f"FROM {BASE}\n{text}\n")
    with pytest.raises(BuildFailed) as error:
        await shop.build(dockerfile="Dockerfile")
    assert hint in error.value.hint, error.value.details()


@pytest.mark.parametrize(
    ("text", "where"), [("FROM busybox\nFOO bar\n", "Dockerfile:2"), ("", "Dockerfile"), ("RUN x\n", "Dockerfile")]
)
async def test_rejects_invalid_dockerfile(shop: BuildFixture, text: str, where: str) -> None:
    shop.write_file("Dockerfile", text)
    with pytest.raises(BuildFailed) as error:
        await shop.build(dockerfile="Dockerfile")
    assert error.value.where == where


async def test_missing_base_image_raises_image_unavailable(shop: BuildFixture) -> None:
    shop.write_file("Dockerfile", "FROM nowhere.invalid/none:1\n")
    with pytest.raises(ImageUnavailable, match=r"nowhere\.invalid/none:1") as error:
        await shop.build(dockerfile="Dockerfile")
    assert "builds.base_images" in error.value.hint


async def test_missing_dockerfile_or_target_fails(shop: BuildFixture) -> None:
    shop.write_file("Dockerfile", f"FROM {BASE}\n")
    with pytest.raises(BuildFailed, match="was not found in the repository"):
        await shop.build(dockerfile="docker/Dockerfile")
    with pytest.raises(BuildFailed, match="production"):
        await shop.build(dockerfile="Dockerfile", target="production")


async def test_rejects_dockerfile_symlink_out_of_repository(shop: BuildFixture) -> None:
    (shop.directory / "Dockerfile").symlink_to("/etc/passwd")
    with pytest.raises(BuildFailed, match="was not found in the repository"):
        await shop.build(dockerfile="Dockerfile")


async def test_unreachable_engine_raises_provider_unavailable(shop: BuildFixture, tmp_path: Path) -> None:
    shop.write_file("Dockerfile", f"FROM {BASE}\n")
    builder = DockerBuilder(f"unix://{tmp_path}/none.sock", shop.sources, DOWNLOADER, clock=lambda: NOW)
    with pytest.raises(ProviderUnavailable):
        await shop.build(builder, dockerfile="Dockerfile")


async def test_build_times_out(shop: BuildFixture) -> None:
    shop.write_file("Dockerfile", f"FROM {BASE}\nRUN sleep 987\n")
    with pytest.raises(BuildFailed, match="timed out after 3 s") as error:
        await shop.build(shop.builder(timeout_s=3), dockerfile="Dockerfile")
    assert "sleep 987" in error.value.message
    await _wait_for_exit(shop.engine, "sleep 987")


async def test_cancelling_ends_the_build_on_the_engine(shop: BuildFixture) -> None:
    shop.write_file("Dockerfile", f"FROM {BASE}\nRUN echo here && sleep 876\n")
    reached = asyncio.Event()
    builder = shop.builder()
    request = await shop.request(builder, dockerfile="Dockerfile")
    task = asyncio.create_task(builder.build(request, lambda line: reached.set() if line == "here" else None))
    await asyncio.wait({task, asyncio.create_task(reached.wait())}, return_when=asyncio.FIRST_COMPLETED)
    assert not task.done(), task.result()
    task.cancel()
    with pytest.raises(asyncio.CancelledError):
        await task
    await _wait_for_exit(shop.engine, "sleep 876")
    assert not shop.images()


# Successful builds.


async def test_build_returns_labeled_image_and_log(shop: BuildFixture) -> None:
    shop.write_file("Dockerfile", f'FROM {BASE}\nCOPY . /app\nRUN echo {shop.app}\nCMD ["cat", "/app/word.txt"]\n')
    shop.write_file("word.txt", "hello\n")
    lines: list[str] = []
    result = await shop.build(lines=lines, dockerfile="Dockerfile")
    assert not result.cached
    assert result.duration_s > 0
    assert shop.app in lines
    assert "FROM" in lines[0]
    assert result.log == tuple(lines)
    assert shop.run(result.image) == "hello\n"
    config = shop.engine.inspect_image(result.image)
    assert config["Id"] == result.digest
    assert config["Config"]["Labels"]["iarnet.app"] == shop.app
    assert sorted(shop.run(result.image, "ls", "/app").split()) == ["Dockerfile", "word.txt"]


async def test_log_shows_padded_step_numbers_of_a_long_dockerfile(shop: BuildFixture) -> None:
    shop.write_file("Dockerfile", f"FROM {BASE}\nRUN echo {shop.app} && false\n" + "RUN true\n" * 8)
    lines: list[str] = []
    with pytest.raises(BuildFailed):
        await shop.build(lines=lines, dockerfile="Dockerfile")
    assert f"[ 2/10] RUN echo {shop.app} && false" in lines[: lines.index(shop.app)]
    assert "FROM" in lines[0]


@pytest.mark.parametrize(
    "instructions", [f"FROM scratch\nCOPY --from={BASE} / /\n", f"FROM {BASE}\n"], ids=["unnumbered", "padded"]
)
async def test_log_shows_base_image_that_a_concurrent_build_has_named(shop: BuildFixture, instructions: str) -> None:
    shop.write_file("first/Dockerfile", f"{instructions}RUN echo {shop.app} && sleep 765\n" + "RUN true\n" * 8)
    shop.write_file("second/Dockerfile", f"FROM {BASE}\nRUN echo {shop.app}\n")
    builder, reached = shop.builder(), asyncio.Event()
    request = await shop.request(builder, context="first", dockerfile="first/Dockerfile")
    first = asyncio.create_task(builder.build(request, lambda line: reached.set() if line == shop.app else None))
    await asyncio.wait({first, asyncio.create_task(reached.wait())}, return_when=asyncio.FIRST_COMPLETED)
    assert not first.done(), first.result()
    try:
        result = await shop.build(context="second", dockerfile="second/Dockerfile")
    finally:
        first.cancel()
        await asyncio.wait({first})
    assert "FROM" in result.log[0]


async def test_unchanged_context_is_not_rebuilt(shop: BuildFixture) -> None:
    shop.write_file("web/Dockerfile", f"FROM {BASE}\nCOPY . /app\n")
    first = await shop.build(context="web", dockerfile="web/Dockerfile")
    shop.write_file("api/main.py", "1")
    again = await shop.build(context="web", dockerfile="web/Dockerfile")
    assert again == first.model_copy(update={"cached": True, "duration_s": 0, "log": ()})
    shop.write_file("web/word.txt", "2")
    changed = await shop.build(context="web", dockerfile="web/Dockerfile")
    assert not changed.cached
    assert changed.image != first.image


async def test_dockerfile_outside_context_affects_tag(shop: BuildFixture) -> None:
    shop.write_file("docker/web.Dockerfile", f"FROM {BASE}\nCMD echo one\n")
    shop.write_file("web/x", "x")
    first = await shop.build(context="web", dockerfile="docker/web.Dockerfile")
    shop.write_file("docker/web.Dockerfile", f"FROM {BASE}\nCMD echo two\n")
    second = await shop.build(context="web", dockerfile="docker/web.Dockerfile")
    assert (shop.run(first.image), shop.run(second.image)) == ("one\n", "two\n")


async def test_rebuilds_unlabeled_image_with_same_tag(shop: BuildFixture) -> None:
    shop.write_file("Dockerfile", f"FROM {BASE}\nCMD echo ours\n")
    builder = shop.builder()
    request = await shop.request(builder, dockerfile="Dockerfile")
    name, tag = request.image.split(":")
    shop.engine.tag(BASE, name, tag)
    result = await builder.build(request, lambda line: None)
    assert not result.cached
    assert shop.run(request.image) == "ours\n"


async def test_concurrent_requests_build_once(shop: BuildFixture) -> None:
    shop.write_file("Dockerfile", f"FROM {BASE}\nRUN echo {uuid.uuid4()}\n")
    builder = shop.builder()
    request = await shop.request(builder, dockerfile="Dockerfile")
    results = await asyncio.gather(*(builder.build(request, lambda line: None) for _ in range(3)))
    assert sorted(r.cached for r in results) == [False, True, True]


async def test_builds_generated_dockerfile_in_nested_directory(shop: BuildFixture) -> None:
    shop.write_file("apps/shop/web/word.txt", "deep")
    builder = shop.builder()
    dockerfile = f"FROM {BASE}\nCOPY word.txt /word.txt\nCMD cat /word.txt\n"
    request = await shop.request(builder, subdir="apps/shop", context="web", dockerfile_inline=dockerfile)
    result = await builder.build(request, lambda line: None)
    assert shop.run(result.image) == "deep"


async def test_targets_and_arguments(shop: BuildFixture) -> None:
    shop.write_file(
        "Dockerfile",
        f"ARG BASE={BASE}\nFROM $BASE AS one\nARG WORD=none\nARG TARGETARCH\nARG SITE\n"
        'RUN echo "$WORD $SITE ${TARGETARCH:+arch}" > /word\nCMD cat /word\nFROM one AS two\nCMD echo two\n',
    )
    builder = shop.builder(args={"SITE": "here", "UNUSED": "x"})
    lines: list[str] = []
    result = await shop.build(builder, lines, dockerfile="Dockerfile", target="one", args={"WORD": "given"})
    assert shop.run(result.image) == "given here arch\n"
    assert not [line for line in lines if "not consumed" in line]


async def test_applies_dockerignore(shop: BuildFixture) -> None:
    shop.write_file("Dockerfile", f"FROM {BASE}\nCOPY . /app\nCMD find /app -type f\n")
    for name in ("a.log", "keep.log", "node_modules/x/y.js", "src/secret/key", "src/secret/public", "src/main"):
        shop.write_file(name, "x")
    shop.write_file(
        ".dockerignore", "# comment\n*.log\n!keep.log\n/node_modules/\nsrc/secret\n!src/secret/public\nDockerfile\n"
    )
    result = await shop.build(dockerfile="Dockerfile")
    found = set(shop.run(result.image).split())
    assert found == {"/app/keep.log", "/app/src/secret/public", "/app/src/main", "/app/.iarnet.Dockerfile"}


async def test_dockerfile_specific_ignore_file_takes_precedence(shop: BuildFixture) -> None:
    shop.write_file("web.Dockerfile", f"FROM {BASE}\nCOPY . /app\nCMD find /app -type f\n")
    shop.write_file("a", "x")
    shop.write_file("b", "x")
    shop.write_file(".dockerignore", "a\n")
    shop.write_file("web.Dockerfile.dockerignore", "*\n!a\n")
    result = await shop.build(dockerfile="web.Dockerfile")
    assert set(shop.run(result.image).split()) == {"/app/a", "/app/.iarnet.Dockerfile"}


async def test_files_keep_mode_and_get_build_time(shop: BuildFixture) -> None:
    shop.write_file("run.sh", "#!/bin/sh\necho ran\n", mode=0o755)
    shop.write_file("plain", "x")
    (shop.directory / "link").symlink_to("run.sh")
    (shop.directory / "out").symlink_to("/etc/passwd")
    shop.write_file("Dockerfile", f"FROM {BASE}\nCOPY . /app\nCMD /app/link\n")
    result = await shop.build(dockerfile="Dockerfile")
    assert shop.run(result.image) == "ran\n"
    facts = shop.run(result.image, "stat", "-c", "%a %Y", "/app/run.sh", "/app/plain")
    assert facts.split("\n")[:2] == [f"755 {NOW.timestamp():.0f}", f"644 {NOW.timestamp():.0f}"]
    assert "out" not in shop.run(result.image, "ls", "/app").split()


async def test_base_images_can_be_replaced(shop: BuildFixture) -> None:
    shop.write_file(
        "Dockerfile",
        "FROM --platform=$BUILDPLATFORM company/base:7 AS base\nFROM base\n"
        "COPY --link --from=company/tools /bin/busybox /tool\nRUN --mount=type=cache,target=/c true\nCMD echo fine\n",
    )
    builder = shop.builder(base_images={"company/base:7": BASE, "company/tools": "busybox:stable"})
    assert shop.run((await shop.build(builder, dockerfile="Dockerfile")).image) == "fine\n"


async def test_supports_common_buildkit_features(shop: BuildFixture) -> None:
    """These are the features that `docker init` uses."""
    shop.write_file("word.txt", "hello\n")
    shop.write_file(
        "Dockerfile",
        f"# syntax=docker/dockerfile:1\nFROM --platform=$BUILDPLATFORM {BASE}\n"
        "RUN --mount=type=cache,target=/c --mount=type=bind,source=word.txt,target=word.txt cat word.txt > /one\n"
        "RUN --mount=type=secret,id=none,target=/s test ! -s /s\nCOPY --chmod=700 word.txt /two\n"
        'CMD cat /one /two; stat -c "%a" /two\n',
    )
    assert shop.run((await shop.build(dockerfile="Dockerfile")).image) == "hello\nhello\n700\n"


async def test_cache_mounts_are_private_to_application(shop: BuildFixture, tmp_path: Path) -> None:
    other = BuildFixture(f"{shop.app}-other", shop.directory, shop.sources, shop.engine)
    for test_app, word in ((shop, "ours"), (other, "theirs"), (shop, "again")):
        step = f"RUN --mount=type=cache,target=/c echo {word} >> /c/words && cp /c/words /words"
        shop.write_file("Dockerfile", f"FROM {BASE}\n{step}\nCMD cat /words\n")
        built = await test_app.build(dockerfile="Dockerfile", args={"BUILDKIT_CACHE_MOUNT_NS": "mine"})
        assert test_app.run(built.image) == ("ours\nagain\n" if word == "again" else f"{word}\n")
    await other.builder().remove_images(other.app)


async def test_rejects_host_network_in_dockerfile(shop: BuildFixture) -> None:
    shop.write_file("Dockerfile", f"FROM {BASE}\nRUN --network=host true\n")
    with pytest.raises(BuildFailed, match="network"):
        await shop.build(dockerfile="Dockerfile")


async def test_supports_heredocs(shop: BuildFixture) -> None:
    shop.write_file(
        "Dockerfile", f'FROM {BASE}\nRUN <<EOF\nset -e\necho "one" > /word\necho two >> /word\nEOF\nCMD cat /word\n'
    )
    assert shop.run((await shop.build(dockerfile="Dockerfile")).image) == "one\ntwo\n"


async def test_applies_network_mode_to_steps(shop: BuildFixture) -> None:
    shop.write_file("Dockerfile", f"FROM {BASE}\nRUN ls /sys/class/net > /nets\nCMD cat /nets\n")
    result = await shop.build(shop.builder(network="none"), dockerfile="Dockerfile")
    assert shop.run(result.image).split() == ["lo"]


async def test_ca_bundle_and_proxy_apply_only_during_build(shop: BuildFixture, tmp_path: Path) -> None:
    bundle = tmp_path / "ca.pem"
    bundle.write_text("a certificate\n")
    shop.write_file(
        "Dockerfile",
        f"FROM {BASE} AS one\nRUN cat $SSL_CERT_FILE > /seen\nFROM one\nUSER nobody\n"
        'RUN cat $PIP_CERT && test "$HTTPS_PROXY" = http://proxy:3128\n'
        "CMD cat /seen; echo $SSL_CERT_FILE $HTTPS_PROXY\n",
    )
    builder = shop.builder(ca_bundle=bundle, proxy="http://proxy:3128")
    assert shop.run((await shop.build(builder, dockerfile="Dockerfile")).image).strip() == "a certificate"


async def test_lines_are_redacted(shop: BuildFixture) -> None:
    shop.write_file("Dockerfile", f"FROM {BASE}\nRUN echo the word is sesame; exit 1\n")
    lines: list[str] = []
    redactor = await Redactor().extend(["sesame"])
    builder = shop.builder(get_redactor=lambda project: redactor)
    with pytest.raises(BuildFailed) as error:
        await shop.build(builder, lines, dockerfile="Dockerfile")
    assert "sesame" not in json.dumps([lines, error.value.details()])
    assert any("***" in line for line in lines)


# Images


async def test_export(shop: BuildFixture) -> None:
    shop.write_file("Dockerfile", f"FROM {BASE}\nCMD true\n")
    builder = shop.builder()
    result = await shop.build(builder, dockerfile="Dockerfile")
    assert await builder.has_image(result.image)
    archive = b"".join([chunk async for chunk in builder.export_image(result.image)])
    with tarfile.open(fileobj=io.BytesIO(archive)) as tar:
        manifest = tar.extractfile("manifest.json")
        assert manifest is not None
        assert json.loads(manifest.read())[0]["RepoTags"] == [result.image]
    assert not await builder.has_image("iarnet/none:1")
    with pytest.raises(ImageUnavailable):
        await anext(builder.export_image("iarnet/none:1"))


async def test_remove_images_keeps_images_in_use(shop: BuildFixture) -> None:
    shop.write_file("Dockerfile", f"FROM {BASE}\nCOPY . /app\nCMD sleep 60\n")
    builder = shop.builder()
    used = await shop.build(builder, dockerfile="Dockerfile")
    shop.write_file("more", "x")
    await shop.build(builder, dockerfile="Dockerfile")
    container = shop.engine.create_container(used.image)["Id"]
    shop.engine.start(container)
    try:
        await builder.remove_images(shop.app)
        assert shop.images() == [used.image]
    finally:
        shop.engine.remove_container(container, force=True)


async def test_leaves_no_temporary_files(shop: BuildFixture, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    scratch = tmp_path / "scratch"
    scratch.mkdir()
    monkeypatch.setattr("tempfile.tempdir", str(scratch))
    shop.write_file("Dockerfile", f"FROM {BASE}\nRUN false\n")
    with pytest.raises(IarnetError):
        await shop.build(dockerfile="Dockerfile")
    assert not list(scratch.iterdir())


async def _wait_for_exit(engine: docker.APIClient, command: str) -> None:
    """Wait until no container runs the command."""

    def running() -> bool:
        return any(command in container["Command"] for container in engine.containers())

    async with asyncio.timeout(30):
        while await asyncio.to_thread(running):  # noqa: ASYNC110
            await asyncio.sleep(0.1)


async def test_overlay_is_added_on_top_of_built_image(shop: BuildFixture) -> None:
    """An overlay includes ignored files and files outside the build context."""
    shop.write_file(
        "app/Dockerfile", f'FROM {BASE}\nCOPY . /srv\nUSER 1000\nWORKDIR /srv\nCMD ["cat", "own", "conf", "[a]"]\n'
    )
    shop.write_file("app/own", "own\n")
    shop.write_file("app/.dockerignore", "conf\n")
    shop.write_file("app/conf", "ignored\n")
    shop.write_file("more/[a]", "outside\n")
    request = await shop.request(
        shop.builder(),
        context="app",
        dockerfile="app/Dockerfile",
        overlay=(("app/conf", "/srv/conf"), ("more", "/srv")),
    )
    built = await shop.builder().build(request, [].append)
    assert shop.run(built.image) == "own\nignored\noutside\n"
    shop.write_file("more/[a]", "changed\n")
    again = await shop.request(
        shop.builder(),
        context="app",
        dockerfile="app/Dockerfile",
        overlay=(("app/conf", "/srv/conf"), ("more", "/srv")),
    )
    assert again.image != request.image
    changed = await shop.builder().build(again, [].append)
    assert shop.run(changed.image) == "own\nignored\nchanged\n"
