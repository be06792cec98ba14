"""Pools that create machines, against Moto's EC2 server. The node and the machines are in network namespaces.

The vendor's errors and the rules for keeping a machine are in `tests/unit/providers/test_cloud_machine_steps.py`.
"""

import sqlite3
import tarfile
from collections.abc import Iterator
from contextlib import ExitStack, closing
from dataclasses import dataclass
from datetime import datetime
from pathlib import Path
from typing import Any

import pytest

from iarnet.runtime.fault_injection import FAULT_POINTS
from tests.support.node.busybox import application, worker
from tests.support.node.harness import until
from tests.support.node.hosts import HostedNode, create_internet
from tests.support.node.tasks import (
    block_task_files,
    describe_script,
    get_task,
    read_output,
    submit,
    wait_for_end,
    wait_for_output,
)
from tests.support.providers.cloud import SECRET_KEY, Ec2, Hypervisor, get_pool, run_ec2

pytestmark = pytest.mark.timeout(600)


@dataclass
class Cloud:
    node: HostedNode
    ec2: Ec2
    hypervisor: Hypervisor

    def create_pool(self, name: str, *options: str) -> None:
        self.ec2.create_pool(self.node, name, "--max-machines=3", "--idle-timeout=6s", *options)

    def submit(self, pool: str, script: str = "echo hello") -> str:
        return submit(self.node, describe_script(script, placement={"pool": pool}))[0]

    def list_states(self, pool: str) -> list[str]:
        """Return the state of each instance that the vendor has ever had with a pool's tag."""
        tag = {"Key": "iarnet:pool", "Value": pool}
        return [each["State"]["Name"] for each in self.ec2.list_instances() if tag in each.get("Tags", ())]

    def wait_for_machine(self, pool: str, state: str, message: str = "") -> Any:
        def find() -> Any:
            found = get_pool(self.node, pool)["machines"]
            return next((each for each in found if each["state"] == state and message in each["message"]), None)

        return until(find, f"a machine is {state}", 120)

    def wait_until_empty(self, pool: str) -> Any:
        until(lambda: not get_pool(self.node, pool)["machines"], "the pool has no machine", 120)
        assert f"{pool}-" not in self.node.api("GET", "/api/v1/providers").text
        assert f"provider-{pool}-" not in self.node.ok("env", "secrets", "ls").out
        return get_pool(self.node, pool)

    def wait_for_reason(self, task: str, text: str) -> None:
        until(lambda: text in get_task(self.node, task)["message"], f"the task says {text!r}")
        assert text in self.node.ok("--json", "tasks", "why", task).json["waiting"]["reason"]


@pytest.fixture(scope="module")
def lab(tmp_path_factory: pytest.TempPathFactory, docker_url: str) -> Iterator[Cloud]:
    directory = tmp_path_factory.mktemp("node")
    with create_internet() as internet, ExitStack() as stack:
        host = internet.add_host()
        ec2 = stack.enter_context(run_ec2("10.130.0.128/25", host))
        node = HostedNode(directory, "none", extra={"IARNET_FAULTS": str(directory)}, host=host)
        hypervisor = Hypervisor(stack, ec2, internet)
        stack.callback(node.cleanup)
        node.up()
        yield Cloud(node, ec2, hypervisor)


@pytest.fixture
def cloud(lab: Cloud) -> Iterator[Cloud]:
    yield lab
    lab.hypervisor.has_wrong_host_key = False
    print(*(line for line in lab.node.tail(500).splitlines() if "api.access" not in line), sep="\n")


def test_waiting_task_causes_one_machine_which_is_destroyed_when_idle(cloud: Cloud) -> None:
    node = cloud.node
    cloud.create_pool("burst")
    too_large = describe_script("true", resources={"memory_bytes": 3 * 1024**3})
    assert "can never fit" in node.api("POST", "/api/v1/tasks", {"tasks": [too_large]}).text
    (task,) = submit(node, describe_script("echo hello; sleep 5"))
    cloud.wait_for_reason(task, "of pool burst is starting")
    machine = cloud.wait_for_machine("burst", "ready")
    assert "has machines" in node.cli("providers", "pools", "set", "burst", "--region=eu-west-1").err
    assert wait_for_end(node, task)["attempts"][0]["provider_id"] == machine["name"]
    assert read_output(node, task) == ["hello"]
    pool = cloud.wait_until_empty("burst")
    assert (cloud.list_states("burst"), pool["problem"]) == (["terminated"], None)

    (row,) = node.ok("--json", "admin", "costs", "ls", "--by=machine").json["rows"]
    assert (row["title"], row["provider_id"], row["usage"]["cost"]) == (
        "burst",
        machine["name"],
        pool["monthly_cost"],
    )
    # The price is 0.01 per second, and the machine has outlived its task.
    ended = datetime.fromisoformat(get_task(node, task)["finished_at"])
    assert (
        float(pool["monthly_cost"]) > (ended - datetime.fromisoformat(machine["requested_at"])).total_seconds() / 100
    )
    assert 0 < float(node.api("GET", "/api/v1/costs").json()["total"]["cost"]) < float(pool["monthly_cost"])
    assert "Cost this month" in node.ok("providers", "pools", "show", "burst").out
    history = node.temporal("workflow", "show", "--workflow-id", f"machine.{machine['name']}", "--detailed").out
    assert "advance_machine" in history
    assert not [word for word in (SECRET_KEY, "PRIVATE KEY") if word in history + node.log.read_text()]
    node.ok("providers", "pools", "rm", "burst", "--yes")


def test_files_of_a_failed_task_outlive_its_idle_machine(cloud: Cloud, tmp_path: Path) -> None:
    node, script = cloud.node, "cd $IARNET_CHECKPOINT_DIR; echo step >> model; ln -sf model latest; exit 1"
    cloud.create_pool("saved", "--max-machines=1")
    with block_task_files(node):
        place = {"placement": {"pool": "saved"}}
        task, writer = submit(
            node,
            describe_script(script, retries=1, **place),
            describe_script("touch $IARNET_OUTPUT_DIR/result", outputs=True, **place),
        )
        assert [wait_for_end(node, id)["state"] for id in (task, writer)] == ["failed"] * 2
        assert (
            f"tasks rm {task}" in cloud.wait_for_machine("saved", "draining", "cannot use its directory")["message"]
        )
    cloud.wait_for_machine("saved", "draining", f"tasks download {writer}")
    node.ok("tasks", "download", writer, "--output", str(tmp_path))
    cloud.wait_until_empty("saved")
    assert (cloud.list_states("saved"), (tmp_path / "result").exists()) == (["terminated"], True)

    for words in (("tasks", "show", task), ("volumes", "cp", f"{task}:", str(tmp_path))):
        assert "--checkpoints" in (answer := node.cli(*words)).out + answer.err
    node.ok("tasks", "download", task, "--checkpoints", "--output", str(tmp_path))
    with tarfile.open(tmp_path / "checkpoint-1.tar") as archive:
        (link,) = (each for each in archive if each.issym())
        assert (content := archive.extractfile(link))
        assert content.read() == b"step\nstep\n"
    node.ok("tasks", "rm", task, "--yes")
    assert not [*(node.data / "task-files").glob("upload.*")]


def test_kills_at_every_step_leave_no_second_machine_and_no_orphan(cloud: Cloud) -> None:
    node, points = cloud.node, [point for point in FAULT_POINTS if point.startswith("machine.")]
    cloud.create_pool("killed")
    for point in points:
        (node.directory / point).touch()
    task = cloud.submit("killed")
    for point in points:
        until(lambda: node.is_dead, f"the node crashes at {point}", 120)
        assert not (node.directory / point).exists()
        node.start()
    until(lambda: node.is_responding, "the node is back")
    cloud.wait_until_empty("killed")
    assert (read_output(node, task), cloud.list_states("killed")) == (["hello"], ["terminated"])


def test_machine_with_another_host_key_never_counts_as_answering(cloud: Cloud) -> None:
    cloud.hypervisor.has_wrong_host_key = True
    cloud.create_pool("silent", "--start-timeout=15s")
    task = cloud.submit("silent")
    cloud.wait_for_reason(task, "did not answer within 15 s")
    cloud.node.ok("tasks", "stop", task)
    assert "host key" in cloud.wait_until_empty("silent")["problem"]["message"]
    assert cloud.list_states("silent") == ["terminated"]


def test_terminated_workflow_and_terminated_instance_leave_nothing(cloud: Cloud) -> None:
    node = cloud.node
    cloud.create_pool("lost", "--max-machines=1")
    (task,) = submit(
        node, describe_script("echo up; sleep 600", resources={"cpu_millis": 2000}, placement={"pool": "lost"})
    )
    wait_for_output(node, task, "up")
    second = cloud.submit("lost")
    cloud.wait_for_reason(second, "has reached its maximum")
    node.ok("tasks", "stop", second)
    machine = cloud.wait_for_machine("lost", "ready")
    assert node.temporal("workflow", "terminate", "--workflow-id", f"machine.{machine['name']}").code == 0
    cloud.ec2.call("terminate_instances", InstanceIds=[machine["instance_id"]])
    cloud.hypervisor.synchronize()
    assert "terminated at the vendor" in cloud.wait_until_empty("lost")["problem"]["message"]
    node.ok("providers", "pools", "set", "lost", "--max-machines=0")
    assert wait_for_end(node, task, 60)["state"] == "lost"


def test_volumes_and_foreign_instances_survive_and_orphans_do_not(cloud: Cloud) -> None:
    node, ec2 = cloud.node, cloud.ec2
    cloud.create_pool("kept", "--idle-timeout=1h")
    spec = describe_script("true", resources={"cpu_millis": 1500}, placement={"pool": "kept"}, count=2, gang=True)
    machines = {wait_for_end(node, id)["attempts"][0]["provider_id"] for id in submit(node, spec)}
    assert len(machines) == 2
    keeper = worker("store", volumes="{data: /data}", placement="{pool: kept}", stop_grace_period="0s")
    node.ok("deploy", application(node.directory / "silo", keeper).url, "--name", "silo")
    node.ok("apps", "stop", "silo")
    held = cloud.wait_for_machine("kept", "ready", "holds the volume silo/")
    tags = next(
        each["Tags"]
        for each in ec2.list_instances()
        if each["InstanceId"] != held["instance_id"] and {"Key": "iarnet:pool", "Value": "kept"} in each["Tags"]
    )
    copy = {"ImageId": ec2.image, "MinCount": 1, "MaxCount": 1, "SubnetId": ec2.subnet}
    foreign = ec2.call("run_instances", **copy, TagSpecifications=[{"ResourceType": "instance", "Tags": tags}])
    marked = (e for e in ec2.list_instances("running") if {"Key": "iarnet:volumes", "Value": "true"} in e["Tags"])
    assert [each["InstanceId"] for each in marked] == [held["instance_id"]]
    survivors = {held["instance_id"], foreign["Instances"][0]["InstanceId"]}

    def list_running() -> set[str]:
        return {each["InstanceId"] for each in ec2.list_instances("running")}

    # As after a restore from an older backup, the store knows neither the machines nor the volume.
    node.down()
    with closing(sqlite3.connect(node.data / "iarnet.db")) as database, database:
        (stored,) = database.execute("SELECT pool FROM pools WHERE name = 'kept'").fetchone()
        volumes = database.execute("SELECT * FROM volumes").fetchall()
        database.execute("UPDATE pools SET pool = json_remove(pool, '$.machines') WHERE name = 'kept'")
        database.execute("DELETE FROM volumes")
    node.up()
    until(lambda: get_pool(node, "kept")["kept_instances"] == [held["instance_id"]], "the orphans are found")
    assert list_running() == survivors
    assert "has machines" in node.cli("providers", "pools", "rm", "kept", "--yes").err

    node.down()
    with closing(sqlite3.connect(node.data / "iarnet.db")) as database, database:
        database.execute("UPDATE pools SET pool = ? WHERE name = 'kept'", [stored])
        database.executemany(f"REPLACE INTO volumes VALUES ({','.join('?' * len(volumes[0]))})", volumes)
    node.up()
    node.ok("providers", "pools", "set", "kept", "--max-machines=0")
    cloud.wait_for_machine("kept", "draining", "holds the volume silo/")
    assert list_running() == survivors
    node.ok("apps", "rm", "silo", "--yes", "--delete-data")
    cloud.wait_until_empty("kept")
    assert list_running() == survivors - {held["instance_id"]}
