"""Totals that do not drop when a rollout ends. No I/O."""

from collections.abc import Collection, Mapping

from iarnet.traffic.gateway.envoy.stats.parser import TrafficCounters, TrafficKey


class RetiredCounters:
    """Remembers the counters of the clusters for single revisions, which Envoy deletes together with the cluster.

    A component's total would otherwise drop, which looks like a restart of Envoy and so like a burst of requests.
    """

    def __init__(self) -> None:
        self._last: dict[TrafficKey, TrafficCounters] = {}
        self._retired: dict[TrafficKey, TrafficCounters] = {}

    def add_to(
        self, counts: Mapping[TrafficKey, TrafficCounters], served: Collection[TrafficKey], app: str
    ) -> dict[TrafficKey, TrafficCounters]:
        """Return a reading with the retired counters. Readings of `app`, or with "" of all, must come in order."""
        result = dict(counts)
        tracked = {*self._last, *(key for key, each in counts.items() if each.revisions)}
        for key in (key for key in tracked if app in ("", key[0])):
            current, last = counts.get(key, TrafficCounters()), self._last.pop(key, TrafficCounters())
            retired, expected = self._retired.pop(key, TrafficCounters()), current
            for gone in (last.revisions[number] for number in last.revisions.keys() - current.revisions.keys()):
                retired, expected = retired.plus(gone), expected.plus(gone)
            if key not in served:
                continue
            self._last[key] = current
            if not expected.is_reset_since(last):
                self._retired[key] = retired
                result[key] = current.plus(retired)
        return result
