"""Scanning of Python modules for the environment variables that they read."""

import ast
import re
from collections.abc import Iterator, Mapping
from dataclasses import replace

from iarnet.analysis.ecosystems.manifests import find_regex_matches
from iarnet.analysis.ecosystems.python.module_parser import (
    PythonModule,
    get_keyword_argument,
    get_string_literal,
    list_assignment_targets,
)
from iarnet.analysis.ecosystems.scan_results import SourceScanResult

_GETTERS = {"os.environ.get", "os.getenv", "os.environ.pop", "decouple.config"}
_READER_CLASSES = {
    "environs.Env",
    "environ.Env",
    "environ.FileAwareEnv",
    "starlette.config.Config",
    "decouple.Config",
}
_URL_READERS = {"dj_database_url.config": "DATABASE_URL"}
_ENV_URLS = {"db": "DATABASE_URL", "db_url": "DATABASE_URL", "cache": "CACHE_URL", "cache_url": "CACHE_URL"}
_SETTINGS_BASES = {"pydantic_settings.BaseSettings", "pydantic.BaseSettings", "pydantic.env_settings.BaseSettings"}


_PRESENCE_CHECK = re.compile(
    r"\bif\s{1,9}(?:[\w.]{0,60}\b(?:environ\.get|getenv|config\.get)\(\s{0,9}[\"']|[\w.]{0,60}\bconfig\[[\"']"
    r"|(?:[\w.]{1,60}\.)?(?:settings|config)\.)([A-Z][A-Z0-9_]{2,80})\b(?![\"'\])]{0,3}\s{0,9}[=!<>])"
)
"""A presence check: `if app.config["X"]`, `Y(…) if settings.X else None`. `if not …` marks a required one."""


def find_env_functions(module: PythonModule) -> Iterator[tuple[str, bool]]:
    """Yield each function that reads the variable in its first parameter, and whether it fails without a value."""
    is_relevant = "environ" in module.text or "getenv" in module.text
    lines = module.text.split("\n") if is_relevant else []
    for function in module.tree.body if is_relevant else ():
        if isinstance(function, ast.FunctionDef) and (parameters := function.args.args):
            code = "\n".join(lines[function.lineno - 1 : function.end_lineno])[:2000]
            if read := re.search(rf"\b(?:environ(\[)|environ\.get\(|getenv\(){parameters[0].arg}\b", code):
                # With a second parameter or a second result, a missing value may be acceptable.
                is_simple = len(parameters) == 1 and not function.args.kwonlyargs and code.count("return") == 1
                fails = re.search(
                    r"(?:\bor |(?:if not \w+|is None|KeyError.*):(?:\n.*)?\s+)(?:raise|sys\.exit)", code
                )
                yield function.name, is_simple and bool(fails or (read[1] and not re.search("if |try:", code)))


def scan_env_vars(module: PythonModule, facts: SourceScanResult, functions: Mapping[str, bool]) -> None:
    """Record the variables read through `os.environ`, a settings library or the project's own `functions`."""
    facts.optional_env |= {found[1] for found in find_regex_matches(_PRESENCE_CHECK, module.text)}
    readers = _reader_names(module)
    for call in module.calls:
        _scan_call(module, call, readers, facts)
        function = call.func.id if isinstance(call.func, ast.Name) else getattr(call.func, "attr", "")
        if function in functions and call.args and (name := get_string_literal(call.args[0]) or "").isupper():
            default = format_literal(call.args[1] if len(call.args) > 1 else get_keyword_argument(call, "default"))
            facts.record_env(name, module.path, call.lineno, required=functions[function], default=default)
    if "environ" in module.text:
        _scan_subscripts(module, facts)
    if "Settings" in module.text:
        _scan_settings_classes(module, facts)
    defaulted, conditional_lines = _schema_variables(module), _conditional_lines(module, readers)
    facts.env = [
        replace(r, required=False) if r.name in defaulted or r.line in conditional_lines else r for r in facts.env
    ]


def _schema_variables(module: PythonModule) -> set[str]:
    """Return the variables whose defaults are passed to the reader: `environ.Env(DEBUG=(bool, False))`."""
    constructors = [call for call in module.calls if module.qualified_name(call.func) in _READER_CLASSES]
    return {
        item.arg for call in constructors for item in call.keywords if item.arg and isinstance(item.value, ast.Tuple)
    }


def _conditional_lines(module: PythonModule, readers: set[str]) -> set[int]:
    """Return the line numbers that run only if another environment variable is set."""
    bodies = [branch.body for branch in module.branches if _tests_env_var(module, branch.test, readers)]
    return {line for body in bodies for line in range(body[0].lineno, (body[-1].end_lineno or 0) + 1)}


def _tests_env_var(module: PythonModule, test: ast.expr, readers: set[str]) -> bool:
    """Return whether a condition depends on an environment variable.

    This covers `"X" in os.environ`, `os.getenv("X")`, `os.getenv("X") == "yes"`, `env.bool("X", False)`, module
    constants with such a value, and boolean combinations.
    """
    if isinstance(test, ast.Name):
        value = module.constants.get(test.id)
        return isinstance(value, ast.Call | ast.Compare) and _tests_env_var(module, value, readers)
    if isinstance(test, ast.BoolOp):
        return any(_tests_env_var(module, value, readers) for value in test.values)
    if isinstance(test, ast.Compare):
        read = parse_env_var_access(module, test.left) if isinstance(test.ops[0], ast.Eq) else None
        is_membership_test = (
            isinstance(test.ops[0], ast.In) and module.qualified_name(test.comparators[0]) == "os.environ"
        )
        return is_membership_test or (read is not None and read[1] is None)
    by_reader = isinstance(test, ast.Call) and module.qualified_name(test.func).split(".")[0] in readers
    return by_reader or parse_env_var_access(module, test) is not None


def parse_env_var_access(module: PythonModule, node: ast.expr) -> tuple[str, ast.expr | None, bool] | None:
    """Return name, default and whether it is required if the expression reads an environment variable, else None."""
    if isinstance(node, ast.Subscript) and module.qualified_name(node.value) == "os.environ":
        name = get_string_literal(node.slice)
        return (name, None, True) if name else None
    if not isinstance(node, ast.Call) or not node.args or module.qualified_name(node.func) not in _GETTERS:
        return None
    name = get_string_literal(node.args[0])
    default = node.args[1] if len(node.args) > 1 else get_keyword_argument(node, "default")
    required = module.qualified_name(node.func) == "decouple.config" and default is None
    return (name, default, required) if name else None


def format_literal(node: ast.expr | None) -> str | None:
    """Return a literal as the text of an environment variable, or None for a computed value."""
    if isinstance(node, ast.Constant) and node.value is not None and not isinstance(node.value, bytes):
        return str(node.value)
    return None


def _reader_names(module: PythonModule) -> set[str]:
    constructors = [(name, value) for name, value in module.constants.items() if isinstance(value, ast.Call)]
    return {
        name
        for name, value in constructors
        if isinstance(value, ast.Call) and module.qualified_name(value.func) in _READER_CLASSES
    }


def _scan_call(module: PythonModule, call: ast.Call, readers: set[str], facts: SourceScanResult) -> None:
    if read := parse_env_var_access(module, call):
        name, default, required = read
        return facts.record_env(name, module.path, call.lineno, required=required, default=format_literal(default))
    origin = module.qualified_name(call.func)
    if origin in _URL_READERS:
        return facts.record_env(
            _URL_READERS[origin],
            module.path,
            call.lineno,
            default=format_literal(get_keyword_argument(call, "default")),
        )
    if origin in _READER_CLASSES:
        return _scan_reader_schema(module, call, facts)
    if variable := get_string_literal(get_keyword_argument(call, "envvar")):
        return facts.record_env(variable, module.path, call.lineno)
    if readers and origin.split(".")[0] in readers:
        _scan_reader_call(module, call, origin.split(".")[1:], facts)
    return None


def _scan_reader_schema(module: PythonModule, call: ast.Call, facts: SourceScanResult) -> None:
    """Record the variables in `environ.Env(DEBUG=(bool, False))`."""
    for item in call.keywords:
        if item.arg and isinstance(item.value, ast.Tuple) and len(item.value.elts) == 2:
            facts.record_env(item.arg, module.path, call.lineno, default=format_literal(item.value.elts[1]))


def _scan_reader_call(module: PythonModule, call: ast.Call, method: list[str], facts: SourceScanResult) -> None:
    """Record the variable in `env("X")`, `env.int("X", default=1)` or `config("X", cast=bool)`."""
    name = get_string_literal(call.args[0]) if call.args else _ENV_URLS.get(method[0] if method else "")
    if name is None or (method and method[0] in ("read_env", "prefixed", "path", "list_of")):
        return
    positional = call.args[1] if len(call.args) > 1 and not isinstance(call.args[1], ast.Name) else None
    default = get_keyword_argument(call, "default") or positional
    facts.record_env(name, module.path, call.lineno, required=default is None, default=format_literal(default))


def _scan_subscripts(module: PythonModule, facts: SourceScanResult) -> None:
    """Record each `os.environ["X"]`; it is optional if the code also tests `"X" in os.environ`."""
    tested = {
        get_string_literal(c.left) or "": c
        for c in module.comparisons
        if module.qualified_name(c.comparators[0]) == "os.environ"
    }
    for name, comparison in tested.items():
        facts.record_env(name, module.path, comparison.lineno)
    for node in module.subscripts:
        if isinstance(node.ctx, ast.Load) and (read := parse_env_var_access(module, node)):
            is_guarded = read[0] in tested and isinstance(tested[read[0]].ops[0], ast.In)
            facts.record_env(read[0], module.path, node.lineno, required=not is_guarded)


def _scan_settings_classes(module: PythonModule, facts: SourceScanResult) -> None:
    settings_classes: set[str] = set()
    for node in module.classes:
        if any(_is_settings_base(module, base, settings_classes) for base in node.bases):
            settings_classes.add(node.name)
            _scan_settings_class(module, node, facts)


def _is_settings_base(module: PythonModule, base: ast.expr, settings_classes: set[str]) -> bool:
    origin = module.qualified_name(base)
    return origin in _SETTINGS_BASES or origin in settings_classes


def _scan_settings_class(module: PythonModule, settings: ast.ClassDef, facts: SourceScanResult) -> None:
    groups = {node.name: node for node in module.classes if node is not settings}
    _scan_fields(module, settings, _config_option(settings, "env_prefix"), facts, groups)


def _scan_fields(
    module: PythonModule,
    settings: ast.ClassDef,
    prefix: str,
    facts: SourceScanResult,
    groups: dict[str, ast.ClassDef],
    delimiter: str = "",
) -> None:
    """Record the fields of a settings class.

    A field whose type is in `groups` is nested: its variables are named like `DATABASE__HOST` for the delimiter `__`.
    """
    delimiter = delimiter or _config_option(settings, "env_nested_delimiter")
    for statement in settings.body:
        if not isinstance(statement, ast.AnnAssign) or not isinstance(statement.target, ast.Name):
            continue
        field = statement.target.id
        if field == "model_config" or "ClassVar" in ast.unparse(statement.annotation):
            continue
        alias, default, required = _parse_field(statement.value)
        name = alias or (prefix + field).upper()
        if delimiter and (group := groups.get(ast.unparse(statement.annotation).removesuffix(" | None"))):
            others = {class_name: node for class_name, node in groups.items() if node is not group}
            _scan_fields(module, group, f"{name}{delimiter}", facts, others, delimiter)
            continue
        facts.record_env(name, module.path, statement.lineno, required=required, default=format_literal(default))
        text = format_literal(default)
        if re.search(r"port$", field, re.IGNORECASE) and text and text.isdigit() and int(text) < 65536:
            facts.named_ports[field] = (int(text), name)


def _parse_field(value: ast.expr | None) -> tuple[str | None, ast.expr | None, bool]:
    """Return the alias, the default and whether it is required, for an annotated field."""
    if value is None:
        return None, None, True
    if not isinstance(value, ast.Call) or not isinstance(value.func, ast.Name) or value.func.id != "Field":
        return None, value, False
    positional = value.args[0] if value.args else None
    default = get_keyword_argument(value, "default") or positional
    ellipsis = isinstance(default, ast.Constant) and default.value is ...
    required = (default is None or ellipsis) and get_keyword_argument(value, "default_factory") is None
    alias = get_string_literal(get_keyword_argument(value, "validation_alias", "alias", "env"))
    return alias, None if ellipsis else default, required


def _config_option(settings: ast.ClassDef, option: str) -> str:
    """Return an option such as `env_prefix` from `model_config` or the inner `Config` class."""
    for statement in settings.body:
        inner = statement.body if isinstance(statement, ast.ClassDef) and statement.name == "Config" else [statement]
        for name, value in (pair for item in inner for pair in list_assignment_targets(item)):
            text = get_string_literal(value) if name == option else None
            if isinstance(value, ast.Call) and name == "model_config":
                text = get_string_literal(get_keyword_argument(value, option))
            if text:
                return text
    return ""
