"""Waiting until an instance is started, healthy or completed."""

import asyncio
import time

from activities.startup.port_mismatch import Opened
from iarnet.analysis.keys import is_placeholder
from iarnet.errors import InstanceExited, NotFound, NotReady
from iarnet.models.component import HealthCheck
from iarnet.models.edge import Condition
from iarnet.models.instance import Instance, InstanceSpec, ProbeResult
from iarnet.models.resources import MIB
from iarnet.providers.base import Provider

_FIRST_S = 0.02
_LONGEST_S = 0.5
_JOB_LIMIT_S = 1500.0
# What can't be asked is ready once it has run for so long: a program that lacks something ends sooner.
_STEADY_S = 1.0
# Who answers 500 has started. Its tables may be on the way still; a mistake stays. (502 and 503 say "not yet".)
_BROKEN_S = 60.0


async def wait_until(
    provider: Provider, spec: InstanceSpec, goal: Condition, started: Instance | None = None
) -> Instance:
    """The instance, once it meets `goal`; `started` is what is known of it. Raises `InstanceExited`, `NotReady`,
    `WrongPort`.

    Probes densely at first and ever less often, so that a quick start is noticed at once and a slow one costs little.
    What has no health check is healthy when it has run for a second. What was ended from outside is started again,
    once: an engine that goes down takes with it what is starting.
    """
    check = spec.health or HealthCheck(type="none")
    deadline = time.monotonic() + (_JOB_LIMIT_S if goal == "completed" else check.start_period_s)
    pause = _FIRST_S
    health = _Health(provider, spec, check)
    instance, revived = started, False
    while True:
        # What a probe has seen running still is what it was.
        if instance is None or goal == "completed" or instance.state != "running" or not health.last.running:
            instance = await provider.inspect(spec.name)
        if instance is None:
            raise InstanceExited(
                f"{spec.component} disappeared while it was starting.", component=spec.component, hint=_retry(spec)
            )
        if instance.state == "exited" and (goal != "completed" or instance.exit_code != 0):
            if not instance.interrupted or revived:
                raise _exited(spec, instance, goal)
            instance, revived = await provider.deploy(spec), True
            continue
        if instance.state == "exited" or (goal == "started" and instance.state == "running"):
            return instance
        if goal == "healthy" and instance.state == "running" and await health.passes():
            return instance
        if time.monotonic() > deadline:
            raise _late(spec, check, goal, str(health))
        await asyncio.sleep(pause)
        pause = min(_LONGEST_S, pause * 1.3)


class _Health:
    """What the checks of one that starts have said until now."""

    def __init__(self, provider: Provider, spec: InstanceSpec, check: HealthCheck) -> None:
        self._provider = provider
        self._spec = spec
        self._check = check
        self._opened = Opened(provider, spec, check)
        self._running_since = self._broken_since = 0.0
        self.last = ProbeResult(ready=False, detail="never probed")

    async def passes(self) -> bool:
        """Asked of one that runs. Raises `NotReady` or `WrongPort` when it never will."""
        now = time.monotonic()
        self._running_since = self._running_since or now
        self.last = await _probed(self._provider, self._spec.name, self._check)
        if self.last.ready:
            return self._check.type != "none" or time.monotonic() - self._running_since > _STEADY_S
        self._broken_since = (self._broken_since or now) if self.last.broken else 0.0
        if self.last.broken and now - self._broken_since > _BROKEN_S:
            raise _broken(self._spec, self.last.detail)
        await self._opened.compare()
        return False

    def __str__(self) -> str:
        return f"{self.last.detail}{self._opened}"


async def _probed(provider: Provider, name: str, check: HealthCheck) -> ProbeResult:
    try:
        return await provider.probe(name, check)
    except NotFound:
        return ProbeResult(ready=False, running=False, detail="it is gone")


def _retry(spec: InstanceSpec) -> str:
    """Also which setting may be the cause: an example's `your_token` is nobody's token."""
    hint = f"`iarnet retry {spec.app}` goes on from here once the cause is gone."
    asks = next((one.name for one in spec.env if one.value and not one.secret and is_placeholder(one.value)), None)
    if asks is None:
        return hint
    change = f"`iarnet fork {spec.app} --set {spec.component}.env.{asks}=…`"
    return f"{hint} {asks} still has the value of an example; {change} gives it yours."


def _exited(spec: InstanceSpec, instance: Instance, goal: Condition) -> InstanceExited:
    mib = max(512, 2 * spec.resources.memory_bytes // MIB)
    more = f"Give it more memory: `iarnet fork {spec.app} --set {spec.component}.memory={mib}Mi`."
    hint = more if instance.killed else _retry(spec)
    what = "before it had done its work" if goal == "completed" else "instead of serving"
    return InstanceExited(
        f"{spec.component} {instance.end} {what}.", component=spec.component, where=spec.name, hint=hint
    )


def _late(spec: InstanceSpec, check: HealthCheck, goal: Condition, seen: str) -> NotReady:
    if goal == "completed":
        return NotReady(
            f"{spec.component} did not end within {_JOB_LIMIT_S:g} s.", component=spec.component, hint=_retry(spec)
        )
    longer = f"If it needs longer: `iarnet fork {spec.app} --set {spec.component}.health.start_period=…`."
    return _unready(spec, f"runs but was not ready within {check.start_period_s:g} s: {seen}", longer)


def _broken(spec: InstanceSpec, seen: str) -> NotReady:
    return _unready(spec, f"has answered with an error of its own for {_BROKEN_S:g} s: {seen}")


def _unready(spec: InstanceSpec, what: str, *advice: str) -> NotReady:
    check = f"If the check is wrong: `iarnet fork {spec.app} --set {spec.component}.health.path=/…`."
    return NotReady(
        f"{spec.component} {what}.",
        component=spec.component,
        where=spec.name,
        hint=" ".join((_retry(spec), *advice, check)),
    )
