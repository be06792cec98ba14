"""Contract of the resource ledger: leases and host ports."""

import asyncio
import sys
from datetime import timedelta
from pathlib import Path

import pytest

from iarnet.errors import InsufficientCapacity, InvalidInput, NotFound, SpecMismatch
from iarnet.models.lease import HostPort
from iarnet.models.resources import MIB, Resources
from iarnet.store.factory import open_store
from iarnet.store.sql import SqlStore
from tests.contract.store.builders import ManualClock, lease, provider_state
from tests.contract.store.reserve_process import reserve_many

FOUR_MIB = {"box": Resources(memory_bytes=4 * MIB)}


async def test_rejects_reservation_above_limit_with_details(store: SqlStore) -> None:
    await store.ledger.reserve([lease("a", mib=3)], FOUR_MIB)
    with pytest.raises(
        InsufficientCapacity, match="box has insufficient memory: 2Mi requested, 1Mi free of 4Mi"
    ) as raised:
        await store.ledger.reserve([lease("b", mib=2, component="db")], FOUR_MIB)
    assert (raised.value.where, raised.value.component) == ("box", "db")
    assert raised.value.hint
    await store.ledger.reserve([lease("b", mib=1)], FOUR_MIB)


@pytest.mark.parametrize(
    ("requested", "resource"),
    [
        (Resources(storage_bytes=1), "storage"),
        (Resources(gpu_millis=500), "gpu"),
        (Resources(memory_bytes=1), "memory"),
    ],
)
async def test_enforces_memory_storage_and_gpu_but_not_cpu(
    store: SqlStore, requested: Resources, resource: str
) -> None:
    await store.ledger.reserve([lease("a", resources=Resources(cpu_millis=10**6))], {"box": Resources()})
    with pytest.raises(InsufficientCapacity, match=f"insufficient {resource}"):
        await store.ledger.reserve([lease("b", resources=requested)], {"box": Resources(cpu_millis=10**6)})


async def test_providers_of_one_machine_share_their_reservations(store: SqlStore, clock: ManualClock) -> None:
    state = provider_state(clock)
    # A peer's machine may have the same name, but its owner keeps the ledger.
    for id, node_id in (("box", ""), ("process", ""), ("peer", "far")):
        info = state.info.model_copy(update={"id": id, "machine": "local", "node_id": node_id})
        await store.providers.save_state(state.model_copy(update={"info": info}))
    limits = dict.fromkeys(("box", "process", "peer"), FOUR_MIB["box"])
    with pytest.raises(InsufficientCapacity):
        await store.ledger.reserve([lease("a", mib=3), lease("b", mib=3, provider_id="process")], limits)
    racing = [store.ledger.reserve([lease(id, mib=3, provider_id=id)], limits) for id in limits]
    results = await asyncio.gather(*racing, return_exceptions=True)
    assert [type(result) for result in results if not isinstance(result, list)] == [InsufficientCapacity]
    assert [each.reserved.memory_bytes for each in await store.providers.list_states()] == [3 * MIB] * 3


async def test_reservation_is_atomic(store: SqlStore) -> None:
    limits = FOUR_MIB | {"cloud": Resources(memory_bytes=MIB)}
    with pytest.raises(InsufficientCapacity, match="cloud"):
        await store.ledger.reserve([lease("a"), lease("b", mib=2, provider_id="cloud")], limits)
    assert await store.ledger.list_leases() == []
    await store.ledger.reserve([lease("a", mib=2), lease("b", mib=2), lease("c", provider_id="cloud")], limits)
    assert [one.id for one in await store.ledger.list_leases("box")] == ["a", "b"]


async def test_rejects_provider_without_limit(store: SqlStore) -> None:
    with pytest.raises(InvalidInput, match="cloud"):
        await store.ledger.reserve([lease("a", provider_id="cloud")], FOUR_MIB)
    await store.ledger.reserve([], {})


async def test_repeated_reservation_counts_once(store: SqlStore, clock: ManualClock) -> None:
    expires = clock.now + timedelta(seconds=60)
    one = lease("a", mib=4, expires_at=expires, epoch=7)
    await store.ledger.reserve([one], FOUR_MIB)
    await store.ledger.reserve([one], FOUR_MIB)
    assert await store.ledger.list_leases() == [one]
    await store.ledger.reserve([one], {"box": Resources()})
    with pytest.raises(InsufficientCapacity):
        await store.ledger.reserve([lease("a", mib=5)], FOUR_MIB)
    await store.ledger.activate("a")
    await store.ledger.activate("a")
    smaller = lease("a", mib=2, expires_at=expires)
    await store.ledger.reserve([smaller], FOUR_MIB)
    assert await store.ledger.list_leases() == [smaller.model_copy(update={"state": "active", "expires_at": None})]


async def test_a_reservation_expires_and_a_lease_in_use_does_not(store: SqlStore, clock: ManualClock) -> None:
    expires = clock.now + timedelta(seconds=60)
    await store.ledger.reserve(
        [lease("a", mib=2, expires_at=expires), lease("b", mib=2, expires_at=expires)], FOUR_MIB
    )
    await store.ledger.activate("a")
    clock.advance(59.9)
    with pytest.raises(InsufficientCapacity):
        await store.ledger.reserve([lease("c")], FOUR_MIB)
    clock.advance(0.1)
    assert [one.id for one in await store.ledger.list_leases()] == ["a"]
    await store.ledger.reserve([lease("c", mib=2)], FOUR_MIB)
    with pytest.raises(NotFound, match="expired") as raised:
        await store.ledger.activate("b")
    assert raised.value.hint


async def test_sums_reservations_by_provider(store: SqlStore, clock: ManualClock) -> None:
    assert await store.ledger.sum_reserved() == {}
    limits = FOUR_MIB | {"cloud": Resources(memory_bytes=4 * MIB)}
    expires = clock.now + timedelta(seconds=60)
    await store.ledger.reserve([lease("a"), lease("b", app="bank"), lease("c", mib=3, provider_id="cloud")], limits)
    await store.ledger.reserve([lease("d", mib=2, expires_at=expires)], limits)
    assert await store.ledger.sum_reserved() == {
        "box": Resources(memory_bytes=4 * MIB),
        "cloud": Resources(memory_bytes=3 * MIB),
    }
    clock.advance(60)
    assert (await store.ledger.sum_reserved())["box"] == Resources(memory_bytes=2 * MIB)


async def test_expired_lease_can_be_activated_until_next_reservation(store: SqlStore, clock: ManualClock) -> None:
    await store.ledger.reserve([lease("a", mib=4, expires_at=clock.now)], FOUR_MIB)
    assert await store.ledger.list_leases() == []
    await store.ledger.activate("a")
    with pytest.raises(InsufficientCapacity):
        await store.ledger.reserve([lease("b")], FOUR_MIB)


async def test_a_lease_of_another_app_is_not_taken_over(store: SqlStore) -> None:
    await store.ledger.reserve([lease("a")], FOUR_MIB)
    with pytest.raises(SpecMismatch, match="name a is already used by shop") as raised:
        await store.ledger.reserve([lease("b", app="other"), lease("a", app="other")], FOUR_MIB)
    assert raised.value.hint
    assert [(each.id, each.app) for each in await store.ledger.list_leases()] == [("a", "shop")]


async def test_release_frees_capacity(store: SqlStore) -> None:
    await store.ledger.reserve([lease("a", mib=2), lease("b", mib=2)], FOUR_MIB)
    await store.ledger.release(["a", "b", "nothing"])
    await store.ledger.release([])
    await store.ledger.reserve([lease("c", mib=4, app="other")], FOUR_MIB)
    assert await store.ledger.list_leases(app="shop") == []
    assert [one.id for one in await store.ledger.list_leases("box", "other")] == ["c"]


async def test_concurrent_reservations_never_exceed_limit(url: str, store: SqlStore, clock: ManualClock) -> None:
    other = await open_store(url, clock)
    results = await asyncio.gather(
        reserve_many(store, "one", count=50, limit_mib=10), reserve_many(other, "two", count=50, limit_mib=10)
    )
    await other.aclose()
    assert sum(results) == len(await store.ledger.list_leases()) == 10


async def test_concurrent_processes_never_exceed_limit(url: str, store: SqlStore) -> None:
    program = Path(__file__).with_name("reserve_process.py")
    commands = [(sys.executable, program, url, name, "50", "10") for name in ("one", "two")]
    processes = [await asyncio.create_subprocess_exec(*command, stdout=-1, stderr=-1) for command in commands]
    results = []
    for process in processes:
        out, err = await process.communicate()
        assert process.returncode == 0, err.decode()
        results.append(int(out))
    assert sum(results) == len(await store.ledger.list_leases()) == 10


async def test_cancelled_callers_leave_a_working_ledger(store: SqlStore) -> None:
    calls = [asyncio.create_task(reserve_many(store, f"{n}", count=1, limit_mib=10)) for n in range(60)]
    async with asyncio.timeout(30):
        while not await store.ledger.list_leases():
            pass
    for call in calls[::2]:
        call.cancel()
    await asyncio.wait(calls)
    await reserve_many(store, "last", count=10, limit_mib=10)
    assert len(await store.ledger.list_leases()) == 10
    await store.ledger.release([one.id for one in await store.ledger.list_leases()])
    assert await reserve_many(store, "again", count=20, limit_mib=10) == 10


async def test_a_port_has_one_holder_per_provider(store: SqlStore) -> None:
    ledger = store.ledger
    assert await ledger.claim_port("box", "shop", "web/80/tcp", _tcp(8080))
    assert await ledger.claim_port("box", "shop", "web/80/tcp", _tcp(8080))
    assert not await ledger.claim_port("box", "shop", "api/80/tcp", _tcp(8080))
    assert not await ledger.claim_port("box", "other", "web/80/tcp", _tcp(8080))
    assert await ledger.claim_port("cloud", "other", "web/80/tcp", _tcp(8080))
    assert await ledger.list_ports("box") == {_tcp(8080): ("shop", "web/80/tcp")}


async def test_released_key_hands_port_to_another_key_of_the_app(store: SqlStore) -> None:
    ledger, released = store.ledger, {"web/80/tcp"}
    await ledger.claim_port("box", "shop", "web/80/tcp", _tcp(8080))
    await ledger.claim_port("cloud", "shop", "web/80/tcp", _tcp(8080))
    assert not await ledger.claim_port("box", "shop", "api/80/tcp", _tcp(8080), {"mail/80/tcp"})
    assert not await ledger.claim_port("box", "other", "api/80/tcp", _tcp(8080), released)
    assert await ledger.claim_port("box", "shop", "api/80/tcp", _tcp(8080), released)
    assert await ledger.list_ports("box") == {_tcp(8080): ("shop", "api/80/tcp")}
    assert await ledger.list_ports("cloud") == {_tcp(8080): ("shop", "web/80/tcp")}


async def test_a_key_has_one_port_per_provider(store: SqlStore) -> None:
    ledger = store.ledger
    await ledger.claim_port("box", "other", "web/80/tcp", _tcp(9090))
    await ledger.claim_port("box", "shop", "web/80/tcp", _tcp(8080))
    assert await ledger.claim_port("box", "shop", "web/80/tcp", _tcp(8081))
    assert not await ledger.claim_port("box", "shop", "web/80/tcp", _tcp(9090))
    assert await ledger.list_ports("box") == {_tcp(8081): ("shop", "web/80/tcp"), _tcp(9090): ("other", "web/80/tcp")}


async def test_tcp_and_udp_ports_are_independent(store: SqlStore) -> None:
    ledger = store.ledger
    assert await ledger.claim_port("box", "names", "dns/53/tcp", (53, "tcp"))
    assert await ledger.claim_port("box", "names", "dns/53/udp", (53, "udp"))
    assert not await ledger.claim_port("box", "other", "dns/53/udp", (53, "udp"))
    assert not await ledger.claim_port("box", "names", "api/53/udp", (53, "udp"), {"dns/53/tcp"})
    assert await ledger.list_ports("box") == {
        (53, "tcp"): ("names", "dns/53/tcp"),
        (53, "udp"): ("names", "dns/53/udp"),
    }
    assert await ledger.claim_port("box", "names", "api/53/udp", (53, "udp"), {"dns/53/udp"})
    await ledger.release_ports("names", keep={("box", "dns/53/tcp")})
    assert await ledger.list_ports("box") == {(53, "tcp"): ("names", "dns/53/tcp")}


async def test_only_one_concurrent_claim_wins(url: str, store: SqlStore, clock: ManualClock) -> None:
    other = await open_store(url, clock)
    claims = [(store, other)[n % 2].ledger.claim_port("box", f"app-{n}", "web/80/tcp", _tcp(8080)) for n in range(20)]
    assert sum(await asyncio.gather(*claims)) == 1
    await other.aclose()


async def test_release_ports_honors_keep(store: SqlStore) -> None:
    ledger = store.ledger
    for port, (provider, app, key) in enumerate(
        [("box", "shop", "web"), ("box", "shop", "api"), ("cloud", "shop", "web"), ("box", "other", "web")], 8000
    ):
        await ledger.claim_port(provider, app, key, _tcp(port))
    await ledger.release_ports("shop", keep={("box", "web"), ("cloud", "api")})
    assert await ledger.list_ports("box") == {_tcp(8000): ("shop", "web"), _tcp(8003): ("other", "web")}
    assert await ledger.list_ports("cloud") == {}
    await ledger.release_ports("shop")
    assert await ledger.list_ports("box") == {_tcp(8003): ("other", "web")}


def _tcp(port: int) -> HostPort:
    return port, "tcp"


async def test_cpu_is_enforced_where_it_has_a_limit(store: SqlStore) -> None:
    core, limits = Resources(cpu_millis=1000), {"box": Resources(cpu_millis=1500)}
    await store.ledger.reserve([lease("a", resources=core)], limits, {"box"})
    with pytest.raises(InsufficientCapacity, match=r"insufficient cpu: 1 requested, 0\.5 free of 1\.5"):
        await store.ledger.reserve([lease("b", resources=core)], limits, {"box"})
    await store.ledger.reserve([lease("b", resources=core)], limits, {"cloud"})
