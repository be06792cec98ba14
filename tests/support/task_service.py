"""A real task service for tests of the API and the CLI."""

from dataclasses import replace
from pathlib import Path
from unittest.mock import AsyncMock, Mock

from api.context import ApiContext
from iarnet.config.settings import Settings
from iarnet.network.calls import NodePeerCalls
from iarnet.providers.builds.pool import BuilderPool
from workers.adapters.tasks import create_task_service


def add_task_service(context: ApiContext, data_dir: Path, **task_settings: object) -> ApiContext:
    """Return the context with a task service without a dispatcher, so that tasks stay queued."""
    tasks = create_task_service(
        Settings(data_dir=data_dir, node_name=context.node, tasks=task_settings),
        context.temporal,
        store=context.store,
        providers=context.providers,
        sources=Mock(),
        images=BuilderPool(Mock(), AsyncMock(return_value=[])),
        calls=NodePeerCalls(),
        secrets=context.secrets,
        owner=context.owner,
        clock=context.clock,
    )
    return replace(context, tasks=tasks)
