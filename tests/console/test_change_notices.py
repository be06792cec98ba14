"""A real node announces a deployment from its start to its end."""

import json
import time
from pathlib import Path

from websockets.sync.client import connect

from tests.support.node import busybox
from tests.support.node.harness import NodeProcess

APP = "announced"


def test_client_that_reads_only_when_notified_sees_the_result(node: NodeProcess, tmp_path: Path) -> None:
    source = busybox.application(tmp_path / APP, busybox.worker("idle"))
    url = f"{node.url.replace('http', 'ws', 1)}/api/v1/changes?app={APP}&events=true"
    with connect(url, additional_headers={"Authorization": f"Bearer {node.token}"}, proxy=None) as socket:
        assert json.loads(socket.recv(60)) == {"reset": True}
        node.ok("deploy", source.url, "--detach")
        deadline, status, pushed = time.monotonic() + 240, "", []
        while status != "succeeded" or not pushed:
            message = json.loads(socket.recv(deadline - time.monotonic()))
            pushed += message.get("events", [])
            if "changes" in message:
                deployment = node.api("GET", f"/api/v1/apps/{APP}").json()["deployment"]
                status = deployment["status"] if deployment else "running"
                assert status in ("running", "succeeded")
    assert pushed == node.api("GET", f"/api/v1/apps/{APP}/events").json()["events"][: len(pushed)]
    node.ok("apps", "rm", APP, "--yes")
