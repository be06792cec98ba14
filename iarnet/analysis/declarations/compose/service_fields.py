"""Parsers that convert the fields of a Compose service to IARNet models.

They raise `InvalidComponent` with the file and line of an invalid value.
"""

import posixpath
import re
from collections.abc import Mapping
from dataclasses import dataclass

from iarnet.analysis.declarations.compose.merge import merge_compose_definitions
from iarnet.analysis.declarations.quantities import (
    parse_cpu_limit_millis,
    parse_cpu_millis,
    parse_duration_s,
    parse_memory_bytes,
    split_command,
    with_min_start_period,
)
from iarnet.analysis.declarations.yaml_tree import YamlNode, get_yaml_node
from iarnet.models.component import UNPRIVILEGED_CAPABILITIES, BuildSpec, HealthCheck, Port
from iarnet.models.listen_address import parse_host_ip
from iarnet.models.resources import Resources

_MAX_PORT_RANGE = 100
_SHORT_PORT = re.compile(
    r"(?:(?:\[[0-9a-fA-F:]+\]|[0-9]+(?:\.[0-9]+){3}):)?(?:([0-9]{0,5}(?:-[0-9]{1,5})?):)?([0-9]{1,5}(?:-[0-9]{1,5})?)(?:/(tcp|udp))?"
)
_ENV_NAME = re.compile(r"[A-Za-z_][A-Za-z0-9_.-]{0,255}")


@dataclass(frozen=True)
class DeclaredEnvValue:
    """The value of an environment variable and the line that declares it. None means unset."""

    value: str | None
    line: int
    required: bool = False


def is_valid_env_name(name: str) -> bool:
    """Return whether `name` is a valid environment variable name."""
    return _ENV_NAME.fullmatch(name) is not None


def summarize_for_evidence(node: YamlNode) -> str:
    """Return up to 200 characters that summarize a value in the analysis evidence."""
    if isinstance(node.value, list):
        return ", ".join(item.raw for item in node.value)[:200]
    return ", ".join(node.value)[:200] if isinstance(node.value, dict) else node.raw[:200]


_DEFAULT_CPU_PERIOD_US = 100_000
_LEGACY_RESOURCE_FIELDS = (
    ("limits", "cpus", "cpus"),
    ("limits", "memory", "mem_limit"),
    ("reservations", "memory", "mem_reservation"),
    ("reservations", "devices", "gpus"),
)


def normalize_legacy_compose_fields(service: dict[str, YamlNode]) -> dict[str, YamlNode]:
    """Move legacy fields such as `mem_limit` and `scale` under `deploy`. Explicit `deploy` values win."""
    service = _with_cpus_from_quota(service)
    legacy: dict[str, YamlNode] = {"replicas": service["scale"]} if "scale" in service else {}
    resources: dict[str, dict[str, YamlNode]] = {}
    for section, key, legacy_key in _LEGACY_RESOURCE_FIELDS:
        if legacy_key in service:
            resources.setdefault(section, {})[key] = service[legacy_key]
    if not (legacy or resources):
        return service
    node = service.get("deploy") or next(
        service[k] for k in (*(entry[2] for entry in _LEGACY_RESOURCE_FIELDS), "scale") if k in service
    )
    if resources:
        sections = {section: YamlNode(dict(found), node.path, node.line) for section, found in resources.items()}
        legacy["resources"] = YamlNode(dict(sections), node.path, node.line)
    deploy = service["deploy"].mapping("deploy") if "deploy" in service else {}
    return service | {"deploy": YamlNode(merge_compose_definitions(legacy, deploy), node.path, node.line)}


def _with_cpus_from_quota(service: dict[str, YamlNode]) -> dict[str, YamlNode]:
    """Derive `cpus` from `cpu_quota` and `cpu_period` unless it is set.

    As in Docker, a period of 0 is the default period, and a quota of 0 or -1 sets no limit.
    """
    if "cpu_quota" not in service or "cpus" in service:
        return service
    node = service["cpu_quota"]
    quota = node.integer("cpu_quota")
    if quota <= 0:
        return service
    period = _parse_microseconds(service["cpu_period"]) if "cpu_period" in service else 0
    cores = f"{quota / (period or _DEFAULT_CPU_PERIOD_US):.3f}"
    return service | {"cpus": YamlNode(cores, node.path, node.line, raw=cores)}


def _parse_microseconds(node: YamlNode) -> int:
    """Parse a number of microseconds or a duration into microseconds."""
    text = node.text("cpu_period")
    return int(text) if text.isdigit() else int(parse_duration_s(text, node.where) * 1_000_000)


def parse_compose_build(node: YamlNode, variables: Mapping[str, str]) -> BuildSpec:
    """Parse `build` in its short or long form. `variables` supplies build arguments that have no value."""
    if not isinstance(node.value, dict):
        node = YamlNode({"context": node}, node.path, node.line)
    spec = node.mapping("build")
    context = _context(spec["context"]) if "context" in spec else "."
    target = spec["target"].text("build.target") if "target" in spec else None
    args = (
        {name: s.value or "" for name, s in parse_environment(spec["args"], variables).items()}
        if "args" in spec
        else {}
    )
    if "dockerfile_inline" in spec:
        text = spec["dockerfile_inline"].text("dockerfile_inline")
        return BuildSpec(context=context, dockerfile_inline=text, is_custom=True, args=args)
    name = spec["dockerfile"].text("build.dockerfile") if "dockerfile" in spec else "Dockerfile"
    path = _join(context, name)
    if path is None:
        raise node.error(f"The Dockerfile {name!r} is outside the repository.")
    return BuildSpec(context=context, dockerfile=path, target=target, args=args)


def parse_command(node: YamlNode, label: str) -> tuple[str, ...] | None:
    """Parse `command` or `entrypoint`. A string is split without a shell; null keeps the image's default."""
    if node.value is None:
        return None
    if isinstance(node.value, list):
        return tuple(item.text(label) for item in node.value)
    return split_command(node.text(label), node.where)


def parse_ports(node: YamlNode) -> tuple[Port, ...]:
    """Parse `ports` and drop duplicates."""
    found: dict[tuple[int, bool], Port] = {}
    for item in node.items("ports"):
        overrides = {"host_ip": _host_ip(item)}
        for port in _long_port(item) if isinstance(item.value, dict) else _short_ports(item):
            found.setdefault((port.port, port.protocol == "udp"), port.model_copy(update=overrides))
    return tuple(found.values())


def parse_exposed_ports(node: YamlNode) -> tuple[Port, ...]:
    """Parse `expose` into ports that have no host port."""
    found = [port for item in node.items("expose") for port in _short_ports(item)]
    return tuple(Port(port=port.port, protocol=port.protocol) for port in found)


def port_from_health_check(check: HealthCheck | None) -> Port | None:
    """Return the port of a localhost URL in a health check command, if there is one.

    For a prebuilt image without `ports`, nothing else in the Compose file reveals the port.
    """
    found = _LOCALHOST_URL.search(" ".join(check.command)) if check else None
    return Port(port=int(found[1] or 80)) if found and int(found[1] or 80) < 65536 else None


_LOCALHOST_URL = re.compile(r"\bhttp://(?:localhost|127\.0\.0\.1|0\.0\.0\.0)(?::([1-9]\d{1,4}))?(?![\w.:])")


def parse_healthcheck(node: YamlNode) -> HealthCheck | None:
    """Parse `healthcheck`. Return None if it has no test or a test that always succeeds."""
    spec = node.mapping("healthcheck")
    if "disable" in spec and spec["disable"].value is True:
        return HealthCheck(type="none")
    if "test" not in spec:
        return None
    test = spec["test"]
    parts = [item.text("healthcheck.test") for item in test.items("healthcheck.test")]
    if parts[:1] == ["NONE"]:
        return HealthCheck(type="none")
    argv = parts[1:] if isinstance(test.value, list) else ["/bin/sh", "-c", *parts]
    if parts[:1] == ["CMD-SHELL"]:
        argv = ["/bin/sh", "-c", *parts[1:2]]
    if not argv or (isinstance(test.value, list) and parts[0] not in ("CMD", "CMD-SHELL")):
        raise test.error("healthcheck.test must start with CMD, CMD-SHELL or NONE.")
    if _NO_OP_TEST.fullmatch(" ".join(argv)):
        return None
    timing = {name: _positive_duration(spec[key]) for key, name in _TIMINGS.items() if key in spec}
    retries = spec["retries"].integer("retries") if "retries" in spec else 3
    return with_min_start_period(HealthCheck(type="command", command=tuple(argv), retries=max(1, retries), **timing))


_NO_OP_TEST = re.compile(r"(?:\S*sh -c )?(?:\S*/)?(?:true|:|exit 0)")
"""A test that passes even before the program has started. Developers use it in place of a real check."""
_TIMINGS = {"interval": "interval_s", "timeout": "timeout_s", "start_period": "start_period_s"}


def parse_resources(node: YamlNode) -> Resources | None:
    """Parse `deploy.resources`. The limit takes precedence for memory, and the reservation for CPU."""
    spec = node.mapping("deploy")
    declared = spec["resources"].mapping("deploy.resources") if "resources" in spec else {}
    cpu = memory = gpus = 0
    for section in ("reservations", "limits"):
        amounts = declared[section].mapping(section) if section in declared else {}
        if "cpus" in amounts:
            cpu = cpu or parse_cpu_millis(amounts["cpus"].text("cpus"), amounts["cpus"].where)
        if "memory" in amounts:
            memory = parse_memory_bytes(amounts["memory"].text("memory"), amounts["memory"].where)
        gpus += _count_gpus(amounts["devices"]) if "devices" in amounts else 0
    if not (cpu or memory or gpus):
        return None
    return Resources(cpu_millis=cpu, memory_bytes=memory, gpu_millis=gpus * 1000)


def parse_cpu_limit(node: YamlNode | None) -> int:
    """Return the CPU limit under `deploy` in millicores, or 0 if it is missing or equals the default limit."""
    if node is None or (found := get_yaml_node(node, "resources", "limits", "cpus")) is None:
        return 0
    limit = parse_cpu_limit_millis(found.text("cpus"), found.where)
    return 0 if limit == (parse_resources(node) or Resources()).get_cpu_limit() else limit


def _count_gpus(node: YamlNode) -> int:
    """Count the requested GPUs. `all` counts as one, because the host is unknown during analysis."""
    if not isinstance(node.value, list):
        return 1
    found = 0
    for item in node.value:
        spec = item.mapping("devices")
        kinds = {kind.raw for kind in spec["capabilities"].items("capabilities")} if "capabilities" in spec else set()
        ids = spec["device_ids"].items("device_ids") if "device_ids" in spec else []
        count = spec["count"].raw if "count" in spec else ""
        if not kinds or kinds & {"gpu", "nvidia", "compute"}:
            found += int(count) if count.isdigit() else len(ids) or 1
    return found


def is_final_on_success(spec: dict[str, YamlNode]) -> bool:
    """Return whether Compose leaves a service's container stopped after it exits with code 0."""
    if policy := get_yaml_node(spec.get("deploy"), "restart_policy", "condition"):
        return policy.raw != "any"
    return "restart" not in spec or spec["restart"].raw not in ("always", "unless-stopped")


def parse_deploy_mode(node: YamlNode) -> str | None:
    """Return `job` if `deploy.mode` is a job mode, else None."""
    spec = node.mapping("deploy")
    return "job" if "mode" in spec and spec["mode"].raw in ("replicated-job", "global-job") else None


def find_pids_limit(service: Mapping[str, YamlNode]) -> YamlNode | None:
    """Return the node of `pids_limit`, or else of `deploy.resources.limits.pids`."""
    node: YamlNode | None = service.get("deploy")
    for key in ("resources", "limits", "pids"):
        node = node.mapping(key).get(key) if node else None
    return service.get("pids_limit", node)


def parse_replicas(node: YamlNode) -> int | None:
    """Parse `deploy.replicas`, which must be between 0 and 100."""
    spec = node.mapping("deploy")
    if "replicas" not in spec:
        return None
    number = spec["replicas"].integer("replicas")
    if not 0 <= number <= 100:
        raise spec["replicas"].error("replicas must be between 0 and 100.")
    return number


def effective_linux_capabilities(service: Mapping[str, YamlNode]) -> tuple[str, ...]:
    """Return `cap_add` plus the default capabilities, or nothing if `cap_add` is empty.

    The defaults are omitted if `cap_drop` has `ALL` or the service sets `user`.
    """
    added = parse_linux_capabilities(service["cap_add"]) if "cap_add" in service else ()
    dropped = parse_linux_capabilities(service["cap_drop"]) if "cap_drop" in service else ()
    defaults = () if "ALL" in dropped or "user" in service or not added else sorted(UNPRIVILEGED_CAPABILITIES)
    return tuple(dict.fromkeys((*added, *defaults)))


def parse_linux_capabilities(node: YamlNode) -> tuple[str, ...]:
    """Parse a list of Linux capabilities into upper-case names without the `CAP_` prefix."""
    return tuple(item.text("cap_add").upper().removeprefix("CAP_") for item in node.items("cap_add"))


def parse_environment(node: YamlNode, variables: Mapping[str, str]) -> dict[str, DeclaredEnvValue]:
    """Parse `environment` or build `args`. A name without a value takes it from `variables`, if set there."""
    if isinstance(node.value, dict):
        return {name: _env_value(value, name, variables) for name, value in node.value.items()}
    found: dict[str, DeclaredEnvValue] = {}
    for item in node.items("environment"):
        name, separator, value = item.text("environment").partition("=")
        found[name] = DeclaredEnvValue(value if separator else variables.get(name), item.line)
    return found


def find_reformatted_numbers(node: YamlNode) -> list[tuple[str, YamlNode]]:
    """Return the `environment` entries whose number Docker Compose writes differently, such as `007` or `1.10`."""
    entries = node.value.items() if isinstance(node.value, dict) else ()
    return [
        (name, entry)
        for name, entry in entries
        if type(entry.value) in (int, float) and str(entry.value).removesuffix(".0") != entry.raw
    ]


@dataclass(frozen=True)
class EnvFileEntry:
    """One entry of `env_file`. With `raw`, its values are not interpolated."""

    node: YamlNode
    path: str
    required: bool
    raw: bool


def parse_env_files(node: YamlNode | None) -> list[EnvFileEntry]:
    """Parse `env_file` in its string, list or mapping form."""
    found: list[EnvFileEntry] = []
    items = [node] if node and isinstance(node.value, dict) else node.items("env_file") if node else []
    for item in items:
        spec = item.mapping("env_file") if isinstance(item.value, dict) else {"path": item}
        path = _join(".", spec["path"].text("env_file")) if "path" in spec else None
        if path is None:
            raise item.error("env_file must be a path inside the repository.")
        required = not ("required" in spec and spec["required"].value is False)
        found.append(EnvFileEntry(item, path, required, raw="format" in spec and spec["format"].raw == "raw"))
    return found


def _env_value(node: YamlNode, name: str, variables: Mapping[str, str]) -> DeclaredEnvValue:
    if node.unset:
        return DeclaredEnvValue(None, node.line, required=node.unset == "required")
    if node.value is None:
        return DeclaredEnvValue(variables.get(name), node.line)
    return DeclaredEnvValue(node.text(f"environment.{name}"), node.line)


def _context(node: YamlNode) -> str:
    text = node.text("build.context")
    context = None if "://" in text or text.startswith(("git@", "/", "~")) else _join(".", text)
    if context is None:
        raise node.error(
            f"The build context {text!r} is outside the repository.", "Specify a directory inside the repository."
        )
    return context


def _join(directory: str, name: str) -> str | None:
    """Join and normalize a repository path. Return None if it escapes the repository."""
    path = posixpath.normpath(posixpath.join(directory, name))
    return None if path.startswith(("/", "..")) or "\0" in path else path


def _short_ports(item: YamlNode) -> list[Port]:
    text = item.text("ports")
    if text.strip(" :/") == "":  # Only unset variables.
        return []
    found = _SHORT_PORT.fullmatch(text.strip())
    if not found:
        raise item.error(f"{text[:60]!r} is not a valid port mapping.", 'Use a form such as "8080:80".')
    container_ports, host_ports = _port_range(found[2], item), _port_range(found[1], item) if found[1] else []
    if len(host_ports) > 1 and len(container_ports) == 1:
        return [_port(item, container_ports[0], found[3], host_ports[0])]
    if host_ports and len(host_ports) != len(container_ports):
        raise item.error(f"{text!r} maps port ranges of different lengths.")
    return [
        _port(item, port, found[3], host_ports[index] if host_ports else None)
        for index, port in enumerate(container_ports)
    ]


def _host_ip(item: YamlNode) -> str | None:
    if isinstance(item.value, dict):
        text = item.value["host_ip"].text("host_ip") if "host_ip" in item.value else ""
    else:
        text = item.text("ports").strip().rpartition(":")[0].rpartition(":")[0]
    try:
        return parse_host_ip(text)
    except ValueError:
        raise item.error(f"{text[:60]!r} is not an IP address.", 'Use a form such as "127.0.0.1:8080:80".') from None


def _long_port(item: YamlNode) -> list[Port]:
    spec = item.mapping("ports")
    if "target" not in spec:
        raise item.error("A port mapping needs a target.")
    published = spec["published"].text("published") if "published" in spec else ""
    first = _port_range(published, item)[0] if published else None
    protocol = spec["protocol"].text("protocol") if "protocol" in spec else None
    port = _port(item, spec["target"].integer("target"), protocol, first)
    app_protocol = _APP_PROTOCOLS.get(spec["app_protocol"].raw.lower()) if "app_protocol" in spec else None
    return [port.model_copy(update={"protocol": app_protocol}) if app_protocol and port.protocol != "udp" else port]


_APP_PROTOCOLS = {"http": "http", "http2": "http", "https": "tcp", "grpc": "grpc", "ws": "websocket", "tcp": "tcp"}
_APP_PROTOCOLS |= {"websocket": "websocket"}


def _port(item: YamlNode, port: int, protocol: str | None, host: int | None) -> Port:
    if not 0 < port < 65536 or (host is not None and not 0 < host < 65536):
        raise item.error("A port must be a number from 1 to 65535.")
    app_protocol = "udp" if protocol == "udp" else "http"
    if host is not None:
        return Port(port=port, protocol=app_protocol, publish="prefer", host_port=host)
    return Port(port=port, protocol=app_protocol, publish="auto")


def _port_range(text: str, item: YamlNode) -> list[int]:
    first, _, last = text.partition("-")
    start, end = int(first or 0), int(last or first or 0)
    if not start <= end < start + _MAX_PORT_RANGE:
        raise item.error(f"{text!r} is not a valid range of at most {_MAX_PORT_RANGE} ports.")
    return list(range(start, end + 1)) if start else []


def _positive_duration(node: YamlNode) -> float:
    duration = parse_duration_s(node.text("duration"), node.where)
    if duration <= 0:
        raise node.error("A duration must be greater than zero.")
    return duration
