"""The `discovery` section."""

import re
from pathlib import Path

import pytest

from iarnet.config.settings import Settings, get_config_value, load_settings
from iarnet.errors import InvalidConfig

GUIDE = Path(__file__).parents[3] / "docs" / "how-to" / "discover-peers.md"


def load(directory: Path, text: str, **environ: str) -> Settings:
    (directory / "config.yaml").write_text(text)
    return load_settings(directory / "config.yaml", {"HOME": str(directory)} | environ, {}).settings


def test_snippets_of_the_requirements_load_unchanged(tmp_path: Path) -> None:
    text = 'discovery:\n  method: "consul"\n  consul:\n    address: "consul:8500"\n    service_name: "iarnet"\n'
    discovery = load(tmp_path, text).discovery
    assert (discovery.enabled, discovery.method, discovery.consul.address) == (True, ("consul",), "consul:8500")
    assert not load(tmp_path, "discovery:\n  enabled: false\n  servers: []\n").discovery.enabled


def test_snippets_of_the_guide_load(tmp_path: Path) -> None:
    snippets = re.findall(r"```yaml\n(.*?)```", GUIDE.read_text(), re.DOTALL)
    methods = [load(tmp_path, snippet).discovery.method for snippet in snippets]
    assert methods == [(), ("dns",), ("consul",), ("etcd",), ("broadcast",)]


def test_method_takes_one_name_or_several(tmp_path: Path) -> None:
    for text in ("[etcd, consul]", "'etcd, consul'", "[etcd, consul, etcd]"):
        assert load(tmp_path, f"discovery: {{method: {text}}}").discovery.method == ("etcd", "consul")
    assert load(tmp_path, "", IARNET_DISCOVERY__METHOD="etcd,consul").discovery.method == ("etcd", "consul")


@pytest.mark.parametrize(
    ("section", "problem"),
    [
        ("method: dht", "must be 'dns', 'consul', 'etcd' or 'broadcast'"),
        ("consul: {service_name: iarnet}", "`consul` section without effect"),
        ("method: consul, broadcast: {port: 1}", "`broadcast` section without effect"),
        ("method: dns", "requires dns.names"),
        ("method: dns, dns: {names: [nodes.test]}", "a name with a port"),
        ("method: dns, dns: {names: ['a.test:0']}", "a name with a port"),
        ("method: dns, dns: {names: ['a.test:1'], servers: ['ns.test:53']}", "must be an IP address"),
        ("method: consul, consul: {address: consul}", "must be host:port"),
        ("method: consul, consul: {address: 'consul:99999'}", "must be host:port"),
        ("method: consul, consul: {address: 'http://ann:hunter2@consul'}", "must be host:port"),
        ("method: consul, consul: {service_name: ../kv}", "pattern"),
        ("method: consul, consul: {address: 'consul:8500', token: hunter2}", "token is not sent in plaintext"),
        ("method: consul, consul: {token: 'hunter2 '}", "printable ASCII"),
        ("method: consul, consul: {token: [hunter2]}", "valid string"),
        ("method: consul, consul: {tls: {ca_file: ca.pem}}", "requires https://"),
        ("method: etcd, etcd: {endpoints: []}", "at least 1"),
        ("method: etcd, etcd: {password: hunter2}", "both username and password"),
        ("method: etcd, etcd: {tls: {cert_file: a.pem}}", "both cert_file and key_file"),
        ("servers: [':1']", "must include a host"),
    ],
)
def test_invalid_or_ineffective_option_is_an_error(tmp_path: Path, section: str, problem: str) -> None:
    with pytest.raises(InvalidConfig, match=re.escape(problem)) as raised:
        load(tmp_path, f"discovery: {{{section}}}")
    assert raised.value.where.endswith("config.yaml:1")
    assert "hunter2" not in raised.value.message


def test_credentials_are_masked(tmp_path: Path) -> None:
    text = "discovery: {method: [consul, etcd], consul: {token: hunter2}, etcd: {username: ann, password: hunter2}}"
    settings = load(tmp_path, text)
    assert get_config_value(settings, "discovery.consul.token") == "***"
    assert get_config_value(settings, "discovery.etcd.password") == "***"
    assert "hunter2" not in repr(settings) + settings.model_dump_json()
