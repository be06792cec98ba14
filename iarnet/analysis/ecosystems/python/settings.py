"""The settings that Python code reads from its environment."""

import ast
import re
from dataclasses import replace

from iarnet.analysis.ecosystems.code_facts import Seen
from iarnet.analysis.ecosystems.manifests import matches
from iarnet.analysis.ecosystems.python.code import Module, constant, keyword, targets

_GETTERS = {"os.environ.get", "os.getenv", "os.environ.pop", "decouple.config"}
_READERS = {"environs.Env", "environ.Env", "environ.FileAwareEnv", "starlette.config.Config", "decouple.Config"}
_URL_READERS = {"dj_database_url.config": "DATABASE_URL"}
_ENV_URLS = {"db": "DATABASE_URL", "db_url": "DATABASE_URL", "cache": "CACHE_URL", "cache_url": "CACHE_URL"}
_SETTINGS_BASES = {"pydantic_settings.BaseSettings", "pydantic.BaseSettings", "pydantic.env_settings.BaseSettings"}


_ASKED = re.compile(
    r"\bif\s{1,9}(?:[\w.]{0,60}\b(?:environ\.get|getenv|config\.get)\(\s{0,9}[\"']|[\w.]{0,60}\bconfig\[[\"']"
    r"|(?:[\w.]{1,60}\.)?(?:settings|config)\.)([A-Z][A-Z0-9_]{2,80})\b(?![\"'\])]{0,3}\s{0,9}[=!<>])"
)
"""`if app.config["X"]`, `Y(…) if settings.X else None`; not `if not …`, where it has to be."""


def note_settings(module: Module, seen: Seen) -> None:
    """Add what `module` reads to `seen`: `os.environ`, decouple, environs, django-environ, pydantic-settings."""
    seen.optional |= {found[1] for found in matches(_ASKED, module.text)}
    readers = _reader_names(module)
    for call in module.calls:
        _note_call(module, call, readers, seen)
    if "environ" in module.text:
        _note_subscripts(module, seen)
    if "Settings" in module.text:
        _note_classes(module, seen)
    spared, led = _schemed(module), _led(module, readers)
    seen.env = [replace(r, required=False) if r.name in spared or r.line in led else r for r in seen.env]


def _schemed(module: Module) -> set[str]:
    """Settings whose defaults stand where the reader is made: `environ.Env(DEBUG=(bool, False))`."""
    made = [call for call in module.calls if module.origin(call.func) in _READERS]
    return {item.arg for call in made for item in call.keywords if item.arg and isinstance(item.value, ast.Tuple)}


def _led(module: Module, readers: set[str]) -> set[int]:
    """The lines to which only another setting leads that is there."""
    asking = [branch.body for branch in module.branches if _asks_for_a_setting(module, branch.test, readers)]
    return {line for body in asking for line in range(body[0].lineno, (body[-1].end_lineno or 0) + 1)}


def _asks_for_a_setting(module: Module, test: ast.expr, readers: set[str]) -> bool:
    """`"X" in os.environ`, `os.getenv("X")`, `os.getenv("X") == "yes"`, `env.bool("X", False)`, a constant of the
    module that is one of them, or one of several such."""
    if isinstance(test, ast.Name):
        value = module.constants.get(test.id)
        return isinstance(value, ast.Call | ast.Compare) and _asks_for_a_setting(module, value, readers)
    if isinstance(test, ast.BoolOp):
        return any(_asks_for_a_setting(module, value, readers) for value in test.values)
    if isinstance(test, ast.Compare):
        read = env_read(module, test.left) if isinstance(test.ops[0], ast.Eq) else None
        among = isinstance(test.ops[0], ast.In) and module.origin(test.comparators[0]) == "os.environ"
        return among or (read is not None and read[1] is None)
    by_reader = isinstance(test, ast.Call) and module.origin(test.func).split(".")[0] in readers
    return by_reader or env_read(module, test) is not None


def env_read(module: Module, node: ast.expr) -> tuple[str, ast.expr | None, bool] | None:
    """Name, default and whether it is required, if the expression reads one setting of `os.environ`."""
    if isinstance(node, ast.Subscript) and module.origin(node.value) == "os.environ":
        name = constant(node.slice)
        return (name, None, True) if name else None
    if not isinstance(node, ast.Call) or not node.args or module.origin(node.func) not in _GETTERS:
        return None
    name = constant(node.args[0])
    default = node.args[1] if len(node.args) > 1 else keyword(node, "default")
    required = module.origin(node.func) == "decouple.config" and default is None
    return (name, default, required) if name else None


def written(node: ast.expr | None) -> str | None:
    """A default as it would be written in an environment; None for what is computed."""
    if isinstance(node, ast.Constant) and node.value is not None and not isinstance(node.value, bytes):
        return str(node.value)
    return None


def _reader_names(module: Module) -> set[str]:
    made = [(name, value) for name, value in module.constants.items() if isinstance(value, ast.Call)]
    return {name for name, value in made if isinstance(value, ast.Call) and module.origin(value.func) in _READERS}


def _note_call(module: Module, call: ast.Call, readers: set[str], seen: Seen) -> None:
    if read := env_read(module, call):
        name, default, required = read
        return seen.read(name, module.path, call.lineno, required=required, default=written(default))
    origin = module.origin(call.func)
    if origin in _URL_READERS:
        return seen.read(_URL_READERS[origin], module.path, call.lineno, default=written(keyword(call, "default")))
    if origin in _READERS:
        return _note_scheme(module, call, seen)
    if variable := constant(keyword(call, "envvar")):
        return seen.read(variable, module.path, call.lineno)
    if readers and origin.split(".")[0] in readers:
        _note_reader(module, call, origin.split(".")[1:], seen)
    return None


def _note_scheme(module: Module, call: ast.Call, seen: Seen) -> None:
    """`environ.Env(DEBUG=(bool, False))`."""
    for item in call.keywords:
        if item.arg and isinstance(item.value, ast.Tuple) and len(item.value.elts) == 2:
            seen.read(item.arg, module.path, call.lineno, default=written(item.value.elts[1]))


def _note_reader(module: Module, call: ast.Call, method: list[str], seen: Seen) -> None:
    """`env("X")`, `env.int("X", default=1)`, `config("X", cast=bool)`."""
    name = constant(call.args[0]) if call.args else _ENV_URLS.get(method[0] if method else "")
    if name is None or (method and method[0] in ("read_env", "prefixed", "path", "list_of")):
        return
    positional = call.args[1] if len(call.args) > 1 and not isinstance(call.args[1], ast.Name) else None
    default = keyword(call, "default") or positional
    seen.read(name, module.path, call.lineno, required=default is None, default=written(default))


def _note_subscripts(module: Module, seen: Seen) -> None:
    """`os.environ["X"]`, which may be done without where `"X" in os.environ` is asked before."""
    asked = {constant(c.left) or "": c for c in module.comparisons if module.origin(c.comparators[0]) == "os.environ"}
    for name, comparison in asked.items():
        seen.read(name, module.path, comparison.lineno)
    for node in module.subscripts:
        if isinstance(node.ctx, ast.Load) and (read := env_read(module, node)):
            spared = read[0] in asked and isinstance(asked[read[0]].ops[0], ast.In)
            seen.read(read[0], module.path, node.lineno, required=not spared)


def _note_classes(module: Module, seen: Seen) -> None:
    known: set[str] = set()
    for node in module.classes:
        if any(_is_settings(module, base, known) for base in node.bases):
            known.add(node.name)
            _note_fields(module, node, seen)


def _is_settings(module: Module, base: ast.expr, known: set[str]) -> bool:
    origin = module.origin(base)
    return origin in _SETTINGS_BASES or origin in known


def _note_fields(module: Module, settings: ast.ClassDef, seen: Seen) -> None:
    groups = {node.name: node for node in module.classes if node is not settings}
    _note_group(module, settings, _configured(settings, "env_prefix"), seen, groups)


def _note_group(
    module: Module,
    settings: ast.ClassDef,
    prefix: str,
    seen: Seen,
    groups: dict[str, ast.ClassDef],
    delimiter: str = "",
) -> None:
    """`groups`: classes of which a field may have one. Its own are `DATABASE__HOST` where `__` is the delimiter."""
    delimiter = delimiter or _configured(settings, "env_nested_delimiter")
    for statement in settings.body:
        if not isinstance(statement, ast.AnnAssign) or not isinstance(statement.target, ast.Name):
            continue
        field = statement.target.id
        if field == "model_config" or "ClassVar" in ast.unparse(statement.annotation):
            continue
        alias, default, required = _field(statement.value)
        name = alias or (prefix + field).upper()
        if delimiter and (group := groups.get(ast.unparse(statement.annotation).removesuffix(" | None"))):
            others = {known: node for known, node in groups.items() if node is not group}
            _note_group(module, group, f"{name}{delimiter}", seen, others, delimiter)
            continue
        seen.read(name, module.path, statement.lineno, required=required, default=written(default))
        text = written(default)
        if re.search(r"port$", field, re.IGNORECASE) and text and text.isdigit() and int(text) < 65536:
            seen.numbers[field] = (int(text), name)


def _field(value: ast.expr | None) -> tuple[str | None, ast.expr | None, bool]:
    """Alias, default and whether it is required, of one annotated field."""
    if value is None:
        return None, None, True
    if not isinstance(value, ast.Call) or not isinstance(value.func, ast.Name) or value.func.id != "Field":
        return None, value, False
    positional = value.args[0] if value.args else None
    default = keyword(value, "default") or positional
    ellipsis = isinstance(default, ast.Constant) and default.value is ...
    required = (default is None or ellipsis) and keyword(value, "default_factory") is None
    alias = constant(keyword(value, "validation_alias", "alias", "env"))
    return alias, None if ellipsis else default, required


def _configured(settings: ast.ClassDef, option: str) -> str:
    """What `model_config` or the inner class `Config` says, such as `env_prefix`."""
    for statement in settings.body:
        inner = statement.body if isinstance(statement, ast.ClassDef) and statement.name == "Config" else [statement]
        for name, value in (pair for item in inner for pair in targets(item)):
            text = constant(value) if name == option else None
            if isinstance(value, ast.Call) and name == "model_config":
                text = constant(keyword(value, option))
            if text:
                return text
    return ""
