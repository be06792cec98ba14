"""Resource usage of instances, from the Metrics API or else from the kubelets (decision 0308)."""

import asyncio
import math
from collections.abc import Mapping, Sequence
from contextlib import suppress
from datetime import datetime
from typing import Literal

from iarnet.errors import IarnetError, NotFound, ProviderRefused
from iarnet.models.provider import UsageSample
from iarnet.providers.kubernetes.cluster import Cluster
from iarnet.providers.kubernetes.kinds import NODE, POD, POD_METRICS, Object
from iarnet.providers.kubernetes.logs import get_container_status
from iarnet.providers.kubernetes.names import CONTAINER_NAME, NAME_ANNOTATION
from iarnet.providers.kubernetes.permission_check import is_allowed
from iarnet.providers.kubernetes.permissions import KUBELET_RULE
from iarnet.providers.kubernetes.quantities import parse_resources

# Shorter than the client's timeout, after which one lost node would count as an outage of the API server.
_KUBELET_TIMEOUT_S = 5.0

_Pods = Mapping[tuple[str, str], Object]


class UsageReader:
    """Reads pod metrics. They cannot be watched, so each sample costs requests while any instance runs.

    Attributes:
        source: Where the metrics come from, as of the last attempt to read them.
    """

    def __init__(self, cluster: Cluster) -> None:
        self.source: Literal["unknown", "metrics-api", "kubelet", "none"] = "unknown"
        self._cluster = cluster
        self._unavailable_for: frozenset[str] = frozenset()

    async def detect_source(self) -> None:
        """Update `source` now, even if no instance runs. Never raises."""
        await self._list_metrics()

    async def read_usage(self) -> list[UsageSample]:
        """Return a sample for each running instance that has metrics. Network traffic is not reported.

        If the cluster has no Metrics API, or denies access to it, it is asked again only after the pods have changed.
        """
        pods = {_get_key(pod): pod for pod in (await self._cluster.watch(POD)).list() if _is_running_instance(pod)}
        if not (running := frozenset(pod["metadata"]["uid"] for pod in pods.values())):
            return []
        is_due = self.source in ("unknown", "metrics-api") or running != self._unavailable_for
        metrics, self._unavailable_for = await self._list_metrics() if is_due else (), running
        if self.source == "kubelet":
            nodes = {pod["spec"]["nodeName"] for pod in pods.values()}
            summaries = await asyncio.gather(*map(self._read_summary, nodes))
            return [sample for summary in summaries for sample in _parse_summary(summary, pods)]
        return [
            _to_sample(pods[_get_key(each)], each["timestamp"], container)
            for each in metrics
            for container in each.get("containers") or ()
            if _get_key(each) in pods and container["name"] == CONTAINER_NAME
        ]

    async def _list_metrics(self) -> Sequence[Object]:
        """Return the pod metrics of the Metrics API, and update `source`."""
        client, names = self._cluster.client, self._cluster.names
        try:
            metrics = await client.list(POD_METRICS, names.shared_namespace or None, labels=names.selector())
        except (NotFound, ProviderRefused):
            self.source = "none"
            with suppress(IarnetError):
                self.source = "kubelet" if await is_allowed(client, KUBELET_RULE, "get", "") else "none"
            return ()
        except IarnetError:
            # The metrics server is an add-on that can fail by itself. The watches report an outage of the cluster.
            metrics = ()
        self.source = "metrics-api"
        return metrics

    async def _read_summary(self, node: str) -> Object:
        """Return a kubelet's summary, or an empty dictionary if it does not respond.

        See https://kubernetes.io/docs/reference/instrumentation/node-metrics/.
        """
        path, query = f"{NODE.build_path(None, node, 'proxy')}/stats/summary", [("only_cpu_and_memory", "true")]
        with suppress(IarnetError, TimeoutError):
            async with asyncio.timeout(_KUBELET_TIMEOUT_S):
                return await self._cluster.client.request(
                    "GET", path, query=query, action=f"read the usage on {node}"
                )
        return {}


def _get_key(found: Object) -> tuple[str, str]:
    return found["metadata"]["namespace"], found["metadata"]["name"]


def _is_running_instance(pod: Object) -> bool:
    is_instance = NAME_ANNOTATION in (pod["metadata"].get("annotations") or {})
    return is_instance and "running" in get_container_status(pod).get("state", {})


def _to_sample(pod: Object, timestamp: str, container: Object) -> UsageSample:
    used = parse_resources(container["usage"])
    return UsageSample(
        instance=pod["metadata"]["annotations"][NAME_ANNOTATION],
        time=datetime.fromisoformat(timestamp),
        cpu_millis=used.cpu_millis,
        memory_bytes=used.memory_bytes,
    )


def _parse_summary(summary: Object, pods: _Pods) -> list[UsageSample]:
    """Return the samples of `pods`. A container has no CPU rate until the kubelet has measured it twice."""
    return [
        UsageSample(
            instance=pod["metadata"]["annotations"][NAME_ANNOTATION],
            time=datetime.fromisoformat(container["cpu"]["time"]),
            cpu_millis=math.ceil(container["cpu"]["usageNanoCores"] / 1e6),
            memory_bytes=container.get("memory", {}).get("workingSetBytes", 0),
        )
        for each in summary.get("pods") or ()
        if (pod := pods.get((each["podRef"]["namespace"], each["podRef"]["name"])))
        for container in each.get("containers") or ()
        if container["name"] == CONTAINER_NAME and "usageNanoCores" in container.get("cpu", {})
    ]
