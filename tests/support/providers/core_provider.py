"""The smallest provider that the contract allows: the core protocol and nothing else."""

from typing import Any

from iarnet.models.provider import ProviderCapabilities
from iarnet.providers.base import Provider
from iarnet.providers.memory.provider import MemoryProvider
from iarnet.providers.readiness import poll_until_ready

CORE_CAPABILITIES = ProviderCapabilities(
    publish_ports=False,
    image_store=False,
    app_networks=False,
    exec=False,
    port_inspection=False,
    container_options=(),
)


class CoreProvider:
    """Exposes only the methods of `Provider` from an in-memory provider, so that any other call fails."""

    wait_ready = poll_until_ready

    def __init__(self, inner: MemoryProvider) -> None:
        self._inner = inner
        self.info = inner.info.model_copy(update={"capabilities": CORE_CAPABILITIES})

    def __getattr__(self, name: str) -> Any:
        if name not in vars(Provider):
            raise AttributeError(f"{name} is not part of the core protocol")
        return getattr(self._inner, name)
