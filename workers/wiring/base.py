"""The result of a wiring function, and the stages of startup."""

from collections.abc import Awaitable, Callable, Mapping, Sequence
from contextlib import AsyncExitStack
from dataclasses import dataclass, field
from typing import Literal

from iarnet.network.base import PeerMethods
from iarnet.runtime.controllers import Controller, ControllerRunner
from workers.pools import ActivityGroups

Stage = Literal["process", "workers", "recovered", "network", "api"]
"""A point in the startup of a leader, in this order.

- `process`: The adapters are open.
- `workers`: The providers are attached and the workers run.
- `recovered`: The workflows of the previous process have been resumed.
- `network`: The network has started.
- `api`: The API is about to listen.
"""


@dataclass(frozen=True, kw_only=True)
class Wiring(ActivityGroups):
    """A domain's activities by task queue, its controllers and its peer methods.

    Attributes:
        startup: Awaited once at a stage, before any controller of that stage starts.
        controllers: They run from their stage until the node stops.
        peer_methods: Each registers methods before the network starts. It runs in a thread, and may import modules.
    """

    startup: Mapping[Stage, Callable[[], Awaitable[object]]] = field(default_factory=dict)
    controllers: Mapping[Stage, Sequence[Controller]] = field(default_factory=dict)
    peer_methods: Sequence[Callable[[PeerMethods], None]] = ()


async def enter_stage(
    stack: AsyncExitStack, runner: ControllerRunner, domains: Sequence[Wiring], stage: Stage
) -> None:
    """Run the startup steps of a stage in the order of `domains`, and then its controllers until `stack` closes."""
    for domain in domains:
        if step := domain.startup.get(stage):
            await step()
    controllers = [each for domain in domains for each in domain.controllers.get(stage, ())]
    await stack.enter_async_context(runner.run(*controllers))
