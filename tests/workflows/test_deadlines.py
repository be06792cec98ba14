"""Every wait has a timeout or a documented reason. When you add a wait, give it a timeout or list it here."""

import ast
from collections.abc import Iterator, Set
from pathlib import Path
from typing import Any

import pytest
from temporalio.client import Client

import workflows
from activities import options
from activities.options import with_rollback_deadline
from iarnet.config.settings import load_settings
from iarnet.errors import InvalidConfig
from iarnet.secrets.encrypted_store import EncryptedSecretStore, MemoryCiphertextStore
from tests.workflows.test_saga import FakeChangeActivities
from workers.pools import ActivityGroups, create_workers, run_workers

ROOT = Path(workflows.__path__[0]).parent
OPTIONS: dict[str, Any] = {k: v for k, v in vars(options).items() if k.isupper() and isinstance(v, dict)}

UNLIMITED_OPTIONS = {
    "WATCH_OPTIONS": "a watch waits until a worker is available",
    "FOLLOW_PROVIDER_OPTIONS": "runs as long as the provider exists; heartbeats show that it is alive",
    "RUN_TASK_OPTIONS": "a task waits for its node, and the activity enforces the task's own timeout",
    "FOLLOW_PEERS_OPTIONS": "runs as long as the node exists; heartbeats show that it is alive",
}
"""Activity options without a limit on the time until a worker starts them."""

UNBOUNDED_WAITS = {
    ("workflows/task_attempts.py", "_wait_for_assignment"): "a task waits in the queue until it starts or is stopped",
    ("workflows/change/executor.py", "_run_operation"): "its batch, which has a timeout",
    ("workflows/change/executor.py", "_await_dependencies"): "other operations, each of which has a timeout",
    ("workflows/gossip.py", "run"): "new changes: it runs as long as its node",
    ("workflows/health_watch.py", "_watch"): "new work: a watch runs as long as its app",
    ("workflows/health_watch.py", "_cancel_tasks"): "the tasks that it has cancelled",
    ("workflows/provider_watch.py", "run"): "new work: a watch runs as long as its provider",
    ("workflows/transfer_files.py", "run"): "its update handlers, which return once the start has failed",
    ("workflows/transfer_files.py", "wait_until_ready"): "the activity that starts the helper, which has a timeout",
}
"""Functions in which a workflow waits without a timeout, and what they wait for."""

CLIENTS = {
    *("httpx.Client", "httpx.AsyncClient", "httpx.get", "httpx.post", "docker.APIClient", "docker.DockerClient"),
    *("_Client", "subprocess.run", "socket.create_connection", "urllib.request.urlopen", "smtplib.SMTP"),
}
"""Calls that accept a `timeout` argument."""

STREAMS = {"asyncio.open_connection", "asyncio.open_unix_connection", "grpc.aio.insecure_channel", "asyncssh.connect"}
"""Calls that have no timeout of their own."""

CALLS_WITHOUT_TIMEOUT = {
    ("iarnet/apps/smoke_test/visit.py", "visit_site"): "its transport sets the timeouts",
    ("api/internal/engine_relay.py", "_connect_engine"): "runs inside a timeout block",
    ("workers/process/port_forwarding.py", "_forward"): "connects inside a timeout block; the leader ends idle ones",
    ("api/rpc/listener.py", "_forward"): "connects to this process; the gRPC server ends idle connections",
    ("iarnet/providers/kubernetes/traffic_admission.py", "_try_connect"): "runs inside a timeout block",
    ("iarnet/data/backups/targets.py", "_require_reachable"): "runs inside a timeout block",
    ("iarnet/analysis/service/grpc_client.py", "_call"): "the RPC uses `analysis.timeout_s`",
    ("iarnet/traffic/gateway/envoy/process/remote.py", "_relay_xds"): "connects to a local socket of this process",
    ("iarnet/data/resource_types/builtin/iarnet_member/relay.py", "_serve"): "loopback; Patroni limits its calls",
    ("iarnet/traffic/gateway/tunnels/relays.py", "_accepts_connections"): "runs inside a timeout block",
    ("iarnet/data/resources/probes.py", "_shake_hands"): "runs inside a timeout block",
    ("iarnet/traffic/gateway/tunnels/relays.py", "_has_key"): "runs inside a timeout block",
    ("iarnet/traffic/firewall/model_paths.py", "_await_router"): "runs inside a timeout block",
    ("iarnet/tasks/gang_routes.py", "_connect"): "runs inside a timeout block",
    ("iarnet/traffic/published_ports.py", "can_connect"): "runs inside a timeout block",
    ("iarnet/network/transport/channels.py", "open_channel"): "calls and handshakes use `gossip.timeout_s`",
    ("iarnet/network/transport/relay.py", "_accept_through"): "connects to a local socket of this process",
    ("iarnet/providers/docker_engine/upgrades.py", "_connect"): "the caller sets a timeout",
    ("iarnet/providers/docker/ports.py", "_accepts_connection"): "runs inside a timeout block",
    ("iarnet/providers/grpc_health.py", "probe_grpc"): "the RPC uses the health check's `timeout_s`",
    ("iarnet/providers/probe.py", "dial_tcp"): "the caller applies the health check's `timeout_s`",
    ("workers/process/quickstart.py", "_git"): "interactive, and Git works only on the local disk",
    ("workers/process/quickstart.py", "_run_cli"): "interactive",
}
"""Calls without a `timeout` argument, and where their timeout is set or why they need none."""


@pytest.mark.parametrize("name", sorted(OPTIONS))
def test_every_activity_has_start_and_completion_timeouts(name: str) -> None:
    found = OPTIONS[name]
    assert found["start_to_close_timeout"].total_seconds() > 0
    has_start_timeout = "schedule_to_start_timeout" in found or "schedule_to_close_timeout" in found
    assert has_start_timeout != (name in UNLIMITED_OPTIONS)
    limited = found["retry_policy"].maximum_attempts > 0 or "schedule_to_close_timeout" in found
    assert limited or name in UNLIMITED_OPTIONS, "retries must be limited by count or by time"


def test_unreachable_node_is_detected_quickly() -> None:
    """The schedule-to-start timeout is the same for all activities."""
    key = "schedule_to_start_timeout"
    assert {found[key].total_seconds() for found in OPTIONS.values() if key in found} == {15}


async def test_busy_node_is_not_mistaken_for_unreachable(client: Client, tmp_path: Path) -> None:
    secrets = EncryptedSecretStore.open(MemoryCiphertextStore(), tmp_path / "key")
    activities = FakeChangeActivities().all()
    pool = create_workers(
        client,
        "busy",
        ActivityGroups(shared=activities, node_local=[], watches=activities, builds=activities),
        secrets,
    )
    async with run_workers(pool):
        assert all((worker.config()["max_concurrent_activities"] or 0) >= 100 for worker in pool)


@pytest.mark.parametrize(
    ("key", "within"), [("builds.timeout_s", "BUILD_OPTIONS"), ("git.timeout_s", "SOURCE_OPTIONS")]
)
def test_configured_timeout_must_be_below_activity_timeout(tmp_path: Path, key: str, within: str) -> None:
    """An activity timeout causes a retry, whereas a configured timeout fails with a clear error."""
    name = f"IARNET_{key.upper().replace('.', '__')}"
    given = f"{OPTIONS[within]['start_to_close_timeout'].total_seconds():g}"
    with pytest.raises(InvalidConfig, match=rf"{key}.* must be less than or equal to \d+, not .*{given}"):
        load_settings(None, {"HOME": str(tmp_path), name: given}, {})


@pytest.mark.parametrize("name", ["BUILD_OPTIONS", "DEPLOY_OPTIONS", "REMOVE_OPTIONS", "PREPARE_OPTIONS"])
def test_rollback_has_one_deadline_for_all_attempts(name: str) -> None:
    rollback = with_rollback_deadline(OPTIONS[name])
    assert (
        rollback["schedule_to_close_timeout"]
        > rollback["start_to_close_timeout"]
        == OPTIONS[name]["start_to_close_timeout"]
    )
    assert rollback["retry_policy"].maximum_attempts == 0
    assert rollback["cancellation_type"] == OPTIONS[name]["cancellation_type"]


def test_every_activity_call_sets_timeouts() -> None:
    started = [
        (path, function, call)
        for path, function, name, call in find_calls("workflows")
        if name.rpartition(".")[2].startswith(("execute_", "start_"))
        and "activity" in name
        and function != name.rpartition(".")[2]  # an interceptor passes on a call that already has its timeouts
    ]
    assert started
    for path, function, call in started:
        given = {keyword.arg for keyword in call.keywords}
        assert given & {None, "start_to_close_timeout"}, f"{path}: {function}"


def test_every_wait_of_a_workflow_has_a_deadline_or_a_reason() -> None:
    waits = [(p, f, c) for p, f, name, c in find_calls("workflows") if name.endswith((".wait_condition", ".wait"))]
    assert {(p, f) for p, f, call in waits if not has_timeout(call)} == UNBOUNDED_WAITS.keys()


def test_every_external_call_has_a_timeout_or_a_reason() -> None:
    everything = list(find_calls("iarnet", "activities", "workers", "api", mentioning=CLIENTS | STREAMS))
    clients = {(p, f) for p, f, name, call in everything if name in CLIENTS and not has_timeout(call)}
    streams = {(p, f) for p, f, name, _ in everything if name in STREAMS}
    assert {name for _, _, name, _ in everything} >= {"httpx.Client", "httpx.AsyncClient", "docker.APIClient"}
    assert clients | streams == CALLS_WITHOUT_TIMEOUT.keys()


def has_timeout(call: ast.Call) -> bool:
    given = {keyword.arg: keyword.value for keyword in call.keywords}
    value = given.get("timeout")
    return value is not None and not (isinstance(value, ast.Constant) and value.value is None)


def find_calls(*packages: str, mentioning: Set[str] = frozenset({""})) -> Iterator[tuple[str, str, str, ast.Call]]:
    """Yield (file, innermost function, dotted name, call) for each call in the files that contain one of
    `mentioning`.
    """
    for package in packages:
        for path in sorted((ROOT / package).rglob("*.py")):
            text = path.read_text()
            if any(word in text for word in mentioning):
                where = str(path.relative_to(ROOT))
                yield from ((where, *found) for found in _calls(ast.parse(text), ""))


def _calls(node: ast.AST, function: str) -> Iterator[tuple[str, str, ast.Call]]:
    if isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef):
        function = node.name
    if isinstance(node, ast.Call):
        yield function, ast.unparse(node.func), node
    for child in ast.iter_child_nodes(node):
        yield from _calls(child, function)
