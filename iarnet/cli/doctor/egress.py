"""The checks that name the workloads which this node cannot keep from metadata addresses."""

from collections.abc import Iterator
from typing import Any

from iarnet.cli.doctor.result import DoctorCheckResult
from iarnet.config.settings import Settings
from iarnet.providers.host.cgroups import Cgroups


def check_engine_egress(settings: Settings, info: dict[str, Any]) -> Iterator[DoctorCheckResult]:
    """Check the containers and builds of an engine, given its `docker info` data."""
    from iarnet.providers.docker.metadata_filter import is_engine_confined

    if not settings.egress.block_metadata:
        yield _warn("all workloads and builds", "On a cloud machine, set `egress.block_metadata` to true.")
        return
    if is_engine_confined(info) or not settings.gateway.enabled:
        yield _warn("containers", "On a cloud machine, use an engine that runs as root, and `gateway.enabled`.")
    if settings.builds.network == "host":
        yield _warn("builds", "On a cloud machine, unset `builds.network`.")


def check_cluster_egress(settings: Settings) -> Iterator[DoctorCheckResult]:
    """Check the pods of the node's own cluster."""
    if not settings.kubernetes.network_policies:
        yield _warn("pods", "Use a network plugin that enforces policies, and set `kubernetes.network_policies`.")


def check_host_egress(subject: str, key: str, cgroups: Cgroups | None) -> Iterator[DoctorCheckResult]:
    """Check tasks that use the machine's network because of the setting `key`."""
    if not (cgroups and cgroups.filters_egress):
        yield _warn(subject, f"On a cloud machine, set `{key}` to false, or run the node as root with cgroup v2.")


def _warn(subject: str, fix: str) -> DoctorCheckResult:
    message = f"{subject} may reach cloud metadata addresses"
    return DoctorCheckResult(name="egress", state="warn", message=message, fix=fix)
