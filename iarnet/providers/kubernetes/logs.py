"""Logs of pods, read through the API server."""

from collections.abc import AsyncGenerator, AsyncIterator
from contextlib import aclosing, suppress
from datetime import UTC, datetime

from iarnet.errors import NotFound, ProviderRefused
from iarnet.models.instance import LogLine, LogQuery
from iarnet.providers.kubernetes.api_errors import PermissionMissing
from iarnet.providers.kubernetes.client import KubernetesClient
from iarnet.providers.kubernetes.kinds import POD, Object
from iarnet.providers.kubernetes.names import CONTAINER_NAME

_MAX_LINE_BYTES = 64 * 1024
# How the kubelet says that a container has no log (yet). The status is 400, without a reason of its own.
_NO_LOG_MESSAGES = ("is waiting to start", "previous terminated container", "is not available", "is terminated")


async def stream_logs(
    client: KubernetesClient, pod: Object, instance: str, query: LogQuery, *, container: str = CONTAINER_NAME
) -> AsyncGenerator[LogLine, None]:
    """Stream a pod's log lines, oldest first, attributed to `instance`.

    The lines of a restarted container are preceded by those of its previous run, which show why it crashed.
    Kubernetes keeps no earlier runs, and merges stdout and stderr. Following ends when the current run does.

    Raises:
        NotFound: The pod no longer exists.
    """
    if not pod["spec"].get("nodeName"):
        return
    if get_container_status(pod, container).get("lastState", {}).get("terminated"):
        for line in await _read_previous_run(client, pod, container, instance, query):
            yield line
    async with aclosing(_read_run(client, pod, container, instance, query)) as lines:
        async for line in lines:
            yield line


async def stream_task_logs(
    client: KubernetesClient, pod: Object, instance: str, query: LogQuery
) -> AsyncGenerator[LogLine, None]:
    """Stream only what a task has written. The log of an evicted or deleted pod is empty."""
    with suppress(NotFound):
        async with aclosing(stream_logs(client, pod, instance, query)) as lines:
            async for line in lines:
                if line.time:  # otherwise it is the kubelet's notice that the log is gone
                    yield line


def get_container_status(pod: Object, container: str = CONTAINER_NAME) -> Object:
    """Return the status of a pod's container, which is empty until the kubelet has reported one."""
    found = pod.get("status", {})
    statuses = (*(found.get("containerStatuses") or ()), *(found.get("initContainerStatuses") or ()))
    return next((status for status in statuses if status["name"] == container), {})


async def _read_previous_run(
    client: KubernetesClient, pod: Object, container: str, instance: str, query: LogQuery
) -> list[LogLine]:
    """Return the lines of the previous run that fit into `query.tail` before those of the current one."""
    query = query.model_copy(update={"follow": False})
    current = await _collect(_read_run(client, pod, container, instance, query))
    if query.tail is not None:
        if len(current) >= query.tail:
            return []
        query = query.model_copy(update={"tail": query.tail - len(current)})
    previous = await _collect(_read_run(client, pod, container, instance, query, previous=True))
    # While the container waits for its restart, both requests return the same run. A line without a time is the
    # kubelet's notice that the log is gone.
    first = current[0].time if current else None
    return [line for line in previous if line.time and (first is None or line.time < first)]


async def _collect(lines: AsyncIterator[LogLine]) -> list[LogLine]:
    return [line async for line in lines]


async def _read_run(
    client: KubernetesClient, pod: Object, container: str, instance: str, query: LogQuery, *, previous: bool = False
) -> AsyncGenerator[LogLine, None]:
    parameters = [("container", container), ("timestamps", "true")]
    if query.tail is not None:
        parameters.append(("tailLines", str(query.tail)))
    parameters += [(name, "true") for name, is_set in (("follow", query.follow), ("previous", previous)) if is_set]
    if query.since:
        # The API takes whole seconds, so the lines are filtered again below.
        parameters.append(("sinceTime", query.since.astimezone(UTC).isoformat(timespec="seconds")))
    try:
        async with client.stream(
            POD.build_path(pod["metadata"]["namespace"], pod["metadata"]["name"], "log"),
            action=f"read the log of {instance}",
            query=parameters,
            timeout_s=None if query.follow else client.timeout_s,
            max_line_bytes=_MAX_LINE_BYTES,
        ) as lines:
            async for data in lines:
                line = _parse_line(data, instance)
                if not (query.since and line.time and line.time < query.since):
                    yield line
    except ProviderRefused as error:
        if isinstance(error, PermissionMissing) or not any(text in error.message for text in _NO_LOG_MESSAGES):
            raise


def _parse_line(data: bytes, instance: str) -> LogLine:
    line = data.decode(errors="replace").removesuffix("\r")
    stamp, _, text = line.partition(" ")
    try:
        return LogLine(instance=instance, time=datetime.fromisoformat(stamp).astimezone(UTC), text=text)
    except ValueError:
        return LogLine(instance=instance, text=line)
