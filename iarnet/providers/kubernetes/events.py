"""Lifecycle events of instances, derived from the changes in the watch cache."""

from collections.abc import AsyncGenerator, Iterator

from iarnet.models.instance import Instance
from iarnet.models.provider import ProviderEvent, ProviderEventKind
from iarnet.providers.kubernetes.controllers import Workload
from iarnet.providers.kubernetes.workloads import WorkloadView

_WAIT_S = 3600.0


async def stream_events(view: WorkloadView, owner: str) -> AsyncGenerator[ProviderEvent, None]:
    """Stream the lifecycle events of the owner's instances. Raises the error of a watch that fails."""
    cluster = view.cluster

    def read_versions() -> set[str]:
        return {
            found["metadata"]["resourceVersion"] for watch in (view.pods, *view.controllers) for found in watch.list()
        }

    def read_workloads() -> dict[str, Workload]:
        found = view.list_all({}) if owner == cluster.names.owner else []
        return {each.identity.id: each for each in found if not view.is_misnamed(each)}

    versions, known = read_versions(), read_workloads()
    while True:
        try:
            await cluster.cache.wait_for(lambda: read_versions() != versions, timeout_s=_WAIT_S)  # noqa: B023
        except TimeoutError:
            continue
        versions, previous, known = read_versions(), known, read_workloads()
        for id in previous | known:
            for kind, instance in list_transitions(previous.get(id), known.get(id)):
                yield ProviderEvent(provider_id=cluster.provider_id, kind=kind, instance=instance)


def list_transitions(before: Workload | None, after: Workload | None) -> Iterator[tuple[ProviderEventKind, Instance]]:
    """Yield the events between two states of one controller. The kubelet may report a restart as a single change."""
    if after is None:
        if before:
            yield "removed", before.identity.model_copy(update={"state": "removed"})
        return
    was_running = before is not None and before.instance.state == "running"
    is_new_run = before is None or before.run_id != after.run_id
    state = after.instance.state
    was_exited = before is not None and before.instance.state == "exited"
    has_exited_unseen = state == "exited" and bool(after.container) and (is_new_run or not was_exited)
    if state == "running" and (is_new_run or not was_running):
        if was_running and (terminated := after.container.get("lastState", {}).get("terminated")):
            yield from _list_exit_events(after.describe_exit(terminated))
        yield "started", after.instance
    elif state != "running" and (was_running or has_exited_unseen):
        yield from _list_exit_events(after.instance)


def _list_exit_events(instance: Instance) -> Iterator[tuple[ProviderEventKind, Instance]]:
    if instance.oom_killed:  # the kubelet reports no kill that the container survives
        yield "oom", instance
    yield "died", instance
