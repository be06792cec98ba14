"""Device assignment on real containers. The devices are character devices that the node is configured with."""

import shutil
import subprocess
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path
from typing import Any

import docker
import pytest

from tests.support.node.busybox import application, worker
from tests.support.node.harness import NodeProcess, run_node, until
from tests.support.node.tasks import (
    IMAGE,
    MIB,
    describe_script,
    get_task,
    read_output,
    submit,
    wait_for_end,
    wait_for_output,
)
from tests.support.providers.devices import configure_devices, create_device

_REAL_RESOURCES = {"gpu_millis": 1000, "memory_bytes": 256 * MIB}


@pytest.fixture(scope="module")
def dev(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return tmp_path_factory.mktemp("dev")


@pytest.fixture(scope="module")
def node(tmp_path_factory: pytest.TempPathFactory, docker_url: str, dev: Path) -> Iterator[NodeProcess]:
    gpus = create_device(dev, "gpu0", model="T4", memory="16Gi"), create_device(dev, "gpu1")
    settings = configure_devices(*gpus, create_device(dev, "fpga0", "fpga"))
    settings |= {"IARNET_AGENT__SUPPORTED_MODELS": "without-server", "IARNET_GATEWAY__ENABLED": "false"}
    with run_node(tmp_path_factory.mktemp("node"), docker_url, **settings) as made:
        yield made


def describe_holder(gpu_millis: int, **fields: Any) -> dict[str, Any]:
    """Return the spec of a task that prints the IDs of its devices, and then runs until it is stopped."""
    script = 'echo "$IARNET_DEVICES"; echo ready; sleep 100000'
    resources = {"cpu_millis": 100, "gpu_millis": gpu_millis}
    return describe_script(script, resources=resources, stop_grace_period_s=0, **fields)


def list_devices(node: NodeProcess) -> dict[str, Any]:
    return {each["device"]["id"]: each for each in node.api("GET", "/api/v1/gpus").json()["devices"]}


def list_holders(node: NodeProcess) -> dict[str, list[str]]:
    held = ((id, each["holders"]) for id, each in list_devices(node).items())
    return {id: sorted(holder["id"] for holder in holders) for id, holders in held if holders}


def stop_tasks(node: NodeProcess, *ids: str) -> None:
    for id in ids:
        node.api("POST", f"/api/v1/tasks/{id}/stop").raise_for_status()
    for id in ids:
        wait_for_end(node, id)


def test_container_gets_exactly_the_granted_devices(node: NodeProcess, dev: Path) -> None:
    script = f"echo $IARNET_DEVICES $IARNET_DEVICE_PATHS $(ls {dev}); test -c {dev}/gpu1 && echo data > {dev}/gpu1"
    done = node.ok("run", *["--gpus", "1", "--gpu-memory", "24Gi", "--device", "fpga=1"], IMAGE, "sh", "-c", script)
    assert done.out.split() == ["gpu1,fpga0", f"{dev}/gpu1,{dev}/fpga0", "fpga0", "gpu1"]
    assert node.ok("run", IMAGE, "sh", "-c", f"test ! -e {dev} && echo ${{IARNET_DEVICES-none}}").out == "none\n"
    for options, text in (("--gpus 3", "gpu 3 requested, 2 free"), ("--gpus 1 --gpu-model H100", "1 x T4 with 16Gi")):
        refused = node.cli("run", *options.split(), IMAGE)
        assert (refused.code, text in " ".join(refused.err.split())) == (125, True), refused.err


def test_whole_gpu_waits_while_the_free_shares_are_on_different_gpus(node: NodeProcess) -> None:
    small, large = submit(node, *(describe_holder(500, devices={"gpu_models": [name]}) for name in ("T4", "A100")))
    (whole,) = submit(node, describe_holder(1000))
    until(lambda: "2 x 0.5 free on different GPUs" in get_task(node, whole)["message"], "the task says why it waits")
    assert list_holders(node) == {"gpu0": [small], "gpu1": [large]}
    assert f"task {small} (0.5)" in " ".join(node.ok("providers", "gpus").out.split())
    status = node.api("GET", "/status").json()
    assert [(gpu["name"], gpu["allocated"]) for gpu in status["gpus"]] == [("T4", 0.5), ("A100", 0.5)]
    assert (status["status"], status["health"], status["supported_models"]) == ("Online", "healthy", [])

    stop_tasks(node, large)
    wait_for_output(node, whole, "gpu1")
    stop_tasks(node, small, whole)
    assert list_holders(node) == {}


def test_replicas_get_their_own_gpus_and_keep_them(node: NodeProcess, repositories: Path, dev: Path) -> None:
    command = f"""sh -c 'trap exit TERM; echo has $(ls {dev}); sleep 100000 & wait'"""
    trainer = worker("train", command, replicas="2", resources="{memory: 16Mi, gpu: 1}")
    node.ok("deploy", application(repositories / "trainer", trainer).url, "--name", "trainer")
    until(lambda: all(f"has gpu{n}\n" in node.ok("logs", "trainer").out for n in (0, 1)), "each replica has one GPU")
    instances = node.instances("trainer")
    node.ok("deploy", "trainer")
    assert (node.instances("trainer"), list_holders(node)) == (instances, {"gpu0": ["trainer"], "gpu1": ["trainer"]})
    assert "2 of 3 replicas of train fit" in " ".join(node.cli("scale", "-a", "trainer", "train=3").err.split())
    node.ok("apps", "rm", "trainer", "--yes")
    assert list_holders(node) == {}


def test_application_leaves_a_failed_gpu(node: NodeProcess, repositories: Path, dev: Path) -> None:
    def list_events() -> str:
        return node.ok("apps", "events", "serving").out

    command = f"""sh -c 'trap exit TERM; echo has $(ls {dev}); sleep 100000 & wait'"""
    server = worker("model", command, resources="{memory: 16Mi, gpu: 1}")
    node.ok("deploy", application(repositories / "serving", server).url, "--name", "serving")
    assert list_holders(node) == {"gpu0": ["serving"]}
    (dev / "gpu0").rename(dev / "unplugged")
    try:
        until(lambda: "has gpu1" in node.cli("logs", "serving").out, "the instance has the other GPU", 120)
        until(lambda: node.api("GET", "/api/v1/apps/serving").json()["status"] == "running", "the change has ended")
        assert (list_holders(node), "instance.device-lost" in list_events()) == ({"gpu1": ["serving"]}, True)
        assert 'iarnet_device_healthy{device="gpu0",provider="local-docker"} 0' in node.api("GET", "/metrics").text
    finally:
        (dev / "unplugged").rename(dev / "gpu0")
        print(list_events())
        node.ok("apps", "rm", "serving", "--yes")
    until(lambda: list_devices(node)["gpu0"]["device"]["health"] == "healthy", "the GPU has recovered")


def test_attempt_whose_gpu_disappears_ends_and_is_retried_on_another(node: NodeProcess, dev: Path) -> None:
    (id,) = submit(node, describe_holder(1000, retries=1))
    wait_for_output(node, id, "gpu0")
    (dev / "gpu0").rename(dev / "unplugged")
    try:
        wait_for_output(node, id, "gpu1")
        first = get_task(node, id)["attempts"][0]
        assert (first["outcome"], first["error"]["code"]) == ("failed", "DeviceLost")
        assert "gpu0 is unhealthy" in first["error"]["message"]
        assert list_holders(node) == {"gpu1": [id]}
        assert node.api("GET", "/status").json()["health"] == "degraded"
        (waiting,) = submit(node, describe_holder(1000))
        until(lambda: "gpu0 is unhealthy" in get_task(node, waiting)["message"], "the task says why it waits")
    finally:
        (dev / "unplugged").rename(dev / "gpu0")
    wait_for_output(node, waiting, "gpu0")
    stop_tasks(node, id, waiting)


def test_container_sees_only_the_real_gpu_that_it_was_granted(tmp_path: Path, docker_url: str) -> None:
    with closing(docker.APIClient(docker_url, version="auto")) as engine:
        if not (shutil.which("nvidia-smi") and "nvidia" in engine.info()["Runtimes"]):
            # Not `skip_missing`: unlike other prerequisites, a GPU cannot be installed on a CI machine.
            pytest.skip("needs an NVIDIA GPU, and an engine with the NVIDIA Container Toolkit")
    on_host = subprocess.run(["nvidia-smi", "-L"], capture_output=True, text=True, check=True, timeout=60).stdout
    with run_node(tmp_path / "node", docker_url) as real:
        ids = list(until(lambda: list_devices(real), "the node lists the GPUs"))
        assert all(id in on_host for id in ids)
        # The toolkit adds `nvidia-smi` to the container, which needs the GNU C library.
        (id,) = submit(real, describe_script("nvidia-smi -L", image="debian:stable-slim", resources=_REAL_RESOURCES))
        task = wait_for_end(real, id)
        assert task["state"] == "succeeded", task
        seen = [each for each in ids if each in "\n".join(read_output(real, id))]
        assert seen == [grant["device_id"] for grant in task["attempts"][0]["devices"]]
        assert len(seen) == 1
