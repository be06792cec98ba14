"""The `Gossip` workflow of a real node, queried with the Temporal CLI and interrupted with SIGKILL."""

import asyncio
from datetime import UTC, datetime
from functools import partial
from pathlib import Path

import pytest

from iarnet.store.factory import open_store
from tests.support.network.peers import build_peer
from tests.support.node.gossip_state import wait_for_cursor
from tests.support.node.harness import NodeProcess

pytestmark = pytest.mark.main_path

# A node that is no member deletes verified peers when it starts.
build_unverified = partial(build_peer, verified=False)


async def test_killed_worker_loses_no_change(tmp_path: Path) -> None:
    """The test writes the feed, so that changes arrive just before the kill and while no worker runs."""
    node = NodeProcess(tmp_path, "none", extra={"IARNET_GATEWAY__ENABLED": "false"})
    try:
        await asyncio.to_thread(node.up)
        store = await open_store(f"sqlite:///{node.data / 'iarnet.db'}", partial(datetime.now, UTC))
        await store.peers.record(node.name, [build_unverified("a"), build_unverified("b")])
        await asyncio.to_thread(wait_for_cursor, node, 2)
        await store.peers.record(node.name, [build_unverified("c")])
        node.kill()
        await store.peers.record(node.name, [build_unverified("a", status="dead"), build_unverified("d")])
        await store.aclose()

        await asyncio.to_thread(node.up)
        state = await asyncio.to_thread(wait_for_cursor, node, 5)

        assert (state["changes"], state["resynchronizations"]) == ({"joined": 4, "failed": 1}, 0)
        assert [change["name"] for change in state["recent"]] == ["a", "b", "c", "a", "d"]
        assert state["tables"] == {"peers": 3, "providers": 3}
    finally:
        node.cleanup()
