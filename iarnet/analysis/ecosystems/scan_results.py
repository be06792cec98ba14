"""Language-independent results of scanning source code: environment variables, listeners and health routes."""

import re
from collections.abc import Iterable
from dataclasses import dataclass, field, replace
from posixpath import basename
from typing import Literal

from iarnet.analysis.ecosystems.evidence import EvidenceCollector
from iarnet.models.component import EnvVar, HealthCheck, Port

_ENV_NAME = re.compile(r"[A-Za-z_][A-Za-z0-9_.-]{0,255}")
HEALTH_PATH = re.compile(
    r"/(?:api/)?(?:v\d/)?(?:_?_?health|healthz|health[-_]?check|health/(?:live|ready)|livez?|ready|readyz|readiness|liveness"
    r"|ping|up)/?"
)
_HEALTH_STEMS = ("/health", "/_health", "/__health", "/live", "/ready", "/ping", "/up")
PortProtocol = Literal["http", "grpc", "websocket", "tcp", "udp"]
LOOPBACK_HOSTS = ("127.0.0.1", "localhost", "::1")

# Variables set by the shell, the container engine or the language runtime, not by the operator.
_RUNTIME_VARIABLES = re.compile(
    r"HOME|PATH|PWD|OLDPWD|USER|USERNAME|LOGNAME|SHELL|TERM|LANG|LC_ALL|TZ|HOSTNAME|TMP|TEMP|TMPDIR|CI|EDITOR|PAGER|COLUMNS"
    r"|USERPROFILE|NOTIFY_SOCKET|LISTEN_(PID|FDS|FDNAMES)|INVOCATION_ID|JOURNAL_STREAM"
    r"|DISPLAY|APPDATA|SYSTEMROOT|COMSPEC|NO_COLOR|FORCE_COLOR|XDG_\w+|NODE_ENV|NODE_OPTIONS|PYTHONPATH|PYTHONUNBUFFERED"
    r"|(GOLANG|JAVA|NODE|PHP|PYTHON|RUBY|YARN)_VERSION"
    r"|JAVA_HOME|GOPATH|GOOS|GOARCH|DEV|PROD|SSR|MODE|VERCEL(_\w+)?|NEXT_RUNTIME|(npm|GITHUB|JEST|VITEST|PYTEST)_\w*|SNAP(_\w+)?"
)
_HEALTH_ORDER = ("health", "ready", "live", "ping", "up")


@dataclass(frozen=True)
class EnvVarRead:
    """One read of an environment variable in source code; `required` means that the code fails without it."""

    name: str
    file: str
    line: int
    required: bool = False
    default: str | None = None


@dataclass(frozen=True)
class SocketListener:
    """A listening socket that source code opens.

    Attributes:
        port: The port number, or None if it is unknown.
        env_var: The environment variable that overrides the port.
        host: The bind address, or None if the code doesn't set one.
        port_symbol: The identifier that holds the port when another file defines it (`port` in `settings.port`).
    """

    file: str
    line: int
    port: int | None = None
    env_var: str | None = None
    host: str | None = None
    protocol: PortProtocol = "http"
    port_symbol: str | None = None


@dataclass(frozen=True)
class HealthRoute:
    """An HTTP route whose path is a conventional health endpoint."""

    path: str
    file: str
    line: int


@dataclass
class SourceScanResult:
    """Facts collected from the source code of one service.

    Attributes:
        handlers: Exported request handlers, which listen only if the runtime starts their file.
        named_ports: Port and overriding environment variable by identifier, to resolve `port_symbol`.
        serves_html: The service responds with HTML.
        optional_env: Variables whose presence the code checks before it uses them.
        inlined_env: Variables whose values the build writes into its output.
        is_consumer: The service consumes messages from a broker.
    """

    env: list[EnvVarRead] = field(default_factory=list)
    listeners: list[SocketListener] = field(default_factory=list)
    handlers: list[SocketListener] = field(default_factory=list)
    health_routes: list[HealthRoute] = field(default_factory=list)
    named_ports: dict[str, tuple[int | None, str | None]] = field(default_factory=dict)
    serves_html: bool = False
    optional_env: set[str] = field(default_factory=set)
    inlined_env: set[str] = field(default_factory=set)
    is_consumer: bool = False

    def record_env(
        self, name: str, file: str, line: int, *, required: bool = False, default: str | None = None
    ) -> None:
        """Record a read of an environment variable, unless the name is invalid or the runtime sets it."""
        if _ENV_NAME.fullmatch(name) and not _RUNTIME_VARIABLES.fullmatch(name):
            self.env.append(EnvVarRead(name, file, line, required, default))

    def merge(self, other: "SourceScanResult") -> None:
        """Add all facts of `other`; existing named ports take precedence."""
        self.env += other.env
        self.listeners += other.listeners
        self.handlers += other.handlers
        self.health_routes += other.health_routes
        self.named_ports = other.named_ports | self.named_ports
        self.serves_html = self.serves_html or other.serves_html
        self.optional_env |= other.optional_env
        self.inlined_env |= other.inlined_env
        self.is_consumer = self.is_consumer or other.is_consumer

    def copy(self) -> "SourceScanResult":
        """Return a copy that can be extended without changing a cached original."""
        duplicate = SourceScanResult()
        duplicate.merge(self)
        return duplicate

    def record_route(self, path: str, file: str, line: int) -> None:
        """Record an HTTP route if its path is a conventional health endpoint."""
        if HEALTH_PATH.fullmatch(path):
            self.health_routes.append(HealthRoute(path, file, line))


def may_contain_health_path(text: str) -> bool:
    """Return whether the text can contain a health path; a cheap test before the route patterns run."""
    return any(stem in text for stem in _HEALTH_STEMS)


def collect_env_vars(
    reads: Iterable[EnvVarRead], evidence: EvidenceCollector, env_values: dict[str, str] | None = None
) -> tuple[EnvVar, ...]:
    """Return one `EnvVar` per variable name, sorted by name.

    A default in the code doesn't become the variable's value. It is recorded as the evidence `env.NAME`, so that
    later passes know what applies when the variable is unset.

    Args:
        reads: The reads found in source code.
        evidence: Receives one entry per distinct name and default.
        env_values: Values that the start command or the image needs. These variables are never required.
    """
    values = env_values or {}
    required: dict[str, bool] = dict.fromkeys(values, False)
    recorded: set[tuple[str, str | None]] = set()
    for read in reads:
        required[read.name] = required.get(read.name, False) or (read.required and read.name not in values)
        if (read.name, read.default) not in recorded:
            recorded.add((read.name, read.default))
            evidence.add(f"env.{read.name}", read.default or "", read.file, read.line)
    return tuple(EnvVar(name=n, value=values.get(n), required=required[n]) for n in sorted(required))


def resolve_listener_ports(facts: SourceScanResult) -> None:
    """Fill in the port of each listener that refers to an identifier defined in another file."""
    facts.listeners = [_with_resolved_port(listener, facts) for listener in facts.listeners]


def find_primary_listener(facts: SourceScanResult, file: str | None = None) -> SocketListener | None:
    """Return the service's main listener, restricted to `file` if given.

    Listeners with a known port or port variable come first, then those in the shallowest file.
    """
    candidates = [listener for listener in facts.listeners if file is None or listener.file == file]
    return min(candidates, key=_listener_rank, default=None)


def build_health_check(facts: SourceScanResult, port: int | None) -> HealthCheck | None:
    """Return an HTTP health check for the best health route, or None if the code has none."""
    route = find_health_route(facts)
    if route is None:
        return None
    return HealthCheck(type="http", path=route.path, port=port)


def find_health_route(facts: SourceScanResult) -> HealthRoute | None:
    """Return the route that best indicates readiness: health, then ready, live, ping and up."""
    return min(facts.health_routes, key=lambda r: _health_path_rank(r.path), default=None)


def make_ports(port: int | None, protocol: PortProtocol = "http") -> tuple[Port, ...]:
    """Return a tuple with the one port, or an empty tuple if there is no port."""
    return (Port(port=port, protocol=protocol),) if port else ()


def _with_resolved_port(listener: SocketListener, facts: SourceScanResult) -> SocketListener:
    if listener.port is not None or listener.port_symbol not in facts.named_ports:
        return listener
    port, env = facts.named_ports[listener.port_symbol]
    return replace(listener, port=port, env_var=listener.env_var or env)


def _listener_rank(listener: SocketListener) -> tuple[bool, int, str, int]:
    return (
        listener.port is None and listener.env_var is None,
        listener.file.count("/"),
        basename(listener.file),
        listener.line,
    )


def _health_path_rank(path: str) -> tuple[int, int, str]:
    order = next((i for i, word in enumerate(_HEALTH_ORDER) if word in path), len(_HEALTH_ORDER))
    return (order, len(path), path)
