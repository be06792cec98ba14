"""The plan of `iarnet node install`, and what it sends."""

import asyncio
import base64
import re
import ssl
import tomllib
from contextlib import closing
from datetime import UTC, datetime
from pathlib import Path

import pytest
import yaml
from packaging.requirements import Requirement
from packaging.utils import canonicalize_name

from iarnet.cli.install.package import NodePackage, read_package, select_requirements
from iarnet.cli.install.plan import InstallPlan, plan_installation
from iarnet.errors import IarnetError, InvalidInput
from iarnet.runtime.ssh_server import SshServer
from iarnet.traffic.certificates.self_signed import ensure_self_signed

ROOT = Path(__file__).parents[3]
PACKAGE = NodePackage(Path("node.whl"), "0.1.0-abc", "1000", {"node.whl": b""})
FACTS = {
    **dict.fromkeys(("snap", "packages", "program", "config"), ""),
    "system": "ubuntu 24.04",
    "machine": "aarch64",
    "hostname": "Rack1",
    "systemd": "yes",
    "data": "/data",
    "address": "192.0.2.7",
    "ports": "0016",
}


def plan(options: dict[str, str], **facts: str) -> InstallPlan:
    return plan_installation(FACTS | facts, PACKAGE, host="192.0.2.7", options=options)


def test_a_second_run_keeps_the_configuration() -> None:
    first = plan({"base_domain": "example.org", "allowed_hosts": '["a.example.org"]'})
    config = base64.b64encode(first.files["config.yaml"]).decode()
    facts = {"config": config, "program": "/opt/iarnet/releases/0.1.0-abc/bin/iarnet", "hostname": "renamed"}
    assert ([*plan({}, **facts).files], plan({}, **facts).settings) == (["release"], first.settings)
    changed = yaml.safe_load(plan({"listen_addr": ":9000"}, **facts).files["config.yaml"])
    assert changed == yaml.safe_load(first.files["config.yaml"]) | {"listen_addr": ":9000"}


def test_an_installed_release_is_kept() -> None:
    found = plan({}, program="/opt/iarnet/releases/0.0.9-def/bin/iarnet")
    assert "node.whl" not in found.files
    assert found.steps["kept"] == "Keep IARNet 0.0.9-def. `iarnet node upgrade` installs 0.1.0-abc"
    assert "upgrade" not in plan({}, program="/opt/iarnet/releases/0.2.0-def/bin/iarnet").steps["kept"]


def test_plan_names_the_terms_only_for_a_public_domain_and_hides_secrets() -> None:
    assert ["terms" in plan({"base_domain": name}).steps for name in ("example.org", "lab.internal")] == [True, False]
    secrets = {"network.join_token": "s3cret", "database_url": "postgresql://a:s3cret@db/b"}
    assert "s3cret" not in str(plan(secrets).steps)


def test_a_server_behind_nat_advertises_its_public_address() -> None:
    found = [plan({}, address=address).settings.network.advertise_addr for address in ("10.0.0.4", "192.0.2.7")]
    assert found == ["192.0.2.7", ""]


@pytest.mark.parametrize(
    ("options", "facts", "message"),
    [
        ({}, {"system": "ubuntu 22.04"}, "ubuntu 22.04 on aarch64 is not supported"),
        ({}, {"machine": "armv7l"}, "armv7l is not supported"),
        ({}, {"systemd": ""}, "without systemd"),
        ({}, {"snap": "yes"}, "as a snap"),
        ({}, {"program": "/usr/local/lib/iarnet/bin/iarnet"}, "already installed"),
        ({"base_domain": "example.org"}, {"ports": "01BB"}, "Port 443 is in use"),
        ({"tls.enabled": "false"}, {}, "over TLS"),
        ({"listen_addr": "127.0.0.1:8083"}, {}, "over TLS"),
        ({"data_dir": "/srv"}, {}, "cannot have `data_dir`"),
    ],
)
def test_refusals(options: dict[str, str], facts: dict[str, str], message: str) -> None:
    with pytest.raises(IarnetError, match=message):
        plan(options, **facts)


@pytest.mark.parametrize("destination", ["-oProxyCommand=id", "a@-oProxyCommand=id", "a@b c", "a@$(id)", "a@", ""])
def test_a_destination_is_never_an_option_or_a_command(destination: str) -> None:
    with pytest.raises(InvalidInput):
        SshServer(destination)


def test_another_file_is_not_taken_for_the_wheel() -> None:
    with pytest.raises(InvalidInput, match="not the wheel"):
        read_package(ROOT / "README.md")


def test_a_server_gets_the_dependencies_and_no_test_tools() -> None:
    files = select_requirements((ROOT / "requirements.lock").read_text())
    first, last = ({*re.findall(r"^(\S+)==.*\n +--hash", text, re.MULTILINE)} for text in files)
    declared = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]["dependencies"]
    assert {canonicalize_name(Requirement(each).name) for each in declared} | {"pycparser"} <= first | last
    assert last == {"googleapis-common-protos", "opentelemetry-proto"}
    assert first.isdisjoint({"pytest", "pluggy", "atheris", "mypy", *last})


async def test_a_strict_client_can_pin_the_nodes_certificate(tmp_path: Path) -> None:
    files = tmp_path / "node.crt", tmp_path / "node.key"
    ensure_self_signed(*files, hosts=["192.0.2.7"], now=datetime.now(UTC))
    server, client = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER), ssl.create_default_context(cafile=files[0])
    server.load_cert_chain(*files)
    client.verify_flags |= ssl.VERIFY_X509_STRICT | ssl.VERIFY_X509_PARTIAL_CHAIN  # the defaults of Python 3.13
    with closing(await asyncio.start_server(lambda _, w: w.close(), "127.0.0.1", ssl=server)) as listener:
        address = listener.sockets[0].getsockname()
        (await asyncio.open_connection(*address, ssl=client, server_hostname="192.0.2.7"))[1].close()
        with pytest.raises(ssl.SSLCertVerificationError):
            await asyncio.open_connection(*address, ssl=client, server_hostname="192.0.2.8")
