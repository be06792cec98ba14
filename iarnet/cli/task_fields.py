"""Conversion of command-line options and task files to the fields of a `TaskSpec`."""

from collections.abc import Callable, Mapping
from typing import Any

from iarnet.cli.session import CliSession
from iarnet.errors import InvalidInput
from iarnet.models.quantity import parse_bandwidth, parse_duration, parse_milli_units, parse_size

SpecFields = dict[str, Any]
"""Fields of a `TaskSpec` as JSON values. A field that is absent keeps its default."""


def parse_size_with_unit(text: str) -> int:
    """Parse a size into bytes. Raises `ValueError` if it is malformed, or is a small number without a unit."""
    # A small number is more likely a forgotten unit than a number of bytes.
    if text.isdecimal() and 0 < len(text.lstrip("0")) <= len("999999"):
        raise ValueError(f"needs a unit, such as {text}Mi")
    return parse_size(text)


QUANTITIES: dict[str, tuple[tuple[str, ...], Callable[[str], float]]] = {
    "cpu": (("resources", "cpu_millis"), parse_milli_units),
    "memory": (("resources", "memory_bytes"), parse_size_with_unit),
    "storage": (("resources", "storage_bytes"), parse_size_with_unit),
    "gpu": (("resources", "gpu_millis"), parse_milli_units),
    "bandwidth": (("resources", "bandwidth_bps"), parse_bandwidth),
    "gpu_memory": (("devices", "gpu_memory_bytes"), parse_size_with_unit),
    "shm_size": (("shm_bytes",), parse_size_with_unit),
    "timeout": (("timeout_s",), parse_duration),
    "stop_grace_period": (("stop_grace_period_s",), parse_duration),
    "checkpoint_interval": (("checkpoint_interval_s",), parse_duration),
}
"""The path in the spec and the parser of each quantity, by its name as an option and in a task file."""


def parse_quantity(name: str, text: str, where: str) -> SpecFields:
    """Convert a quantity such as `memory` and `512Mi` to the field that it sets. Raises `InvalidInput`."""
    path, parse = QUANTITIES[name]
    try:
        value: Any = parse(text)
    except ValueError as error:
        raise InvalidInput(f"{name} {error}.", where=where, hint="Correct the value.") from None
    for key in reversed(path[1:]):
        value = {key: value}
    return {path[0]: value}


def parse_quantity_options(**texts: str | None) -> SpecFields:
    """Convert the quantities that were given as options. Raises `InvalidInput`."""
    given = ((name, text) for name, text in texts.items() if text is not None)
    return merge_fields(*(parse_quantity(name, text, f"--{name.replace('_', '-')}") for name, text in given))


def parse_volume(text: str, where: str) -> SpecFields:
    """Convert `NAME:PATH[:ro]` or `/HOST/DIRECTORY:PATH` to the fields of a `TaskVolume`. Raises `InvalidInput`."""
    source, _, rest = text.partition(":")
    path, _, mode = rest.partition(":")
    if source.startswith((".", "~")):
        hint = "Copy it into a volume with `iarnet volumes cp`, or pass it as an input."
        raise InvalidInput(f"{source} is on this machine, but the work may run on another.", where=where, hint=hint)
    if not (source and path) or mode not in ("", "ro", "rw"):
        hint = "Write NAME:/path, NAME:/path:ro, or /host/directory:/path."
        raise InvalidInput(f"Invalid volume `{text}`.", where=where, hint=hint)
    if not source.startswith("/"):
        return {"name": source, "path": path, "read_only": mode == "ro"}
    if mode == "rw":
        raise InvalidInput("A host directory is always read-only.", where=where, hint="Write to a named volume.")
    return {"host_path": source, "path": path, "read_only": True}


def merge_fields(*layers: Mapping[str, Any]) -> SpecFields:
    """Merge fields. Later layers win, mappings are merged by key, and None leaves a field unchanged."""
    merged: SpecFields = {}
    for key, value in (item for layer in layers for item in layer.items()):
        if isinstance(value, Mapping):
            merged[key] = merge_fields(merged[key] if isinstance(merged.get(key), Mapping) else {}, value)
        elif value is not None:
            merged[key] = value
    return merged


def render_template(session: CliSession, name: str, parameters: Mapping[str, str]) -> SpecFields:
    """Return the fields of a stored template with its parameters filled in. Raises the node's error."""
    return dict(session.client.post("task-templates", name, "render", body={"parameters": parameters}))
