"""The choice of the scheduled backups that have expired. Pure."""

from collections.abc import Iterable
from datetime import UTC

from iarnet.models.backup import Backup
from iarnet.models.backup_schedule import Retention

_KEPT_FAILURES = 5


def select_expired(backups: Iterable[Backup], retention: Retention) -> list[Backup]:
    """Return the scheduled backups of one application to delete.

    The rules are those of `restic forget`, with periods in UTC. Only good backups count toward them, and each
    repository counts by itself. Corrupt backups stay, because parts of them may still be readable.
    """
    scheduled = sorted((b for b in backups if b.cause == "schedule"), key=lambda b: b.created_at, reverse=True)
    expired = [each for each in scheduled if each.status == "failed"][_KEPT_FAILURES:]
    for repository_id in dict.fromkeys(each.repository_id for each in scheduled):
        good = [each for each in scheduled if each.status == "succeeded" and each.repository_id == repository_id]
        kept = {each.id for each in good[: retention.last]}
        for period, count in (
            ("%Y-%m-%d", retention.daily),
            ("%G-%V", retention.weekly),
            ("%Y-%m", retention.monthly),
        ):
            newest: dict[str, str] = {}
            for each in good:
                newest.setdefault(each.created_at.astimezone(UTC).strftime(period), each.id)
            kept.update([*newest.values()][:count])
        expired += [each for each in good if each.id not in kept]
    return expired
