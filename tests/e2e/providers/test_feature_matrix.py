"""Every feature on every provider, with the same commands. `docs/features-by-provider.md` is generated from this."""

import json
import secrets
import shlex
import socket
import subprocess
from collections.abc import Iterator
from contextlib import AbstractContextManager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import httpx
import pytest

from tests.support.data.backups import require_restic
from tests.support.data.guestbook import CREATE_TABLES, create_guestbook
from tests.support.inference.fake_engine import run_fake_engine
from tests.support.inference.workloads import ASK, attach_engine, is_router_open
from tests.support.monitoring.otlp_receiver import Collector, read_attributes, run_collector
from tests.support.node.cluster import ClusterNode, start_nodes
from tests.support.node.harness import HTTP, PROGRAMS, until
from tests.support.node.load import LoadResult, generate_load
from tests.support.node.repository import repository
from tests.support.node.testbed import Browser, Place, create_testbed
from tests.support.providers.devices import configure_devices, create_device
from tests.support.providers.docker_engine import IMAGE
from tests.support.providers.feature_matrix import Column, Feature

pytestmark = pytest.mark.timeout(900)

WITHIN_S = 150
MOUNTS = "cat /proc/self/mountinfo"
# Responds with VERSION, or with the name of its host at `/?host`. The version `bad` responds with errors.
PAGE = r"""#!/bin/sh
[ $VERSION != bad ] || printf 'Status: 500 Failed\r\n'
[ "$QUERY_STRING" != host ] || VERSION=$(hostname)
printf 'Connection: close\r\nContent-Length: %s\r\n\r\n%s' ${#VERSION} $VERSION
"""
# It also echoes on a port that is not declared, and computes while /tmp/busy exists.
SERVER = """
trap exit TERM
mkdir -p /tmp/www/cgi-bin && cd /tmp/www && touch health && printf %s "$0" > cgi-bin/index.cgi && chmod +x cgi-bin/*
echo "serving $VERSION"; echo "no warnings" >&2
httpd -f -p 8080 &
nc -ll -p 7000 -e sh -c 'echo ready; cat' &
while sleep 0.5; do [ ! -e /tmp/busy ] || head -c 20000000 /dev/zero | md5sum > /dev/null; done
"""
# The machine may be busy, so latency must not decide.
ANALYSIS = {"interval": "1s", "min_requests": 20, "max_latency_ratio": 1000}


@dataclass
class Setup:
    """A node, and the provider under test."""

    node: ClusterNode
    place: Place
    directory: Path
    collector: Collector
    device: str

    def describe_server(self, **keys: Any) -> dict[str, Any]:
        return {
            "kind": "web",
            "image": IMAGE,
            "command": shlex.join(["sh", "-c", SERVER, PAGE]),
            "ports": [8080],
            "publish": True,
            "env": {"VERSION": "one"},
            "health": {"type": "http", "path": "/health"},
            "resources": {"cpu": 0.05, "memory": "128Mi"},
            "placement": {"provider": self.place.id},
        } | keys

    def deploy(self, name: str, **components: dict[str, Any]) -> "App":
        source = repository(self.directory / name, iarnet_DOT_yaml=json.dumps({"components": components}))
        self.node.ok("deploy", source.url)
        return App(self.node, name)


@dataclass
class App:
    """An application whose component `web` is published."""

    node: ClusterNode
    name: str

    def __post_init__(self) -> None:
        self.url = httpx.URL(self.node.address(self.name, "web"))

    def run(self, command: str, *words: str) -> str:
        """Run a command such as `apps autoscale set` on the application, and return its output."""
        return self.node.ok(*command.split(), "-a", self.name, *words).out

    def update(self, version: str) -> None:
        self.run("deploy", f"--set=web.env.VERSION={version}")

    def get(self, path: str = "/", **headers: str) -> set[str]:
        """Return the responses to ten requests."""
        return {HTTP.get(self.url.join(path), headers=headers).text for _ in range(10)}

    def generate_load(self) -> AbstractContextManager[LoadResult]:
        return generate_load(self.url.port or 80, host=self.url.host, per_s=15)

    def read_rollout(self) -> Any:
        return json.loads(self.run("--json deployments rollouts ls"))["rollouts"][0]

    def wait_for_rollout(self, status: str) -> Any:
        def read_if_reached() -> Any:
            rollout = self.read_rollout()
            return rollout if rollout["status"] == status or not rollout["is_open"] else None

        rollout = until(read_if_reached, f"the rollout is {status}", WITHIN_S)
        assert rollout["status"] == status, rollout
        return rollout

    def list_instances(self, component: str) -> list[str]:
        return [
            name for name in self.node.instances(self.name) if name.startswith(f"iarnet-{self.name}-{component}-")
        ]


@pytest.fixture(scope="module")
def column(request: pytest.FixtureRequest) -> Column:
    name: Column = request.param
    return name


@pytest.fixture(scope="module")
def setup(
    column: Column, request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory
) -> Iterator[Setup]:
    directory = tmp_path_factory.mktemp(column)
    device = create_device(directory / "dev", "gpu0")
    with create_testbed(directory) as testbed:
        node = testbed.node
        with node.host.enter():
            collector = testbed.stack.enter_context(run_collector(host=node.host.ip))
        settings = {"IARNET_TELEMETRY__ENDPOINT": collector.url, "IARNET_TELEMETRY__REQUEST_SAMPLE_RATE": "0.01"}
        node.extra |= settings | (configure_devices(device) if column == "docker" else {})
        start_nodes(node)
        node.ok("providers", "ls")  # starts the CLI's fork server outside the host, which it must outlive
        match column:
            case "docker":
                place = testbed.local
            case "remote":
                place = testbed.add_remote_engine(f"--config-value=devices={json.dumps([device])}")
            case "peer":
                # The applications of earlier tests keep running, and tasks and models take a lease each.
                place = testbed.add_peer(**settings, **configure_devices(device), IARNET_SHARING__APPLICATIONS="16")
            case "kubernetes":
                kube = testbed.stack.enter_context(request.getfixturevalue("kubernetes_cluster").scope())
                place = testbed.add_kubernetes(kube, kube.create_namespace())
        yield Setup(node, place, directory, collector, device["paths"][0])


@pytest.fixture(autouse=True)
def on_the_nodes_host(setup: Setup) -> Iterator[None]:
    with setup.node.host.enter():
        yield
    print(setup.node.tail())


@pytest.fixture(scope="module")
def app(setup: Setup) -> App:
    """Deploy the application that most tests share. Its component `api` is not published."""
    schedules = {"report": {"cron": "* * * * *", "command": f"sh -c 'echo report of $VERSION; {MOUNTS}'"}}
    api = setup.describe_server(kind="api", publish=False, env={"VERSION": "private"}, schedules=schedules)
    return setup.deploy("matrix", web=setup.describe_server(), api=api)


@pytest.fixture(scope="module")
def guestbook(setup: Setup) -> App:
    """Deploy an application that is built from source, and its database."""
    placement = {"placement": {"provider": setup.place.id}}
    source = create_guestbook(setup.directory / "matrix-guestbook", placement | {"publish": True}, placement)
    setup.node.ok("deploy", source.url)
    guestbook = App(setup.node, "matrix-guestbook")
    guestbook.run("exec", "web", "--", *CREATE_TABLES)
    return guestbook


@Feature("Logs", "how-to/read-logs.md", notes={"kubernetes": "Standard error is reported as standard output."})
def test_logs(app: App) -> None:
    lines = ("serving one", "serving private", "no warnings")
    until(lambda: all(line in app.run("logs") for line in lines), "the output of both components is shown")


@Feature("Commands in an instance", "cli.md")
def test_exec(setup: Setup, app: App) -> None:
    done = setup.node.cli("exec", "-a", app.name, "web", "--", "sh", "-c", f"{MOUNTS}; echo careful >&2; exit 4")
    assert (done.code, done.err, setup.place.mount in done.out) == (4, "careful\n", True), done


@Feature(
    "Port forwarding",
    "how-to/forward-a-port.md",
    notes={"kubernetes": "The server does not learn that the client has finished sending."},
)
def test_port_forwarding(setup: Setup, app: App) -> None:
    command = [str(PROGRAMS / "iarnet"), "--json", "apps", "port-forward", "-a", app.name, "api", ":7000"]
    data = secrets.token_bytes(50_000)
    with subprocess.Popen(command, env=setup.node.environment, stdout=subprocess.PIPE, text=True) as process:
        try:
            assert process.stdout
            host, _, port = json.loads(process.stdout.readline())["address"].rpartition(":")
            with socket.create_connection((host, int(port)), timeout=60) as client, client.makefile("rb") as response:
                assert response.readline() == b"ready\n"
                client.sendall(data)
                client.shutdown(socket.SHUT_WR)
                assert response.read(len(data)) == data
        finally:
            process.kill()


@Feature("One-off jobs", "how-to/schedule-jobs.md#run-a-one-off-command")
def test_one_off_job(setup: Setup, app: App) -> None:
    script = f'echo "$VERSION reads $(wget -qO- http://api:8080/)"; {MOUNTS}; exit 3'
    done = setup.node.cli("tasks", "jobs", "run", "-a", app.name, "web", "sh", "-c", script)
    assert (done.code, "one reads private" in done.out, setup.place.mount in done.out) == (3, True, True), done


@Feature("Tasks", "how-to/run-tasks.md")
def test_task(setup: Setup, tmp_path: Path) -> None:
    (tmp_path / "words").write_text("quiet")
    script = f"tr a-z A-Z < $IARNET_INPUT_DIR/words > $IARNET_OUTPUT_DIR/words; {MOUNTS}"
    files = (f"--input={tmp_path / 'words'}", f"--output={tmp_path / 'out'}")
    done = setup.node.ok("run", f"--provider={setup.place.id}", "--cpu=0.1", *files, IMAGE, "sh", "-c", script)
    assert ((tmp_path / "out" / "words").read_text(), setup.place.mount in done.out) == ("QUIET", True)


@Feature("Progress bars and graceful stops of tasks", "tasks.md#output")
def test_training(setup: Setup) -> None:
    program = "trap 'sleep 2; echo saved; exit' TERM; while sleep 0.3; do printf '\\rstep %s' $((n += 1)) >&2; done"
    limits = (f"--provider={setup.place.id}", "--cpu=0.2", "--memory=128Mi", "--stop-grace-period=100s")
    script = 'df -m /dev/shm; chroot / true && sh -c "$0"; echo not stopped'
    node = setup.node
    id = node.ok("run", "--detach", *limits, IMAGE, "sh", "-c", script, program).out.strip()
    until(lambda: node.ok("tasks", "logs", id).err.count("step") > 1, "the bar is shown and moves", WITHIN_S)
    node.ok("tasks", "stop", id, timeout_s=WITHIN_S)
    _, shared_memory, *rest = node.ok("tasks", "logs", id).out.splitlines()
    assert shared_memory.split()[1] == "128"
    assert rest[-1].endswith("saved")


@Feature(
    "Devices",
    "how-to/share-gpus.md#where-devices-work",
    notes=dict.fromkeys(("docker", "remote", "peer"), "A character device stands in for a GPU."),
    not_shown={
        "kubernetes": "The test cluster has no device plugin, so no device reaches a container. "
        "`tests/e2e/providers/test_kubernetes_features.py` shows that devices are requested, counted and waited for."
    },
)
def test_device(setup: Setup) -> None:
    run, probe = ("run", f"--provider={setup.place.id}", "--cpu=0.1"), (IMAGE, "test", "-c", setup.device)
    setup.node.ok(*run, "--gpus=1", *probe, timeout_s=WITHIN_S)
    assert setup.node.cli(*run, *probe).code == 1


@Feature("Domains with TLS", "how-to/domains.md", notes={"kubernetes": "The cluster needs an ingress controller."})
def test_domain(setup: Setup, app: App) -> None:
    app.run("domains create", "matrix.test", "api")
    Browser(setup.node, "matrix.test", setup.place.ingress).wait_for("private")


@Feature(
    "Request traces",
    "how-to/trace-requests.md",
    notes={
        "peer": "Requests that enter at the peer follow its `telemetry` settings, and go to its collector. "
        "Their spans name the lease instead of the application."
    },
)
def test_request_trace(setup: Setup, app: App) -> None:
    trace = secrets.token_hex(16)
    assert app.get(traceparent=f"00-{trace}-{secrets.token_hex(8)}-01") == {"one"}
    span = until(lambda: setup.collector.trace(trace), "the collector receives a span")[0]
    attributes = read_attributes(span)
    assert (attributes["iarnet.component"], attributes["http.status_code"]) == ("web", "200")


@Feature("Canary rollouts", "how-to/roll-out-a-revision.md")
def test_canary(setup: Setup) -> None:
    rollout = ANALYSIS | {"strategy": "canary", "steps": [40]}
    app = setup.deploy("matrix-canary", web=setup.describe_server(rollout=rollout))
    with app.generate_load() as load:
        app.update("bad")
        assert "error rate" in app.wait_for_rollout("rolled-back")["reason"]
    assert ({*load.failures}, app.get()) == ({"500 bad"}, {"one"})
    with app.generate_load() as load:
        app.update("good")
        app.wait_for_rollout("promoted")
    assert (load.failures, {*load.answers}, app.get()) == ([], {"one", "good"}, {"good"})


@Feature("Blue-green rollouts", "how-to/roll-out-a-revision.md#preview-promote-and-switch-back")
def test_blue_green(setup: Setup) -> None:
    rollout = ANALYSIS | {"strategy": "blue-green", "preview": "preview.localhost"}
    app = setup.deploy("matrix-colors", web=setup.describe_server(rollout=rollout))
    with app.generate_load() as load:
        app.update("two")
        app.wait_for_rollout("awaiting-approval")
        assert (app.get(Host="preview.localhost"), app.get(), {*load.answers}) == ({"two"}, {"one"}, {"one"})
        app.run("deployments rollouts promote")
        until(lambda: app.get() == {"two"}, "the new revision serves all requests")
        app.run("deployments rollouts abort")
        app.wait_for_rollout("rolled-back")
    assert (load.failures, app.get()) == ([], {"one"})


@Feature("A/B rollouts", "how-to/roll-out-a-revision.md")
def test_ab(setup: Setup) -> None:
    rollout = ANALYSIS | {"strategy": "ab", "header": "Beta=yes", "cookie": "beta=yes"}
    app = setup.deploy("matrix-split", web=setup.describe_server(rollout=rollout))
    app.update("two")
    app.wait_for_rollout("awaiting-approval")
    assert (app.get(), app.get(Beta="yes"), app.get(Cookie="beta=yes")) == ({"one"}, {"two"}, {"two"})
    app.run("deployments rollouts promote")
    app.wait_for_rollout("promoted")
    assert app.get() == {"two"}


@Feature(
    "Scaling by CPU",
    "how-to/autoscale.md",
    notes={"kubernetes": "It needs the Metrics API, or access to the kubelets. The test uses the kubelets."},
)
def test_scaling_by_cpu(app: App) -> None:
    def read_condition() -> str:
        return str(json.loads(app.run("--json apps autoscale ls"))["autoscalers"][0]["status"]["condition"])

    app.run("apps autoscale set", "api", "--max=2", "--cpu=60")
    until(lambda: read_condition() == "active", "the idle component is measured", WITHIN_S)
    assert len(app.list_instances("api")) == 1
    app.run("exec", "api", "touch", "/tmp/busy")
    until(lambda: "scaled api from 1 to 2" in app.run("apps events"), "a replica is added", WITHIN_S)
    app.run("apps autoscale rm", "api")
    for name in app.list_instances("api"):
        app.run("exec", f"--instance={name}", "api", "--", "rm", "-f", "/tmp/busy")
    assert len(app.list_instances("api")) == 2


@Feature("Scaling by requests", "how-to/autoscale.md")
def test_scaling_by_requests(app: App) -> None:
    app.run("apps autoscale set", "web", "--max=2", "--requests=2")
    assert len(app.get("/?host")) == 1
    with app.generate_load() as load:
        until(lambda: "scaled web from 1 to 2" in app.run("apps events"), "a replica is added", WITHIN_S)
        until(lambda: len(app.get("/?host")) == 2, "both replicas serve requests")
    assert load.failures == []


@Feature("Scheduled jobs", "how-to/schedule-jobs.md")
def test_scheduled_job(setup: Setup, app: App) -> None:
    def list_finished_runs() -> list[Any]:
        runs = json.loads(app.run("--json tasks jobs history", "report"))["tasks"]
        return [run for run in runs if run["finished_at"]]

    runs = until(list_finished_runs, "a tick has run", WITHIN_S)
    assert {run["state"] for run in runs} == {"succeeded"}, runs
    output = setup.node.ok("tasks", "logs", runs[0]["id"]).out
    assert ("report of private" in output, setup.place.mount in output) == (True, True), output


@Feature("Managed databases", "how-to/create-a-database.md")
def test_managed_database(setup: Setup, guestbook: App) -> None:
    assert setup.place.mount in setup.node.ok("exec", "-a", "entries", "server", *MOUNTS.split()).out
    HTTP.get(guestbook.url.join("/cgi-bin/sign?7")).raise_for_status()
    setup.node.ok("apps", "restart", "entries")
    until(lambda: guestbook.get("/cgi-bin/entries") == {"7"}, "the entry outlasts a restart")


@Feature(
    "Bound models",
    "how-to/serve-models.md#bind-an-application-or-a-task",
    notes={"kubernetes": "The cluster needs a gateway pod."},
)
def test_bound_model(setup: Setup) -> None:
    node, app = setup.node, setup.deploy("matrix-chat", web=setup.describe_server())
    with run_fake_engine(["org/Tiny"], label="hello") as engine:
        attach_engine(node, engine, "matrix-engine", "org/Tiny")
        app.run("resources bind", "org/Tiny")
        assert "hello 1 2 3" in app.run("exec", "web", "--", "sh", "-c", ASK)
        node.ok("admin", "projects", "create", "matrix-lab")
        run = ("--project=matrix-lab", "run", f"--provider={setup.place.id}", "--cpu=0.1", "--model=org/Tiny")
        output = node.ok(*run, IMAGE, "sh", "-c", f"{ASK} && {MOUNTS}", timeout_s=WITHIN_S).out
        assert ("hello 1 2 3" in output, setup.place.mount in output) == (True, True), output
        app.run("resources unbind", "org/Tiny")
        until(lambda: not is_router_open(node), "the paths are closed", WITHIN_S)
        node.ok("resources", "rm", "matrix-engine", "--yes")


@Feature(
    "Backup and restore",
    "how-to/back-up-and-restore.md",
    notes={"kubernetes": "The writers of a volume are stopped while it is copied, instead of frozen."},
)
def test_backup_and_restore(setup: Setup, guestbook: App) -> None:
    def back_up(name: str) -> str:
        setup.node.ok("backups", "create", name)
        return str(setup.node.ok("--json", "backups", "ls", name).json["backups"][0]["id"])

    require_restic()
    restore = ("backups", "restore", "--yes", "--safety-backup=none")
    HTTP.get(guestbook.url.join("/cgi-bin/sign?8")).raise_for_status()
    entries, dump = guestbook.get("/cgi-bin/entries"), back_up("entries")
    guestbook.run("exec", "web", "--", "/www/sql", "-c", "DELETE FROM entries")
    setup.node.ok(*restore, dump)
    until(lambda: guestbook.get("/cgi-bin/entries") == entries, "the entries are back")

    app = setup.deploy("matrix-files", web=setup.describe_server(volumes={"data": "/data"}))
    app.run("exec", "web", "--", "sh", "-c", "echo kept > /data/note")
    copy = back_up(app.name)
    app.run("exec", "web", "--", "sh", "-c", "echo lost > /data/note")
    setup.node.ok(*restore, copy)
    assert app.run("exec", "web", "cat", "/data/note") == "kept\n"
