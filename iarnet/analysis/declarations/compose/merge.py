"""Merging of Compose definitions, for override files and `extends`.

See https://github.com/compose-spec/compose-spec/blob/main/13-merge.md.
"""

from iarnet.analysis.declarations.yaml_tree import YamlNode

_Fields = dict[str, YamlNode]

_REPLACED_FIELDS = frozenset({"command", "entrypoint", "test"})
_MOUNT_LIST_FIELDS = {
    "volumes": ("target", "dst", "destination"),
    "secrets": ("target", "source"),
    "configs": ("target", "source"),
}
"""Lists in which a later item replaces an earlier one with the same mount target."""
_KEY_VALUE_FIELDS = frozenset({"environment", "args", "labels", "annotations", "sysctls", "extra_hosts"})
_FILE_LIST_FIELDS = frozenset({"env_file", "label_file"})
_NAME_LIST_FIELDS = frozenset({"depends_on", "networks", "models", "additional_contexts"})


def merge_compose_definitions(base: _Fields, override: _Fields) -> _Fields:
    """Merge `override` into `base`: mappings recursively, lists by appending, other values by replacing.

    The `!reset` and `!override` tags are honored, and `extends` is dropped from the result.
    """
    result = dict(base)
    for key, node in override.items():
        base_node = result.get(key)
        if node.tag == "!reset":
            result.pop(key, None)
        elif base_node is None or node.tag == "!override":
            result[key] = node
        else:
            result[key] = _merge_values(key, base_node, node)
    result.pop("extends", None)
    return result


def _merge_values(key: str, base: YamlNode, node: YamlNode) -> YamlNode:
    if key in _REPLACED_FIELDS or (key in _KEY_VALUE_FIELDS | _NAME_LIST_FIELDS and node.value is None):
        return node
    base, node = _to_same_form(key, base, node)
    if isinstance(base.value, dict) and isinstance(node.value, dict):
        return YamlNode(merge_compose_definitions(base.value, node.value), node.path, node.line)
    if isinstance(base.value, list) and isinstance(node.value, list):
        return YamlNode(_merge_lists(key, base.value, node.value), node.path, node.line)
    return node


def _to_same_form(key: str, base: YamlNode, node: YamlNode) -> tuple[YamlNode, YamlNode]:
    """Convert both nodes to the same syntax, for fields that have a short and a long form."""
    kinds = {type(base.value), type(node.value)}
    if key == "build":
        return _as_build(base), _as_build(node)
    if key in _FILE_LIST_FIELDS and type(None) not in kinds:
        return _as_list(base), _as_list(node)
    if key in _KEY_VALUE_FIELDS | _NAME_LIST_FIELDS and (kinds != {list} or key in _KEY_VALUE_FIELDS):
        return _as_mapping(key, base), _as_mapping(key, node)
    if list in kinds and dict not in kinds and None.__class__ not in kinds:
        return _as_list(base), _as_list(node)
    return base, node


def _merge_lists(key: str, base: list[YamlNode], override: list[YamlNode]) -> list[YamlNode]:
    if key not in _MOUNT_LIST_FIELDS:
        known = {item.raw for item in base if item.raw}
        return [*base, *(item for item in override if item.raw not in known)]
    targets = {_mount_target(item, _MOUNT_LIST_FIELDS[key]) for item in override}
    return [*(item for item in base if _mount_target(item, _MOUNT_LIST_FIELDS[key]) not in targets), *override]


def _mount_target(item: YamlNode, names: tuple[str, ...]) -> str:
    if isinstance(item.value, dict):
        return next((item.value[name].raw.rstrip("/") for name in names if name in item.value), "")
    parts = item.raw.split(":")
    return (parts[1] if len(parts) > 1 else parts[0]).rstrip("/")


def _as_build(node: YamlNode) -> YamlNode:
    return node if isinstance(node.value, dict) else YamlNode({"context": node}, node.path, node.line)


def _as_list(node: YamlNode) -> YamlNode:
    return node if isinstance(node.value, list) else YamlNode([node], node.path, node.line)


def _as_mapping(key: str, node: YamlNode) -> YamlNode:
    if not isinstance(node.value, list):
        return node
    found: _Fields = {}
    for item in node.value:
        name, separator, value = item.raw.partition("=")
        if key == "extra_hosts" and not separator:
            name, separator, value = item.raw.partition(":")
        bare = key in _NAME_LIST_FIELDS or not separator
        found[name] = YamlNode(
            None if bare else value, item.path, item.line, raw="" if bare else value, unset=item.unset
        )
    return YamlNode(found, node.path, node.line)
