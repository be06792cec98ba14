"""Variable interpolation (`${VAR:-default}`) and env files, following the Compose specification."""

import re
from collections.abc import Collection, Iterator, Mapping
from dataclasses import dataclass
from io import StringIO

from dotenv.parser import Binding, parse_stream

from iarnet.analysis.base import RepoFiles
from iarnet.analysis.declarations.yaml_tree import YamlNode, resolve_plain_scalar
from iarnet.errors import InvalidInput

MAX_NESTING = 10
_LITERAL_HINT = "To keep a literal $, write $$."
# In characters. Without a limit, each line of `A=$A$A` would double the memory that is needed.
_MAX_EXPANSION = 2_000_000
_NAME = re.compile(r"[A-Za-z_][A-Za-z0-9_]*")


class LayeredVariables(Mapping[str, str]):
    """Variables from several sources, of which the first that has a name wins. `used` collects the names read."""

    def __init__(self, *layers: Mapping[str, str]) -> None:
        self._layers = layers
        self.used: set[str] = set()

    def __getitem__(self, name: str) -> str:
        for layer in self._layers:
            if name in layer:
                self.used.add(name)
                return layer[name]
        raise KeyError(name)

    def __iter__(self) -> Iterator[str]:
        return iter(dict.fromkeys(name for layer in self._layers for name in layer))

    def __len__(self) -> int:
        return sum(1 for _ in self)


@dataclass(frozen=True)
class UnsetVariable:
    """Where a variable without a value is used. `message` is the text of `${VAR:?message}`, or None if optional."""

    path: str
    line: int
    message: str | None = None


class VariableInterpolator:
    """Substitutes variables and records those without a value.

    `missing` maps the name of each unset variable to its first use; a use that requires it takes precedence.
    `samples` names the variables whose values are only examples. They are substituted, but count as missing where a
    value is required. The substituted text counts toward the limit of `parent`, if there is one.
    """

    def __init__(
        self,
        variables: Mapping[str, str],
        samples: Collection[str] = (),
        parent: "VariableInterpolator | None" = None,
    ) -> None:
        self._root: VariableInterpolator = parent._root if parent else self
        self._expansion, self._where = 0, ""
        self._variables = variables
        self.samples = samples
        self.missing: dict[str, UnsetVariable] = {}

    def with_defaults(self, variables: Mapping[str, str]) -> "VariableInterpolator":
        """Return an interpolator that falls back to `variables` and shares `missing` with this one."""
        if not variables:
            return self
        inner = VariableInterpolator(LayeredVariables(self._variables, variables), self.samples, self)
        inner.missing = self.missing
        return inner

    def record_missing(self, missing: Mapping[str, str | None], path: str, line: int) -> None:
        """Record unset variables, each with its message if it is required, as used at a line of a file."""
        for name, message in missing.items():
            known = self.missing.get(name)
            if known is None or (known.message is None and message is not None):
                self.missing[name] = UnsetVariable(path, line, message)

    def apply(self, root: YamlNode) -> None:
        """Interpolate every scalar below `root` in place, only once even if it is aliased."""
        seen: set[int] = set()
        pending = [root]
        while pending:
            node = pending.pop()
            if id(node) in seen:
                continue
            seen.add(id(node))
            if isinstance(node.value, dict):
                pending.extend(reversed(node.value.values()))
            elif isinstance(node.value, list):
                pending.extend(reversed(node.value))
            elif "$" in node.raw:
                self._scalar(node)

    def _scalar(self, node: YamlNode) -> None:
        before = node.raw
        missing: dict[str, str | None] = {}
        node.raw = self.interpolate(before, missing, node.where)
        node.value = resolve_plain_scalar(node.raw) if node.plain else node.raw
        self.record_missing(missing, node.path, node.line)
        is_bare_variable = len(missing) == 1 and not node.raw and re.fullmatch(r"\$(\{[^{}]*\}|\w+)", before)
        if is_bare_variable:
            node.unset = "required" if None not in missing.values() else "optional"

    def interpolate(self, text: str, missing: dict[str, str | None], where: str) -> str:
        """Return `text` with variables substituted. Add the unset ones to `missing`, required ones with a message.

        Raises:
            InvalidInput: All substitutions so far are too long together. The location is `where`.
        """
        self._where = where
        return self._expand(text, missing, 0)

    def _expand(self, text: str, missing: dict[str, str | None], depth: int) -> str:
        parts: list[str] = []
        at = 0
        while (dollar := text.find("$", at)) >= 0:
            parts.append(text[at:dollar])
            replacement, at = self._variable(text, dollar, missing, depth)
            parts.append(replacement)
            self._count_expansion(len(replacement))
        return "".join([*parts, text[at:]])

    def _count_expansion(self, length: int) -> None:
        self._root._expansion += length
        if self._root._expansion > _MAX_EXPANSION:
            raise InvalidInput("The file has too many references to expand.", where=self._where, hint=_LITERAL_HINT)

    def _variable(self, text: str, dollar: int, missing: dict[str, str | None], depth: int) -> tuple[str, int]:
        following = text[dollar + 1 : dollar + 2]
        if following == "$":
            return "$", dollar + 2
        if following == "{":
            end = _find_closing_brace(text, dollar + 2)
            if end is not None and depth < MAX_NESTING:
                return self._braced(text[dollar + 2 : end], missing, depth), end + 1
            self._count_expansion(len(text) - dollar)  # the next brace scans the same text again
        elif found := _NAME.match(text, dollar + 1):
            return self._value(found[0], missing), found.end()
        return "$", dollar + 1

    def _braced(self, expression: str, missing: dict[str, str | None], depth: int) -> str:
        found = _NAME.match(expression)
        if not found:
            return "${" + expression + "}"
        operator = re.match(r":?[-?+]", expression[found.end() :])
        if not operator:
            return self._value(found[0], missing)
        argument = expression[found.end() + operator.end() :]
        value = self._variables.get(found[0])
        is_set = bool(value) if operator[0].startswith(":") else value is not None
        if operator[0].endswith("+"):
            return self._expand(argument, missing, depth + 1) if is_set else ""
        if is_set and not (operator[0].endswith("?") and found[0] in self.samples):
            return value or ""
        if operator[0].endswith("-"):
            return self._expand(argument, missing, depth + 1)
        missing[found[0]] = self._expand(argument, {}, depth + 1)
        return value or ""

    def _value(self, name: str, missing: dict[str, str | None]) -> str:
        value = self._variables.get(name)
        if value is None:
            missing.setdefault(name, None)
        return value or ""


def read_env_file(
    files: RepoFiles,
    path: str,
    variables: Mapping[str, str] | None = None,
    project: VariableInterpolator | None = None,
) -> dict[str, str] | None:
    """Read a file of `NAME=value` lines, skipping invalid ones. Return None if the file does not exist.

    If `variables` is given, values that are not single-quoted are interpolated with it and with earlier lines.
    Required variables without a value are recorded in `project`.
    """
    text = files.text(path)
    if text is None:
        return None
    found: dict[str, str] = {}
    known = LayeredVariables({} if variables is None else variables, found)
    interpolator = VariableInterpolator(known, project.samples if project else (), project)
    for binding in parse_stream(StringIO(text)):
        if binding.key and not binding.error:
            value, missing = binding.value or "", dict[str, str | None]()
            if variables is not None and not is_single_quoted(binding):
                value = interpolator.interpolate(value, missing, f"{path}:{get_binding_line(binding)}")
            found[binding.key] = value
            if project:
                required = {name: message for name, message in missing.items() if message is not None}
                project.record_missing(required, path, get_binding_line(binding))
    return found


def is_single_quoted(binding: Binding) -> bool:
    """Return whether the value of a line in an env file is in single quotes, which prevent interpolation."""
    return binding.original.string.partition("=")[2].lstrip().startswith("'")


def get_binding_line(binding: Binding) -> int:
    """Return the line of an entry in an env file. The parser counts from the blank lines before it."""
    text = binding.original.string
    return binding.original.line + text.count("\n", 0, len(text) - len(text.lstrip()))


def _find_closing_brace(text: str, at: int) -> int | None:
    depth = 1
    for index in range(at, len(text)):
        depth += {"{": 1, "}": -1}.get(text[index], 0)
        if depth == 0:
            return index
    return None
