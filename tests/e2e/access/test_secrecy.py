"""Secret values appear only in their encrypted row and in the container that needs them."""

import base64
import json
from collections.abc import Iterator
from pathlib import Path
from typing import Any
from urllib.parse import quote

import docker
import pytest

from iarnet.secrets.encrypted_store import EncryptedSecretStore
from iarnet.store.factory import open_store
from tests.support.data.backups import require_restic
from tests.support.node.busybox import render_manifest, worker
from tests.support.node.command_line import CommandResult
from tests.support.node.harness import NodeProcess, run_node, until
from tests.support.node.repository import Repository, repository
from tests.support.node.temporal_client import connect_client
from tests.support.ports import find_free_port
from tests.support.providers.docker_engine import IMAGE
from workers.node import utc_now

USER_SECRET = "given-by-a-person-9c41f7"
PRINT_SECRETS = "echo generated $MADE given $GIVEN wrapped $WRAPPED"
SECRETS = "{MADE: web/made, WRAPPED: web/made, GIVEN: }"
LEAKY_COMPOSE = """
services:
  web:
    build: {context: ., args: {ARGUMENT: "${CANARY}"}}
    command: [sh, -c, 'echo $$(env) $$(cat /run/secrets/file); test -z "$$FAIL" && exec httpd -f -p 8080']
    init: true
    ports: ["8080"]
    environment: {WRAPPED: "https://user:${CANARY}@example.org", PLAIN: not-a-secret-4e1b}
    secrets: [file]
secrets:
  file: {environment: CANARY}
"""


def print_secrets_then(then: str) -> str:
    return f'sh -c "{PRINT_SECRETS}; {then}"'


def create_leaky_app(directory: Path) -> Repository:
    """Create an application that is built locally and prints its secrets."""
    dockerfile = f'FROM {IMAGE}\nRUN echo built\nCMD ["sh", "-c", "{PRINT_SECRETS}; sleep 1000000"]\n'
    name, text = worker("web", print_secrets_then("sleep 1000000"), secrets=SECRETS)
    text = text.replace(f"    image: {IMAGE}\n", "    dockerfile: Dockerfile\n")
    return repository(directory, **{"iarnet.yaml": render_manifest((name, text)), "Dockerfile": dockerfile})


@pytest.fixture
def engine(docker_url: str) -> Iterator[docker.APIClient]:
    client = docker.APIClient(base_url=docker_url, version="auto")
    yield client
    client.close()


def environment(engine: docker.APIClient, container: str) -> dict[str, str]:
    entries: list[str] = engine.inspect_container(container)["Config"]["Env"]
    return dict(entry.split("=", 1) for entry in entries)


def encodings(value: str) -> set[bytes]:
    """Return the value as plain text, URL-encoded, and in Base64 at all three alignments."""
    encoded = {base64.b64encode(b" " * shift + value.encode())[4 if shift else 0 : -4] for shift in range(3)}
    return {value.encode(), quote(value, safe="").encode(), *encoded}


def find_secrets(where: dict[str, bytes], values: list[str]) -> list[str]:
    return [place for place, text in where.items() if any(form in text for v in values for form in encodings(v))]


def files(node: NodeProcess) -> dict[str, bytes]:
    """Return all of the node's files, including Temporal's database."""
    return {str(p): p.read_bytes() for p in node.directory.rglob("*") if p.is_file()}


def collect_output(node: NodeProcess, app: str) -> dict[str, bytes]:
    """Return all CLI and API output about the application."""
    words = [
        ("status", app), ("apps", "ls"), ("plan", app), ("deployments", "why", app, "-c", "web"),
        ("apps", "events", app), ("logs", app), ("node", "config"), ("env", "secrets", "ls"),
        ("deployments", "replay", f"change.{app}"),
    ]  # fmt: skip
    told = {f"iarnet {' '.join(w)}": node.cli(*w) for w in (*words, *(("--json", *w) for w in words))}
    newest = node.api("GET", f"/api/v1/apps/{app}/deployments").json()["deployments"][0]["id"]
    paths = [
        *("/api/v1/apps", "/api/v1/secrets", "/api/v1/providers", "/application/apps", "/resource/providers"),
        *(f"/application/apps/{app}{part}" for part in ("", "/components", "/logs")),
        *(f"/api/v1/deployments/{newest}{part}" for part in ("", "/plan")),
        *(
            f"/api/v1/apps/{app}/{part}"
            for part in ("components", "deployments", "instances", "revisions", "settings")
        ),
        *(f"/api/v1/apps/{app}/{part}" for part in ("analysis", "logs", "components/web/build-log")),
    ]
    answers = {path: node.api("GET", path) for path in paths}
    assert {path: a.status_code for path, a in answers.items() if a.status_code != 200} == {}
    return {name: f"{done.out}{done.err}".encode() for name, done in told.items()} | {
        path: answer.content for path, answer in answers.items()
    }


def collect_histories(node: NodeProcess, app: str) -> dict[str, bytes]:
    """Return the Temporal CLI's output for every run of the application."""
    runs: list[Any] = node.temporal("workflow", "list", "--query", f"IarnetApp='{app}'", "--output", "json").json
    ids = [(run["execution"]["workflowId"], run["execution"]["runId"]) for run in runs]
    assert ids
    told = {f"{i}/{r}": node.temporal("workflow", "show", "-w", i, "-r", r, "--output", "json") for i, r in ids}
    told |= {f"{i}/{r} described": node.temporal("workflow", "describe", "-w", i, "-r", r) for i, r in ids}
    return {name: text(done) for name, done in told.items()}


def text(done: CommandResult) -> bytes:
    assert done.code == 0, done.err
    return (done.out + done.err).encode()


@pytest.mark.main_path
def test_no_secret_is_anywhere_but_in_its_container(
    running: NodeProcess, repositories: Path, engine: docker.APIClient
) -> None:
    app = f"secretive-{running.name}"
    source = create_leaky_app(repositories / "secretive")
    running.api("PUT", "/api/v1/secrets/someone/given", {"value": USER_SECRET}).raise_for_status()
    running.ok("apps", "import", source.url, "--name", app)
    running.ok("deploy", app, "--secret", "web.env.GIVEN=someone/given")
    [container] = running.instances(app).values()
    values = [environment(engine, container)["MADE"], USER_SECRET]
    assert environment(engine, container)["GIVEN"] == USER_SECRET
    assert values[0].encode() in engine.logs(container), "it does print what must not be repeated"

    source.replace("iarnet.yaml", print_secrets_then("sleep 1000000"), print_secrets_then("exit 3")).commit()
    failed = running.cli("deploy", app)
    assert failed.code != 0
    assert "generated *** given *** wrapped ***" in failed.out + failed.err, "its last lines, without the values"

    assert find_secrets(collect_output(running, app), values) == []
    assert find_secrets(collect_histories(running, app), values) == []
    assert find_secrets(files(running), values) == []
    inspected = engine.inspect_container(next(iter(running.instances(app).values())))
    image = engine.inspect_image(inspected["Image"])  # type: ignore[no-untyped-call]
    history = engine.history(inspected["Image"])  # type: ignore[no-untyped-call]
    engine_says = {"labels": inspected["Config"]["Labels"], "arguments": inspected["Args"], "image": image}
    clear = {place: str(said).encode() for place, said in (engine_says | {"history": history}).items()}
    assert find_secrets(clear, values) == []


async def read_stored_secrets(node: NodeProcess) -> dict[str, str]:
    """Return the name of each stored secret by its value. A multiline value is represented by its longest line."""
    store = await open_store(f"sqlite:///{node.data / 'iarnet.db'}", utc_now)
    secrets = EncryptedSecretStore.open(store.secrets, node.data / "secrets.key")
    found = {max((await secrets.get(name)).splitlines(), key=len): name for name in await secrets.names()}
    await store.aclose()
    return found


@pytest.mark.timeout(900)
async def test_no_history_holds_a_credential(tmp_path: Path, docker_url: str) -> None:
    require_restic()
    dockerfile = f"FROM {IMAGE}\nARG ARGUMENT\nRUN echo $ARGUMENT\n"
    source = repository(tmp_path / "leaky", compose_DOT_yaml=LEAKY_COMPOSE, Dockerfile=dockerfile)
    (tmp_path / "secrets.env").write_text("CANARY=variable-canary-77d0a2\n")
    ports = {f"IARNET_GATEWAY__{name}_PORT": str(find_free_port()) for name in ("HTTP", "HTTPS")}
    with run_node(tmp_path / "node", docker_url, kind=NodeProcess, **ports) as node:
        node.api("PUT", "/api/v1/secrets/given", {"value": USER_SECRET}).raise_for_status()
        node.ok("deploy", source.url, "--secret-env-file", str(tmp_path / "secrets.env"))
        node.ok("domains", "create", "-a", "leaky", "leaky.localhost", "web")
        node.ok("deployments", "on-push", "set", "leaky")
        node.ok("resources", "create", "redis", "cache")
        node.ok("resources", "bind", "-a", "leaky", "cache")
        secrets = await read_stored_secrets(node)
        node.ok("resources", "rotate", "cache", "--yes")
        node.ok("backups", "targets", "create", "nas", str(tmp_path / "nas"))
        backup = node.ok("--json", "backups", "create", "cache", "--target", "nas").json["id"]
        node.ok("backups", "restore", backup, "--yes")
        assert node.cli("run", "--secret", "GIVEN=given", IMAGE, "sh", "-c", "env; exit 7").code == 7
        assert "user:***@" in node.cli("deploy", "leaky", "--set", "web.env.FAIL=1").err
        source.replace("Dockerfile", "$ARGUMENT", "$ARGUMENT && false").commit()
        assert "BuildFailed" in node.cli("deploy", "leaky").err
        assert "InvalidUrl" in node.cli("deploy", f"https://user:{USER_SECRET}@localhost:1/private").err
        assert node.cli("deploy", "https://localhost:1/private", "--credential", "given").code != 0

        secrets |= await read_stored_secrets(node) | {node.token: "API token"}
        histories = {
            f"{history.workflow_id}/{history.run_id}": b"".join(each.SerializeToString() for each in history.events)
            async for history in (await connect_client(node)).list_workflows().map_histories()
        }
    kinds = {name.partition(".")[0] for name in histories}
    assert kinds >= {"change", "watch", "provider", "bind", "rotate", "task", "certificate", "backup-target"}
    assert find_secrets(histories, ["not-a-secret-4e1b"]), "histories are readable"
    assert "variable-canary-77d0a2" in secrets
    assert [(name, run) for value, name in secrets.items() for run in find_secrets(histories, [value])] == []


def test_restarted_node_still_redacts_secrets(
    running: NodeProcess, repositories: Path, engine: docker.APIClient
) -> None:
    """The new process has not resolved the secrets of the running instance yet, and one of them was replaced."""
    app = f"forgetful-{running.name}"
    source = create_leaky_app(repositories / "forgetful")
    running.api("PUT", "/api/v1/secrets/someone/given", {"value": USER_SECRET}).raise_for_status()
    running.ok("apps", "import", source.url, "--name", app)
    running.ok("deploy", app, "--secret", "web.env.GIVEN=someone/given")
    [container] = running.instances(app).values()
    values = [environment(engine, container)["MADE"], USER_SECRET]
    running.api("PUT", "/api/v1/secrets/someone/given", {"value": "its-successor"}).raise_for_status()
    running.kill()
    running.up()
    logs = running.ok("logs", app).out
    assert "generated *** given *** wrapped ***" in logs
    assert find_secrets(collect_output(running, app), values) == []
    assert find_secrets(files(running), values) == []


def test_health_check_output_is_redacted(running: NodeProcess, repositories: Path, engine: docker.APIClient) -> None:
    app = f"sick-{running.name}"
    check = ["sh", "-c", "echo I know $MADE; test ! -e /tmp/sick"]
    health = f"{{type: command, command: {json.dumps(check)}, interval: 1s, retries: 1, start_period: 2s}}"
    component = worker("web", health=health, secrets="{MADE: web/made}")
    source = repository(repositories / "sick", **{"iarnet.yaml": render_manifest(component)})
    running.ok("deploy", source.url, "--name", app)
    [container] = running.instances(app).values()
    made = environment(engine, container)["MADE"]
    engine.exec_start(engine.exec_create(container, ["touch", "/tmp/sick"])["Id"])

    def told() -> list[Any]:
        events = running.ok("--json", "apps", "events", app).lines
        return [e for e in events if e["kind"] == "instance.restart-failed"]

    assert "I know ***" in until(told, "the restart fails")[0]["message"]
    assert find_secrets(files(running), [made]) == []
