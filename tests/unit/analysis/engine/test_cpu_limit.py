"""The CPU request and limit that files and overrides give to a component."""

import pytest

from iarnet.analysis.engine import analyze
from iarnet.analysis.in_memory_source_tree import InMemorySourceTree
from iarnet.analysis.overrides import apply_overrides
from iarnet.errors import IarnetError
from iarnet.models.app import AppOverrides


def compose(fields: str) -> dict[str, str]:
    return {"compose.yaml": f"services:\n  web: {{image: nginx, {fields}}}\n"}


def declare(resources: str) -> dict[str, str]:
    return {"iarnet.yaml": f"components:\n  web: {{image: nginx, resources: {{{resources}}}}}\n"}


def read_cpu(files: dict[str, str], overrides: dict[str, str]) -> tuple[int, int]:
    [web] = apply_overrides(analyze(InMemorySourceTree(files)), AppOverrides(values=overrides)).components
    return web.resources.cpu_millis, web.resources.get_cpu_limit(web.container.cpu_limit_millis)


@pytest.mark.parametrize(
    ("files", "overrides", "expected"),
    [
        (declare("cpu: 0.1"), {}, (100, 1000)),
        (declare("cpu: 0.5, cpu_limit: 2"), {}, (500, 2000)),
        (declare("cpu_limit: 50m"), {}, (50, 50)),
        (compose("cpus: 0.5"), {}, (500, 500)),
        (compose("deploy: {resources: {reservations: {cpus: 0.5}}}"), {}, (500, 1000)),
        (compose("deploy: {resources: {reservations: {cpus: 0.5}, limits: {cpus: 2}}}"), {}, (500, 2000)),
        (compose("cpus: 0.5") | declare("cpu: 2"), {}, (2000, 2000)),
        (compose("cpus: 0.5"), {"web.cpu": "0.8"}, (800, 800)),
        (compose("cpus: 0.5"), {"web.cpu_limit": "0"}, (500, 1000)),
        (declare("cpu: 2"), {"web.cpu_limit": "0.5"}, (500, 500)),
    ],
)
def test_request_and_limit(files: dict[str, str], overrides: dict[str, str], expected: tuple[int, int]) -> None:
    assert read_cpu(files, overrides) == expected


@pytest.mark.parametrize(
    ("resources", "message"), [("cpu: 1, cpu_limit: 0.5", "lower than cpu"), ("cpu_limit: 0.0001", "between 10m")]
)
def test_impossible_limit_is_refused(resources: str, message: str) -> None:
    with pytest.raises(IarnetError, match=message):
        read_cpu(declare(resources), {})
