"""The built-in resource types, and lookups by name and by image."""

import functools
from collections.abc import Mapping
from importlib.resources import files
from types import MappingProxyType

from iarnet.analysis.backing_services import split_image_reference
from iarnet.analysis.component_names import did_you_mean
from iarnet.data.resource_types.loader import parse_resource_type
from iarnet.errors import InvalidInput
from iarnet.models.resource_type import ResourceType

# A type follows the one that it extends.
_BUILTIN_NAMES = (
    "postgres",
    "pgvector",
    "mysql",
    "mariadb",
    "redis",
    "mongodb",
    "rabbitmq",
    "neo4j",
    "qdrant",
    "s3",
    "files",
    "duckdb",
    # `iarnet models serve` prefers engines in this order.
    "llama-cpp",
    "ollama",
    "vllm",
)


@functools.cache
def load_builtin_types() -> Mapping[str, ResourceType]:
    """Return the built-in types by name."""
    types: dict[str, ResourceType] = {}
    for name in _BUILTIN_NAMES:
        file = files("iarnet.data.resource_types") / "builtin" / f"{name}.yaml"
        types[name] = parse_resource_type(file.read_text(encoding="utf-8"), file.name, types)
    return MappingProxyType(types)


def get_resource_type(types: Mapping[str, ResourceType], name: str) -> ResourceType:
    """Return the type with this name. Raises `InvalidInput` with the closest name if there is none."""
    if name not in types:
        hint = did_you_mean(name[:60], types)
        raise InvalidInput(f"There is no resource type {name[:60]!r}.", where="type", hint=hint)
    return types[name]


def find_type_by_image(image: str) -> ResourceType | None:
    """Return the built-in type whose backup commands work in an image, whatever its registry and tag.

    Other builds of the same server, such as `bitnami/postgresql`, do not match: their variables and paths differ.
    """
    repository = _normalize_repository(image)
    candidates = (each for each in load_builtin_types().values() if each.backup and each.component)
    return next(
        (t for t in candidates if _normalize_repository(str((t.component or {})["image"])) == repository), None
    )


def _normalize_repository(image: str) -> str:
    parts = split_image_reference(image)[0].split("/")
    if len(parts) > 1 and ("." in parts[0] or ":" in parts[0] or parts[0] == "localhost"):
        parts = parts[1:]
    return parts[-1] if parts[-2:-1] == ["library"] else "/".join(parts)
