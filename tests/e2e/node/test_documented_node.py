"""A node that gets its addresses and TLS from `--config`, used through the routes of the platform's specification."""

import socket
import ssl
import subprocess
import sys
from collections.abc import Iterator
from datetime import UTC, datetime, timedelta
from functools import partial
from pathlib import Path

import pytest
import yaml
from cryptography import x509
from cryptography.hazmat.primitives.asymmetric import rsa
from cryptography.hazmat.primitives.hashes import SHA256
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat

from iarnet.cli.main import main
from tests.support.node.busybox import application, render_manifest, server, worker
from tests.support.node.engine import list_engine_objects
from tests.support.node.harness import NodeProcess, until
from tests.support.providers.docker_engine import sweeping_client


class FileNode(NodeProcess):
    """A node whose listen addresses are only in its configuration file."""

    @property
    def environment(self) -> dict[str, str]:
        return {key: value for key, value in super().environment.items() if not key.endswith("_LISTEN_ADDR")}

    @property
    def config_file(self) -> Path:
        return self.directory / "elsewhere.yaml"

    def read_port(self, key: str) -> int:
        return int(yaml.safe_load(self.config_file.read_text())[key].rpartition(":")[2])


def run_with_config(file: Path) -> None:
    sys.argv = ["iarnet", f"--config={file}", "up"]
    main()


def write_certificate(directory: Path) -> dict[str, str]:
    """Write a self-signed certificate. Its key is RSA, with which a server can also offer suites without ECDHE."""
    key, name, now = (
        rsa.generate_private_key(65537, 2048),
        x509.Name.from_rfc4514_string("CN=node"),
        datetime.now(UTC),
    )
    builder = x509.CertificateBuilder(name, name, key.public_key(), 1, now - timedelta(1), now + timedelta(1))
    (directory / "cert.pem").write_bytes(builder.sign(key, SHA256()).public_bytes(Encoding.PEM))
    (directory / "key.pem").write_bytes(key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption()))
    return {"cert_file": str(directory / "cert.pem"), "key_file": str(directory / "key.pem")}


@pytest.fixture(scope="module")
def node(tmp_path_factory: pytest.TempPathFactory, docker_url: str) -> Iterator[FileNode]:
    node = FileNode(tmp_path_factory.mktemp("node"), docker_url)
    with socket.create_server(("127.0.0.1", 0)) as api, socket.create_server(("127.0.0.1", 0)) as peer:
        config = {
            "mode": "standalone",
            "listen_addr": f"127.0.0.1:{api.getsockname()[1]}",
            "peer_listen_addr": f"127.0.0.1:{peer.getsockname()[1]}",
            "workspace_dir": str(node.directory / "sources"),
            "tls": {"enabled": True, **write_certificate(node.directory)},
        }
    node.config_file.write_text(yaml.safe_dump(config))
    node.run = partial(run_with_config, node.config_file)
    with sweeping_client(docker_url, node.name):
        try:
            node.up()
            yield node
        finally:
            node.cleanup()


def test_chosen_components_of_a_branch_are_deployed_and_deleted(node: FileNode, tmp_path: Path) -> None:
    app, path = "documented", "/application/apps/documented"
    source = application(tmp_path / app, worker("old"))
    subprocess.run(["git", "switch", "-qc", "next"], cwd=source.path, check=True)
    source.write("iarnet.yaml", render_manifest(server(needs="[store]"), worker("store"), worker("extra"))).commit()
    subprocess.run(["git", "switch", "-q", "main"], cwd=source.path, check=True)
    assert node.url == f"https://localhost:{node.read_port('listen_addr')}"

    node.api("POST", "/application/apps", {"name": app, "git_url": source.url, "branch": "next"}).raise_for_status()
    analysis = node.api("POST", f"{path}/analyze").json()
    assert {each["id"] for each in analysis["components"]} == {"web", "store", "extra"}
    assert all({"language", "framework", "requirements"} <= each.keys() for each in analysis["components"])
    assert [(edge["from"], edge["to"]) for edge in analysis["dag"]["edges"]] == [("web", "store")]
    assert list((node.directory / "sources").rglob("HEAD")), "the repository is in workspace_dir"

    deployment = node.api("POST", f"{path}/deploy-components", {"components": ["web"]})
    assert node.wait_for_run(deployment)["status"] == "succeeded"
    assert node.containers(app).keys() == {"web", "store"}

    assert node.wait_for_run(node.api("DELETE", path))["status"] == "succeeded"
    assert list_engine_objects(node.docker_url, app) == []
    assert node.api("GET", path).status_code == 404


def negotiate(port: int, version: ssl.TLSVersion, suites: str) -> str:
    """Return the suite that the server chooses, or "" if it refuses the handshake."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    context.minimum_version = context.maximum_version = version
    context.set_ciphers(f"{suites}:@SECLEVEL=0")
    context.set_alpn_protocols(["h2", "http/1.1"])
    with socket.create_connection(("127.0.0.1", port), timeout=60) as connection:
        try:
            with context.wrap_socket(connection) as secured:
                return (secured.cipher() or ("",))[0]
        except (ssl.SSLError, ConnectionResetError):
            return ""


def is_listening(port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


@pytest.mark.filterwarnings("ignore:ssl.TLSVersion.TLSv1_1 is deprecated")
@pytest.mark.parametrize("key", ["listen_addr", "peer_listen_addr"])
def test_tls_is_1_2_or_later_with_only_ecdhe_and_aead(node: FileNode, key: str) -> None:
    port = node.read_port(key)
    until(lambda: is_listening(port), f"{key} is open")

    assert negotiate(port, ssl.TLSVersion.TLSv1_3, "DEFAULT").startswith("TLS_")
    assert negotiate(port, ssl.TLSVersion.TLSv1_2, "ECDHE+AESGCM").startswith("ECDHE-RSA-")
    assert negotiate(port, ssl.TLSVersion.TLSv1_2, "ALL:-ECDHE+AESGCM:-ECDHE+CHACHA20") == ""
    assert negotiate(port, ssl.TLSVersion.TLSv1_1, "ALL") == ""
