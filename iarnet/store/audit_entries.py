"""The audit entries of what the store itself records. Each is queued in the transaction of its effect."""

from collections.abc import Iterable
from datetime import datetime

from sqlalchemy import Connection

from iarnet.models.access import SYSTEM_ACTOR
from iarnet.models.app import AppEvent
from iarnet.models.audit import AuditEntry
from iarnet.models.deployment import Deployment
from iarnet.models.lease import LeaseChange
from iarnet.store.app_names import find_app_project
from iarnet.store.audit import enqueue_audit_entries

# The changes that need no request and are no deployment: those of healing, of timers, and of other members.
_AUDITED_EVENTS = (
    *("app.adopted", "app.yielded", "certificate.issued", "instance.killed", "instance.restarted"),
    *("instance.suspended", "lease.", "network.", "reconcile."),
)


def audit_lease_changes(connection: Connection, changes: Iterable[LeaseChange]) -> None:
    """Record allocations, releases and changes of size or place. Activations and renewals allocate nothing."""
    enqueue_audit_entries(connection, [entry for change in changes if (entry := _describe_lease_change(change))])


def audit_deployment(connection: Connection, deployment: Deployment, status: str, now: datetime) -> None:
    """Record that a deployment has begun, if `status` is `running`, or has ended."""
    entry = AuditEntry(
        time=now,
        actor=deployment.actor,
        project=find_app_project(connection, deployment.app) or "",
        action="deployment.begin" if status == "running" else "deployment.finish",
        target_kind="app",
        target=deployment.app,
        outcome="succeeded" if status in ("running", "succeeded") else "failed",
        details={
            "deployment": deployment.id,
            "cause": deployment.cause,
            "run_id": deployment.run_id,
            "status": status,
        },
    )
    enqueue_audit_entries(connection, [entry])


def audit_events(connection: Connection, events: Iterable[AppEvent]) -> None:
    """Record the events that report a change. Their messages and data are left out, because they may quote output."""
    entries = [
        AuditEntry(
            time=event.time,
            actor=event.actor,
            project=find_app_project(connection, event.app) or "",
            action=event.kind,
            target_kind="app" if event.app else "node",
            target=event.app,
            outcome="succeeded",
            details=_drop_empty(component=event.component, instance=event.instance),
        )
        for event in events
        if event.kind.startswith(_AUDITED_EVENTS)
    ]
    enqueue_audit_entries(connection, entries)


def _describe_lease_change(change: LeaseChange) -> AuditEntry | None:
    before, after = change.before, change.after
    lease = after or before
    if lease is None or (before and after and _is_same_allocation(change)):
        return None
    amounts = {name: str(amount) for name, amount in lease.resources if amount}
    return AuditEntry(
        time=change.at,
        actor=SYSTEM_ACTOR,
        project=lease.project,
        action="resource.release" if after is None else "resource.resize" if before else "resource.allocate",
        target_kind="lease",
        target=lease.id,
        outcome="succeeded",
        details=_drop_empty(provider=lease.provider_id, app=lease.app, parent=lease.parent, **amounts),
    )


def _is_same_allocation(change: LeaseChange) -> bool:
    return all(getattr(change.before, name) == getattr(change.after, name) for name in ("resources", "provider_id"))


def _drop_empty(**details: str | None) -> dict[str, str]:
    return {name: value for name, value in details.items() if value}
