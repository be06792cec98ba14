"""Data survives every change until its deletion is requested."""

import json
from collections.abc import Iterator
from io import BytesIO
from pathlib import Path

import docker
import pytest

from tests.e2e.providers.test_remote_provider import without_engine
from tests.support.node.busybox import application, worker
from tests.support.node.engine import list_engine_objects
from tests.support.node.harness import NodeProcess, until
from tests.support.node.repository import repository
from tests.support.node.threaded_relay import run_relay
from tests.support.providers.docker_engine import IMAGE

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
        try:
            results = [each.exec_run(["cat", "/lib/store/data/starts"]) for each in containers]
        except docker.errors.APIError:  # one is restarting
            return []
        return ["".join(result.output.decode().split()) for result in results]

    def expect_starts(starts: str) -> None:
        until(lambda: read_starts() == [starts] * 3, f"every instance has recorded {starts}")

    running.ok("deploy", source.url, "--name", app)
    expect_starts("a")
    source.replace("iarnet.yaml", "MODE: a", "MODE: b").commit()
    running.ok("deploy", app)
    expect_starts("a.b")
    running.ok("apps", "stop", app)
    running.ok("apps", "start", app)
    expect_starts("a.b.b")
    running.ok("rollback", app)
    expect_starts("a.b.b.a")
    running.ok("apps", "restart", app)
    expect_starts("a.b.b.a.a")
    before = set(running.instances(app).values())
    for id in before:
        client.api.remove_container(id, force=True, v=True)
    until(lambda: len(set(running.instances(app).values()) - before - {""}) == 3, "the instances are recreated", 180)
    until(lambda: running.api("GET", f"/api/v1/apps/{app}").json()["status"] == "running", "healing has ended")
    expect_starts("a.b.b.a.aa")

    running.ok("apps", "rm", app, "--yes", "--delete-data")
    assert list_engine_objects(docker_url, app) == []


def test_lists_volumes_and_deletes_only_unneeded_ones(
    running: NodeProcess, repositories: Path, docker_url: str
) -> None:
    app = f"listed-{running.name}"
    old = worker("old", volumes="{data: /data}")
    db = worker("db", volumes="{data: /data}")
    source = application(repositories / "listed", db, old)

    def list_states() -> dict[str, str]:
        found = running.api("GET", f"/api/v1/volumes?app={app}").json()["volumes"]
        return {volume["component"]: volume["state"] for volume in found}

    def refuse(name: str, *options: str) -> str:
        return str(json.loads(running.cli("--json", "volumes", "rm", name, "--yes", *options).err)["error"]["code"])

    running.ok("deploy", source.url, "--name", app)
    source.replace("iarnet.yaml", old[1], "").commit()
    running.ok("deploy", app)
    rows = [line.split() for line in running.ok("volumes", "ls", app).out.splitlines()[1:]]
    assert [(*row[:3], row[4]) for row in rows] == [
        (f"{app}/db/data", app, "local-docker", "in-use"),
        (f"{app}/old/data", app, "local-docker", "orphaned"),
    ]
    assert refuse(f"{app}/db/data", "--force") == "Conflict"
    assert refuse(f"{app}/db/other") == refuse(f"{app}/old/data", "--provider", "other") == "NotFound"
    assert (refuse("data"), refuse("db/data")) == ("NotFound", "InvalidInput")
    running.ok("volumes", "rm", f"{app}/old/data", "--yes")

    running.ok("apps", "stop", app)
    assert list_states() == {"db": "idle"}
    assert refuse(f"{app}/db/data") == "Conflict"
    running.ok("apps", "rm", app, "--yes")
    assert list_states() == {"db": "orphaned"}
    running.ok("volumes", "rm", f"{app}/db/data", "--yes")
    assert list_engine_objects(docker_url, app) == []
    assert f"{app}/" not in running.ok("volumes", "ls").out
    assert "not found" in running.cli("volumes", "ls", app).err


def test_status_reports_a_volume_that_healing_has_replaced(
    running: NodeProcess, repositories: Path, client: docker.DockerClient
) -> None:
    app, db = f"emptied-{running.name}", worker("db", volumes="{data: /data}", stop_grace_period="0s")
    running.ok("deploy", application(repositories / "emptied", db).url, "--name", app)
    running.ok("apps", "restart", app)
    assert running.ok("--json", "status", app).json["problems"] == []

    owned = {"label": f"iarnet.app={app}"}
    running.kill()
    for each in (*client.containers.list(all=True, filters=owned), *client.volumes.list(filters=owned)):
        each.remove(force=True)
    running.up()
    until(lambda: "volume.lost" in running.ok("apps", "events", app).out, "healing finds the loss", 120)
    until(lambda: running.ok("--json", "status", app).json["status"] == "running", "healing has ended", 120)
    assert "db/data was deleted" in " ".join(running.ok("status", app).out.split())
    assert running.ok("apps", "events", app).out.count("volume.lost") == 1
    running.ok("apps", "rm", app, "--yes", "--delete-data")


def test_application_waits_for_its_data_until_it_is_given_up(
    tmp_path: Path, repositories: Path, docker_url: str
) -> None:
    source = application(repositories / "pinned", worker("db", volumes="{data: /data}"))
    with without_engine(tmp_path / "node", docker_url, "none") as node, run_relay(docker_url) as wire:

        def wait_for(status: str) -> None:
            until(lambda: node.api("GET", "/api/v1/apps/pinned").json()["status"] == status, f"it is {status}", 120)

        node.ok("providers", "create", "box", f"tcp://127.0.0.1:{wire.port}", "--config-value", "insecure=true")
        node.ok("deploy", source.url, "--name", "pinned")
        before = node.instances("pinned")
        wire.cut()
        wait_for("degraded")
        wire.restore()
        wait_for("running")
        assert node.instances("pinned") == before

        wire.cut()
        wait_for("degraded")
        assert "VolumeUnavailable" in node.cli("volumes", "rm", "pinned/db/data", "--yes").err

        def abandon() -> bool:
            # The status is `degraded` before the attempt at a failover has released the lock.
            done = node.cli("volumes", "rm", "pinned/db/data", "--yes", "--force")
            assert done.code == 0 or "ChangeInProgress" in done.err, done.err
            return done.code == 0

        until(abandon, "the volume is given up")
        assert node.ok("--json", "volumes", "ls").json == {"volumes": []}


def test_image_that_drops_a_volume_needs_confirmation(running: NodeProcess, repositories: Path, image: str) -> None:
    app = f"dropped-{running.name}"
    dockerfile = f'FROM {IMAGE}\nVOLUME /store\nCMD ["sleep", "1000000"]\n'
    compose = f"services:\n  pulled:\n    image: {image}\n    command: sleep 1000000\n  built:\n    build: built\n"
    source = repository(repositories / "dropped", **{"compose.yaml": compose, "built/Dockerfile": dockerfile})
    running.ok("deploy", source.url, "--name", app)
    before = running.instances(app)

    source.replace("compose.yaml", image, IMAGE).replace("built/Dockerfile", "VOLUME /store\n", "").commit()
    notes = running.ok("--json", "plan", app).json["notes"]
    assert not [note for note in notes if "keeps the contents" in note]
    refused = json.loads(running.cli("--json", "deploy", app).err)["error"]
    assert refused["code"] == "ConfirmationRequired"
    for place in ("(/lib/store/data in pulled) is left behind", "(/store in built) is left behind"):
        assert place in refused["message"]
        assert any(place in note for note in notes)
    assert running.instances(app) == before

    running.ok("deploy", app, "--orphan-volumes")
    running.ok("deploy", app, "--set", "built.env.MODE=b", "--set", "pulled.env.MODE=b")
    running.ok("apps", "rm", app, "--yes", "--delete-data")
