"""The `doctor` firewall check against real iptables rules, on a dedicated subnet."""

import os
import re
import secrets
import shutil
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from ipaddress import IPv4Network
from pathlib import Path

import docker
import psutil
import pytest

from iarnet.cli.doctor.docker import check_docker
from iarnet.cli.doctor.firewall import PROBE_LABEL
from iarnet.cli.doctor.result import DoctorCheckContext, DoctorCheckResult
from iarnet.config.settings import load_settings
from iarnet.providers.docker.host_network_interfaces import list_ipv4_interfaces
from tests.conftest import skip_missing
from tests.support.providers.docker_engine import engine_url

pytestmark = pytest.mark.needs("docker", "root")

_COMMENT = "iarnet-test-of-"


@pytest.fixture
def pool() -> str:
    """Return an unused subnet."""
    if os.geteuid() != 0 or not shutil.which("iptables"):
        skip_missing("permission to set firewall rules (root, with iptables)")
    _remove_stale_rules()
    while True:
        found = IPv4Network((f"10.211.{secrets.randbelow(256)}.0", 24))
        if not any(interface.network.overlaps(found) for _, interface in list_ipv4_interfaces()):
            return str(found)


@pytest.mark.parametrize("verdict", ["DROP", "REJECT"])
def test_detects_blocking_rule_and_suggests_working_fix(pool: str, verdict: str, tmp_path: Path) -> None:
    with _rule(pool, verdict):
        check = _run_firewall_check(pool, tmp_path)
        assert check.state == "fail"
        assert f"blocks traffic from {pool}" in check.message
        (offered,) = re.findall(r"`sudo (iptables -I INPUT .*?)`", check.fix)
        _iptables(*offered.split()[1:])
        try:
            assert _run_firewall_check(pool, tmp_path).state == "ok"
        finally:
            _iptables(*offered.replace("-I", "-D", 1).split()[1:])
    check = _run_firewall_check(pool, tmp_path)
    assert (check.state, check.message) == ("ok", "containers can reach the host")


def _run_firewall_check(pool: str, directory: Path) -> DoctorCheckResult:
    url = engine_url()
    flags = {"data_dir": str(directory), "docker.host": url, "docker.network_pool": pool}
    settings = load_settings(None, {}, flags).settings
    found = {check.name: check for check in check_docker(DoctorCheckContext(settings, os.environ, running=False))}
    client = docker.APIClient(base_url=url, version="auto")
    mine = {"label": PROBE_LABEL}
    left = [n for n in client.networks(filters=mine) if n["Name"].endswith(f".{os.getpid()}")]
    assert not left
    client.close()
    return found["firewall"]


@contextmanager
def _rule(pool: str, verdict: str) -> Iterator[None]:
    """Add a temporary rule that matches only traffic within the subnet."""
    rule = ["INPUT", "-s", pool, "-d", pool, "-j", verdict, "-m", "comment", "--comment", f"{_COMMENT}{os.getpid()}"]
    _iptables("-I", *rule)
    try:
        yield
    finally:
        _iptables("-D", *rule)


def _remove_stale_rules() -> None:
    """Remove rules that a killed test run left behind."""
    for line in _iptables("-S", "INPUT").splitlines():
        found = re.search(rf"{_COMMENT}(\d+)", line)
        if found and not psutil.pid_exists(int(found[1])):
            _iptables("-D", *line.replace('"', "").split()[1:])


def _iptables(*words: str) -> str:
    return subprocess.run(["iptables", "-w", *words], check=True, capture_output=True, text=True).stdout
