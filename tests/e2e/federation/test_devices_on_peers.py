"""A node without an engine uses the devices of a peer."""

from pathlib import Path

from tests.e2e.providers.test_devices import describe_holder, list_devices, list_holders, stop_tasks
from tests.support.node.busybox import application, worker
from tests.support.node.cluster import create_cluster, start_network
from tests.support.node.harness import NodeProcess, until
from tests.support.node.tasks import IMAGE, get_task, submit, wait_for_end, wait_for_output
from tests.support.providers.devices import configure_devices, create_device


def get_gpu_share(node: NodeProcess, provider_id: str) -> int:
    return int(node.api("GET", f"/api/v1/providers/{provider_id}").json()["capacity"]["total"]["gpu_millis"])


def test_borrower_sees_and_uses_what_the_owner_lends(tmp_path: Path, repositories: Path, docker_url: str) -> None:
    dev = tmp_path / "dev"
    devices = create_device(dev, "gpu0"), create_device(dev, "gpu1", model="T4"), create_device(dev, "fpga0", "fpga")
    settings = configure_devices(*devices)
    with create_cluster(tmp_path / "nodes") as cluster:
        owner, borrower = cluster.add_node_with_engine(None, [IMAGE], **settings), cluster.add_node()
        owner.extra["IARNET_SHARING__IMAGES"] = IMAGE
        start_network(owner, borrower)
        seen = until(lambda: list_devices(borrower), "the borrower learns of the devices", 120)
        assert {id: each["is_lent"] for id, each in seen.items()} == {"gpu0": True, "gpu1": True, "fpga0": False}
        resources = borrower.api("GET", "/api/discovery/nodes").json()["nodes"][1]["resources"]
        assert [gpu["name"] for gpu in resources["gpus"]] == ["A100", "T4"]
        refused = borrower.api(
            "POST", "/api/v1/tasks", {"tasks": [describe_holder(0, devices={"counts": {"fpga": 1}})]}
        )
        assert (refused.status_code, "lends none" in refused.text) == (409, True)

        (own,) = submit(owner, describe_holder(1000))
        wait_for_output(owner, own, "gpu0")
        (borrowed,) = submit(borrower, describe_holder(1000, devices={"gpu_models": ["A100"]}))
        until(lambda: "of model A100 requested, 0 free" in get_task(borrower, borrowed)["message"], "a refusal", 120)
        trainer = worker("train", "sh -c 'trap exit TERM; sleep 100000 & wait'", resources="{memory: 16Mi, gpu: 1}")
        borrower.ok("deploy", application(repositories / "trainer", trainer).url, "--name", "peer-trainer")
        stop_tasks(owner, own)
        wait_for_output(borrower, borrowed, "gpu0")
        assert list_holders(borrower) == {"gpu0": [borrowed], "gpu1": ["peer-trainer"]}
        assert [(h["kind"], h["name"]) for h in list_devices(owner)["gpu0"]["holders"]] == [("peer", borrower.name)]
        # Applications are placed by the last measurement of the share, which may predate the end of the owner's task.
        until(lambda: get_gpu_share(borrower, owner.name) == 2000, "the borrower has measured its share again", 120)
        borrower.ok("deploy", "peer-trainer")

        (dev / "gpu0").unlink()
        assert wait_for_end(borrower, borrowed)["error"]["code"] == "DeviceLost"
        until(lambda: list(list_holders(owner)) == ["gpu1"], "the owner has released the GPU")
        until(lambda: list_devices(borrower)["gpu0"]["device"]["health"] == "unhealthy", "the borrower knows", 120)
