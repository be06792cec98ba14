"""The devices that an owner lends, with a real Docker engine, store and Temporal server."""

from pathlib import Path

import pytest
from temporalio.client import Client

from iarnet.config.devices import DeviceSettings
from iarnet.errors import InsufficientCapacity
from iarnet.models.devices import DeviceGrant, DeviceNeeds
from iarnet.models.instance import LogQuery
from iarnet.models.resources import MIB, Resources
from iarnet.models.workload import TASK_APP, build_task_instance_name
from tests.support.providers.devices import create_device
from tests.support.providers.docker_engine import IMAGE
from tests.workflows.owner_node import build_spec, open_owner

pytestmark = pytest.mark.needs("docker")

_NO_GPU = Resources(cpu_millis=100, memory_bytes=16 * MIB)
_ONE_GPU = _NO_GPU + Resources(gpu_millis=1000)


def create_devices(directory: Path, **kinds: str) -> tuple[DeviceSettings, ...]:
    return tuple(DeviceSettings.model_validate(create_device(directory, id, kind)) for id, kind in kinds.items())


async def test_borrower_gets_the_owners_choice_whichever_devices_it_names(client: Client, tmp_path: Path) -> None:
    machine = create_devices(tmp_path / "dev", gpu0="gpu", gpu1="gpu", fpga0="fpga")
    async with open_owner(client, tmp_path, machine, gpu="1") as node, node.run():
        ann, bob, name = await node.get_scope("ann"), await node.get_scope("bob"), build_task_instance_name("a", 1)
        assert await bob.reserve_task(name, _ONE_GPU) == (DeviceGrant(device_id="gpu0"),)
        named = (DeviceGrant(device_id="gpu0"), DeviceGrant(device_id="fpga0", kind="fpga"))
        fields = {"app": TASK_APP, "name": name, "kind": "job", "replica": 1, "resources": _ONE_GPU}
        spec = build_spec("a", **fields, devices=named, command=("ls", str(tmp_path / "dev")))
        await ann.provider.ensure_image(IMAGE)

        assert (await ann.deploy(spec, {})).devices == (DeviceGrant(device_id="gpu1"),)
        assert [line.text async for line in ann.provider.logs(name, LogQuery(follow=True))] == ["gpu1"]
        plain = await ann.deploy(build_spec(devices=named), {})
        assert plain.devices == ()

        await ann.provider.wait_ready(spec, "completed")
        await ann.provider.inspect(name)
        assert [each.used_millis for each in (await ann.provider.capacity()).devices] == [1000, 0, 0]
        assert [each.used_millis for each in (await bob.provider.capacity()).devices] == [0, 0, 0]


async def test_each_kind_is_lent_only_up_to_its_limit(client: Client, tmp_path: Path) -> None:
    machine = create_devices(tmp_path / "dev", gpu0="gpu", fpga0="fpga", fpga1="fpga", tpu0="tpu")
    async with open_owner(client, tmp_path, machine, devices={"fpga": 1}) as node, node.run():
        ann, (first, second) = await node.get_scope(), (build_task_instance_name(id, 1) for id in "ab")
        fpga, tpu = (DeviceNeeds(counts={kind: 1}) for kind in ("fpga", "tpu"))
        for _ in range(2):
            assert await ann.reserve_task(first, _NO_GPU, fpga) == (DeviceGrant(device_id="fpga0", kind="fpga"),)
        for name, resources, needs, setting in (
            (second, _NO_GPU, fpga, "sharing.devices"),
            (first, _NO_GPU, tpu, "sharing.devices"),
            (second, _ONE_GPU, DeviceNeeds(), "sharing.gpu"),
        ):
            with pytest.raises(InsufficientCapacity) as raised:
                await ann.reserve_task(name, resources, needs)
            assert raised.value.where == setting
        with pytest.raises(InsufficientCapacity, match="1 tpu requested"):
            await ann.deploy(build_spec(device_needs=tpu), {})
