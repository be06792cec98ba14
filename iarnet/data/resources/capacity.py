"""CPU and GPU capacity as a resource: an allocation that is renewed for as long as the resource exists."""

from contextlib import suppress

from pydantic import ValidationError

from iarnet.data.resources.creation import create_resource
from iarnet.errors import IarnetError, InvalidInput, NotFound, StoreUnavailable
from iarnet.models.allocation import ALLOCATION_IMAGE, MAX_ALLOCATION_S, AllocationTerms
from iarnet.models.component import PlacementConstraints
from iarnet.models.devices import DeviceNeeds
from iarnet.models.managed_resource import ManagedResource
from iarnet.models.project import ProjectFilter
from iarnet.models.quantity import parse_milli_units, parse_size
from iarnet.models.task import TaskResources, TaskSpec
from iarnet.tasks.service import TaskService


async def hold_capacity(tasks: TaskService, resource: ManagedResource, take_from: ProjectFilter) -> ManagedResource:
    """Store a new resource and request its allocation. A request that is refused leaves nothing behind.

    Raises:
        InvalidInput: An amount is out of range.
        AlreadyExists: The name is taken.
        InsufficientCapacity: It can never fit.
    """
    spec = _build_spec(resource)
    terms = AllocationTerms(
        request_id=f"resource.{resource.name}.{resource.created_at.timestamp()}",
        task_type="resource",
        timeout_s=MAX_ALLOCATION_S,
        duration_s=MAX_ALLOCATION_S,
        waiting_since=resource.created_at,
    )
    allocation = tasks.allocations.build(spec, terms, resource.actor, resource.project)
    resource = resource.model_copy(update={"allocation_id": allocation.id})
    await create_resource(tasks.store, resource, take_from=take_from)
    try:
        await tasks.enqueue([spec], [allocation])
    except IarnetError as error:
        if not isinstance(error, StoreUnavailable):  # the allocation may have been stored
            await tasks.store.resources.delete(resource.name)
        raise
    return resource


async def release_capacity(tasks: TaskService, resource: ManagedResource) -> None:
    """Request the end of a resource's allocation, if that still exists."""
    with suppress(NotFound):
        await tasks.stop(resource.allocation_id)


def _build_spec(resource: ManagedResource) -> TaskSpec:
    settings, placement = resource.settings, resource.placement
    gpu_millis = parse_milli_units(str(settings.get("gpus", "0")))
    if "gpus" in settings and not gpu_millis:
        raise InvalidInput("The setting gpus must not be 0.", where="settings.gpus", hint="Use the type cpu instead.")
    try:
        return TaskSpec(
            name=resource.name,
            image=ALLOCATION_IMAGE,
            resources=TaskResources(
                cpu_millis=parse_milli_units(str(settings["cpu"])),
                memory_bytes=parse_size(str(settings["memory"])),
                gpu_millis=gpu_millis,
            ),
            devices=DeviceNeeds(gpu_memory_bytes=parse_size(str(settings.get("gpu_memory", "0")))),
            placement=PlacementConstraints(
                providers=(placement.provider,) if placement.provider else (),
                regions=(placement.region,) if placement.region else (),
                pool=placement.pool,
            ),
            timeout_s=0,
        )
    except ValidationError as error:
        first = error.errors()[0]
        message = ": ".join([*map(str, first["loc"]), first["msg"].removeprefix("Value error, ")])
        raise InvalidInput(f"{message}.", where="settings", hint="Correct the amount.") from None
