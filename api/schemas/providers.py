"""Models for editing and testing providers, and the documented form and shape of a resource."""

from typing import Annotated, Literal

from pydantic import Field, StringConstraints

from iarnet.models.base import PlainText, Timestamp, Value
from iarnet.models.host import HostInfo
from iarnet.models.provider import ProviderOrigin, ProviderType
from iarnet.models.scheduler import StrictAttributes
from iarnet.models.task import TaskResources, TaskState

CheckName = Literal["settings", "connection", "prerequisites", "version", "permissions", "capacity"]
ResourceStatus = Literal["connected", "disconnected", "error"]

_Name = Annotated[PlainText, Field(min_length=1, max_length=100, examples=["Rack 2"])]
_Description = Annotated[str, StringConstraints(pattern=r"^[^\x00-\x08\x0b-\x1f\x7f]*$", max_length=1000)]
_LabelKey = Annotated[str, StringConstraints(pattern=r"^[^\x00-\x1f\x7f=]+$", max_length=255)]
_Labels = Annotated[dict[_LabelKey, PlainText], Field(max_length=100, examples=[{"disk": "ssd"}])]
_Credential = Annotated[str, StringConstraints(max_length=500_000)]


class ProviderChanges(Value):
    """Changes to a registered provider. An omitted field is kept; `labels` and `attributes` replace all of theirs.

    `credentials` replaces credentials that the provider already has, such as `token` or `ssh_key`. They are tested
    first, and never returned.
    """

    name: _Name | None = None
    description: _Description | None = None
    location: PlainText | None = None
    labels: _Labels | None = None
    attributes: StrictAttributes | None = None
    credentials: dict[PlainText, _Credential] = Field(default={}, max_length=10, repr=False)


class ConnectionCheck(Value):
    """One step of a connection test. `code`, `where` and `hint` are those of the error, if the step failed."""

    name: CheckName
    status: Literal["passed", "warning", "failed", "skipped"]
    message: str = Field(default="", examples=["2 ms"])
    code: str = ""
    where: str = ""
    hint: str = ""


class ConnectionTest(Value):
    """The steps of a connection test, in order. It is `ok` if none failed."""

    ok: bool
    checks: list[ConnectionCheck]


class ResourceForm(Value):
    """A Docker engine, a Kubernetes cluster, or an existing machine that is reached over SSH (`vm`) to register.

    `token` is the credential for `url`: a cluster's bearer token, the private key for `ssh://`, or the client key for
    `tcp://`. `config` holds the other options of a provider, such as `ca_cert`. `id` defaults to one derived from
    `name`.
    """

    name: _Name
    type: Literal["kubernetes", "docker", "vm"]
    url: str = Field(default="", max_length=2048, examples=["https://k8s.example.com:6443"])
    token: _Credential = Field(default="", repr=False)
    description: _Description = ""
    location: PlainText = ""
    id: str | None = Field(default=None, pattern=r"^[a-z0-9][a-z0-9-]{0,62}$")
    labels: _Labels = {}
    config: dict[str, str] = Field(default={}, repr=False)


class ResourceAmount(Value):
    """An amount in cores, GiB or devices. `used` includes workloads that IARNet does not manage."""

    total: float = Field(examples=[32])
    used: float
    available: float


class ComputeResource(Value):
    """A provider in the documented `Resource` shape. CPU is in cores, and memory and storage are in GiB.

    Attributes:
        url: Empty unless the provider was registered with one.
        token: A mask if the provider has credentials, and otherwise empty.
        status: `disconnected` if it stopped responding; `error` if it never responded, or cannot be used.
        gpu: Null if it has none.
        tags: Its labels, as `key=value`.
        problem: Why it is not `connected`; `hint` is the next step.
        unmeasured: The amounts that the provider cannot measure. They are zero.
        node: The node that is connected to it.
        node_id: The ID of the peer that owns it, or empty.
        is_registered: Whether a user added it, so that it can be edited and removed.
        credentials: The keys of the credentials that can be replaced.
    """

    id: str = Field(examples=["rack-2"])
    name: str
    type: ProviderType
    url: str
    token: str
    status: ResourceStatus
    cpu: ResourceAmount
    memory: ResourceAmount
    storage: ResourceAmount
    gpu: ResourceAmount | None
    description: str
    tags: list[str]
    location: str
    last_updated: Timestamp = Field(alias="lastUpdated")
    created_at: Timestamp = Field(alias="createdAt")
    problem: str
    hint: str
    unmeasured: list[Literal["cpu", "memory", "storage", "gpu"]]
    origin: ProviderOrigin
    node: str
    node_id: str
    version: str
    architecture: str
    is_registered: bool
    credentials: list[str]
    counts_in_total: bool = Field(
        default=False, description="Whether a sum of capacity includes it: true for one active provider per machine."
    )


class ComputeResourceList(HostInfo):
    """The hardware of the node's host, and in `resources` all providers, sorted by ID."""

    resources: list[ComputeResource]


class Workload(Value):
    """The instances of one component on one provider. Completed jobs are not counted."""

    provider_id: str = Field(examples=["local-docker"])
    app: str
    component: str
    instances: int
    running: int


class TaskReservation(Value):
    """A task that is starting or running, and the capacity that it holds on its provider."""

    provider_id: str = Field(examples=["local-docker"])
    task_id: str
    name: str | None
    state: TaskState
    resources: TaskResources


class WorkloadList(Value):
    """The components of applications, sorted by provider, application and name, and the tasks, newest first."""

    workloads: list[Workload]
    tasks: list[TaskReservation]
