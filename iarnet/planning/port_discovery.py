"""Rules for the ports that instances open at startup: who is watched, and what may be corrected (decision 0239)."""

from collections.abc import Mapping, Sequence

from iarnet.errors import WrongPort
from iarnet.models.analysis import Analysis
from iarnet.models.app import Revision
from iarnet.models.component import Component
from iarnet.models.plan import Operation, PortDiscovery

# Every process in these files has a role, so one without a port is known not to be a server.
_ROLE_DETECTORS = ("procfile", "platforms", "render", "kamal", "kubernetes")


def list_portless_components(
    revision: Revision, previous: Revision | None, *, with_images: bool = False
) -> list[Component]:
    """Return the new components that have no port and use no known framework. By default, only built ones count."""
    awaited = {edge.to for edge in revision.edges if edge.condition == "completed"}
    return [
        each
        for each in revision.components
        if (each.build or with_images)
        and not (each.ports or each.framework or each.name in awaited)
        and not (previous and previous.get_component(each.name))
    ]


def select_discovery_modes(
    candidates: Sequence[Component], revision: Revision, analysis: Analysis
) -> dict[str, PortDiscovery]:
    """Return how to watch each candidate whose kind is a guess of the analysis, by component name."""
    mode: PortDiscovery = "brief" if analysis.has_published_port else "full"
    return {
        each.name: mode
        for each in candidates
        if f"{each.name}.kind" not in revision.settings.values and not _has_declared_kind(each.name, analysis)
    }


def add_port_discovery(operations: Sequence[Operation], modes: Mapping[str, PortDiscovery]) -> list[Operation]:
    """Set `port_discovery` on the operations that wait for the instances of the components in `modes`."""
    return [
        each.model_copy(update={"port_discovery": modes[each.component]})
        if each.component in modes and each.kind in ("deploy", "ready") and each.until != "started"
        else each
        for each in operations
    ]


def check_declared_ports(app: str, analysis: Analysis, observed: Mapping[str, str]) -> None:
    """Raise `WrongPort` if a port that was observed at startup contradicts one that the repository declares."""
    for key, port in sorted(observed.items()):
        name = key.partition(".")[0]
        if key == f"{name}.port" and (declaration := analysis.find_port_declaration(name)):
            declared = next(each.ports[0].port for each in analysis.components if each.name == name)
            raise WrongPort(
                f"{name} listens on port {port}, but {declaration.location} declares port {declared}.",
                component=name,
                where=declaration.location,
                hint=f"Correct the declaration, or run `iarnet deploy {app} --set {key}={port}`.",
            )


def _has_declared_kind(name: str, analysis: Analysis) -> bool:
    return any(
        (each.fact == name and each.detector in _ROLE_DETECTORS)
        or (each.fact == f"{name}.kind" and each.detector in ("iarnet.yaml", "compose"))
        for each in analysis.evidence
    )
