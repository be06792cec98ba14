"""Parsing of resource type files."""

from collections.abc import Mapping
from typing import Any

from pydantic import ValidationError

from iarnet.analysis.backing_services import (
    build_service_component_fields,
    build_service_init_env,
    split_image_reference,
)
from iarnet.analysis.component_names import did_you_mean
from iarnet.analysis.declarations.iarnet_yaml import COMPONENT_KEYS, IarnetYamlReader
from iarnet.analysis.declarations.yaml_tree import YamlNode, get_yaml_node, parse_yaml
from iarnet.analysis.in_memory_source_tree import InMemorySourceTree
from iarnet.analysis.repo_files import CachedRepoFiles
from iarnet.analysis.service_catalog import BACKING_SERVICES, BackingService
from iarnet.data.resource_types.templates import DECLARATION_FILE, render_declaration
from iarnet.errors import InvalidComponent, InvalidConfig
from iarnet.models.component import HealthCheck
from iarnet.models.members import REPLACE_AFTER_SETTING, REPLICAS_SETTING, SYNCHRONOUS_SETTING
from iarnet.models.resource_type import VERSION_SETTING, WEIGHTS_VOLUME, ResourceType

_HINT = "See docs/resource-types.md for the format."
# A resource is one instance of a ready-made image, which only bindings can reach.
_EXCLUDED_KEYS = ("root", "build", "dockerfile", "needs", "replicas", "singleton", "publish")
_COMMON: dict[str, Any] = {
    "settings": {
        "cpu": {"type": "cores", "default": "0.25", "description": "CPU cores to reserve."},
        "memory": {"type": "size", "default": "256Mi", "description": "Memory limit."},
        "storage": {"type": "size", "default": "0", "description": "Disk space to reserve, or 0 for none."},
        "restart_after": {
            "default": "5m",
            "pattern": "[0-9]{1,4}s|[0-9]{1,3}m|(1?[0-9]|2[0-4])h",
            "description": "How long it may fail its health check before it is restarted, such as 30s, 5m or 1h.",
        },
    },
    "component": {
        "kind": "database",
        "resources": {"cpu": "{{cpu}}", "memory": "{{memory}}", "storage": "{{storage}}"},
    },
}
_ENGINE: dict[str, Any] = {
    "settings": {
        "cpu": {"default": "1", "description": "CPU cores to reserve. The engine runs one thread on each."},
        "gpus": {"type": "integer", "default": 0, "minimum": 0, "maximum": 64, "description": "GPUs to reserve."},
        "context_length": {
            "type": "integer",
            "default": 4096,
            "minimum": 16,
            "maximum": 2**24,
            "description": "The most tokens of a prompt and its answer.",
        },
        "parallel": {
            "type": "integer",
            "default": 4,
            "minimum": 1,
            "maximum": 1024,
            "description": "How many requests it answers at the same time.",
        },
        "weights": {
            "default": ".",
            "pattern": r"[\w.+=@,/-]+",
            "immutable": True,
            "description": "The GGUF file among the model's files, or `.` for all of them.",
        },
        "embedding": {
            "type": "boolean",
            "default": False,
            "immutable": True,
            "description": "Whether the model computes embeddings.",
        },
    },
    "component": {
        "resources": {"gpu": "{{gpus}}"},
        "volumes": {WEIGHTS_VOLUME: "/data"},
        # Even if the engine takes no key, the secret keeps it, and thus its prompts, off nodes that are not trusted.
        "secrets": {"MODEL_API_KEY": "password"},
    },
}
_REPLICATION_SETTINGS: dict[str, Any] = {
    REPLICAS_SETTING: {
        "type": "integer",
        "default": 1,
        "choices": [1, 3, 5],
        "description": "Copies, each on its own machine. Writes need a majority, so 2 and 4 would survive the loss "
        "of no more machines than 1 and 3.",
    },
    SYNCHRONOUS_SETTING: {
        "type": "boolean",
        "default": True,
        "description": "With replicas, a commit waits for a second copy. Otherwise a failover may lose commits.",
    },
    REPLACE_AFTER_SETTING: {
        "default": "10m",
        "pattern": "[0-9]{1,4}[smh]",
        "description": "How long a replica's machine may be lost before a spare one replaces it, such as 10m or 2h.",
    },
}


def parse_resource_type(text: str, path: str, bases: Mapping[str, ResourceType]) -> ResourceType:
    """Parse the file of a resource type.

    Args:
        text: The file's content.
        path: The file's name, for errors.
        bases: The types that it may extend.

    Raises:
        InvalidConfig: The file is invalid. The error has the path and the line.
    """
    try:
        root = parse_yaml(text, path)
        own = {
            key: node for key, node in root.mapping("A resource type").items() if key not in ("extends", "service")
        }
        document = _merge(_build_base(root, bases), {key: _to_plain(node) for key, node in own.items()})
        resource_type = _validate(_add_replication_settings(document, root), root)
        _check_component(resource_type, root)
    except InvalidComponent as error:
        raise InvalidConfig(error.message, where=error.where, hint=error.hint or _HINT) from None
    return resource_type


def _build_base(root: YamlNode, bases: Mapping[str, ResourceType]) -> dict[str, Any]:
    extends, service = get_yaml_node(root, "extends"), get_yaml_node(root, "service")
    if extends and service:
        raise service.error("A type cannot have both extends and service.", "Remove one of them.")
    if extends:
        if extends.text("extends") not in bases:
            raise extends.error(f"There is no type {extends.raw[:60]!r} to extend.", did_you_mean(extends.raw, bases))
        return bases[extends.raw].model_dump(mode="json", exclude={"name"})
    if service:
        services = {each.key: each for each in BACKING_SERVICES}
        if service.text("service") not in services:
            raise service.error(f"There is no service {service.raw[:60]!r}.", did_you_mean(service.raw, services))
        return _merge(_COMMON, _describe_service(services[service.raw]))
    return _merge(_COMMON, _ENGINE) if get_yaml_node(root, "engine") else _COMMON


def _add_replication_settings(document: dict[str, Any], root: YamlNode) -> dict[str, Any]:
    """Give a type the settings of its `replication` section, or take them away with an inherited one."""
    settings = document.get("settings", {})
    if not isinstance(settings, dict):
        return document
    if document.get("replication"):
        return document | {"settings": settings | _merge(_REPLICATION_SETTINGS, settings)}
    removed = _REPLICATION_SETTINGS if "replication" in root.mapping("A resource type") else {}
    return document | {"settings": {key: value for key, value in settings.items() if key not in removed}}


def _describe_service(service: BackingService) -> dict[str, Any]:
    """Return the part of a type that the catalog of analysis defines: how an inferred service would run."""
    repository, tag = split_image_reference(service.image)
    variables = build_service_init_env(service, "{{name}}")
    env = {variable.name: variable.value for variable in variables if not variable.secret}
    health = build_service_component_fields(service, service.image, {k: v for k, v in env.items() if v})["health"]
    assert isinstance(health, HealthCheck)
    probe = {"command": list(health.command)} if health.command else {"type": health.type, "port": health.port}
    version = {"default": tag, "pattern": r"\w[\w.-]{0,127}", "description": "The tag of the image."}
    return {
        "settings": {VERSION_SETTING: version, "memory": {"default": f"{service.memory_mib}Mi"}},
        "component": {
            "kind": service.kind,
            "image": f"{repository}:{{{{{VERSION_SETTING}}}}}",
            "command": list(service.provided_command or service.command) or None,
            "ports": [f"{service.port}/tcp"],
            "env": env,
            "secrets": {variable.name: variable.secret for variable in variables if variable.secret},
            "health": probe | {"interval": health.interval_s},
            "volumes": {"data": service.volume} if service.volume else None,
            "capabilities": list(service.capabilities),
        },
        "binding": {"port": service.port},
    }


def _merge(base: Mapping[str, Any], changes: Mapping[str, Any]) -> dict[str, Any]:
    """Apply a JSON merge patch (RFC 7396): mappings are merged, null removes a key, and other values replace."""
    merged = dict(base)
    for key, value in changes.items():
        if value is None:
            merged.pop(key, None)
        elif isinstance(value, dict):
            merged[key] = _merge(merged[key] if isinstance(merged.get(key), dict) else {}, value)
        else:
            merged[key] = value
    return merged


def _to_plain(node: YamlNode) -> Any:
    if isinstance(node.value, dict):
        return {key: _to_plain(item) for key, item in node.value.items()}
    if isinstance(node.value, list):
        return [_to_plain(item) for item in node.value]
    # The version 5.20 is not the number 5.2.
    return node.raw if isinstance(node.value, float) else node.value


def _validate(document: dict[str, Any], root: YamlNode) -> ResourceType:
    try:
        return ResourceType.model_validate(document)
    except ValidationError as error:
        first = error.errors()[0]
        keys = [str(key) for key in first["loc"]]
        message = first["msg"].removeprefix("Value error, ")
        raise _locate(root, *keys).error(f"{'.'.join(keys) or 'The type is invalid'}: {message}.") from None


def _check_component(resource_type: ResourceType, root: YamlNode) -> None:
    component = resource_type.component or {}
    for key in component:
        if key not in COMPONENT_KEYS or key in _EXCLUDED_KEYS:
            hint = did_you_mean(key, set(COMPONENT_KEYS) - set(_EXCLUDED_KEYS))
            raise _locate(root, "component", key).error(f"The component of a type cannot have {key!r}.", hint)
    for key in ("image", "health"):
        if key not in component:
            raise _locate(root, "component").error(f"component.{key} is required.")
    for key, shape, label in (("command", list, "list"), ("volumes", dict, "mapping"), ("env", dict, "mapping")):
        if not isinstance(component.get(key, shape()), shape):
            raise _locate(root, "component", key).error(f"component.{key} must be a {label}.")
    secrets = component.get("secrets", {})
    if not isinstance(secrets, dict) or any(value != "password" for value in secrets.values()):
        raise _locate(root, "component", "secrets").error("component.secrets must map variables to `password`.")
    if all(setting.default is not None for setting in resource_type.settings.values()):
        _check_declaration(resource_type, root)


def _check_declaration(resource_type: ResourceType, root: YamlNode) -> None:
    """Read the declaration of a resource with default settings, so that mistakes appear when the file is loaded."""
    declaration = render_declaration(resource_type, resource_type.name, {})
    try:
        declared = IarnetYamlReader().read(CachedRepoFiles(InMemorySourceTree({DECLARATION_FILE: declaration})))
    except InvalidComponent as error:
        raise _locate(root, "component").error(error.message, error.hint) from None
    assert declared is not None
    engine = resource_type.engine
    for key, port in (("binding", resource_type.binding.port), ("engine", engine and engine.port)):
        if port and port not in [each.port for each in declared.components[0].facts.get("ports", ())]:
            raise _locate(root, key, "port").error(f"{key}.port {port} is not one of the component's ports.")


def _locate(node: YamlNode, *keys: str) -> YamlNode:
    """Return the deepest node on a path of keys. An inherited or missing key has none of its own."""
    for key in keys:
        if (child := get_yaml_node(node, key)) is None:
            break
        node = child
    return node
