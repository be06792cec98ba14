"""Advice on idle and oversized applications, from their usage history and reservations. See `docs/costs.md`."""

import math
from collections import defaultdict
from collections.abc import Collection, Iterable, Mapping, Sequence
from datetime import datetime
from typing import Literal

from iarnet.models.base import Value
from iarnet.models.cost import Consumption, Rate
from iarnet.models.instance import InstanceRecord
from iarnet.models.project import ProjectFilter
from iarnet.models.quantity import format_milli_units, format_size
from iarnet.models.resources import MIB, Resources
from iarnet.models.scheduler import ProviderAttributes
from iarnet.models.usage import RANGES, UsagePoint
from iarnet.monitoring.metering.reports import CostAmounts
from iarnet.store.base import Store

MIN_HISTORY_HOURS = 24

_WEEK, _DAY = RANGES["7d"], RANGES["24h"]
_MONTH_MS = 730 * 3_600_000
_MAX_HISTORY_AGE_S = 2 * _WEEK.step_s
_IDLE_CPU_MILLIS = 20
_IDLE_BYTES_PER_S = 1024
# The history holds means, which hide spikes, and a container that exceeds its memory is killed.
_HEADROOM = 2
_SMALLEST = {"cpu_millis": 100, "memory_bytes": 128 * MIB}
_STEPS = {"cpu_millis": 50, "memory_bytes": 32 * MIB}


class ComponentEvidence(Value):
    """The reservation of each replica of a component, and the highest mean that any replica has used.

    Means are over five minutes for the last day, and over an hour before that. Null means not measured.

    Attributes:
        history_hours: The hours of the last seven days in which CPU and memory were measured.
        peak_network_bytes_per_s: Received and sent together.
    """

    component: str
    replicas: int
    history_hours: int
    reserved: Resources
    peak_cpu_millis: int
    peak_memory_bytes: int
    peak_network_bytes_per_s: int | None
    peak_requests_per_s: float | None


class CostAdvice(Value):
    """A change that would save resources.

    Attributes:
        component: Null for `idle`, which concerns the whole application.
        suggested: For `oversized`, the new reservation of each replica.
        monthly_saving: For 730 hours at the current prices.
        command: The argument vector that applies the change.
    """

    kind: Literal["idle", "oversized"]
    project: str
    app: str
    component: str | None = None
    summary: str
    evidence: list[ComponentEvidence]
    suggested: Resources | None = None
    monthly_saving: CostAmounts
    command: list[str]


class CostAdviceList(Value):
    """Advice, the largest saving first.

    `apps_without_history` have a component with fewer than `min_history_hours` of measurements, or no recent one.
    """

    advice: list[CostAdvice]
    apps_without_history: list[str]
    min_history_hours: int


async def list_advice(store: Store, projects: ProjectFilter, now: datetime) -> CostAdviceList:
    """Return advice on the running applications of some projects, or of all."""
    owners, now_s = await store.projects.map_app_names(projects), int(now.timestamp())
    prices = {state.info.id: state.info.attributes for state in await store.providers.list_states()}
    running: defaultdict[str, list[InstanceRecord]] = defaultdict(list)
    for record in await store.instances.list_records():
        if record.kind != "job":
            running[record.instance.app].append(record)
    advice, unknown = [], []
    for app in (x.name for x in await store.apps.list() if x.status == "running" and x.name in owners):
        hourly = await store.usage.list_app_history(app, _WEEK.step_s, now_s - _WEEK.span_s)
        recent = await store.usage.list_app_history(app, _DAY.step_s, now_s - _DAY.span_s)
        components = _group_by_component(running[app])
        found = [_collect_evidence(records, hourly, recent, now_s) for records in components.values()]
        evidence = [each for each in found if each]
        if len(evidence) < len(found):
            unknown.append(app)
        elif evidence and all(map(_is_idle, evidence)):
            advice.append(_advise_stop(owners[app], running[app], evidence, prices))
            continue
        resizes = (_advise_resize(owners[app], components[each.component], each, prices) for each in evidence)
        advice += filter(None, resizes)
    advice.sort(key=lambda each: (-each.monthly_saving.cost, -each.monthly_saving.memory_gib_hours, each.app))
    return CostAdviceList(advice=advice, apps_without_history=unknown, min_history_hours=MIN_HISTORY_HOURS)


def _group_by_component(records: Iterable[InstanceRecord]) -> dict[str, list[InstanceRecord]]:
    components: dict[str, list[InstanceRecord]] = {}
    for record in sorted(records, key=lambda each: each.instance.component):
        components.setdefault(record.instance.component, []).append(record)
    return components


def _collect_evidence(
    records: Sequence[InstanceRecord], hourly: Collection[UsagePoint], recent: Collection[UsagePoint], now_s: int
) -> ComponentEvidence | None:
    """Summarize one component's history, or return None if there is too little of it."""
    name = records[0].instance.component
    hours = {p.start_s for p in hourly if p.series == name and p.values.keys() >= _SMALLEST.keys()}
    if len(hours) < MIN_HISTORY_HOURS or max(hours) < now_s - _MAX_HISTORY_AGE_S:
        return None
    values = [point.values for point in (*hourly, *recent) if point.series == name]
    network = _find_peak(values, "received_bytes_per_s", "sent_bytes_per_s")
    return ComponentEvidence(
        component=name,
        replicas=len(records),
        history_hours=len(hours),
        reserved=max(records, key=lambda each: each.instance.revision).resources,
        peak_cpu_millis=math.ceil(_find_peak(values, "cpu_millis") or 0),
        peak_memory_bytes=math.ceil(_find_peak(values, "memory_bytes") or 0),
        peak_network_bytes_per_s=None if network is None else math.ceil(network),
        peak_requests_per_s=_find_peak(values, "requests_per_s"),
    )


def _find_peak(values: Iterable[Mapping[str, float]], *metrics: str) -> float | None:
    """Return the highest sum of some metrics, or None if they were never measured."""
    return max((sum(each.get(m, 0) for m in metrics) for each in values if each.keys() & metrics), default=None)


def _is_idle(evidence: ComponentEvidence) -> bool:
    """Return whether a component is known to do nothing. The history says nothing about GPUs."""
    network = evidence.peak_network_bytes_per_s
    is_quiet = network is not None and network <= _IDLE_BYTES_PER_S and not evidence.peak_requests_per_s
    return is_quiet and evidence.peak_cpu_millis <= _IDLE_CPU_MILLIS and not evidence.reserved.gpu_millis


def _advise_stop(
    project: str,
    records: Sequence[InstanceRecord],
    evidence: list[ComponentEvidence],
    prices: Mapping[str, ProviderAttributes],
) -> CostAdvice:
    app, hours = records[0].instance.app, min(each.history_hours for each in evidence)
    cpu = format_milli_units(max(each.peak_cpu_millis for each in evidence))
    return CostAdvice(
        kind="idle",
        project=project,
        app=app,
        summary=f"In {hours} hours, {app} had no requests, almost no traffic, and a peak of {cpu} cores.",
        evidence=evidence,
        monthly_saving=_estimate_saving(records, Resources(), prices),
        command=["iarnet", "apps", "stop", app],
    )


def _advise_resize(
    project: str,
    records: Sequence[InstanceRecord],
    evidence: ComponentEvidence,
    prices: Mapping[str, ProviderAttributes],
) -> CostAdvice | None:
    app, name, reserved = records[0].instance.app, evidence.component, evidence.reserved
    changes, findings, options = {}, [], []
    for kind, key, to_text in (("cpu_millis", "cpu", format_milli_units), ("memory_bytes", "memory", format_size)):
        peak, held = getattr(evidence, f"peak_{kind}"), getattr(reserved, kind)
        needed = max(_SMALLEST[kind], math.ceil(peak * _HEADROOM / _STEPS[kind]) * _STEPS[kind])
        # The suggested option would turn a reservation with headroom into a limit.
        has_headroom = key == "memory" and records[0].memory_limit_bytes > held
        if needed <= held // 2 and not has_headroom:
            changes[kind] = needed
            findings.append(f"{to_text(peak)} of {to_text(held)} {'cores' if key == 'cpu' else 'memory'}")
            options += ["--set", f"{name}.{key}={to_text(needed) if key == 'cpu' else f'{needed // MIB}Mi'}"]
    if not changes:
        return None
    suggested = reserved.model_copy(update=changes)
    return CostAdvice(
        kind="oversized",
        project=project,
        app=app,
        component=name,
        summary=f"In {evidence.history_hours} hours, a replica of {name} used at most {' and '.join(findings)}.",
        evidence=[evidence],
        suggested=suggested,
        monthly_saving=_estimate_saving(records, suggested, prices),
        command=["iarnet", "deploy", app, "--no-fetch", *options],
    )


def _estimate_saving(
    records: Iterable[InstanceRecord], kept: Resources, prices: Mapping[str, ProviderAttributes]
) -> CostAmounts:
    """Return the monthly cost of the instances' CPU and memory above `kept`."""
    saving = Consumption()
    for record in records:
        freed, price = record.resources.minus(kept), prices.get(record.instance.provider_id, ProviderAttributes())
        rate = Rate(
            freed.cpu_millis, freed.memory_bytes, core_price=price.core_price, memory_price=price.memory_price
        )
        saving = saving.add(rate.measure(_MONTH_MS))
    return CostAmounts.from_consumption(saving)
