"""Parsing of `iarnet.yaml` (docs/schemas/iarnet.schema.json). Unknown keys are errors."""

import posixpath
from collections.abc import Callable
from typing import Any, TypeVar, get_args

from pydantic import ValidationError

from iarnet.analysis.base import DeclarationResult, DeclaredComponent, FieldEvidence, RepoFiles
from iarnet.analysis.component_names import did_you_mean, to_component_name
from iarnet.analysis.declarations.compose import service_fields as compose
from iarnet.analysis.declarations.quantities import (
    command_to_argv,
    parse_bandwidth_bps,
    parse_cpu_limit_millis,
    parse_cpu_millis,
    parse_duration_s,
    parse_memory_bytes,
)
from iarnet.analysis.declarations.rollout import merge_rollout_settings, parse_rollout_setting
from iarnet.analysis.declarations.schedules import SCHEDULE_KEYS, create_schedule, set_schedule_fields
from iarnet.analysis.declarations.settings import read_settings_file
from iarnet.analysis.declarations.yaml_tree import YamlNode
from iarnet.models.component import (
    BuildSpec,
    CircuitBreakerLimits,
    ComponentKind,
    EnvVar,
    HealthCheck,
    OutlierDetection,
    PlacementConstraints,
    Port,
    SessionAffinity,
    Volume,
)
from iarnet.models.container import ContainerOptions
from iarnet.models.edge import DependencyCondition, Edge
from iarnet.models.job import JobSchedule
from iarnet.models.resources import Resources
from iarnet.models.scheduler import FAILURE_DOMAINS

PORT_PROTOCOLS = ("http", "grpc", "websocket", "tcp", "udp")

_Model = TypeVar("_Model")


class IarnetYamlReader:
    """Reads the components and dependencies that `iarnet.yaml` declares."""

    name = "iarnet.yaml"
    describes_whole_app = True

    def read(self, files: RepoFiles) -> DeclarationResult | None:
        """Return the file's components, or None without any. Raises `InvalidComponent` with file and line."""
        if (file := read_settings_file(files)) is None:
            return None
        document = file.document
        top = document.mapping("iarnet.yaml")
        if "components" not in top:
            if "rollout" in top:
                raise top["rollout"].error("rollout applies only to declared components.", "Add `components:`.")
            return None
        components = top["components"].mapping("components")
        if not components:
            raise document.error("iarnet.yaml declares no components.", "Add at least one entry under `components:`.")
        declaration = DeclarationResult()
        for name, node in components.items():
            if to_component_name(name) != name:
                hint = f"Use lowercase letters, digits and dashes, for example {to_component_name(name)}."
                raise node.error(f"{name[:60]!r} is not a valid component name.", hint)
            declaration.components.append(_component(files, name, node))
            _add_rollout(declaration.components[-1], top.get("rollout"), node.mapping(name).get("rollout"))
            _add_edges(declaration, name, node, components)
        return declaration


def _component(files: RepoFiles, name: str, node: YamlNode) -> DeclaredComponent:
    spec = node.strict_mapping(COMPONENT_KEYS, f"Component {name}")
    declared = DeclaredComponent(name)
    declared.evidence.append(FieldEvidence("component", name, node.path, node.line))
    if "image" in spec and ("build" in spec or "dockerfile" in spec):
        raise spec["image"].error(f"{name} has both image and build.", "Remove one of them.")
    for key, (target, read) in _FIELDS.items():
        if key in spec:
            declared.facts[target] = read(spec[key])
            declared.evidence.append(
                FieldEvidence(target, compose.summarize_for_evidence(spec[key]), node.path, spec[key].line)
            )
    declared.root = declared.facts.pop("root", None)
    _add_build(files, declared, spec)
    env = (*declared.facts.pop("env", ()), *declared.facts.pop("secrets", ()))
    if env:
        declared.facts["env"] = env
        declared.evidence += [FieldEvidence(f"env.{each.name}", "", node.path, node.line) for each in env]
    _add_publish(declared, spec)
    _add_shutdown_times(declared, spec)
    _add_container_limits(declared, spec)
    return declared


def _add_build(files: RepoFiles, declared: DeclaredComponent, spec: dict[str, YamlNode]) -> None:
    """Apply `build` and `dockerfile`. `root` is the build context unless `build` sets another."""
    node = spec.get("build") or spec.get("dockerfile")
    if node is None:
        return
    details = node.strict_mapping(BUILD_KEYS, "build") if isinstance(node.value, dict) else {}
    context = declared.root or "."
    if "context" in details:
        context = _path(details["context"])
    elif "build" in spec and not details:
        context = _path(node)
    declared.root = declared.root or context
    dockerfile = details.get("dockerfile") or spec.get("dockerfile")
    if dockerfile is None and not details:
        declared.facts["context"] = context
        return
    path = _path(dockerfile, context) if dockerfile else posixpath.normpath(posixpath.join(context, "Dockerfile"))
    args = compose.parse_environment(details["args"], {}) if "args" in details else {}
    names = (
        {_env_name(i, i.text("secrets")) for i in details["secrets"].items("secrets")} if "secrets" in details else ()
    )
    is_generated = not (dockerfile or "target" in details or files.exists(path))
    declared.facts["build"] = BuildSpec(
        context=context,
        dockerfile=None if is_generated else path,
        secrets=tuple(EnvVar(name=name, required=True) for name in sorted(names)),
        target=details["target"].text("target") if "target" in details else None,
        args={name: arg.value or "" for name, arg in args.items()},
    )
    if not is_generated:
        declared.evidence.append(FieldEvidence("build", path, node.path, node.line))


def _add_publish(declared: DeclaredComponent, spec: dict[str, YamlNode]) -> None:
    if "publish" not in spec:
        return
    node = spec["publish"]
    ports: tuple[Port, ...] = declared.facts.get("ports", ())
    if isinstance(node.value, bool):
        declared.facts["publish"] = "auto" if node.value else "no"
        return
    host = _port_number(node)
    if ports:
        declared.facts["ports"] = (ports[0].model_copy(update={"publish": "exact", "host_port": host}), *ports[1:])
    else:
        declared.facts["publish"] = host


def _add_shutdown_times(declared: DeclaredComponent, spec: dict[str, YamlNode]) -> None:
    options: dict[str, Any] = {}
    for key in (key for key in _SHUTDOWN_KEYS if key in spec):
        node = spec[key]
        options[f"{key}_s"] = parse_duration_s(node.text(key), node.where)
        declared.facts["container"] = _validate(ContainerOptions, options, node)
        declared.evidence.append(FieldEvidence(key, node.text(key), node.path, node.line))


def _add_container_limits(declared: DeclaredComponent, spec: dict[str, YamlNode]) -> None:
    resources = spec["resources"].mapping("resources") if "resources" in spec else {}
    for key, (field, parse) in _CONTAINER_LIMITS.items():
        if (node := resources.get(key)) is not None:
            options: ContainerOptions = declared.facts.get("container", ContainerOptions())
            declared.facts["container"] = options.model_copy(update={field: parse(node.text(key), node.where)})
            declared.evidence.append(FieldEvidence(key, node.text(key), node.path, node.line))
    if (
        "cpu_limit" in resources
        and 0 < declared.facts["container"].cpu_limit_millis < _resources(spec["resources"]).cpu_millis
    ):
        raise resources["cpu_limit"].error("cpu_limit is lower than cpu.", "Raise cpu_limit, or lower cpu.")


def _add_rollout(declared: DeclaredComponent, shared: YamlNode | None, own: YamlNode | None) -> None:
    """Apply the application's rollout settings, and then the component's."""
    for node in filter(None, (shared, own)):
        settings: dict[str, Any] = {"is_inherited": own is None}
        for key, value in node.mapping("rollout").items():
            text = ",".join(_names(value, key)) if key == "steps" else value.text(key)
            settings |= parse_rollout_setting(key, text, value.where)
        declared.facts["rollout"] = merge_rollout_settings(declared.facts.get("rollout"), settings)


def _add_edges(declaration: DeclarationResult, name: str, node: YamlNode, components: dict[str, YamlNode]) -> None:
    spec = node.mapping(name)
    needs = spec.get("needs")
    if needs is None:
        return
    if isinstance(needs.value, dict):
        dependencies = [(key, value, _condition(value)) for key, value in needs.value.items()]
    else:
        dependencies = [(item.text("needs"), item, None) for item in needs.items("needs")]
    for target, entry, condition in dependencies:
        if target not in components:
            raise entry.error(f"{name} needs unknown component {target!r}.", did_you_mean(target, components))
        if target == name:
            raise entry.error(f"{name} cannot depend on itself.")
        declared_kind = components[target].mapping(target).get("kind")
        default: DependencyCondition = "completed" if declared_kind and declared_kind.raw == "job" else "healthy"
        declaration.edges.append(Edge(from_=name, to=target, type="order", condition=condition or default))
        declaration.edge_evidence.append(
            FieldEvidence(f"{name}->{target}", condition or default, entry.path, entry.line)
        )


def _condition(node: YamlNode) -> DependencyCondition | None:
    if node.value is None:
        return None
    text = node.text("condition")
    if text not in get_args(DependencyCondition):
        raise node.error(f"{text!r} is not a valid condition.", did_you_mean(text, get_args(DependencyCondition)))
    return text  # type: ignore[return-value]


def _kind(node: YamlNode) -> str:
    text = node.text("kind")
    if text not in get_args(ComponentKind):
        raise node.error(f"{text!r} is not a valid component kind.", did_you_mean(text, get_args(ComponentKind)))
    return text


def _path(node: YamlNode, directory: str = ".") -> str:
    text = node.text("path")
    path = posixpath.normpath(posixpath.join(directory, text))
    if text.startswith("/") or path.startswith("..") or "\0" in path:
        raise node.error(f"{text!r} is outside the repository.", "Use a path relative to the repository root.")
    return path


def _start_command(node: YamlNode) -> str:
    if isinstance(node.value, list):
        raise node.error("command must be a string, not a list.", "Write it as you would type it in a shell.")
    return node.text("command")


def _ports(node: YamlNode) -> tuple[Port, ...]:
    return tuple(_port(item) for item in node.items("ports"))


def _port(node: YamlNode) -> Port:
    if not isinstance(node.value, dict):
        number, _, protocol = node.text("port").partition("/")
        node = YamlNode({"port": YamlNode(_number(number), node.path, node.line, raw=number)}, node.path, node.line)
        if protocol:
            node.mapping("port")["protocol"] = YamlNode(protocol, node.path, node.line, raw=protocol)
    spec = node.strict_mapping(("port", "protocol"), "A port")
    if "port" not in spec:
        raise node.error("A port entry needs the key `port`.")
    protocol = spec["protocol"].text("protocol") if "protocol" in spec else "http"
    if protocol not in PORT_PROTOCOLS:
        raise spec["protocol"].error(f"{protocol!r} is not a valid protocol.", did_you_mean(protocol, PORT_PROTOCOLS))
    return Port.model_validate({"port": _port_number(spec["port"]), "protocol": protocol})


def _number(text: str) -> int | str:
    return int(text) if text.isascii() and text.isdigit() and len(text) < 6 else text


def _port_number(node: YamlNode) -> int:
    number = node.integer("A port")
    if not 0 < number < 65536:
        raise node.error("A port must be a number from 1 to 65535.")
    return number


def _env(node: YamlNode) -> tuple[EnvVar, ...]:
    """Parse `env`. A variable without a value must be set by the user."""
    for name, value in node.mapping("env").items():
        _env_name(value, name)
    values = compose.parse_environment(node, {})
    return tuple(EnvVar(name=name, value=s.value, required=s.value is None) for name, s in values.items())


def _secrets(node: YamlNode) -> tuple[EnvVar, ...]:
    """Parse `secrets`: a list of variables that the user must set, or a mapping to secrets (`component/name`)."""
    if not isinstance(node.value, dict):
        return tuple(
            EnvVar(name=_env_name(item, item.text("secrets")), required=True) for item in node.items("secrets")
        )
    return tuple(
        EnvVar(name=_env_name(value, name), value="{secret}", secret=value.text("secrets"))
        if value.value is not None
        else EnvVar(name=_env_name(value, name), required=True)
        for name, value in node.value.items()
    )


def _env_name(node: YamlNode, name: str) -> str:
    if not compose.is_valid_env_name(name):
        raise node.error(
            f"{name[:60]!r} is not a valid environment variable name.", "Use letters, digits and underscores."
        )
    return name


def _health(node: YamlNode) -> HealthCheck:
    """Parse `health`: `none`, an HTTP path or a mapping."""
    if not isinstance(node.value, dict):
        text = node.text("health")
        return HealthCheck(type="none") if text == "none" else HealthCheck(type="http", path="/" + text.lstrip("/"))
    spec = node.strict_mapping(HEALTH_KEYS, "health")
    facts: dict[str, Any] = {}
    if "path" in spec:
        facts |= {"type": "http", "path": "/" + spec["path"].text("path").lstrip("/")}
    if "service" in spec:
        facts |= {"type": "grpc", "service": spec["service"].text("service")}
    if "command" in spec:
        facts |= {"type": "command", "command": _argv(spec["command"])}
    if "type" in spec:
        facts["type"] = spec["type"].text("type")
        if facts["type"] not in HEALTH_TYPES:
            raise spec["type"].error(
                f"{facts['type']!r} is not a valid health check type.", did_you_mean(facts["type"], HEALTH_TYPES)
            )
    if facts.get("type") == "command" and not facts.get("command"):
        raise node.error("A health check of type command needs `command`.")
    if "port" in spec:
        facts["port"] = _port_number(spec["port"])
    if limit := spec.get("restart_after"):
        facts["restart_after_s"] = parse_duration_s(limit.text("restart_after"), limit.where)
    for key in ("interval", "timeout", "start_period"):
        if key in spec:
            facts[f"{key}_s"] = _duration(spec[key])
    if "retries" in spec:
        facts["retries"] = max(1, spec["retries"].integer("retries"))
    if "startup_only" in spec:
        facts["startup_only"] = _boolean(spec["startup_only"], "startup_only")
    return _validate(HealthCheck, facts, node)


def _limits(node: YamlNode) -> CircuitBreakerLimits:
    spec = node.strict_mapping(LIMIT_KEYS, "limits")
    return _validate(CircuitBreakerLimits, {key: value.integer(key) for key, value in spec.items()}, node)


def _ejection(node: YamlNode) -> OutlierDetection:
    spec = node.strict_mapping(EJECTION_KEYS, "ejection")
    facts: dict[str, Any] = {key: spec[key].integer(key) for key in ("after", "percent") if key in spec}
    return _validate(OutlierDetection, facts | ({"for_s": _duration(spec["for"])} if "for" in spec else {}), node)


def _session_affinity(node: YamlNode) -> str:
    text = node.text("session_affinity")
    if text not in get_args(SessionAffinity):
        raise node.error(f"{text[:60]!r} is not a valid session affinity.", "Use cookie or client-ip.")
    return text


def _placement(node: YamlNode) -> PlacementConstraints:
    spec = node.strict_mapping(PLACEMENT_KEYS, "placement")
    facts: dict[str, Any] = {f"{key}s": _names(spec[key], key) for key in ("provider", "region") if key in spec}
    if "labels" in spec:
        facts["labels"] = {key: value.text("labels") for key, value in spec["labels"].mapping("labels").items()}
    facts |= {key: spec[key].text(key) for key in ("pool", "group") if key in spec}
    if "spread" in spec:
        facts["spread"] = _spread(spec["spread"])
    if "policy" in spec:
        facts["policy"] = spec["policy"].text("policy")
    if "max_price" in spec:
        facts["max_price"] = spec["max_price"].value
    facts |= {key: _names(spec[key], key) for key in ("affinity", "anti_affinity", "data") if key in spec}
    return _validate(PlacementConstraints, facts, node)


def _spread(node: YamlNode) -> bool | str:
    if isinstance(node.value, bool):
        return node.value
    if node.text("spread") not in FAILURE_DOMAINS:
        raise node.error(f"spread must be true or false, or one of {', '.join(FAILURE_DOMAINS)}.")
    return node.raw


def _names(node: YamlNode, label: str) -> tuple[str, ...]:
    return tuple(item.text(label) for item in node.items(label))


def _boolean(node: YamlNode, label: str) -> bool:
    if not isinstance(node.value, bool):
        raise node.error(f"{label} must be true or false.")
    return node.value


def _validate(model: Callable[..., _Model], facts: dict[str, Any], node: YamlNode) -> _Model:
    try:
        return model(**facts)
    except ValidationError as error:
        first = error.errors()[0]
        raise node.error(f"{first['loc'][0]}: {first['msg']}.") from error


def _argv(node: YamlNode) -> tuple[str, ...]:
    if isinstance(node.value, list):
        return tuple(item.text("command") for item in node.value)
    return command_to_argv(node.text("command"), node.where)


def _duration(node: YamlNode) -> float:
    duration = parse_duration_s(node.text("duration"), node.where)
    if duration <= 0:
        raise node.error("A duration must be greater than zero.")
    return duration


def _resources(node: YamlNode) -> Resources:
    spec = node.strict_mapping(("cpu", "memory", "storage", "gpu", *_CONTAINER_LIMITS), "resources")
    spec = {key: value for key, value in spec.items() if key not in _CONTAINER_LIMITS}
    read = {"cpu": ("cpu_millis", parse_cpu_millis), "gpu": ("gpu_millis", parse_cpu_millis)}
    read |= {"memory": ("memory_bytes", parse_memory_bytes), "storage": ("storage_bytes", parse_memory_bytes)}
    return Resources(**{read[key][0]: read[key][1](value.text(key), value.where) for key, value in spec.items()})


def _volumes(node: YamlNode) -> tuple[Volume, ...]:
    """Parse `volumes`: a mapping of `name: /path`, or a list of `name:/path`."""
    if isinstance(node.value, dict):
        pairs = [(name, value.text("volumes"), value) for name, value in node.value.items()]
    else:
        pairs = [(*item.text("volumes").partition(":")[::2], item) for item in node.items("volumes")]
    return tuple(_volume(name, path, entry) for name, path, entry in pairs)


def _volume(name: str, path: str, node: YamlNode) -> Volume:
    try:
        return Volume(name=name, path=path)
    except ValueError as error:
        raise node.error(
            f"{name[:40]}:{path[:60]} is not a valid volume.", "Use the form name:/path/in/container."
        ) from error


def _schedules(node: YamlNode) -> tuple[JobSchedule, ...]:
    return tuple(_schedule(name, entry) for name, entry in node.mapping("schedules").items())


def _schedule(name: str, node: YamlNode) -> JobSchedule:
    schedule, spec = create_schedule(name, node.where), node.strict_mapping(SCHEDULE_KEYS, f"Schedule {name}")
    if "cron" not in spec:
        raise node.error(f"Schedule {name} needs the key `cron`.", 'For example `cron: "0 3 * * *"`.')
    for key, value in spec.items():
        text = _start_command(value) if key == "command" else value.text(key)
        schedule = set_schedule_fields(schedule, {key: text}, value.where)
    return schedule


def _pull_policy(node: YamlNode) -> str:
    if (policy := node.text("pull_policy")) not in ("missing", "always"):
        raise node.error("pull_policy must be missing or always.")
    return policy


def _replicas(node: YamlNode) -> int:
    number = node.integer("replicas")
    if not 0 <= number <= 100:
        raise node.error("replicas must be between 0 and 100.")
    return number


_FIELDS: dict[str, tuple[str, Callable[[YamlNode], Any]]] = {
    "root": ("root", _path),
    "kind": ("kind", _kind),
    "image": ("image", lambda node: node.text("image")),
    "pull_policy": ("pull_policy", _pull_policy),
    "command": ("start_command", _start_command),
    "release_command": ("release_command", _start_command),
    "setup_command": ("setup_command", _start_command),
    "ports": ("ports", _ports),
    "env": ("env", _env),
    "secrets": ("secrets", _secrets),
    "health": ("health", _health),
    "limits": ("limits", _limits),
    "ejection": ("ejection", _ejection),
    "session_affinity": ("session_affinity", _session_affinity),
    "keep_alive": ("keep_alive", lambda node: _boolean(node, "keep_alive")),
    "resources": ("resources", _resources),
    "volumes": ("volumes", _volumes),
    "replicas": ("replicas", _replicas),
    "singleton": ("singleton", lambda node: _boolean(node, "singleton")),
    "rewrite_source": ("rewrite_source", lambda node: _boolean(node, "rewrite_source")),
    "smoke_test": ("smoke_test", lambda node: _boolean(node, "smoke_test")),
    "restart": ("restart", lambda node: _validate(ContainerOptions, {"restart": node.text("restart")}, node).restart),
    "schedules": ("schedules", _schedules),
    "placement": ("placement", _placement),
    "user": ("user", lambda node: node.text("user")),
    "capabilities": ("capabilities", compose.parse_linux_capabilities),
    "working_dir": ("working_dir", lambda node: node.text("working_dir")),
}
_CONTAINER_LIMITS: dict[str, tuple[str, Callable[[str, str], int]]] = {
    "bandwidth": ("bandwidth_bps", parse_bandwidth_bps),
    "cpu_limit": ("cpu_limit_millis", parse_cpu_limit_millis),
    "shared_memory": ("shm_bytes", parse_memory_bytes),
}
_SHUTDOWN_KEYS = ("drain_timeout", "stop_grace_period")
COMPONENT_KEYS = (*_FIELDS, *_SHUTDOWN_KEYS, "build", "dockerfile", "publish", "needs", "rollout")
BUILD_KEYS = ("context", "dockerfile", "target", "args", "secrets")
HEALTH_KEYS = (
    *("type", "path", "service", "port", "command"),
    *("interval", "timeout", "start_period", "retries", "restart_after", "startup_only"),
)
HEALTH_TYPES = ("http", "grpc", "tcp", "command", "none")
LIMIT_KEYS = tuple(CircuitBreakerLimits.model_fields)
EJECTION_KEYS = ("after", "for", "percent")
PLACEMENT_KEYS = (
    "provider",
    "region",
    "labels",
    "pool",
    "group",
    "spread",
    "policy",
    "max_price",
    "affinity",
    "anti_affinity",
    "data",
)
