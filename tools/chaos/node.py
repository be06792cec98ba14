"""Entry points of a node, worker or API process that uses the `memory` provider instead of an engine."""

import asyncio
import os
import signal
from collections.abc import Callable
from datetime import UTC, datetime, timedelta
from functools import partial
from pathlib import Path

from iarnet.config.settings import Settings, load_settings
from iarnet.models.node_process import ProcessRole
from iarnet.monitoring.node_log import logging
from iarnet.providers.base import Provider
from tools.chaos.memory_provider import MemoryProviderProxy
from workers import node
from workers.process import data_directory, node_mode, roles

PROVIDER_SOCKET_VARIABLE = "IARNET_TEST_PROVIDER_SOCKET"
"""Environment variable with the path of the provider's socket."""
CLOCK_OFFSET_VARIABLE = "IARNET_TEST_CLOCK"
"""Environment variable with the path of a file that holds the clock offset in seconds. It is read at every call."""
READY_MESSAGE = "This process is up."


def connect_memory_provider(settings: Settings) -> Provider:
    return MemoryProviderProxy(Path(os.environ[PROVIDER_SOCKET_VARIABLE]), settings.node_name)


def run_node(role: ProcessRole = "node", provider: Callable[[Settings], Provider] = connect_memory_provider) -> None:
    """Run the process until SIGTERM. Print `READY_MESSAGE` once it has started."""
    environ = dict(os.environ)
    settings = roles.apply_process_role(
        node_mode.resolve_node_mode(load_settings(None, environ, {}).settings, node_mode.NodeEnvironment()),
        role,
    )
    logging.configure_logging(settings.logging)
    if CLOCK_OFFSET_VARIABLE in environ:
        node.utc_now = partial(_offset_time, Path(environ[CLOCK_OFFSET_VARIABLE]))
    with data_directory.lock_data_directory(settings.data_dir):
        asyncio.run(_run_until_sigterm(settings, role, [] if role == "api" else [provider(settings)]))


def run_api() -> None:
    run_node("api")


def run_worker() -> None:
    run_node("worker")


def _offset_time(offset_file: Path) -> datetime:
    return datetime.now(UTC) + timedelta(seconds=float(offset_file.read_text()))


async def _run_until_sigterm(settings: Settings, role: ProcessRole, providers: list[Provider]) -> None:
    terminated = asyncio.Event()
    asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, terminated.set)
    async with node.run_node(settings, role, providers):
        print(READY_MESSAGE, flush=True)
        await terminated.wait()
