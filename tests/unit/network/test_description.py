"""The description that a node advertises."""

from datetime import UTC, datetime

import psutil
import pytest
from hypothesis import given
from hypothesis import strategies as st

from iarnet.config.settings import Settings
from iarnet.errors import InvalidConfig
from iarnet.models.network import AdvertisedProvider, NodeInfo, NodeLoad
from iarnet.models.provider import ProviderHealth, ProviderInfo, ProviderState
from iarnet.models.resources import GIB, Capacity, Resources
from iarnet.network.description import check_node_id, describe_node, get_update_gap_s, quantize
from tests.contract.store.builders import lease
from tests.support.stores import new_store
from tests.unit.scheduling.placement.test_devices import build_gpu, build_host

NODE_ID = "0b5e3f0e-6a55-8c0f-9d3c-1f2a3b4c5d6e"


@pytest.fixture
async def store(tmp_path):
    store = await new_store(tmp_path / "iarnet.db", lambda: datetime.now(UTC))
    yield store
    await store.aclose()


async def save_provider(store, used_gib=0.0, **info):
    total, used = Resources(memory_bytes=10 * GIB), Resources(memory_bytes=int(used_gib * GIB))
    state = ProviderState(
        info=ProviderInfo(**{"id": "local", "name": "Local", "type": "docker", "home": "here"} | info),
        status="active",
        capacity=Capacity(total=total, used=used, available=total.minus(used)),
        health=ProviderHealth(reachable=True),
        seen_at=datetime.now(UTC),
    )
    await store.providers.save_state(state)


async def test_describes_the_machine_and_only_its_own_providers(store, tmp_path):
    settings = Settings(data_dir=tmp_path, node_name="here", agent={"region": "west", "datacenter": "dc2"})
    await save_provider(store, name="n" * 300, labels={"long": "x" * 300} | {f"k{n}": "v" for n in range(40)})
    await save_provider(store, id="foreign", origin="discovered")
    await save_provider(store, id="rented", labels={"cloud-pool": "burst"})

    info = await describe_node(settings, store, node_id=NODE_ID, address="10.0.0.1:50051", is_admin=True)

    assert (info.name, info.region, info.datacenter, info.mode) == ("here", "west", "dc2", "Master")
    assert info.resources.memory_bytes == psutil.virtual_memory().total
    assert [(provider.id, provider.host) for provider in info.providers] == [("local", "10.0.0.1")]
    closed = await describe_node(settings, store, node_id=NODE_ID, allow_remote_access=False)
    assert (closed.providers, closed.allow_remote_access, closed.mode) == ((), False, "Slave")


async def test_free_capacity_changes_only_with_a_large_variation(store, tmp_path):
    settings, info, seen = Settings(data_dir=tmp_path, node_name="here"), None, []
    for used_gib in (2.4, 2.6, 2.4, 2.6, 2.9, 2.4):
        await save_provider(store, used_gib)
        info = await describe_node(settings, store, node_id=NODE_ID, previous=info)
        seen.append(info.providers[0].available.memory_bytes / GIB)
    assert seen == [8, 8, 8, 8, 7, 7]


@given(st.integers(0, 2**50), st.integers(0, 2**50), st.none() | st.integers(0, 2**50))
def test_quantized_value_is_close_bounded_and_stable(value, total, previous):
    result = quantize(value, total, previous)
    assert 0 <= result <= total
    assert abs(result - min(value, total)) <= total * 0.075 + 1
    assert quantize(value, total, result) == result


def test_configured_node_id_only_asserts_the_derived_one(tmp_path):
    for configured in ("", NODE_ID, NODE_ID.upper()):
        check_node_id(Settings(data_dir=tmp_path, agent={"node_id": configured}), NODE_ID)
    with pytest.raises(InvalidConfig, match=f"is mine, but .* is {NODE_ID}"):
        check_node_id(Settings(data_dir=tmp_path, agent={"node_id": "mine"}), NODE_ID)


def test_only_load_updates_wait_and_they_wait_longer_in_a_large_network() -> None:
    provider = AdvertisedProvider(id="local-docker", type="docker")
    published = NodeInfo(id=NODE_ID, name="box", providers=(provider,))
    emptier = provider.model_copy(update={"available": Resources(cpu_millis=1000)})
    for update in ({"load": NodeLoad(cpu=0.5)}, {"providers": (emptier,)}):
        gaps = [get_update_gap_s(published, published.model_copy(update=update), count) for count in (0, 10_000)]
        assert gaps == [10, 20_000]
    lost = provider.model_copy(update={"status": "unreachable"})
    for update in ({"providers": (lost,)}, {"allow_remote_access": False}, {"address": "box:50051"}):
        assert get_update_gap_s(published, published.model_copy(update=update), 10_000) == 0


async def test_gpu_utilization_is_never_advertised_grants_wait_and_health_does_not(store, tmp_path):
    settings = Settings(data_dir=tmp_path, node_name="here")

    async def describe(**fields):
        state = build_host(build_gpu("a", **fields))
        await store.providers.save_state(
            state.model_copy(update={"info": state.info.model_copy(update={"home": "here"})})
        )
        return await describe_node(settings, store, node_id=NODE_ID)

    idle = await describe(utilization=0.0)
    assert (await describe(utilization=1.0)).providers == idle.providers
    half = Resources(gpu_millis=500)
    await store.ledger.reserve([lease("web", resources=half)], {"box": half})
    granted = await describe()
    assert (granted.gpus[0].used_millis, get_update_gap_s(idle, granted, 0)) == (500, 10)
    broken = await describe(health="unhealthy")
    assert (broken.providers[0].available.gpu_millis, get_update_gap_s(granted, broken, 0)) == (0, 0)
