"""A YAML parser that keeps the line of every value and enforces limits against hostile files.

Scalars follow the YAML 1.2 core schema, as in Compose, so `22:22` and `yes` remain strings. Aliases share a node
instead of copying it, and their expanded size is counted.
"""

import re
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from itertools import takewhile
from typing import Literal, TypeAlias, TypeVar

import yaml
from yaml import events

from iarnet.analysis.base import RepoFiles
from iarnet.analysis.component_names import did_you_mean
from iarnet.errors import InvalidComponent

T = TypeVar("T")
MAX_DEPTH = 60
MAX_NODES = 100_000

_INTEGER = re.compile(r"[-+]?[0-9]{1,300}|0o[0-7]{1,300}|0x[0-9a-fA-F]{1,300}")
_FLOAT = re.compile(r"[-+]?(\.[0-9]+|[0-9]+(\.[0-9]*)?)([eE][-+]?[0-9]+)?")
_NULLS = {"": None, "~": None, "null": None, "Null": None, "NULL": None}
_BOOLEANS = {"true": True, "True": True, "TRUE": True, "false": False, "False": False, "FALSE": False}

YamlValue: TypeAlias = "dict[str, YamlNode] | list[YamlNode] | str | int | float | bool | None"


@dataclass
class YamlNode:
    """A YAML value with its file and line.

    Attributes:
        raw: A scalar's text.
        plain: The scalar is unquoted.
        unset: The scalar consists only of a variable that has no value.
        size: The number of nodes in this subtree, with aliases expanded.
        tag: A local tag such as `!reset`.
        key_line: The line of the key whose value this is, or 0.
    """

    value: YamlValue
    path: str
    line: int
    raw: str = ""
    plain: bool = False
    unset: Literal["", "optional", "required"] = ""
    size: int = field(default=1, compare=False)
    tag: str = ""
    key_line: int = field(default=0, compare=False)

    @property
    def where(self) -> str:
        """The location as `path:line`."""
        return f"{self.path}:{self.line}"

    @property
    def key_where(self) -> str:
        """The location of the value's key. A nested block starts on a later line."""
        return f"{self.path}:{self.key_line or self.line}"

    def error(self, message: str, hint: str = "") -> InvalidComponent:
        """Create an `InvalidComponent` error at this node's location."""
        return InvalidComponent(message, where=self.where, hint=hint)

    def mapping(self, label: str) -> dict[str, "YamlNode"]:
        """Return the value as a mapping, empty for null. `label` names the value in errors."""
        if self.value is None:
            return {}
        if isinstance(self.value, dict):
            return self.value
        raise self.error(f"{label} must be a mapping.")

    def strict_mapping(self, keys: tuple[str, ...], label: str) -> dict[str, "YamlNode"]:
        """Return the value as a mapping. Raises `InvalidComponent` with the nearest of `keys` for any other key."""
        found = self.mapping(label)
        for key in (key for key in found if key not in keys):
            message = f"{label} has an unknown key {key!r}."
            raise InvalidComponent(message, where=found[key].key_where, hint=did_you_mean(key, keys))
        return found

    def items(self, label: str) -> list["YamlNode"]:
        """Return the value as a list, empty for null. A scalar counts as a list of one."""
        if self.value is None:
            return []
        if isinstance(self.value, list):
            return self.value
        if isinstance(self.value, dict):
            raise self.error(f"{label} must be a list.")
        return [self]

    def text(self, label: str) -> str:
        """Return a scalar's text. Raises `InvalidComponent` for a list or mapping."""
        if isinstance(self.value, dict | list):
            raise self.error(f"{label} must be a single value.")
        return self.raw

    def integer(self, label: str) -> int:
        """Return the value as an integer, even if quoted. Raises `InvalidComponent` otherwise."""
        if isinstance(self.value, int) and not isinstance(self.value, bool):
            return self.value
        if re.fullmatch(r"-?[0-9]{1,18}", self.text(label)):
            return int(self.raw)
        raise self.error(f"{label} must be an integer, not {self.raw[:60]!r}.")


def load_yaml(files: RepoFiles, path: str) -> YamlNode:
    """Parse the single YAML document in a repository file. Raises `InvalidComponent` with file and line."""
    text = files.text(path)
    if text is None:
        raise InvalidComponent(f"{path} is not a text file.", where=path, hint="Save it as UTF-8.")
    return parse_yaml(text, path)


def parse_yaml(text: str, path: str) -> YamlNode:
    """Parse text that holds one YAML document. Raises `InvalidComponent` with `path` and the line."""
    return _parse_events(text, path, _Builder(path).build)


def parse_yaml_documents(text: str, path: str) -> list[YamlNode]:
    """Parse text that may hold several YAML documents."""
    return _parse_events(
        text, path, lambda stream: [_Builder(path).build(document) for document in _split_documents(stream)]
    )


def get_yaml_node(node: YamlNode | None, *keys: str) -> YamlNode | None:
    """Follow `keys` through nested mappings. Return None if a key is missing or a value is not a mapping."""
    for key in keys:
        node = node.value.get(key) if node and isinstance(node.value, dict) else None
    return node


def yaml_list_items(node: YamlNode | None) -> list[YamlNode]:
    """Return the items of a YAML list, or an empty list for any other node."""
    return node.value if node and isinstance(node.value, list) else []


def yaml_scalar_text(node: YamlNode | None) -> str:
    """Return the text of a YAML scalar, or an empty string for any other node."""
    return "" if node is None or isinstance(node.value, dict | list) else node.raw


def yaml_scalar_mapping(node: YamlNode | None) -> dict[str, str]:
    """Return the entries of a YAML mapping that have scalar values, as text."""
    entries = node.value if node and isinstance(node.value, dict) else {}
    return {key: value.raw for key, value in entries.items() if not isinstance(value.value, dict | list)}


def _split_documents(stream: Iterator[events.Event]) -> Iterator[Iterator[events.Event]]:
    for event in stream:
        if isinstance(event, events.DocumentStartEvent):
            yield takewhile(lambda event: not isinstance(event, events.DocumentEndEvent), stream)


def _parse_events(text: str, path: str, read: Callable[[Iterator[events.Event]], T]) -> T:
    try:
        return read(yaml.parse(text, Loader=yaml.CSafeLoader))
    except yaml.MarkedYAMLError as error:
        mark = error.problem_mark or error.context_mark
        line = (mark.line + 1) if mark else 1
        raise InvalidComponent(f"Invalid YAML: {error.problem or error.context}.", where=f"{path}:{line}") from error
    except (yaml.YAMLError, ValueError) as error:
        line = text.count("\n", 0, getattr(error, "position", 0) or 0) + 1
        raise InvalidComponent(f"Invalid YAML: {error}", where=f"{path}:{line}") from error


def resolve_plain_scalar(text: str) -> YamlValue:
    """Convert a plain scalar to null, a boolean, a number or a string."""
    if text in _NULLS:
        return None
    if text in _BOOLEANS:
        return _BOOLEANS[text]
    if _INTEGER.fullmatch(text):
        return int(text, 0) if text[:2] in ("0o", "0x") else int(text)
    return float(text) if _FLOAT.fullmatch(text) else text


class _Builder:
    """Builds nodes from parser events without recursion. `_open` is the stack of unfinished collections."""

    def __init__(self, path: str) -> None:
        self._path = path
        self._anchors: dict[str, YamlNode] = {}
        self._open: list[tuple[YamlNode, list[YamlNode], str | None]] = []

    def build(self, stream: Iterator[events.Event]) -> YamlNode:
        root: YamlNode | None = None
        documents = 0
        for event in stream:
            documents += isinstance(event, events.DocumentStartEvent)
            if documents > 1:
                raise InvalidComponent(
                    "The file contains more than one YAML document.", where=f"{self._path}:{_line(event)}"
                )
            completed = self._handle(event)
            if completed is not None:
                root = self._attach(completed) or root
        return root or YamlNode(None, self._path, 1)

    def _handle(self, event: events.Event) -> YamlNode | None:
        """Process an event and return the node that it completes, if any."""
        if isinstance(event, events.MappingStartEvent | events.SequenceStartEvent):
            self._start(event)
            return None
        if isinstance(event, events.MappingEndEvent | events.SequenceEndEvent):
            return self._end()
        if isinstance(event, events.AliasEvent):
            return self._alias(event)
        if isinstance(event, events.ScalarEvent):
            plain = bool(event.implicit[0]) and not event.style
            value = resolve_plain_scalar(event.value) if plain else event.value
            node = YamlNode(value, self._path, _line(event), raw=event.value, plain=plain, tag=_tag(event))
            if event.anchor:
                self._anchors[event.anchor] = node
            return node
        return None

    def _start(self, event: events.MappingStartEvent | events.SequenceStartEvent) -> None:
        empty: YamlValue = {} if isinstance(event, events.MappingStartEvent) else []
        node = YamlNode(empty, self._path, _line(event), tag=_tag(event))
        if len(self._open) >= MAX_DEPTH:
            raise node.error(f"The YAML is nested deeper than {MAX_DEPTH} levels.")
        self._open.append((node, [], event.anchor))

    def _end(self) -> YamlNode:
        node, children, anchor = self._open.pop()
        node.size += sum(child.size for child in children)
        if node.size > MAX_NODES:
            raise node.error(f"The YAML aliases expand to more than {MAX_NODES} values.")
        node.value = _mapping(children) if isinstance(node.value, dict) else children
        if anchor:
            self._anchors[anchor] = node
        return node

    def _alias(self, event: events.AliasEvent) -> YamlNode:
        node = self._anchors.get(event.anchor or "")
        if node is None:
            raise InvalidComponent(
                f"*{event.anchor} refers to an undefined or recursive anchor.", where=f"{self._path}:{_line(event)}"
            )
        return node

    def _attach(self, node: YamlNode) -> YamlNode | None:
        if not self._open:
            return node
        self._open[-1][1].append(node)
        return None


def _mapping(children: list[YamlNode]) -> dict[str, YamlNode]:
    """Build a mapping from alternating keys and values. Explicit keys override those merged with `<<`."""
    found: dict[str, YamlNode] = {}
    merged: dict[str, YamlNode] = {}
    for key, value in zip(children[::2], children[1::2], strict=True):
        if key.raw == "<<":
            for source in reversed(value.items("<<") if isinstance(value.value, list) else [value]):
                merged.update(source.mapping("<<"))
        elif isinstance(key.value, dict | list):
            raise key.error("A mapping key must be a single value.")
        elif key.raw in found:
            raise key.error(f"Duplicate key {key.raw!r}.")
        else:
            value.key_line = value.key_line or key.line
            found[key.raw] = value
    return merged | found


def _tag(event: events.NodeEvent) -> str:
    tag = getattr(event, "tag", None) or ""
    return tag if tag.startswith("!") else ""


def _line(event: events.Event) -> int:
    return int(event.start_mark.line) + 1 if event.start_mark else 1
