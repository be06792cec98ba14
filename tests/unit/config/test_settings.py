from pathlib import Path

import pytest

from iarnet.config.settings import (
    Settings,
    derive_node_name,
    get_config_value,
    list_config_keys,
    load_settings,
)
from iarnet.config.sources import mask_secrets
from iarnet.errors import InvalidConfig
from iarnet.models.resources import Resources

HOME = {"HOME": "/home/ann"}


@pytest.fixture
def load(tmp_path):
    def from_text(text: str = "", environ: dict | None = None, **flags):
        file = tmp_path / "config.yaml"
        file.write_text(text)
        return load_settings(file, HOME | (environ or {}), flags)

    return from_text


@pytest.mark.parametrize(
    ("text", "line", "message", "hint"),
    [
        ("mode: x\nlissen_addr: ':1'", 2, "Unknown key `lissen_addr`", "`listen_addr`"),
        ("logging:\n  rotation:\n    maxsize: 1", 3, "`logging.rotation.maxsize`", "`logging.rotation.maxSize`"),
        ("max_bytes: 1", 1, "Unknown key `max_bytes`", "`git.max_bytes`"),
        ("resource_limits:\n  memory_bytes: 1", 2, "Unknown key", "`resource_limits.memory`"),
        ("zzz: 1", 1, "Unknown key `zzz`", "`iarnet node config` to list"),
        ("mode: a\nmode: b", 2, "Duplicate key `mode`", ":1"),
        ("mode: swarm", 1, "must be '', 'standalone' or 'k8s', not \"swarm\"", ""),
        ("listen_addr: '8083'", 1, "must look like :8083", ""),
        ("listen_addr: ':99999'", 1, "must look like", ""),
        ("\nlisten_addr: 8083", 2, "(put it in quotes), not 8083", ""),
        ("initial_peers: a:1", 1, "must be a list", ""),
        ("initial_peers: [':1']", 1, "must include a host", ""),
        ("resource_limits: 4", 1, "`resource_limits` must be a section, not a single value", ""),
        ("resource_limits: [4]", 1, "must be a section, not a list", ""),
        ("resource_limits:\n  cpu: -1", 2, "`resource_limits.cpu` must be a number such as 8", ""),
        ("resource_limits:\n  memory: lots", 2, "must be a size such as 16Gi", ""),
        ("- a", 1, "must be a mapping, not a list", ""),
        ("mode: [", 1, "Invalid YAML", ""),
        ("mode: !!python/object:os.system x", 1, "Invalid YAML", ""),
        ("docker:\n  network_pool: 10.0.0.0/25", 2, "a /24 or larger", ""),
        ("docker:\n  publish_ports: 30000-20000", 2, "must be a range", ""),
        ("docker: {publish_address: here}", 1, "must be an IP address", ""),
        ("gateway:\n  acme:\n    directory: http://ca", 3, "must be a URL that starts with https://", ""),
        ("git:\n\n  timeout_s: 0", 3, "must be greater than 0, not 0", ""),
        ("insecure_listen: maybe", 1, "must be a valid boolean", ""),
        ("builds:\n  args: {A: 1}", 2, "`builds.args.A` must be a valid string (put it in quotes)", ""),
        ("builds:\n  args: [A]", 2, "must be a mapping", ""),
        ("tls:\n  enabled: true\n  key_file: key", 2, "requires both cert_file and key_file", ""),
        ("base_domain: '*.example.org'", 1, "must be a domain name", ""),
        ("base_domain: lab.internal", 1, "requires tls.enabled", ""),
        (
            "base_domain: a.test\ntls: {enabled: true}\ndocker: {host_network: false}\ngateway: {remote: false}",
            1,
            "requires gateway.remote",
            "",
        ),
        ("base_domain: example.org\ntls: {enabled: true}", 1, "requires gateway.acme.agree", ""),
        ("node_name: My_Node", 1, "`node_name`", ""),
        ("database_url: mysql://u:pw@h/x", 1, "must start with sqlite://", ""),
    ],
)
def test_invalid_file_error_names_key_line_and_rule(load, tmp_path, text, line, message, hint):
    with pytest.raises(InvalidConfig) as raised:
        load(text)
    assert message in raised.value.message
    assert raised.value.where == f"{tmp_path / 'config.yaml'}:{line}"
    assert hint in raised.value.hint


def test_reports_all_invalid_values_together(load):
    with pytest.raises(InvalidConfig) as raised:
        load("mode: x\ngit: {max_files: 0}")
    assert "`mode`" in raised.value.message
    assert "`git.max_files`" in raised.value.message
    assert raised.value.message.count("\n") == 1


def test_error_masks_password(load):
    with pytest.raises(InvalidConfig) as raised:
        load("database_url: mysql://ann:hunter2@h/x")
    assert "hunter2" not in str(raised.value.details())


@pytest.mark.parametrize(
    ("name", "text", "message", "hint"),
    [
        ("IARNET_LOGGING_LEVEL", "info", "Unknown key `IARNET_LOGGING_LEVEL`", "`IARNET_LOGGING__LEVEL`"),
        ("IARNET_CPUS_LIMIT", "1", "Unknown key", "`IARNET_CPU_LIMIT`"),
        ("IARNET_MODE", "swarm", "must be ''", ""),
        ("IARNET_CPU_LIMIT", "many", "`resource_limits.cpu` must be a number", ""),
        ("IARNET_BUILDS__NETWORK", "builds", "'host' or 'none'", ""),
        ("IARNET_BUILDS__ALLOWED_HOSTS", "https://a.internal", "must be a host", ""),
        ("IARNET_BUILDS__ARGS", "A", "`A` has no value", "NAME=value"),
        ("IARNET_BUILDS__ARGS", "{", "Invalid JSON", ""),
        ("IARNET_BUILDS__ARGS__A__B", "x", "Unknown key", ""),
    ],
)
def test_invalid_variable_error_names_the_variable(load, name, text, message, hint):
    with pytest.raises(InvalidConfig) as raised:
        load(environ={name: text})
    assert message in raised.value.message
    assert raised.value.where == name
    assert hint in raised.value.hint


def test_rejects_unknown_flag_and_unreadable_file(load, tmp_path):
    with pytest.raises(InvalidConfig, match="Unknown key `listn_addr`"):
        load(listn_addr=":1")
    with pytest.raises(InvalidConfig, match="file does not exist"):
        load_settings(tmp_path / "none.yaml", HOME, {})
    with pytest.raises(InvalidConfig, match="Cannot read"):
        load_settings(tmp_path, HOME, {})
    (tmp_path / "latin.yaml").write_bytes(b"mode: \xff")
    with pytest.raises(InvalidConfig, match="Cannot read"):
        load_settings(tmp_path / "latin.yaml", HOME, {})


def test_flags_win_over_variables_over_the_file_over_defaults(load, tmp_path):
    text = "listen_addr: ':1'\npeer_listen_addr: ':2'\ngit:\n  max_files: 3\n"
    loaded = load(text, {"IARNET_LISTEN_ADDR": ":11", "IARNET_PEER_LISTEN_ADDR": ":12"}, listen_addr=":21", mode=None)
    settings, origins = loaded.settings, loaded.origins
    assert (settings.listen_addr, settings.peer_listen_addr, settings.git.max_files) == (":21", ":12", 3)
    assert str(origins["listen_addr"]) == "--listen-addr"
    assert str(origins["peer_listen_addr"]) == "IARNET_PEER_LISTEN_ADDR"
    assert str(origins["git.max_files"]) == f"{tmp_path / 'config.yaml'}:4"
    assert origins["mode"].source == "default"
    assert list(origins) == list(list_config_keys())


def test_the_documented_file_and_variables(load):
    text = """
mode: ""
listen_addr: ":8083"
peer_listen_addr: ":50051"
initial_peers: ["peer2.example.com:50051", "peer3.example.com:50051"]
resource_limits:
  cpu: "8"
  memory: "16Gi"
  gpu: "4"
workspace_dir: "../workspaces"
logging:
  level: info
  format: json
  output: stdout
  rotation:
    maxSize: 100MB
    maxAge: 30
    maxBackups: 10
    compress: true
"""
    environ = {
        "IARNET_MODE": "standalone",
        "IARNET_LISTEN_ADDR": ":8080",
        "IARNET_PEER_LISTEN_ADDR": ":50052",
        "IARNET_CPU_LIMIT": "16",
        "IARNET_MEMORY_LIMIT": "32Gi",
        "IARNET_GPU_LIMIT": "8",
        "IARNET_WORKSPACE_DIR": "/var/lib/iarnet/workspaces",
    }
    plain, varied = load(text).settings, load(text, environ).settings
    assert plain.resource_limits.model_dump(exclude_none=True, by_alias=False) == {
        "cpu_millis": 8000,
        "memory_bytes": 16 * 1024**3,
        "gpu_millis": 4000,
    }
    assert plain.logging.rotation.max_size_bytes == 100_000_000
    assert plain.initial_peers == ("peer2.example.com:50051", "peer3.example.com:50051")
    assert varied.mode == "standalone"
    assert varied.resource_limits.cpu_millis == 16000
    assert varied.resource_limits.memory_bytes == 32 * 1024**3
    assert varied.workspace_dir == Path("/var/lib/iarnet/workspaces")


def test_relative_paths_in_a_file_are_relative_to_it(load, tmp_path):
    assert load("workspace_dir: ../workspaces").settings.workspace_dir == tmp_path.parent / "workspaces"
    assert load("data_dir: data").settings.workspace_dir == tmp_path / "data" / "workspaces"
    assert load(environ={"IARNET_DATA_DIR": "data"}).settings.data_dir == Path.cwd() / "data"


def test_parses_yaml_cores_and_collections_from_variables(load):
    assert load("resource_limits: {cpu: 8, gpu: 0.5}").settings.resource_limits.cpu_millis == 8000
    assert load("sharing: {gpu: 2}").settings.sharing.gpu_millis == 2000
    environ = {
        "IARNET_INITIAL_PEERS": "a:1, b:2",
        "IARNET_ALLOWED_HOSTS": '["x.example"]',
        "IARNET_BUILDS__ARGS": "A=1,B=2",
        "IARNET_BUILDS__ARGS__Case": "kept",
        "IARNET_LOGGING__ROTATION__MAX_SIZE": "1Mi",
        "IARNET_GIT__ALLOW_FILE": "true",
    }
    settings = load(environ=environ).settings
    assert settings.initial_peers == ("a:1", "b:2")
    assert settings.allowed_hosts == ("x.example",)
    assert settings.builds.args == {"A": "1", "B": "2", "Case": "kept"}
    assert settings.logging.rotation.max_size_bytes == 1024**2
    assert settings.git.allow_file is True


def test_ignores_non_configuration_variables(load):
    links = {
        "IARNET_PORT": "tcp://10.0.0.1:8083",
        "IARNET_SERVICE_HOST": "10.0.0.1",
        "IARNET_SERVICE_PORT_HTTP": "8083",
        "IARNET_PORT_8083_TCP_ADDR": "10.0.0.1",
        "IARNET_TOKEN": "t",
        "IARNET_SERVER": "s",
        "IARNET_MODE": "",
    }
    assert load("mode: k8s", links).settings.mode == "k8s"


def test_an_empty_section_and_a_key_without_value_mean_the_default(load):
    settings = load("temporal:\nlisten_addr:\n# nothing\n").settings
    assert (settings.listen_addr, settings.temporal.namespace) == (":8083", "iarnet")


def test_an_address_without_host_is_loopback_until_tls_or_insecure_listen(load, tmp_path):
    assert str(load().settings.api_address) == "127.0.0.1:8083"
    assert str(load("listen_addr: '10.1.2.3:1'").settings.api_address) == "10.1.2.3:1"
    assert str(load("listen_addr: '[::1]:1'").settings.api_address) == "[::1]:1"
    assert str(load("insecure_listen: true").settings.peer_address) == "0.0.0.0:50051"
    assert str(load("tls: {enabled: true, cert_file: c, key_file: k}").settings.api_address) == "0.0.0.0:8083"


def test_grpc_has_the_tls_of_the_api_unless_it_has_its_own(load, tmp_path):
    shared = load("tls: {enabled: true, cert_file: c, key_file: k}").settings
    assert (shared.grpc_tls.cert_file, str(shared.peer_address)) == (tmp_path / "c", "0.0.0.0:50051")
    own = load("grpc: {tls: {enabled: true, cert_file: d, key_file: l}}").settings
    assert (own.grpc_tls.cert_file, str(own.peer_address)) == (tmp_path / "d", "0.0.0.0:50051")
    assert (own.tls.enabled, str(own.api_address)) == (False, "127.0.0.1:8083")
    assert load("peer_listen_addr: none").settings.peer_address is None
    with pytest.raises(InvalidConfig, match=r"grpc.tls"):
        load("grpc: {tls: {enabled: true}}")


@pytest.mark.parametrize("entry", ["0.0.0.0/0", "proxy.example.org", "192.0.2.1/24"])
def test_rejects_invalid_trusted_proxies(load, entry):
    with pytest.raises(InvalidConfig, match="trusted_proxies"):
        load(f"gateway: {{trusted_proxies: [{entry}]}}")


@pytest.mark.parametrize("text", ["address: nowhere", "address: ':70'", "timeout_s: 91", "timeout_s: 0"])
def test_rejects_invalid_external_analyzer_settings(load, text):
    with pytest.raises(InvalidConfig, match="analysis"):
        load(f"analysis: {{{text}}}")


def test_remote_analyzer_token_requires_tls(load):
    assert load("analysis: {address: '127.0.0.1:7', token_file: t}").settings.analysis.token_file
    assert load("analysis: {address: 'a:7', token_file: t, tls: {enabled: true}}").settings.analysis.token_file
    with pytest.raises(InvalidConfig, match="not sent in plaintext"):
        load("analysis: {address: 'a:7', token_file: t}")


def test_finds_file_in_data_directory(tmp_path):
    environ = HOME | {"IARNET_DATA_DIR": str(tmp_path)}
    assert load_settings(None, environ, {}).settings.mode == ""
    (tmp_path / "config.yaml").write_text("mode: k8s")
    assert load_settings(None, environ, {}).settings.mode == "k8s"


def test_relative_program_is_resolved_against_its_file(load, tmp_path):
    settings = load("git: {binary: bin/git}\nbackups: {restic: restic2}").settings
    assert (settings.git.binary, settings.backups.restic) == (str(tmp_path / "bin/git"), "restic2")


def test_only_data_directory_is_required(tmp_path):
    settings = Settings(data_dir=tmp_path)
    assert settings.database_url == f"sqlite:///{tmp_path}/iarnet.db"
    assert settings.secrets.key_file == tmp_path / "secrets.key"
    assert settings.system_reserve.to_resources() == Resources(
        cpu_millis=250, memory_bytes=512 * 1024**2, storage_bytes=2 * 1024**3
    )
    assert settings.docker.port_range == range(20000, 30000)
    assert Settings.model_validate_json(settings.model_dump_json()) == settings


def test_xdg_decides_the_data_directory(tmp_path):
    assert load_settings(None, HOME, {}).settings.data_dir == Path("/home/ann/.local/share/iarnet")
    loaded = load_settings(None, {"XDG_DATA_HOME": "/x"}, {})
    assert loaded.settings.data_dir == Path("/x/iarnet")


def test_file_overrides_docker_host_variable(load):
    environ = {"DOCKER_HOST": "unix:///rootless.sock"}
    loaded = load(environ=environ)
    assert loaded.settings.docker.host == "unix:///rootless.sock"
    assert str(loaded.origins["docker.host"]) == "DOCKER_HOST"
    assert load("docker: {host: none}", environ).settings.docker.host == "none"


def test_limits_cap_each_resource_independently(load):
    total = Resources(cpu_millis=4000, memory_bytes=100, gpu_millis=0)
    limits = load("resource_limits: {cpu: 2, memory: 1Gi}").settings.resource_limits
    assert limits.to_provider_limits().cap(total) == Resources(cpu_millis=2000, memory_bytes=100)


def test_formats_values_as_in_a_file(load):
    settings = load("resource_limits: {cpu: 500m, memory: 1.5Gi}").settings
    written = {key: get_config_value(settings, key) for key in list_config_keys()}
    assert written["resource_limits.cpu"] == "0.5"
    assert written["resource_limits.memory"] == "1.5Gi"
    assert written["logging.rotation.maxSize"] == "100M"


def test_secrets_are_mask_secrets():
    assert mask_secrets("postgresql://ann:hunter2@db/x") == "postgresql://ann:***@db/x"
    assert mask_secrets({"NPM_TOKEN": "x", "DEBUG": "1"}) == {"NPM_TOKEN": "***", "DEBUG": "1"}
    assert mask_secrets("http://proxy:3128") == "http://proxy:3128"


@pytest.mark.parametrize(
    ("host", "name"), [("Ann's MacBook.local", "ann-s-macbook"), ("___", "node"), ("x" * 80, "x" * 40), ("", "node")]
)
def test_node_names(host, name):
    assert derive_node_name(host) == name


def test_every_setting_is_documented():
    text = (Path(__file__).parents[3] / "docs" / "configuration.md").read_text()
    rows = [f"| `{key}` |" for key in list_config_keys()]
    assert [row for row in rows if row not in text] == []
    described = [line.split("`")[1] for line in text.splitlines() if line.startswith("| `")]
    assert [key for key in described if key not in list_config_keys() and not key.startswith("IARNET_")] == []
    assert all(f.description and f.description in text for f in list_config_keys().values())


def test_temporal_api_key_requires_tls(tmp_path):
    flags = {"data_dir": str(tmp_path), "temporal.api_key_file": "/run/key"}
    with pytest.raises(InvalidConfig, match=r"requires tls\.enabled") as raised:
        load_settings(None, {}, flags)
    assert "temporal" in raised.value.message
    settings = load_settings(None, {}, flags | {"temporal.tls.enabled": True}).settings
    assert str(settings.temporal.api_key_file) == "/run/key"


@pytest.mark.parametrize("token", ["iarnet1.truncated", "without-its-prefix"])
def test_malformed_join_token_is_masked(tmp_path, token):
    environ = {"HOME": str(tmp_path), "IARNET_NETWORK__JOIN_TOKEN": token}
    settings = load_settings(None, environ, {}).settings
    assert get_config_value(settings, "network.join_token") == "***"
    assert token not in repr(settings) + settings.model_dump_json()


def test_empty_join_token_is_unset(tmp_path):
    environ = {"HOME": str(tmp_path), "IARNET_NETWORK__JOIN_TOKEN": ""}
    assert load_settings(None, environ, {}).settings.network.join_token is None
