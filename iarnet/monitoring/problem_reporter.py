"""Reporting of what healing does not show: kills for memory, and the exits of workers."""

import asyncio
from contextlib import suppress

from iarnet.errors import IarnetError
from iarnet.models.app import AppEvent
from iarnet.models.instance import Instance, LogQuery
from iarnet.models.problem import Problem
from iarnet.planning.instance_problems import describe_memory_kill, describe_worker_exit
from iarnet.providers.base import Provider
from iarnet.secrets.base import SecretStore
from iarnet.store.base import Clock, Store

_READ_LINES, _KEPT_LINES, _MAX_LINE_CHARS = 100, 10, 500
_LOG_TIMEOUT_S = 5.0


class ProblemReporter:
    """Stores the problems of a provider's instances, each with an event. Without `secrets`, it reads no logs."""

    def __init__(self, provider: Provider, store: Store, secrets: SecretStore | None, clock: Clock) -> None:
        self._provider = provider
        self._store = store
        self._secrets = secrets
        self._clock = clock

    async def report_memory_kill(self, instance: Instance) -> None:
        """Report that a process of the instance was killed. Kills within the same second count as one."""
        if spec := await self._store.instances.get_spec(instance.name):
            is_resource = await self._store.resources.find(spec.app) is not None
            problem = describe_memory_kill(spec, instance, self._clock(), is_resource=is_resource)
            await self._report(instance, problem, "instance.oom-killed")

    async def report_exit(self, instance: Instance) -> None:
        """Report the exit of an instance if it is a worker. A kill has another explanation."""
        if instance.exit_code is None or instance.was_interrupted or (instance.oom_killed and instance.exit_code):
            return
        if (spec := await self._store.instances.get_spec(instance.name)) and spec.kind == "worker":
            problem = describe_worker_exit(spec, instance, await self._read_last_lines(instance))
            await self._report(instance, problem, "instance.exited")

    async def _read_last_lines(self, instance: Instance) -> list[str]:
        if self._secrets is None:
            return []
        with suppress(IarnetError, TimeoutError):  # the exit is reported without them
            async with asyncio.timeout(_LOG_TIMEOUT_S):
                lines = [line.text async for line in self._provider.logs(instance.name, LogQuery(tail=_READ_LINES))]
            redact = await self._secrets.load_app_redactor(instance.app, instance.name)
            # Before anything is cut, because a secret may span lines.
            redacted = await asyncio.to_thread(redact, "\n".join(lines))
            return [line[:_MAX_LINE_CHARS] for line in redacted.splitlines() if line.strip()][-_KEPT_LINES:]
        return []

    async def _report(self, instance: Instance, problem: Problem, kind: str) -> None:
        if await self._store.instances.record_problem(instance, problem):
            subject = {"app": instance.app, "component": problem.component, "instance": instance.name}
            event = {**subject, "time": self._clock(), "kind": kind, "message": f"{problem.message} {problem.remedy}"}
            await self._store.events.add(AppEvent.model_validate(event))
