"""The `Application` model of the unversioned compatibility API. CPU is in cores; memory and storage are in GiB."""

from typing import Literal

from pydantic import Field

from api.schemas.compat import CompatStatus, to_compat_app
from api.views.apps import AppRecords, AppType, build_app_view, select_main_component
from iarnet.models.base import Timestamp, Value
from iarnet.models.component import Component
from iarnet.models.resources import GIB, Resources
from iarnet.models.variables import SECRET_REFERENCE


class ApplicationResources(Value):
    """Requests of all replicas of all components."""

    cpu: float = Field(description="cores", examples=[1.5])
    memory: float = Field(description="GiB", examples=[0.5])
    gpu: float = Field(description="devices", examples=[0])
    storage: float = Field(description="GiB", examples=[0])


class ApplicationPort(Value):
    """A port of the main component. `servicePort` is its published host port, if any."""

    containerPort: int = Field(examples=[80])
    servicePort: int | None = Field(examples=[32768])
    protocol: Literal["TCP", "UDP"]


class ApplicationHealthCheck(Value):
    """The HTTP health check of the main component."""

    path: str = Field(examples=["/health"])
    port: int = Field(examples=[80])
    interval: float = Field(description="seconds", examples=[10])
    timeout: float = Field(description="seconds", examples=[5])


class Application(Value):
    """An application, described as if it had a single component.

    `image`, `command`, `env`, `ports` and `healthCheck` are those of its main component, which also decides `type`.
    `env` omits variables that involve a secret. `instances` and `runningOn` (provider IDs) cover the running
    instances of all components. `branch` is empty for the default branch.
    """

    id: str = Field(examples=["shop"])
    name: str = Field(examples=["Web Shop"])
    description: str
    gitUrl: str = Field(examples=["https://github.com/user/shop.git"])
    branch: str = Field(examples=["main"])
    commitHash: str | None
    type: AppType | None = Field(description="Null until the repository has been analyzed.")
    image: str | None = None
    command: tuple[str, ...] | None = None
    env: dict[str, str] = {}
    resources: ApplicationResources
    ports: tuple[ApplicationPort, ...] = ()
    healthCheck: ApplicationHealthCheck | None = None
    status: CompatStatus
    instances: int
    runningOn: list[str] = Field(examples=[["local-docker"]])
    lastDeployed: Timestamp | None
    createdAt: Timestamp
    updatedAt: Timestamp


def to_application(records: AppRecords) -> Application:
    """Convert an application's records to its compatibility model."""
    view = build_app_view(records)
    summary = to_compat_app(view)
    running = [instance for instance in records.instances if instance.state == "running"]
    total = sum((each.resources * each.replicas for each in view.components), Resources())
    application = Application(
        id=summary.id,
        name=summary.name,
        description=view.description,
        gitUrl=view.git.url,
        branch=view.git.ref,
        commitHash=view.commit,
        type=view.type,
        resources=ApplicationResources(
            cpu=total.cpu_millis / 1000,
            memory=round(total.memory_bytes / GIB, 3),
            gpu=total.gpu_millis / 1000,
            storage=round(total.storage_bytes / GIB, 3),
        ),
        status=summary.status,
        instances=len(running),
        runningOn=sorted({instance.provider_id for instance in running}),
        lastDeployed=view.last_deployed_at,
        createdAt=view.created_at,
        updatedAt=view.updated_at,
    )
    source = records.revision or records.analysis
    if (main := select_main_component(source.components if source else ())) is None:
        return application
    fields = {
        "image": next(each.image for each in view.components if each.name == main.name) or None,
        "command": main.command,
        "env": {
            each.name: each.value
            for each in main.env
            if each.value is not None and not each.secret and not SECRET_REFERENCE.search(each.value)
        },
        "ports": _list_ports(records, main),
        "healthCheck": _to_health_check(main),
    }
    return application.model_copy(update=fields)


def _list_ports(records: AppRecords, main: Component) -> tuple[ApplicationPort, ...]:
    bindings = [port for instance in records.instances if instance.component == main.name for port in instance.ports]
    published = {each.port: each.host_port for each in bindings if each.host_port}
    published |= {
        each.port: each.host_port for each in records.services if each.component == main.name and each.host_port
    }
    return tuple(
        ApplicationPort(
            containerPort=port.port,
            servicePort=published.get(port.port),
            protocol="UDP" if port.transport == "udp" else "TCP",
        )
        for port in main.ports
    )


def _to_health_check(main: Component) -> ApplicationHealthCheck | None:
    health = main.health
    port = (health and health.port) or (main.port and main.port.port)
    if health is None or health.type != "http" or not port:
        return None
    return ApplicationHealthCheck(path=health.path, port=port, interval=health.interval_s, timeout=health.timeout_s)
