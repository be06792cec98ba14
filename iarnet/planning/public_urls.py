"""The address under which people reach a program, where a setting tells it (`APP_URL`, `SITE_ROOT`): it makes its
links with that. A repository can only say what it is on its author's machine."""

import re
from collections.abc import Mapping, Sequence

from iarnet.models.component import Component, EnvVar
from iarnet.models.domains import Domain

TOLD = re.compile(
    r"(?:[A-Z0-9]{1,40}_){0,4}(?:APP|BASE|EXTERNAL|NEXTAUTH|PUBLIC|ROOT|SITE|WEB|WEBAPP|WEBSITE)_?(?:ADDRESS|ORIGIN|ROOT|URL)"
)
AT_HOME = re.compile(r"https?://(?:localhost|127\.0\.0\.1)(?::(\d{1,5}))?(?=/|$)")


def told(component: Component, host_ports: Mapping[int, int], names: Mapping[int, str]) -> tuple[EnvVar, ...]:
    """The settings. Of its ports, `host_ports` says where each is published, and `names` the address that it has
    besides, which counts more."""
    ports = {number: port.port for port in component.ports for number in (port.port, port.host_port) if number}
    addresses = {port: f"http://localhost:{number}" for port, number in host_ports.items()} | dict(names)
    first = next((port.port for port in component.ports if port.port in addresses), 0)

    def here(variable: EnvVar) -> EnvVar:
        found = AT_HOME.match(variable.value or "") if TOLD.fullmatch(variable.name) else None
        port = ports.get(int(found[1]), 0) if found and found[1] else first
        if not found or port not in addresses:
            return variable
        return variable.model_copy(update={"value": addresses[port] + (variable.value or "")[found.end() :]})

    return tuple(here(variable) for variable in component.env)


def named(component: Component, domains: Sequence[Domain], https_port: int) -> dict[int, str]:
    """Of each of its ports the address under the first name that people reach by HTTPS."""
    found: dict[int, str] = {}
    for domain in domains:
        own = domain.component == component.name and not domain.redirect_to
        if own and "*" not in domain.host and domain.certificate != "none":
            port = "" if https_port == 443 else f":{https_port}"
            usual = component.ports[0].port if component.ports else 0
            found.setdefault(domain.port or usual, f"https://{domain.host}{port}")
    return found
