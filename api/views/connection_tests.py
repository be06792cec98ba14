"""Presents the inspection of a provider as a list of checks."""

from collections.abc import Iterator
from typing import get_args

from api.schemas.providers import CheckName, ConnectionCheck, ConnectionTest
from iarnet.errors import IarnetError, ProviderRefused, ProviderUnavailable
from iarnet.models.provider import MissingPermission, ProviderHealth, ProviderInspection, ProviderType
from iarnet.models.quantity import format_milli_units, format_size

_VALID_SETTINGS = ConnectionCheck(name="settings", status="passed")
_SPECIFIC_CHECKS: dict[CheckName, ProviderType] = {"permissions": "kubernetes", "prerequisites": "vm"}


def describe_inspection(kind: ProviderType, inspection: ProviderInspection) -> ConnectionTest:
    """Return the checks of a provider whose settings are valid."""
    return _complete(kind, list(_list_checks(kind, inspection)))


def describe_failed_inspection(kind: ProviderType, error: IarnetError) -> ConnectionTest:
    """Return the checks of a provider that could not be inspected."""
    if isinstance(error, ProviderUnavailable | ProviderRefused):
        return _complete(kind, [_VALID_SETTINGS, _describe_error("connection", error)])
    return _complete(kind, [_describe_error("settings", error)])


def _list_checks(kind: ProviderType, inspection: ProviderInspection) -> Iterator[ConnectionCheck]:
    health, capacity = inspection.health, inspection.capacity
    yield _VALID_SETTINGS
    if not (health.reachable or health.is_incomplete):
        yield _describe_error("connection", ProviderUnavailable(health.problem, hint=health.hint))
        return
    if health.missing_prerequisites:
        yield ConnectionCheck(name="connection", status="passed")
        yield _describe_error("prerequisites", ProviderRefused(health.problem, hint=health.hint))
        return
    yield ConnectionCheck(name="connection", status="passed", message=f"{health.latency_s * 1000:.0f} ms")
    if kind == "vm":
        yield ConnectionCheck(name="prerequisites", status="passed")
    if health.reachable and health.problem:
        yield ConnectionCheck(name="version", status="warning", message=health.problem, hint=health.hint)
    else:
        yield ConnectionCheck(name="version", status="passed", message=health.version)
    if kind == "kubernetes":
        yield _check_permissions(health)
    if capacity and {"cpu_millis", "memory_bytes"} & {*capacity.unknown}:
        message = "The account cannot read the cluster's capacity."
        yield ConnectionCheck(name="capacity", status="warning", message=message)
    elif capacity:
        message = f"{format_milli_units(capacity.total.cpu_millis)} CPU, {format_size(capacity.total.memory_bytes)}"
        yield ConnectionCheck(name="capacity", status="passed", message=message)


def _check_permissions(health: ProviderHealth) -> ConnectionCheck:
    if not health.reachable:
        return _describe_error("permissions", ProviderRefused(health.problem, hint=health.hint))
    missing = "; ".join(map(_describe_permission, health.missing_permissions))
    message = f"Optional permissions are missing: {missing}." if missing else ""
    return ConnectionCheck(name="permissions", status="warning" if missing else "passed", message=message)


def _describe_permission(permission: MissingPermission) -> str:
    return f"{', '.join(permission.verbs)} on {permission.resource} (for {permission.feature})"


def _describe_error(name: CheckName, error: IarnetError) -> ConnectionCheck:
    return ConnectionCheck(
        name=name, status="failed", message=error.message, code=error.code, where=error.where, hint=error.hint
    )


def _complete(kind: ProviderType, checks: list[ConnectionCheck]) -> ConnectionTest:
    """Add the checks that a failure prevented."""
    names = [name for name in get_args(CheckName) if _SPECIFIC_CHECKS.get(name, kind) == kind]
    skipped = [ConnectionCheck(name=name, status="skipped") for name in names[len(checks) :]]
    return ConnectionTest(ok=all(check.status != "failed" for check in checks), checks=[*checks, *skipped])
