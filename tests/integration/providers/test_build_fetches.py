"""What a build may fetch: `ADD` URLs, registries and `ONBUILD` instructions, against servers on loopback."""

import gzip
import hashlib
import io
import json
import socket
import ssl
import tarfile
import threading
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field, replace
from functools import partial
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any

import docker.errors
import pytest

from iarnet.errors import BuildFailed, ImageUnavailable, InvalidUrl, SourceError
from iarnet.providers.builds.docker import DockerBuilder
from iarnet.providers.docker.images import ImageFetcher
from iarnet.providers.docker_engine.client import connect_docker_engine
from iarnet.runtime.ssrf_guard import HostAllowlist
from iarnet.sources.base import RemoteSource
from iarnet.sources.downloads import SourceDownloader
from iarnet.sources.git import GitSourceStore
from tests.integration.providers.test_builder import BASE, HOST, BuildFixture, engine, shop
from tests.integration.sources.test_git import GitHttpServer, Repo, git_server, repo
from tests.support.providers.provider_harness import docker_harness
from tests.support.traffic.certificate_signer import Signer

__all__ = ["engine", "git_server", "repo", "shop"]  # fixtures

pytestmark = pytest.mark.needs("docker")

_MANIFEST_TYPE = "application/vnd.docker.distribution.manifest.v2+json"


@dataclass
class WebServer:
    """Serves `files` by path. A string is the target of a redirect, and None never responds."""

    files: dict[str, bytes | str | None] = field(default_factory=dict)
    requests: list[str] = field(default_factory=list)
    stopping: threading.Event = field(default_factory=threading.Event)
    port: int = 0

    @property
    def host(self) -> str:
        return f"127.0.0.1:{self.port}"

    def add_image(self, name: str, architecture: str, **config: Any) -> str:
        """Serve an image with one file, `/word`, as a registry does. Return its reference."""
        layer = io.BytesIO()
        with tarfile.open(fileobj=layer, mode="w") as archive:
            info = tarfile.TarInfo("word")
            info.size = len(name)
            archive.addfile(info, io.BytesIO(name.encode()))
        rootfs = {"type": "layers", "diff_ids": [_digest(layer.getvalue())]}
        image = json.dumps({"os": "linux", "architecture": architecture, "config": config, "rootfs": rootfs})
        blobs = {
            "container.image.v1+json": image.encode(),
            "image.rootfs.diff.tar.gzip": gzip.compress(layer.getvalue()),
        }
        first, *layers = (
            {"mediaType": f"application/vnd.docker.{kind}", "size": len(blob), "digest": _digest(blob)}
            for kind, blob in blobs.items()
        )
        manifest = json.dumps({"schemaVersion": 2, "mediaType": _MANIFEST_TYPE, "config": first, "layers": layers})
        self.files["/v2/"] = b"{}"
        self.files |= {f"/v2/{name}/blobs/{_digest(blob)}": blob for blob in blobs.values()}
        self.files |= {f"/v2/{name}/manifests/{tag}": manifest.encode() for tag in ("1", _digest(manifest.encode()))}
        return f"{self.host}/{name}:1"


class _Handler(BaseHTTPRequestHandler):
    web: WebServer

    def do_GET(self) -> None:
        self.web.requests.append(self.path)
        content = self.web.files.get(self.path, b"")
        if content is None:
            self.web.stopping.wait(60)
            return
        body = content if isinstance(content, bytes) else b""
        self.send_response(302 if isinstance(content, str) else 200 if content else 404)
        self.send_header(*(("Location", content) if isinstance(content, str) else ("Content-Type", _MANIFEST_TYPE)))
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        if self.command == "GET":
            self.wfile.write(body)

    do_HEAD = do_GET

    def log_message(self, *_: object) -> None:
        pass


@contextmanager
def _serve(tls: ssl.SSLContext | None = None) -> Iterator[WebServer]:
    web = WebServer({"/word.txt": b"hello\n"})
    with ThreadingHTTPServer(("127.0.0.1", 0), type("Handler", (_Handler,), {"web": web})) as server:
        if tls:
            server.socket = tls.wrap_socket(server.socket, server_side=True)
        web.port = server.server_address[1]
        thread = threading.Thread(target=server.serve_forever, args=(0.02,), daemon=True)
        thread.start()
        yield web
        web.stopping.set()
        server.shutdown()
        thread.join()


@pytest.fixture
def allowed(engine: docker.APIClient) -> Iterator[WebServer]:
    with _serve() as web:
        yield web
    for image in engine.images():
        for name in (*(image["RepoTags"] or ()), *(image["RepoDigests"] or ())):
            if name.startswith(f"{web.host}/"):
                with suppress(docker.errors.NotFound):
                    engine.remove_image(name)


@pytest.fixture
def private() -> Iterator[WebServer]:
    with _serve() as web:
        yield web
    assert web.requests == []


def _digest(content: bytes) -> str:
    return f"sha256:{hashlib.sha256(content).hexdigest()}"


def _downloader(*hosts: str, allow_http: bool = True, **options: Any) -> SourceDownloader:
    store = partial(GitSourceStore, allow_http=allow_http, allowlist=HostAllowlist(hosts))
    return SourceDownloader(store, HostAllowlist(hosts), allow_http=allow_http, **options)


def _builder(shop: BuildFixture, *hosts: str, **options: Any) -> DockerBuilder:
    return shop.builder(_downloader(*hosts, **options), allowlist=HostAllowlist(hosts))


async def _download(downloader: SourceDownloader, *urls: str, checksum: str = "") -> None:
    await downloader.download([RemoteSource(url, checksum) for url in urls], io.BytesIO(), mtime=0)


async def test_build_cannot_reach_a_private_host(shop: BuildFixture, allowed: WebServer, private: WebServer) -> None:
    allowed.files["/moved"] = f"http://{private.host}/word.txt"
    for text in (
        f"ADD http://{private.host}/word.txt /x",
        f"ADD http://localhost:{private.port}/word.txt /x",
        f"ADD http://{private.host}/repo.git#main /x",
        f"ADD http://{allowed.host}/moved /x",
        f"ARG A=ht\nENV B=${{A}}tp://{private.host}\nADD $B/word.txt /x",
        f"FROM {private.host}/image",
        f"COPY --from={private.host}/image /a /b",
        f"RUN --mount=from={private.host}/image,target=/x true",
    ):
        shop.write_file("Dockerfile", f"FROM {BASE}\n{text}\n")
        with pytest.raises(BuildFailed, match="private network") as error:
            await shop.build(_builder(shop, allowed.host), dockerfile="Dockerfile")
        assert f":{private.port} to builds.allowed_hosts" in error.value.hint
        assert error.value.where == "Dockerfile"


async def test_engine_does_not_fetch_what_the_node_took_for_something_else(
    shop: BuildFixture, private: WebServer
) -> None:
    for text in (
        f"RUN true <<EOF\nADD http://{private.host}/word.txt /x\nEOF\nRUN false",
        f"ENV A={'x' * 5000}\nENV B=${{A:+http://{private.host}/word.txt}}\nADD $B /x\nRUN false",
    ):
        shop.write_file("Dockerfile", f"FROM {BASE}\n{text}\n")
        with pytest.raises(BuildFailed):
            await shop.build(dockerfile="Dockerfile")


async def test_adds_files_over_https_and_git_repositories(
    repo: Repo, git_server: GitHttpServer, shop: BuildFixture, tmp_path: Path
) -> None:
    signer, tls = Signer(), ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    (tmp_path / "ca.pem").write_text(signer.pem)
    (tmp_path / "server.pem").write_text("".join(signer.sign("localhost")))
    tls.load_cert_chain(tmp_path / "server.pem")
    checksum = _digest(b"hello\n")
    with _serve(tls) as web:
        web.files["/latest.txt?a=1"] = "/word.txt"
        shop.write_file("local", "local\n")
        shop.write_file(
            "Dockerfile",
            f"FROM {BASE}\nARG SITE=https://localhost:{web.port}\nCOPY . /context\n"
            f"ADD --checksum={checksum} $SITE/latest.txt?a=1 /files/\nADD --chmod=755 $SITE/word.txt /files/named\n"
            f"ARG FILE=local\nADD $FILE {git_server.url}/repo/.git#main:web /files/\n",
        )
        builder = _builder(shop, "localhost", f"127.0.0.1:{git_server.port}", ca_bundle=tmp_path / "ca.pem")
        built = await shop.build(builder, dockerfile="Dockerfile")
    listing = shop.run(built.image, "sh", "-c", "cd /files; stat -c '%n %a' *; cat *; ls -A /context")
    assert listing.splitlines() == [
        *("app.py 644", "latest.txt 600", "local 644", "named 755"),
        *("print('hello')", "hello", "local", "hello"),
        *(".iarnet.Dockerfile", "Dockerfile", "local"),
    ]
    assert shop.images() == [built.image]


async def test_download_checks_checksum_and_encryption(shop: BuildFixture, allowed: WebServer) -> None:
    url, strict = f"http://{allowed.host}/word.txt", _downloader(allowed.host, allow_http=False)
    await _download(strict, url, checksum=_digest(b"hello\n"))
    with pytest.raises(InvalidUrl, match="Plain HTTP"):
        await _download(strict, url)
    shop.write_file("Dockerfile", f"FROM {BASE}\nADD --checksum={_digest(b'other')} {url} /x\n")
    with pytest.raises(BuildFailed, match="checksum doesn't match"):
        await shop.build(shop.builder(strict), dockerfile="Dockerfile")


async def test_downloads_are_limited(allowed: WebServer) -> None:
    allowed.files |= {"/big": bytes(6000), "/silent": None, "/loop": "/loop", "/file": "file:///etc/passwd"}
    site, small = f"http://{allowed.host}", _downloader(allowed.host, max_bytes=10_000)
    await _download(small, f"{site}/big")
    with pytest.raises(SourceError, match="larger than 10,000 bytes"):
        await _download(small, f"{site}/big", f"{site}/big")
    with pytest.raises(SourceError, match="timed out"):
        await _download(replace(small, timeout_s=0.2), f"{site}/silent")
    with pytest.raises(SourceError, match="status 404") as error:
        await _download(small, f"http://user:sesame@{allowed.host}/missing?token=sesame")
    assert "sesame" not in error.value.message
    for path, problem in (("/loop", "redirects more than"), ("/file", "not a valid HTTP")):
        with pytest.raises(InvalidUrl, match=problem):
            await _download(small, site + path)


async def test_download_connects_to_the_address_that_was_checked(
    allowed: WebServer, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The name resolves only once, as if a second answer were another address."""
    answers, resolve = ["127.0.0.1"], socket.getaddrinfo
    monkeypatch.setattr(
        socket,
        "getaddrinfo",
        lambda host, *rest, **options: resolve(host if host == "127.0.0.1" else answers.pop(), *rest, **options),
    )
    await _download(_downloader("files.test"), f"http://files.test:{allowed.port}/word.txt")
    assert allowed.requests == ["/word.txt"]


async def test_instance_image_needs_an_allowed_registry(allowed: WebServer, private: WebServer) -> None:
    async with docker_harness() as harness:
        with pytest.raises(InvalidUrl, match="private network") as error:
            await harness.provider.ensure_image(f"{private.host}/image:1")
    assert f"{private.host} to builds.allowed_hosts" in error.value.hint
    async with connect_docker_engine(HOST) as client:
        image = allowed.add_image("app", "amd64")
        await ImageFetcher(client).ensure(image, None, HostAllowlist((allowed.host,)))
        assert await client.has_image(image)


async def test_triggers_of_a_base_image_are_checked(
    shop: BuildFixture, allowed: WebServer, private: WebServer
) -> None:
    shop.write_file("Dockerfile", f"FROM {BASE}\n")
    theirs = await shop.build(dockerfile="Dockerfile")
    other, architecture = replace(shop, app=f"{shop.app}-other"), shop.engine.version()["Arch"]
    indirect = allowed.add_image("indirect", architecture, OnBuild=[f"COPY --from={theirs.image} / /x"])
    for number, (trigger, problem) in enumerate(
        (
            (f"COPY --from={theirs.image} / /x", "is private to it"),
            (f"RUN --mount=from={indirect},target=/x true", "is private to it"),
            (f"COPY --from={private.host}/image / /x", "private network"),
            (f"ADD http://{private.host}/word.txt /x", "adds a URL"),
        )
    ):
        other.write_file("Dockerfile", f"FROM {allowed.add_image(f'base{number}', architecture, OnBuild=[trigger])}")
        with pytest.raises(BuildFailed, match=problem):
            await other.build(_builder(other, allowed.host), dockerfile="Dockerfile")


async def test_builds_from_an_allowed_registry(shop: BuildFixture, allowed: WebServer) -> None:
    architecture = shop.engine.version()["Arch"]
    base = allowed.add_image("base", architecture, OnBuild=["ADD note /note"])
    foreign = allowed.add_image("foreign", "s390x")
    shop.write_file("note", "note ")
    shop.write_file(
        "Dockerfile",
        f"FROM {base} AS one\nFROM --platform=linux/s390x {foreign} AS two\nFROM {allowed.host}/missing AS unused\n"
        f"FROM {BASE}\nCOPY --from=one /note /word /\nCOPY --from=two /word /two\nCMD cat /note /word /two\n",
    )
    built = await shop.build(_builder(shop, allowed.host), dockerfile="Dockerfile")
    assert shop.run(built.image) == "note baseforeign"


async def test_failed_pull_is_reported_under_the_name_of_the_image(shop: BuildFixture, allowed: WebServer) -> None:
    allowed.add_image("other", "amd64")
    for text in (f"FROM {allowed.host}/missing:1", f"FROM {BASE}\nCOPY --from={allowed.host}/missing:1 /a /b"):
        shop.write_file("Dockerfile", text)
        builder = _builder(shop, allowed.host)
        request = await shop.request(builder, dockerfile="Dockerfile")
        with pytest.raises(ImageUnavailable, match="missing:1") as error:
            await builder.build(request, [].append)
        assert "unavailable.invalid" not in error.value.message
