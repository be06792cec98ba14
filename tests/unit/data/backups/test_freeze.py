"""The renewal and the end of a freeze."""

import asyncio
from types import SimpleNamespace
from typing import Any

import pytest

from iarnet.data.backups import freeze as module
from iarnet.data.backups.freeze import freeze_instances
from iarnet.models.provider import ProviderCapabilities


class RecordingProvider:
    def __init__(self) -> None:
        self.info = SimpleNamespace(capabilities=ProviderCapabilities(freezing=True))
        self.is_frozen = False
        self.requests: asyncio.Queue[float] = asyncio.Queue()

    async def freeze(self, name: str, duration_s: float) -> bool:
        was_frozen, self.is_frozen = self.is_frozen, duration_s > 0
        self.requests.put_nowait(duration_s)
        return was_frozen


@pytest.fixture
def provider(monkeypatch: pytest.MonkeyPatch) -> RecordingProvider:
    monkeypatch.setattr(module, "_RENEWAL_INTERVAL_S", 0.01)
    return RecordingProvider()


@pytest.mark.parametrize("has_expired", [False, True])
async def test_freeze_holds_unless_it_expires_before_a_renewal(provider: Any, has_expired: bool) -> None:
    async with freeze_instances(provider, ["web"]) as freeze:
        provider.is_frozen, provider.requests = not has_expired, asyncio.Queue()
        assert await provider.requests.get()
    assert (freeze.has_held, provider.is_frozen) == (not has_expired, False)


async def test_freeze_ends_at_its_limit(provider: Any) -> None:
    async with freeze_instances(provider, ["web"], limit_s=0) as freeze:
        assert [await provider.requests.get() > 0 for _ in range(2)] == [True, False]
    assert not freeze.has_held


async def test_cancellation_thaws(provider: Any) -> None:
    async def copy() -> None:
        async with freeze_instances(provider, ["web"]):
            await asyncio.Event().wait()

    task = asyncio.create_task(copy())
    await provider.requests.get()
    task.cancel()
    await asyncio.wait([task])
    assert (task.cancelled(), provider.is_frozen) == (True, False)
