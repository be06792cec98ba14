"""Task files and template files: task specs in YAML, with quantities such as `512Mi` and `10m`."""

# Untyped data: this module reads the user's YAML files.

from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from difflib import get_close_matches
from pathlib import Path
from typing import Any

import yaml
from pydantic import BaseModel, ValidationError

from iarnet.analysis.declarations.yaml_tree import YamlNode, parse_yaml
from iarnet.cli.session import CliSession
from iarnet.cli.task_fields import QUANTITIES, SpecFields, merge_fields, parse_quantity, parse_volume, render_template
from iarnet.cli.task_sources import SourceOptions, is_git_url
from iarnet.cli.task_transfer import resolve_local_path, upload_input
from iarnet.cli.variables import STDIN, read_text
from iarnet.errors import InvalidComponent, InvalidInput, NotFound
from iarnet.models.quantity import format_milli_units, format_size, parse_size
from iarnet.models.task import TaskSpec
from iarnet.models.task_template import TaskTemplate, TaskTemplateDefinition

_HINT = "See the task file format in docs/tasks.md."
_QUANTITY_NAMES = {path: name for name, (path, _) in QUANTITIES.items()}
_DEVICE_FIELDS = {"gpu_models": "gpu_models", "devices": "counts"}
"""The field of `DeviceNeeds` that each key sets."""
_SPEC_KEYS = (TaskSpec.model_fields.keys() - {path[0] for path in _QUANTITY_NAMES}) | {*QUANTITIES, *_DEVICE_FIELDS}
# Scalars below these keys are taken as written, so that `[sleep, 010]` and `DEBUG: true` need no quotes.
_TEXT_KEYS = {
    *("name", "image", "command", "entrypoint", "env", "secrets", "models", "user"),
    *("depends_on", "placement", "allocation", "checkpoint_target"),
}


def read_task_file(session: CliSession, path: str, output: str | None = None) -> list[SpecFields]:
    """Read the specs in a task file, or in standard input if `path` is `-`, and upload their inputs and sources.

    The files that are downloaded to `output` are left out of the sources.

    Raises:
        InvalidInput: The file is unreadable or invalid. The error names the line.
        NotFound: A template does not exist.
    """
    with _open_yaml(session, path) as root:
        listed = _read_mapping(root, "The file", {"tasks"}).get("tasks")
        if listed is None or not (nodes := listed.items("tasks")):
            raise root.error("The file has no `tasks`.")
        base = session.cwd if path == STDIN else resolve_local_path(session, path).parent
        directory = resolve_local_path(session, output) if output else None
        return [_read_task(session, node, base, directory) for node in nodes]


def read_template_file(session: CliSession, path: str) -> dict[str, Any]:
    """Read a template file, and return the body of the request that stores it. Raises `InvalidInput`."""
    with _open_yaml(session, path) as root:
        entries = _read_mapping(root, "The template", (_SPEC_KEYS - {"inputs"}) | {"description", "parameters"})
        spec = _convert_spec(entries)
        if "source" in entries:
            text, options = _read_source(entries["source"])
            if not is_git_url(text):
                raise entries["source"].error(
                    "The source of a template must be a Git URL, because an upload expires."
                )
            spec["source"] = options.read_source(session, text, session.cwd)
        _validate(TaskSpec, spec, root)
        body: dict[str, Any] = {"spec": spec}
        if "description" in entries:
            body["description"] = entries["description"].text("description")
        if "parameters" in entries:
            defaults = entries["parameters"].mapping("parameters")
            body["parameters"] = {name: None if v.value is None else v.text(name) for name, v in defaults.items()}
        _validate(TaskTemplateDefinition, body, root)
        return body


def format_template_file(template: TaskTemplate) -> str:
    """Return a template as the YAML that `read_template_file` reads, without the fields that have their defaults."""
    spec = template.spec.model_dump(mode="json", exclude_defaults=True)
    if template.spec.volumes:
        spec["volumes"] = [each.describe() for each in template.spec.volumes]
    amounts: dict[tuple[str, ...], Any] = {
        (section, key): value for section in ("resources", "devices") for key, value in spec.pop(section, {}).items()
    }
    devices = {key: amounts.pop(("devices", x)) for key, x in _DEVICE_FIELDS.items() if ("devices", x) in amounts}
    amounts |= {path: spec.pop(path[0]) for path in _QUANTITY_NAMES if path[0] in spec}
    quantities = {_QUANTITY_NAMES[path]: _format_quantity(path[-1], value) for path, value in amounts.items()}
    header = template.model_dump(mode="json", include={"description", "parameters"}, exclude_defaults=True)
    return yaml.safe_dump(header | spec | quantities | devices, sort_keys=False, allow_unicode=True)


def _format_quantity(field: str, value: Any) -> str:
    if field.endswith("_bytes"):
        return text if parse_size(text := format_size(value)) == value and not text.isdecimal() else f"{value}B"
    return format_milli_units(value) if field.endswith("_millis") else f"{value:f}".rstrip("0").rstrip(".") + "s"


@contextmanager
def _open_yaml(session: CliSession, path: str) -> Iterator[YamlNode]:
    try:
        yield parse_yaml(read_text(session, path), "standard input" if path == STDIN else path)
    except InvalidComponent as error:
        raise InvalidInput(error.message, where=error.where, hint=error.hint or _HINT) from None


def _read_mapping(node: YamlNode, label: str, keys: set[str]) -> dict[str, YamlNode]:
    entries = node.mapping(label)
    for key in (key for key in entries if key not in keys):
        closest = get_close_matches(key, keys, n=1)
        hint = f"Did you mean `{closest[0]}`?" if closest else f"The keys are: {', '.join(sorted(keys))}."
        raise entries[key].error(f"Unknown key `{key}`.", hint)
    return entries


def _read_task(session: CliSession, node: YamlNode, base: Path, output: Path | None) -> SpecFields:
    entries = _read_mapping(node, "A task", _SPEC_KEYS | {"template", "parameters"})
    spec = merge_fields(_render_base(session, entries), _convert_spec(entries))
    if "source" in entries:
        text, options = _read_source(entries["source"])
        try:
            spec["source"] = options.read_source(session, text, base, output)
        except NotFound as error:
            raise entries["source"].error(error.message, "Name a directory or a Git URL.") from None
    if "inputs" in entries:
        spec["inputs"] = [_read_input(session, each, base) for each in entries["inputs"].items("inputs")]
    _validate(TaskSpec, spec, node)
    return spec


def _read_source(node: YamlNode) -> tuple[str, SourceOptions]:
    """Return the Git URL or the directory of a source, and its other keys."""
    keys = {"url", "ref", "credential", "subdir"}
    entries = _read_mapping(node, "A source", keys) if isinstance(node.value, dict) else {"url": node}
    given = {key: each.text(key) for key, each in entries.items()}
    if not (text := given.pop("url", "")):
        raise node.error("A source needs a directory or a Git URL.", "For example: `source: .`")
    return text, SourceOptions(**given)


def _read_input(session: CliSession, node: YamlNode, base: Path) -> SpecFields:
    is_mapping = isinstance(node.value, dict)
    entries = _read_mapping(node, "An input", {"path", "task", "name"}) if is_mapping else {"path": node}
    given = {key: each.text(key) for key, each in entries.items()}
    if ("path" in given) == ("task" in given):
        raise node.error("An input needs either `path` or `task`.")
    if "task" in given:
        return given | ({"name": ""} if given.get("name") == "." else {})
    try:
        return upload_input(session, resolve_local_path(session, given["path"], base), given.get("name", ""))
    except InvalidInput as error:
        error.where = node.where
        raise


def _render_base(session: CliSession, entries: Mapping[str, YamlNode]) -> SpecFields:
    template, parameters = entries.get("template"), entries.get("parameters")
    if template is None:
        if parameters:
            raise parameters.error("`parameters` needs a `template`.")
        return {}
    values = {name: v.text(name) for name, v in parameters.mapping("parameters").items()} if parameters else {}
    try:
        return render_template(session, template.text("template"), values)
    except (InvalidInput, NotFound) as error:
        error.where = template.where
        raise


def _convert_spec(entries: Mapping[str, YamlNode]) -> SpecFields:
    for key in entries.keys() & {"command", "entrypoint"}:
        if not isinstance(entries[key].value, list):
            raise entries[key].error(f"{key} must be a list.", "To use a shell, write [sh, -c, SCRIPT].")
    return merge_fields(*(_convert_entry(key, node) for key, node in entries.items() if key in _SPEC_KEYS))


def _convert_entry(key: str, node: YamlNode) -> SpecFields:
    if key in QUANTITIES:
        return parse_quantity(key, node.text(key), node.where)
    if key == "volumes":
        return {key: [parse_volume(each.text("A volume"), each.where) for each in node.items(key)]}
    if key in _DEVICE_FIELDS:
        return {"devices": {_DEVICE_FIELDS[key]: _to_json(node, as_text=key == "gpu_models")}}
    return {key: _to_json(node, as_text=key in _TEXT_KEYS)}


def _to_json(node: YamlNode, *, as_text: bool) -> Any:
    if isinstance(node.value, dict):
        return {key: _to_json(each, as_text=as_text and key != "max_price") for key, each in node.value.items()}
    if isinstance(node.value, list):
        return [_to_json(value, as_text=as_text) for value in node.value]
    return node.raw if as_text else node.value


def _validate(model: type[BaseModel], fields: Mapping[str, Any], node: YamlNode) -> None:
    try:
        model.model_validate(fields)
    except ValidationError as error:
        first = error.errors()[0]
        path = tuple(str(part) for part in first["loc"] if part != "[key]")
        problem = first["msg"].removeprefix("Value error, ")
        message = f"{'.'.join(path)}: {problem}." if path else f"{problem[0].upper()}{problem[1:]}."
        raise _locate(node, [_QUANTITY_NAMES[path]] if path in _QUANTITY_NAMES else path).error(message) from None


def _locate(node: YamlNode, path: Sequence[str]) -> YamlNode:
    """Return the deepest node along a path of keys and indexes."""
    for part in path:
        children = {str(n): v for n, v in enumerate(node.value)} if isinstance(node.value, list) else node.value
        if not isinstance(children, dict) or part not in children:
            break
        node = children[part]
    return node
