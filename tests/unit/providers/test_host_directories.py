"""The directories that a machine's owner offers to tasks."""

from pathlib import Path

import pytest

from iarnet.config.settings import Settings
from iarnet.errors import InvalidConfig, ProviderRefused
from iarnet.models.task_volumes import HostDirectory, HostMount
from iarnet.providers.docker.host_directories import HostDirectories
from iarnet.providers.host.private_paths import check_host_directories


def test_a_mount_stays_within_a_directory_that_is_offered_to_its_user(tmp_path: Path) -> None:
    public, private = tmp_path / "public", tmp_path / "private"
    (public / "images").mkdir(parents=True)
    private.mkdir()
    (public / "latest").symlink_to("images")
    (public / "escape").symlink_to(private)
    own = HostDirectories([HostDirectory(path=str(public), peers=True), HostDirectory(path=str(private))])

    def resolve(directories: HostDirectories, source: Path) -> str:
        return str(directories.build_mount(HostMount(source=str(source), path="/data"), "here")["Source"])

    lent = own.for_borrowers()
    assert resolve(own, private) == str(private)
    assert resolve(lent, public / "latest") == str(public / "images")
    for source in (private, tmp_path, public / "escape", public / "missing"):
        with pytest.raises(ProviderRefused):
            resolve(lent, source)


@pytest.mark.parametrize("name", ["node", "node/secrets", ".", "run", "link", "etc", "/proc/1"])
def test_the_files_of_the_node_cannot_be_offered(tmp_path: Path, name: str) -> None:
    (tmp_path / "link").symlink_to("node")

    def check(offered: str) -> None:
        volumes = {"host_directories": [{"path": str(tmp_path / offered)}]}
        docker = {"host": f"unix://{tmp_path}/run/docker.sock"}
        settings = Settings(data_dir=tmp_path / "node", docker=docker, volumes=volumes)
        check_host_directories(settings, [tmp_path / "etc" / "iarnet.yaml"])

    check("datasets")
    with pytest.raises(InvalidConfig, match="would expose"):
        check(name)
