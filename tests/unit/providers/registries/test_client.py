"""The registry client against loopback servers that issue tokens and redirect, as hosted registries do."""

import hashlib
import json
import socket
import ssl
import threading
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from dataclasses import dataclass, field
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path
from typing import Any

import pytest

from iarnet.errors import ImageUnavailable, InvalidUrl, ProviderError
from iarnet.models.registry import RegistryCredential
from iarnet.providers.registries.client import RegistryClient
from iarnet.providers.registries.credentials import RegistryCredentials, encode_basic_auth
from iarnet.runtime.ssrf_guard import HostAllowlist
from iarnet.secrets.encrypted_store import EncryptedSecretStore, MemoryCiphertextStore
from tests.support.providers.remote_engine import CertificateAuthority


@dataclass
class Server:
    """Serves `routes`. With a `challenge`, it requires the token. `seen` has each `Authorization` header."""

    address: str = ""
    challenge: str = ""
    routes: dict[str, tuple[int, dict[str, str], bytes]] = field(default_factory=dict)
    seen: list[str] = field(default_factory=list)

    def add(self, directory: str, document: object, name: str = "") -> str:
        body = json.dumps(document).encode()
        digest = f"sha256:{hashlib.sha256(body).hexdigest()}"
        self.routes[f"{directory}/{name or digest}"] = (200, {}, body)
        return digest


@pytest.fixture
def serve() -> Iterator[Callable[..., Server]]:
    def start(tls: ssl.SSLContext | None = None) -> Server:
        server = Server()

        class Handler(BaseHTTPRequestHandler):
            def handle(self) -> None:
                # Without TLS, refuse a handshake at once, instead of waiting for the end of a line.
                if tls or self.connection.recv(1, socket.MSG_PEEK) == b"G":
                    super().handle()

            def do_GET(self) -> None:
                server.seen.append(self.headers.get("Authorization", ""))
                status, headers, body = server.routes.get(self.path.partition("?")[0], (404, {}, b""))
                if server.challenge and server.seen[-1] != "Bearer issued":
                    status, headers, body = 401, {"WWW-Authenticate": server.challenge}, b""
                self.send_response(status)
                for name, value in headers.items():
                    self.send_header(name, value)
                self.send_header("Content-Length", str(len(body)))
                self.end_headers()
                self.wfile.write(body)

        listener = stack.enter_context(HTTPServer(("127.0.0.1", 0), Handler))
        if tls:
            listener.socket = tls.wrap_socket(listener.socket, server_side=True)
        threading.Thread(target=listener.serve_forever, args=(0.01,), daemon=True).start()
        stack.callback(listener.shutdown)
        server.address = f"127.0.0.1:{listener.server_port}"
        return server

    with ExitStack() as stack:
        yield start


@pytest.fixture
def credentials() -> RegistryCredentials:
    return RegistryCredentials(EncryptedSecretStore(MemoryCiphertextStore(), bytes(32)))


async def test_follows_tokens_indexes_and_redirects_without_leaking_the_credential(
    serve: Callable[..., Server], credentials: RegistryCredentials
) -> None:
    registry, tokens, storage = serve(), serve(), serve()
    registry.challenge = f'Bearer realm="http://{tokens.address}/a/token",service="r",scope="repository:web:pull"'
    tokens.add("/a", {"token": "issued"}, "token")
    config = storage.add("/blobs", {"architecture": "arm64", "config": {"Volumes": {"/data/": {}}}})
    registry.routes[f"/v2/web/blobs/{config}"] = (307, {"Location": f"http://{storage.address}/blobs/{config}"}, b"")
    entries = [
        {"digest": f"sha256:{'0' * 64}", "platform": {"os": "linux", "architecture": "arm"}},
        {
            "digest": registry.add("/v2/web/manifests", {"config": {"digest": config}}),
            "platform": {"os": "linux", "architecture": "arm64"},
        },
    ]
    index = registry.add("/v2/web/manifests", {"manifests": entries}, "1")
    credential, image = RegistryCredential(registry.address, "ada", "secret"), f"{registry.address}/web:1"
    await credentials.save(credential)
    client = RegistryClient(credentials)

    found = await client.describe_image(image, "arm64", trusted=True)
    assert found
    assert (found.id, found.digest, found.volume_paths) == (config, index, ("/data",))
    assert (tokens.seen, storage.seen) == ([f"Basic {encode_basic_auth(credential)}"], [""])
    assert await client.describe_image(image, "amd64", trusted=True) is None

    guarded = RegistryClient(credentials, allowlist=HostAllowlist((registry.address, tokens.address)))
    with pytest.raises(InvalidUrl, match="private network"):
        await guarded.describe_image(image, "arm64")
    assert storage.seen == [""]

    storage.add("/blobs", {"architecture": "arm64"}, config)
    with pytest.raises(ImageUnavailable, match="not that of an OCI registry"):
        await client.describe_image(image, "arm64", trusted=True)

    registry.challenge = 'Bearer realm="http://tokens.invalid/"'
    with pytest.raises(ImageUnavailable, match="without TLS"):
        await client.describe_image(image, "arm64", trusted=True)


@pytest.mark.parametrize("body", [b"<html>", b"[]", b"{}", b'{"config": {"digest": "../x"}}', b'{"manifests": [1]}'])
async def test_reports_a_malformed_manifest(
    serve: Callable[..., Server], credentials: RegistryCredentials, body: bytes
) -> None:
    registry = serve()
    registry.routes["/v2/web/manifests/latest"] = (200, {}, body)
    with pytest.raises(ImageUnavailable, match="not that of an OCI registry"):
        await RegistryClient(credentials).describe_image(f"{registry.address}/web", "amd64", trusted=True)


async def test_trusts_a_private_ca_only_if_it_is_configured(
    serve: Callable[..., Server], credentials: RegistryCredentials, tmp_path: Path
) -> None:
    authority, tls = CertificateAuthority(), ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    (tmp_path / "ca.pem").write_text(authority.pem)
    (tmp_path / "server.pem").write_text("".join(authority.issue("registry")))
    tls.load_cert_chain(tmp_path / "server.pem")
    registry = serve(tls)
    registry.routes["/v2/"] = (200, {}, b"{}")
    credential = RegistryCredential(registry.address, "ada", "secret")
    with pytest.raises(ProviderError, match="CERTIFICATE_VERIFY_FAILED") as raised:
        await RegistryClient(credentials).verify_credential(credential)
    assert "builds.registry_ca_bundle" in raised.value.hint
    await RegistryClient(credentials, ca_bundle=tmp_path / "ca.pem").verify_credential(credential)


async def test_connects_to_the_address_that_was_checked(
    serve: Callable[..., Server], credentials: RegistryCredentials, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The first answer counts as public here. Every later one is the private server's address."""
    registry, private = serve(), serve()
    answers, resolve = ["127.0.0.2"], socket.getaddrinfo

    def rebind(host: str | bytes, *rest: Any, **options: Any) -> Any:
        if host in ("blobs.test", b"blobs.test"):
            host = answers.pop() if answers else "127.0.0.1"
        return resolve(host, *rest, **options)

    monkeypatch.setattr(socket, "getaddrinfo", rebind)
    monkeypatch.setattr("iarnet.runtime.ssrf_guard.classify_address", lambda _: "public")
    location = f"http://{private.address.replace('127.0.0.1', 'blobs.test')}/"
    registry.routes["/v2/web/manifests/1"] = (307, {"Location": location}, b"")
    with pytest.raises(ProviderError, match="unreachable"):
        await RegistryClient(credentials).describe_image(f"{registry.address}/web:1", "amd64")
    assert (answers, private.seen) == ([], [])
