"""Reporting of instances that were killed because they outlasted their stop grace period."""

from datetime import datetime

from iarnet.models.app import AppEvent
from iarnet.models.instance import InstanceSpec
from iarnet.store.base import Store


async def record_forced_kill(store: Store, spec: InstanceSpec, time: datetime) -> str:
    """Add an `instance.killed` event and return its message."""
    message = (
        f"{spec.name} was killed because it did not exit within {spec.container.stop_grace_period_s:g} s of the stop "
        f"signal. If it needs more time, pass `--set {spec.component}.stop_grace_period=DURATION`."
    )
    event = AppEvent(
        time=time, app=spec.app, component=spec.component, instance=spec.name, kind="instance.killed", message=message
    )
    await store.events.add(event)
    return message
