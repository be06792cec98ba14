"""The `api` and `worker` roles require a shared Temporal server and database."""

from pathlib import Path

import pytest

from iarnet.config.sections import DockerSettings, TemporalSettings
from iarnet.config.settings import Settings, load_settings
from iarnet.errors import InvalidConfig
from workers.process import node_mode, roles
from workers.process.roles import ProcessRole

SHARED = "postgresql://iarnet@db/iarnet"


def settings(tmp_path: Path, *, address: str = "temporal:7233", database: str = SHARED, docker: str = "") -> Settings:
    return Settings(
        data_dir=tmp_path,
        node_name="box",
        database_url=database,
        temporal=TemporalSettings(address=address, allow_unauthenticated=bool(address)),
        docker=DockerSettings(host=docker),
    )


@pytest.mark.parametrize("role", ["api", "worker"])
def test_rejects_role_without_shared_servers(role: ProcessRole, tmp_path: Path) -> None:
    for unshared, where in (
        (settings(tmp_path, address=""), "temporal.address"),
        (settings(tmp_path, database="sqlite:////tmp/x.db"), "database_url"),
    ):
        with pytest.raises(InvalidConfig) as raised:
            roles.apply_process_role(unshared, role)
        assert raised.value.where == where
        assert where in raised.value.hint


@pytest.mark.parametrize("role", ["api", "worker"])
@pytest.mark.parametrize(
    ("key", "value"),
    [("initial_peers", "a:1"), ("network.join_token", "t"), ("discovery.method", "consul"), ("gossip.fanout", "4")],
)
def test_only_a_full_node_accepts_network_settings(role: ProcessRole, key: str, value: str, tmp_path: Path) -> None:
    flags = {"data_dir": str(tmp_path), "database_url": SHARED, "temporal.address": "temporal:7233", key: value}
    flags["temporal.allow_unauthenticated"] = "true"
    configured = load_settings(None, {}, flags).settings
    assert roles.apply_process_role(configured, "node") == configured
    with pytest.raises(InvalidConfig, match="has no effect") as raised:
        roles.apply_process_role(configured, role)
    assert raised.value.where == key


def test_full_node_needs_no_shared_servers(tmp_path: Path) -> None:
    unshared = settings(tmp_path, address="", database=f"sqlite:///{tmp_path}/x.db")
    assert roles.apply_process_role(unshared, "node") == unshared
    assert node_mode.get_local_provider_id(unshared) == "local-docker"


def test_api_uses_docker_only_if_configured(tmp_path: Path) -> None:
    assert roles.apply_process_role(settings(tmp_path), "api").docker.host == "none"
    configured = roles.apply_process_role(settings(tmp_path, docker="unix:///run/docker.sock"), "api")
    assert (configured.docker.host, configured.gateway.enabled) == ("unix:///run/docker.sock", False)


def test_local_provider_id_includes_node_name_with_shared_store(tmp_path: Path) -> None:
    assert node_mode.get_local_provider_id(settings(tmp_path)) == "docker-box"
