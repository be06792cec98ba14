"""Test doubles for the collaborators of instance activities: a recording gateway and single-item registries."""

from collections.abc import Sequence
from contextlib import AbstractAsyncContextManager, nullcontext
from typing import Any

from iarnet.models.instance import Instance
from iarnet.models.traffic import Service
from iarnet.providers.base import Provider
from iarnet.traffic.gateway.noop import NoopGateway


def ignore_expected_events(provider_id: str, instance: str, expected: object) -> AbstractAsyncContextManager[None]:
    """Stand in for the provider monitor's expected-events context when no monitor is running."""
    return nullcontext()


class RecordingGateway(NoopGateway):
    """A gateway that proxies nothing and records the admitted instances and the served services."""

    def __init__(self) -> None:
        self.admitted: set[str] = set()
        self.services: tuple[Service, ...] = ()

    async def serve(self, app: str, provider_id: str, services: Sequence[Service]) -> None:
        self.services = tuple(services)

    async def admit_endpoint(self, instance: Instance) -> None:
        self.admitted.add(instance.name)

    async def drain_endpoint(self, instance: str, within_s: float, *, hold: bool = False) -> None:
        self.admitted.discard(instance)


class SingleItemRegistry:
    """A provider or gateway registry that returns the same object for every provider ID."""

    def __init__(self, item: Any) -> None:
        self._item = item

    def get(self, provider_id: str) -> Any:
        return self._item

    def all(self) -> list[Provider]:
        return [self._item]
