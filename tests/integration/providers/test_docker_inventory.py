"""Managed resources on an engine, and objects that only resemble them."""

from collections.abc import AsyncIterator

import pytest

from iarnet.errors import SpecMismatch
from iarnet.models.reconciliation import ManagedObject
from iarnet.providers.docker.container_spec import APP_LABEL, EPOCH_LABEL, NAME_LABEL, OWNER_LABEL, instance_labels
from iarnet.providers.docker.gateway_container import GATEWAY_LABEL
from iarnet.providers.docker.names import DockerNames
from tests.support.providers.docker_engine import IMAGE, sweep
from tests.support.providers.provider_harness import DockerHarness, docker_harness, instance_spec

pytestmark = pytest.mark.needs("docker")


@pytest.fixture
async def harness() -> AsyncIterator[DockerHarness]:
    async with docker_harness() as docker:
        yield docker


def create_container(harness: DockerHarness, name: str, **labels: str) -> str:
    created = harness.client.create_container(IMAGE, ["true"], name=name, labels=labels)
    return str(created["Id"])


async def test_container_with_copied_labels_is_misnamed(harness: DockerHarness) -> None:
    created = await harness.provider.deploy(instance_spec(harness))
    second = create_container(harness, f"second-{harness.owner}", **instance_labels(instance_spec(harness)))
    resources = {b.id: b for b in await harness.provider.list_managed_objects(harness.owner) if b.kind == "instance"}
    assert {id: b.misnamed for id, b in resources.items()} == {created.id: False, second: True}
    assert [i.id for i in await harness.provider.list_instances(harness.owner)] == [created.id]
    await harness.provider.remove_managed_object(resources[second], 1)
    assert [b.id for b in await harness.provider.list_managed_objects(harness.owner) if b.kind == "instance"] == [
        created.id
    ]


async def test_ignores_objects_with_invalid_labels(harness: DockerHarness) -> None:
    labels = instance_labels(instance_spec(harness))
    name = DockerNames(harness.owner).container(labels[NAME_LABEL])
    incomplete = create_container(
        harness,
        f"half-{harness.owner}",
        **{OWNER_LABEL: harness.owner, NAME_LABEL: "iarnet-x-y-r1-0", APP_LABEL: harness.app},
    )
    invalid_epoch = create_container(harness, name, **(labels | {EPOCH_LABEL: "the last"}))
    invalid_app = create_container(harness, f"odd-{harness.owner}", **(labels | {APP_LABEL: "No Name"}))
    network = harness.client.create_network(f"plain-{harness.owner}", labels={OWNER_LABEL: harness.owner})["Id"]
    assert await harness.provider.list_managed_objects(harness.owner) == []
    unmanaged = ManagedObject(kind="network", id=network, name="any", app=harness.app)
    harness.client.create_network(f"other-{harness.owner}", labels={OWNER_LABEL: f"{harness.owner}-other"})
    (other,) = [n["Id"] for n in harness.client.networks(names=[f"other-{harness.owner}"])]
    with pytest.raises(SpecMismatch):
        await harness.provider.remove_managed_object(unmanaged.model_copy(update={"id": other}), 1)
    remaining = {
        c["Id"] for c in harness.client.containers(all=True, filters={"label": f"{OWNER_LABEL}={harness.owner}"})
    }
    assert remaining == {incomplete, invalid_epoch, invalid_app}


async def test_sweep_evicts_unlabeled_container_from_test_network(harness: DockerHarness) -> None:
    """A killed ownership test leaves such a container, which blocks the removal of the network."""
    await harness.provider.ensure_network(harness.app)
    host_config = {"NetworkMode": harness.names.network(harness.app)}
    unlabeled = harness.client.create_container(IMAGE, ["sleep", "60"], host_config=host_config)["Id"]
    harness.client.start(unlabeled)
    sweep(harness.client, harness.owner, evict=True)
    assert not await harness.has_network()
    assert harness.client.containers(all=True, filters={"id": unlabeled}) == []


async def test_lists_gateway_container_by_provider_id(harness: DockerHarness) -> None:
    labels = {OWNER_LABEL: harness.owner, GATEWAY_LABEL: "any"}
    created = create_container(harness, DockerNames(harness.owner).gateway_container("box"), **labels)
    (gateway,) = await harness.provider.list_managed_objects(harness.owner)
    assert (gateway.kind, gateway.id, gateway.name, gateway.app) == ("gateway", created, "box", "")
    await harness.provider.remove_managed_object(gateway, 0)
    assert await harness.provider.list_managed_objects(harness.owner) == []
