"""The drain timeout and the stop grace period, from each source."""

import pytest

from iarnet.analysis.engine import analyze
from iarnet.analysis.in_memory_source_tree import InMemorySourceTree
from iarnet.analysis.overrides import apply_overrides, validate_override_values
from iarnet.errors import InvalidComponent, InvalidInput
from iarnet.models.app import AppOverrides
from iarnet.models.container import ContainerOptions

COMPOSE = "services:\n  web: {image: nginx, tty: true, stop_grace_period: 2m, x-iarnet-drain-timeout: 45s}\n"
MANIFEST = "components:\n  web:\n    image: nginx\n"


@pytest.mark.parametrize(
    ("manifest", "overrides", "drain_s", "grace_s"),
    [
        ("", {}, 45, 120),
        ("    stop_grace_period: 10s\n", {}, 45, 10),
        ("    drain_timeout: 0\n    stop_grace_period: 5m\n", {}, 0, 300),
        ("    drain_timeout: 1s\n", {"web.drain_timeout": "3m", "web.stop_grace_period": "30"}, 180, 30),
    ],
)
def test_each_source_replaces_only_the_times_that_it_sets(
    manifest: str, overrides: dict[str, str], drain_s: float, grace_s: float
) -> None:
    analysis = analyze(InMemorySourceTree({"compose.yaml": COMPOSE, "iarnet.yaml": MANIFEST + manifest}))
    [web] = apply_overrides(analysis, AppOverrides(values=overrides)).components
    # A Compose service without ports may be a one-off service.
    assert web.container == ContainerOptions(
        tty=True, restart="on-failure", drain_timeout_s=drain_s, stop_grace_period_s=grace_s
    )


@pytest.mark.parametrize("key", ["drain_timeout", "stop_grace_period"])
@pytest.mark.parametrize("value", ["soon", "11m"])
def test_rejects_invalid_times(key: str, value: str) -> None:
    with pytest.raises(InvalidInput) as override:
        validate_override_values({f"web.{key}": value})
    assert override.value.where == f"web.{key}"
    with pytest.raises(InvalidComponent) as declared:
        analyze(InMemorySourceTree({"iarnet.yaml": f"{MANIFEST}    {key}: {value}\n"}))
    assert declared.value.where == "iarnet.yaml:4"
