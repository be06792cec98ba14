"""Generate a populated data directory of this version, which later versions must open.

    python -m tests.support.node.populated_directory DIRECTORY DOCKER_URL NODE_NAME

The node is stopped with a deployment, a task and its watches open. Its containers keep running, and the caller
removes them. Later versions run this module from a release's tag, so its arguments and `DIRECTORY/expected.json` are
an interface: add keys, but change none.
"""

import json
import sys
from pathlib import Path
from typing import Any

from iarnet import __version__
from tests.support.node.busybox import application, server
from tests.support.node.harness import InstalledNode, NodeProcess, until
from tests.support.node.tasks import describe_script, submit, wait_for_end, wait_for_output
from tests.support.ports import find_free_port
from tests.support.users import PASSWORD, add_user_over_http

_APP, _OPEN_APP, _HOST, _SECRET = "released", "released-open", "released.example.org", "value-of-a-release"
_WAIT = "while ! test -e /tmp/go; do sleep 0.2; done"
# A restart or the passing of time changes these.
_VOLATILE_FIELDS = ("address", "join_address", "next_due_at", "size_bytes")


def populate_directory(directory: Path, docker_url: str, name: str) -> None:
    """Run a node in `directory/data`, fill it, stop it, and describe its content in `directory/expected.json`."""
    settings = {f"IARNET_GATEWAY__{each}_PORT": str(find_free_port()) for each in ("HTTP", "HTTPS")}
    settings |= {"IARNET_PEER_LISTEN_ADDR": "127.0.0.1:0", "IARNET_NETWORK__JOIN_LISTEN_ADDR": "127.0.0.1:0"}
    node = InstalledNode(directory, docker_url, name=name, extra=settings)
    try:
        node.up()
        expected = {"version": __version__, "settings": settings, **_populate(node)}
        assert node.down() == 0
    finally:
        node.cleanup()
    (directory / "expected.json").write_text(json.dumps(expected, indent=1))


def list_runs(node: NodeProcess) -> dict[str, str]:
    """Return the status of each workflow run, such as `RUNNING`, by `WORKFLOW_ID RUN_ID`."""
    return {
        "{workflowId} {runId}".format(**run["execution"]): run["status"].removeprefix("WORKFLOW_EXECUTION_STATUS_")
        for run in node.temporal("workflow", "list", "-o", "json").json
    }


def list_schedules(node: NodeProcess) -> list[str]:
    """Return the IDs of Temporal's schedules."""
    return sorted(each["scheduleId"] for each in node.temporal("schedule", "list", "-o", "json").json)


def _populate(node: NodeProcess) -> dict[str, Any]:
    node.ok("network", "create")
    add_user_over_http(node.url, node.token, "ada", "viewer", "vision")
    node.api("PUT", "/api/v1/secrets/kept", {"value": _SECRET}).raise_for_status()
    web = server(volumes="{data: /data}", schedules='{tick: {cron: "0 0 29 2 *", command: "echo tock"}}')
    node.ok("deploy", application(node.directory / _APP, web).url, "--secret=web.env.TOKEN=kept")
    node.ok("deploy", _APP, "--set=web.env.RELEASE=2")
    node.ok("exec", "-a", _APP, "web", "--", "sh", "-c", "echo entry > /data/page")
    node.ok("domains", "create", "-a", _APP, _HOST, "web", "--http-only")
    finished, running = submit(node, describe_script("echo done"), describe_script(f"echo ready; {_WAIT}"))
    assert wait_for_end(node, finished)["state"] == "succeeded"
    wait_for_output(node, running, "ready")
    until(lambda: any(each.endswith(f"{_APP}.tick") for each in list_schedules(node)), "the schedule exists")
    waiting = server(command=f"sh -c '{_WAIT}; exec httpd -f -p 8080 -h /tmp'")
    node.ok("deploy", application(node.directory / _OPEN_APP, waiting).url, "--detach")
    until(lambda: node.cli("exec", "-a", _OPEN_APP, "web", "--", "true").code == 0, "the deployment is under way")
    paths = (
        *(f"apps/{_APP}/{each}" for each in ("revisions", "deployments")),
        *("secrets", "users", "projects", "role-bindings", "volumes", "jobs", "network"),
        *(f"tasks/{finished}", f"tasks/{finished}/logs", "audit?action=user"),
    )
    return {
        "app": _APP,
        "host": _HOST,
        "secret": _SECRET,
        "login": {"username": "ada", "password": PASSWORD},
        "open_app": _OPEN_APP,
        "open_task": running,
        "instances": node.instances(_APP),
        "records": {path: _read_record(node, path) for path in paths},
        "runs": {
            run: status
            for run, status in list_runs(node).items()
            if any(each in run for each in (_APP, finished, running))
        },
        "schedules": list_schedules(node),
    }


def _read_record(node: NodeProcess, path: str) -> Any:
    response = node.api("GET", f"/api/v1/{path}").raise_for_status()
    return response.json(object_hook=lambda found: {k: v for k, v in found.items() if k not in _VOLATILE_FIELDS})


if __name__ == "__main__":
    populate_directory(Path(sys.argv[1]).absolute(), sys.argv[2], sys.argv[3])
