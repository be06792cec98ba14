"""The fields of the GraphQL API. Each names the REST operation that supplies its arguments, type and data."""

from collections.abc import Mapping
from dataclasses import dataclass, field


@dataclass(frozen=True)
class RestField:
    """A field that calls a REST operation.

    Attributes:
        operation: The operation's ID in the OpenAPI document.
        select: The property of the response that the field returns. By default, it returns the whole response.
        from_parent: Parameters that are not arguments, with the property of the parent object that supplies each.
        omit: Parameters that are not arguments, and keep their defaults.
    """

    operation: str
    select: str = ""
    from_parent: Mapping[str, str] = field(default_factory=dict)
    omit: tuple[str, ...] = ()


@dataclass(frozen=True)
class Collection:
    """The objects that a REST operation lists in the property `select`. `key` is the path to the ID of each."""

    operation: str
    select: str
    key: tuple[str, ...]


@dataclass(frozen=True)
class Reference:
    """A field that looks up the ID, or the IDs, in a property of its parent. All lookups share one request."""

    collection: Collection
    id_property: str


@dataclass(frozen=True)
class StreamField:
    """A subscription that follows the server-sent events of a REST operation.

    Attributes:
        events: The schema of each event's data, by the event's name. Each event becomes a field of `type_name`.
        type_name: Empty if all events have the same schema, which is then that of the results.
        has_cursor: Each result has the event's ID as `cursor`, and the argument `cursor` is sent as `Last-Event-ID`.
    """

    operation: str
    description: str
    events: Mapping[str, str]
    type_name: str = ""
    omit: tuple[str, ...] = ()
    has_cursor: bool = False


QUERIES = {
    "applications": RestField("listApps"),
    "application": RestField("getApp"),
    "deployments": RestField("listRecentDeployments", "deployments"),
    "deployment": RestField("getDeployment"),
    "run": RestField("getRun"),
    "logs": RestField("getLogs", omit=("follow", "after", "resumable", "last_event_id")),
    "providers": RestField("listProviders", "providers"),
    "provider": RestField("getProvider"),
    "node": RestField("getNode"),
    "nodes": RestField("getTopology", "nodes", omit=("probe",)),
    "peers": RestField("listPeers", "peers"),
    "tasks": RestField("listTasks"),
    "task": RestField("getTask"),
    "taskLogs": RestField("getTaskLogs", "lines", omit=("follow", "last_event_id")),
    "resources": RestField("listManagedResources", "resources"),
    "resource": RestField("getManagedResource"),
}

MUTATIONS = {
    "createApplication": RestField("createApp"),
    "updateApplication": RestField("patchApp"),
    "deployApplication": RestField("deployApp"),
    "retryApplication": RestField("retryApp"),
    "stopApplication": RestField("stopApp"),
    "startApplication": RestField("startApp"),
    "restartApplication": RestField("restartApp"),
    "scaleApplication": RestField("scaleApp"),
    "rollBackApplication": RestField("rollbackApp"),
    "deleteApplication": RestField("deleteApp"),
    "cancelDeployment": RestField("cancelChange"),
    "submitTasks": RestField("submitTasks", "tasks"),
    "stopTask": RestField("stopTask"),
    "removeTask": RestField("removeTask"),
    "createResource": RestField("createManagedResource"),
    "updateResource": RestField("updateManagedResource"),
    "deleteResource": RestField("deleteManagedResource"),
}

APPLICATION_STATE = RestField("getApp")
"""The subscription `application` repeats this request whenever the application changes."""

STREAMS = {
    "events": StreamField(
        "listEvents",
        "Follow an application's events. To resume, pass the `id` of the last one as `after`.",
        {"event": "AppEvent"},
        omit=("limit",),
    ),
    "logs": StreamField(
        "getLogs",
        "Follow an application's logs until it stops. To resume, pass the `cursor` of the last result.",
        {"line": "LogEntry", "problem": "LogProblem"},
        "LogUpdate",
        omit=("until", "after"),
        has_cursor=True,
    ),
    "run": StreamField(
        "followRun",
        "Follow the progress of a run, such as a deployment. The last result is the final status.",
        {"progress": "DeploymentProgress", "done": "DeploymentProgress"},
    ),
    "task": StreamField(
        "getTaskLogs",
        "Follow a task's state and output until it ends. To resume, pass the `offset` of the last line as `after`.",
        {"log": "TaskLogLine", "task": "Task"},
        "TaskUpdate",
    ),
}

_APPLICATIONS = Collection("listApps", "apps", ("name",))
_PROVIDER = {"provider": Reference(Collection("listProviders", "providers", ("info", "id")), "provider_id")}

LINKS: dict[str, Mapping[str, RestField | Reference]] = {
    "AppView": {
        "deployments": RestField("listDeployments", "deployments", {"app": "name"}),
        "revisions": RestField("listRevisions", "revisions", {"app": "name"}),
        "events": RestField("listRecentEvents", "events", {"app": "name"}),
    },
    "ComponentView": _PROVIDER,
    "Instance": _PROVIDER,
    "Deployment": {
        "application": Reference(_APPLICATIONS, "app"),
        "plan": RestField("getDeploymentPlan", from_parent={"deployment_id": "id"}),
    },
    "TaskAttempt": _PROVIDER,
    "ManagedResourceView": {**_PROVIDER, "applications": Reference(_APPLICATIONS, "bound_apps")},
}
"""The fields that are added to a schema of the OpenAPI document."""
