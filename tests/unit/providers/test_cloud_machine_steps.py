"""When a pool's machine is given up, kept or destroyed. The vendor is Moto's EC2 server, and no machine boots."""

from collections.abc import AsyncIterator, Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest

from iarnet.models.cloud import CloudSettings, MachineRequest, PoolMachine
from iarnet.models.pool import Pool
from iarnet.models.provider import ProviderInfo, ProviderRegistration, ProviderStatus
from iarnet.models.volume import VolumeRecord
from iarnet.providers.cloud.machines import CloudMachines, destroy_orphans
from iarnet.secrets.encrypted_store import EncryptedSecretStore, MemoryCiphertextStore
from iarnet.store.base import Store
from tests.contract.store.builders import ManualClock, provider_state
from tests.support.providers.cloud import CREDENTIAL, KEY_ID, SECRET_KEY, Ec2, run_ec2
from tests.support.stores import new_store
from tests.unit.scheduling.queue.test_scale_out import build_pool

POOL = "burst"
MACHINE = "burst-1"
PROVIDER = ProviderRegistration(id=MACHINE, name=MACHINE, type="vm")
VOLUME = VolumeRecord(app="shop", key="db/data", provider_id=MACHINE)


@dataclass
class Cloud:
    """A pool with the record of one machine. The test takes the place of its workflow and its provider's monitor."""

    ec2: Ec2
    store: Store
    clock: ManualClock
    machines: CloudMachines

    async def get_pool(self) -> Pool:
        return await self.store.pools.get(POOL)

    async def start_machine(self) -> PoolMachine:
        """Create the machine's instance. Its provider is registered beforehand, so nothing connects with SSH."""
        await self.store.providers.register(PROVIDER)
        await self.report_status("active")
        machine = await self.advance(steps=1)
        assert machine
        assert machine.state == "ready", machine.message
        return machine

    async def report_status(self, status: ProviderStatus) -> None:
        self.clock.advance(1)
        info = ProviderInfo(id=MACHINE, name=MACHINE, type="vm")
        state = provider_state(self.clock).model_copy(update={"info": info, "status": status})
        await self.store.providers.save_state(state)

    async def advance(self, *, steps: int = 4) -> PoolMachine | None:
        """Take steps, and return the machine's record. Four steps are enough to destroy a machine that is ready."""
        for _ in range(steps):
            progress = await self.machines.advance(MachineRequest(pool=POOL, name=MACHINE))
            if progress is None:
                break
            self.clock.advance(progress.wait_s)
        pool = await self.get_pool()
        return pool.find_machine(MACHINE)

    async def set_maximum(self, max_machines: int) -> None:
        pool = await self.get_pool()
        assert pool.cloud
        settings = pool.cloud.model_copy(update={"max_machines": max_machines})
        await self.store.pools.replace(pool.model_copy(update={"cloud": settings}))

    async def record_volume(self) -> None:
        await self.store.volumes.record([VOLUME])

    async def forget_volume(self) -> None:
        await self.store.volumes.delete(VOLUME.app, MACHINE, [VOLUME.key])

    async def forget_machine(self) -> None:
        """Delete the machine's record, as the restore of an older backup does."""
        await self.store.pools.update(POOL, lambda pool: pool.without_machine(MACHINE))

    async def destroy_orphans(self) -> None:
        await destroy_orphans(self.store, self.machines.secrets, self.machines.owner, await self.get_pool())

    async def has_ssh_key(self) -> bool:
        return await self.machines.secrets.get_version(f"{PROVIDER.secret_prefix}/ssh_key") is not None

    def describe_instance(self, instance_id: str) -> Any:
        response = self.ec2.call("describe_instances", InstanceIds=[instance_id])
        return response["Reservations"][0]["Instances"][0]

    def read_state(self, instance_id: str) -> str:
        return str(self.describe_instance(instance_id)["State"]["Name"])

    def hide_instance(self, instance_id: str) -> None:
        """Remove a tag by which the pool finds its instances."""
        self.ec2.call("delete_tags", Resources=[instance_id], Tags=[{"Key": "iarnet:pool"}])


@pytest.fixture(scope="module")
def ec2() -> Iterator[Ec2]:
    with run_ec2("127.77.0.0/24") as server:
        yield server


@pytest.fixture
async def cloud(ec2: Ec2, tmp_path: Path) -> AsyncIterator[Cloud]:
    clock = ManualClock()
    store = await new_store(tmp_path / "store.db", clock)
    secrets = EncryptedSecretStore(MemoryCiphertextStore(), b"k" * 32)
    await secrets.put(CREDENTIAL, f"{KEY_ID}:{SECRET_KEY}")

    settings = CloudSettings(**ec2.settings, max_machines=1)
    pool = build_pool(POOL).model_copy(update={"cloud": settings})
    await store.pools.create(pool.with_new_machines([MACHINE], clock()))

    # Each test is an installation of its own, so it does not see the instances of the others.
    owner = tmp_path.name
    machines = CloudMachines(store, secrets, owner, clock, store.providers.register, store.providers.unregister)
    yield Cloud(ec2, store, clock, machines)

    ec2.key_id = KEY_ID
    ec2.refusal = ""
    await store.aclose()


async def test_exceeded_quota_is_reported_after_one_request(cloud: Cloud) -> None:
    cloud.ec2.refusal = "VcpuLimitExceeded"
    earlier_requests = cloud.ec2.requests

    assert await cloud.advance() is None

    problem = (await cloud.get_pool()).problem
    assert problem
    assert "VcpuLimitExceeded" in problem.message
    assert "higher quota" in problem.hint
    assert problem.failures == 1
    assert cloud.ec2.requests == earlier_requests + 1
    assert not await cloud.has_ssh_key()


async def test_rejected_credential_is_reported_before_an_instance_is_requested(cloud: Cloud) -> None:
    cloud.ec2.key_id = "another"
    earlier_requests = cloud.ec2.requests

    assert await cloud.advance() is None

    problem = (await cloud.get_pool()).problem
    assert problem
    assert "rejected the credential" in problem.message
    assert "AuthFailure" in problem.message
    assert problem.failures == 1
    assert cloud.ec2.requests == earlier_requests
    assert not await cloud.has_ssh_key()


async def test_surplus_machine_is_destroyed_only_once_its_volume_is_deleted(cloud: Cloud) -> None:
    instance_id = (await cloud.start_machine()).instance_id
    await cloud.record_volume()
    await cloud.set_maximum(0)

    machine = await cloud.advance()
    assert machine
    assert machine.state == "draining"
    assert "holds the volume shop/db/data" in machine.message
    assert cloud.read_state(instance_id) == "running"

    await cloud.forget_volume()
    assert await cloud.advance() is None
    assert cloud.read_state(instance_id) == "terminated"


async def test_machine_with_a_volume_keeps_its_key_until_the_vendor_reports_its_end(cloud: Cloud) -> None:
    instance_id = (await cloud.start_machine()).instance_id
    await cloud.record_volume()

    # The machine does not answer and is not listed, but its volume may still exist.
    cloud.hide_instance(instance_id)
    await cloud.report_status("unreachable")
    machine = await cloud.advance(steps=2)
    assert machine
    assert machine.state == "ready"
    assert "the vendor does not list" in machine.message
    assert await cloud.has_ssh_key()

    # Now the vendor confirms that it is gone.
    cloud.ec2.call("terminate_instances", InstanceIds=[instance_id])
    assert await cloud.advance() is None
    problem = (await cloud.get_pool()).problem
    assert problem
    assert "terminated at the vendor" in problem.message
    assert not await cloud.has_ssh_key()
    assert await cloud.store.providers.list_registrations() == []


async def test_orphan_is_destroyed_but_not_an_instance_with_a_copy_of_its_tags(cloud: Cloud) -> None:
    instance_id = (await cloud.start_machine()).instance_id
    tags = {"ResourceType": "instance", "Tags": cloud.describe_instance(instance_id)["Tags"]}
    request = {"ImageId": cloud.ec2.image, "MinCount": 1, "MaxCount": 1, "TagSpecifications": [tags]}
    (copy,) = cloud.ec2.call("run_instances", **request)["Instances"]

    await cloud.destroy_orphans()
    assert cloud.read_state(instance_id) == "running"

    await cloud.forget_machine()
    await cloud.destroy_orphans()
    assert cloud.read_state(instance_id) == "terminated"
    assert cloud.read_state(copy["InstanceId"]) == "running"


@pytest.mark.parametrize("evidence", ["record", "tag"])
async def test_orphan_with_a_volume_is_kept(cloud: Cloud, evidence: str) -> None:
    instance_id = (await cloud.start_machine()).instance_id
    await cloud.record_volume()
    if evidence == "tag":
        # The next step tags the instance. After that, only the vendor knows about the volume.
        await cloud.advance(steps=1)
        await cloud.forget_volume()
    await cloud.forget_machine()

    await cloud.destroy_orphans()

    assert cloud.read_state(instance_id) == "running"
    assert (await cloud.get_pool()).kept_instances == (instance_id,)
