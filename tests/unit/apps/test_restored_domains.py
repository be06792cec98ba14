"""The domains that a restored application gets."""

from datetime import UTC, datetime
from pathlib import Path

from iarnet.apps.recreation.adaptation import omit_borrowed_domains
from iarnet.models.app_configuration import AppConfiguration
from iarnet.models.app_traffic import AppTraffic, BorrowedTraffic
from iarnet.models.domains import DomainSpec, ServedDomain
from iarnet.models.source import GitSource
from iarnet.monitoring.provider_monitor import ProviderMonitor
from iarnet.providers.memory.provider import MemoryProvider
from iarnet.traffic.gateway.noop import NoopGateway
from tests.support.stores import new_store

NOW = datetime(2026, 1, 1, tzinfo=UTC)


async def test_copy_does_not_take_a_domain_that_the_node_serves_for_its_original(tmp_path: Path) -> None:
    store = await new_store(tmp_path / "iarnet.db", lambda: NOW)
    served, free = (DomainSpec(host=host, component="web") for host in ("notes.test", "other.test"))
    await ProviderMonitor(MemoryProvider("one"), store, "here", lambda: NOW, NoopGateway()).measure()
    domains = (ServedDomain(spec=served, requested_at=NOW),)
    await store.traffic.put_borrowed(
        BorrowedTraffic(
            name="notes-1", app="notes", provider_id="one", epoch=1, version=1, traffic=AppTraffic(), domains=domains
        )
    )
    saved = AppConfiguration(source=GitSource(url="https://example.com/notes"), domains=(served, free))

    restored, (note,) = await omit_borrowed_domains(store, "notes-old", saved)
    await store.aclose()

    assert restored.domains == (free,)
    assert "`iarnet domains create -a notes-old notes.test web`" in note
