"""The `peers` commands, and the peers in `providers` and `events`."""

import asyncio
import json
from datetime import UTC, datetime
from functools import partial

import pytest

from iarnet.cli.commands import peers
from iarnet.store.factory import open_store
from tests.support.network.peers import build_peer, build_provider

HOSTILE = "[bold]x\x1b[2J\x9b\u202e\nforged"


@pytest.fixture
def record(node):
    """Return a function that records peers in the node's store. They are removed after the test."""

    async def write(changed):
        store = await open_store(f"sqlite:///{node.data_dir / 'iarnet.db'}", partial(datetime.now, UTC))
        removed = [] if changed else [peer.info.id for peer in await store.peers.list_peers("here")]
        await store.peers.record("here", changed, removed)
        await store.peers.sync_providers("here")
        await store.aclose()

    yield lambda *changed: asyncio.run(write(changed))
    asyncio.run(write(()))


def test_empty_list_says_what_to_do(call):
    result = call("network", "peers")
    assert (result.exit_code, result.stdout, "iarnet network create" in result.stderr) == (0, "", True)


def test_list_shows_status_role_and_round_trip_time(call, record):
    record(
        build_peer("a", mode="Master", rtt_s=0.0042, clock_skew_s=-3),
        build_peer("b", verified=False, status="suspect", problem="Cloned."),
    )
    result = call("network", "peers")
    first, second, problem = (" ".join(line.split()) for line in result.stdout.splitlines()[1:])
    assert first == "a alive admin 127.0.0.1:50051 default/dc1 1 0% 4.2 ms -3 s"
    assert (second.startswith("b suspect unverified"), problem) == (True, "b: Cloned.")
    assert "iarnet network join TOKEN" in result.stderr


@pytest.mark.parametrize("command", ["network peers", "providers", "network events", "network peers test id-x"])
@pytest.mark.parametrize("as_json", [False, True])
def test_text_from_peers_cannot_control_the_terminal(call, record, command, as_json):
    provider = build_provider(HOSTILE, type=HOSTILE, host=HOSTILE)
    record(build_peer(HOSTILE, id="id-x", address=HOSTILE, region=HOSTILE, problem=HOSTILE, providers=(provider,)))
    output = call(*command.split(), *["--json"] * as_json).stdout
    assert "[bold]x" in output
    assert [text for text in ("\x1b", "\x9b", "\u202e", "\nforged") if text in output] == []


def test_watch_prints_only_changes(call, record, monkeypatch):
    steps = [build_peer("a", rtt_s=0.5), build_peer("a", status="dead"), build_peer("a", status="dead")]

    class Timer:
        def sleep(self, _):
            if not steps:
                raise KeyboardInterrupt
            record(steps.pop(0))

    monkeypatch.setattr(peers, "time", Timer())
    record(build_peer("a"))
    lines = call("network", "peers", "--follow", "--json").stdout.splitlines()
    assert [json.loads(line)["peers"][0]["status"] for line in lines] == ["alive", "dead"]


def test_check_fails_if_the_peer_does_not_answer(call, record):
    record(build_peer("a"))
    silent, own = call("network", "peers", "test", "a"), call("network", "peers", "test", "here")
    assert (silent.exit_code, "unreachable: The peer did not answer." in silent.stdout) == (1, True)
    assert (own.exit_code, "active allocations: 0" in own.stdout) == (0, True)


def test_remove_forgets_only_a_peer_that_is_gone(call, record):
    record(build_peer("a"), build_peer("b", status="left"))
    assert "would be discovered again" in call("network", "peers", "rm", "a").stderr
    assert call("network", "peers", "rm", "b").stdout == "Removed peer b.\n"
    assert [peer["info"]["name"] for peer in json.loads(call("network", "peers", "--json").stdout)["peers"]] == ["a"]
