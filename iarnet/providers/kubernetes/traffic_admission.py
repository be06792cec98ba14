"""Keeps a new pod out of its Services until IARNet has checked what the kubelet cannot (decision 0129)."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress

from iarnet.errors import NotFound
from iarnet.providers.kubernetes import kinds
from iarnet.providers.kubernetes.cluster import Cluster
from iarnet.providers.kubernetes.kinds import Object
from iarnet.providers.kubernetes.names import ADMITTED_LABEL
from iarnet.providers.kubernetes.start_failures import START_TIMEOUT_S
from iarnet.providers.kubernetes.workloads import WorkloadView


@asynccontextmanager
async def withhold_traffic(view: WorkloadView, name: str) -> AsyncIterator[None]:
    """Exclude an instance's first pod from its Services as soon as it exists, while the block waits for its start."""
    excluding = asyncio.create_task(_exclude_first_pod(view, name))
    try:
        yield
        await excluding
    finally:
        excluding.cancel()
        await asyncio.gather(excluding, return_exceptions=True)


async def admit_pods(cluster: Cluster, name: str) -> None:
    """Let Services select an instance's pods. This costs no request if they already do."""
    labels = cluster.names.selector(instance=name) | {ADMITTED_LABEL: "false"}
    for pod in (await cluster.watch(kinds.POD)).list(labels=labels):
        await _label_pod(cluster, pod, "true")


async def _exclude_first_pod(view: WorkloadView, name: str) -> None:
    def is_settled() -> bool:
        return (found := view.get(name)) is None or not found.is_started or found.pod is not None

    await view.cluster.cache.wait_for(is_settled, timeout_s=START_TIMEOUT_S)
    # Another attempt of the same deployment may have admitted a pod that is ready.
    if (workload := view.get(name)) and workload.pod and not workload.is_ready:
        await _label_pod(view.cluster, workload.pod, "false")


async def _label_pod(cluster: Cluster, pod: Object, value: str) -> None:
    metadata, changes = pod["metadata"], {"metadata": {"labels": {ADMITTED_LABEL: value}}}
    with suppress(NotFound):
        await cluster.client.patch(kinds.POD, metadata["namespace"], metadata["name"], changes)
