"""Peers, the feed of their changes, their events and their providers."""

import asyncio
from datetime import timedelta

import pytest

from iarnet.models.app import AppEvent
from iarnet.models.network import NodeLoad
from iarnet.models.peer_feed import PeerChangeBatch, PeerTableSize
from iarnet.models.resources import Resources
from iarnet.network.peer_sink import open_peer_sink
from iarnet.store import events, peers
from iarnet.store.factory import open_store
from tests.support.network.peers import LAST_SEEN, build_peer, build_provider


async def list_kinds(store, node="here"):
    return [change.kind for change in (await store.peers.read_changes(node, 0)).changes]


async def list_event_kinds(store):
    return [event.kind for event in await store.events.list("")]


async def test_every_table_is_keyed_by_the_observing_node(store):
    await store.peers.record("here", [build_peer("b"), build_peer("a")])
    await store.peers.record("there", [build_peer("a", status="suspect")])
    await store.peers.add_address("there", "127.0.0.1:1", "id-a")
    assert await store.peers.sync_providers("there") == PeerTableSize(peers=1, providers=1)
    await store.peers.record("there", [], ["id-a"])
    await store.peers.mark_unconfirmed("there")

    assert await store.peers.list_peers("here") == [build_peer("a"), build_peer("b")]
    assert await store.peers.list_peers("there") == []
    assert (await list_kinds(store), await list_kinds(store, "there")) == (["joined"] * 2, ["joined", "removed"])
    assert (await store.peers.list_providers("here"), await store.peers.list_addresses("here")) == ([], {})


async def test_measurements_are_stored_but_are_not_changes(store):
    await store.peers.record("here", [build_peer("a")])
    await store.peers.sync_providers("here")
    measured = build_peer(
        "a",
        last_seen=LAST_SEEN + timedelta(seconds=1),
        rtt_s=0.01,
        is_connected=True,
        load=NodeLoad(cpu=0.5, active_allocations=3),
        providers=(build_provider(available=Resources(cpu_millis=400)),),
    )
    await store.peers.record("here", [measured], ["id-unknown"])

    assert await store.peers.list_peers("here") == [measured]
    assert await list_kinds(store) == ["joined"]
    assert [found.provider for found in await store.peers.list_providers("here")] == [*measured.info.providers]


async def test_identity_and_providers_are_changes_without_events(store):
    values = {}
    await store.peers.record("here", [build_peer("a")])
    for change in (
        {"address": "127.0.0.1:2"},
        {"region": "west"},
        {"verified": False},
        {"providers": (build_provider(status="draining"),)},
        {"providers": ()},
    ):
        values |= change
        await store.peers.record("here", [build_peer("a", **values)])
    assert await list_kinds(store) == ["joined", *["updated"] * 5]
    assert await list_event_kinds(store) == ["peer.joined"]


async def test_status_changes_are_recorded_once(store):
    for status in ("alive", "suspect", "alive", "dead", "alive", "left", "dead", "alive", "revoked"):
        for _ in range(2):
            await store.peers.record("here", [build_peer("a", status=status)])
    await store.peers.record("here", [build_peer("long-gone", status="dead")])

    assert await list_kinds(store) == [
        *("joined", "suspected", "refuted", "failed", "returned", "left", "updated", "returned", "revoked", "updated")
    ]
    assert await list_event_kinds(store) == [
        f"peer.{kind}" for kind in ("joined", "failed", "returned", "left", "returned", "revoked")
    ]


async def test_hostile_text_is_stored_and_kept_out_of_event_messages(store):
    text = "\x00\x1b[2J\n"
    hostile = build_peer(text, id="id-a", verified=False, providers=(build_provider(text), build_provider(text)))
    await store.peers.record("here", [hostile])

    assert await store.peers.sync_providers("here") == PeerTableSize(peers=1, providers=2)
    assert await store.peers.list_peers("here") == [hostile]
    (event,) = await store.events.list("")
    assert event.message == "unverified peer ??[2J? at 127.0.0.1:50051 joined"


async def test_peer_is_not_stored_if_its_event_cannot_be(store, monkeypatch):
    monkeypatch.setattr(peers, "insert_events", lambda *_: 1 / 0)
    with pytest.raises(ZeroDivisionError):
        await store.peers.record("here", [build_peer("a")])
    assert (await store.peers.list_peers("here"), await list_kinds(store), await store.events.list()) == ([], [], [])


async def test_node_events_are_limited_except_for_membership_changes(store, clock, monkeypatch):
    monkeypatch.setattr(events, "MAX_NODE_EVENTS", 2)
    await store.events.add(AppEvent(time=clock(), app="shop", kind="app.created", message=""))
    await store.events.add(AppEvent(time=clock(), app="", kind="network.node_revoked", message=""))
    await store.peers.record("here", [build_peer(name) for name in "abcd"])
    assert [event.data.get("peer_name") for event in await store.events.list()] == [None, None, "c", "d"]
    for message in ('"kind":"network.', "second", "third"):
        await store.events.add(AppEvent(time=clock(), app="", kind="lease.granted", message=message))
    assert [event.message for event in await store.events.list()] == ["", "", "second", "third"]


async def test_cursor_outside_the_feed_resynchronizes(store, monkeypatch):
    monkeypatch.setattr(peers, "FEED_LENGTH", 3)
    await store.peers.record("here", [build_peer(name) for name in "abcde"])

    for after in (0, 1, 6):
        expected = PeerChangeBatch(after=after, cursor=5, resynchronize=True)
        assert await store.peers.read_changes("here", after) == expected
    page = await store.peers.read_changes("here", 2, limit=2)
    assert ([change.name for change in page.changes], page.cursor, page.resynchronize) == (["c", "d"], 4, False)
    assert await store.peers.read_changes("here", 5, wait_s=0.01) == PeerChangeBatch(after=5, cursor=5)


async def test_change_wakes_a_waiting_reader(store):
    reader = asyncio.create_task(store.peers.read_changes("here", 0, wait_s=3600))
    await store.peers.list_peers("here")
    await store.peers.record("here", [build_peer("a")])
    assert (await asyncio.wait_for(reader, 30)).cursor == 1


async def test_concurrent_writers_leave_no_gap(store, url, clock):
    other = await open_store(url, clock)
    await asyncio.gather(*((store, other)[n % 2].peers.record("here", [build_peer(f"n{n}")]) for n in range(20)))
    await other.aclose()
    assert [change.number for change in (await store.peers.read_changes("here", 0)).changes] == [*range(1, 21)]


@pytest.mark.parametrize("status", ["dead", "left", "revoked"])
async def test_providers_leave_and_return_with_their_node(store, status):
    async def sync(peer):
        await store.peers.record("here", [peer])
        await store.peers.sync_providers("here", [peer.info.id])
        return [(found.node_name, found.status) for found in await store.peers.list_providers("here")]

    assert await sync(build_peer("b", verified=False)) == [("b", "unverified")]
    assert await sync(build_peer("a")) == [("a", "active"), ("b", "unverified")]
    assert await sync(build_peer("a", status="suspect")) == [("a", "suspect"), ("b", "unverified")]
    assert await sync(build_peer("a", status=status)) == [("b", "unverified")]
    assert await sync(build_peer("a")) == [("a", "active"), ("b", "unverified")]
    assert await store.providers.list_states() == []


async def test_restart_claims_nothing_and_causes_no_event(store):
    connected = build_peer("a", is_connected=True, rtt_s=0.01)
    await store.peers.record("here", [connected, build_peer("b", status="dead")])
    await store.peers.sync_providers("here")

    async with open_peer_sink(store.peers, "here") as sink:
        assert await store.peers.list_peers("here") == [
            build_peer("a", status="suspect"),
            build_peer("b", status="dead"),
        ]
        assert [found.status for found in await store.peers.list_providers("here")] == ["suspect"]
        await sink.record([connected], [])

    assert (await store.peers.list_peers("here"))[0] == connected
    assert (await list_kinds(store), await list_event_kinds(store)) == (["joined", "updated"], ["peer.joined"])


async def test_dead_peer_does_not_return_as_a_suspicion(store):
    for status in ("alive", "dead", "suspect", "dead", "suspect"):
        await store.peers.record("here", [build_peer("a", status=status)])
    assert await store.peers.list_peers("here") == [build_peer("a", status="dead")]
    await store.peers.record("here", [build_peer("a")])
    assert await list_kinds(store) == ["joined", "failed", "returned"]


async def test_peer_that_stays_silent_after_a_restart_fails(store, clock):
    await store.peers.record("here", [build_peer("a"), build_peer("ancient", status="left")])
    clock.advance(timedelta(days=4).total_seconds())

    async with open_peer_sink(store.peers, "here", confirmation_timeout_s=0):
        batch = await store.peers.read_changes("here", 2, wait_s=30)

    assert [(change.name, change.kind) for change in batch.changes] == [("a", "failed"), ("ancient", "removed")]
    assert await store.peers.list_peers("here") == [build_peer("a", status="dead")]


async def test_confirmed_peer_does_not_expire(store):
    await store.peers.record("here", [build_peer("a"), build_peer("b")])
    await store.peers.mark_unconfirmed("here")
    await store.peers.record("here", [build_peer("a")])
    await store.peers.expire_unconfirmed("here")
    assert [peer.status for peer in await store.peers.list_peers("here")] == ["alive", "dead"]


async def test_added_addresses_survive_reopening(store, url, clock):
    await store.peers.add_address("here", "127.0.0.1:2", "old")
    await store.peers.add_address("here", "127.0.0.1:2", "id-b")
    await store.peers.add_address("here", "127.0.0.1:1", "id-a")
    await store.peers.add_address("here", "127.0.0.1:3")
    await store.peers.delete_address("here", "127.0.0.1:3")

    reopened = await open_store(url, clock)
    assert await reopened.peers.list_addresses("here") == {"127.0.0.1:1": "id-a", "127.0.0.1:2": "id-b"}
    await reopened.aclose()
