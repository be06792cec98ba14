"""The choice of the scheduled backups that have expired. Pure."""

from collections.abc import Iterable, Sequence
from datetime import UTC, datetime
from typing import Protocol

from iarnet.models.backup import Backup
from iarnet.models.backup_recurrence import Retention

_KEPT_FAILURES = 5


class _Dated(Protocol):
    @property
    def id(self) -> str: ...

    @property
    def created_at(self) -> datetime: ...


def select_expired(backups: Iterable[Backup], retention: Retention) -> list[Backup]:
    """Return the scheduled backups of one application to delete.

    The rules are those of `restic forget`, with periods in UTC. Each repository counts by itself. A backup that
    is partial, or has the files of a failed server, never displaces a better one. The newest one that passed its
    checks stays too, because all later ones may have copied the same damage.

    Corrupt backups stay, because parts of them may still be readable. So do those of other nodes.
    """
    scheduled = sorted(
        (b for b in backups if b.cause == "schedule" and not b.is_imported), key=lambda b: b.created_at, reverse=True
    )
    expired = [each for each in scheduled if each.status == "failed"][_KEPT_FAILURES:]
    for repository_id in dict.fromkeys(each.repository_id for each in scheduled):
        usable = [b for b in scheduled if b.status in ("succeeded", "partial") and b.repository_id == repository_id]
        whole = [each for each in usable if each.status == "succeeded"]
        good = [each for each in whole if not each.fallbacks]
        kept = {id for candidates in (good, whole, usable) for id in select_kept(candidates, retention)}
        kept.update([each.id for each in whole if each.checked_at][:1])
        expired += [each for each in usable if each.id not in kept]
    return expired


def select_kept(newest_first: Sequence[_Dated], retention: Retention) -> set[str]:
    """Return the IDs of the backups that any rule keeps."""
    kept = {each.id for each in newest_first[: retention.last]}
    for period, count in (("%Y-%m-%d", retention.daily), ("%G-%V", retention.weekly), ("%Y-%m", retention.monthly)):
        newest: dict[str, str] = {}
        for each in newest_first:
            newest.setdefault(each.created_at.astimezone(UTC).strftime(period), each.id)
        kept.update([*newest.values()][:count])
    return kept
