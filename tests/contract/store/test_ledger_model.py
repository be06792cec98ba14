"""Stateful property test of the ledger against an in-memory reference model."""

import asyncio
import itertools
from datetime import timedelta
from typing import Any

import pytest
from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, invariant, rule, run_state_machine_as_test

from iarnet.errors import InsufficientCapacity, NotFound
from iarnet.models.lease import HostPort, Lease
from iarnet.models.resources import Resources
from iarnet.store.base import Store
from iarnet.store.factory import open_store
from tests.contract.store.builders import ManualClock, lease
from tests.support.hypothesis_settings import SEARCH_TIMEOUT_S, search_settings

IDS = st.sampled_from("abcd")
PROVIDERS = st.sampled_from(["box", "cloud"])
AMOUNTS = st.builds(
    Resources, memory_bytes=st.integers(0, 4), storage_bytes=st.integers(0, 2), cpu_millis=st.integers(0, 9)
)
REQUESTS = st.lists(st.tuples(IDS, PROVIDERS, AMOUNTS, st.sampled_from([None, 5, 60])), min_size=1, max_size=3)
KEYS = st.sampled_from(["web/80/tcp", "api/80/tcp", "api/80/udp"])
HOST_PORTS = st.tuples(st.integers(1, 3), st.sampled_from(["tcp", "udp"]))
APPS = st.sampled_from(["shop", "other"])


class LedgerMachine(RuleBasedStateMachine):
    runner: asyncio.Runner
    store: Store
    clock: ManualClock
    examples = itertools.count()

    def __init__(self) -> None:
        super().__init__()
        self.prefix = f"{next(self.examples)}-"
        self.rows: dict[str, Lease] = {}
        self.held: dict[tuple[str, HostPort], tuple[str, str]] = {}

    @rule(requested=REQUESTS, limit=AMOUNTS)
    def reserve(self, requested: list[tuple[str, str, Resources, int | None]], limit: Resources) -> None:
        leases = {self.prefix + name: self._lease(name, *rest) for name, *rest in requested}
        known = self._purged({one.provider_id for one in leases.values()})
        fits = all(
            self._fits(provider, leases, known, limit) for provider in {o.provider_id for o in leases.values()}
        )
        limits = {self.prefix + provider: limit for provider in ("box", "cloud")}
        try:
            self._run(self.store.ledger.reserve(list(leases.values()), limits))
        except InsufficientCapacity:
            assert not fits
            return
        assert fits
        for name, one in leases.items():
            active = name in known and self._is_unexpired(known[name]) and known[name].state == "active"
            known[name] = one.model_copy(update={"state": "active", "expires_at": None}) if active else one
        self.rows = known

    @rule(name=IDS)
    def activate(self, name: str) -> None:
        try:
            self._run(self.store.ledger.activate(self.prefix + name))
        except NotFound:
            assert self.prefix + name not in self.rows
            return
        row = self.rows[self.prefix + name]
        self.rows[row.id] = row.model_copy(update={"state": "active", "expires_at": None})

    @rule(names=st.sets(IDS))
    def release(self, names: set[str]) -> None:
        self._run(self.store.ledger.release([self.prefix + name for name in names]))
        for name in names:
            self.rows.pop(self.prefix + name, None)

    @rule(seconds=st.sampled_from([1, 5, 60]))
    def wait(self, seconds: int) -> None:
        self.clock.advance(seconds)

    @rule(provider=PROVIDERS, app=APPS, key=KEYS, host_port=HOST_PORTS)
    def claim(self, provider: str, app: str, key: str, host_port: HostPort) -> None:
        holder = (self.prefix + app, key)
        got = self._run(self.store.ledger.claim_port(self.prefix + provider, *holder, host_port))
        assert got == (self.held.get((provider, host_port), holder) == holder)
        if got:
            self.held = {k: v for k, v in self.held.items() if (k[0], v) != (provider, holder)}
            self.held[provider, host_port] = holder

    @rule(app=APPS, keep=st.sets(st.tuples(PROVIDERS, KEYS)))
    def release_ports(self, app: str, keep: set[tuple[str, str]]) -> None:
        kept = {(self.prefix + provider, key) for provider, key in keep}
        self._run(self.store.ledger.release_ports(self.prefix + app, kept))
        self.held = {k: v for k, v in self.held.items() if v[0] != self.prefix + app or (k[0], v[1]) in keep}

    @invariant()
    def matches_model(self) -> None:
        for provider in ("box", "cloud"):
            counted = [
                one
                for one in self.rows.values()
                if one.provider_id == self.prefix + provider and self._is_unexpired(one)
            ]
            listed = self._run(self.store.ledger.list_leases(self.prefix + provider))
            assert listed == sorted(counted, key=lambda one: one.id)
            ports = self._run(self.store.ledger.list_ports(self.prefix + provider))
            assert ports == {
                host_port: holder for (where, host_port), holder in self.held.items() if where == provider
            }

    def _lease(self, name: str, provider: str, amount: Resources, ttl_s: int | None) -> Lease:
        expires = None if ttl_s is None else self.clock.now + timedelta(seconds=ttl_s)
        return lease(self.prefix + name, provider_id=self.prefix + provider, resources=amount, expires_at=expires)

    def _is_unexpired(self, one: Lease) -> bool:
        return one.state == "active" or one.expires_at is None or one.expires_at > self.clock.now

    def _purged(self, providers: set[str]) -> dict[str, Lease]:
        return {k: v for k, v in self.rows.items() if v.provider_id not in providers or self._is_unexpired(v)}

    def _fits(self, provider: str, requested: dict[str, Lease], known: dict[str, Lease], limit: Resources) -> bool:
        def total(rows: list[Lease], resource: str) -> int:
            return sum(getattr(one.resources, resource) for one in rows if one.provider_id == provider)

        others = [one for name, one in known.items() if name not in requested]
        before = [one for name, one in known.items() if name in requested and self._is_unexpired(one)]
        return all(
            total(list(requested.values()), resource)
            <= max(getattr(limit, resource) - total(others, resource), total(before, resource))
            for resource in ("memory_bytes", "storage_bytes", "gpu_millis")
        )

    def _run(self, call: Any) -> Any:
        return self.runner.run(call)


@pytest.mark.search
@pytest.mark.timeout(SEARCH_TIMEOUT_S)
def test_ledger_matches_reference_model(url: str) -> None:
    """Fewer examples on PostgreSQL: the statements are the same, and each takes three times as long."""
    clock = ManualClock()
    with asyncio.Runner() as runner:
        store = runner.run(open_store(url, clock))
        machine = type("Machine", (LedgerMachine,), {"runner": runner, "store": store, "clock": clock})
        run_state_machine_as_test(
            machine,
            settings=search_settings(default=50, deep=2_000, steps=15)
            if url.startswith("sqlite")
            else search_settings(default=20, deep=500, steps=15),
        )
        runner.run(store.aclose())
