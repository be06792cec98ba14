"""Two projects with one of everything. Each name and ID of a project contains the project's name."""

from dataclasses import dataclass
from typing import Any

import httpx

from api.context import ApiContext
from iarnet.data.resources.creation import build_resource, create_resource
from iarnet.models.activity_io import BeginChangeInput
from iarnet.models.analysis import Analysis, Evidence
from iarnet.models.app import AppEvent, AppOverrides, Revision
from iarnet.models.component import BuildSpec, EnvVar
from iarnet.models.deployment import DeploymentProgress
from iarnet.models.domains import Domain
from iarnet.models.instance import InstanceSpec, PortBinding
from iarnet.models.job import JobSchedule
from iarnet.models.placement import Placement, ProviderAssignment
from iarnet.models.plan import Operation, Plan
from iarnet.models.provider import ProviderHealth, ProviderState
from iarnet.models.source import GitSource, SourceSnapshot
from iarnet.models.traffic import Endpoint, Route, RouteBackend, Service, ServiceTraffic
from iarnet.models.volume import VolumeRecord
from tests.support.data.backups import build_backup
from tests.unit.api.conftest import COMMIT, TREE, WEB
from tests.unit.api.recording_gateway import RecordingGateway

OWN, FOREIGN, MISSING = "otter", "zebra", "ghost"
OVERRIDE = "sensitive-override"
"""The value of an override, wherever a deployment copies it to."""


@dataclass(frozen=True)
class Names:
    """The names of one project's resources. Task IDs are generated, so they are the exception."""

    project: str
    task_id: str = "00000000000a"
    claim_id: str = "00000000000b"
    allocation_id: str = "00000000000c"

    @property
    def backup_id(self) -> str:
        return self.project.encode().hex().ljust(12, "0")

    @property
    def by_parameter(self) -> dict[str, str]:
        """The value of each path parameter that is unique across projects."""
        app = f"{self.project}-app"
        return {
            "project": self.project,
            "app": app,
            "backup_id": self.backup_id,
            "deployment_id": f"{app}.1",
            "host": f"{app}.localhost",
            "instance": f"iarnet-{app}-web-r1-0",
            "resource": f"{self.project}-data",
            "route_id": f"{app}-canary",
            "workflow_id": f"change.{app}",
            "task_id": self.task_id,
            "claim_id": self.claim_id,
            "allocation_id": self.allocation_id,
        }

    @property
    def markers(self) -> tuple[str, ...]:
        """The strings by which a response would reveal something of the project."""
        return self.project, self.backup_id, self.task_id, self.claim_id, self.allocation_id


async def create_project(context: ApiContext, admin: httpx.AsyncClient, project: str) -> Names:
    """Create a project with a running application and queued work, as the client of an administrator."""

    async def send(method: str, path: str, body: Any) -> Any:
        response = await admin.request(method, f"/api/v1/{path}", params={"project": project}, json=body)
        assert response.is_success, response.text
        return response.json() if response.content else None

    await _store_provider(context)
    await send("POST", "projects", {"name": project})
    await send("PUT", f"projects/{project}/role-bindings/group/{project}-team", {"role": "viewer"})
    await _deploy_app(context, Names(project))
    data = build_resource(
        context.resource_catalog, f"{project}-data", "redis", {}, project=project, actor="admin", now=context.clock()
    )
    await create_resource(context.store, data)
    app = f"{project}-app"
    await context.store.backups.add(build_backup(id=Names(project).backup_id, app=app, project=project))
    await send("PUT", f"backup-schedules/{app}", {})
    await send("PUT", f"secrets/{project}-secret", {"value": "sesame"})
    await send("PUT", f"registries/{project}.example.com", {"username": project, "password": "x", "verify": False})
    await send("POST", "services", {"name": f"{project}-service", "endpoints": ["http://192.0.2.7"], "ttl_s": 60})
    spec = {"name": f"{project}-work", "image": "busybox:stable", "command": ["true"]}
    await send("PUT", f"task-templates/{project}-template", {"spec": spec})
    await send("POST", "tasks", {"tasks": [spec]})
    await send("POST", "claims", {"spec": {"container": spec}})
    await send("POST", "allocations", {"name": f"{project}-room"})
    ids = {row.kind: row.id for row in await context.store.tasks.list_tasks(projects=frozenset({project}))}
    return Names(project, ids["task"], ids["claim"], ids["allocation"])


async def _store_provider(context: ApiContext) -> None:
    provider = context.providers.get("memory")
    state = ProviderState(
        info=provider.info,
        status="active",
        capacity=await provider.capacity(),
        health=ProviderHealth(reachable=True),
        seen_at=context.clock(),
    )
    await context.store.providers.save_state(state)


async def _deploy_app(context: ApiContext, names: Names) -> None:
    store, now, name = context.store, context.clock(), names.by_parameter
    app, env = name["app"], (EnvVar(name="KEY", value=OVERRIDE),)
    git, overrides = GitSource(url=f"https://example.com/{app}.git"), AppOverrides(values={"web.env.KEY": OVERRIDE})
    web = WEB.model_copy(update={"env": env, "command": (OVERRIDE,), "build": BuildSpec(args={"KEY": OVERRIDE})})
    web = web.model_copy(update={"schedules": (JobSchedule(name="report", cron="@daily", command=(OVERRIDE,)),)})
    await store.apps.create(app, git, project=names.project)
    await store.apps.set_overrides(app, overrides)
    begin = BeginChangeInput(app=app, cause="deploy", workflow_id=name["workflow_id"], run_id=f"run-{app}")
    deployment = await store.deployments.begin(begin)
    await store.revisions.save_source(SourceSnapshot(app=app, git=git, commit=COMMIT, tree=TREE, fetched_at=now))
    evidence = Evidence(fact="web.env.KEY", value=OVERRIDE, file="compose.yaml")
    await store.revisions.save_analysis(app, Analysis(tree=TREE, components=(web,), evidence=(evidence,)))
    first = Revision(
        app=app, number=1, commit=COMMIT, tree=TREE, components=(web,), settings=overrides, created_at=now
    )
    await store.revisions.save(first)
    await store.revisions.save(first.model_copy(update={"number": 2, "components": (WEB,)}))
    spec = InstanceSpec(
        name=name["instance"],
        app=app,
        component="web",
        kind="web",
        owner="here",
        revision=1,
        replica=0,
        epoch=deployment.epoch,
        image="nginx:stable",
        env=env,
        ports=(PortBinding(port=80),),
    )
    placement = Placement(assignments=(ProviderAssignment(component="web", provider_id="memory"),))
    operations = (Operation(id="deploy.web", kind="deploy", spec=spec),)
    plan = Plan(app=app, revision=1, cause="deploy", placement=placement, operations=operations)
    await store.deployments.save_plan(deployment.id, plan)
    await store.instances.record_intent(spec, "memory")
    await store.instances.record(await context.providers.get("memory").deploy(spec))
    await store.deployments.finish(deployment.id, "succeeded", DeploymentProgress(app=app), None)
    await store.apps.set_running(app, 1, COMMIT, deployment.epoch)
    await store.events.save_build_log(app, "web", "web:1", ("step 1",))
    await store.events.add(AppEvent(time=now, app=app, kind="deployed", message="Deployed."))
    await store.volumes.record([VolumeRecord(app=app, key="web/data", provider_id="memory", epoch=deployment.epoch)])
    await _serve_app(context, names)


async def _serve_app(context: ApiContext, names: Names) -> None:
    name, traffic = names.by_parameter, context.store.traffic
    app, network = name["app"], f"10.210.{1 + (names.project == FOREIGN)}"
    where: dict[str, Any] = {"app": app, "component": "web", "provider_id": "memory"}
    service = Service(**where, port=80, address=f"{network}.1", subnet=f"{network}.0/24")
    await traffic.set_services(app, "memory", [service])
    await traffic.put_endpoint(Endpoint(**where, instance=name["instance"], revision=1, address=f"{network}.2"))
    backends = (RouteBackend(component="web", port=80),)
    await traffic.put_route(Route(id=name["route_id"], app=app, component="web", port=80, path="/beta", to=backends))
    await context.store.domains.put(Domain(host=name["host"], app=app, component="web", port=80, certificate="none"))
    assert isinstance(context.gateway, RecordingGateway)
    context.gateway.service_traffic.append(ServiceTraffic(app=app, component="web", requests={"2xx": 1}))
