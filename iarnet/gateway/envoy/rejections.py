"""What Envoy refuses of names, in the words of those who have them."""

from collections.abc import Iterator

import structlog

from iarnet.errors import GatewayRefused
from iarnet.gateway.envoy.config.ingress_listeners import HTTP, HTTPS
from iarnet.gateway.envoy.config.resources import LISTENER
from iarnet.gateway.envoy.config.virtual_hosts import Ports
from iarnet.gateway.envoy.xds.server import AdsServer

log = structlog.get_logger()


class Refusals:
    """`shared`: names that are left out of what HTTP is answered with, and why."""

    def __init__(self, ads: AdsServer, ports: Ports) -> None:
        self._ads = ads
        self._ports = {HTTPS: (ports.https, "gateway.https_port"), HTTP: (ports.http, "gateway.http_port")}
        self._told: set[str] = set()
        self.shared: dict[str, str] = {}

    def unopened(self) -> dict[int, str]:
        return {self._ports[key][0]: error.message for key, error in self._closed()}

    def unanswered(self) -> dict[str, str]:
        return {error.where: error.message for error in self._refused()}

    def news(self) -> GatewayRefused | None:
        """The first of those that have not been told yet."""
        found = [*(error for _, error in self._closed()), *self._refused()]
        new = [error for error in found if error.where not in self._told]
        self._told = {error.where for error in found}
        for error in new:
            log.warning("names can't be answered", problem=error.message, where=error.where)
        return next(iter(new), None)

    def _closed(self) -> Iterator[tuple[str, GatewayRefused]]:
        for key, (port, setting) in self._ports.items():
            for why in [why for (kind, _), why in self._ads.left_out(key).items() if kind == LISTENER]:
                message = f"Port {port}, where names are answered, is not opened: {why}"
                yield key, GatewayRefused(message, where=setting, hint=_hint(setting, why))

    def _refused(self) -> Iterator[GatewayRefused]:
        over_https = {name.partition("#")[2]: why for (_, name), why in self._ads.left_out(HTTPS).items()}
        for host, why in {**self.shared, **over_https}.items():
            if host:  # else it is the port's
                hint = "`iarnet routes` shows what leads there: change what the reason names."
                yield GatewayRefused(f"{host} can't be answered: {why}", where=host, hint=hint)


def _hint(setting: str, why: str) -> str:
    if "cannot bind" in why:
        return f"Something else may hold it, or only root may open it: end that, or set {setting} to another port."
    return "`iarnet domains` shows the names: change what the reason names."
