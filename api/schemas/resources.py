"""Request and response bodies of the routes for managed resources."""

from typing import Annotated, Literal

from pydantic import ConfigDict, Field, StrictBool, StrictFloat, StrictInt, StrictStr

from api.runs.starter import RunAccepted
from iarnet.models.base import AppName, ComponentName, StrictBoolean, Timestamp, Value
from iarnet.models.managed_resource import ManagedKind, ModelPreparation, ResourceConfig, ResourcePlacement
from iarnet.models.project import ProjectName
from iarnet.models.replication import ReplicationReport
from iarnet.models.resource_type import Setting, SettingName
from iarnet.models.resource_url import MAX_URL_LENGTH

ResourceStatus = Literal[
    "pending", "deploying", "restoring", "ready", "degraded", "unhealthy", "failed", "stopped", "deleting"
]

_Config = Annotated[
    dict[SettingName, StrictBool | StrictInt | StrictFloat | StrictStr],
    Field(max_length=100, json_schema_extra={"additionalProperties": False}),
]


class CreateResourceBody(Value):
    """A new resource.

    Attributes:
        id: Its name, which no other resource or application of the node may have.
        type: One of `GET /api/v1/resource-types`. The type `external` needs `url`.
        config: Settings of the type. The others get their defaults.
        url: The URL or absolute path of an existing database or store. Its password is stored as a secret.
        reuse_data: Start with the volumes that a deleted resource of this name has left.
    """

    model_config = ConfigDict(
        json_schema_extra={"examples": [{"id": "main", "type": "postgres", "config": {"memory": "1Gi"}}]}
    )

    id: AppName
    type: ComponentName
    config: _Config = {}
    url: Annotated[str, Field(max_length=MAX_URL_LENGTH)] | None = Field(default=None, repr=False)
    placement: ResourcePlacement = ResourcePlacement()
    reuse_data: StrictBoolean = False


class UpdateResourceBody(Value):
    """The settings to change. Without any, the resource is deployed again with its current ones.

    `force` continues without the data on unreachable providers. Lost members are then replaced at once. With
    `replicas` set to 1, a surviving member takes over even without a majority, and may lack the latest commits.
    """

    model_config = ConfigDict(json_schema_extra={"examples": [{"config": {"memory": "2Gi"}}]})

    config: _Config = {}
    force: bool = False


class ManagedResourceView(Value):
    """A database, a store or capacity.

    Attributes:
        id: Its name. One of the kind `template` runs as the component `server` of the application with this name.
        type: For the kind `external`, what the scheme of `url` stands for.
        config: The value of every setting of its type.
        status: A replicated database is `degraded` while it lacks a member, and `unhealthy` while it refuses writes.
        message: Why it is not ready.
        url: The address of an external resource or a plugin's, without the password.
        provider_id: Where it or its primary runs, or where it holds capacity.
        replication: The members of a replicated database that is running.
        allocation_id: For the kind `capacity`, the allocation that tasks and claims name to run in it.
        bound_apps: The applications that it is bound to.
        is_configured: Whether a node's configuration file declares it.
        model: For a model server, the name by which clients request its model.
        preparation: The progress of a model server that has not answered its first request yet.
    """

    id: AppName = Field(examples=["main"])
    project: ProjectName
    type: str = Field(examples=["postgres"])
    kind: ManagedKind
    config: ResourceConfig = Field(examples=[{"version": "15", "memory": "1Gi"}])
    status: ResourceStatus
    message: str
    url: str
    provider_id: str
    allocation_id: str
    bound_apps: tuple[AppName, ...]
    is_configured: bool
    model: str
    preparation: ModelPreparation | None
    replication: ReplicationReport | None
    created_by: str
    created_at: Timestamp


class ManagedResourceList(Value):
    """Resources, ordered by name."""

    resources: list[ManagedResourceView]


class ResourceAccepted(ManagedResourceView):
    """A resource, and the run that deploys or deletes it. Without a run, the request has been carried out."""

    run: RunAccepted | None


class ConnectionDetails(Value):
    """The address of a resource for one client, and the variables of its type with that address.

    Attributes:
        url: The connection string, if one of the variables is a URL.
    """

    host: str = Field(examples=["127.0.0.1"])
    port: int = Field(examples=[15432])
    url: str = Field(examples=["postgresql://app:********@127.0.0.1:15432/app"])
    variables: dict[str, str]


class ResourceConnection(Value):
    """The ways to connect to a resource that IARNet runs. For any other resource, all fields are empty.

    Attributes:
        apps: By the name of a bound application, once it has an address.
        local: For a client on the caller's machine, while `forward_command` runs. Null if there is no such command.
        password: Set only if it was revealed. Otherwise, it is masked in the other fields too.
        shell: The command to execute in the component `server` to get the database's own client.
    """

    apps: dict[str, ConnectionDetails] = {}
    local: ConnectionDetails | None = None
    forward_command: tuple[str, ...] = ()
    password: str | None = Field(default=None, repr=False)
    shell: tuple[str, ...] = ()


class ResourceTypeView(Value):
    """A type from which resources are created.

    Attributes:
        variables: The names of the environment variables that a binding sets.
        has_data: Whether its resources have volumes.
        is_mounted: Whether a binding mounts its volume, instead of opening a network path.
        can_rotate: Whether its resources have a generated password.
        is_engine: Whether its resources are model servers, which `POST /api/v1/models` creates.
    """

    name: str = Field(examples=["postgres"])
    kind: ManagedKind
    description: str
    settings: dict[str, Setting]
    variables: tuple[str, ...] = Field(examples=[["DATABASE_URL"]])
    has_data: bool
    is_mounted: bool
    can_rotate: bool
    is_engine: bool


class ResourceTypeList(Value):
    """Resource types, ordered by name."""

    types: list[ResourceTypeView]
