"""Only memory that a user or a repository sets as a limit is one."""

import pytest

from iarnet.analysis.engine import analyze
from iarnet.analysis.in_memory_source_tree import InMemorySourceTree
from iarnet.analysis.overrides import apply_overrides
from iarnet.models.app import AppOverrides

DEPLOYMENT = """apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec: {template: {spec: {containers: [{name: web, image: nginx, resources: {%s: {memory: 256Mi}}}]}}}
"""


def compose(fields: str) -> dict[str, str]:
    return {"compose.yaml": f"services:\n  web: {{{fields}}}\n"}


@pytest.mark.parametrize(
    ("files", "overrides", "can_burst"),
    [
        ({"Dockerfile": "FROM nginx\nEXPOSE 80\n"}, {}, True),
        (compose("image: postgres"), {}, True),
        (compose("image: nginx, cpus: 2"), {"web.cpu": "1"}, True),
        (compose("image: nginx, mem_reservation: 256m"), {}, True),
        ({"k8s/web.yaml": DEPLOYMENT % "requests"}, {}, True),
        ({"k8s/web.yaml": DEPLOYMENT % "limits"}, {}, False),
        (compose("image: postgres, mem_limit: 256m"), {}, False),
        (compose("image: nginx, mem_reservation: 64m, mem_limit: 256m"), {}, False),
        (compose("image: nginx"), {"web.memory": "256Mi"}, False),
        (
            compose("image: nginx, mem_reservation: 64m")
            | {"iarnet.yaml": "components:\n  web: {image: nginx, resources: {memory: 256Mi}}\n"},
            {},
            False,
        ),
    ],
)
def test_only_a_declared_limit_is_one(files: dict[str, str], overrides: dict[str, str], can_burst: bool) -> None:
    [web] = apply_overrides(analyze(InMemorySourceTree(files)), AppOverrides(values=overrides)).components
    assert web.memory_burst == can_burst
