"""Kafka listeners that advertise `localhost`."""

import pytest

from iarnet.analysis.engine import analyze
from iarnet.analysis.in_memory_source_tree import InMemorySourceTree

PACKAGE = '{"scripts": {"start": "node index.js"}, "dependencies": {"kafkajs": "2"}}'


@pytest.mark.parametrize(
    ("declared", "advertised", "address"),
    [
        ("PLAINTEXT://localhost:9092", "PLAINTEXT://broker:9092", "broker:9092"),
        ("IN://broker:29092,OUT://localhost:9092", "IN://broker:29092,OUT://localhost:9092", "broker:29092"),
    ],
)
def test_clients_get_a_reachable_broker_address(declared: str, advertised: str, address: str) -> None:
    broker = f"{{image: 'confluentinc/cp-kafka:7', environment: {{KAFKA_ADVERTISED_LISTENERS: '{declared}'}}}}"
    files = {
        "compose.yml": f"services: {{broker: {broker}}}",
        "orders/package.json": PACKAGE,
        "orders/index.js": "new Kafka({ brokers: process.env.KAFKA_BROKERS.split(',') })",
    }
    found = {component.name: component for component in analyze(InMemorySourceTree(files)).components}
    values = {name: {v.name: v.value for v in component.env} for name, component in found.items()}
    assert values["broker"]["KAFKA_ADVERTISED_LISTENERS"] == advertised
    assert values["orders"]["KAFKA_BROKERS"] == address
