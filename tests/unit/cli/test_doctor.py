import errno
import json
import os
import socket
import threading
from datetime import UTC, datetime
from pathlib import Path

import pytest
import uvicorn
from fastapi import FastAPI
from typer.testing import CliRunner

from iarnet.cli.doctor.checks import run_doctor_checks
from iarnet.cli.doctor.result import DoctorCheckContext
from iarnet.config.settings import load_settings
from tests.support.cli import app as program
from tests.support.providers.process_harness import require_sandbox
from workers.process.exposure import describe_exposure


@pytest.fixture
def run_doctor(tmp_path, free_port):
    def at(*, running: bool = False, environ: dict | None = None, **flags):
        base = {"data_dir": str(tmp_path / "data"), "listen_addr": f"127.0.0.1:{free_port}"}
        base |= {"docker.host": "none", "docker.network_pool": "203.0.113.0/24"}
        base |= {"temporal.port": 0, "temporal.ui_port": 0, "tasks.vm.enabled": False}
        base |= {"tasks.process.enabled": False}  # its check starts several programs
        keys = {key.replace("__", "."): value for key, value in flags.items()}
        settings = load_settings(None, {}, base | keys).settings
        machine = DoctorCheckContext(settings, environ or dict(os.environ), running)
        return {check.name: check for check in run_doctor_checks(machine)}

    return at


@pytest.fixture
def engine(tmp_path):
    """Serve a fake Docker engine on a Unix socket; tests can edit its responses."""
    responses = {
        "version": {"ApiVersion": "1.45", "Version": "27.0"},
        "info": {"SystemTime": datetime.now(UTC).isoformat().replace("+00:00", "123Z"), "Warnings": None},
        "networks": [{"IPAM": {"Config": [{"Subnet": "172.17.0.0/16"}]}}, {"IPAM": {"Config": None}}],
    }
    api = FastAPI()
    api.get("/{what}")(lambda what: responses[what])
    listening = socket.socket(socket.AF_UNIX)
    listening.bind(str(tmp_path / "docker.sock"))
    listening.listen()
    server = uvicorn.Server(uvicorn.Config(api, log_config=None, lifespan="off"))
    thread = threading.Thread(target=server.run, kwargs={"sockets": [listening]})
    thread.start()
    yield f"unix://{tmp_path}/docker.sock", responses
    server.should_exit = True
    thread.join(10)


def test_all_checks_pass_on_complete_machine(run_doctor):
    found = run_doctor(tasks__process__enabled=True)
    assert {name: c.message for name, c in found.items() if c.state == "fail"} == {}
    assert {"python", "git", "temporal", "docker", "disk", "memory", "data directory", "database"} <= set(found)


@pytest.mark.parametrize(
    ("flags", "name", "message", "fix"),
    [
        ({"mode": "k8s"}, "mode", "does not run in a pod", "kubernetes.kubeconfig"),
        ({"kubernetes__kubeconfig": "/no/config"}, "kubernetes", "Cannot read /no/config", "Correct the path"),
        ({"git__binary": "/no/git"}, "git", "not found", "`git.binary`"),
        ({"git__binary": "/bin/true"}, "git", "too old", "2.37"),
        ({"temporal__binary": "/no/temporal"}, "temporal", "/no/temporal", "temporal"),
        ({"temporal__binary": "/bin/false"}, "temporal", "failed to run", "Reinstall"),
        ({"gateway__binary": "/no/envoy"}, "envoy", "/no/envoy", "gateway.binary"),
        ({"gateway__binary": "/bin/false"}, "envoy", "failed to run", "Reinstall"),
        (
            {"tasks__vm__enabled": True, "tasks__vm__binary": "/no/qemu"},
            "virtual machines",
            "/no/qemu",
            "Install QEMU",
        ),
        (
            {"temporal__address": "127.0.0.1:1", "temporal__allow_unauthenticated": True},
            "temporal",
            "is unreachable",
            "`temporal.address`",
        ),
        ({"docker__host": "unix:///no/docker.sock"}, "docker", "no engine is reachable", "`docker.host`"),
        ({"docker__host": "tcp://127.0.0.1:1"}, "docker", "no engine is reachable", "`docker.host`"),
        ({"database_url": "postgresql://ann:hunter2@127.0.0.1:1/x"}, "database", "is unreachable", "`database_url`"),
        ({"data_dir": "/dev/null/iarnet"}, "data directory", "is not writable", "`data_dir`"),
    ],
)
def test_failed_check_names_problem_and_fix(run_doctor, flags, name, message, fix):
    check = run_doctor(**flags)[name]
    assert check.state == "fail"
    assert message in check.message
    assert fix in check.fix
    assert "hunter2" not in check.model_dump_json()


def test_node_with_cluster_needs_docker_only_if_configured(run_doctor):
    found = run_doctor(kubernetes__kubeconfig="/no/config", docker__host="")
    assert (found["mode"].state, found["mode"].message) == ("ok", "k8s, with /no/config")
    assert (found["docker"].state, found["docker"].message) == ("ok", "not used in this configuration")
    assert "looks for a Docker engine" in found["kubernetes"].fix
    found = run_doctor(kubernetes__kubeconfig="/no/config", docker__host="unix:///no/docker.sock")
    assert found["docker"].state == "fail"


@pytest.mark.needs("debian-package")
def test_reports_the_isolation_of_processes(run_doctor):
    assert run_doctor(tasks__process__enabled=True)["process tasks"].message == str(require_sandbox())
    unsandboxed = run_doctor(tasks__process__enabled=True, tasks__process__bubblewrap="missing")["process tasks"]
    assert (unsandboxed.state, "Install bubblewrap" in unsandboxed.fix) == ("warn", True)


def test_missing_ssh_is_warning(run_doctor):
    check = run_doctor(environ={"PATH": ""})["ssh"]
    assert (check.state, check.message) == ("warn", "not found")
    assert "OpenSSH" in check.fix


def test_unreachable_analyzer_is_warning(run_doctor):
    assert "analyzer" not in run_doctor()
    with socket.create_server(("127.0.0.1", 0)) as server:
        address = f"127.0.0.1:{server.getsockname()[1]}"
        assert run_doctor(analysis__address=address)["analyzer"].state == "ok"
    found = run_doctor(analysis__address=address)["analyzer"]
    assert (found.state, "built-in analyzer is used" in found.fix) == ("warn", True)


def test_reports_port_in_use(run_doctor):
    with socket.create_server(("127.0.0.1", 0)) as taken:
        address = f"127.0.0.1:{taken.getsockname()[1]}"
        assert run_doctor(listen_addr=address)["API port"].state == "fail"
        assert run_doctor(listen_addr=address, running=True)["API port"].state == "ok"
        assert run_doctor(temporal__port=taken.getsockname()[1])["Temporal port"].state == "warn"


def test_gateway_port_is_free_own_or_foreign(run_doctor, tmp_path, free_port):
    name = "gateway HTTP port"
    assert run_doctor(gateway__http_port=free_port)[name].state == "ok"
    with socket.create_server(("127.0.0.1", free_port)):
        found = run_doctor(gateway__http_port=free_port, running=True)[name]
        assert (found.state, f"(process {os.getpid()})" in found.message) == ("warn", True)
        assert "gateway.http_port" in found.fix
        (tmp_path / "data" / "gateway").mkdir(parents=True)
        (tmp_path / "data" / "gateway" / "process.json").write_text(json.dumps({"pid": os.getpid()}))
        assert run_doctor(gateway__http_port=free_port)[name].state == "ok"
    assert name not in run_doctor(gateway__enabled=False)


def test_reports_loose_permissions_and_corrupt_database(run_doctor, tmp_path):
    data = tmp_path / "data"
    data.mkdir()
    (data / "token").write_text("t")
    (data / "token").chmod(0o644)
    (data / "iarnet.db").write_text("this is no database" * 100)
    found = run_doctor()
    assert (found["token"].state, found["token"].fix) == ("fail", f"chmod 600 {data}/token")
    assert found["database"].state == "fail"


def test_public_listener_without_tls_is_warning(run_doctor, free_port):
    assert run_doctor(listen_addr=f"0.0.0.0:{free_port}")["exposure"].state == "warn"


@pytest.mark.parametrize("key", ["peer_listen_addr", "grpc.analysis_listen_addr", "service_gateway.listen_addr"])
def test_every_public_listener_without_tls_is_named(tmp_path, key):
    def describe(address, **flags):
        return describe_exposure(load_settings(None, {}, {"data_dir": str(tmp_path), key: address, **flags}).settings)

    assert "192.0.2.1:9000" in describe("192.0.2.1:9000")
    assert not describe("127.0.0.2:9000")
    assert not describe("192.0.2.1:9000", **{"tls.enabled": True, "tls.cert_file": "a", "tls.key_file": "b"})


def test_healthy_engine_passes(run_doctor, engine):
    found = run_doctor(docker__host=engine[0])
    assert [found[name].state for name in ("docker", "networks", "clock")] == ["ok", "ok", "ok"]


def test_reports_old_engine_missing_limits_and_clock_skew(run_doctor, engine):
    address, responses = engine
    responses["info"] = {
        "SystemTime": "2020-01-01T00:00:00.123456789Z",
        "Warnings": ["No memory limit support"],
    }
    found = run_doctor(docker__host=address)
    assert (found["docker"].state, found["clock"].state) == ("warn", "warn")
    responses["version"] = {"ApiVersion": "1.38", "Version": "18.06"}
    assert (run_doctor(docker__host=address)["docker"].state) == "fail"


def test_reports_what_can_reach_metadata_addresses(run_doctor, engine):
    settings = {"docker__host": engine[0], "tasks__process__enabled": "false"}
    assert run_doctor(**settings, builds__network="host")["egress"].message.startswith("builds may reach")
    assert run_doctor(**settings, egress__block_metadata="false")["egress"].message.startswith("all workloads")


def test_reports_exhausted_or_overlapping_network_pool(run_doctor, engine):
    address, responses = engine
    responses["networks"] = [{"IPAM": {"Config": [{"Subnet": "203.0.113.0/24"}]}}]
    assert run_doctor(docker__host=address)["networks"].state == "warn"
    assert run_doctor(docker__host=address, docker__network_pool="127.0.0.0/8")["networks"].state == "fail"


@pytest.mark.skipif(os.geteuid() == 0, reason="nothing is forbidden to root")
def test_reports_docker_permission_denied(run_doctor, engine):
    Path(engine[0].removeprefix("unix://")).chmod(0)
    assert "group `docker`" in run_doctor(docker__host=engine[0])["docker"].fix


def test_command_prints_all_checks_and_exits_with_1(tmp_path):
    (tmp_path / "config.yaml").write_text("mode: swarm")
    environ = {
        "HOME": str(tmp_path),
        "IARNET_CONFIG": str(tmp_path / "config.yaml"),
        "DOCKER_HOST": "unix:///no/docker",
    }
    shown = CliRunner().invoke(program, ["doctor", "--json"], env=environ)
    found = json.loads(shown.stdout)
    assert (shown.exit_code, found["ok"]) == (1, False)
    states = {check["name"]: check for check in found["checks"]}
    assert states["configuration"]["state"] == "fail"
    assert "`mode` must be" in states["configuration"]["message"]
    assert states["docker"]["state"] == "fail"
    assert states["python"]["state"] == "ok"
    as_text = CliRunner().invoke(program, ["doctor"], env=environ)
    assert (as_text.exit_code, "-> " in as_text.stdout) == (1, True)


def test_reports_data_directory_of_another_format(run_doctor, tmp_path):
    (tmp_path / "old").mkdir()
    (tmp_path / "old" / "node.lock").write_text("17")
    check = run_doctor(data_dir=str(tmp_path / "old"))["data directory"]
    assert (check.state, "pre-release version" in check.message) == ("fail", True)


@pytest.mark.parametrize(
    ("info", "reason"),
    [
        ({"SecurityOptions": ["name=rootless"]}, "rootless"),
        ({"PidsLimit": False}, "lacks a cgroup controller"),
        ({"CgroupDriver": "systemd", "CgroupVersion": "1"}, "cgroup v1"),
    ],
)
def test_says_why_builds_cannot_be_limited(run_doctor, engine, info, reason):
    address, responses = engine
    responses["info"] |= dict.fromkeys(("MemoryLimit", "CpuCfsQuota", "PidsLimit"), True) | info
    check = run_doctor(docker__host=address)["build limits"]
    assert (check.state, reason in check.message, bool(check.fix)) == ("warn", True, True)


def test_advises_one_persistent_setting_for_all_privileged_ports(run_doctor, monkeypatch):
    def refuse(*_):
        raise PermissionError(errno.EACCES, "Permission denied")

    monkeypatch.setattr(socket.socket, "bind", refuse)
    found = run_doctor(gateway__http_port="80", gateway__https_port="443")
    for name in ("gateway HTTP port", "gateway HTTPS port"):
        assert "port_start=80 | sudo tee /etc/sysctl.d/" in found[name].fix


@pytest.mark.parametrize(
    ("route", "fields", "expected"),
    [
        ("version", {"Components": [{"Name": "Podman Engine"}]}, "BuildKit"),
        ("info", {"OperatingSystem": "Docker Desktop"}, "domains"),
        ("info", {"SecurityOptions": ["name=rootless"]}, "domains"),
    ],
)
def test_names_what_an_engine_lacks(run_doctor, engine, route, fields, expected):
    engine[1][route] |= fields
    assert expected in run_doctor(docker__host=engine[0])["engine"].message
