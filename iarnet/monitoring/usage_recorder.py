"""Recording of the usage that provider monitors and gateways already measure."""

from collections.abc import Mapping, Sequence
from contextlib import suppress
from datetime import datetime

from iarnet.errors import GatewayError
from iarnet.models.devices import Device, DeviceGrant
from iarnet.models.provider import ProviderInfo, UsageSample
from iarnet.models.resources import Capacity
from iarnet.models.task import ACTIVE_STATES
from iarnet.models.traffic import ServiceTraffic
from iarnet.models.usage import MAX_AMOUNT, InstanceReading, TrafficReading, Usage, UsageReport, sum_usage
from iarnet.models.workload import TASK_APP
from iarnet.monitoring.device_holders import sum_gpu_usage
from iarnet.runtime.controllers import Controller
from iarnet.store.base import Clock, Store
from iarnet.traffic.gateway.base import Gateway

_FIRST_INTERVAL_S = 1.0
# A measurement that is later than expected by more than this follows an outage, and says nothing about it.
_MAX_DELAY_S = 60.0
_TRAFFIC_INTERVAL_S = 15.0
_TRAFFIC_INTERVAL_PER_COMPONENT_S = 0.05
# The gateway's rates cover about this long.
_MAX_TRAFFIC_INTERVAL_S = 60.0
_TRAFFIC_METRICS = ("requests_per_s", "error_share", "mean_s", "p95_s")


class ProviderUsageRecorder:
    """Turns the successive measurements of one provider into reports, and stores them."""

    def __init__(self, store: Store, clock: Clock) -> None:
        self._store = store
        self._clock = clock
        self._measured_at: datetime | None = None
        self._previous: dict[str, UsageSample] = {}

    async def record(
        self,
        info: ProviderInfo,
        capacity: Capacity,
        samples: Sequence[UsageSample],
        *,
        interval_s: float,
        grants: Mapping[str, Sequence[DeviceGrant]] | None = None,
    ) -> None:
        """Store a measurement, which was due `interval_s` after the previous one. `grants` are by instance.

        CPU and network usage are means since the previous measurement, so they are left out if there is none.
        Samples of instances that this node has not put on the provider are ignored, because a peer could invent them.
        """
        now = self._clock()
        over_s = _measure_interval(self._measured_at, now, interval_s)
        by_name = {sample.instance: sample for sample in samples}
        rows = await self._store.instances.list(provider_id=info.id)
        # The instance of a task has no record of its own.
        tasks = {
            attempt.instance: (TASK_APP, task.id, attempt.number)
            for task in await self._store.tasks.list_tasks(ACTIVE_STATES)
            if (attempt := task.active_attempt) and attempt.provider_id == info.id
        }
        known = {row.name: (row.app, row.component, row.replica) for row in rows} | tasks
        readings = tuple(
            InstanceReading(
                name=name,
                app=app,
                component=component,
                replica=replica,
                usage=_add_gpus(
                    _to_usage(by_name[name], self._previous.get(name), over_s),
                    capacity.devices,
                    (grants or {}).get(name, ()),
                ),
            )
            for name, (app, component, replica) in known.items()
            if name in by_name
        )
        self._measured_at, self._previous = now, by_name
        is_idle = not any(row.state == "running" for row in rows) and not tasks and not readings
        await self._store.usage.record(
            UsageReport(
                kind="provider",
                source=info.id,
                time=now,
                over_s=over_s or _FIRST_INTERVAL_S,
                machine=_add_gpus(_to_machine_usage(info, capacity, has_cpu=over_s is not None), capacity.devices),
                applications=Usage(cpu_millis=0, memory_bytes=0) if is_idle else sum_usage(r.usage for r in readings),
                instances=readings,
            )
        )


def create_traffic_recorder(gateway: Gateway, store: Store, node: str, clock: Clock) -> Controller:
    """Return the controller that stores the request rates and latencies of a node's gateways."""
    interval_s = _TRAFFIC_INTERVAL_S
    measured_at: datetime | None = None

    async def record() -> float:
        nonlocal interval_s, measured_at
        # The history shows a gap, and the failure is reported where it has an effect.
        with suppress(GatewayError):
            readings, now = list_traffic_readings(await gateway.traffic_stats()), clock()
            over_s = _measure_interval(measured_at, now, interval_s) or interval_s
            await store.usage.record(
                UsageReport(kind="gateway", source=node, time=now, over_s=over_s, traffic=readings)
            )
            measured_at = now
            interval_s = _TRAFFIC_INTERVAL_S + _TRAFFIC_INTERVAL_PER_COMPONENT_S * len(readings)
            interval_s = min(interval_s, _MAX_TRAFFIC_INTERVAL_S)
        return interval_s

    return Controller("traffic-history", record, interval_s=interval_s, keeps_real_time=True)


def list_traffic_readings(stats: Sequence[ServiceTraffic]) -> tuple[TrafficReading, ...]:
    """Return the recent traffic of each component. That of custom routes is part of it."""
    return tuple(
        TrafficReading(
            app=each.app,
            component=each.component,
            usage=Usage(**{metric: _to_amount(getattr(each.recent, metric)) for metric in _TRAFFIC_METRICS}),
        )
        for each in stats
        if each.recent and not each.route
    )


def _measure_interval(previous: datetime | None, now: datetime, expected_s: float) -> float | None:
    """Return the seconds since the previous measurement, or None after an outage or a change of the clock."""
    elapsed_s = (now - previous).total_seconds() if previous else 0.0
    return elapsed_s if 0 < elapsed_s <= 2 * expected_s + _MAX_DELAY_S else None


def _to_usage(sample: UsageSample, previous: UsageSample | None, over_s: float | None) -> Usage:
    before = previous or UsageSample(instance=sample.instance, time=sample.time)
    return Usage(
        cpu_millis=_to_amount(sample.cpu_millis) if over_s else None,
        memory_bytes=_to_amount(sample.memory_bytes),
        storage_bytes=_to_amount(sample.storage_bytes),
        received_bytes_per_s=_to_rate(before.network_rx_bytes, sample.network_rx_bytes, over_s),
        sent_bytes_per_s=_to_rate(before.network_tx_bytes, sample.network_tx_bytes, over_s),
    )


def _to_machine_usage(info: ProviderInfo, capacity: Capacity, *, has_cpu: bool) -> Usage:
    """Return the whole machine's usage. A cluster reports requests instead, and a peer only this node's share."""
    if capacity.requested is not None or info.node_id:
        return Usage()
    used, has_storage = capacity.used, capacity.total.storage_bytes and "storage_bytes" not in capacity.unknown
    return Usage(
        cpu_millis=used.cpu_millis if has_cpu else None,
        memory_bytes=used.memory_bytes,
        storage_bytes=used.storage_bytes if has_storage else None,
    )


def _add_gpus(usage: Usage, devices: Sequence[Device], grants: Sequence[DeviceGrant] | None = None) -> Usage:
    return sum_usage([usage, sum_gpu_usage(devices, grants)]) if devices and grants != () else usage


def _to_rate(before: int | None, after: int | None, over_s: float | None) -> float | None:
    """Return a counter's increase per second; None if it was reset, as it is by a restart."""
    if before is None or after is None or over_s is None or (increase := _to_amount(after - before)) is None:
        return None
    return _to_amount(increase / over_s)


def _to_amount(value: float | None) -> float | None:
    """Drop a value that cannot be true, including NaN."""
    return value if value is not None and 0 <= value <= MAX_AMOUNT else None
