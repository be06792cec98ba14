"""Detection of a starting instance that listens on a different port than declared."""

import time

from iarnet.errors import NotFound, WrongPort
from iarnet.models.component import HealthCheck
from iarnet.models.instance import InstanceSpec, ListeningSocket
from iarnet.providers.base import Provider
from iarnet.providers.capabilities import get_port_inspection

_INITIAL_DELAY_S = 4.0
_CHECK_INTERVAL_S = 2.0
# Servers may open auxiliary ports a few seconds before their main port.
_CONFIRMATION_S = 6.0
_PORT_CHECK_TYPES = ("http", "grpc", "tcp")
_SERVER_KINDS = ("web", "api", "static")


class PortMismatchDetector:
    """Periodically inspects the listening sockets of a starting instance.

    Only web, API and static components are checked. The ports of well-known images such as databases are trusted.
    """

    def __init__(self, provider: Provider, spec: InstanceSpec, check: HealthCheck) -> None:
        self._provider = provider
        self._spec = spec
        self._declared_ports = [port.port for port in spec.ports if port.protocol == "tcp"]
        self._port = check.port or next(iter(self._declared_ports), None)
        # The `COMPONENT.port` override sets only the first port, and a health check may probe another.
        self._enabled = (
            check.type in _PORT_CHECK_TYPES
            and spec.kind in _SERVER_KINDS
            and self._declared_ports[:1] == [self._port]
        )
        self._next_check_at = time.monotonic() + _INITIAL_DELAY_S
        self._listeners: tuple[ListeningSocket, ...] | None = None
        self._candidate_port: int | None = None
        self._candidate_since = 0.0

    async def check(self) -> None:
        """Inspect the sockets if an inspection is due.

        Raises:
            WrongPort: For several seconds, the instance has served HTTP on exactly one undeclared port and has not
                listened on the expected one.
        """
        if not self._enabled or time.monotonic() < self._next_check_at:
            return
        other = await self._find_candidate()
        now = time.monotonic()
        self._next_check_at = now + _CHECK_INTERVAL_S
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

    async def _find_candidate(self) -> int | None:
        try:
            return await self._probe_undeclared_port()
        except NotFound:
            return None

    async def _probe_undeclared_port(self) -> int | None:
        inspection = get_port_inspection(self._provider)
        self._listeners = await inspection.list_listeners(self._spec.name) if inspection else None
        open_ports = {each.port for each in self._listeners or () if not each.loopback}
        others = open_ports.difference(self._declared_ports)
        if any(each.port == self._port for each in self._listeners or ()) or len(others) != 1:
            return None
        other = others.pop()
        check = HealthCheck(type="http", port=other)
        probe = await self._provider.probe(self._spec.name, check)
        return other if probe.ready else None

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
