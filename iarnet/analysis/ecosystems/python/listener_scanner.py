"""Scanning of Python modules for listeners and health routes."""

import ast
import re

from iarnet.analysis.ecosystems.python.env_vars import format_literal, parse_env_var_access
from iarnet.analysis.ecosystems.python.module_parser import PythonModule, get_keyword_argument, get_string_literal
from iarnet.analysis.ecosystems.scan_results import HEALTH_PATH, PortProtocol, SocketListener, SourceScanResult

_HTML = re.compile(
    r"render_template|Jinja2Templates|StaticFiles|HTMLResponse|text/html|send_from_directory|<html|<!doctype",
    re.IGNORECASE,
)
_ROUTE_METHODS = {"get", "route", "api_route", "head", "add_url_rule", "add_api_route", "add_get", "add_route"}
_TUPLE_SERVERS = ("HTTPServer", "ThreadingHTTPServer", "TCPServer", "ThreadingTCPServer", "WSGIServer")

_ListenerDefaults = tuple[int | None, str | None, PortProtocol]
_PortReference = tuple[int | None, str | None, str | None]  # port, environment variable, unresolved identifier

# Default port, default host ("" is all interfaces) and protocol by call, from each library's documentation.
_SERVERS: dict[str, _ListenerDefaults] = {
    "uvicorn.run": (8000, "127.0.0.1", "http"),
    "waitress.serve": (8080, "", "http"),
    "aiohttp.web.run_app": (8080, "", "http"),
    "websockets.serve": (None, None, "websocket"),
    "websockets.asyncio.server.serve": (None, None, "websocket"),
    "asyncio.start_server": (None, None, "tcp"),
    "wsgiref.simple_server.make_server": (None, None, "http"),
    "bottle.run": (8080, "127.0.0.1", "http"),
}
_HOST_PORT_POSITIONS = {
    "asyncio.start_server": (1, 2), "websockets.serve": (1, 2), "websockets.asyncio.server.serve": (1, 2),
    "wsgiref.simple_server.make_server": (0, 1),
}  # fmt: skip
_RUN_DEFAULTS = {"flask": (5000, "127.0.0.1"), "quart": (5000, "127.0.0.1"), "sanic": (8000, "127.0.0.1"),
                 "bottle": (8080, "127.0.0.1"), "dash": (8050, "127.0.0.1")}  # fmt: skip


def scan_listeners_and_routes(
    module: PythonModule, facts: SourceScanResult, framework_of: dict[str, str], *, prefixed: bool
) -> None:
    """Add the module's listeners, named ports and health routes to `facts`.

    Args:
        module: The module to scan.
        facts: Receives the results.
        framework_of: The framework of each application object in the project, by variable name.
        prefixed: A router is mounted under a prefix, so only routes on an application object have a known path.
    """
    facts.serves_html = facts.serves_html or bool(_HTML.search(module.text))
    for name, value in module.constants.items():
        if re.search(r"port$", name, re.IGNORECASE):
            port, env, _ = _resolve_port(module, value)
            if port or env:
                facts.named_ports.setdefault(name, (port, env))
    for call in module.calls:
        if listener := _parse_listener(module, call, framework_of):
            facts.listeners.append(listener)
        if not prefixed or _is_called_on_app(call, framework_of):
            _scan_route(module, call, facts)
    if "self.path" in module.text:
        _scan_path_comparisons(module, facts)


def _resolve_port(module: PythonModule, node: ast.expr | None, depth: int = 4) -> _PortReference:
    """Resolve a port expression such as a literal, `int(os.environ.get("PORT", 8000))` or `args.port`."""
    if node is None or depth == 0:
        return None, None, None
    if isinstance(node, ast.Constant):
        return _valid_port(node.value), None, None
    if read := parse_env_var_access(module, node):
        return _resolve_port(module, read[1], depth - 1)[0], read[0], None
    if isinstance(node, ast.Call) and node.args:
        return _resolve_port(module, node.args[0], depth - 1)
    if isinstance(node, ast.BoolOp):
        found = [_resolve_port(module, value, depth - 1) for value in node.values]
        return next((f[0] for f in found if f[0]), None), next((f[1] for f in found if f[1]), None), None
    if isinstance(node, ast.Name):
        return (
            _resolve_port(module, module.constants[node.id], depth - 1)
            if node.id in module.constants
            else (None, None, node.id)
        )
    if isinstance(node, ast.Attribute):
        return _argument_default(module, node.attr), None, node.attr
    return None, None, None


def _valid_port(value: object) -> int | None:
    text = str(value)
    return int(text) if text.isascii() and text.isdigit() and 0 < int(text[:6]) < 65536 and len(text) < 6 else None


def _argument_default(module: PythonModule, attribute: str) -> int | None:
    """Return the default of an option such as `--port` in an argument parser of the same file."""
    flags = (f"--{attribute}", f"--{attribute.replace('_', '-')}")
    for call in module.calls:
        defines_option = isinstance(call.func, ast.Attribute) and call.func.attr in ("add_argument", "option")
        if defines_option and any(get_string_literal(argument) in flags for argument in call.args):
            return _resolve_port(module, get_keyword_argument(call, "default"))[0]
    return None


def _parse_listener(module: PythonModule, call: ast.Call, framework_of: dict[str, str]) -> SocketListener | None:
    origin = module.qualified_name(call.func)
    last = origin.rpartition(".")[2]
    if origin in _SERVERS:
        return _from_server(module, call, origin)
    if last in _TUPLE_SERVERS or (last == "bind" and ".listen(" in module.text):
        return _from_tuple(module, call)
    if last in ("add_insecure_port", "add_secure_port"):
        return _from_address(module, call)
    if last == "launch" and any(name.startswith("gradio") for name in module.imports):
        port = _resolve_port(module, get_keyword_argument(call, "server_port"))
        return SocketListener(
            module.path, call.lineno, port[0] or 7860, port[1] or "GRADIO_SERVER_PORT", "", port_symbol=port[2]
        )
    if last == "listen" and any(name.startswith("tornado") for name in module.imports) and call.args:
        return _make_listener(module, call, call.args[0], "", (None, None, "http"))
    return _from_run(module, call, last, framework_of)


def _from_server(module: PythonModule, call: ast.Call, origin: str) -> SocketListener:
    positions = _HOST_PORT_POSITIONS.get(origin)
    host, port = get_keyword_argument(call, "host"), get_keyword_argument(call, "port")
    if positions and len(call.args) > positions[1]:
        host, port = host or call.args[positions[0]], port or call.args[positions[1]]
    return _make_listener(module, call, port, _host(host), _SERVERS[origin])


def _from_tuple(module: PythonModule, call: ast.Call) -> SocketListener | None:
    """Parse an address tuple: `HTTPServer(("", 8000), Handler)`, `socket.bind(("0.0.0.0", 9000))`."""
    address = call.args[0] if call.args else None
    if isinstance(address, ast.Name):
        address = module.constants.get(address.id)
    if not isinstance(address, ast.Tuple) or len(address.elts) != 2:
        return None
    web = (
        module.qualified_name(call.func).endswith(("HTTPServer", "WSGIServer"))
        or "SimpleHTTPRequestHandler" in module.text
    )
    default: _ListenerDefaults = (None, None, "http" if web else "tcp")
    return _make_listener(module, call, address.elts[1], _host(address.elts[0]), default)


def _from_address(module: PythonModule, call: ast.Call) -> SocketListener | None:
    """Parse a gRPC address such as `"[::]:50051"`, also as an f-string."""
    address = call.args[0] if call.args else None
    if isinstance(address, ast.JoinedStr) and isinstance(address.values[-1], ast.FormattedValue):
        return _make_listener(module, call, address.values[-1].value, "", (None, None, "grpc"))
    text = get_string_literal(address) or ""
    port = _valid_port(text.rpartition(":")[2])
    return SocketListener(module.path, call.lineno, port, None, text.rpartition(":")[0], "grpc") if port else None


def _from_run(module: PythonModule, call: ast.Call, last: str, framework_of: dict[str, str]) -> SocketListener | None:
    """Parse a Flask-style `app.run(host=…, port=…)` or `socketio.run(app, port=…)`."""
    if last not in ("run", "run_server") or not isinstance(call.func, ast.Attribute):
        return None
    receiver = call.func.value.id if isinstance(call.func.value, ast.Name) else ""
    framework = framework_of.get(receiver, "")
    port, host = get_keyword_argument(call, "port"), get_keyword_argument(call, "host")
    if framework == "flask" and port is None and len(call.args) > 1:
        host, port = call.args[0], call.args[1]
    if port is None and framework not in _RUN_DEFAULTS:
        return None
    default = _RUN_DEFAULTS.get(framework, (5000, "127.0.0.1"))
    return _make_listener(module, call, port, _host(host), (*default, "http"))


def _make_listener(
    module: PythonModule,
    call: ast.Call,
    port: ast.expr | None,
    host: str | None,
    default: _ListenerDefaults,
) -> SocketListener:
    found, env, name = _resolve_port(module, port)
    resolved = found if port is not None else default[0]
    return SocketListener(
        module.path, call.lineno, resolved, env, default[1] if host is None else host, default[2], name
    )


def _host(node: ast.expr | None) -> str | None:
    """Return the literal host, an empty string if it is computed, or None if none is passed."""
    return None if node is None else (get_string_literal(node) or "")


def _is_called_on_app(call: ast.Call, framework_of: dict[str, str]) -> bool:
    receiver = call.func.value if isinstance(call.func, ast.Attribute) else None
    return isinstance(receiver, ast.Name) and receiver.id in {"app", "application", *framework_of}


def _scan_route(module: PythonModule, call: ast.Call, facts: SourceScanResult) -> None:
    path = get_string_literal(call.args[0]) if call.args else None
    if path is None or not HEALTH_PATH.fullmatch(path):
        return
    if module.qualified_name(call.func).rpartition(".")[2] == "Route":
        facts.record_route(path, module.path, call.lineno)
    elif isinstance(call.func, ast.Attribute) and call.func.attr in _ROUTE_METHODS:
        facts.record_route(_router_prefix(module, call.func.value) + path, module.path, call.lineno)


def _router_prefix(module: PythonModule, receiver: ast.expr) -> str:
    """Return the prefix passed to the router's constructor."""
    constructor = module.constants.get(receiver.id) if isinstance(receiver, ast.Name) else None
    prefix = (
        format_literal(get_keyword_argument(constructor, "prefix", "url_prefix"))
        if isinstance(constructor, ast.Call)
        else None
    )
    return (prefix or "").rstrip("/")


def has_prefixed_routers(modules: list[PythonModule]) -> bool:
    """Return whether any router is mounted under a prefix, which makes router paths unreliable."""
    calls = [(call, call.func) for module in modules for call in module.calls]
    mounting = ("include_router", "register_blueprint", "mount")
    return any(
        isinstance(function, ast.Attribute)
        and function.attr in mounting
        and get_keyword_argument(call, "prefix", "url_prefix")
        for call, function in calls
    )


def _scan_path_comparisons(module: PythonModule, facts: SourceScanResult) -> None:
    """Record routes such as `if self.path == "/health"` in an `http.server` handler."""
    for node in module.comparisons:
        if isinstance(node.left, ast.Attribute) and node.left.attr == "path":
            for side in node.comparators:
                for item in side.elts if isinstance(side, ast.Tuple | ast.List | ast.Set) else [side]:
                    if text := get_string_literal(item):
                        facts.record_route(text, module.path, node.lineno)
