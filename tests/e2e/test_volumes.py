"""Data survives every change until its deletion is requested."""

from collections.abc import Iterator
from io import BytesIO
from pathlib import Path

import docker
import pytest

from tests.contract.docker_engine import IMAGE
from tests.e2e.busybox import application, worker
from tests.e2e.engine import list_engine_objects
from tests.e2e.harness import NodeProcess, until

pytestmark = [pytest.mark.slow, pytest.mark.docker]

# Appends $MODE at every start and a dot at every clean stop, so the file also shows whether two instances overlapped.
COUNT_STARTS = (
    "sh -c 'cd /lib/store/data; trap \"echo . >> starts; exit\" TERM; echo $MODE >> starts; sleep 1000000 & wait'"
)


@pytest.fixture
def client(docker_url: str) -> Iterator[docker.DockerClient]:
    made = docker.DockerClient(base_url=docker_url, version="auto")
    yield made
    made.close()


@pytest.fixture
def image(client: docker.DockerClient, running: NodeProcess) -> Iterator[str]:
    """Build an image with a `VOLUME` that analysis cannot see."""
    name = f"with-volume:{running.name}"
    client.images.build(fileobj=BytesIO(f"FROM {IMAGE}\nVOLUME /lib/store/data\n".encode()), tag=name, rm=True)
    yield name
    client.images.remove(name, force=True)


def test_image_volumes_survive_until_data_is_deleted(
    running: NodeProcess, repositories: Path, client: docker.DockerClient, docker_url: str, image: str
) -> None:
    app = f"kept-{running.name}"
    source = application(
        repositories / "kept",
        worker("nested", COUNT_STARTS, image=image, volumes="{store: /lib/store}", env="{MODE: a}"),
        worker("pair", COUNT_STARTS, image=image, replicas="2", env="{MODE: a}"),
    )

    def read_starts() -> list[str]:
        containers = client.containers.list(filters={"label": f"iarnet.app={app}"})
        return ["".join(c.exec_run(["cat", "/lib/store/data/starts"]).output.decode().split()) for c in containers]

    def expect_starts(starts: str) -> None:
        until(lambda: read_starts() == [starts] * 3, f"every instance has recorded {starts}")

    running.ok("deploy", source.url, "--name", app)
    expect_starts("a")
    source.replace("iarnet.yaml", "MODE: a", "MODE: b").commit()
    running.ok("deploy", app)
    expect_starts("a.b")
    running.ok("stop", app)
    running.ok("start", app)
    expect_starts("a.b.b")
    running.ok("rollback", app)
    expect_starts("a.b.b.a")
    running.ok("restart", app)
    expect_starts("a.b.b.a.a")
    before = set(running.instances(app).values())
    for id in before:
        client.api.remove_container(id, force=True, v=True)
    until(lambda: len(set(running.instances(app).values()) - before - {""}) == 3, "the instances are recreated", 180)
    until(lambda: running.api("GET", f"/api/v1/apps/{app}").json()["status"] == "running", "healing has ended")
    expect_starts("a.b.b.a.aa")

    running.ok("delete", app, "--yes", "--delete-data")
    assert list_engine_objects(docker_url, app) == []
