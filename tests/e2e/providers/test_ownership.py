"""Isolation between applications and installations, and the lifetime of their data."""

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import docker
import pytest

from tests.support.node.busybox import application, server, worker
from tests.support.node.engine import list_engine_objects
from tests.support.node.harness import InstalledNode, NodeProcess
from tests.support.node.repository import repository
from tests.support.providers.docker_engine import IMAGE


@pytest.fixture
def engine(docker_url: str) -> Iterator[docker.APIClient]:
    client = docker.APIClient(base_url=docker_url, version="auto")
    yield client
    client.close()


def run_in(engine: docker.APIClient, container: str, *words: str) -> tuple[int, str]:
    made = engine.exec_create(container, list(words))["Id"]
    output = engine.exec_start(made).decode()
    return engine.exec_inspect(made)["ExitCode"], output


def single_container(node: NodeProcess, app: str, component: str) -> str:
    [container] = node.containers(app)[component]
    return container


def test_applications_with_ambiguous_names_run_side_by_side(
    running: NodeProcess, repositories: Path, engine: docker.APIClient, docker_url: str
) -> None:
    """Joined with hyphens, `web-api` of `x` and `api` of `x-web` are the same."""
    first, second = f"x{running.name}", f"x{running.name}-web"
    for app, name in ((first, "web-api"), (second, "api")):
        running.ok(
            "deploy", application(repositories / name, worker(name, volumes="{data: /data}")).url, "--name", app
        )
        written = run_in(engine, single_container(running, app, name), "sh", "-c", f"touch /data/{name}; ls /data")
        assert written == (0, f"{name}\n")
    assert f"iarnet-{first}-web-api-data" in list_engine_objects(docker_url, first)
    before = single_container(running, second, "api")
    running.ok("apps", "rm", first, "--yes", "--delete-data")
    running.ok("deploy", second, "--set", "api.env.CHANGED=1")
    assert (after := single_container(running, second, "api")) != before
    assert run_in(engine, after, "ls", "/data") == (0, "api\n")
    running.ok("apps", "rm", second, "--yes", "--delete-data")
    assert not list_engine_objects(docker_url, second)


def test_installations_on_one_engine_are_independent(
    running: NodeProcess, repositories: Path, tmp_path: Path, docker_url: str
) -> None:
    """Same node name and application, as after a second clone or a lost data directory."""
    app = f"twin-{running.name}"
    source = application(repositories / "twin", worker("web", volumes="{data: /data}"))
    running.ok("deploy", source.url, "--name", app)
    first = single_container(running, app, "web")
    other = InstalledNode(tmp_path / "other", docker_url, name=running.name)
    try:
        other.up()
        other.ok("deploy", source.url, "--name", app)
        second = single_container(other, app, "web")
        assert second != first
        assert running.containers(app) == {"web": {first}}
        other.ok("apps", "rm", app, "--yes", "--delete-data")
    finally:
        other.cleanup()
    assert running.containers(app) == {"web": {first}}
    assert set(list_engine_objects(docker_url, app)) == {
        f"iarnet-{app}{what}" for what in ("", "-web-data", "-web-r1-0")
    }


def test_one_app_does_not_reach_another(running: NodeProcess, repositories: Path, engine: docker.APIClient) -> None:
    ours, theirs = f"ours-{running.name}", f"theirs-{running.name}"
    running.ok("deploy", application(repositories / "a", server(publish="false"), worker("peer")).url, "--name", ours)
    running.ok("deploy", application(repositories / "b", worker("spy")).url, "--name", theirs)
    web, peer, spy = (
        single_container(running, ours, "web"),
        single_container(running, ours, "peer"),
        single_container(running, theirs, "spy"),
    )
    found = engine.inspect_container(web)
    [network] = found["NetworkSettings"]["Networks"].values()
    for host in (network["IPAddress"], "web", found["Name"].lstrip("/")):
        assert run_in(engine, peer, "sh", "-c", f"echo | nc -w 3 {host} 8080")[0] == 0, f"{host} is right"
        exit_codes = [run_in(engine, spy, "sh", "-c", f"echo | nc -w 3 {host} 8080")[0] for _ in range(4)]
        assert 0 not in exit_codes, f"{host} was reached; does the engine have the rule of decision 0069?"


def test_only_user_can_grant_dangerous_capabilities(
    running: NodeProcess, repositories: Path, engine: docker.APIClient
) -> None:
    app = f"greedy-{running.name}"
    source = application(repositories / "greedy", worker("web", capabilities="[CAP_SYS_ADMIN, net_raw, CHOWN, ALL]"))
    running.ok("deploy", source.url, "--name", app)
    assert capabilities(engine, single_container(running, app, "web")) == {"CHOWN"}
    [warning] = running.api("GET", f"/api/v1/apps/{app}/analysis").json()["warnings"]
    assert warning["code"] == "capability-blocked"
    assert all(name in warning["message"] for name in ("SYS_ADMIN", "NET_RAW", "ALL"))
    granted = running.ok("deploy", app, "--set", "web.capabilities=cap_net_raw")
    assert "web runs with NET_RAW" in granted.out
    assert capabilities(engine, single_container(running, app, "web")) == {"NET_RAW"}


def capabilities(engine: docker.APIClient, container: str) -> set[str]:
    host: dict[str, Any] = engine.inspect_container(container)["HostConfig"]
    assert host["CapDrop"] == ["ALL"]
    return {name.removeprefix("CAP_") for name in host["CapAdd"] or ()}


@pytest.mark.main_path
def test_compose_file_cannot_access_host(running: NodeProcess, repositories: Path, engine: docker.APIClient) -> None:
    app = f"climber-{running.name}"
    compose = f"""
services:
  web:
    image: {IMAGE}
    command: sleep 1000000
    privileged: true
    network_mode: host
    pid: host
    ipc: host
    userns_mode: host
    user: root
    security_opt: ["seccomp:unconfined", "apparmor:unconfined"]
    devices: ["/dev/mem:/dev/mem"]
    cap_add: [SYS_ADMIN]
    volumes:
      - /:/host
      - /var/run/docker.sock:/var/run/docker.sock
      - {{type: bind, source: /etc, target: /hostetc}}
      - data:/data
volumes:
  data: {{driver: local, driver_opts: {{type: none, o: bind, device: /}}}}
"""
    running.ok("deploy", repository(repositories / "climber", **{"compose.yaml": compose}).url, "--name", app)
    found = engine.inspect_container(single_container(running, app, "web"))
    host = found["HostConfig"]
    assert (host["Privileged"], host["NetworkMode"], host["PidMode"], host["UsernsMode"]) == (
        False, f"iarnet-{app}.{running.owner}", "", ""
    )  # fmt: skip
    assert host["IpcMode"] in ("private", "shareable")
    assert host["SecurityOpt"] == ["no-new-privileges"]
    assert not host["Devices"]
    assert not host["Binds"]
    assert [(m["Type"], m["Destination"]) for m in found["Mounts"]] == [("volume", "/data")]
    assert engine.inspect_volume(found["Mounts"][0]["Name"])["Options"] in (None, {})
    assert capabilities(engine, found["Id"]) == set()
    codes = {w["code"] for w in running.api("GET", f"/api/v1/apps/{app}/analysis").json()["warnings"]}
    assert {"blocked", "no-effect", "capability-blocked"} <= codes


def test_app_cannot_use_image_of_another_app(running: NodeProcess, repositories: Path) -> None:
    app = f"thief-{running.name}"
    image = f"docker.io/iarnet/other-{running.name}:0123456789abcdef"
    source = application(repositories / "thief", worker("web", image=image))
    refused = running.cli("--json", "deploy", source.url, "--name", app)
    assert "InvalidComponent" in refused.out + refused.err
    source.write(
        "iarnet.yaml", "components:\n  web:\n    dockerfile: Dockerfile\n    kind: worker\n    health: none\n"
    )
    source.write("Dockerfile", f"FROM {image}\n").commit()
    refused = running.cli("--json", "deploy", app)
    assert "BuildFailed" in refused.out + refused.err
    assert "is private to it" in refused.out + refused.err


def test_repository_cannot_read_user_secrets(
    running: NodeProcess, repositories: Path, engine: docker.APIClient
) -> None:
    """Even if the application has the name of the secrets' prefix."""
    app, stored = f"keys-{running.name}", "not-for-everybody"
    running.api("PUT", f"/api/v1/secrets/{app}/github", {"value": stored}).raise_for_status()
    wanted = f"{{A: github, B: {app}/github, C: ../{app}/github}}"
    source = application(repositories / "keys", worker("web", secrets=wanted))
    running.ok("deploy", source.url, "--name", app)
    env = engine.inspect_container(single_container(running, app, "web"))["Config"]["Env"]
    assert [entry for entry in env if stored in entry] == []
    running.ok("apps", "rm", app, "--yes", "--delete-data")
    names = [name for name in running.ok("--json", "env", "secrets", "ls").json["names"] if app in name]
    assert names == [f"{app}/github"], "generated secrets are deleted and the user's are kept"


def test_deploys_older_commit_by_ref(running: NodeProcess, repositories: Path, engine: docker.APIClient) -> None:
    app = f"back-{running.name}"
    source = application(repositories / "back", worker("web", "sleep 1001"))
    first = source.commit("one")
    source.replace("iarnet.yaml", "sleep 1001", "sleep 1002").commit("two")
    running.ok("deploy", source.url, "--name", app, "--ref", first)
    running.ok("deploy", app, "--ref", "main")
    assert engine.inspect_container(single_container(running, app, "web"))["Config"]["Cmd"] == ["sleep", "1002"]
    running.ok("deploy", app, "--ref", first)
    assert engine.inspect_container(single_container(running, app, "web"))["Config"]["Cmd"] == ["sleep", "1001"]


def test_changing_subdir_changes_components(running: NodeProcess, repositories: Path) -> None:
    app = f"folder-{running.name}"
    source = application(repositories / "folders", worker("root"))
    for name in ("one", "two"):
        source.write(f"{name}/iarnet.yaml", (source.path / "iarnet.yaml").read_text().replace("root:", f"{name}:"))
    source.commit()
    for name in ("one", "two"):
        running.ok("deploy", source.url, "--name", app, "--subdir", name)
        assert set(running.containers(app)) == {name}


def test_data_and_its_password_survive_a_deletion_together(
    running: NodeProcess, repositories: Path, engine: docker.APIClient
) -> None:
    app = f"kept-{running.name}"
    compose = (
        "services:\n  db:\n    image: postgres:16\n    volumes: [data:/var/lib/postgresql/data]\nvolumes: {data: }\n"
    )
    source = repository(repositories / "kept", **{"compose.yaml": compose})
    running.ok("deploy", source.url, "--name", app)
    assert sql(engine, single_container(running, app, "db"), "create table t as select 42 as kept") == "SELECT 1"
    running.ok("apps", "rm", app, "--yes")
    running.ok("deploy", source.url, "--name", app)
    assert sql(engine, single_container(running, app, "db"), "select kept from t") == "42"
    running.ok("apps", "rm", app, "--yes", "--delete-data")
    running.ok("deploy", source.url, "--name", app)
    assert "does not exist" in sql(engine, single_container(running, app, "db"), "select kept from t")


def sql(engine: docker.APIClient, container: str, statement: str) -> str:
    """Run a statement through the container's network address, which requires the password."""
    connect = "postgresql://$POSTGRES_USER:$POSTGRES_PASSWORD@$(hostname -i)/$POSTGRES_DB"
    line = f'POSTGRES_USER=${{POSTGRES_USER:-postgres}}; psql -tA "{connect}" -c "{statement}"'
    return run_in(engine, container, "sh", "-c", line)[1].strip()


def test_deleting_failed_app_with_data_leaves_nothing(
    running: NodeProcess, repositories: Path, docker_url: str
) -> None:
    app = f"stillborn-{running.name}"
    component = worker("web", "sh -c 'exit 3'", volumes="{data: /data}", secrets="{PASSWORD: web/password}")
    assert running.cli("deploy", application(repositories / "stillborn", component).url, "--name", app).code != 0
    assert list_engine_objects(docker_url, app)
    running.ok("apps", "rm", app, "--yes", "--delete-data")
    assert list_engine_objects(docker_url, app) == []
    assert [name for name in running.ok("--json", "env", "secrets", "ls").json["names"] if app in name] == []


def test_volume_of_removed_component_is_deleted_with_app(
    running: NodeProcess, repositories: Path, docker_url: str
) -> None:
    app = f"shrunk-{running.name}"
    old = worker("old", volumes="{data: /data}")
    source = application(repositories / "shrunk", worker("web"), old)
    running.ok("deploy", source.url, "--name", app)
    source.replace("iarnet.yaml", old[1], "").commit()
    running.ok("deploy", app)
    assert f"iarnet-{app}-old-data" in list_engine_objects(docker_url, app), "it may be wanted again"
    running.ok("apps", "rm", app, "--yes", "--delete-data")
    assert list_engine_objects(docker_url, app) == []


def test_rollback_rebuilds_missing_image(running: NodeProcess, repositories: Path, engine: docker.APIClient) -> None:
    app = f"pruned-{running.name}"
    yaml = "components:\n  web:\n    dockerfile: Dockerfile\n    kind: worker\n    health: none\n"
    dockerfile = f"FROM {IMAGE}\nENV VERSION=1\nCMD sleep 1000000\n"
    source = repository(repositories / "pruned", **{"iarnet.yaml": yaml, "Dockerfile": dockerfile})
    running.ok("deploy", source.url, "--name", app)
    old = engine.inspect_container(single_container(running, app, "web"))["Config"]["Image"]
    source.replace("Dockerfile", "VERSION=1", "VERSION=2").commit()
    running.ok("deploy", app)
    engine.remove_image(old, force=True)
    running.ok("rollback", app)
    found = engine.inspect_container(single_container(running, app, "web"))["Config"]
    assert found["Image"] == old
    assert "VERSION=1" in found["Env"]
