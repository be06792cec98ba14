"""The loopback listener to which the node's gateway sends the model requests of applications and tasks."""

from collections.abc import Callable
from contextlib import AbstractAsyncContextManager, AsyncExitStack

from iarnet.models.model_binding import MODELS_APP
from iarnet.runtime.controllers import IDLE_S, Controller
from iarnet.store.base import Store


def create_listener_controller(store: Store, serve: Callable[[], AbstractAsyncContextManager[None]]) -> Controller:
    """Return the controller that stays inside `serve` for as long as a workload has a path to the models."""
    stack, is_open = AsyncExitStack(), False

    async def reconcile() -> float:
        nonlocal is_open
        is_needed = bool(await store.firewall.list_states(MODELS_APP))
        if is_needed != is_open:
            await (stack.enter_async_context(serve()) if is_needed else stack.aclose())
            is_open = is_needed
        return IDLE_S

    return Controller(
        "model-listener",
        reconcile,
        interval_s=0.5,
        wake_on={"app"},
        starts_at_once=True,
        close=stack.aclose,
    )
