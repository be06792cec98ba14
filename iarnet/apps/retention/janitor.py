"""Automatic pruning: images soon after a deployment, and everything once an hour."""

import asyncio
import time
from collections import Counter

import structlog

from iarnet.apps.retention.pruner import Pruner
from iarnet.store.base import Store

_POLL_INTERVAL_S = 5.0
_FULL_INTERVAL_S = 3600.0
# A pass reads every application, so the pause grows with its duration.
_PAUSE_FACTOR = 4
_RECENT_COUNT = 20

log = structlog.get_logger()


async def run_retention_janitor(pruner: Pruner, store: Store, kept_versions: int) -> None:
    """Prune until cancelled. Only a deployment of a revision above `kept_versions` can make an image expire."""
    full_at, pause_s, seen = time.monotonic() + _FULL_INTERVAL_S, 0.0, set[str]()
    while True:
        await asyncio.sleep(max(_POLL_INTERVAL_S, pause_s))
        started = time.monotonic()
        try:
            recent = await store.deployments.list_recent(limit=_RECENT_COUNT)
            finished = {each.id for each in recent if each.finished_at and each.revision > kept_versions}
            if (is_full := started >= full_at) or finished - seen:
                seen, full_at = finished, started + _FULL_INTERVAL_S if is_full else full_at
                report = await pruner.prune(only_images=not is_full)
                if report.items:
                    log.info("pruned", **Counter(item.kind.replace("-", "_") for item in report.items))
                for problem in report.problems:
                    log.warning("pruning is incomplete", where=problem.where, problem=problem.message)
        except Exception as error:  # if the loop ended, the disk would silently fill
            log.warning("pruning failed", problem=repr(error))
        pause_s = min((time.monotonic() - started) * _PAUSE_FACTOR, _FULL_INTERVAL_S)
