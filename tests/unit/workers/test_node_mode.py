from pathlib import Path
from typing import Any

import pytest

from iarnet.config.sections import DockerSettings
from iarnet.config.settings import Settings
from iarnet.errors import PrerequisiteMissing
from workers.process.node_mode import can_own_providers, detect_node_mode, resolve_node_mode, uses_local_docker

POD = {"KUBERNETES_SERVICE_HOST": "10.0.0.1"}


@pytest.mark.parametrize(
    ("mode", "environ", "service_account", "found"),
    [
        ("", {}, False, "standalone"),
        ("", POD, True, "k8s"),
        ("", POD, False, "standalone"),
        ("", {}, True, "standalone"),
        ("", {"KUBERNETES_SERVICE_HOST": ""}, True, "standalone"),
        ("standalone", POD, True, "standalone"),
        ("k8s", {}, False, "k8s"),
    ],
)
def test_configured_mode_overrides_detection(
    mode: Any, environ: dict[str, str], service_account: bool, found: str
) -> None:
    assert detect_node_mode(mode, environ, service_account=service_account) == found


def test_rejects_unsupported_mode(tmp_path: Path) -> None:
    with pytest.raises(PrerequisiteMissing, match="no Kubernetes provider") as raised:
        resolve_node_mode(Settings(data_dir=tmp_path, mode="k8s"), POD)
    assert raised.value.where == "mode"
    assert "providers add" in raised.value.hint


def test_resolved_mode_is_never_empty(tmp_path: Path) -> None:
    assert resolve_node_mode(Settings(data_dir=tmp_path), {}).mode == "standalone"


@pytest.mark.parametrize(
    ("mode", "host", "expected"),
    [
        ("standalone", "", True),
        ("standalone", "none", False),
        ("standalone", "unix:///x.sock", True),
        ("k8s", "", False),
        ("k8s", "none", False),
        ("k8s", "tcp://127.0.0.1:2375", True),
    ],
)
def test_cluster_node_uses_docker_only_if_configured(tmp_path: Path, mode: Any, host: str, expected: bool) -> None:
    settings = Settings(data_dir=tmp_path, mode=mode, docker=DockerSettings(host=host))
    assert uses_local_docker(settings) == expected


@pytest.mark.parametrize(
    ("overrides", "expected"),
    [
        ({}, False),
        ({"node_name": "runner"}, True),
        ({"docker": DockerSettings(host="unix:///x.sock")}, True),
        ({"database_url": "sqlite:////x.db"}, True),
    ],
)
def test_only_node_with_stable_name_can_own_providers(
    tmp_path: Path, overrides: dict[str, Any], expected: bool
) -> None:
    """A container's default node name is its host name, which changes when it is re-created."""
    shared = {"database_url": "postgresql://db/iarnet", "docker": DockerSettings(host="none")}
    assert can_own_providers(Settings(data_dir=tmp_path, mode="standalone", **(shared | overrides))) == expected
