"""`iarnet deployments why` and `iarnet providers simulate` on a real node."""

from pathlib import Path

from tests.support.node.busybox import application, worker
from tests.support.node.harness import run_node, until
from tests.support.node.tasks import describe_script, get_task, submit, wait_for_end, wait_for_output
from tests.support.providers.devices import configure_gpus

_WAIT = "trap exit TERM; echo ready; sleep 1000 & wait"


def test_why_and_simulate_describe_what_the_node_does(tmp_path: Path, docker_url: str) -> None:
    one_gpu, two_gpus = {"gpu_millis": 1000}, {"gpu_millis": 2000}
    (tmp_path / "node").mkdir()
    with run_node(tmp_path / "node", docker_url, **configure_gpus(tmp_path / "devices", 2)) as node:
        source = application(tmp_path / "repository", worker("db", volumes="['data:/data']"))
        node.ok("deploy", source.url, "--name", "explained")
        assert "db was placed on local-docker" in node.ok("deployments", "why", "explained").out

        (holder,) = submit(node, describe_script(_WAIT, resources=one_gpu))
        wait_for_output(node, holder, "ready")
        placed = node.ok("tasks", "why", holder).out
        assert all(text in placed for text in ("was placed on local-docker", "granted 1", "not the best fit")), placed

        (waiter,) = submit(node, describe_script("true", resources=two_gpus))
        until(lambda: get_task(node, waiter)["message"], "a reason")
        waiting = node.ok("tasks", "why", waiter).out
        assert all(text in waiting for text in ("number 1 of 1", "gpu 2 requested", f"preempting {holder}")), waiting

        spare = "id=spare,cpu=4,memory=1Gi,gpus=2"
        loss = node.ok("providers", "simulate", "--json", "--lose", "local-docker", "--add", spare).json
        fates = {each["id"]: (each["outcome"], each["target"]) for each in loss["workloads"]}
        assert fates == {"explained": ("waits", ""), holder: ("lost", ""), waiter: ("starts", "spare")}
        assert [volume["key"] for volume in loss["lost_volumes"]] == ["db/data"]
        unknown = node.cli("providers", "simulate", "--lose", "absent")
        assert (unknown.code, "'absent' not found" in unknown.err) == (4, True)

        predicted = node.ok("providers", "simulate", "--task", "name=urgent,gpus=2,memory=32Mi,priority=5").out
        assert all(text in predicted for text in ("gpu0, gpu1", "Preempted by", "It has no retries.")), predicted
        assert [get_task(node, id)["state"] for id in (holder, waiter)] == ["running", "queued"]

        (urgent,) = submit(node, describe_script("true", resources=two_gpus, priority=5))
        assert [wait_for_end(node, id)["state"] for id in (urgent, holder, waiter)] == [
            "succeeded",
            "failed",
            "succeeded",
        ]
        assert f"Preempted: {holder}" in node.ok("tasks", "why", urgent).out
        recent = node.api("GET", "/api/v1/placements").raise_for_status().json()["placements"]
        assert [each["id"] for each in recent] == [waiter, urgent, holder, "explained"]
