from pathlib import Path
from typing import Any

import pytest

from iarnet.config.kubernetes import KubernetesSettings
from iarnet.config.sections import DockerSettings
from iarnet.config.settings import Settings, load_settings
from iarnet.errors import IarnetError
from iarnet.providers.kubernetes.credentials import ServiceAccount
from workers.process.node_mode import (
    NodeEnvironment,
    inspect_environment,
    resolve_node_mode,
    uses_local_docker,
)

MACHINE = NodeEnvironment()
POD = NodeEnvironment(ServiceAccount("https://10.0.0.1:443"))


@pytest.mark.parametrize(
    ("mode", "environment", "kubeconfig", "found"),
    [
        ("", MACHINE, None, "standalone"),
        ("", POD, None, "k8s"),
        ("", MACHINE, "/kubeconfig", "k8s"),
        ("standalone", POD, None, "standalone"),
        ("k8s", POD, None, "k8s"),
        ("k8s", MACHINE, "/kubeconfig", "k8s"),
    ],
)
def test_configured_mode_overrides_detection(
    tmp_path: Path, mode: Any, environment: NodeEnvironment, kubeconfig: Any, found: str
) -> None:
    settings = Settings(data_dir=tmp_path, mode=mode, kubernetes=KubernetesSettings(kubeconfig=kubeconfig))
    assert resolve_node_mode(settings, environment).mode == found


@pytest.mark.parametrize(
    ("mode", "environment", "cluster", "code", "where"),
    [
        ("k8s", MACHINE, {}, "PrerequisiteMissing", "mode"),
        ("standalone", MACHINE, {"kubeconfig": "/kubeconfig"}, "InvalidConfig", "kubernetes"),
        ("", MACHINE, {"namespace": "apps"}, "InvalidConfig", "kubernetes"),
        ("", POD, {"context": "other"}, "InvalidConfig", "kubernetes.context"),
    ],
)
def test_rejects_cluster_settings_that_cannot_take_effect(
    tmp_path: Path, mode: Any, environment: NodeEnvironment, cluster: dict[str, Any], code: str, where: str
) -> None:
    with pytest.raises(IarnetError) as raised:
        resolve_node_mode(
            Settings(data_dir=tmp_path, mode=mode, kubernetes=KubernetesSettings(**cluster)), environment
        )
    assert (type(raised.value).__name__, raised.value.where) == (code, where)


def test_never_uses_the_kubeconfig_of_the_user(tmp_path: Path) -> None:
    kubeconfig = tmp_path / ".kube" / "config"
    kubeconfig.parent.mkdir()
    kubeconfig.write_text("clusters: []")
    environ = {"HOME": str(tmp_path), "KUBECONFIG": str(kubeconfig)}
    settings = load_settings(None, environ, {}).settings
    assert resolve_node_mode(settings, inspect_environment(settings, environ)).mode == "standalone"


@pytest.mark.parametrize(("mode", "host", "expected"), [("", "", True), ("k8s", "", False), ("", "none", False)])
def test_only_detected_mode_falls_back_to_docker(tmp_path: Path, mode: Any, host: str, expected: bool) -> None:
    settings = Settings(data_dir=tmp_path, mode=mode, docker=DockerSettings(host=host))
    assert inspect_environment(settings, {}).falls_back_to_docker == expected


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


def test_base_domain_in_a_container_needs_an_engine() -> None:
    settings = Settings(data_dir="/unused", base_domain="lab.test", docker={"host_network": False})
    assert resolve_node_mode(settings, MACHINE).mode == "standalone"
    with pytest.raises(IarnetError, match="uses only a cluster"):
        resolve_node_mode(settings, POD)
