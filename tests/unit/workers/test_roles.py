"""The `api` and `worker` roles require a shared Temporal server and database."""

from pathlib import Path

import pytest

from iarnet.config.sections import DockerSettings, TemporalSettings
from iarnet.config.settings import Settings
from iarnet.errors import InvalidConfig
from iarnet.models.node_process import ProcessRole
from workers.process import roles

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


def test_full_node_needs_no_shared_servers(tmp_path: Path) -> None:
    unshared = settings(tmp_path, address="", database=f"sqlite:///{tmp_path}/x.db")
    assert roles.apply_process_role(unshared, "node") == unshared


def test_api_uses_docker_only_if_configured(tmp_path: Path) -> None:
    assert roles.apply_process_role(settings(tmp_path), "api").docker.host == "none"
    configured = roles.apply_process_role(settings(tmp_path, docker="unix:///run/docker.sock"), "api")
    assert (configured.docker.host, configured.gateway.enabled) == ("unix:///run/docker.sock", False)
