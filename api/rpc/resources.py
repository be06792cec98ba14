"""`ResourceService`: managed resources over gRPC."""

from typing import TypeVar

from google.protobuf.json_format import MessageToDict, ParseDict
from google.protobuf.message import Message
from pydantic import BaseModel, ValidationError

from api.access import create_not_found_error
from api.deps import get_workflow_starter
from api.resource_operations import ResourceOperations
from api.rpc.project_calls import RpcCaller
from api.schemas.resources import (
    CreateResourceBody,
    ManagedResourceView,
    ResourceAccepted,
    ResourceTypeView,
    UpdateResourceBody,
)
from api.views.managed_resources import list_type_views, load_resource_views
from iarnet.errors import InvalidInput
from iarnet.models.access import Action, Resource
from iarnet.models.resource_type import format_setting
from iarnet.rpc import resources_pb2 as pb

_Body = TypeVar("_Body", bound=BaseModel)

RESOURCE_SERVICE = pb.DESCRIPTOR.services_by_name["ResourceService"]
_ANY = Resource(kind="resource")
_PERMISSIONS: dict[str, tuple[Action, Resource]] = {
    "ListResourceTypes": ("node.read", Resource(kind="node")),
    "ListResources": ("resource.read", _ANY),
    "GetResource": ("resource.read", _ANY),
    "CreateResource": ("resource.create", _ANY),
    "UpdateResource": ("resource.configure", _ANY),
    "DeleteResource": ("resource.delete", _ANY),
}
RESOURCE_PERMISSIONS = {f"/{RESOURCE_SERVICE.full_name}/{method}": each for method, each in _PERMISSIONS.items()}


class ResourceServicer:
    """The methods of `ResourceService`."""

    async def ListResourceTypes(
        self, request: pb.ListResourceTypesRequest, caller: RpcCaller
    ) -> pb.ListResourceTypesResponse:
        """Return the types of this node."""
        return pb.ListResourceTypesResponse(types=map(_encode_type, list_type_views(caller.context.resource_catalog)))

    async def ListResources(self, request: pb.ListResourcesRequest, caller: RpcCaller) -> pb.ListResourcesResponse:
        """Return the resources of the selected project, or of all that the caller may read."""
        resources = await caller.context.store.resources.list_resources(await caller.list_projects(request.project))
        return pb.ListResourcesResponse(resources=map(_encode, await load_resource_views(caller.context, resources)))

    async def GetResource(self, request: pb.GetResourceRequest, caller: RpcCaller) -> pb.Resource:
        """Return one resource."""
        await _authorize_target(caller, request.project, request.id)
        resource = await caller.context.store.resources.get(request.id)
        return _encode((await load_resource_views(caller.context, [resource]))[0])

    async def CreateResource(self, request: pb.CreateResourceRequest, caller: RpcCaller) -> pb.Resource:
        """Create or register a resource."""
        project = await caller.enter_project(request.project, request.id)
        operations = await _create_operations(caller)
        return _encode(await operations.create(project, _decode(request, CreateResourceBody)))

    async def UpdateResource(self, request: pb.UpdateResourceRequest, caller: RpcCaller) -> pb.Resource:
        """Start deploying a resource with changed settings."""
        await _authorize_target(caller, request.project, request.id)
        operations = await _create_operations(caller)
        return _encode(await operations.update(request.id, _decode(request, UpdateResourceBody)))

    async def DeleteResource(self, request: pb.DeleteResourceRequest, caller: RpcCaller) -> pb.Resource:
        """Delete a resource, or start to."""
        await _authorize_target(caller, request.project, request.id)
        operations = await _create_operations(caller)
        return _encode(await operations.delete(request.id, keep_data=not request.delete_data))


async def _authorize_target(caller: RpcCaller, selected: str, name: str) -> None:
    """Raise the same `NotFound` for a missing resource and for one in another project."""
    project, target = await caller.enter_project(selected, name), Resource(kind="resource", name=name)
    if await caller.context.store.projects.find_project(target) != project:
        raise create_not_found_error(target)


async def _create_operations(caller: RpcCaller) -> ResourceOperations:
    return ResourceOperations(caller.context, await get_workflow_starter(caller.context, caller.principal))


def _decode(request: Message, body: type[_Body]) -> _Body:
    fields = MessageToDict(request, preserving_proto_field_name=True)
    try:
        return body.model_validate({name: value for name, value in fields.items() if name in body.model_fields})
    except ValidationError as error:
        first = error.errors()[0]
        where = ".".join(map(str, first["loc"]))[:100]
        raise InvalidInput(f"{where}: {first['msg']}.", where=where, hint="See proto/resources.proto.") from None


def _encode(view: ManagedResourceView) -> pb.Resource:
    fields = view.model_dump(mode="json", exclude={"run", "model", "preparation", "replication"})
    fields["config"] = {name: format_setting(value) for name, value in view.config.items()}
    if isinstance(view, ResourceAccepted) and view.run:
        fields["follow"] = view.run.follow
    return ParseDict(fields, pb.Resource())


def _encode_type(view: ResourceTypeView) -> pb.ResourceType:
    settings = {
        name: pb.ResourceType.Setting(
            type=each.type,
            description=each.description,
            default=None if each.default is None else format_setting(each.default),
            choices=map(format_setting, each.choices),
            immutable=each.immutable,
        )
        for name, each in view.settings.items()
    }
    return pb.ResourceType(
        name=view.name, kind=view.kind, description=view.description, settings=settings, variables=view.variables
    )
