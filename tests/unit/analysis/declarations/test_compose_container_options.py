"""Translation of a Compose service's container options, files and volumes."""

import pytest

from iarnet.analysis.base import DeclarationResult
from iarnet.analysis.declarations.compose.reader import ComposeReader
from iarnet.analysis.in_memory_source_tree import InMemorySourceTree
from iarnet.analysis.repo_files import CachedRepoFiles
from iarnet.errors import InvalidComponent
from iarnet.models.component import BuildSpec, Volume
from iarnet.models.container import MAX_FILE_BYTES, ContainerFile, ContainerOptions, Ulimit


def read_compose(text: str, files: dict[str, str] | None = None) -> DeclarationResult:
    declaration = ComposeReader().read(CachedRepoFiles(InMemorySourceTree({"compose.yaml": text, **(files or {})})))
    assert declaration is not None
    return declaration


def service_facts(fields: str, top_level: str = "", files: dict[str, str] | None = None) -> dict[str, object]:
    body = "".join(f"    {line}\n" for line in fields.splitlines())
    return read_compose(f"services:\n  web:\n    image: x\n{body}{top_level}", files).components[0].facts


def warning_codes(declaration: DeclarationResult) -> list[tuple[str, int | None]]:
    return [(warning.code, warning.line) for warning in declaration.warnings]


def test_parses_every_container_option() -> None:
    fields = (
        "network_mode: none\nhostname: front\ndomainname: shop.example\nextra_hosts: ['a:192.0.2.1', b=host-gateway]"
        "\ndns: 192.0.2.2\ndns_search: [corp.example]\ndns_opt: ['ndots:3']\ninit: false\ntty: true\n"
        "stdin_open: true\nstop_signal: sigint\nstop_grace_period: 1m5s\nread_only: true\n"
        "tmpfs: ['/run:size=1m,dev,bind', /tmp]\nshm_size: 2m\npids_limit: 77\n"
        "ulimits: {nproc: 5, nofile: {soft: 1, hard: 2}}\ngroup_add: [4321]\n"
        "sysctls: [net.core.somaxconn=99]\ncap_drop: [CAP_CHOWN]\noom_score_adj: 300\n"
        "runtime: io.containerd.wasmedge.v1\nlabels: {team: shop, iarnet.app: other}\nlabel_file: more.label"
    )
    assert service_facts(fields, files={"more.label": "team=none\nfloor=3\n"})["container"] == ContainerOptions(
        network="none",
        hostname="front",
        domain="shop.example",
        extra_hosts={"a": "192.0.2.1", "b": "host-gateway"},
        dns=("192.0.2.2",),
        dns_search=("corp.example",),
        dns_options=("ndots:3",),
        init=False,
        tty=True,
        stdin=True,
        stop_signal="SIGINT",
        stop_grace_period_s=65,
        read_only=True,
        tmpfs={"/run": "size=1m,dev", "/tmp": ""},
        shm_bytes=2 << 20,
        pids=77,
        ulimits={"nproc": Ulimit(soft=5, hard=5), "nofile": Ulimit(soft=1, hard=2)},
        groups=("4321",),
        sysctls={"net.core.somaxconn": "99"},
        cap_drop=("CHOWN",),
        oom_score=300,
        runtime="io.containerd.wasmedge.v1",
        labels={"team": "shop", "floor": "3"},
    )


def test_clamps_unbounded_options() -> None:
    container = service_facts("pids_limit: -1\nstop_grace_period: 1h\noom_score_adj: -900")["container"]
    assert container == ContainerOptions(pids=4096, stop_grace_period_s=600)
    assert service_facts("deploy: {resources: {limits: {pids: 9}}}")["container"] == ContainerOptions(pids=9)


@pytest.mark.parametrize(
    ("fields", "message"),
    [
        ("extra_hosts: [a]", "not a valid IP address"),
        ("dns: [not-an-address]", "dns"),
        ("hostname: 'a b'", "hostname"),
        ("ulimits: {nofile: {}}", "soft or a hard"),
        ("shm_size: much", "valid memory size"),
        ("secrets: [none]", "not defined in secrets"),
        ("volumes_from: [db]", "unknown service"),
    ],
)
def test_rejects_invalid_options(fields: str, message: str) -> None:
    with pytest.raises(InvalidComponent, match=message) as raised:
        service_facts(fields)
    assert raised.value.where == "compose.yaml:4"


def test_blocks_host_wide_sysctls() -> None:
    declaration = read_compose(
        "services:\n  web:\n    image: x\n    sysctls: {vm.max_map_count: 1, net.core.somaxconn: 2}\n"
    )
    assert warning_codes(declaration) == [("blocked", 4)]
    assert declaration.components[0].facts["container"] == ContainerOptions(sysctls={"net.core.somaxconn": "2"})


def test_gpus_and_jobs() -> None:
    devices = (
        "deploy: {mode: replicated-job, resources: {reservations: {devices: [{capabilities: [gpu], count: 2}]}}}"
    )
    found = service_facts(devices)
    assert (found["kind"], found["resources"].gpu_millis) == ("job", 2000)  # type: ignore[attr-defined]
    assert service_facts("gpus: all")["resources"].gpu_millis == 1000  # type: ignore[attr-defined]
    assert service_facts("cpu_quota: 50000\nmem_reservation: 1m")["resources"].cpu_millis == 500  # type: ignore[attr-defined]


@pytest.mark.parametrize(
    ("quota", "period", "millis"),
    [(50_000, "0", 500), (50_000, "0s", 500), (50_000, "25ms", 2000), (0, "0", 0), (-1, "50000", 0)],
)
def test_zero_cpu_period_and_quota_are_unset(quota: int, period: str, millis: int) -> None:
    reserved = "deploy: {resources: {reservations: {cpus: '0.25'}}}"
    found = service_facts(f"cpu_quota: {quota}\ncpu_period: {period}\n{reserved}")
    assert found["resources"].cpu_millis == 250  # type: ignore[attr-defined]
    assert getattr(found.get("container"), "cpu_limit_millis", 0) == millis


def test_configs_and_secrets_are_files() -> None:
    top_level = (
        "secrets:\n  key: {file: ./key.txt}\n  token: {environment: TOKEN}\n  outside: {external: true}\n"
        "configs:\n  app: {content: 'a = ${WHAT}'}\n"
    )
    fields = (
        "secrets: [key, {source: token, target: api/token, mode: 0440, uid: '7', gid: 8},"
        " {source: outside, target: /o}]\nconfigs: [app]"
    )
    files = {"key.txt": "k\n", ".env": "TOKEN=t\nWHAT=b\n"}
    assert service_facts(fields, top_level, files)["files"] == (
        ContainerFile(name="app", path="/app", value="a = b"),
        ContainerFile(name="key", path="/run/secrets/key", value="k\n"),
        ContainerFile(name="token", path="/run/secrets/api/token", value="t", mode=0o440, uid=7, gid=8),
        ContainerFile(name="outside", path="/o"),
    )
    with pytest.raises(InvalidComponent, match="larger than"):
        service_facts("secrets: [key]", "secrets:\n  key: {file: key}\n", {"key": "x" * (MAX_FILE_BYTES + 1)})


def test_warns_about_secret_file_without_content() -> None:
    text = "services:\n  web:\n    image: x\n    secrets: [key]\nsecrets:\n  key: {file: key.txt}\n"
    [warning] = read_compose(text).warnings
    assert (warning.code, warning.line) == ("file-missing", 4)
    assert "--secret web.file.key=NAME" in warning.message


def test_generates_application_internal_secrets() -> None:
    """Users would have to invent these values before the first start, and services must agree on them."""
    names = ("db_password", "password-salt", "jwt_secret", "smtp_pass", "ldap_password", "stripe")
    listed = ", ".join(names)
    text = f"services:\n  web:\n    image: x\n    secrets: [{listed}]\nsecrets:\n"
    declaration = read_compose(text + "".join(f"  {name}: {{file: ./secrets/{name}.txt}}\n" for name in names))
    files = {file.name: file for file in declaration.components[0].facts["files"]}
    assert [files[name].secret for name in names[:3]] == ["keys/db-password", "keys/password-salt", "keys/jwt-secret"]
    assert (files["smtp_pass"].secret, files["smtp_pass"].value) == (None, "")
    assert [w.message.split("=")[0].rpartition(".")[2] for w in declaration.warnings] == ["ldap_password", "stripe"]


def test_parses_windows_paths() -> None:
    text = (
        "services:\n  db:\n    image: x\n    volumes:\n      - d:\\code\\data:/data\n      - D:/logs:/logs\n"
        "      - d:/named\n      - .\\sql\\first.sql:/first.sql\n"
    )
    declaration = read_compose(text, {"sql/first.sql": "SELECT 1;"})
    assert {volume.path: volume.name for volume in declaration.components[0].facts["volumes"]} == {
        "/data": "folder-d-code-data",
        "/logs": "folder-d-logs",
        "/named": "d",
    }
    assert declaration.components[0].facts["bind_mounts"] == (("sql/first.sql", "/first.sql"),)


def test_directories_outside_repository_become_volumes() -> None:
    text = (
        "services:\n  db:\n    image: x\n    volumes:\n      - ./data:/var/lib/data\n      - ~/more:/more/\n"
        "      - /etc/localtime:/etc/localtime:ro\n      - /var/run/docker.sock:/s\n      - ./gone.conf:/g.conf\n"
        "      - {type: tmpfs, target: /t, tmpfs: {size: 1m, mode: 0700}}\n"
    )
    declaration = read_compose(text, {"data/.gitkeep": ""})
    assert declaration.components[0].facts["volumes"] == (
        Volume(name="folder-data", path="/var/lib/data"),
        Volume(name="folder-more", path="/more"),
    )
    assert declaration.components[0].facts["container"] == ContainerOptions(tmpfs={"/t": "size=1048576,mode=700"})
    assert [(w.code, w.line) for w in declaration.warnings] == [
        ("mount-became-volume", 5),
        ("host-folder", 6),
        ("blocked", 7),
        ("blocked", 8),
        ("not-in-repository", 9),
    ]


@pytest.mark.parametrize("example", ["shop.example.toml", "shop.toml.sample", "shop_template.toml", "other.toml"])
def test_missing_mounted_file_falls_back_to_its_sample(example: str) -> None:
    declaration = read_compose(
        "services:\n  a:\n    image: x\n    volumes: ['./shop.toml:/etc/shop.toml']\n", {example: ""}
    )
    baked = declaration.components[0].facts.get("bind_mounts", ())
    assert [source for source, _ in baked] == [example] * (example != "other.toml")


def test_hidden_data_directory_is_not_treated_as_file() -> None:
    declaration = read_compose("services:\n  a:\n    image: x\n    volumes: ['.shopdata:/data', '.env:/srv/.env']\n")
    assert [volume.path for volume in declaration.components[0].facts["volumes"]] == ["/data"]


def test_skips_mounts_that_the_build_already_copies() -> None:
    dockerfile = (
        "FROM a AS base\nWORKDIR /srv\nCOPY package*.json ./\nCOPY src ./src\nFROM base\nCOPY conf/* /etc/app/\n"
    )
    files = {
        "app/Dockerfile": dockerfile,
        "app/src/a.js": "",
        "app/package.json": "{}",
        "app/conf/c": "",
        "nginx.conf": "",
    }
    mounts = (
        "['./app/src:/srv/src', './app/package.json:/srv/package.json', './app/conf/c:/etc/app/c', './app:/dev/app',"
    )
    text = f"services:\n  web:\n    build: app\n    volumes: {mounts} './nginx.conf:/n.conf']\n"
    found = read_compose(text, files).components[0].facts
    assert found["build"] == BuildSpec(context="app", dockerfile="app/Dockerfile")
    assert found["bind_mounts"] == (("app", "/dev/app"), ("nginx.conf", "/n.conf"))


def test_first_service_owns_shared_volume() -> None:
    text = (
        "services:\n  web: {image: x, volumes: ['code:/srv', '/own'], depends_on: [db]}\n"
        "  cron: {image: x, volumes: ['code:/code:ro']}\n  db: {image: y, volumes_from: ['web:ro']}\n"
        "volumes: {code: {}}\n"
    )
    declaration = read_compose(text)
    by_name = {component.name: component.facts.get("volumes") for component in declaration.components}
    assert by_name["web"] == (Volume(name="code", path="/srv"), Volume(name="own", path="/own"))
    assert by_name["cron"] == (Volume(name="code", path="/code", read_only=True, owner_component="web"),)
    assert by_name["db"] == (
        Volume(name="code", path="/srv", read_only=True, owner_component="web"),
        Volume(name="own", path="/own", read_only=True, owner_component="web"),
    )
    assert [(e.from_, e.to, e.type) for e in declaration.edges] == [("web", "db", "order"), ("cron", "web", "volume")]


def test_collects_service_aliases() -> None:
    text = (
        "services:\n  my_db:\n    image: x\n    container_name: shop.db\n    hostname: localhost\n    networks:\n"
        "      back: {aliases: [store], ipv4_address: 172.20.0.2}\n  web: {image: y, links: ['my_db:database']}\n"
        "networks: {back: {}}\n"
    )
    db, web = read_compose(text).components
    assert db.facts["aliases"] == ("my_db", "shop.db", "store", "172.20.0.2", "database")
    assert web.facts["aliases"] == ()


def test_cap_add_extends_default_capabilities() -> None:
    assert "CHOWN" in service_facts("cap_add: [KILL]")["capabilities"]  # type: ignore[operator]
    strict = service_facts("cap_add: [NET_BIND_SERVICE]\ncap_drop: [ALL]")
    assert (strict["capabilities"], strict["container"]) == (
        ("NET_BIND_SERVICE",),
        ContainerOptions(cap_drop=("ALL",)),
    )


def test_ports_keep_their_host_address() -> None:
    ports = "['127.0.0.1:1:1', '0.0.0.0:2:2', '192.0.2.1:3:3', '[::1]:4:4', '5', {target: 6, host_ip: localhost}]"
    declaration = read_compose(f"services:\n  web:\n    image: x\n    ports: {ports}\n")
    assert warning_codes(declaration) == []
    found = declaration.components[0].facts["ports"]
    assert [port.host_ip for port in found] == ["127.0.0.1", None, "192.0.2.1", "::1", None, "127.0.0.1"]
    assert all(port.publish != "no" for port in found)


def test_merges_override_file() -> None:
    files = {
        "compose.override.yaml": "services:\n  web:\n    command: !reset null\n    ports: !override ['2:2']\n"
        "    environment: {B: 3}\n    volumes: ['more:/data', '/x']\n"
        "    deploy: {resources: {limits: {memory: 1m}}}\n",
    }
    text = (
        "services:\n  web:\n    image: x\n    command: run\n    ports: ['1:1']\n    environment: ['A=1', 'B=2']\n"
        "    volumes: ['data:/data']\n    deploy: {resources: {limits: {cpus: 1}}}\n"
    )
    found = read_compose(text, files).components[0].facts
    assert "command" not in found
    assert [port.port for port in found["ports"]] == [2]
    assert {v.name: v.value for v in found["env"]} == {"A": "1", "B": "3"}
    assert [(v.name, v.path) for v in found["volumes"]] == [("more", "/data"), ("x", "/x")]
    assert (found["resources"].cpu_millis, found["resources"].memory_bytes) == (1000, 1 << 20)


def test_included_project_has_its_own_variables() -> None:
    files = {
        ".env": "COMPOSE_PROFILES=debug\nOUTER=o\n",
        "db/compose.yaml": "services:\n  db: {image: 'x:${TAG}-${OUTER}', secrets: [key]}\n"
        "secrets: {key: {file: ./key}}\n",
        "db/over.yaml": "services:\n  db: {user: me}\n",
        "db/.env": "TAG=3\nOUTER=inner\n",
        "db/key": "k",
    }
    text = "include: [{path: [db/compose.yaml, db/over.yaml]}]\nservices:\n  tool: {image: y, profiles: [debug]}\n"
    db, tool = read_compose(text, files).components
    assert (db.facts["image"], db.facts["user"], tool.name) == ("x:3-o", "me", "tool")
    assert db.facts["files"] == (ContainerFile(name="key", path="/run/secrets/key", value="k"),)


def test_interpolates_env_files_unless_raw() -> None:
    files = {".env": "WHO=you\n", "a.env": "A=$WHO\nB=${A}!\nC='$WHO'\n", "raw.env": "D=$WHO\n"}
    found = service_facts("env_file: [a.env, {path: raw.env, format: raw}]", files=files)
    assert {v.name: v.value for v in found["env"]} == {"A": "you", "B": "you!", "C": "$WHO", "D": "$WHO"}  # type: ignore[attr-defined]
