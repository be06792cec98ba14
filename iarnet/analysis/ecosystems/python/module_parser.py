"""Static parsing of one Python module: its imports, application objects, constants and calls."""

import ast
import re
from collections.abc import Iterator
from dataclasses import dataclass, field

from iarnet.analysis.ecosystems.manifests import has_regex_match
from iarnet.analysis.ecosystems.python.syntax_recovery import parse_with_syntax_recovery

_MAX_SOURCE_CHARS = 200_000

# Parsing dominates the run time, so files without any of these words are skipped.
_RELEVANT_KEYWORDS = re.compile(
    r"environ|getenv|Settings|[Cc]onfig\(|Env\(|envvar|__main__|while True|Queue\(|PORT\b|[_.]port\b|\bport *[:=]"
    r"|FastAPI|fasthtml|FastHTML|Flask|Starlette|Litestar|Quart|Sanic|[Ff]alcon|[Bb]ottle|Dash|[Cc]elery|dramatiq|streamlit|gradio|socketio"
    r"|tornado|aiohttp|\.run\(|run_app|[Ll]isten|Server\(|serve\(|start_server|add_(?:in)?secure_port|launch\(|make_server"
    r"|create_app\(|\.bind\(|/health|/ready|/live|/ping|/up|beat_schedule|STATIC_ROOT|ALLOWED_HOSTS"
    r"|_forever|_polling|start_consuming|start_response|\(scope\b|def application\("
)

HIGH_PRIORITY_KEYWORDS = re.compile(
    r"\b(?:FastAPI|Flask|Celery|Starlette|Litestar|create_app)\(|BaseSettings|__main__|environ\b|getenv"
)

_APP_CONSTRUCTORS = {
    "fastapi.FastAPI": "fastapi",
    "fastapi.applications.FastAPI": "fastapi",
    "starlette.applications.Starlette": "starlette",
    "litestar.Litestar": "litestar",
    "quart.Quart": "quart",
    "sanic.Sanic": "sanic",
    "fast_app": "fasthtml",
    "FastHTML": "fasthtml",
    "fasthtml.common.fast_app": "fasthtml",
    "fasthtml.common.FastHTML": "fasthtml",
    "robyn.Robyn": "robyn",
    "blacksheep.Application": "starlette",
    "connexion.FlaskApp": "flask",
    "flask.Flask": "flask",
    "apiflask.APIFlask": "flask",
    "falcon.App": "falcon",
    "falcon.asgi.App": "starlette",
    "bottle.Bottle": "bottle",
    "bottle.default_app": "bottle",
    "dash.Dash": "dash",
    "celery.Celery": "celery",
    "celery.app.Celery": "celery",
    "gradio.Blocks": "gradio",
    "gradio.Interface": "gradio",
    "gradio.ChatInterface": "gradio",
    "gradio.TabbedInterface": "gradio",
    "aiohttp.web.Application": "aiohttp",
    "tornado.web.Application": "tornado",
    "socketio.ASGIApp": "starlette",
}


@dataclass(frozen=True)
class PythonAppObject:
    """A module-level web or task application; with `factory`, a function that returns one."""

    name: str
    framework: str
    line: int
    factory: bool = False


@dataclass
class PythonModule:
    """A parsed Python file, with the nodes that the scanners need.

    Attributes:
        syntax_error: The first syntax error; `tree` then holds what could be recovered.
        names: The origin of each imported name: `numpy` for `np`, `flask.Flask` for `App`.
        relative: The file has relative imports.
        factories: The framework of each function that returns an application.
        is_main: The file has an `if __name__ == "__main__"` guard.
    """

    path: str
    text: str
    tree: ast.Module
    syntax_error: SyntaxError | None = None
    names: dict[str, str] = field(default_factory=dict)
    imports: set[str] = field(default_factory=set)
    relative: bool = False
    apps: list[PythonAppObject] = field(default_factory=list)
    factories: dict[str, str] = field(default_factory=dict)
    constants: dict[str, ast.expr] = field(default_factory=dict)
    calls: list[ast.Call] = field(default_factory=list)
    subscripts: list[ast.Subscript] = field(default_factory=list)
    comparisons: list[ast.Compare] = field(default_factory=list)
    classes: list[ast.ClassDef] = field(default_factory=list)
    branches: list[ast.If] = field(default_factory=list)
    is_main: bool = False

    def qualified_name(self, node: ast.expr) -> str:
        """Return the dotted name of an expression with its import resolved: `aiohttp.web.App` for `web.App`."""
        parts: list[str] = []
        while isinstance(node, ast.Attribute):
            parts.append(node.attr)
            node = node.value
        if not isinstance(node, ast.Name):
            return ".".join(reversed(parts))
        return ".".join([self.names.get(node.id, node.id), *reversed(parts)])


def parse_python_module(path: str, text: str | None, *, always: bool = False) -> PythonModule | None:
    """Parse a file; None if it is too large, too deeply nested or (unless `always`) has no relevant keyword."""
    if text is None or len(text) > _MAX_SOURCE_CHARS or not (always or has_regex_match(_RELEVANT_KEYWORDS, text)):
        return None
    try:
        tree, syntax_error = parse_with_syntax_recovery(text)
    except (ValueError, RecursionError, MemoryError):
        return None
    module = PythonModule(path, text, tree, syntax_error)
    for node in _walk_inner_nodes(tree):
        _index_node(module, node)
    module.apps = [*_assigned_apps(module), *_find_factories(module)] or _find_handlers(module)
    return module


def _walk_inner_nodes(tree: ast.AST) -> list[ast.AST]:
    """Return the nodes like `ast.walk` without names, literals and operators, in a third of the time."""
    found = [tree]
    for node in found:
        for value in node.__dict__.values():
            if value.__class__ is list:
                found += [item for item in value if isinstance(item, ast.AST) and item.__class__ not in _LEAF_NODES]
            elif isinstance(value, ast.AST) and value.__class__ not in _LEAF_NODES:
                found.append(value)
    return found


_LEAF_NODES = frozenset({ast.Name, ast.Constant, ast.alias, ast.Pass, ast.Break, ast.Continue})
_LEAF_NODES |= {kind for base in (ast.expr_context, ast.operator, ast.cmpop, ast.boolop, ast.unaryop)
          for kind in base.__subclasses__()}  # fmt: skip


def _top_level_statements(tree: ast.Module) -> Iterator[ast.stmt]:
    """Yield the statements that run on import, including those under `if`, `try` and `with`."""
    pending: list[ast.stmt] = list(reversed(tree.body))
    while pending:
        statement = pending.pop()
        yield statement
        if isinstance(statement, ast.If) and _is_main_guard(statement):
            continue
        if isinstance(statement, ast.If | ast.Try | ast.With):
            inner = [*statement.body, *getattr(statement, "orelse", []), *getattr(statement, "finalbody", [])]
            pending += reversed(inner)


def _is_main_guard(statement: ast.If) -> bool:
    """Return whether the statement tests `__name__`."""
    test = statement.test
    sides = [test.left, *test.comparators] if isinstance(test, ast.Compare) else []
    return any(isinstance(side, ast.Name) and side.id == "__name__" for side in sides)


def get_string_literal(node: ast.expr | None) -> str | None:
    """Return the value of a string literal, or None for any other node."""
    return node.value if isinstance(node, ast.Constant) and isinstance(node.value, str) else None


def get_keyword_argument(call: ast.Call, *names: str) -> ast.expr | None:
    """Return the value of the call's first keyword argument with one of the names, or None."""
    return next((item.value for item in call.keywords if item.arg in names), None)


def list_assignment_targets(statement: ast.stmt) -> list[tuple[str, ast.expr]]:
    """Return the name and value of each target of an assignment; for tuple unpacking, only the first name."""
    if isinstance(statement, ast.Assign):
        firsts = [t.elts[0] if isinstance(t, ast.Tuple) and t.elts else t for t in statement.targets]
        return [(target.id, statement.value) for target in firsts if isinstance(target, ast.Name)]
    if isinstance(statement, ast.AnnAssign) and isinstance(statement.target, ast.Name) and statement.value:
        return [(statement.target.id, statement.value)]
    return []


def resolve_app_factory_calls(modules: list[PythonModule]) -> None:
    """Add an application for each `app = create_app()`, also if another module defines the factory."""
    factories = {name: framework for module in modules for name, framework in module.factories.items()}
    for module in modules:
        for statement in _top_level_statements(module.tree):
            for name, value in list_assignment_targets(statement):
                called = module.qualified_name(value.func).rpartition(".")[2] if isinstance(value, ast.Call) else ""
                if called in factories:
                    module.apps.append(PythonAppObject(name, factories[called], statement.lineno))


def _index_node(module: PythonModule, node: ast.AST) -> None:
    if node.__class__ not in _INDEXED_NODES:
        return
    if isinstance(node, ast.Import):
        for alias in node.names:
            module.names[alias.asname or alias.name.split(".")[0]] = (
                alias.name if alias.asname else alias.name.split(".")[0]
            )
            module.imports.add(alias.name)
    elif isinstance(node, ast.ImportFrom):
        module.relative = module.relative or node.level > 0
        source = "." * node.level + (node.module or "")
        module.imports |= {source} if not node.level else set()
        module.names |= {alias.asname or alias.name: f"{source}.{alias.name}" for alias in node.names}
    elif isinstance(node, ast.Call):
        module.calls.append(node)
    elif isinstance(node, ast.Subscript):
        module.subscripts.append(node)
    elif isinstance(node, ast.Compare):
        module.comparisons.append(node)
    elif isinstance(node, ast.ClassDef):
        module.classes.append(node)
    elif isinstance(node, ast.If):
        module.branches.append(node)
        module.is_main = module.is_main or _is_main_guard(node)


_INDEXED_NODES = frozenset({ast.Import, ast.ImportFrom, ast.Call, ast.Subscript, ast.Compare, ast.ClassDef, ast.If})


def _assigned_apps(module: PythonModule) -> list[PythonAppObject]:
    found: list[PythonAppObject] = []
    for statement in _top_level_statements(module.tree):
        assigned = list_assignment_targets(statement)
        module.constants |= dict(assigned)
        if isinstance(statement, ast.With):
            assigned = [
                (i.optional_vars.id, i.context_expr) for i in statement.items if isinstance(i.optional_vars, ast.Name)
            ]
        for name, value in assigned:
            if isinstance(value, ast.Call) and (
                framework := _APP_CONSTRUCTORS.get(module.qualified_name(value.func))
            ):
                found.append(PythonAppObject(name, framework, statement.lineno))
    return found


def _find_factories(module: PythonModule) -> list[PythonAppObject]:
    """Record the application factories, and return those that a server can call without arguments."""
    found: list[PythonAppObject] = []
    for function in _top_level_statements(module.tree):
        if isinstance(function, ast.FunctionDef) and (framework := _returned_framework(module, function)):
            module.factories[function.name] = framework
            if not _needs_arguments(function):
                found.append(PythonAppObject(function.name, framework, function.lineno, factory=True))
    return found


def _find_handlers(module: PythonModule) -> list[PythonAppObject]:
    """Return the functions with the signature of a WSGI (PEP 3333) or an ASGI application."""
    found: list[PythonAppObject] = []
    for node in _top_level_statements(module.tree):
        if isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef):
            names = " ".join(argument.arg.lstrip("_") for argument in node.args.args)
            if node.name == "application" and len(node.args.args) == 2 and isinstance(node, ast.FunctionDef):
                found.append(PythonAppObject(node.name, "wsgi", node.lineno))  # the name that servers look for
            elif signature := re.fullmatch(
                r"(?P<wsgi>\w+ start_response|environ start\w*|environ respond)|scope \w+ send", names
            ):
                found.append(PythonAppObject(node.name, "wsgi" if signature["wsgi"] else "asgi", node.lineno))
    return found


def _needs_arguments(function: ast.FunctionDef) -> bool:
    required = len(function.args.posonlyargs) + len(function.args.args) - len(function.args.defaults)
    return required > 0 or any(default is None for default in function.args.kw_defaults)


def _returned_framework(module: PythonModule, function: ast.FunctionDef) -> str | None:
    """Return the framework of the application that the function creates and returns."""
    created: dict[str, str] = {}
    nodes = _walk_inner_nodes(function)
    for node in nodes:
        if isinstance(node, ast.Assign | ast.AnnAssign):
            for name, value in list_assignment_targets(node):
                if isinstance(value, ast.Call) and (
                    framework := _APP_CONSTRUCTORS.get(module.qualified_name(value.func))
                ):
                    created[name] = framework
    for node in nodes:
        if isinstance(node, ast.Return) and isinstance(node.value, ast.Name) and node.value.id in created:
            return created[node.value.id]
        if isinstance(node, ast.Return) and isinstance(node.value, ast.Call):
            return _APP_CONSTRUCTORS.get(module.qualified_name(node.value.func))
    return None
