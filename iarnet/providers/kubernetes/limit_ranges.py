"""Fitting of a pod's requests and limits into the LimitRanges and ResourceQuotas of its namespace. Pure.

Values that IARNet derives are adjusted, and those that a user has set are refused (decision 0311).
See https://kubernetes.io/docs/concepts/policy/limit-range/.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Literal, NamedTuple

from iarnet.errors import ProviderRefused
from iarnet.models.component import Component
from iarnet.models.instance import InstanceSpec
from iarnet.models.quantity import format_size
from iarnet.models.resources import Resources
from iarnet.models.task import TaskResources
from iarnet.models.volume_helper import HELPER_COMPONENT
from iarnet.models.workload import is_task_app
from iarnet.providers.kubernetes.kinds import Object
from iarnet.providers.kubernetes.names import COPY_CONTAINER_NAME
from iarnet.providers.kubernetes.quantities import parse_amount

_Resource = Literal["cpu", "memory", "storage"]

_SCALES = {"cpu": 1000, "memory": 1, "storage": 1}
_RATIO_SCALE = 1000
_DEFAULT_CPU_MILLIS = Component.model_fields["resources"].default.cpu_millis
# IARNet's own containers request little, so each may use this part of a quota on limits.
_QUOTA_PARTS = 10
# A container next to the main one may use this part of the maximum for a pod.
_POD_PARTS = 5


class _Bound(NamedTuple):
    """An amount in millicores or bytes, or a ratio in thousandths, and the LimitRange that sets it."""

    amount: int
    source: str


@dataclass(frozen=True)
class NamespaceLimits:
    """The LimitRanges and the ResourceQuotas of a namespace. Quotas with scopes are ignored."""

    ranges: Sequence[Object] = ()
    quotas: Sequence[Object] = ()

    def fit_pod(self, pod: Object, spec: InstanceSpec | None = None) -> None:
        """Adjust the CPU and memory of the containers in a pod's spec, in place.

        Args:
            pod: Its first container is the main one.
            spec: The instance that it runs, or None for a pod of IARNet itself.

        Raises:
            ProviderRefused: A value that the user has set violates a LimitRange.
        """
        main, *others = pod["containers"]
        initial = pod.get("initContainers", [])
        spec = None if spec and spec.component == HELPER_COMPONENT else spec
        for resource in ("cpu", "memory") if self.ranges or self.quotas else ():
            whole = self._find_bound("max", resource, "Pod")
            for container in (*others, *(each for each in initial if each["name"] != COPY_CONTAINER_NAME)):
                self._fit(container, resource, None, whole and whole._replace(amount=whole.amount // _POD_PARTS))
            taken = sum(_read_amount(each, "limits", resource) for each in others)
            self._fit(main, resource, spec, whole and whole._replace(amount=whole.amount - taken))
        for container in initial:
            if container["name"] == COPY_CONTAINER_NAME:
                container["resources"] = main["resources"]

    def fit_claim(self, spec: InstanceSpec, default_size: str) -> str:
        """Return the size of an instance's new claims. Raises `ProviderRefused` if it requests too much."""
        wanted = spec.resources.storage_bytes
        low, high = (self._find_bound(key, "storage", "PersistentVolumeClaim") for key in ("min", "max"))
        if not (low or high):
            return str(wanted or default_size)
        if high and wanted > high.amount:
            raise _build_refusal(spec, "storage", "requests", wanted, "at most", high)
        size = max(wanted or parse_amount(default_size), low.amount if low else 0)
        return str(min(size, high.amount) if high else size)

    def _fit(self, container: Object, resource: _Resource, spec: InstanceSpec | None, share: _Bound | None) -> None:
        before = request, limit = tuple(_read_amount(container, key, resource) for key in ("requests", "limits"))
        low, ratio = (self._find_bound(key, resource, "Container", "Pod") for key in ("min", "maxLimitRequestRatio"))
        high = min(filter(None, (self._find_bound("max", resource, "Container"), share)), default=None)
        quota = self._find_quota(resource, f"limits.{resource}")
        if not request or not (low or high or ratio or quota):
            return
        if spec and high and request > high.amount and _is_request_set(spec, resource):
            raise _build_refusal(spec, resource, "requests", request, "at most", high)
        request = max(min(request, high.amount) if high else request, low.amount if low else 0)
        highest = request * ratio.amount // _RATIO_SCALE if ratio else None
        if spec and _is_limit_set(spec, resource):
            if high and limit > high.amount:
                raise _build_refusal(spec, resource, "has a limit of", limit, "at most", high)
            if low and limit < low.amount:
                raise _build_refusal(spec, resource, "has a limit of", limit, "at least", low)
            if ratio and highest and limit > highest:
                rule = f"{ratio.amount / _RATIO_SCALE:g} times the request, which is"
                raise _build_refusal(spec, resource, "has a limit of", limit, rule, ratio._replace(amount=highest))
        else:
            caps = [limit or Resources().get_cpu_limit(), high and high.amount, highest]
            if quota:
                # In this proportion, the quota on limits lasts as long as the quota on requests.
                requests = self._find_quota(resource, resource, f"requests.{resource}") or quota
                caps.append(max(request * quota // requests, 0 if spec else quota // _QUOTA_PARTS))
            limit = max(request, min(filter(None, caps)))
        resources = container["resources"]
        container["resources"] = resources | {
            key: resources.get(key, {}) | {resource: f"{new}m" if resource == "cpu" else str(new)}
            for key, old, new in zip(("requests", "limits"), before, (request, limit), strict=True)
            if new != old
        }

    def _find_bound(self, key: str, resource: _Resource, *types: str) -> _Bound | None:
        """Return the strictest `min`, `max` or `maxLimitRequestRatio` for objects of these types."""
        scale = _RATIO_SCALE if key == "maxLimitRequestRatio" else _SCALES[resource]
        bounds = [
            _Bound(parse_amount(item[key][resource], scale), found["metadata"]["name"])
            for found in self.ranges
            for item in found["spec"].get("limits") or ()
            if item["type"] in types and resource in item.get(key, {})
        ]
        return max(bounds, default=None) if key == "min" else min(bounds, default=None)

    def _find_quota(self, resource: _Resource, *keys: str) -> int:
        """Return the lowest quota with one of these keys, or 0 if there is none."""
        specs = (each["spec"] for each in self.quotas)
        tables = (each.get("hard") or {} for each in specs if not (each.get("scopes") or each.get("scopeSelector")))
        return min(
            (parse_amount(hard[key], _SCALES[resource]) for hard in tables for key in keys if key in hard), default=0
        )


def _read_amount(container: Object, key: str, resource: _Resource) -> int:
    return parse_amount(container["resources"].get(key, {}).get(resource, "0"), _SCALES[resource])


def _is_request_set(spec: InstanceSpec, resource: _Resource) -> bool:
    """Return whether a request is other than a default or an estimate."""
    cpu, memory = spec.resources.cpu_millis, spec.resources.memory_bytes
    if is_task_app(spec.app):
        default = TaskResources()
        return cpu != default.cpu_millis if resource == "cpu" else memory != default.memory_bytes
    return cpu > _DEFAULT_CPU_MILLIS if resource == "cpu" else not spec.memory_burst


def _is_limit_set(spec: InstanceSpec, resource: _Resource) -> bool:
    if is_task_app(spec.app):  # its limits follow its requests
        return False
    return bool(spec.container.cpu_limit_millis) if resource == "cpu" else not spec.memory_burst


def _build_refusal(
    spec: InstanceSpec, resource: _Resource, verb: str, amount: int, rule: str, bound: _Bound
) -> ProviderRefused:
    def format_amount(amount: int) -> str:
        return f"{amount}m" if resource == "cpu" else format_size(amount)

    key = "cpu_limit" if resource == "cpu" and verb != "requests" else resource
    value = format_amount(bound.amount) if resource == "cpu" else "SIZE"
    option = f"`--set {spec.component}.{key}={value}`" if not is_task_app(spec.app) else f"`--{key}`"
    return ProviderRefused(
        f"{spec.component} {verb} {format_amount(amount)} of {'CPU' if resource == 'cpu' else resource}, but "
        f"LimitRange {bound.source} allows {rule} {format_amount(bound.amount)}.",
        where=spec.name,
        component=spec.component,
        hint=f"Change it with {option}, or ask the cluster's administrator to change the LimitRange.",
    )
