"""The trial of a version: the part of a node's startup whose effects a snapshot can undo (decision 0347).

It migrates the store and starts Temporal. It serves no API, runs no worker and no controller of a domain, and
contacts no provider, gateway or peer.
"""

import asyncio
from collections.abc import Mapping
from contextlib import AsyncExitStack
from dataclasses import replace

from temporalio.client import Client

# The startup imports these late, when it could no longer be undone.
import workers.adapters.local_envoy
import workers.adapters.network
import workers.adapters.network_modes  # noqa: F401
from api.app import create_app
from api.context import ApiContext
from iarnet import __version__
from iarnet.config.settings import LoadedSettings, Settings
from iarnet.errors import UpgradeFailed
from iarnet.monitoring.node_log import logging
from iarnet.runtime.fence import Fence
from iarnet.traffic.service_registry.registry import ServiceRegistry
from workers import pools
from workers.adapters.follower import open_follower_context
from workers.adapters.local import open_local_adapters
from workers.adapters.node import open_node_adapters
from workers.adapters.process import ProcessAdapters, open_process_adapters
from workers.node import WIRING_FUNCTIONS, utc_now
from workers.process import data_directory, node_mode, roles
from workers.process.grpc_server import LateApiContext
from workers.process.leadership import Leadership, Term
from workers.process.node_mode import NodeEnvironment
from workers.recovery.stale_activities import StaleActivityRecovery
from workers.temporal import log_forwarding
from workers.temporal.client import connect_temporal
from workers.temporal.replay import replay_workflows
from workers.wiring.api import create_api_context, create_grpc_servers

_REPORTED_RUNS = 5


def run_trial(loaded: LoadedSettings, environ: Mapping[str, str]) -> None:
    """Run `iarnet up --trial`.

    Raises:
        UpgradeFailed: An open workflow does not replay.
        IarnetError: Whatever would keep the node from starting.
    """
    environment = replace(node_mode.inspect_environment(loaded.settings, environ), config_files=loaded.config_files)
    settings = roles.apply_process_role(node_mode.resolve_node_mode(loaded.settings, environment), "node")
    with data_directory.lock_data_directory(settings.data_dir):
        count = asyncio.run(_check_node(settings, environment))
    print(f"IARNet {__version__} can run this node. Open workflows replayed: {count}.")


async def _check_node(settings: Settings, environment: NodeEnvironment) -> int:
    logging.configure_logging(settings.logging)
    log_forwarding.forward_temporal_core_logs()
    async with AsyncExitStack() as stack:
        process = await open_process_adapters(stack, settings, "node", environment, utc_now)
        # A leader's adapters would take the node's identity from another process, which may be leading.
        context = await (_wire_leader if process.leadership.is_alone else open_follower_context)(stack, process)
        create_app(context).openapi()  # this builds every route
        await context.store.apps.list()
        return await _replay_open_runs(context.temporal)


async def _wire_leader(stack: AsyncExitStack, process: ProcessAdapters) -> ApiContext:
    """Create what a leader runs, and start none of it."""
    settings, own = process.settings, process.leadership
    leadership = Leadership(process.store.processes, own.process, own.table, is_shared=False, is_alone=True)
    # Without the local engine, the running gateway is left alone.
    term = Term(Fence(epoch=0), has_local_engine=False)
    local = await open_local_adapters(stack, replace(process, leadership=leadership), term)
    temporal = await stack.enter_async_context(connect_temporal(settings, settings.node_name))
    node = await open_node_adapters(stack, local, temporal)
    domains = [wire(node) for wire in WIRING_FUNCTIONS]
    pools.create_workers(node.client, settings.node_name, pools.merge_activities(domains), node.secrets)
    create_grpc_servers(settings, node, node.sources, LateApiContext())
    for domain in domains:
        for register in domain.peer_methods:
            register(node.network.methods)
    return create_api_context(node, ServiceRegistry(node.store, node.clock))


async def _replay_open_runs(client: Client) -> int:
    runs = await StaleActivityRecovery(client).list_open_runs()
    if failures := [report for report in await replay_workflows(client, runs) if not report.same]:
        raise UpgradeFailed(
            f"This version cannot continue {len(failures)} of {len(runs)} open workflows.",
            where=failures[0].workflow_id,
            hint="Let changes and tasks finish with the previous version, and upgrade again. A watch never finishes, "
            "and needs a corrected build.",
            log=tuple(f"{each.workflow_id}: {each.difference[:300]}" for each in failures[:_REPORTED_RUNS]),
        )
    return len(runs)
