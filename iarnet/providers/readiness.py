"""Readiness polling, the default implementation of `Provider.wait_ready`."""

import asyncio
import shlex

from iarnet.errors import InstanceExited, NotFound, NotReady
from iarnet.models.component import HealthCheck
from iarnet.models.edge import DependencyCondition
from iarnet.models.instance import Instance, InstanceSpec, ProbeResult
from iarnet.models.variables import is_placeholder_value, is_sensitive
from iarnet.planning.instance_problems import suggest_memory_mib
from iarnet.providers.base import Provider
from iarnet.providers.port_mismatch import PortMismatchDetector, SpecResolver
from iarnet.runtime.local_health import loop_time

_INITIAL_POLL_INTERVAL_S = 0.02
_MAX_POLL_INTERVAL_S = 0.5
_MAX_COMMAND_CHARS = 300
JOB_TIMEOUT_S = 1500.0
# An instance without a health check is ready after running this long. A misconfigured one usually exits sooner.
_MIN_UPTIME_S = 1.0
# How long HTTP 500 is tolerated. The server has started and migrations may still be running, but a bug persists. (502
# and 503 mean "not ready yet".)
SERVER_ERROR_TIMEOUT_S = 60.0


async def poll_until_ready(
    provider: Provider,
    spec: InstanceSpec,
    condition: DependencyCondition,
    started: Instance | None = None,
    resolve_spec: SpecResolver | None = None,
) -> Instance:
    """Poll until the instance meets `condition`, and return it. `started` is its last known state.

    The polling interval grows, so that a fast start is noticed immediately and a slow one is cheap. An instance
    without a health check is healthy after running for one second. A one-off service that has completed meets every
    condition.

    Raises:
        InstanceExited: The instance exited or disappeared.
        NotReady: It did not meet the condition in time, or listens only on the loopback interface.
        WrongPort: It listens on a different port than declared.
    """

    async def describe() -> InstanceSpec:
        return await resolve_spec() if resolve_spec else spec

    check = spec.health or HealthCheck(type="none")
    deadline = loop_time() + (JOB_TIMEOUT_S if condition == "completed" else check.start_period_s)
    interval_s = _INITIAL_POLL_INTERVAL_S
    health = _StartupProbe(provider, spec, check, describe)
    instance = started
    while True:
        # Skip the inspection if the last probe saw the instance running.
        if instance is None or condition == "completed" or instance.state != "running" or not health.last.running:
            instance = await provider.inspect(spec.name)
        if instance is None:
            raise build_disappeared_error(spec)
        may_exit = condition == "completed" or spec.container.restart == "on-failure"
        if instance.state == "exited" and not (may_exit and instance.exit_code == 0):
            raise build_exit_error(await describe(), instance, condition)
        if instance.state == "exited" or (condition == "started" and instance.state == "running"):
            return instance
        if condition == "healthy" and instance.state == "running" and await health.is_ready():
            return instance
        if loop_time() > deadline:
            raise build_timeout_error(spec, check, condition, str(health))
        await asyncio.sleep(interval_s)
        interval_s = min(_MAX_POLL_INTERVAL_S, interval_s * 1.3)


class _StartupProbe:
    """Health check state of a starting instance."""

    def __init__(
        self, provider: Provider, spec: InstanceSpec, check: HealthCheck, resolve_spec: SpecResolver
    ) -> None:
        self._provider = provider
        self._spec = spec
        self._check = check
        self._port_detector = PortMismatchDetector(provider, spec, check, resolve_spec)
        self._running_since = self._erroring_since = 0.0
        self.last = ProbeResult(ready=False, detail="not probed yet")

    async def is_ready(self) -> bool:
        """Probe the running instance. Raise `NotReady` or `WrongPort` if it will never become healthy."""
        now = loop_time()
        self._running_since = self._running_since or now
        self.last = await _probe(self._provider, self._spec.name, self._check)
        if self.last.ready and self._check.type == "none" and loop_time() - self._running_since <= _MIN_UPTIME_S:
            return False
        if self.last.ready and await self._port_detector.is_reachable():
            return True
        self._erroring_since = (self._erroring_since or now) if self.last.server_error else 0.0
        if self.last.server_error and now - self._erroring_since > SERVER_ERROR_TIMEOUT_S:
            raise build_server_error(self._spec, self.last.detail)
        await self._port_detector.check()
        return False

    def __str__(self) -> str:
        return f"{self.last.detail}{self._port_detector}"


async def _probe(provider: Provider, name: str, check: HealthCheck) -> ProbeResult:
    try:
        return await provider.probe(name, check)
    except NotFound:
        return ProbeResult(ready=False, running=False, detail="instance not found")


def _retry_hint(spec: InstanceSpec) -> str:
    """Return the retry hint, naming a variable that still has a placeholder value such as `your_token`."""
    hint = f"Fix the cause, then run `iarnet retry {spec.app}` to resume."
    placeholder = next(
        (
            variable.name
            for variable in spec.env
            if variable.value and not variable.secret and is_placeholder_value(variable.value)
        ),
        None,
    )
    if placeholder is None:
        return hint
    command = f"`iarnet retry {spec.app} --set {spec.component}.env.{placeholder}=…`"
    if is_sensitive(placeholder):
        command = f"`iarnet env set -a {spec.app} -c {spec.component} --sensitive {placeholder}`"
    return f"{hint} {placeholder} still has a placeholder value; set it with {command}."


def _foreground_hint(spec: InstanceSpec) -> str:
    """Return the hint for a command that succeeded and ended, although it was expected to keep running."""
    argv = shlex.join((*(spec.entrypoint or ()), *(spec.command or ())))
    command = f"The command `{argv[:_MAX_COMMAND_CHARS]}`" if argv else "The image's command"
    override = f"iarnet retry {spec.app} --set {spec.component}"
    return (
        f"{command} must stay in the foreground: a container stops when its command exits, even if that has started "
        f"a daemon in the background. Turn off the server's daemon mode with `{override}.command=…`. If it is meant "
        f"to run once: `{override}.kind=job`."
    )


def build_disappeared_error(spec: InstanceSpec) -> InstanceExited:
    """Return the error for an instance that was removed while it was awaited."""
    return InstanceExited(
        f"{spec.component} disappeared while it was starting.", component=spec.component, hint=_retry_hint(spec)
    )


def build_exit_error(
    spec: InstanceSpec, instance: Instance, condition: DependencyCondition, reason: str = ""
) -> InstanceExited:
    """Return the error for an instance that exited before it met `condition`. `reason` is the platform's own."""
    mib = suggest_memory_mib(instance.memory_limit_bytes or spec.memory_limit_bytes)
    memory_hint = f"Raise the memory limit: `iarnet retry {spec.app} --set {spec.component}.memory={mib}Mi`."
    hint = memory_hint if instance.was_killed else _retry_hint(spec)
    if instance.exit_code == 0 and not instance.was_killed and spec.kind != "job":
        hint = _foreground_hint(spec)
    when = "before completing" if condition == "completed" else "during startup"
    return InstanceExited(
        f"{spec.component} {instance.exit_description} {when}{f' ({reason})' if reason else ''}.",
        component=spec.component,
        where=spec.name,
        hint=hint,
    )


def build_timeout_error(
    spec: InstanceSpec, check: HealthCheck, condition: DependencyCondition, detail: str
) -> NotReady:
    """Return the error for an instance that did not meet `condition` in time. `detail` is the last probe result."""
    if condition == "completed":
        return NotReady(
            f"{spec.component} did not complete within {JOB_TIMEOUT_S:g} s.",
            component=spec.component,
            hint=_retry_hint(spec),
        )
    longer = f"If it needs more time: `iarnet retry {spec.app} --set {spec.component}.health.start_period=…`."
    return _not_ready_error(
        spec, f"is running but did not become ready within {check.start_period_s:g} s: {detail}", longer
    )


def build_server_error(spec: InstanceSpec, detail: str) -> NotReady:
    """Return the error for an instance that keeps responding with HTTP status 500."""
    return _not_ready_error(spec, f"has returned server errors for {SERVER_ERROR_TIMEOUT_S:g} s: {detail}")


def _not_ready_error(spec: InstanceSpec, problem: str, *advice: str) -> NotReady:
    check = f"If the health check is wrong: `iarnet retry {spec.app} --set {spec.component}.health.path=/…`."
    return NotReady(
        f"{spec.component} {problem}.",
        component=spec.component,
        where=spec.name,
        hint=" ".join((_retry_hint(spec), *advice, check)),
    )
