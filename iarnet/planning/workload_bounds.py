"""Bounds on the numbers with which a component makes the node, the gateway or the engine do work.

They apply when instance specs and services are derived, so they hold for every source: repositories, overrides,
external analyzers and stored revisions.
"""

from collections.abc import Iterable

from iarnet.models.component import Component, HealthCheck
from iarnet.models.container import ContainerOptions, Ulimit

_DAY_S = 86_400.0
_HEALTH_BOUNDS: dict[str, tuple[float, float]] = {
    "interval_s": (1.0, _DAY_S),
    "timeout_s": (0.1, 3_600.0),
    "start_period_s": (0.1, _DAY_S),
    "retries": (1, 10_000),
}
# `nofile` is the kernel's default for fs.nr_open. `nice` and `rtprio` would let a process outrank the node's. The
# container's memory, CPU and process limits already cover the other ulimits.
_ULIMIT_MAXIMUMS = {"nofile": 1_048_576, "nice": 0, "rtprio": 0}


def clamp_health_check(check: HealthCheck | None) -> HealthCheck | None:
    """Return the health check with each duration and count moved into its allowed range."""
    if check is None:
        return None
    clamped = {name: min(max(getattr(check, name), low), high) for name, (low, high) in _HEALTH_BOUNDS.items()}
    return check.model_copy(update=clamped)


def clamp_ulimits(options: ContainerOptions) -> ContainerOptions:
    """Return the options with each ulimit lowered to its maximum, if it has one."""
    ulimits = {name: _clamp_ulimit(limit, _ULIMIT_MAXIMUMS.get(name)) for name, limit in options.ulimits.items()}
    return options.model_copy(update={"ulimits": ulimits})


def describe_clamped_values(components: Iterable[Component]) -> list[str]:
    """Return a plan note for each declared value that is out of range, with the value that is used instead."""
    notes = []
    for component in components:
        if check := clamp_health_check(component.health):
            notes += [
                f"{component.name}.health.{name.removesuffix('_s')} is out of range; "
                f"using {getattr(check, name):g}{'s' if name.endswith('_s') else ''}"
                for name in _HEALTH_BOUNDS
                if getattr(check, name) != getattr(component.health, name)
            ]
        notes += [
            f"{component.name}: ulimit {name} is out of range; using at most {_ULIMIT_MAXIMUMS[name]}"
            for name, limit in clamp_ulimits(component.container).ulimits.items()
            if limit != component.container.ulimits[name]
        ]
    return notes


def _clamp_ulimit(limit: Ulimit, maximum: int | None) -> Ulimit:
    if maximum is None:
        return limit
    soft, hard = (maximum if value < 0 else min(value, maximum) for value in (limit.soft, limit.hard))
    return Ulimit(soft=soft, hard=hard)
