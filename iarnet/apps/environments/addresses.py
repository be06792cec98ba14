"""The addresses of environments, which never take those of their base application."""

from iarnet.models.app import AppOverrides
from iarnet.models.component import Component


def without_fixed_host_ports(component: Component, overrides: AppOverrides) -> Component:
    """Publish a component's ports on free host ports, unless the environment itself has chosen them."""
    key = f"{component.name}.publish"
    if key in overrides.values and key not in overrides.inherited:
        return component
    ports = tuple(p if p.publish == "no" else p.model_copy(update={"publish": "auto"}) for p in component.ports)
    return component.model_copy(update={"ports": ports})
