"""Regex-based scanning of Go modules: packages, imports, environment variables, listeners and routes."""

import re
from collections.abc import Iterable
from dataclasses import dataclass, field
from posixpath import dirname

from iarnet.analysis.base import RepoFiles
from iarnet.analysis.ecosystems.env_functions import scan_env_functions
from iarnet.analysis.ecosystems.evidence import EvidenceCollector
from iarnet.analysis.ecosystems.manifests import (
    find_regex_matches,
    has_regex_match,
    join_path,
    line_number_at,
    list_source_files,
)
from iarnet.analysis.ecosystems.scan_results import (
    PortProtocol,
    SocketListener,
    SourceScanResult,
    may_contain_health_path,
    resolve_listener_ports,
)

_MAX_SOURCE_CHARS = 300_000

_REQUIRE = re.compile(
    r"^[ \t]*(?:require[ \t]+)?([\w-]+\.[\w./~-]{1,200})[ \t]+v\d\S{0,100}([^\n]{0,200}// indirect)?", re.MULTILINE
)
_IMPORT = re.compile(r"^[ \t]*(?:import[ \t]+)?(?:[\w.]+[ \t]+)?\"([\w.~/-]+)\"[ \t]*\r?$", re.MULTILINE)
_FIRST_DECLARATION = re.compile(r"^(?:func|type|var|const)\b", re.MULTILINE)
"""The first declaration, which ends the import section."""
_ASSIGNED_ENV = re.compile(
    r"\b(\w+)\s*:?=\s*os\.Getenv\(\"(\w+)\"\)[ \t\r]*\n\s*if\s+(\w+)\s*==\s*\"\"\s*\{\s*([^\s][^\n]{0,199})"
)
_GETENV = re.compile(
    r"((?i:env)\w{0,40})\(\s*(?:&?[\w.]{1,60},\s{0,20})?\"([A-Z][A-Z0-9_]+)\"\s*(?:,\s*(?:\"([^\"\n]{0,200})\"|(\d+)))?"
)
_ENV_MAP_KEY = re.compile(r"\"(PORT|RUN_MIGRATIONS|AUTO_MIGRATE|DB_AUTO_MIGRATE)\"\s{0,9}:")
"""A key in a map of variables, in code that iterates over the whole environment."""
_TAG = re.compile(
    r"`[^`\n]{0,300}\b(?:env|envconfig|mapstructure):\"([A-Z][A-Z0-9_]*)([^\"\n]{0,100})\"[^`\n]{0,300}`"
)
_TAG_DEFAULT = re.compile(r"\b(?:envDefault|env-default|default):\"([^\"\n]*)\"")
_FIELD = re.compile(r"^[ \t]*(\w{0,40}(?i:port|addr))[ \t]+\w+[ \t]+`", re.MULTILINE)
_LISTEN = re.compile(
    r"(?:ListenAndServe(?:TLS)?|\.Run|\.Start|\.Listen|net\.Listen)\(\s*(?:\"tcp[46]?\",\s*)?([^\n]{0,160})|\bAddr:\s*([^\n]{1,160})"
)
_FLAG = re.compile(
    r"(?:flag|[fF]lags\(\)|viper|\bfs)\.(?:(?:String|Int|Uint)(?:Var)?P?|SetDefault)\((?:&\w[\w.]{0,60},\s{0,9})?"
    r"\"([\w.-]{0,40}(?i:port|addr|listen)[\w-]{0,40})\",\s{0,9}(?:\"\w?\",\s{0,9})?\"?([\w.:\[\]]{0,80})\"?"
)
_ADDRESS = re.compile(r"\"([\w.\[\]:-]*):(\d{2,5})\"")
_ROUTE = re.compile(r"\b(\w+)\.(?:HandleFunc|Handle|GET|Get|Any|All)\(\s*\"(?:GET )?(/[\w/-]{1,60})\"")
_GROUPS = re.compile(r"\b(\w+)\s*:?=\s*[^\n]{0,120}\.(?:Group|Subrouter|Route)\(")
_HTML = re.compile(
    r"\"html/template\"|http\.FileServer|LoadHTML|text/html|ServeFile|\.Static\(|<html|<!doctype", re.IGNORECASE
)
_SQLITE_PATH = re.compile(
    r"[\"`](?:file:|sqlite3?://)?((?:\.{1,2}/|/)?(?:[\w-][\w.-]{0,60}/|\.\./){0,6})[\w-]{1,60}\.(?:db|sqlite3?)(?:\?[^\"`\n]{0,200})?[\"`]"
)
_SQLITE = re.compile(r"sqlite", re.IGNORECASE)

_MAIN_PACKAGE = re.compile(r"^package main\b", re.MULTILINE)
_MAIN_FUNCTION = re.compile(r"^func main\(\)", re.MULTILINE)


@dataclass
class GoModule:
    """A Go module and the source text of its packages.

    Attributes:
        root: The directory with `go.mod`.
        version: The Go `major.minor` version that `go.mod` requests, or an empty string.
        packages: File texts by path, for each package directory.
        replace_depth: How many directories above `root` the `replace` directives reach.
        synthesized: There is no `go.mod`; the build creates one.
    """

    root: str
    name: str
    version: str
    dependencies: set[str] = field(default_factory=set)
    packages: dict[str, dict[str, str]] = field(default_factory=dict)
    replace_depth: int = 0
    synthesized: bool = False
    _import_cache: dict[str, set[str]] = field(default_factory=dict)

    def main_packages(self) -> list[str]:
        """Return the directories of the main packages, shallowest first."""
        found = [directory for directory, texts in self.packages.items() if _is_main(texts.values())]
        return sorted(found, key=lambda directory: (directory.count("/"), directory))

    def reachable_packages(self, directory: str) -> list[str]:
        """Return the given package and the packages of this module that it imports transitively."""
        found, pending = [directory], [directory]
        while pending:
            for imported in self._internal_imports(pending.pop()):
                if imported in self.packages and imported not in found:
                    found.append(imported)
                    pending.append(imported)
        return found

    def import_paths(self, directories: Iterable[str]) -> set[str]:
        """Return all import paths in the given packages, including those within this module."""
        return {path for directory in directories for path in self._imports_of(directory)}

    def required_modules(self, directory: str) -> frozenset[str]:
        """Return the required modules, except those that only other main packages use."""
        reachable, others = (
            self.reachable_packages(directory),
            {package for main in self.main_packages() for package in self.reachable_packages(main)},
        )
        unused = self._import_prefixes(others) - self._import_prefixes(reachable)
        return frozenset(self.dependencies - unused)

    def _import_prefixes(self, directories: Iterable[str]) -> set[str]:
        return _with_prefixes(self.import_paths(directories))

    def _imports_of(self, directory: str) -> set[str]:
        if directory not in self._import_cache:
            heads = (_FIRST_DECLARATION.split(text, 1)[0] for text in self.packages[directory].values())
            self._import_cache[directory] = {path for head in heads for path in _IMPORT.findall(head)}
        return self._import_cache[directory]

    def _internal_imports(self, directory: str) -> list[str]:
        imported = sorted(self.import_paths([directory]))
        inside = [path for path in imported if path == self.name or path.startswith(f"{self.name}/")]
        return [
            join_path(self.root, path[len(self.name) + 1 :]) if path != self.name else self.root for path in inside
        ]


def read_go_module(files: RepoFiles, root: str, evidence: EvidenceCollector) -> GoModule | None:
    """Read the module in `root`; without a `go.mod`, its loose source files if they form a main package."""
    path = join_path(root, "go.mod")
    text = files.text(path)
    if text is None:
        return _read_loose_sources(files, root)
    name = re.search(r"^module\s+\"?([\w./~-]+)", text, re.MULTILINE)
    if name is None:
        evidence.warn("broken-manifest", "go.mod has no module directive.", path)
    version = re.search(r"^toolchain\s+go(\d+\.\d+)", text, re.MULTILINE) or re.search(
        r"^go\s+(\d+\.\d+)", text, re.MULTILINE
    )
    module = GoModule(root, name[1] if name else "app", version[1] if version else "")
    module.replace_depth = max(
        (path.count("../") for path in re.findall(r"=>\s*((?:\.\./)+[\w./-]*)", text)), default=0
    )
    for file in list_source_files(files, root, (".go",), ("go.mod",)):
        _read_file(files, module, file)
    _split_programs(module)
    used = _with_prefixes(module.import_paths(module.packages))
    for found in find_regex_matches(_REQUIRE, text):
        if not found[2] or found[1] in used:  # Without `go mod tidy`, direct dependencies are marked too.
            module.dependencies.add(found[1])
            evidence.add("dependencies", found[1], path, line_number_at(text, found.start(1)))
    return module


def _with_prefixes(paths: Iterable[str]) -> set[str]:
    """Return the import paths and all their prefixes, any of which may be the module path."""
    return {path[:end] for path in paths for end in (*(at.start() for at in re.finditer("/", path)), len(path))}


def _read_loose_sources(files: RepoFiles, root: str) -> GoModule | None:
    """Return a module for a main package that has no `go.mod`; the build runs `go mod init`."""
    module = GoModule(root, "app", "", synthesized=True)
    for file in files.paths(root, 1):
        if file.endswith(".go") and not file.endswith("_test.go"):
            _read_file(files, module, file)
    _split_programs(module)
    return module if module.main_packages() else None


def _split_programs(module: GoModule) -> None:
    """Make a package of each `func main` file of a directory that has several, keyed by the file's path.

    `go build` rejects such a directory; its author runs `go run server.go`. The other files belong to each program.
    """
    for directory, texts in list(module.packages.items()):
        mains = [
            p for p, text in texts.items() if _is_main([text]) and not _CONDITIONAL.search(f"{p}\n{text[:2000]}")
        ]
        if len(mains) > 1:
            shared = {path: text for path, text in module.packages.pop(directory).items() if not _is_main([text])}
            module.packages |= {path: {path: texts[path]} | shared for path in mains[:20]}


_CONDITIONAL = re.compile(
    r"^//go:build |^// \+build |_(?:linux|windows|darwin|js|wasm|amd64|arm64)\.go$", re.MULTILINE
)
"""A build constraint, in a comment or in the file's name."""


def _read_file(files: RepoFiles, module: GoModule, file: str) -> None:
    source = files.text(file)
    if source and len(source) <= _MAX_SOURCE_CHARS and "//go:build ignore" not in source[:2000]:
        module.packages.setdefault(dirname(file) or ".", {})[file] = source


def scan_go_packages(module: GoModule, directories: Iterable[str]) -> SourceScanResult:
    """Return the facts found in the given packages."""
    facts = SourceScanResult()
    texts = [each for directory in directories for each in module.packages[directory].items()]
    for path, text in texts:
        _scan_env_vars(path, text, facts)
        _scan_listeners(path, text, facts)
        if may_contain_health_path(text):
            _scan_routes(path, text, facts)
        facts.serves_html = facts.serves_html or has_regex_match(_HTML, text)
    scan_env_functions(texts, facts)
    resolve_listener_ports(facts)
    return facts


def find_sqlite_directories(module: GoModule, directories: Iterable[str]) -> tuple[str, ...]:
    """Return the directories of the SQLite files that the packages open; SQLite doesn't create them."""
    texts = (
        text
        for directory in directories
        for text in module.packages[directory].values()
        if has_regex_match(_SQLITE, text)
    )
    return tuple(
        dict.fromkeys(found[1] for text in texts for found in find_regex_matches(_SQLITE_PATH, text) if found[1])
    )


def _is_main(texts: Iterable[str]) -> bool:
    return any(has_regex_match(_MAIN_PACKAGE, text) and has_regex_match(_MAIN_FUNCTION, text) for text in texts)


def _scan_env_vars(path: str, text: str, facts: SourceScanResult) -> None:
    checked: set[str] = set()
    for found in find_regex_matches(_ASSIGNED_ENV, text):
        if found[1] == found[3]:
            checked.add(found[2])
            default = re.match(rf"{re.escape(found[1])}\s*=\s*\"([^\"\n]*)\"", found[4])
            fails = (
                re.match(r"log\.|panic|os\.Exit|return\b.*(?i:err)|slog\.Error|logger\.Fatal", found[4]) is not None
            )
            facts.record_env(
                found[2],
                path,
                line_number_at(text, found.start()),
                required=fails,
                default=default[1] if default else None,
            )
    for found in find_regex_matches(_GETENV, text):
        function = text[max(0, found.start() - 40) : found.end(1)].rpartition("\n")[2]
        function = re.split(r"\W", function)[-1]
        if found[2] not in checked and function not in ("Setenv", "Unsetenv"):
            default_text = found[3] if found[3] is not None else found[4]
            required = default_text is None and re.match(r"(?i:must|require)", function) is not None
            facts.record_env(
                found[2], path, line_number_at(text, found.start()), required=required, default=default_text
            )
    for found in find_regex_matches(_ENV_MAP_KEY, text):
        facts.record_env(found[1], path, line_number_at(text, found.start()))
    for found in find_regex_matches(_TAG, text):
        default = _TAG_DEFAULT.search(found[0])
        required = default is None and "required" in found[0]
        facts.record_env(
            found[1],
            path,
            line_number_at(text, found.start()),
            required=required,
            default=default[1] if default else None,
        )


def _scan_listeners(path: str, text: str, facts: SourceScanResult) -> None:
    for found in find_regex_matches(_TAG, text):
        default = _TAG_DEFAULT.search(found[0])
        line = text[text.rfind("\n", 0, found.start()) + 1 : found.end()]
        if default and (name := _FIELD.match(line)) and (port := re.search(r"(\d{2,5})$", default[1])):
            facts.named_ports[name[1]] = (int(port[1]), found[1])
    for found in find_regex_matches(_FLAG, text):
        if port := re.search(r"(\d{2,5})$", found[2]):
            facts.named_ports.setdefault("flag", (int(port[1]), None))
    for found in find_regex_matches(_LISTEN, text):
        if listener := _parse_listener(path, text, found):
            facts.listeners.append(listener)


def _parse_listener(path: str, text: str, found: re.Match[str]) -> SocketListener | None:
    expression, line = found[1] if found[1] is not None else found[2], line_number_at(text, found.start())
    call = found[0].split("(")[0]
    grpc = call == "net.Listen" and "google.golang.org/grpc" in text
    if (
        call == ".Run"
        and not expression.startswith(")")
        and not re.match(r"\"|\w*(?i:addr|port|host\))|os\.|fmt\.|\":\"|cfg|conf", expression)
    ):
        return None  # unrelated calls such as `t.Run(name, func…)` and `cmd.Run()`
    if call == ".Run" and expression.startswith(")"):
        return SocketListener(path, line, 8080, "PORT") if "gin." in text else None
    if call in (".Start", ".Listen") and not re.search(r"echo|fiber", text):
        return None
    if call == ".Run" and "gin." not in text:
        return None
    return _parse_address(path, text, line, expression, grpc=grpc)


def _parse_address(path: str, text: str, line: int, expression: str, *, grpc: bool) -> SocketListener | None:
    """Parse an address such as `":8080"`, `":" + port`, `fmt.Sprintf(":%s", cfg.Port)` or `os.Getenv("ADDR")`."""
    protocol: PortProtocol = "grpc" if grpc else "http"
    if literal := _ADDRESS.search(expression):
        return SocketListener(path, line, int(literal[2]), None, literal[1] or None, protocol)
    port, env, name = _resolve_port(expression, text)
    return SocketListener(path, line, port, env, None, protocol, name) if port or env or name else None


def _resolve_port(expression: str, text: str, depth: int = 3) -> tuple[int | None, str | None, str | None]:
    """Return the port, the environment variable and the unresolved identifier of an expression."""
    if helper := _GETENV.search(expression):
        digits = re.search(r"(\d{2,5})$", helper[3] or helper[4] or "")
        return int(digits[1]) if digits else None, helper[2], None
    names = [
        n
        for n in re.findall(r"[A-Za-z_]\w*", re.sub(r"\"[^\"]*\"", "", expression))
        if n not in ("fmt", "Sprintf", "nil")
    ]
    if not names or depth == 0:
        return None, None, None
    # Take the last identifier of the first argument: `Port` in `cfg.Port, handler`.
    first = re.findall(
        r"[A-Za-z_]\w*", re.sub(r"\"[^\"]*\"|fmt\.Sprintf\(", "", expression).strip(" ,+").split(",")[0].split(")")[0]
    )
    name = first[-1] if first else names[0]
    env = re.search(rf"\b{name}\s*:?=\s*([^\n]{{0,120}}env[^\n]{{0,120}})", text, re.IGNORECASE)
    literal = re.search(rf"\b{name}\s*(?:string|int)?\s*:?=\s*(?:\"(?:[\w.\[\]]*:)?(?=\d+\"))?(\d{{2,5}})\b", text)
    flag = re.search(rf"\b{name}\s*:?=\s*(flag\.\w+\([^\n]{{0,120}})", text)
    found = _GETENV.search(env[1]) if env else None
    if found or literal:
        default = re.search(r"(\d{2,5})$", (found[3] or found[4] or "") if found else "")
        port = int(default[1]) if default else int(literal[1]) if literal else None
        return port, found[2] if found else None, None if port else name
    if flag and (digits := re.search(r"[\s\":](\d{2,5})\"?,", flag[1])):
        return int(digits[1]), None, None
    return None, None, name


def _scan_routes(path: str, text: str, facts: SourceScanResult) -> None:
    """Record health routes, except those of route groups, whose prefix is unknown."""
    groups = set(_GROUPS.findall(text))
    nested = '.Route("' in text
    for found in find_regex_matches(_ROUTE, text):
        if found[1] not in groups and not nested:
            facts.record_route(found[2], path, line_number_at(text, found.start()))
