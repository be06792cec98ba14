"""`docker-compose.temporal.yml` and `deploy/` are valid and match the project's versions and settings."""

import json
import re
import subprocess
from importlib.metadata import version
from pathlib import Path

import pytest
import yaml
from compose_spec import PyCompose

from iarnet.config.settings import Settings, load_settings
from tests.support import postgres
from tests.support.node.topology import FILE, ROOT, load_compose_file
from workers.process import roles
from workers.temporal import embedded_server

SERVICES = load_compose_file()["services"]


def tag(service: str) -> str:
    return str(SERVICES[service]["image"]).rpartition(":")[2]


def test_it_is_a_compose_file() -> None:
    parsed = PyCompose.from_json(json.dumps(load_compose_file()))
    assert set(SERVICES) == {
        "credentials",
        "postgresql",
        "temporal-schema",
        "temporal",
        "temporal-ui",
        "api",
        "worker",
    }
    assert len(parsed) == len(SERVICES)


def test_validator_rejects_invalid_file() -> None:
    wrong = load_compose_file()
    wrong["services"]["api"]["ports"] = {"8083": 8083}
    with pytest.raises(ValueError, match="expected a set"):
        PyCompose.from_json(json.dumps(wrong))


def test_every_variable_has_a_default() -> None:
    text = re.sub(r"^\s*#.*$", "", FILE.read_text(), flags=re.MULTILINE)
    assert re.findall(r"(?<!\$)\$(?!\{\w+:-|\$)", text) == []


def test_temporal_is_the_version_that_is_built_for_the_tests() -> None:
    built = re.search(
        r"go\.temporal\.io/server v(\S+)", (ROOT / "tools" / "setup" / "temporal" / "go.mod").read_text()
    )
    assert built
    assert tag("temporal") == tag("temporal-schema") == built[1]


def test_temporal_and_its_ui_are_those_that_a_node_starts_itself() -> None:
    command = [embedded_server.find_temporal_binary(""), "--version"]
    output = subprocess.run(command, capture_output=True, text=True, timeout=60, check=True).stdout
    found = re.search(r"Server ([\d.]+), UI ([\d.]+)", output)
    assert found
    assert (tag("temporal"), tag("temporal-ui")) == found.groups()


def test_temporal_is_tuned_as_the_one_that_a_node_starts_itself() -> None:
    config = yaml.safe_load((ROOT / "deploy" / "temporal" / "dynamicconfig.yaml").read_text())
    tuned = {f"{key}={json.dumps(value)}" for key, [each] in config.items() for value in each.values()}
    assert tuned == {*embedded_server.DYNAMIC_CONFIG, "system.enableRingpopTLS=true"}


def test_postgresql_is_the_version_of_the_tests() -> None:
    assert postgres.BIN.parent.name == tag("postgresql")


def test_image_tags_match_project_version() -> None:
    assert tag("api") == tag("worker") == version("iarnet")


def settings_of(service: str, home: Path) -> Settings:
    """Load a service's settings as its container would. Raises `InvalidConfig` for invalid ones."""
    environ = {key: str(value) for key, value in SERVICES[service]["environment"].items()}
    group, role = SERVICES[service]["command"]
    assert group == "node"
    return roles.apply_process_role(load_settings(None, {"HOME": str(home), **environ}, {}).settings, role)


@pytest.mark.parametrize("service", ["api", "worker"])
def test_service_settings_are_valid(service: str, tmp_path: Path) -> None:
    settings = settings_of(service, tmp_path)
    assert settings.shares_store
    assert str(settings.secrets.key_file).startswith("/keys/")


def test_two_workers_can_lead_with_the_same_files(tmp_path: Path) -> None:
    worker, settings = SERVICES["worker"], settings_of("worker", tmp_path)
    assert worker["deploy"]["replicas"] == 2
    assert not worker.keys() & {"ports", "network_mode", "hostname", "container_name"}
    mounts = {Path(target): source for source, target, *_ in (each.split(":") for each in worker["volumes"])}
    paths = settings.secrets.key_file, settings.token_file, settings.task_file_storage.directory, settings.backup_dir
    assert {mounts[path.parent] for path in paths} <= load_compose_file()["volumes"].keys()
    assert Path("/var/lib/iarnet") not in mounts, "each process locks its data directory"


def test_mounted_and_built_paths_exist() -> None:
    for service in SERVICES.values():
        sources = [volume.split(":")[0] for volume in service.get("volumes", ()) if volume.startswith(".")]
        assert all((ROOT / source).exists() for source in (*sources, f"{service.get('build', '.')}/Dockerfile"))


def test_only_the_loopback_is_published() -> None:
    published = [port for service in SERVICES.values() for port in service.get("ports", ())]
    assert published
    hosts = [port["host_ip"] if isinstance(port, dict) else port.split(":")[0] for port in published]
    assert set(hosts) == {"127.0.0.1"}


def test_there_is_no_default_password() -> None:
    variables = [each for service in SERVICES.values() for each in service.get("environment", {}).items()]
    assert [key for key, value in variables if re.search(r"(PASSWORD|PWD)=|//\w+:.*@", f"{key}={value}")] == []


def test_ui_server_reaches_temporal_only_through_the_proxy() -> None:
    ui = SERVICES["temporal-ui"]
    assert (ui["environment"]["TEMPORAL_ADDRESS"], ui.keys() & {"ports", "volumes"}) == ("api:7233", set())
    assert ui["image"] in (ROOT / "deploy" / "helm" / "iarnet" / "values.yaml").read_text()
    assert f"ui-server/v2 v{tag('temporal-ui')}" in (ROOT / "tools" / "setup" / "temporal-ui" / "go.mod").read_text()


def test_image_copies_every_package() -> None:
    copied = re.findall(r"^COPY (\w+) \1$", (ROOT / "Dockerfile").read_text(), re.MULTILINE)
    packages = re.search(r"^packages = \[(.*)\]$", (ROOT / "pyproject.toml").read_text(), re.MULTILINE)
    assert packages
    assert copied == re.findall(r'"(\w+)"', packages[1])
    assert {f"!{name}" for name in copied} <= set((ROOT / ".dockerignore").read_text().split())


def test_services_share_the_settings_used_in_tests() -> None:
    keys = {"IARNET_TEMPORAL__ADDRESS", "IARNET_DATABASE_URL", "IARNET_SECRETS__KEY_FILE", "IARNET_TOKEN_FILE"}
    assert all(keys <= set(SERVICES[service]["environment"]) for service in ("api", "worker"))
    token, key = "IARNET_TOKEN_FILE", "IARNET_SECRETS__KEY_FILE"
    files = {
        (s["environment"][token], s["environment"][key]) for s in SERVICES.values() if "build" in s and "command" in s
    }
    assert len(files) == 1
