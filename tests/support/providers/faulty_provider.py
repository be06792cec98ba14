"""A provider wrapper that injects the failures seen with real engines."""

from collections.abc import Awaitable, Callable
from typing import Any, Literal, TypeVar

from iarnet.errors import Conflict, ProviderError, ProviderUnavailable
from iarnet.models.component import HealthCheck
from iarnet.models.edge import DependencyCondition
from iarnet.models.instance import Instance, InstanceSpec, ProbeResult
from iarnet.models.project import DEFAULT_PROJECT
from iarnet.providers.base import ImageSource
from iarnet.providers.memory.provider import MemoryProvider
from iarnet.providers.readiness import poll_until_ready

T = TypeVar("T")
ProviderFault = Literal[
    "",  # none
    "unreachable",
    "500 before",
    "500 after",  # the call takes effect nevertheless
    "timeout after",
    "killed before",  # the caller is killed, not the provider
    "killed after",
    "not started",  # the instance is created but not started
    "name in use",  # twice: the name is in use although no such instance exists
]


class CallerKilled(BaseException):
    """Simulates the death of the caller before it receives the result."""


class FaultyProvider:
    """Wraps an in-memory provider. Each call consumes the next entry of `faults`, if there is one."""

    def __init__(self, inner: MemoryProvider) -> None:
        self.inner = inner
        self.info = inner.info
        self.faults: list[ProviderFault] = []
        self._fail_next_start = False
        self._name_conflicts = 0

    def step(self, operation: str, name: str) -> None:
        """The `faults` callback for the wrapped provider."""
        if operation == "start" and self._fail_next_start:
            self._fail_next_start = False
            raise ProviderUnavailable("the connection broke")

    async def ensure_image(
        self, image: str, source: ImageSource | None = None, project: str = DEFAULT_PROJECT
    ) -> None:
        await self._with_fault(lambda: self.inner.ensure_image(image, source, project))

    async def deploy(self, spec: InstanceSpec) -> Instance:
        return await self._with_fault(lambda: self._deploy(spec))

    async def remove(self, name: str, epoch: int) -> bool:
        return await self._with_fault(lambda: self.inner.remove(name, epoch))

    async def inspect(self, name: str) -> Instance | None:
        return await self._with_fault(lambda: self.inner.inspect(name))

    async def wait_ready(
        self, spec: InstanceSpec, condition: DependencyCondition, started: Instance | None = None
    ) -> Instance:
        return await poll_until_ready(self, spec, condition, started)

    async def probe(self, name: str, check: HealthCheck) -> ProbeResult:
        return await self._with_fault(lambda: self.inner.probe(name, check))

    def __getattr__(self, name: str) -> Any:
        return getattr(self.inner, name)

    async def _deploy(self, spec: InstanceSpec) -> Instance:
        if self._name_conflicts and await self.inner.inspect(spec.name) is None:
            self._name_conflicts -= 1
            raise Conflict(f"the name {spec.name} is already in use")
        return await self.inner.deploy(spec)

    async def _with_fault(self, call: Callable[[], Awaitable[T]]) -> T:
        fault = self.faults.pop(0) if self.faults else ""
        if fault == "unreachable":
            raise ProviderUnavailable("connection refused")
        if fault == "500 before":
            raise ProviderError("internal server error")
        if fault == "killed before":
            raise CallerKilled
        self._fail_next_start = fault == "not started"
        self._name_conflicts = 2 if fault == "name in use" else self._name_conflicts
        result = await call()
        if fault == "500 after":
            raise ProviderError("internal server error")
        if fault == "timeout after":
            raise ProviderUnavailable("timed out")
        if fault == "killed after":
            raise CallerKilled
        return result
