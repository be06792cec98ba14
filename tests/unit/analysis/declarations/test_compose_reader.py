"""Discovery of Compose files and translation of their services, variables and dependencies."""

import json

import pytest

from iarnet.analysis.base import DeclarationResult
from iarnet.analysis.declarations.compose.reader import ComposeReader
from iarnet.analysis.in_memory_source_tree import InMemorySourceTree
from iarnet.analysis.repo_files import CachedRepoFiles
from iarnet.errors import InvalidComponent
from iarnet.models.component import BuildSpec, EnvVar, HealthCheck, Port, Volume
from iarnet.models.resources import MIB, Resources


def read_compose(text: str, **files: str) -> DeclarationResult:
    tree = InMemorySourceTree(
        {"compose.yaml": text} | {name.replace("__", "/"): content for name, content in files.items()}
    )
    declaration = ComposeReader().read(CachedRepoFiles(tree))
    assert declaration is not None
    return declaration


def read_service(fields: str, tree: dict[str, str] | None = None) -> tuple[dict[str, object], DeclarationResult]:
    body = "\n".join(f"    {line}" for line in fields.splitlines())
    text = f"services:\n  web:\n{body}\n"
    declaration = ComposeReader().read(CachedRepoFiles(InMemorySourceTree({"compose.yaml": text, **(tree or {})})))
    assert declaration is not None
    return declaration.components[0].facts, declaration


def env_values(facts: dict[str, object]) -> dict[str, str | None]:
    found = facts["env"]
    assert isinstance(found, tuple)
    return {variable.name: variable.value for variable in found}


@pytest.mark.parametrize(
    ("text", "message", "where"),
    [
        ("services:\n  web: {}\n", "neither image nor build", "compose.yaml:2"),
        ("services:\n  web:\n    image: x\n    ports: [http]\n", "not a valid port", "compose.yaml:4"),
        ("services:\n  web:\n    image: x\n    ports: ['99999']\n", "1 to 65535", "compose.yaml:4"),
        ("services:\n  web:\n    image: x\n    depends_on: [db]\n", "unknown service", "compose.yaml:4"),
        ("services:\n  web:\n    build: ../up\n", "outside the repository", "compose.yaml:3"),
        ("services:\n  web:\n    build: {dockerfile: /etc/passwd}\n", "outside the repository", "compose.yaml:3"),
        ("services:\n  web:\n    image: x\n    healthcheck: {test: [curl]}\n", "must start with", "compose.yaml:4"),
        ("services:\n  web:\n    image: x\n    mem_limit: lots\n", "valid memory size", "compose.yaml:4"),
        ('services:\n  web:\n    image: x\n    command: "a \'b"\n', "unclosed quote", "compose.yaml:4"),
        ("services: [a]\n", "must be a mapping", "compose.yaml:1"),
        ("services:\n  a: {extends: b}\n  b: {extends: a}\n", "extends itself", "compose.yaml:3"),
        ("services:\n  a: {extends: x, image: b}\n", "extend unknown service", "compose.yaml:2"),
    ],
)
def test_rejects_invalid_file_with_line_number(text: str, message: str, where: str) -> None:
    with pytest.raises(InvalidComponent, match=message) as raised:
        read_compose(text)
    assert raised.value.where == where


def test_rejects_binary_file() -> None:
    tree = InMemorySourceTree({"docker-compose.yml": b"\x00\x01"})
    with pytest.raises(InvalidComponent, match="not a text file"):
        ComposeReader().read(CachedRepoFiles(tree))


def test_returns_none_without_compose_file() -> None:
    assert ComposeReader().read(CachedRepoFiles(InMemorySourceTree({"a.txt": ""}))) is None


def test_parses_all_port_syntaxes() -> None:
    facts, _ = read_service(
        'image: x\nports: ["8080:80", "3000", "127.0.0.1:9000:90", "53:53/udp", {target: 70, published: "7000"}]\n'
        'expose: ["5555", "80"]'
    )
    assert facts["ports"] == (
        Port(port=80, publish="prefer", host_port=8080),
        Port(port=3000, publish="auto"),
        Port(port=90, publish="prefer", host_port=9000, host_ip="127.0.0.1"),
        Port(port=53, protocol="udp", publish="prefer", host_port=53),
        Port(port=70, publish="prefer", host_port=7000),
        Port(port=5555),
    )


def test_a_range_of_ports_is_expanded() -> None:
    facts, _ = read_service('image: x\nports: ["8000-8001:80-81"]')
    assert facts["ports"] == (
        Port(port=80, publish="prefer", host_port=8000),
        Port(port=81, publish="prefer", host_port=8001),
    )


def test_build_with_dockerfile_target_and_arguments() -> None:
    facts, _ = read_service(
        "build: {context: ./app, dockerfile: d/Dockerfile, target: run, args: {A: 1, B: x}}\nimage: n"
    )
    assert facts["build"] == BuildSpec(
        context="app", dockerfile="app/d/Dockerfile", target="run", args={"A": "1", "B": "x"}
    )
    assert "image" not in facts


def test_variables_take_values_from_the_env_file() -> None:
    facts, declaration = read_service(
        'image: "x:${TAG:-3}"\nenvironment:\n  A: "${A}"\n  B: "${NONE}"\n  C: "$$HOME"\n  D: "${X:-${A}}y"\n'
        '  E: "${NONE:?give it}"\n  F: pre${A:+set}\n  G:',
        {".env": "A=one\nG=seven\n"},
    )
    assert facts["image"] == "x:3"
    assert env_values(facts) == {
        "A": "one",
        "B": None,
        "C": "$HOME",
        "D": "oney",
        "E": None,
        "F": "preset",
        "G": "seven",
    }
    assert [w.code for w in declaration.warnings] == ["required-variable"]
    variables = facts["env"]
    assert isinstance(variables, tuple)
    assert [v.name for v in variables if v.required] == ["E"]


def test_uses_shared_env_file_for_interpolation() -> None:
    text = "services:\n  a:\n    image: shop:$TAG\n    env_file: .env.development\n"
    declaration = read_compose(text, **{".env.development": "TAG=7\n"})
    assert declaration.components[0].facts["image"] == "shop:7"


def test_prefers_sample_that_defines_most_referenced_variables() -> None:
    text = "services:\n  a:\n    image: shop:$TAG\n    command: ${SPEED}\n"
    declaration = read_compose(
        text, **{"env-example-large": "TAG=9\nSIZE=7\n", "env-example-small": "TAG=7\nSPEED=1\n"}
    )
    assert declaration.components[0].facts["image"] == "shop:7"
    assert read_compose(text, **{"sample.env": "TAG=5\n"}).components[0].facts["image"] == "shop:5"
    assert read_compose(text, **{"sample.env": "TAG=5\n", ".env": ""}).components[0].facts["image"] == "shop:"


def test_environment_overrides_env_files_and_missing_file_warns() -> None:
    facts, declaration = read_service(
        "image: x\nenv_file: [a.env, gone.env]\nenvironment: [A=2, EMPTY=, FROM_SHELL]", {"a.env": "A=1\nB=1\n"}
    )
    assert env_values(facts) == {"A": "2", "B": "1", "EMPTY": "", "FROM_SHELL": None}
    assert [(w.code, w.line) for w in declaration.warnings] == [("env-file-missing", 4)]


def test_numbers_keep_their_text() -> None:
    facts, _ = read_service("image: x\nenvironment: {VERSION: 1.10, FLAG: true, MODE: 0755}")
    assert env_values(facts) == {"VERSION": "1.10", "FLAG": "true", "MODE": "0755"}


def test_health_checks() -> None:
    facts, _ = read_service(
        'image: x\nhealthcheck: {test: ["CMD", "curl", "-f", "x"], interval: 1m30s, timeout: 500ms, retries: 5}'
    )
    assert facts["health"] == HealthCheck(
        type="command", command=("curl", "-f", "x"), interval_s=90, timeout_s=0.5, retries=5
    )
    shell, _ = read_service("image: x\nhealthcheck: {test: curl -f x || exit 1}")
    assert shell["health"] == HealthCheck(type="command", command=("/bin/sh", "-c", "curl -f x || exit 1"))
    short_start, _ = read_service("image: x\nhealthcheck: {test: curl -f x, start_period: 5s}")
    assert short_start["health"] == HealthCheck(type="command", command=("/bin/sh", "-c", "curl -f x"))
    off, _ = read_service("image: x\nhealthcheck: {disable: true}")
    assert off["health"] == HealthCheck(type="none")
    nothing, _ = read_service("image: x\nhealthcheck: {test: /bin/true}")
    assert "health" not in nothing, "the default health check applies"


def test_parses_resources_replicas_user_and_command() -> None:
    facts, _ = read_service(
        'image: x\ndeploy: {replicas: 3, resources: {limits: {cpus: "0.5", memory: 64M}}}\n'
        'user: "1000:1000"\nworking_dir: /srv\ncap_add: [NET_ADMIN]\ncommand: run "two words"\nentrypoint: [/e]'
    )
    assert facts["resources"] == Resources(cpu_millis=500, memory_bytes=64 * MIB)
    assert (facts["replicas"], facts["user"], facts["working_dir"]) == (3, "1000:1000", "/srv")
    assert (facts["capabilities"], facts["command"], facts["entrypoint"]) == (
        ("NET_ADMIN",),
        ("run", "two words"),
        ("/e",),
    )


def test_parses_legacy_resource_fields() -> None:
    facts, _ = read_service("image: x\nmem_limit: 128m\ncpus: 0.25\nscale: 2")
    assert facts["resources"] == Resources(cpu_millis=250, memory_bytes=128 * MIB)
    assert facts["replicas"] == 2


def test_translates_volumes_and_warns_about_bind_mounts() -> None:
    facts, declaration = read_service(
        "image: x\nvolumes:\n  - data:/data\n  - /anon\n  - ./conf:/etc/conf:ro\n  - /var/run/docker.sock:/s\n"
        "  - {type: volume, source: more, target: /more, read_only: true}",
        {"conf/a.conf": "a"},
    )
    assert facts["volumes"] == (
        Volume(name="data", path="/data"),
        Volume(name="anon", path="/anon"),
        Volume(name="more", path="/more", read_only=True),
    )
    assert facts["bind_mounts"] == (("conf", "/etc/conf"),)
    assert [w.code for w in declaration.warnings] == ["mount-copied-to-image", "blocked"]


def test_falls_back_to_sample_compose_file() -> None:
    """A sample that bind-mounts the source code is for development and is not used."""
    tree = {"docker-compose.example.yml": "services: {web: {build: .}}", "Dockerfile": "FROM node", "a.js": ""}
    found = ComposeReader().read(CachedRepoFiles(InMemorySourceTree(tree)))
    assert found
    assert [component.name for component in found.components] == ["web"]
    tree["docker-compose.example.yml"] = "services:\n  web:\n    build: .\n    volumes:\n      - .:/app\n"
    assert ComposeReader().read(CachedRepoFiles(InMemorySourceTree(tree))) is None


def test_drops_volumes_over_package_and_build_directories() -> None:
    """A volume would hide the packages of the next image."""
    facts, _ = read_service("image: x\nvolumes: [/a/node_modules, 'cache:/b/node_modules/', /a/dist, site:/b/dist]")
    assert facts["volumes"] == (Volume(name="site", path="/b/dist"),)


def test_skips_development_only_compose_file() -> None:
    """This applies only if a production Dockerfile exists and the file has no other services."""
    text = "services:\n  web: {build: {context: ., dockerfile: Dockerfile.local}}\n"
    files = {"package__json": "{}", "Dockerfile.local": "FROM node\nCMD yarn dev\n"}
    assert read_compose(text, **files).components
    files["Dockerfile"] = "FROM node\nCMD yarn start\n"
    declaration = read_compose(text, **files)
    assert ([w.code for w in declaration.warnings], declaration.components) == (["for-developers"], [])
    assert len(read_compose(f"{text}  db: {{image: postgres}}\n", **files).components) == 2


def test_dependencies_and_their_conditions() -> None:
    declaration = read_compose(
        "services:\n  a: {image: x, depends_on: [b], links: ['c:cc']}\n"
        "  b: {image: x, depends_on: {c: {condition: service_completed_successfully}}}\n"
        "  c: {image: x, depends_on: {d: {condition: service_healthy}}}\n  d: {image: x}\n"
    )
    assert [(e.from_, e.to, e.condition) for e in declaration.edges] == [
        ("a", "b", "started"),
        ("a", "c", "started"),
        ("b", "c", "completed"),
        ("c", "d", "healthy"),
    ]


def test_normalizes_service_names_in_env_values() -> None:
    declaration = read_compose(
        "services:\n  Web_App:\n    image: x\n    environment: {DB: 'postgres://my_db:5432/my_db_x', C: shop-cache}\n"
        "  my_db: {image: postgres}\n  cache: {image: redis, container_name: shop-cache}\n"
    )
    assert [c.name for c in declaration.components] == ["web-app", "my-db", "cache"]
    assert declaration.components[0].facts["env"] == (
        EnvVar(name="DB", value="postgres://my-db:5432/my_db_x"),
        EnvVar(name="C", value="cache"),
    )


def test_extends_anchors_and_profiles() -> None:
    declaration = read_compose(
        "x-common: &common {restart: always, environment: {A: 1}}\n"
        "services:\n  base: {<<: *common, image: x}\n"
        "  web: {extends: {service: base}, environment: {B: 2}}\n  debug: {image: y, profiles: [debug]}\n"
    )
    assert [c.name for c in declaration.components] == ["base", "web"]
    assert declaration.components[1].facts["image"] == "x"
    assert env_values(declaration.components[1].facts) == {"A": "1", "B": "2"}
    assert [w.code for w in declaration.warnings] == ["profile-skipped"]


def test_activates_default_profile_if_every_service_has_one() -> None:
    text = "services: {a: {image: x, profiles: [default, all]}, b: {image: y, profiles: [all]}}"
    assert [component.name for component in read_compose(text).components] == ["a"]
    assert not read_compose("services: {a: {image: x, profiles: [all]}}").components


def test_warns_about_unapplied_fields() -> None:
    _, declaration = read_service("image: x\nprivileged: true\nx-note: fine")
    assert [(w.code, w.line) for w in declaration.warnings] == [("blocked", 4)]


def test_combines_include_extends_and_override() -> None:
    files = {
        "compose.yaml": "include: [infra/compose.yaml]\nservices:\n  web:\n    build: .\n    depends_on: [db]\n"
        "  api:\n    extends: {file: base/common.yml, service: app}\n    environment: {B: '2'}\n",
        "infra/compose.yaml": "services:\n  db:\n    image: postgres:16\n"
        "    volumes: ['./init:/docker-entrypoint-initdb.d']\n",
        "infra/init/a.sql": "select 1",
        "base/common.yml": "services:\n  app:\n    build: ../api\n    environment: {A: '1', B: '1'}\n",
        "api/Dockerfile": "FROM scratch\n",
        "Dockerfile": "FROM scratch\n",
        "compose.override.yaml": "services:\n  web:\n    environment: {C: '3'}\n  extra:\n    image: redis:7\n",
    }
    declaration = ComposeReader().read(CachedRepoFiles(InMemorySourceTree(files)))
    assert declaration
    by_name = {component.name: component for component in declaration.components}
    assert sorted(by_name) == ["api", "db", "extra", "web"]
    assert by_name["api"].root == "api"
    assert {v.name: v.value for v in by_name["api"].facts["env"]} == {"A": "1", "B": "2"}
    assert by_name["db"].facts["bind_mounts"] == (("infra/init", "/docker-entrypoint-initdb.d"),)
    assert [v.value for v in by_name["web"].facts["env"]] == ["3"]
    assert [(edge.from_, edge.to) for edge in declaration.edges] == [("web", "db")]
    assert next(clue for clue in by_name["db"].evidence if clue.field == "image").file == "infra/compose.yaml"


def test_override_without_context_keeps_base_context() -> None:
    files = {
        "deploy/compose.yaml": "services:\n  web:\n    build: ../web\n",
        "deploy/compose.override.yaml": "services:\n  web:\n    build: {args: {A: '1'}}\n",
        "web/Dockerfile": "FROM scratch\n",
    }
    declaration = ComposeReader().read(CachedRepoFiles(InMemorySourceTree(files)))
    assert declaration
    assert declaration.components[0].facts["build"] == BuildSpec(
        context="web", dockerfile="web/Dockerfile", args={"A": "1"}
    )


def test_accepts_optional_dependency_and_host_port_range() -> None:
    facts, declaration = read_service(
        'image: x\ndepends_on: {none: {condition: service_started, required: false}}\nports: ["6005-6015:80"]'
    )
    assert declaration.edges == []
    assert facts["ports"] == (Port(port=80, publish="prefer", host_port=6005),)


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("include: [other.yaml]\n", "Compose file .* not found"),
        ("include: [../x.yaml]\n", "Compose file .* not found"),
        ("include: [compose.yaml]\n", "includes itself"),
        ("services:\n  a: {extends: {file: none.yml, service: b}}\n", "Compose file .* not found"),
    ],
)
def test_rejects_missing_or_recursive_file_references(text: str, message: str) -> None:
    with pytest.raises(InvalidComponent, match=message):
        read_compose(text)


@pytest.mark.parametrize(
    ("declared", "user"), [("UID:GID", None), ("USER", None), ("1000:1000", "1000:1000"), ("app", "app")]
)
def test_ignores_placeholder_user(declared: str, user: str | None) -> None:
    declaration = ComposeReader().read(
        CachedRepoFiles(InMemorySourceTree({"compose.yaml": f"services: {{a: {{image: b, user: '{declared}'}}}}"}))
    )
    assert declaration is not None
    assert declaration.components[0].facts.get("user") == user


def test_rewrites_host_kernel_paths_for_monitoring_agents() -> None:
    """Node exporter exits immediately if a path in its command does not exist."""
    found, declaration = read_service(
        "image: x\nvolumes: ['/proc:/host/proc:ro', '/sys:/host/sys:ro', '/:/rootfs:ro', '/var/run:/var/run']\n"
        "command: ['--path.procfs=/host/proc', '--path.rootfs=/rootfs', '--skip=^/(sys|proc)(/rootfs|$$)']\n"
        "environment: {HOST_SYS: /host/sys, HOST_ETC: /rootfs/etc, OTHER: /host/system}"
    )
    assert found["command"] == ("--path.procfs=/proc", "--path.rootfs=/", "--skip=^/(sys|proc)(/rootfs|$)")
    env = {variable.name: variable.value for variable in found["env"]}  # type: ignore[attr-defined]
    assert env == {"HOST_SYS": "/sys", "HOST_ETC": "/etc", "OTHER": "/host/system"}
    assert [w.code for w in declaration.warnings] == ["blocked"] * 4


@pytest.mark.parametrize(
    ("test", "port"),
    [
        ("curl -f http://localhost:8080/login/ || exit 1", 8080),
        ("['CMD', 'wget', '-q', 'http://127.0.0.1/']", 80),
        ("pg_isready -h localhost:5432", None),
        ("curl http://other:8080", None),
    ],
)
def test_infers_port_from_health_check_url(test: str, port: int | None) -> None:
    """Some projects leave `ports` to each user's override file."""
    found, _ = read_service(f"image: x\nhealthcheck: {{test: {json.dumps(test) if test[0] != '[' else test}}}")
    assert found.get("ports") == (port and (Port(port=port),))


def test_override_file_applies_on_top_of_an_extended_service() -> None:
    declaration = read_compose(
        "services:\n  web: {extends: {file: base.yaml, service: base}}\n",
        **{
            "base.yaml": "services:\n  base: {image: x, ports: ['80:80']}\n",
            "compose.override.yaml": "services:\n  web: {ports: !reset []}\n",
        },
    )
    facts = declaration.components[0].facts
    assert facts["image"] == "x"
    assert "ports" not in facts


def test_env_file_refers_to_variables_of_earlier_files() -> None:
    facts, _ = read_service("image: x\nenv_file: [a.env, b.env]", {"a.env": "A=1\n", "b.env": "B=${A}2\n"})
    assert env_values(facts) == {"A": "1", "B": "12"}


@pytest.mark.parametrize(
    ("services", "codes"),
    [
        ("a: {image: x, networks: [one]}, b: {image: x}", ["networks-merged"]),
        ("a: {image: x, networks: [one]}, b: {image: x, networks: {one: {}, two: {}}}", []),
        ("a: {image: x, environment: {V: 1.10}}", ["unquoted-number"]),
        ("a: {image: x, environment: {V: '1.10', W: 1.5, X: 10}}", []),
        ("a: {image: x, read_only: true, configs: [c]}", ["not-supported"]),
        ("a: {image: x, read_only: true, configs: [{source: c, target: /etc/c}]}", []),
    ],
)
def test_warns_about_differences_from_docker_compose(services: str, codes: list[str]) -> None:
    declaration = read_compose(f"services: {{{services}}}\nconfigs: {{c: {{content: text}}}}\n")
    assert [warning.code for warning in declaration.warnings] == codes
