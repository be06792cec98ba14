"""Waiting for a new instance, across a restart of its engine."""

from collections.abc import Awaitable, Callable

from iarnet.errors import InstanceExited
from iarnet.models.edge import DependencyCondition
from iarnet.models.instance import Instance, InstanceSpec
from iarnet.providers.base import Provider


async def wait_for_instance(
    provider: Provider,
    spec: InstanceSpec,
    goal: DependencyCondition,
    started: Instance | None = None,
    prepare_start: Callable[[Provider, InstanceSpec], Awaitable[None]] | None = None,
) -> Instance:
    """Wait until the instance meets `goal`, as `Provider.wait_ready` does, and return it.

    An instance that was stopped externally is started again once, because an engine restart kills starting
    containers. `prepare_start` is called before that.
    """
    try:
        return await provider.wait_ready(spec, goal, started)
    except InstanceExited:
        exited = await provider.inspect(spec.name)
        if exited is None or not exited.was_interrupted:
            raise
    if prepare_start:
        await prepare_start(provider, spec)
    return await provider.wait_ready(spec, goal, await provider.deploy(spec))
