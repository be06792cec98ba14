"""Translation of Envoy's rejections (xDS NACKs) of ingress resources into user-facing errors."""

from collections.abc import Collection, Iterator

import structlog

from iarnet.errors import GatewayRefused
from iarnet.traffic.gateway.envoy.config.ingress_listeners import HTTP_INGRESS, HTTPS_INGRESS
from iarnet.traffic.gateway.envoy.config.resources import LISTENER_TYPE
from iarnet.traffic.gateway.envoy.config.virtual_hosts import IngressConfig
from iarnet.traffic.gateway.envoy.xds.server import AdsServer

log = structlog.get_logger()


class IngressRejectionReporter:
    """Reports the ingress ports and domains that Envoy rejected.

    `excluded_domains` maps each domain that was removed from the shared HTTP route configuration to the reason.
    """

    def __init__(self, ads: AdsServer, ingress: IngressConfig) -> None:
        self._ads = ads
        self._ports = {
            HTTPS_INGRESS: (ingress.https, "gateway.https_port"),
            HTTP_INGRESS: (ingress.http, "gateway.http_port"),
        }
        self._reported: set[str] = set()
        self.excluded_domains: dict[str, str] = {}

    def ingress_bind_errors(self) -> dict[int, str]:
        """Return the error of each ingress port that Envoy could not open, by port number."""
        return {self._ports[key][0]: error.message for key, error in self._port_errors()}

    def domain_errors(self) -> dict[str, str]:
        """Return the error of each domain that Envoy rejected, by hostname."""
        return {error.where: error.message for error in self._host_errors()}

    def report_new(self, ignored: Collection[str] = ()) -> GatewayRefused | None:
        """Log the rejections that have not been reported yet, and return the first of them.

        `ignored` are the hosts and the listeners whose rejections are to fail no change.
        """
        errors = [error for key, error in self._port_errors() if key not in ignored]
        errors += [error for error in self._host_errors() if error.where not in ignored]
        new = [error for error in errors if error.where not in self._reported]
        self._reported = {error.where for error in errors}
        for error in new:
            log.warning("ingress configuration rejected", problem=error.message, where=error.where)
        return next(iter(new), None)

    def _port_errors(self) -> Iterator[tuple[str, GatewayRefused]]:
        for key, (port, config_key) in self._ports.items():
            for reason in [
                reason for (kind, _), reason in self._ads.rejected_resources(key).items() if kind == LISTENER_TYPE
            ]:
                message = f"Cannot open port {port}, which serves domains: {reason}"
                yield key, GatewayRefused(message, where=config_key, hint=_port_hint(config_key, reason))

    def _host_errors(self) -> Iterator[GatewayRefused]:
        https_errors = {
            name.partition("#")[2]: reason
            for (_, name), reason in self._ads.rejected_resources(HTTPS_INGRESS).items()
        }
        for host, reason in {**self.excluded_domains, **https_errors}.items():
            if host:  # an empty host means that the listener was rejected
                hint = (
                    "Run `iarnet domains routes` to list the domain's routes, "
                    "and fix the one that the error refers to."
                )
                yield GatewayRefused(f"{host} cannot be served: {reason}", where=host, hint=hint)


def _port_hint(config_key: str, reason: str) -> str:
    if "cannot bind" in reason:
        return f"The port may be in use or require root. Free it, or set {config_key} to another port."
    return "Run `iarnet domains` to list the domains, and fix the one that the error refers to."
