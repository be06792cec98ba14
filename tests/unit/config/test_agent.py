"""The `agent` section, and the documented configuration that it is part of."""

import pytest

from iarnet.config.settings import load_settings
from iarnet.errors import InvalidConfig

DOCUMENTED = """
agent:
  address: "0.0.0.0"
  port: 8080
  node_id: ""      # generated
  node_name: ""     # the host name
  region: "default"
  datacenter: "dc1"

discovery:
  enabled: false   # a single node
  servers: []

resources:
  cpu: true
  memory: true
  disk: true
  network: true
  interval: "10s"

tasks:
  max_concurrent: 10
  timeout: "5m"
  cleanup: true
"""


def load(tmp_path, text, **environ):
    (tmp_path / "config.yaml").write_text(text)
    return load_settings(tmp_path / "config.yaml", {"HOME": str(tmp_path), **environ}, {})


def test_documented_section_sets_the_listen_address(tmp_path):
    loaded = load(tmp_path, DOCUMENTED, IARNET_NODE_NAME="alpha")
    assert (str(loaded.settings.api_address), loaded.settings.node_name) == ("0.0.0.0:8080", "alpha")
    assert str(loaded.origins["listen_addr"]) == f"{tmp_path / 'config.yaml'}:4"


def test_documented_configuration_sets_the_durations(tmp_path):
    settings = load(tmp_path, DOCUMENTED).settings
    assert (settings.resources.interval_s, settings.tasks.timeout_s, settings.discovery.enabled) == (10, 300, False)


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("agent: {port: 9000}", "127.0.0.1:9000"),
        ("agent: {address: '::1'}", "[::1]:8083"),
        ("{agent: {address: 127.0.0.2}, listen_addr: ':9000'}", "127.0.0.2:9000"),
        ("{agent: {address: 127.0.0.2, port: 9000}, listen_addr: '127.0.0.2:9000'}", "127.0.0.2:9000"),
    ],
)
def test_address_and_port_complete_the_listen_address(tmp_path, text, expected):
    assert str(load(tmp_path, text).settings.api_address) == expected


def test_node_name_is_another_spelling(tmp_path):
    assert load(tmp_path, "agent: {node_name: alpha}").settings.node_name == "alpha"


@pytest.mark.parametrize(
    ("text", "variable", "value"),
    [
        ("agent: {node_name: alpha}", "IARNET_NODE_NAME", "beta"),
        ("agent: {port: 9000}", "IARNET_LISTEN_ADDR", ":9001"),
        ("agent: {address: 0.0.0.0}", "IARNET_LISTEN_ADDR", "127.0.0.1:9001"),
    ],
)
def test_conflict_names_both_origins(tmp_path, text, variable, value):
    with pytest.raises(InvalidConfig, match=rf"`agent\..*config\.yaml:1\), but .* \({variable}\)"):
        load(tmp_path, text, **{variable: value})


@pytest.mark.parametrize(
    "entry", ["port: 70000", "address: 'a b'", "address: 'host:80'", "node_name: A", "region: ''"]
)
def test_invalid_value_is_rejected_with_its_line(tmp_path, entry):
    with pytest.raises(InvalidConfig) as raised:
        load(tmp_path, f"agent:\n  {entry}")
    assert raised.value.where == f"{tmp_path / 'config.yaml'}:2"
