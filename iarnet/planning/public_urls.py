"""Rewriting of environment variables that hold a component's own public URL, such as `APP_URL` or `SITE_ROOT`.

Applications build links from these variables, but a repository only has their localhost values for development.
"""

import re
from collections.abc import Mapping, Sequence

from iarnet.models.component import Component, EnvVar
from iarnet.models.domains import Domain
from iarnet.models.listen_address import join_host_port

PUBLIC_URL_VARIABLE = re.compile(
    r"(?:[A-Z0-9]{1,40}_){0,4}(?:APP|BASE|EXTERNAL|NEXTAUTH|PUBLIC|ROOT|SITE|WEB|WEBAPP|WEBSITE)_?(?:ADDRESS|ORIGIN|ROOT|URL)"
)
LOCALHOST_URL_PREFIX = re.compile(r"https?://(?:localhost|127\.0\.0\.1)(?::(\d{1,5}))?(?=/|$)")


def rewrite_public_urls(
    component: Component, host_ports: Mapping[int, int], domain_urls: Mapping[int, str], host: str = "localhost"
) -> tuple[EnvVar, ...]:
    """Return the component's environment with localhost public URLs replaced by its real addresses.

    `host_ports` maps a container port to its port on `host`. `domain_urls` maps it to an HTTPS URL, which takes
    precedence.
    """
    ports = {number: port.port for port in component.ports for number in (port.port, port.host_port) if number}
    # On a remote host, a port that is limited to one address can't be reached under the host's name.
    hosts = {port.port: port.host_ip for port in component.ports if port.host_ip and host != "localhost"}
    addresses = {port: f"http://{join_host_port(hosts.get(port, host), n)}" for port, n in host_ports.items()}
    addresses |= domain_urls
    first = next((port.port for port in component.ports if port.port in addresses), 0)

    def rewrite(variable: EnvVar) -> EnvVar:
        found = (
            LOCALHOST_URL_PREFIX.match(variable.value or "") if PUBLIC_URL_VARIABLE.fullmatch(variable.name) else None
        )
        port = ports.get(int(found[1]), 0) if found and found[1] else first
        if not found or port not in addresses:
            return variable
        return variable.model_copy(update={"value": addresses[port] + (variable.value or "")[found.end() :]})

    return tuple(rewrite(variable) for variable in component.env)


def https_urls_by_port(component: Component, domains: Sequence[Domain], https_port: int) -> dict[int, str]:
    """Map each of the component's ports to the URL of its first HTTPS domain, ignoring wildcards and redirects."""
    found: dict[int, str] = {}
    for domain in domains:
        own = domain.component == component.name and not domain.redirect_to
        if own and "*" not in domain.host and domain.certificate != "none":
            port = "" if https_port == 443 else f":{https_port}"
            default_port = component.ports[0].port if component.ports else 0
            found.setdefault(domain.port or default_port, f"https://{domain.host}{port}")
    return found
