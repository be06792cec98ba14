"""Regex-based scanning of JavaScript and TypeScript for environment variables, listeners, routes and HTML."""

import re
from collections.abc import Collection, Iterator
from dataclasses import replace
from posixpath import dirname, normpath

from iarnet.analysis.base import RepoFiles
from iarnet.analysis.component_names import split_into_word_set
from iarnet.analysis.ecosystems.env_functions import scan_env_functions
from iarnet.analysis.ecosystems.manifests import (
    find_regex_matches,
    has_regex_match,
    join_path,
    line_number_at,
    list_source_files,
)
from iarnet.analysis.ecosystems.node.nestjs import find_nest_microservices
from iarnet.analysis.ecosystems.scan_results import (
    PortProtocol,
    SocketListener,
    SourceScanResult,
    may_contain_health_path,
    resolve_listener_ports,
)

SCRIPT_SUFFIXES = (".js", ".mjs", ".cjs", ".ts", ".mts", ".cts", "bin/www")
SOURCE_SUFFIXES = (*SCRIPT_SUFFIXES, ".jsx", ".tsx", ".vue", ".svelte", ".astro")
_MAX_SOURCE_CHARS = 200_000
_TOOLING_FILE = re.compile(
    r"\.min\.js$|\b(?:playwright|cypress|vite|vitest|jest|karma|webpack|eslint|rollup)[\w.]{0,40}\.[cm]?[jt]s$"
)
"""Minified bundles and tool configuration, which the service doesn't execute."""

_LITERAL = r"(?:'([^'\n]{0,300})'|\"([^\"\n]{0,300})\"|`([^`$\n]{0,300})`|(\d{1,9}|true|false))"
_DEFAULT = rf"(?:\s{{0,40}}\)?\s{{0,40}}(?:\|\||\?\?)\s{{0,40}}{_LITERAL})?"
_ENV = re.compile(rf"(?:process|Bun)\.env(?:\.([A-Za-z_]\w*)|\[[\"'](\w+)[\"']\])(!)?{_DEFAULT}")
_META_ENV = re.compile(rf"import\.meta\.env\.([A-Za-z_]\w*)(){_DEFAULT}")
_DESTRUCTURED = re.compile(r"(?:const|let|var)\s*\{([^{}]{1,2000})\}\s*=\s*process\.env\b")
_CONFIG_GET = re.compile(
    rf"(?:onfig|nvironment|\b[eE]nv)\w{{0,30}}\.(getOrThrow|get)(?:<[^>\n]{{0,80}}>)?\(\s*[\"']([A-Z][A-Z0-9_]+)[\"']\s*(?:,\s*{_LITERAL})?"
)
_STRAPI_ENV = re.compile(rf"\benv(?:\.\w{{1,20}})?\(\s*[\"']([A-Z][A-Z0-9_]+)[\"']\s*(?:,\s*{_LITERAL})?")
"""The `env()` helper that Strapi passes to its config files."""
_ENV_HELPER = re.compile(
    rf"\b(?:get|read|load|require)Env\w{{0,12}}\(\s{{0,40}}[\"']([A-Z][A-Z0-9_]+)[\"']\s{{0,40}}(?:,\s{{0,40}}{_LITERAL})?"
)
"""A project's own helper function, such as `getEnv('PORT', '5000')`."""
_REQUIRED_CHECK = re.compile(r"!\s*process\.env\.(\w+)\s{0,40}\)\s{0,40}\{?\s{0,40}(?:throw|process\.exit)")
_PRESENCE_CHECK = re.compile(
    r"(?:!!\s{0,9}|\bBoolean\(\s{0,40})process\.env\.(\w+)|\bif\s?\(\s{0,40}process\.env\.(\w+)\s{0,40}(?:\)|&&)"
    r"|(?<!!)process\.env\.(\w+)\s{1,40}(?:&&|\?(?![?.]))"
)
_IN_PRODUCTION = r"process\.env\.NODE_ENV\s{0,9}={2,3}\s{0,9}[\"']production[\"']\s{0,40}\?\s{0,40}"
_SCHEMA = re.compile(
    rf"^[ \t]*([A-Z][A-Z0-9_]+):\s*({_IN_PRODUCTION})?(?:z|([jJ]oi|[yY]up))\s{{0,80}}\.", re.MULTILINE
)
"""A Zod, Joi or Yup schema field. Group 3 matches Joi and Yup, whose fields are optional by default."""
_SCHEMA_OPTIONAL = re.compile(r"\.(?:optional|nullish)\(\)")
_SCHEMA_DEFAULT = re.compile(r"\.(?:pre|de)fault\(\s*[\"'`]?([^\"'`)\n]{0,200})")
_OAUTH_CREDENTIAL = re.compile(r"[A-Z0-9_]{1,60}_CLIENT_(?:ID|SECRET)")
_MIN_OPTIONAL_OAUTH_VARIABLES = 6
"""A client ID and a secret for each of three providers."""

_LISTEN = re.compile(r"(?:\.listen|\bserve(?:<[^>(\n]{0,80}>)?|new\s+(?:WebSocket\.)?(?:WebSocket)?Server)\s*\(\s*")
_GRPC = re.compile(r"\.bindAsync\(\s*(?:[\"'`][^\"'`\n]*?:(\d{2,5})[\"'`]|`[^`\n]*?:\$\{([^}]{1,100})\}`)")
_NAMED_PORT = re.compile(
    r"([pP](?:ort|ORT))\b[\"']?\s*(?:\?\s*)?(?::\s*(?:number|string)\s*)?[:=,](?!=)\s*([^;\n]{1,200})"
)
_NUMBER = re.compile(r"(?<![\w.:])(?!10\b)(\d{2,5})(?![\w.])")
"""A port number; excludes the radix in `parseInt(text, 10)`."""
_HOST = re.compile(r"(?:host(?:name)?\s*:\s*|,\s*)[\"'`]([\w.:]+)[\"'`]")

_ROUTE = re.compile(r"\b(\w+)\.(?:get|all|use|head)\(\s*[\"'`](/[\w/-]{1,60})[\"'`]")
_APPLICATION = re.compile(
    r"\b(\w+)(?::[\w<>., ]{1,80})?\s{0,40}=\s{0,40}(?:await\s+)?(?:express|[fF]astify|restify\.createServer"
    r"|new\s+(?:Hono|OpenAPIHono|Elysia|Koa))\s*(?:<[^>\n]{0,80}>)?\("
)
_PATH_COMPARISON = re.compile(r"(?:url|pathname|path)\s*={2,3}\s*[\"'`](/[\w/-]{1,60})[\"'`]")
_CONTROLLER = re.compile(r"@Controller\(\s*[\"'`]/?([\w/-]{1,60})[\"'`]")
_GLOBAL_PREFIX = re.compile(r"setGlobalPrefix\(\s*[\"'`]/?([\w/-]{1,60})[\"'`]")
_HTML = re.compile(
    r"\.render\(|express\.static|\.sendFile\(|serve-?static|text/html|<html|<!doctype|@fastify/static|koa-static|\.html\(",
    re.IGNORECASE,
)


def scan_node_sources(files: RepoFiles, root: str, *, fastify: bool) -> SourceScanResult:
    """Return the facts in the sources below `root`. With `fastify`, a server without a host binds to loopback."""
    facts = SourceScanResult()
    texts = list(read_node_sources(files, root))
    versioned = any("enableVersioning" in text for _, text in texts)
    prefixes = (found[1].strip("/") for _, text in texts for found in find_regex_matches(_GLOBAL_PREFIX, text))
    prefix = next((f"/{prefix}" for prefix in prefixes), "")
    mounted = any(re.search(r"\bprefix\s*:", text) for _, text in texts)
    for path, text in texts:
        _scan_env_vars(path, text, facts)
        _scan_listeners(path, text, facts, fastify=fastify)
        if may_contain_health_path(text) and not (mounted and ".listen(" not in text):
            _scan_routes(path, text, facts)
        if not versioned:
            _scan_nest_controllers(path, text, prefix, facts)
        facts.serves_html = facts.serves_html or has_regex_match(_HTML, text)
    scan_env_functions(texts, facts)
    _make_oauth_optional(facts)
    resolve_listener_ports(facts)
    return facts


def find_imported_packages(files: RepoFiles, root: str, packages: set[str] | None) -> frozenset[str]:
    """Return the `packages` that the code imports at run time, or with None, every third-party package."""
    texts = [text for _, text in read_node_sources(files, root)] if packages is None or packages else []
    names = frozenset(found[1] for text in texts for found in find_regex_matches(_RUNTIME_IMPORT, text))
    return frozenset(n for n in names & (packages or names - _BUILT_IN_MODULES) if not n.startswith(_NOT_INSTALLED))


_NOT_INSTALLED = (".", "-", "@types/")
_BUILT_IN_MODULES = split_into_word_set(
    "node bun assert async_hooks buffer child_process cluster console constants crypto dgram diagnostics_channel dns "
    "domain events fs http http2 https inspector module net os path perf_hooks process punycode querystring readline "
    "repl stream string_decoder sys timers tls trace_events tty url util v8 vm wasi worker_threads zlib"
)
"""The modules in https://nodejs.org/api/, and the prefixes in `node:fs` and `bun:sqlite`."""


_RUNTIME_IMPORT = re.compile(
    r"(?:\brequire\(|^import\s(?!type\b)(?:[^;'\"]{1,300}\bfrom\s)?)\s{0,9}[\"']((?:@[\w.-]{1,60}/)?[\w.-]{1,80})",
    re.MULTILINE,
)


def find_relative_imports(path: str, text: str, known: Collection[str]) -> frozenset[str]:
    """Return the `known` files that a file imports by a relative path. TypeScript imports `a.ts` as `./a.js`."""
    targets = (normpath(join_path(dirname(path), found[1])) for found in find_regex_matches(_RELATIVE_IMPORT, text))
    stems = {re.sub(r"\.[cm]?[jt]s$", "", target) for target in targets}
    paths = (
        name + suffix for stem in stems for name in (stem, join_path(stem, "index")) for suffix in SCRIPT_SUFFIXES
    )
    return frozenset(each for each in paths if each in known)


_RELATIVE_IMPORT = re.compile(r"\b(?:require|import|from)[\s(]{0,9}[\"'](\.\.?(?:/[\w./-]{0,200})?)[\"']")


def _resolve_port(expression: str, text: str, depth: int = 3) -> tuple[int | None, str | None, str | None]:
    """Return the port, environment variable and unresolved identifier of an expression.

    Examples are `process.env.PORT || 3000` and `config.port`.
    """
    env_read = _ENV.search(expression)
    digits = re.search(r"[\"'`](\d{2,5})[\"'`]", expression) or _NUMBER.search(expression)
    port = int(digits[1]) if digits and 0 < int(digits[1]) < 65536 else None
    if env_read or port:
        return port, (env_read[1] or env_read[2]) if env_read else _config_port_variable(expression), None
    if variable := _config_port_variable(expression):
        return None, variable, variable
    names = re.findall(r"[A-Za-z_$][\w$]*", re.sub(r"\w+\(", "", expression))
    if not names or depth == 0:
        return None, None, None
    assigned = re.search(rf"\b(?:const|let|var)\s+{re.escape(names[-1])}\b[^=\n]{{0,60}}=\s*([^;\n]{{1,200}})", text)
    if len(names) == 1 and assigned:
        found = _resolve_port(assigned[1], text, depth - 1)
        return found[0], found[1], found[2] or names[-1]
    return None, None, names[-1]


def _config_port_variable(pattern: str) -> str | None:
    """Return the port variable in a call such as `configService.get('USERS_PORT')`."""
    found = re.search(r"\bget\w{0,12}(?:<\w{1,20}>)?\(\s{0,9}[\"']([A-Z][A-Z0-9_]*)[\"']", pattern)
    return found[1] if found and "PORT" in found[1] else None


def read_node_sources(files: RepoFiles, root: str) -> Iterator[tuple[str, str]]:
    """Yield the path and the text, without comment lines, of each source file that the service may execute."""
    for path in list_source_files(files, root, SOURCE_SUFFIXES, ("package.json",)):
        text = files.text(path)
        if text and len(text) <= _MAX_SOURCE_CHARS and not _TOOLING_FILE.search(path):
            yield path, _LINE_COMMENT.sub("", text)


_LINE_COMMENT = re.compile(r"^[ \t]*//[^\n]*", re.MULTILINE)
"""A commented-out line. Removal keeps the newline, so that line numbers stay correct."""


def _scan_env_vars(path: str, text: str, facts: SourceScanResult) -> None:
    for pattern in (_ENV, _META_ENV):
        for found in find_regex_matches(pattern, text):
            name, default = found[1] or found[2], _literal(found, 4 if pattern is _ENV else 3)
            asserted = pattern is _ENV and found[3] is not None and default is None
            facts.record_env(name, path, line_number_at(text, found.start()), required=asserted, default=default)
    for found in find_regex_matches(_DESTRUCTURED, text):
        _scan_destructuring(path, line_number_at(text, found.start()), found[1], facts)
    for found in find_regex_matches(_CONFIG_GET, text):
        required = found[1] == "getOrThrow"
        facts.record_env(
            found[2], path, line_number_at(text, found.start()), required=required, default=_literal(found, 3)
        )
    for found in find_regex_matches(_STRAPI_ENV, text) if "{ env }" in text else ():
        facts.record_env(found[1], path, line_number_at(text, found.start()), default=_literal(found, 2))
    for found in find_regex_matches(_ENV_HELPER, text):
        facts.record_env(found[1], path, line_number_at(text, found.start()), default=_literal(found, 2))
    for found in find_regex_matches(_REQUIRED_CHECK, text):
        facts.record_env(found[1], path, line_number_at(text, found.start()), required=True)
    facts.optional_env |= {found[found.lastindex or 0] for found in find_regex_matches(_PRESENCE_CHECK, text)}
    if "$env/" in text:
        _scan_sveltekit_env(path, text, facts)
    if "process.env" in text or "runtimeEnv" in text or "oi.object" in text:
        _scan_env_schema(path, text, facts)


def _scan_sveltekit_env(path: str, text: str, facts: SourceScanResult) -> None:
    """Record the variables imported from SvelteKit's `$env` modules; the build fails without the public ones.

    See https://svelte.dev/docs/kit/$env-static-private.
    """
    for found in find_regex_matches(_SVELTEKIT_STATIC_ENV, text):
        for name in re.findall(r"(?:^|,)\s{0,40}(\w+)", found[1]):
            facts.record_env(name, path, line_number_at(text, found.start()), required=found[2] == "public")
            facts.inlined_env.add(name)
    for found in find_regex_matches(_SVELTEKIT_DYNAMIC_ENV, text) if "$env/dynamic/" in text else ():
        required = found[1] is not None and "throw" in text[found.end() : found.end() + 20]
        facts.record_env(
            found[2], path, line_number_at(text, found.start()), required=required, default=_literal(found, 3)
        )


_SVELTEKIT_STATIC_ENV = re.compile(
    r"\bimport\s{0,9}\{([^{}]{1,2000})\}\s{0,9}from\s{0,9}[\"']\$env/static/(private|public)[\"']"
)
_SVELTEKIT_DYNAMIC_ENV = re.compile(rf"(!\s{{0,9}})?\benv\.([A-Z]\w*){_DEFAULT}")


def _make_oauth_optional(facts: SourceScanResult) -> None:
    """Make OAuth credentials optional if there are several providers, as the operator picks some or none."""
    logins = {read.name for read in facts.env if _OAUTH_CREDENTIAL.fullmatch(read.name)}
    if len(logins) >= _MIN_OPTIONAL_OAUTH_VARIABLES:
        facts.env = [replace(read, required=read.required and read.name not in logins) for read in facts.env]


def _literal(found: re.Match[str], first: int) -> str | None:
    return next((found[group] for group in range(first, first + 4) if found[group] is not None), None)


def _scan_destructuring(path: str, line: int, inside: str, facts: SourceScanResult) -> None:
    """Record the variables in `const { PORT = 3000, DATABASE_URL: url } = process.env`."""
    for part in inside.split(","):
        name, _, default = part.partition("=")
        name = name.partition(":")[0].strip()
        value = default.strip().strip("\"'`") or None
        facts.record_env(name, path, line, default=value)
        if value and value.isdigit() and name.upper().endswith("PORT"):
            facts.named_ports[name] = (int(value), name)


def _scan_env_schema(path: str, text: str, facts: SourceScanResult) -> None:
    """Record the fields of an environment schema, such as `DATABASE_URL: z.string().url()` or NestJS with Joi."""
    for found in find_regex_matches(_SCHEMA, text):
        rule = _property_value(text[found.end() : found.end() + 2_000])
        rule = re.split(r"\s:\s", rule)[0] if found[2] else rule
        default = _SCHEMA_DEFAULT.search(rule)
        is_guarded = _SCHEMA_OPTIONAL.search(rule) is not None or _is_conditional(text, found.start())
        optional = default is not None or is_guarded or (found[3] is not None and ".required()" not in rule)
        value = default[1] if default else None
        if is_guarded:
            facts.optional_env.add(found[1])
        facts.record_env(found[1], path, line_number_at(text, found.start(1)), required=not optional, default=value)
        if value and value.isdigit() and found[1].endswith("PORT"):
            facts.named_ports[found[1]] = (int(value), found[1])


def _property_value(text: str) -> str:
    """Return the text up to the comma or bracket that ends the property."""
    depth = 0
    for index, character in enumerate(text):
        depth += {"(": 1, "[": 1, "{": 1, ")": -1, "]": -1, "}": -1}.get(character, 0)
        if depth < 0 or (character == "," and depth == 0):
            return text[:index]
    return text


def _is_conditional(text: str, offset: int) -> bool:
    """Return whether the enclosing object is conditional: `...(sso ? { SSO_URL: z.string() } : {})`."""
    depth = 0
    for index in range(offset - 1, max(0, offset - _MAX_LOOKBACK_CHARS), -1):
        depth += {"}": 1, "{": -1}.get(text[index], 0)
        if depth < 0:
            return text[max(0, index - 80) : index].rstrip().endswith(("?", "&&"))
    return False


_MAX_LOOKBACK_CHARS = 5_000


def _scan_listeners(path: str, text: str, facts: SourceScanResult, *, fastify: bool) -> None:
    for found in find_regex_matches(_NAMED_PORT, text):
        is_call = "(" in found[2] or found[2].startswith("[")
        port, env, _ = _resolve_port(found[2] if is_call else found[2].split(",")[0], text, 1)
        if (port and not _is_non_http_port(port)) or env:
            name = re.split(r"\W", text[max(0, found.start() - 60) : found.end(1)])[-1]
            facts.named_ports.setdefault(name, (port, env))
    for found in find_regex_matches(_LISTEN, text):
        arguments = _call_arguments(text[found.end() : found.end() + 400])
        if listener := _parse_listener(
            path, line_number_at(text, found.start()), found[0], arguments, text, fastify=fastify
        ):
            facts.listeners.append(listener)
    exported = _DEFAULT_EXPORT.search(text) if "export default" in text and not _LISTEN.search(text) else None
    if exported and _is_fetch_handler(exported[1], text):
        member = re.search(r"\bport\b\s{0,9}(?::\s{0,9}([^,}\n]{1,200}))?", text[exported.start() :])
        port, env, name = _resolve_port(member[1] or "port", text) if member else (3000, "PORT", None)
        facts.handlers.append(
            SocketListener(path, line_number_at(text, exported.start()), port, env, port_symbol=name)
        )
    for found in find_regex_matches(_GRPC, text):
        port, env, name = _resolve_port(found[1] or found[2], text)
        facts.listeners.append(
            SocketListener(path, line_number_at(text, found.start()), port, env, protocol="grpc", port_symbol=name)
        )
    for each in find_nest_microservices(text):
        if each.port is None:
            facts.is_consumer = True
            continue
        port, env, name = _resolve_port(each.port, text)
        facts.listeners.append(SocketListener(path, each.line, port, env, each.host, each.protocol, name))


_DEFAULT_EXPORT = re.compile(r"\bexport default\s{1,9}(\{|new \w{1,40}|\w{1,80})")


def _is_fetch_handler(exported: str, text: str) -> bool:
    """Return whether a default export has a `fetch` method, which Bun serves (https://bun.sh/docs/api/http)."""
    if exported == "{":
        return re.search(r"(?<![.\w])(?<!await )fetch\s{0,9}[:(,}]", text.partition("export default")[2]) is not None
    created = re.search(rf"\b{exported}\b[^=\n]{{0,80}}=\s{{0,9}}(new \w{{1,40}})", text)
    return (created[1] if created else exported) in ("new Hono", "new OpenAPIHono", "new Elysia")


def _call_arguments(text: str) -> str:
    """Return the text up to the parenthesis that closes the call."""
    depth = 1
    for index, character in enumerate(text):
        depth += {"(": 1, ")": -1}.get(character, 0)
        if depth == 0:
            return text[:index]
    return text


def _parse_listener(
    path: str, line: int, call: str, arguments: str, text: str, *, fastify: bool
) -> SocketListener | None:
    protocol: PortProtocol = "websocket" if "Server" in call else "http"
    host = _HOST.search(arguments)
    address = host[1] if host else "localhost" if fastify and ".listen" in call and "host" not in arguments else None
    if arguments.startswith("{") or "fetch" in arguments:
        member = re.search(r"\bport\b\s*(?::\s*([^,}\n]{1,200}))?", arguments)
        if member is None:
            return None if "Server" in call else SocketListener(path, line, None, None, address, protocol)
        port, env, name = _resolve_port(member[1] or "port", text)
    elif protocol == "websocket" or not arguments or _CALLBACK.match(arguments):
        return None
    else:
        port, env, name = _resolve_port(_first_argument(arguments), text)
    if port and _is_non_http_port(port):
        return None
    return SocketListener(path, line, port, env, address, protocol, name) if port or env or name else None


def _is_non_http_port(port: int) -> bool:
    """Return whether the port is a well-known port of another protocol, such as 113 (ident) or 465 (SMTP)."""
    return port < 1024 and port not in (80, 443)


_CALLBACK = re.compile(r"(?:async\s{0,9})?(?:\([\w, ]{0,80}\)|\w{1,40})\s{0,9}=>|(?:async )?function\b")


def _first_argument(arguments: str) -> str:

    depth = 0
    for index, character in enumerate(arguments):
        depth += {"(": 1, ")": -1, "{": 1, "}": -1}.get(character, 0)
        if character == "," and depth == 0:
            return arguments[:index]
    return arguments


def _scan_routes(path: str, text: str, facts: SourceScanResult) -> None:
    """Record health routes on the application object; those on a router have an unknown prefix."""
    owners = {"app", "server", "fastify", *_APPLICATION.findall(text)}
    for found in find_regex_matches(_ROUTE, text):
        if found[1] in owners:
            facts.record_route(found[2], path, line_number_at(text, found.start()))
    for found in find_regex_matches(_PATH_COMPARISON, text):
        facts.record_route(found[1], path, line_number_at(text, found.start()))


def _scan_nest_controllers(path: str, text: str, prefix: str, facts: SourceScanResult) -> None:
    for found in find_regex_matches(_CONTROLLER, text):
        if re.search(r"@Get\(\s*\)", text):
            facts.record_route(f"{prefix}/{found[1].strip('/')}", path, line_number_at(text, found.start()))
