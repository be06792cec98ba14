"""The SDKs against a real node.

Each SDK has a driver with the commands `create-app GIT_URL KEY`, `delete-app APP`, `wait-run WORKFLOW_ID RUN_ID`,
`wait-task ID TIMEOUT_S`, `logs APP` and `task-logs ID`. It prints its results, a typed error as an object, and a
timeout as `"timeout"`.
"""

import json
import socket
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from tests.support.node import sdks
from tests.support.node.busybox import application, worker
from tests.support.node.cutting_proxy import run_cutting_proxy
from tests.support.node.harness import HTTP, NodeProcess
from tests.support.node.sdks import Sdk
from tests.support.node.tasks import describe_script, submit
from tests.support.users import add_user_over_http, bearer

# The first test of each language generates and compiles its SDK.
pytestmark = [pytest.mark.timeout(900), pytest.mark.release]

GREETER = "sh -c 'trap exit TERM; echo hello; sleep 1000000 & wait'"
COUNTER = "sh -c 'trap exit TERM; seq 1000000 | while read n; do echo $n; usleep 40000; done & wait'"


@pytest.fixture(scope="session")
def python(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return sdks.install_python(tmp_path_factory.mktemp("client"))


@pytest.fixture(scope="module", params=["sync", "async", "typescript", "go"])
def sdk(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Sdk:
    if request.param == "go":
        return sdks.build_go(tmp_path_factory.mktemp("go"))
    if request.param == "typescript":
        return sdks.build_typescript()
    return sdks.describe_python(request.getfixturevalue("python"), request.param)


def start_deployment(node: NodeProcess, directory: Path, app: str, command: str) -> Any:
    source = application(directory / app, worker("main", command))
    node.wait_for_run(node.api("POST", "/api/v1/apps", {"url": source.url, "name": app}))
    return node.api("POST", f"/api/v1/apps/{app}/deploy", {})


@pytest.fixture(scope="module")
def counter(running: NodeProcess, tmp_path_factory: pytest.TempPathFactory) -> str:
    run = start_deployment(running, tmp_path_factory.mktemp("source"), app := f"sdk-count-{running.name}", COUNTER)
    assert running.wait_for_run(run)["status"] == "succeeded"
    return app


@pytest.fixture(scope="module")
def stopped(running: NodeProcess, tmp_path_factory: pytest.TempPathFactory) -> str:
    run = start_deployment(running, tmp_path_factory.mktemp("source"), app := f"sdk-stop-{running.name}", GREETER)
    assert running.wait_for_run(run)["status"] == "succeeded"
    running.wait_for_run(running.api("POST", f"/api/v1/apps/{app}/stop"))
    return app


@pytest.fixture(scope="module")
def failed_run(running: NodeProcess, tmp_path_factory: pytest.TempPathFactory) -> Any:
    return start_deployment(running, tmp_path_factory.mktemp("source"), f"sdk-fail-{running.name}", "sh -c 'exit 3'")


@pytest.fixture(scope="module")
def viewer_token(running: NodeProcess) -> str:
    return add_user_over_http(running.url, running.token, "reader", "viewer")


@pytest.fixture
def closed_url() -> Iterator[str]:
    with socket.socket() as reserved:
        reserved.bind(("127.0.0.1", 0))
        yield f"http://127.0.0.1:{reserved.getsockname()[1]}"


def test_python_client_has_no_server_dependencies_and_is_typed(python: Path, tmp_path: Path) -> None:
    script = "import importlib.metadata as m; print(*(d.name.lower() for d in m.distributions()))"
    installed = set(sdks.run(python, "-I", "-c", script).split())
    assert "iarnet-client" in installed
    assert not installed & {"iarnet", "fastapi", "pydantic", "temporalio", "sqlalchemy", "docker"}
    options = ("--strict", "--config-file=", "--follow-imports=silent", f"--cache-dir={tmp_path}")
    sources = (sdks.SDK / "python" / "src" / "iarnet_client").glob("*.py")
    sdks.run(sys.executable, "-m", "mypy", *options, f"--python-executable={python}", *sources)


def test_example_deploys_follows_logs_and_deletes(sdk: Sdk, running: NodeProcess, repositories: Path) -> None:
    app, source = f"sdk-{sdk.name}-{running.name}", application(repositories / "greeter", worker("main", GREETER))
    output = sdks.run(*sdk.example, source.url, app, IARNET_SERVER=running.url, IARNET_TOKEN=running.token)
    assert output.splitlines() == ["deployed revision 1", "main: hello", f"deleted {app}"]
    assert running.api("GET", f"/api/v1/apps/{app}").status_code == 404


def test_idempotency_key_repeats_the_response(sdk: Sdk, running: NodeProcess, repositories: Path) -> None:
    url = application(repositories / f"sdk-key-{sdk.name}", worker("main")).url
    [first] = sdk.call(running.url, running.token, "create-app", url, sdk.name)
    # Wait for the import, which a request would join whatever its key.
    running.ok("apps", "import", url)
    assert sdk.call(running.url, running.token, "create-app", url, sdk.name) == [first]
    [other] = sdk.call(running.url, running.token, "create-app", url, f"{sdk.name}-other")
    assert isinstance(other, str)
    assert other != first, "another key imports the repository again"


def test_dot_segment_is_not_a_name(sdk: Sdk, running: NodeProcess) -> None:
    """Resolved, it would reach another operation, such as the deletion of an application instead of its preview."""
    [error] = sdk.call(running.url, running.token, "delete-app", "..")
    assert (error["code"], error["where"]) == ("InvalidInput", "path")


def test_errors_are_those_of_the_api(sdk: Sdk, running: NodeProcess, stopped: str, viewer_token: str) -> None:
    for token, command, method, path, code in (
        (viewer_token, ("delete-app", stopped), "DELETE", f"apps/{stopped}", "Forbidden"),
        ("wrong", ("delete-app", stopped), "DELETE", f"apps/{stopped}", "Unauthorized"),
        (running.token, ("logs", "missing"), "GET", "apps/missing/logs", "NotFound"),
        (running.token, ("wait-task", "No", "60"), "GET", "tasks/No", "InvalidInput"),
    ):
        problem = HTTP.request(method, f"{running.url}/api/v1/{path}", headers=bearer(token)).json()
        expected = {name: problem[name] for name in ("where", "hint", "status")}
        assert sdk.call(running.url, token, *command) == [expected | {"code": code, "message": problem["detail"]}]


def test_unreachable_node_is_a_typed_error(sdk: Sdk, closed_url: str) -> None:
    for command in (("delete-app", "shop"), ("logs", "shop"), ("wait-task", "a", "60")):
        [error] = sdk.call(closed_url, "token", *command, reconnect_s=0.1)
        assert (error["code"], error["where"], bool(error["hint"])) == ("NodeUnreachable", closed_url, True)
    assert sdk.call("localhost:8083", "token", "delete-app", "shop")[0]["code"] == "InvalidInput"


def test_failed_deployment_raises_its_failure(sdk: Sdk, running: NodeProcess, failed_run: Any) -> None:
    run = failed_run.json()
    [error] = sdk.call(running.url, running.token, "wait-run", run["workflow_id"], run["run_id"])
    failure = running.wait_for_run(failed_run)["failure"]
    assert error == {name: failure[name] for name in ("code", "message", "where", "hint")} | {"status": 0}


def test_wait_for_task_times_out_or_returns_the_outcome(sdk: Sdk, running: NodeProcess) -> None:
    endless, failing = submit(
        running, describe_script("trap exit TERM; sleep 1000 & wait"), describe_script("exit 3")
    )
    assert sdk.call(running.url, running.token, "wait-task", failing, "180") == [["failed", 3]]
    assert sdk.call(running.url, running.token, "wait-task", endless, "0.2") == ["timeout"]
    running.api("POST", f"/api/v1/tasks/{endless}/stop").raise_for_status()


def test_application_log_resumes_without_gap_or_duplicate(sdk: Sdk, running: NodeProcess, counter: str) -> None:
    """More lines than the driver's `tail` are written during each interruption."""
    with run_cutting_proxy(running.url, 4000) as proxy:
        argv = [*sdk.driver, proxy.url, running.token, "60", "logs", counter]
        with subprocess.Popen(argv, stdout=subprocess.PIPE) as driver:
            try:
                assert driver.stdout
                numbers = [int(json.loads(driver.stdout.readline())) for _ in range(70)]
            finally:
                driver.kill()
    assert numbers == list(range(numbers[0], numbers[0] + 70))
    assert proxy.cuts >= 3


def test_application_log_ends_with_the_application(sdk: Sdk, running: NodeProcess, stopped: str) -> None:
    assert sdk.call(running.url, running.token, "logs", stopped) == ["hello"]


def test_task_log_resumes_without_gap_or_duplicate(sdk: Sdk, running: NodeProcess) -> None:
    # U+2028 is a line break to some line readers, but not in an event stream.
    [task] = submit(running, describe_script('for n in $(seq 150); do echo "$n é\u2028!"; done'))
    with run_cutting_proxy(running.url, 6000) as proxy:
        assert sdk.call(proxy.url, running.token, "task-logs", task) == [f"{n} é\u2028!" for n in range(1, 151)]
    assert proxy.cuts >= 3


def test_stream_that_stays_broken_is_a_typed_error(sdk: Sdk, running: NodeProcess, failed_run: Any) -> None:
    run, path = failed_run.json(), f"{failed_run.json()['follow']}/events"
    running.wait_for_run(failed_run)
    # The headers arrive, but never the whole event.
    with run_cutting_proxy(running.url, len(running.api("GET", path).content)) as proxy:
        [error] = sdk.call(proxy.url, running.token, "wait-run", run["workflow_id"], run["run_id"], reconnect_s=0.4)
    assert error["code"] == "NodeUnreachable"
    assert proxy.cuts >= 2
