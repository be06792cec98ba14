"""Translation of the engine's event stream to provider events."""

from collections.abc import AsyncGenerator, Callable
from typing import Any, Literal

from iarnet.errors import ProviderUnavailable
from iarnet.models.instance import Instance, InstanceState
from iarnet.models.provider import ProviderEvent
from iarnet.models.workload import is_task_app
from iarnet.providers.docker.container_spec import OWNER_LABEL, instance_from_container, instance_from_labels
from iarnet.providers.docker.inventory import is_instance_container
from iarnet.providers.docker.names import DockerNames
from iarnet.providers.docker_engine.client import DockerEngineClient

_EventKind = Literal["started", "died", "removed", "oom", "unhealthy", "healthy"]

_KINDS: dict[str, tuple[_EventKind, InstanceState]] = {
    "start": ("started", "running"),
    "die": ("died", "exited"),
    "destroy": ("removed", "removed"),
    "oom": ("oom", "running"),
    "health_status: healthy": ("healthy", "running"),
    "health_status: unhealthy": ("unhealthy", "running"),
}


async def stream_events(
    engine: DockerEngineClient, provider_id: str, owner: str, *, on_start: Callable[[dict[str, str]], None]
) -> AsyncGenerator[ProviderEvent, None]:
    """Stream the lifecycle events of the owner's instances. Raises `ProviderUnavailable` when the stream ends.

    `on_start` gets the labels of each container that has started.
    """
    filters = {
        "type": "container",
        "label": f"{OWNER_LABEL}={owner}",
        "event": ["start", "kill", "die", "destroy", "oom", "health_status"],
    }
    signaled: set[str] = set()
    async for raw in engine.stream(lambda c: c.events(filters=filters, decode=True)):
        action, id = raw.get("Action", ""), raw["Actor"]["ID"]
        was_signaled = action == "die" and id in signaled
        if action == "kill":
            signaled.add(id)
        elif action in ("die", "destroy"):
            signaled.discard(id)
        mapped = _KINDS.get(action)
        attributes = raw["Actor"]["Attributes"]
        if mapped is not None and is_instance_container(attributes, [attributes["name"]], DockerNames(owner)):
            kind, state = mapped
            if kind == "started":
                on_start(attributes)
            instance = await _event_instance(engine, provider_id, raw, state)
            yield ProviderEvent(provider_id=provider_id, kind=kind, instance=instance, was_signaled=was_signaled)
    raise ProviderUnavailable(
        "The Docker engine closed its event stream.",
        where=engine.connection.url,
        hint="The engine was probably stopped or restarted. Check that it is running.",
    )


async def _event_instance(
    engine: DockerEngineClient, provider_id: str, raw: dict[str, Any], state: InstanceState
) -> Instance:
    """Return the instance as of the event; the container may have been restarted or removed since.

    A container that has just exited is not inspected, because the engine responds only after its cleanup, about 100
    ms later. Neither is that of a task, which its workflow follows.
    """
    actor = raw["Actor"]
    from_event = instance_from_labels(actor["Attributes"], provider_id, id=actor["ID"], state=state)
    is_inspected = state == "running" and not is_task_app(from_event.app)
    container = await engine.inspect_container(actor["ID"]) if is_inspected else None
    if container is None:
        return from_event
    return instance_from_container(container, provider_id).model_copy(update={"state": state})
