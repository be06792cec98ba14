"""Name resolution between components on different providers.

A provider resolves the names of its own instances. Any other name resolves only if it was a service address when the
instance was created.
"""

from collections.abc import Collection, Iterable

from iarnet.models.app import Revision
from iarnet.models.instance import InstanceSpec
from iarnet.models.plan import WARNING_PREFIX


def check_remote_names(
    revision: Revision, local: Collection[str], running: Iterable[InstanceSpec], scope: Collection[str] | None
) -> tuple[set[str], list[str]]:
    """Find the names of remote components that the instances on one provider would not resolve.

    Args:
        revision: The revision being deployed.
        local: The components that have a replica on the provider after the change.
        running: The specs of the provider's existing instances.
        scope: The components that the change may replace; None means all.

    Returns:
        The components to replace, and a warning for each name that stays unresolved. A component that has to stop
        before its successor starts is replaced only if it depends on the remote component, or is part of a quorum.
    """
    remote = [c for c in revision.components if c.name not in local and c.kind != "job"]
    edges = {(edge.from_, edge.to) for edge in revision.edges if edge.type not in ("order", "volume")}
    stale: set[str] = set()
    warnings = [
        f"{WARNING_PREFIX}{name} cannot connect to {c.name}, which runs on another provider and declares no port"
        for c in remote
        for name in sorted(local)
        if not c.ports and (name, c.name) in edges
    ]
    staying = {c.name: c for c in revision.components if c.name in local and not c.is_address_only}
    for spec in (spec for spec in running if spec.component in staying and spec.kind != "job"):
        name = spec.component
        has_downtime = any(volume.is_exclusive for volume in spec.volumes) and not staying[name].quorum
        for other in (c for c in remote if c.ports and not {c.name, *c.aliases} <= spec.gateway_hosts.keys()):
            if (scope is None or name in scope) and ((name, other.name) in edges or not has_downtime):
                stale.add(name)
            else:
                warnings.append(
                    f"{WARNING_PREFIX}{name} cannot resolve {other.name}, which runs on another provider, until you "
                    f"run `iarnet apps restart {revision.app} -c {name}`"
                )
    return stale, warnings
