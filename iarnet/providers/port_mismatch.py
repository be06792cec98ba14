"""Detection of a starting instance that listens on another port than expected, or only on the loopback interface."""

import re
import shlex
import time
from collections.abc import Awaitable, Callable

from iarnet.errors import NotFound, NotReady, WrongPort
from iarnet.models.component import HealthCheck
from iarnet.models.instance import InstanceSpec, ListeningSocket
from iarnet.providers.base import Provider
from iarnet.providers.capabilities import get_port_inspection

_INITIAL_DELAY_S = 1.0
_CHECK_INTERVAL_S = 1.0
# Servers may open auxiliary ports a few seconds before their main port.
_CONFIRMATION_S = 6.0
# An entrypoint script may run a temporary server on the loopback interface before it starts the real one.
_LOOPBACK_CONFIRMATION_S = 4.0
# A loopback socket on an unexpected port may belong to a helper of a server that is still starting.
_OTHER_LOOPBACK_CONFIRMATION_S = 15.0
# Linux allocates ports from here up, as for Docker's embedded DNS server, so they change at every start.
_FIRST_EPHEMERAL_PORT = 32768
_GRPC_PORT = 50051
# Debuggers, PHP-FPM, admin endpoints and embedded databases, which are meant to be local.
_LOCAL_HELPER_PORTS = frozenset((2019, 3306, 5005, 5432, 5678, 6060, 6379, 9000, 9222, 9229, 11211, 27017))
_LOOPBACK_HOST = re.compile(r"(?<![\w./@-])(?:localhost|127\.0\.0\.1)(?![\w.-])")
_BIND_VARIABLE = re.compile(
    r"(?:(?:APP|HTTP|SERVER|WEB|FLASK_RUN|UVICORN)_)?(?:HOST|ADDR(?:ESS)?)|\w*(?:BIND|LISTEN)\w*"
)
_PORT_CHECK_TYPES = ("http", "grpc", "tcp")
_SERVER_KINDS = ("web", "api", "static")

SpecResolver = Callable[[], Awaitable[InstanceSpec]]
"""Returns an instance's spec with the entrypoint and the command of its image filled in, for error messages."""


def is_service_port(socket: ListeningSocket) -> bool:
    """Return whether a socket may be the one at which a program serves its clients."""
    is_ephemeral = socket.port >= _FIRST_EPHEMERAL_PORT and socket.port != _GRPC_PORT
    return not is_ephemeral and not (socket.loopback and socket.port in _LOCAL_HELPER_PORTS)


def build_loopback_error(spec: InstanceSpec, port: int) -> NotReady:
    """Return the error for a server that listens only on the loopback interface.

    If the command or an environment variable holds the address, the hint has the override that replaces it.
    """
    texts = {"command": shlex.join(spec.command or ())}
    texts |= {f"env.{v.name}": v.value or "" for v in spec.env if not v.secret and _BIND_VARIABLE.fullmatch(v.name)}
    settings = " ".join(
        "--set " + shlex.quote(f"{spec.component}.{key}={_LOOPBACK_HOST.sub('0.0.0.0', text)}")
        for key, text in texts.items()
        if _LOOPBACK_HOST.search(text)
    )
    first = f": `iarnet retry {spec.app} {settings}`. Otherwise, change" if settings else ". Change"
    hint = (
        f"Make it listen on 0.0.0.0{first} the address in the code and run `iarnet deploy {spec.app}`, "
        f"or pass the program's own option with `iarnet retry {spec.app} --set {spec.component}.command=…` or "
        f"`--set {spec.component}.env.NAME=…`."
    )
    return NotReady(
        f"{spec.component} is listening on 127.0.0.1:{port} only, so nothing outside its container can reach it.",
        component=spec.component,
        where=spec.name,
        hint=hint,
    )


class PortMismatchDetector:
    """Periodically inspects the listening sockets of a starting instance.

    Only web, API and static components are checked. The ports of well-known images such as databases are trusted.
    """

    def __init__(
        self, provider: Provider, spec: InstanceSpec, check: HealthCheck, resolve_spec: SpecResolver
    ) -> None:
        self._provider = provider
        self._resolve_spec = resolve_spec
        self._spec = spec
        self._declared_ports = [port.port for port in spec.ports if port.protocol == "tcp"]
        self._port = check.port or next(iter(self._declared_ports), None)
        # The `COMPONENT.port` override sets only the first port, and a health check may probe another.
        self._enabled = spec.kind in _SERVER_KINDS and self._declared_ports[:1] == [self._port]
        self._is_probed = check.type in _PORT_CHECK_TYPES
        self._loopback_since = 0.0
        self._next_check_at = time.monotonic() + _INITIAL_DELAY_S
        self._listeners: tuple[ListeningSocket, ...] | None = None
        self._candidate_port: int | None = None
        self._candidate_since = 0.0

    async def is_reachable(self) -> bool:
        """Return False if the health check passes inside the container while the port is bound to loopback."""
        if self._enabled and not self._is_probed:
            await self._read_listeners()
            return self._find_loopback_port() != self._port
        return True

    async def check(self) -> None:
        """Inspect the sockets if an inspection is due.

        Raises:
            NotReady: For several seconds, the instance has listened only on the loopback interface.
            WrongPort: For several seconds, the instance has served HTTP on exactly one undeclared port and has not
                listened on the expected one.
        """
        if not self._enabled or time.monotonic() < self._next_check_at:
            return
        await self._read_listeners()
        other = await self._find_candidate() if self._is_probed else None
        now = time.monotonic()
        self._next_check_at = now + _CHECK_INTERVAL_S
        local = self._find_loopback_port()
        self._loopback_since = (self._loopback_since or now) if local else 0.0
        confirmation_s = _LOOPBACK_CONFIRMATION_S if local == self._port else _OTHER_LOOPBACK_CONFIRMATION_S
        if local and now - self._loopback_since >= confirmation_s:
            raise build_loopback_error(await self._resolve_spec(), local)
        if other != self._candidate_port:
            self._candidate_port, self._candidate_since = other, now
        if other and now - self._candidate_since >= _CONFIRMATION_S:
            raise self._wrong_port_error(other)

    def __str__(self) -> str:
        """Describe the last observed sockets as a suffix for a health check error, or "" if they look right."""
        if self._listeners is None or any(each.port == self._port and not each.loopback for each in self._listeners):
            return ""
        if any(each.port == self._port for each in self._listeners):
            return f"; listening on 127.0.0.1:{self._port} only; bind to 0.0.0.0"
        ports = sorted({each.port for each in self._listeners if not each.loopback})
        return f"; listening on {', '.join(map(str, ports))}" if ports else "; not listening on any port"

    async def _read_listeners(self) -> None:
        inspection = get_port_inspection(self._provider)
        try:
            self._listeners = await inspection.list_listeners(self._spec.name) if inspection else None
        except NotFound:
            self._listeners = None

    def _find_loopback_port(self) -> int | None:
        """Return the expected port if it is bound only to loopback, or another one if all of them are."""
        listeners = self._listeners or ()
        sockets = [each for each in listeners if each.port == self._port] or [*filter(is_service_port, listeners)]
        return min(each.port for each in sockets) if sockets and all(each.loopback for each in sockets) else None

    async def _find_candidate(self) -> int | None:
        try:
            return await self._probe_undeclared_port()
        except NotFound:
            return None

    async def _probe_undeclared_port(self) -> int | None:
        open_ports = {each.port for each in self._listeners or () if not each.loopback}
        others = open_ports.difference(self._declared_ports)
        if any(each.port == self._port for each in self._listeners or ()) or len(others) != 1:
            return None
        other = others.pop()
        check = HealthCheck(type="http", port=other)
        probe = await self._provider.probe(self._spec.name, check)
        return other if probe.ready or probe.server_error else None

    def _wrong_port_error(self, port: int) -> WrongPort:
        spec = self._spec
        key = f"{spec.component}.port"
        return WrongPort(
            f"{spec.component} listens on port {port}, not on the expected port {self._port}.",
            where=spec.name,
            component=spec.component,
            hint=f"iarnet retry {spec.app} --set {key}={port}",
            observed={key: str(port)},
        )
