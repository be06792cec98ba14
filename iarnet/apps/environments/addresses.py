"""The addresses of environments, which never take those of their base application."""

from collections.abc import Collection, Sequence
from ipaddress import ip_address

from iarnet.models.app import AppOverrides
from iarnet.models.component import Component, Port
from iarnet.models.domains import Domain
from iarnet.models.environment import Preview
from iarnet.models.traffic import HTTP_PROTOCOLS

_FRONT_END_KINDS = ("web", "static")
_ROUTABLE_KINDS = (*_FRONT_END_KINDS, "api", "worker")


def without_fixed_host_ports(component: Component, overrides: AppOverrides) -> Component:
    """Publish a component's ports on free host ports, unless the environment itself has chosen them."""
    key = f"{component.name}.publish"
    if key in overrides.values and key not in overrides.inherited:
        return component
    ports = tuple(p if p.publish == "no" else p.model_copy(update={"publish": "auto"}) for p in component.ports)
    return component.model_copy(update={"ports": ports})


def plan_preview_domains(
    app: str, preview: Preview, components: Sequence[Component], public: Collection[str], *, label: str = ""
) -> list[Domain]:
    """Return a domain for each component that serves HTTP to the outside.

    Those are the components with a published port that is not limited to one address of the host, and the `public`
    ones, which have a domain in the base application. The first front end gets `APP.DOMAIN`, and each of the others
    `COMPONENT.APP.DOMAIN`. A `label` takes the place of `APP`.
    """
    routable = sorted(
        (c for c in components if c.kind in _ROUTABLE_KINDS), key=lambda c: c.kind not in _FRONT_END_KINDS
    )
    domains: list[Domain] = []
    parent = f"{label or app}.{preview.domain}"
    for component in routable:
        ports = [p for p in component.ports if p.protocol in HTTP_PROTOCOLS]
        if ports := [p for p in ports if _is_public(p)] or (ports if component.name in public else []):
            host = f"{component.name}.{parent}" if domains else parent
            target = {"app": app, "component": component.name, "port": ports[0].port}
            domains.append(Domain.model_validate({"host": host, "certificate": preview.certificate, **target}))
    return domains


def _is_public(port: Port) -> bool:
    return port.publish != "no" and (port.host_ip is None or ip_address(port.host_ip).is_unspecified)
