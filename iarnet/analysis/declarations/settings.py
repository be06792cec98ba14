"""Parsing of the sections of `iarnet.yaml` that hold an application's settings, as opposed to its components."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import Any, get_args, get_origin

from pydantic import BaseModel, ValidationError

from iarnet.analysis.base import RepoFiles
from iarnet.analysis.component_names import did_you_mean
from iarnet.analysis.declarations.yaml_tree import YamlNode, get_yaml_node, load_yaml, yaml_scalar_mapping
from iarnet.errors import InvalidComponent
from iarnet.models.alert_rule import AlertRuleSpec
from iarnet.models.app_configuration import AppSettings
from iarnet.models.base import Value
from iarnet.models.domains import DomainSpec
from iarnet.models.environment import PreviewPolicy
from iarnet.models.resource_binding import BindingOptions
from iarnet.models.traffic import RouteSpec

FILE_NAMES = ("iarnet.yaml", "iarnet.yml")
TOP_LEVEL_KEYS = ("version", "rollout", "components", "high_availability", *AppSettings.model_fields)
MAX_ENTRIES = 200


@dataclass(frozen=True)
class SettingsFile:
    """A valid `iarnet.yaml`. `entries` and their `locations` have the keys of `AppSettings.list_entries`."""

    document: YamlNode
    entries: dict[str, Value]
    locations: dict[str, str]
    high_availability: bool = False


def read_settings_file(files: RepoFiles) -> SettingsFile | None:
    """Parse `iarnet.yaml`, or return None if there is none. Raises `InvalidComponent` with file and line."""
    if (path := next((name for name in FILE_NAMES if files.exists(name)), None)) is None:
        return None
    document = load_yaml(files, path)
    top = document.strict_mapping(TOP_LEVEL_KEYS, "iarnet.yaml")
    values = {
        k: _to_python(node) for k, node in top.items() if k in AppSettings.model_fields and node.value is not None
    }
    for name, node in top["resources"].mapping("resources").items() if "resources" in top else ():
        # As on the command line, the resource's type parses the text. Otherwise version 8.10 would become 8.1.
        if texts := yaml_scalar_mapping(get_yaml_node(node, "settings")):
            values["resources"][name]["settings"] |= texts
    try:
        settings = AppSettings.model_validate(values)
    except ValidationError as error:
        raise _explain(document, error) from None
    if (switch := top.get("high_availability")) and not isinstance(switch.value, bool):
        raise switch.error("high_availability must be true or false.")
    found = SettingsFile(document, {}, {}, bool(switch and switch.value))
    for key, position, entry in settings.iterate_entries():
        where = _find_node(document, position).key_where
        if key in found.entries:
            raise InvalidComponent(f"{key} is declared twice.", where=where, hint="Remove one of the two.")
        if len(found.entries) == MAX_ENTRIES:
            raise InvalidComponent(f"{path} has more than {MAX_ENTRIES} settings.", where=where, hint="Remove some.")
        if refusal := find_refusal(entry):
            raise InvalidComponent(f"{key}: a file cannot {refusal[0]}.", where=where, hint=refusal[1])
        found.entries[key], found.locations[key] = entry, where
    return found


def find_refusal(entry: Value) -> tuple[str, str] | None:
    """Return the operation in an entry that no file may ask for, whoever deploys it, and a hint."""
    match entry:
        case DomainSpec(is_wildcard=True):
            return "declare a wildcard", "List each host, or add the wildcard with `iarnet domains create`."
        case DomainSpec(certificate="uploaded"):
            return "upload a certificate", "Omit `certificate`, and upload it with `iarnet domains create`."
        case BindingOptions(copy_data=True):
            return "overwrite a resource's data", "Copy it once with `iarnet resources bind`, and omit `copy_data`."
        case PreviewPolicy() if entry.repositories:
            return "send the Git credential to other repositories", "Set `repositories` with a command."
        case RouteSpec() if any(backend.revision for backend in entry.to):
            return "name a revision", "Use `rollout` to split requests between revisions."
        case AlertRuleSpec() if entry.app or entry.level != "component":
            return "watch anything but its own application", "Omit `app`, and use a metric of components."
    return None


def _to_python(node: YamlNode) -> Any:
    if isinstance(node.value, dict):
        return {key: _to_python(each) for key, each in node.value.items()}
    return [*map(_to_python, node.value)] if isinstance(node.value, list) else node.value


def _explain(document: YamlNode, error: ValidationError) -> InvalidComponent:
    # A misspelled key also makes the right one missing.
    first = min(error.errors(), key=lambda each: each["type"] != "extra_forbidden")
    position = first["loc"]
    where, names = _find_node(document, position).key_where, [str(part)[:60] for part in position]
    if first["type"] == "extra_forbidden":
        hint = did_you_mean(names[-1], {*_list_keys(AppSettings, position[:-1])} - {names[-1]})
        return InvalidComponent(f"{'.'.join(names[:-1])} has an unknown key {names[-1]!r}.", where=where, hint=hint)
    shapes = {"tuple_type": "must be a list", "dict_type": "must be a mapping", "model_type": "must be a mapping"}
    problem = shapes.get(first["type"], first["msg"].removeprefix("Value error, "))
    hint = "Correct it. docs/iarnet-yaml.md describes each key."
    return InvalidComponent(f"{'.'.join(names)}: {problem}.", where=where, hint=hint)


def _find_node(node: YamlNode, position: Sequence[str | int]) -> YamlNode:
    """Follow a position as far as the document has it. Pydantic adds parts of its own, such as a union's tag."""
    for part in position:
        if isinstance(node.value, list) and isinstance(part, int):
            node = node.value[part]
        else:
            node = get_yaml_node(node, str(part)) or node
    return node


def _list_keys(kind: Any, position: Sequence[str | int]) -> Iterator[str]:
    """Yield the field names of the model at a position within the type `kind`."""
    if not (isinstance(kind, type) and issubclass(kind, BaseModel)):
        for argument in get_args(kind):
            yield from _list_keys(argument, position[1:] if get_origin(kind) in (dict, tuple) else position)
    elif not position:
        yield from kind.model_fields
    elif field := kind.model_fields.get(str(position[0])):
        yield from _list_keys(field.annotation, position[1:])
    elif (tag := kind.model_fields.get("type")) and position[0] in get_args(tag.annotation):
        yield from _list_keys(kind, position[1:])
