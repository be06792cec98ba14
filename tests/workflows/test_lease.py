"""Scopes and the `Lease` workflow, with a real Docker engine, store and Temporal server."""

import asyncio
from contextlib import closing
from datetime import timedelta
from pathlib import Path

import docker
import pytest
from temporalio.client import Client

from iarnet.errors import (
    Conflict,
    ImageUnavailable,
    InsufficientCapacity,
    InvalidInput,
    InvalidUrl,
    NotFound,
    ProviderRefused,
    SpecMismatch,
    StaleEpoch,
)
from iarnet.federation.sharing.scoped_provider import MemberScope
from iarnet.models.component import EnvVar, HealthCheck, Volume
from iarnet.models.container import ContainerOptions
from iarnet.models.instance import LogQuery, PortBinding
from iarnet.models.lease import Lease
from iarnet.models.provider import LOCAL_PROVIDER_ID
from iarnet.models.resources import MIB, Resources
from iarnet.models.sharing import PeerLease, PeerLeaseStatus
from iarnet.models.variables import format_secret_reference
from iarnet.providers.docker.borrowed_images import name_borrower_repository
from tests.support.providers.docker_engine import IMAGE, engine_url
from tests.workflows.owner_node import CAPACITY, OwnerNode, build_spec, clock, open_owner, until

pytestmark = pytest.mark.needs("docker")

DATA = (Volume(name="data", path="/data"),)


async def list_objects(scope: MemberScope) -> list[tuple[str, str]]:
    found = await scope.partition.provider.list_managed_objects(scope.owner)
    return sorted((each.kind, each.app if each.kind == "network" else each.name) for each in found)


def list_image_tags(scope: MemberScope) -> list[str]:
    with closing(docker.APIClient(engine_url(), version="auto")) as engine:
        return [
            tag for tag in engine.inspect_image(IMAGE)["RepoTags"] if name_borrower_repository(scope.owner) in tag
        ]


async def get_lease(node: OwnerNode) -> PeerLease:
    (lease,) = await node.store.peer_leases.list()
    return lease


async def wait_for_workflow(node: OwnerNode, lease: PeerLease | PeerLeaseStatus) -> None:
    async with asyncio.timeout(90):
        await node.client.get_workflow_handle(lease.workflow_id).result()


async def list_event_kinds(node: OwnerNode) -> list[str]:
    return [event.kind for event in await node.store.events.list()]


async def test_borrower_sees_and_changes_only_its_own_objects(client: Client, tmp_path: Path) -> None:
    async with open_owner(client, tmp_path) as node, node.run():
        ann, bob, spec = await node.get_scope("ann"), await node.get_scope("bob"), build_spec(volumes=DATA)
        own = await node.provider.deploy(build_spec(owner=node.name, epoch=9))
        anns = await ann.deploy(spec.model_copy(update={"owner": node.name, "epoch": 5}), {})

        for label in (node.name, ann.owner):
            assert await bob.provider.list_instances(label) == []
            assert await bob.provider.list_managed_objects(label) == []
            assert await bob.provider.usage(label) == []
            for resource in await node.provider.list_managed_objects(label):
                await bob.provider.remove_managed_object(resource, 99)
        assert await bob.provider.inspect(spec.name) is None
        with pytest.raises(NotFound):
            await bob.provider.execute(spec.name, ["id"])
        with pytest.raises(NotFound):
            await anext(bob.provider.logs(spec.name, LogQuery()))
        with pytest.raises(InvalidInput):
            await bob.provider.inspect(f"../{anns.id}")
        await bob.provider.remove(spec.name, 99)
        await bob.provider.release("shop", 99, ("web/data",))

        assert [each.id for each in await node.provider.list_instances(node.name)] == [own.id]
        assert [each.id for each in await ann.provider.list_instances("anyone")] == [anns.id]
        assert await list_objects(ann) == [("instance", spec.name), ("network", "shop"), ("volume", "web/data")]
        assert anns.spec_hash == spec.spec_hash
        with pytest.raises(StaleEpoch):
            await ann.provider.remove(spec.name, 4)


async def test_borrower_receives_only_its_own_events(client: Client, tmp_path: Path) -> None:
    async with open_owner(client, tmp_path) as node, node.run():
        ann, bob = await node.get_scope("ann"), await node.get_scope("bob")
        first = asyncio.ensure_future(anext(bob.provider.events(ann.owner)))
        anns, bobs = await ann.deploy(build_spec("a"), {}), await bob.deploy(build_spec("b"), {})

        async def has_event() -> bool:
            await ann.provider.restart(anns.name)
            await bob.provider.restart(bobs.name)
            return first.done()

        await until(has_event)
        assert first.result().instance.id == bobs.id


async def test_refuses_what_the_policy_does_not_allow(client: Client, tmp_path: Path) -> None:
    async with open_owner(client, tmp_path) as node, node.run():
        scope = await node.get_scope()
        with pytest.raises(ProviderRefused, match="capability SYS_ADMIN"):
            await scope.deploy(build_spec(capabilities=("SYS_ADMIN",)), {})
        with pytest.raises(ProviderRefused, match="only the ports 20000-29999, not 22"):
            await scope.deploy(build_spec(ports=(PortBinding(port=22, host_port=22),)), {})
        assert not await scope.provider.is_host_port_free(19999)
        with pytest.raises(ProviderRefused, match="network with more than"):
            await scope.provider.ensure_network("shop", 1, 30_000)
        with pytest.raises(ProviderRefused, match="health check path"):
            await scope.provider.probe("web", HealthCheck(type="http", path="@example.invalid/"))
        with pytest.raises(InsufficientCapacity, match="on gpu per peer"):
            await scope.deploy(build_spec(resources=Resources(memory_bytes=32 * MIB, gpu_millis=1000)), {})
        with pytest.raises(InvalidUrl, match="private network or on this machine"):
            await scope.provider.ensure_image("localhost:1/private")
        with closing(docker.APIClient(engine_url(), version="auto")) as engine:
            engine.tag(IMAGE, private := f"private-{node.name}")
            try:
                with pytest.raises(ImageUnavailable, match="not available to this member"):
                    await scope.provider.ensure_image(private)
                with pytest.raises(ImageUnavailable, match="not available to this member"):
                    await scope.deploy(build_spec(image=private), {})
            finally:
                engine.remove_image(private)
        await node.secrets.put("credentials/git", "the owner's")
        with pytest.raises(NotFound, match="own secrets cannot be used"):
            await scope.deploy(build_spec(env=(EnvVar(name="TOKEN", secret="credentials/git"),)), {})

        assert await scope.provider.list_instances("") == []
        assert await node.store.ledger.list_leases() == []


async def test_ledger_enforces_the_limit_per_peer_and_the_capacity(client: Client, tmp_path: Path) -> None:
    async with open_owner(client, tmp_path, memory="500Mi", applications=1) as node, node.run():
        ann, bob = await node.get_scope("ann"), await node.get_scope("bob")
        specs = [build_spec(name, memory_mib=300) for name in ("a", "b", "c")]
        results = await asyncio.gather(*(ann.deploy(spec, {}) for spec in specs), return_exceptions=True)
        refusals = [str(each) for each in results if isinstance(each, InsufficientCapacity)]
        assert len(refusals) == 2
        assert "on memory per peer" in refusals[0]
        (running,) = await ann.provider.list_instances("")
        with pytest.raises(SpecMismatch):
            await ann.deploy(build_spec(running.component, memory_mib=8), {})
        with pytest.raises(InsufficientCapacity, match="its cpu_limit is 900"):
            await ann.deploy(build_spec("d", container=ContainerOptions(cpu_limit_millis=900_000)), {})
        with pytest.raises(InsufficientCapacity, match="on applications per peer"):
            await ann.provider.ensure_network("blog")

        def reserve_locally(mib: int) -> Lease:
            names = {"id": "own", "app": "own", "component": "own", "instance": "own"}
            resources = Resources(memory_bytes=mib * MIB)
            return Lease(**names, provider_id=LOCAL_PROVIDER_ID, resources=resources, state="active")

        with pytest.raises(InsufficientCapacity):
            await node.store.ledger.reserve([reserve_locally(800)], {LOCAL_PROVIDER_ID: CAPACITY})
        await node.store.ledger.reserve([reserve_locally(600)], {LOCAL_PROVIDER_ID: CAPACITY})
        assert (await bob.provider.capacity()).total.memory_bytes == 124 * MIB
        with pytest.raises(InsufficientCapacity, match="insufficient memory"):
            await bob.deploy(build_spec(memory_mib=200), {})

        await ann.provider.remove(running.name, 1)
        assert (await bob.provider.capacity()).total.memory_bytes == 424 * MIB


async def test_released_lease_leaves_nothing(client: Client, tmp_path: Path) -> None:
    async with open_owner(client, tmp_path) as node, node.run():
        scope, spec = await node.get_scope(), build_spec(volumes=DATA)
        await scope.deploy(spec, {})
        lease = await get_lease(node)
        await scope.provider.remove(spec.name, 2)
        await scope.provider.release("shop", 2, ("web/data",))
        await wait_for_workflow(node, lease)
        assert await node.leases.list_statuses() == []
        assert await list_objects(scope) == []
        assert await list_event_kinds(node) == ["lease.granted", "lease.released"]
        assert list_image_tags(scope) == []


async def test_image_without_a_lease_is_removed(client: Client, tmp_path: Path) -> None:
    async with open_owner(client, tmp_path, abandon_after_s=1) as node, node.run():
        scope = await node.get_scope()
        await scope.provider.ensure_image(IMAGE)
        assert list_image_tags(scope)

        async def is_removed() -> bool:
            return not list_image_tags(scope)

        await until(is_removed)


async def test_renewals_add_nothing_to_the_history(client: Client, tmp_path: Path) -> None:
    async with open_owner(client, tmp_path) as node, node.run():
        scope = await node.get_scope()
        await scope.deploy(build_spec(), {})
        lease = await get_lease(node)
        handle = node.client.get_workflow_handle(lease.workflow_id)

        async def is_sleeping() -> bool:
            timer = (await handle.fetch_history()).events[-1].timer_started_event_attributes
            return timer.start_to_fire_timeout.ToTimedelta() > timedelta(hours=23)

        await until(is_sleeping)
        length = (await handle.describe()).history_length
        (before,) = await node.leases.list_statuses()
        for _ in range(200):
            await node.get_scope()
        (after,) = await node.leases.list_statuses()
        assert after.expires_at is None
        assert after.renewed_at > before.renewed_at
        assert (await handle.describe()).history_length == length


async def test_silent_controller_loses_its_instances_but_not_its_volumes(client: Client, tmp_path: Path) -> None:
    async with open_owner(client, tmp_path, abandon_after_s=2) as node, node.run():
        scope, closed = await node.get_scope(), []

        async def close_listeners(lease: PeerLease) -> None:
            closed.append(lease.app)

        node.leases.cleanup_hooks.append(close_listeners)
        await scope.deploy(build_spec(volumes=DATA), {})
        lease = await get_lease(node)
        await wait_for_workflow(node, lease)

        (status,) = await node.leases.list_statuses()
        assert (status.state, status.instances, status.volumes) == ("abandoned", (), ("web/data",))
        assert await list_objects(scope) == [("volume", "web/data")]
        assert closed == ["shop"]

        await node.leases.delete_volumes(lease.id, "admin")
        assert await list_objects(scope) == []
        assert await node.leases.list_statuses() == []


async def test_unused_reservation_expires(client: Client, tmp_path: Path) -> None:
    async with open_owner(client, tmp_path) as node, node.run():
        scope = await node.get_scope()
        await scope.provider.ensure_network("shop")
        (status,) = await node.leases.list_statuses()
        assert status.expires_at == status.renewed_at + timedelta(seconds=60)

        node.leases._clock = lambda: clock() + timedelta(seconds=61)
        await node.leases.recover()
        await wait_for_workflow(node, status)
        assert await list_objects(scope) == []
        assert await list_event_kinds(node) == ["lease.granted", "lease.expired"]


async def test_evicted_application_is_refused_until_it_is_readmitted(client: Client, tmp_path: Path) -> None:
    async with open_owner(client, tmp_path) as node, node.run():
        scope, spec = await node.get_scope(), build_spec(volumes=DATA, epoch=7)
        await scope.deploy(spec, {})
        lease = await get_lease(node)
        with pytest.raises(Conflict, match="is in use"):
            await node.leases.delete_volumes(lease.id, "admin")

        await node.leases.evict(lease.id, "admin")
        await wait_for_workflow(node, lease)
        assert await list_objects(scope) == [("volume", "web/data")]
        assert await node.store.ledger.list_leases() == []
        await scope.provider.release("shop", 8)
        with pytest.raises(ProviderRefused, match=f"The operator of node {node.name} evicted shop"):
            await scope.deploy(spec, {})

        await node.leases.readmit(lease.id, "admin")
        assert (await scope.deploy(spec, {})).state == "running"
        assert await list_event_kinds(node) == ["lease.granted", "lease.evicted", "lease.readmitted", "lease.granted"]


async def test_restart_repairs_the_ledger_and_keeps_health_check_secrets(client: Client, tmp_path: Path) -> None:
    id = "a" * 24
    check = HealthCheck(type="command", command=("test", format_secret_reference(id), "=", "hunter2"))
    kept, unrecorded, missing = build_spec("kept", health=check), build_spec("unrecorded"), build_spec("missing")
    async with open_owner(client, tmp_path) as node:
        async with node.run():
            scope = await node.get_scope()
            first = await scope.deploy(kept, {f"apps/shop/.env/{id}": "hunter2"})
            lease = await get_lease(node)
        # What a crash leaves just after the provider has created one instance, and just before it creates another.
        await node.leases.accounting.reserve(lease, unrecorded)
        await scope.partition.provider.deploy(unrecorded.model_copy(update={"owner": scope.owner}))
        await node.leases.accounting.reserve(lease, missing)

        async def is_settled() -> bool:
            entries = [(each.instance, each.state) for each in await node.store.ledger.list_leases()]
            return entries == [(kept.name, "active"), (unrecorded.name, "active")]

        async with node.run():
            await until(is_settled)
            scope = await node.get_scope()
            assert (await scope.provider.probe(kept.name, check)).ready
            assert (await scope.deploy(kept, {})).id == first.id
            await node.leases.evict(lease.id, "admin")
            await wait_for_workflow(node, lease)
            assert await node.secrets.names() == []


async def test_hanging_up_does_not_escape_the_ledger(client: Client, tmp_path: Path) -> None:
    async with open_owner(client, tmp_path) as node, node.run():
        scope = await node.get_scope()
        deployment = asyncio.create_task(scope.deploy(build_spec(), {}))
        await until(node.store.ledger.list_leases)
        deployment.cancel()
        await asyncio.wait([deployment])
        assert [each.state for each in await node.store.ledger.list_leases()] == ["active"]
        assert len(await scope.provider.list_instances("")) == 1
