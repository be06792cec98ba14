"""Configuration sources. Each is flattened into a layer that maps dotted keys to values and their origins."""

import difflib
import json
import re
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Literal

import yaml

from iarnet.errors import InvalidConfig

ENV_PREFIX = "IARNET_"
ENV_ALIASES = {
    "IARNET_CPU_LIMIT": "resource_limits.cpu",
    "IARNET_MEMORY_LIMIT": "resource_limits.memory",
    "IARNET_GPU_LIMIT": "resource_limits.gpu",
}
# Variables of the CLI, the setup scripts and the tests.
_NON_CONFIG_VARIABLES = re.compile(r"IARNET_(CONFIG|SERVER|TOKEN|PROJECT|CONTEXT|CONTEXTS_FILE|CACHE|FAULTS|TEST_.*)")
# Kubernetes injects these into every container if a Service is named "iarnet".
_KUBERNETES_SERVICE_LINKS = re.compile(
    r"IARNET_(.*_)?(SERVICE_HOST|SERVICE_PORT(_.*)?|PORT(_\d+_(TCP|UDP|SCTP)(_.*)?)?)"
)

ConfigSourceKind = Literal["default", "file", "environment", "flag"]
CollectionKind = Literal["", "list", "mapping"]


@dataclass(frozen=True)
class ConfigOrigin:
    """Where a configuration value came from. `name` is the file, variable or flag; `line` starts at 1."""

    source: ConfigSourceKind = "default"
    name: str = ""
    line: int | None = None

    def __str__(self) -> str:
        return f"{self.name}:{self.line}" if self.line else self.name or self.source


@dataclass(frozen=True)
class ConfigValue:
    """An unvalidated configuration value and its origin."""

    value: Any
    origin: ConfigOrigin


ConfigKeys = Mapping[str, CollectionKind]
ConfigLayer = dict[str, ConfigValue]


def parse_config_file_layer(path: Path, text: str, keys: ConfigKeys) -> ConfigLayer:
    """Parse the text of a YAML configuration file. Relative paths in it are not resolved.

    Raises:
        InvalidConfig: The text is malformed, or a key is unknown or duplicated.
    """
    loader = yaml.SafeLoader(text)
    try:
        root = loader.get_single_node()
        return {} if root is None else _flatten(loader, root, path, keys)
    except yaml.YAMLError as error:
        mark = getattr(error, "problem_mark", None)
        where = f"{path}:{mark.line + 1}" if mark else str(path)
        raise InvalidConfig(f"Invalid YAML: {getattr(error, 'problem', None) or error}.", where=where) from error
    finally:
        loader.dispose()


def read_env_config_layer(environ: Mapping[str, str], keys: ConfigKeys) -> ConfigLayer:
    """Read `IARNET_SECTION__KEY` variables, ignoring case and underscores within a key.

    An empty variable is treated as unset.

    Raises:
        InvalidConfig: A variable is unknown or malformed.
    """
    folded = {_fold(key): key for key in keys}
    layer: ConfigLayer = {}
    for name, text in sorted(environ.items()):
        if not name.startswith(ENV_PREFIX) or _NON_CONFIG_VARIABLES.fullmatch(name) or not text:
            continue
        key, entry = _resolve_variable(name, folded, keys)
        origin = ConfigOrigin("environment", name)
        if key is None:
            if _KUBERNETES_SERVICE_LINKS.fullmatch(name):
                continue
            raise _unknown_key_error(name, [_variable_name(k) for k in keys] + list(ENV_ALIASES), origin)
        if entry:
            before = layer[key].value if key in layer else {}
            layer[key] = ConfigValue({**before, entry: text}, origin)
        else:
            layer[key] = ConfigValue(_parse_text(text, keys[key], origin), origin)
    return layer


def read_flag_config_layer(flags: Mapping[str, Any], keys: ConfigKeys) -> ConfigLayer:
    """Read command-line flags by dotted key, skipping those whose value is None."""
    layer: ConfigLayer = {}
    for key, value in flags.items():
        origin = ConfigOrigin("flag", f"--option {key}" if "." in key else "--" + key.replace("_", "-"))
        if key not in keys:
            raise _unknown_key_error(key, list(keys), origin)
        if value is not None:
            layer[key] = ConfigValue(
                _parse_text(value, keys[key], origin) if isinstance(value, str) else value, origin
            )
    return layer


def nest_config_layer(layer: ConfigLayer) -> dict[str, Any]:
    """Return the values in sections, as in a configuration file."""
    tree: dict[str, Any] = {}
    for key, entry in layer.items():
        *sections, last = key.split(".")
        parent = tree
        for section in sections:
            parent = parent.setdefault(section, {})
        parent[last] = entry.value
    return tree


def read_config_text(path: Path) -> str:
    """Return the text of a configuration file. Raises `InvalidConfig`."""
    try:
        return path.read_text(encoding="utf-8")
    except FileNotFoundError as error:
        raise InvalidConfig("The configuration file does not exist.", where=str(path)) from error
    except (OSError, UnicodeDecodeError) as error:
        raise InvalidConfig(f"Cannot read the configuration file: {error}.", where=str(path)) from error


def _flatten(loader: yaml.SafeLoader, root: yaml.Node, path: Path, keys: ConfigKeys) -> ConfigLayer:
    layer: ConfigLayer = {}
    for key, node, line in _walk_leaves(loader, root, path, keys, prefix=""):
        origin = ConfigOrigin("file", str(path), line)
        if key in layer:
            raise InvalidConfig(
                f"Duplicate key `{key}`.", where=str(origin), hint=f"It is first set at {layer[key].origin}."
            )
        layer[key] = ConfigValue(loader.construct_object(node, deep=True), origin)
    return {key: entry for key, entry in layer.items() if entry.value is not None}


def _walk_leaves(
    loader: yaml.SafeLoader, node: yaml.Node, path: Path, keys: ConfigKeys, *, prefix: str
) -> Iterator[tuple[str, yaml.Node, int]]:
    if not isinstance(node, yaml.MappingNode):
        line = node.start_mark.line + 1
        problem = f"`{prefix[:-1]}` must be a section" if prefix else "The configuration must be a mapping"
        raise InvalidConfig(f"{problem}, not {_describe_node(node)}.", where=f"{path}:{line}")
    for key_node, value_node in node.value:
        line = key_node.start_mark.line + 1
        key = f"{prefix}{key_node.value}"
        if key in keys:
            yield key, value_node, line
        elif not any(k.startswith(f"{key}.") for k in keys):
            raise _unknown_key_error(key, [*keys, *_section_names(keys)], ConfigOrigin("file", str(path), line))
        elif value_node.tag != "tag:yaml.org,2002:null":
            yield from _walk_leaves(loader, value_node, path, keys, prefix=f"{key}.")


def _describe_node(node: yaml.Node) -> str:
    return "a list" if isinstance(node, yaml.SequenceNode) else "a single value"


def _section_names(keys: ConfigKeys) -> set[str]:
    return {key.rsplit(".", n)[0] for key in keys for n in range(1, key.count(".") + 1)}


def _resolve_variable(name: str, folded: Mapping[str, str], keys: ConfigKeys) -> tuple[str | None, str]:
    if name in ENV_ALIASES:
        return ENV_ALIASES[name], ""
    parts = name.removeprefix(ENV_PREFIX).split("__")
    if key := folded.get(_fold(".".join(parts))):
        return key, ""
    parent = folded.get(_fold(".".join(parts[:-1])))
    # Mapping entries keep their case, because build arguments are case-sensitive.
    return (parent, parts[-1]) if parent and keys[parent] == "mapping" else (None, "")


def _fold(key: str) -> str:
    return key.replace("_", "").lower()


def _variable_name(key: str) -> str:
    return ENV_PREFIX + re.sub(r"(?<=[a-z])(?=[A-Z])", "_", key).replace(".", "__").upper()


def _parse_text(text: str, collection: CollectionKind, origin: ConfigOrigin) -> Any:
    if not collection:
        return text
    if text.lstrip().startswith("[" if collection == "list" else "{"):
        try:
            return json.loads(text)
        except ValueError as error:
            raise InvalidConfig(f"Invalid JSON: {error}.", where=str(origin)) from error
    items = [item.strip() for item in text.split(",") if item.strip()]
    if collection == "list":
        return items
    if bad := next((item for item in items if "=" not in item), None):
        raise InvalidConfig(f"`{bad}` has no value.", where=str(origin), hint="Use NAME=value,NAME=value.")
    return dict(item.split("=", 1) for item in items)


def _unknown_key_error(key: str, known: list[str], origin: ConfigOrigin) -> InvalidConfig:
    suggestions = difflib.get_close_matches(key, known, n=1, cutoff=0.5) or [
        k for k in known if k.rsplit(".", 1)[-1] == key.rsplit(".", 1)[-1]
    ]
    hint = f"Did you mean `{suggestions[0]}`?" if suggestions else "Run `iarnet node config` to list all keys."
    return InvalidConfig(f"Unknown key `{key}`.", where=str(origin), hint=hint)


_USERINFO = re.compile(r"(?<=://)([^/@:\s]*):([^/@\s]*)(?=@)")
_JOIN_TOKEN = re.compile(r"\biarnet[0-9]+\.[A-Za-z0-9_-]{64,}")
_SECRET_NAME = re.compile(r"secret|token|passw|key|credential", re.IGNORECASE)


def mask_secrets(value: Any) -> Any:
    """Return a value for display, masking URL passwords, join tokens and entries whose names suggest a secret."""
    if isinstance(value, Mapping):
        return {k: "***" if _SECRET_NAME.search(k) else mask_secrets(v) for k, v in value.items()}
    if isinstance(value, str):
        return _JOIN_TOKEN.sub("***", _USERINFO.sub(r"\1:***", value))
    return [mask_secrets(v) for v in value] if isinstance(value, (list, tuple)) else value
