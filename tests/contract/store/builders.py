"""Builders of test values for the store."""

import itertools
from datetime import UTC, datetime, timedelta
from typing import Any

from iarnet.models.activity_io import BeginChangeInput
from iarnet.models.app import Revision
from iarnet.models.component import Component, EnvVar, HealthCheck, Port, Volume
from iarnet.models.edge import Edge
from iarnet.models.instance import Instance, InstanceSpec, PortBinding
from iarnet.models.lease import Lease
from iarnet.models.provider import ProviderHealth, ProviderInfo, ProviderState
from iarnet.models.resources import MIB, Capacity, Resources
from iarnet.models.source import GitSource, SourceSnapshot

GIT = GitSource(url="https://example.org/shop.git")
COMMIT, TREE = "a" * 40, "b" * 40
NAME = "iarnet-shop-web-r1-0"

_runs = itertools.count(1)


class ManualClock:
    """A clock that advances only when a test tells it to."""

    def __init__(self) -> None:
        self.now = datetime(2025, 3, 30, 1, 30, tzinfo=UTC)

    def __call__(self) -> datetime:
        return self.now

    def advance(self, seconds: float) -> None:
        self.now += timedelta(seconds=seconds)


def begin_input(**values: Any) -> BeginChangeInput:
    """Return a `BeginChangeInput` with a unique run ID, unless `run_id` is given."""
    return BeginChangeInput(
        **{"app": "shop", "cause": "deploy", "workflow_id": "change.shop", "run_id": f"run-{next(_runs)}"} | values
    )


def source(fetched_at: datetime, **values: Any) -> SourceSnapshot:
    return SourceSnapshot(
        **{"app": "shop", "git": GIT, "commit": COMMIT, "tree": TREE, "fetched_at": fetched_at} | values
    )


def component(name: str) -> Component:
    return Component(
        name=name,
        kind="web",
        image="nginx",
        ports=(Port(port=80, publish="auto"),),
        env=(EnvVar(name="URL", value="postgres://app:{secret}@db", secret="shop/db/password"),),
        health=HealthCheck(type="http"),
        volumes=(Volume(name="data", path="/data"),),
    )


def revision(created_at: datetime, number: int = 1, **values: Any) -> Revision:
    defaults = {
        "app": "shop",
        "number": number,
        "commit": COMMIT,
        "tree": TREE,
        "components": (component("web"), component("db")),
        "edges": (Edge(from_="web", to="db", type="database"),),
        "images": {"web": "nginx@sha256:1"},
        "created_at": created_at,
    }
    return Revision(**defaults | values)


def spec(**values: Any) -> InstanceSpec:
    defaults = {
        "name": NAME,
        "app": "shop",
        "component": "web",
        "kind": "web",
        "owner": "node",
        "revision": 1,
        "replica": 0,
        "epoch": 1,
        "image": "nginx",
        "ports": (PortBinding(port=80, host_port=8080),),
    }
    return InstanceSpec(**defaults | values)


def instance(**values: Any) -> Instance:
    defaults = {
        "name": NAME,
        "app": "shop",
        "component": "web",
        "provider_id": "box",
        "spec_hash": spec().spec_hash,
        "state": "running",
        "epoch": 1,
    }
    return Instance(**defaults | values)


def lease(name: str, *, mib: int = 1, **values: Any) -> Lease:
    defaults = {
        "id": name,
        "provider_id": "box",
        "app": "shop",
        "component": "web",
        "instance": name,
        "resources": Resources(memory_bytes=mib * MIB),
        "state": "reserved",
    }
    return Lease(**defaults | values)


def provider_state(clock: ManualClock) -> ProviderState:
    nothing = Resources()
    return ProviderState(
        info=ProviderInfo(id="box", name="Box", type="docker"),
        status="active",
        capacity=Capacity(total=nothing, used=nothing, available=nothing),
        health=ProviderHealth(reachable=True),
        seen_at=clock.now,
    )
