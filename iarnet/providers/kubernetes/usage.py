"""Resource usage of instances, from the Metrics API if the cluster has one."""

from datetime import datetime

from iarnet.errors import IarnetError, NotFound, ProviderRefused
from iarnet.models.provider import UsageSample
from iarnet.providers.kubernetes.cluster import Cluster
from iarnet.providers.kubernetes.kinds import POD, POD_METRICS, Object
from iarnet.providers.kubernetes.logs import get_container_status
from iarnet.providers.kubernetes.names import CONTAINER_NAME, NAME_ANNOTATION
from iarnet.providers.kubernetes.quantities import parse_resources


class UsageReader:
    """Reads pod metrics. They cannot be watched, so each sample costs one request while any instance runs."""

    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster
        self._unavailable_for: frozenset[str] = frozenset()

    async def read_usage(self) -> list[UsageSample]:
        """Return a sample for each running instance that has metrics. Network traffic is not reported.

        If the cluster has no Metrics API, or denies access to it, it is asked again only after the pods have changed.
        """
        names = self._cluster.names
        pods = {_get_key(pod): pod for pod in (await self._cluster.watch(POD)).list() if _is_running_instance(pod)}
        running = frozenset(pod["metadata"]["uid"] for pod in pods.values())
        if not running or running == self._unavailable_for:
            return []
        try:
            metrics = await self._cluster.client.list(
                POD_METRICS, names.shared_namespace or None, labels=names.selector()
            )
        except (NotFound, ProviderRefused):
            self._unavailable_for = running
            return []
        except IarnetError:
            # The metrics server is an add-on that can fail by itself. The watches report an outage of the cluster.
            return []
        return [
            _to_sample(pods[_get_key(each)], each["timestamp"], container)
            for each in metrics
            for container in each.get("containers") or ()
            if _get_key(each) in pods and container["name"] == CONTAINER_NAME
        ]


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
