"""When a new pod gets traffic: once IARNet has admitted it (decision 0129), and kube-proxy has routed it."""

import asyncio
from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager, suppress

from iarnet.errors import NotFound
from iarnet.providers.kubernetes import kinds
from iarnet.providers.kubernetes.cluster import Cluster
from iarnet.providers.kubernetes.kinds import Object
from iarnet.providers.kubernetes.names import ADMITTED_LABEL
from iarnet.providers.kubernetes.start_failures import START_TIMEOUT_S
from iarnet.providers.kubernetes.workloads import WorkloadView

_ROUTING_TIMEOUT_S = 15.0
_CONNECT_TIMEOUT_S = 1.0
_CONNECT_INTERVAL_S = 0.2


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


async def wait_until_routed(addresses: Sequence[tuple[str, int]]) -> None:
    """Wait until one of a Service's TCP node ports, given as host and port, no longer refuses connections.

    kube-proxy rejects them until it has programmed the first endpoint, and the API does not tell when that is. The
    wait is limited and never fails: this machine may have no route to the cluster's nodes.
    """
    was_refused = False
    with suppress(TimeoutError):
        async with asyncio.timeout(_ROUTING_TIMEOUT_S):
            while all(errors := await asyncio.gather(*(_try_connect(*address) for address in addresses))):
                # The kernel limits the rate of its rejections, so after a few of them, connections time out instead.
                was_refused = was_refused or any(isinstance(error, ConnectionRefusedError) for error in errors)
                if not was_refused:
                    return
                await asyncio.sleep(_CONNECT_INTERVAL_S)


async def _try_connect(host: str, port: int) -> OSError | None:
    try:
        async with asyncio.timeout(_CONNECT_TIMEOUT_S):
            _, writer = await asyncio.open_connection(host, port)
    except OSError as error:
        return error
    writer.close()
    return None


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
