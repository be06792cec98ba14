"""The volumes that a container gets for its spec and its image."""

from typing import Any

from iarnet.analysis.engine import analyze
from iarnet.analysis.in_memory_source_tree import InMemorySourceTree
from iarnet.models.component import Volume
from iarnet.models.container import ContainerOptions
from iarnet.providers.container_inputs import list_volume_mounts
from iarnet.providers.docker.container_spec import has_implicit_volumes
from tests.unit.planning.test_diff import spec


def test_mounts_every_image_path_without_a_mount_of_its_own() -> None:
    declared = spec("db", volumes=(Volume(name="lib", path="/lib/"),), container=ContainerOptions(tmpfs={"/run": ""}))
    mounts = list_volume_mounts(declared, ["/lib", "/lib/data/", "/run", "/lib-data"])
    assert [mount.path for mount in mounts] == ["/lib/", "/lib-data", "/lib/data"]
    assert len({mount.key for mount in mounts}) == 3


def test_only_volumes_with_code_change_with_the_image() -> None:
    dockerfile = 'FROM busybox\nCOPY run.sh /srv/\nVOLUME /srv /tmp\nCMD ["sh", "/srv/run.sh"]\n'
    [component] = analyze(InMemorySourceTree({"Dockerfile": dockerfile, "run.sh": "sleep 9"})).components
    old, new = (
        list_volume_mounts(spec("web", image=image, container=component.container), ["/data", "/srv"])
        for image in "ab"
    )
    assert [mount.path for mount in old if mount in new] == ["/data"]


def test_detects_volumes_that_the_engine_added() -> None:
    container: dict[str, Any] = {
        "HostConfig": {"Mounts": [{"Target": "/etc/app/"}]},
        "Mounts": [{"Type": "volume", "Destination": "/etc/app"}],
    }
    assert not has_implicit_volumes(container)
    container["Mounts"].append({"Type": "volume", "Destination": "/data"})
    assert has_implicit_volumes(container)
