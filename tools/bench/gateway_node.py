"""`python -m tools.bench.gateway_node DIRECTORY`: run only the gateway part of a node, until it is killed."""

import asyncio
import sys
from contextlib import AsyncExitStack
from pathlib import Path

from iarnet.store.factory import open_store
from tools.bench.gateway_fixture import clock, make_secret_store, make_settings
from workers.adapters.local_envoy import start_local_gateway


async def run(directory: Path) -> None:
    node_settings = make_settings(directory)
    async with AsyncExitStack() as stack:
        store = await open_store(node_settings.database_url, clock)
        stack.push_async_callback(store.aclose)
        await start_local_gateway(stack, node_settings, store, make_secret_store())
        print("up", flush=True)
        await asyncio.Event().wait()


if __name__ == "__main__":
    asyncio.run(run(Path(sys.argv[1])))
