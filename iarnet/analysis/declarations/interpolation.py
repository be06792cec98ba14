"""Variable interpolation (`${VAR:-default}`) and env files, following the Compose specification."""

import re
from collections.abc import Mapping
from io import StringIO

from dotenv.parser import parse_stream

from iarnet.analysis.base import RepoFiles
from iarnet.analysis.declarations.yaml_tree import YamlNode, resolve_plain_scalar

MAX_NESTING = 10
_SINGLE_QUOTED = re.compile(r"=\s*'")
_NAME = re.compile(r"[A-Za-z_][A-Za-z0-9_]*")


class VariableInterpolator:
    """Substitutes variables and records those without a value.

    `missing` maps the name of each unset variable to whether it is required (`${VAR:?error}`).
    """

    def __init__(self, variables: Mapping[str, str]) -> None:
        self._variables = variables
        self.missing: dict[str, bool] = {}

    def with_defaults(self, variables: Mapping[str, str]) -> "VariableInterpolator":
        """Return an interpolator that falls back to `variables` and shares `missing` with this one."""
        if not variables:
            return self
        inner = VariableInterpolator({**variables, **self._variables})
        inner.missing = self.missing
        return inner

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
                pending.extend(node.value.values())
            elif isinstance(node.value, list):
                pending.extend(node.value)
            elif "$" in node.raw:
                self._scalar(node)

    def _scalar(self, node: YamlNode) -> None:
        before = node.raw
        missing: dict[str, bool] = {}
        node.raw = self.interpolate(before, missing)
        node.value = resolve_plain_scalar(node.raw) if node.plain else node.raw
        self.missing.update(missing)
        is_bare_variable = len(missing) == 1 and not node.raw and re.fullmatch(r"\$(\{[^{}]*\}|\w+)", before)
        if is_bare_variable:
            node.unset = "required" if any(missing.values()) else "optional"

    def interpolate(self, text: str, missing: dict[str, bool], depth: int = 0) -> str:
        """Return `text` with variables substituted, and add the unset ones to `missing`."""
        parts: list[str] = []
        at = 0
        while (dollar := text.find("$", at)) >= 0:
            parts.append(text[at:dollar])
            replacement, at = self._variable(text, dollar, missing, depth)
            parts.append(replacement)
        return "".join([*parts, text[at:]])

    def _variable(self, text: str, dollar: int, missing: dict[str, bool], depth: int) -> tuple[str, int]:
        following = text[dollar + 1 : dollar + 2]
        if following == "$":
            return "$", dollar + 2
        if following == "{":
            end = _find_closing_brace(text, dollar + 2)
            if end is not None and depth < MAX_NESTING:
                return self._braced(text[dollar + 2 : end], missing, depth), end + 1
        elif found := _NAME.match(text, dollar + 1):
            return self._value(found[0], missing, required=False), found.end()
        return "$", dollar + 1

    def _braced(self, expression: str, missing: dict[str, bool], depth: int) -> str:
        found = _NAME.match(expression)
        if not found:
            return "${" + expression + "}"
        operator = re.match(r":?[-?+]", expression[found.end() :])
        if not operator:
            return self._value(found[0], missing, required=False)
        argument = expression[found.end() + operator.end() :]
        value = self._variables.get(found[0])
        is_set = bool(value) if operator[0].startswith(":") else value is not None
        if operator[0].endswith("+"):
            return self.interpolate(argument, missing, depth + 1) if is_set else ""
        if is_set:
            return value or ""
        if operator[0].endswith("-"):
            return self.interpolate(argument, missing, depth + 1)
        return self._value(found[0], missing, required=True)

    def _value(self, name: str, missing: dict[str, bool], *, required: bool) -> str:
        value = self._variables.get(name)
        if value is None:
            missing[name] = required
        return value or ""


def read_env_file(files: RepoFiles, path: str, variables: Mapping[str, str] | None = None) -> dict[str, str] | None:
    """Read a file of `NAME=value` lines, skipping invalid ones. Return None if the file does not exist.

    If `variables` is given, values that are not single-quoted are interpolated with it and with earlier lines.
    """
    text = files.text(path)
    if text is None:
        return None
    found: dict[str, str] = {}
    for line in parse_stream(StringIO(text)):
        if line.key and not line.error:
            literal = variables is None or _SINGLE_QUOTED.search(line.original.string)
            interpolator = VariableInterpolator({**found, **(variables or {})})
            found[line.key] = (line.value or "") if literal else interpolator.interpolate(line.value or "", {})
    return found


def _find_closing_brace(text: str, at: int) -> int | None:
    depth = 1
    for index in range(at, len(text)):
        depth += {"{": 1, "}": -1}.get(text[index], 0)
        if depth == 0:
            return index
    return None
