"""Regex-based source scanning for environment variables, listeners, health routes and HTML responses."""

import re
from collections.abc import Iterable
from dataclasses import dataclass
from itertools import islice

from iarnet.analysis.base import RepoFiles
from iarnet.analysis.ecosystems.manifests import (
    find_regex_matches,
    has_regex_match,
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

MAX_SOURCE_CHARS = 300_000
_MAX_LISTENERS, _MAX_IDENTIFIERS = 20, 6  # per file, per call; each identifier costs a search of the file
_OCTETS = re.compile(r"[\d.]{7,15}|\d{1,3}(?:\s{0,3},\s{0,3}\d{1,3}){3}")
_NUMBER = re.compile(r"(?<![\w.])(\d{2,5})(?![\w.])")
_ADDRESS = re.compile(r"[\"'\[]([\w.:\[\]*]{0,60}):(\d{2,5})[\"'/\]]")
_HOST = re.compile(r"[\"'](127\.0\.0\.1|localhost|::1)[\"':]|(\[127, 0, 0, 1\])")
_IDENTIFIER = re.compile(r"[A-Za-z_]\w{0,60}")


@dataclass(frozen=True)
class SourceScanPatterns:
    """The regular expressions that scan the source files of one language.

    Every quantifier must be bounded, because the patterns run on untrusted text.

    Attributes:
        env: An environment variable read, with the groups `name` and optionally `default`.
        listen: A call that opens a port; the group `at` is the text that contains the port.
        route: An HTTP route, with the group `path`.
        html: Code that responds with HTML.
        long_running: Code that keeps a process alive without serving, such as an endless loop.
    """

    suffixes: tuple[str, ...]
    env: re.Pattern[str]
    listen: re.Pattern[str] | None = None
    route: re.Pattern[str] | None = None
    html: re.Pattern[str] | None = None
    long_running: re.Pattern[str] | None = None
    protocol: PortProtocol = "http"


@dataclass(frozen=True)
class ScannedSources:
    """The source files of one service and the facts found in them; `texts` is keyed by path, shallowest first."""

    texts: dict[str, str]
    facts: SourceScanResult
    long_running: bool

    def find(self, pattern: re.Pattern[str], preferred: Iterable[str] = ()) -> tuple[str, int] | None:
        """Return the file and line of the first match, searching the files in `preferred` first."""
        for path in [*preferred, *self.texts]:
            found = pattern.search(self.texts.get(path, ""))
            if found:
                return path, line_number_at(self.texts[path], found.start())
        return None


def scan_sources(
    files: RepoFiles, root: str, patterns: SourceScanPatterns, manifest_names: Iterable[str]
) -> ScannedSources:
    """Scan the source files below `root`, except tests and subprojects that contain one of `manifest_names`."""
    code = files.memoize(
        f"signs {root} {patterns.suffixes}", lambda: _scan_files(files, root, patterns, manifest_names)
    )
    return ScannedSources(code.texts, code.facts.copy(), code.long_running)


def _scan_files(
    files: RepoFiles, root: str, patterns: SourceScanPatterns, manifest_names: Iterable[str]
) -> ScannedSources:
    texts: dict[str, str] = {}
    for path in list_source_files(files, root, patterns.suffixes, manifest_names):
        text = files.text(path)
        if text and len(text) <= MAX_SOURCE_CHARS:
            texts[path] = text
    facts, long_running = SourceScanResult(), False
    for path, text in texts.items():
        _scan_file(path, text, patterns, facts)
        long_running = long_running or bool(patterns.long_running and has_regex_match(patterns.long_running, text))
    resolve_listener_ports(facts)
    return ScannedSources(texts, facts, long_running)


def _scan_file(path: str, text: str, patterns: SourceScanPatterns, facts: SourceScanResult) -> None:
    """Add the facts of one source file to `facts`."""
    for found in find_regex_matches(patterns.env, text):
        groups = found.groupdict()
        facts.record_env(groups["name"], path, line_number_at(text, found.start()), default=groups.get("default"))
    constants: dict[str, tuple[int | None, str | None]] = {}
    for found in islice(find_regex_matches(patterns.listen, text), _MAX_LISTENERS) if patterns.listen else ():
        listener = _parse_listener(path, text, found, patterns, constants)
        if listener:
            facts.listeners.append(listener)
    for found in find_regex_matches(patterns.route, text) if patterns.route and may_contain_health_path(text) else ():
        facts.record_route(found["path"], path, line_number_at(text, found.start()))
    facts.serves_html = facts.serves_html or bool(patterns.html and has_regex_match(patterns.html, text))


def _parse_listener(
    path: str,
    text: str,
    found: re.Match[str],
    patterns: SourceScanPatterns,
    constants: dict[str, tuple[int | None, str | None]],
) -> SocketListener | None:
    """Return the listener for a port given as a number, an environment variable or a constant of the same file."""
    argument = found["at"] or ""
    port, env = _parse_port(argument, patterns)
    for name in _IDENTIFIER.findall(argument)[:_MAX_IDENTIFIERS] if port is None and env is None else ():
        if name not in constants:
            constants[name] = _resolve_constant(name, text, patterns)
        port, env = constants[name]
        if port or env:
            break
    if port is None and env is None:
        return None
    host = _HOST.search(argument)
    return SocketListener(
        path,
        line_number_at(text, found.start()),
        port,
        env,
        (host[1] or "127.0.0.1") if host else None,
        patterns.protocol,
    )


def _resolve_constant(name: str, text: str, patterns: SourceScanPatterns) -> tuple[int | None, str | None]:
    assigned = re.search(rf"\b{name}\b[^=:\n(]{{0,40}}[:=]{{1,2}}(?!=)[ \t]{{0,20}}([^\n]{{1,200}})", text)
    return _parse_port(assigned[1], patterns) if assigned else (None, None)


def _parse_port(text: str, patterns: SourceScanPatterns) -> tuple[int | None, str | None]:
    variable = patterns.env.search(text)
    address = _ADDRESS.search(text)
    digits = address[2] if address else next(iter(_NUMBER.findall(_OCTETS.sub("", text))), None)
    default = (variable.groupdict().get("default") or "") if variable else ""
    digits = digits or (default if default.isdigit() else None)
    port = int(digits) if digits and 0 < int(digits) < 65536 else None
    return port, variable["name"] if variable and "PORT" in variable["name"].upper() else None
