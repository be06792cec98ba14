"""Notes that are shown to the user along with a plan's operations."""

import re
from collections.abc import Collection, Iterable, Mapping, Sequence

from iarnet.models.analysis import AnalysisWarning
from iarnet.models.app import AppOverrides, Revision
from iarnet.models.component import Component
from iarnet.models.instance import Instance
from iarnet.models.plan import Operation
from iarnet.models.traffic import HTTP_PROTOCOLS
from iarnet.models.volume import VolumeRecord


def runtime_detected_value_notes(observed_values: Mapping[str, str]) -> list[str]:
    """Return a note for each value that was detected at startup, such as the actual port."""
    return [f"{key} is {value}, as detected at startup" for key, value in sorted(observed_values.items())]


def rollback_override_notes(revision: int, keys: Collection[str]) -> list[str]:
    """Return a note naming the overrides that a rollback to `revision` reverts until the next deployment."""
    return (
        [f"rolled back to the overrides of r{revision}; the next deployment reapplies: {', '.join(keys)}"]
        if keys
        else []
    )


def rotated_secret_notes(previous: Revision | None, revision: Revision) -> list[str]:
    """Return a note for each secret of a component that has changed since the older revision `previous`."""
    if previous is None or previous.number > revision.number:
        return []
    return [
        f"{component} gets the new value of secret {name}"
        for component, versions in revision.secret_versions.items()
        for name, version in versions.items()
        if version and previous.secret_versions.get(component, {}).get(name, version) != version
    ]


def privilege_notes(components: Iterable[Component]) -> list[str]:
    """Return a note for each component that runs with elevated Linux capabilities."""
    return [
        f"{c.name} runs with {', '.join(c.privileged_capabilities)}, granted by {c.name}.capabilities"
        for c in components
        if c.privileged_capabilities
    ]


def downtime_notes(operations: Sequence[Operation], clusters: Collection[str]) -> list[str]:
    """Return a note for each instance that can start only after an old one has stopped.

    `clusters` are the IDs of the providers with native Services, which cannot hold requests.
    """
    removed = {op.id: op for op in operations if op.kind == "remove"}
    return [
        (
            f"{op.component}: {_describe_old_instance(op, removed)} stops before the new one starts, "
            "because they cannot run at the same time"
            + (
                "; the gateway holds new requests for about 30 s"
                if op.spec and op.component in op.spec.gateway_hosts and op.provider_id not in clusters
                else ""
            )
        )
        for op in operations
        if op.kind == "deploy" and not removed.keys().isdisjoint(op.after)
    ]


def undeleted_volume_notes(volumes: Iterable[VolumeRecord], reachable: Collection[str]) -> list[str]:
    """Return a note for each volume that should be deleted but is not on a `reachable` provider."""
    return [
        f"volume {volume.key} is not deleted, because provider {volume.provider_id} is unavailable"
        for volume in volumes
        if volume.provider_id not in reachable
    ]


def port_handover_notes(operations: Iterable[Operation]) -> list[str]:
    """Return a note for each host port that is briefly closed while it moves to or from the gateway."""
    gaps = (op for op in operations if op.kind == "serve" and op.id.partition(".")[0] in ("yield", "take"))
    return [f"{op.reason}: the port is briefly unavailable" for op in gaps]


def unremovable_instance_notes(actual: Iterable[Instance], unreachable: Collection[str]) -> list[str]:
    """Return a note for each instance that cannot be removed because its provider is unreachable."""
    return [
        f"{i.name} remains on unreachable provider {i.provider_id}; it is removed when the provider is back"
        for i in actual
        if i.provider_id in unreachable
    ]


def _describe_old_instance(operation: Operation, removed: Mapping[str, Operation]) -> str:
    others = {removed[id].component for id in operation.after if id in removed} - {operation.component}
    return f"the old instance of {', '.join(sorted(others))}" if others else "the old instance"


def describe_proxied_services(services: Sequence[Component]) -> list[AnalysisWarning]:
    """Return a notice about how traffic between Compose services differs from a direct connection."""
    proxied = [c.name for c in services if any(port.protocol in HTTP_PROTOCOLS for port in c.ports)]
    if len(services) < 2 or not proxied:
        return []
    message = (
        f"Unlike in Docker Compose, traffic to {', '.join(proxied)} passes through an HTTP proxy. A client that "
        "half-closes its connection gets no response, a server that speaks first is delayed, and a port that opens "
        "late must be declared. To forward a port as plain TCP, set `app_protocol: tcp`."
    )
    return [AnalysisWarning(code="proxied-traffic", message=message, severity="info")]


def drop_resolved_warnings(warnings: Iterable[AnalysisWarning], overrides: AppOverrides) -> list[AnalysisWarning]:
    """Leave out the warnings that ask only for variables which the overrides set. Analysis does not see those."""
    given = {*overrides.values, *overrides.secrets}

    def is_resolved(warning: AnalysisWarning) -> bool:
        wanted = re.findall(r"--(?:set|secret) ([\w-]+)(\.env\.\w+)=", warning.message)
        return bool(wanted) and all(f"{component}{key}" in given for component, key in wanted)

    return [each for each in warnings if not is_resolved(each)]
