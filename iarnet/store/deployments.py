"""Deployments: the executions of plans. The newest of an app has its highest epoch."""

from datetime import datetime
from typing import Any

from sqlalchemy import Connection, Result, Row, bindparam, func, select, update

from iarnet.errors import NotFound, StaleEpoch
from iarnet.models.app import App, AppStatus
from iarnet.models.plan import Cause, Plan
from iarnet.models.workflow_io import BeginInput, ChangeRequest, Deployment, DeploymentStatus, Failure, Progress
from iarnet.store.apps import change_app, create_app, delete_app, read_app
from iarnet.store.base import Clock
from iarnet.store.database import Database
from iarnet.store.statements import find
from iarnet.store.tables import deployments

STATUS: dict[Cause, AppStatus] = {"stop": "stopping", "delete": "deleting"}
SUPERSEDED = Failure(
    code="StaleEpoch",
    message="superseded by a newer run",
    hint="its workflow was terminated or reset; look at the newest deployment",
)

_DEPLOYMENTS = select(*(column for column in deployments.c if column.name not in ("plan", "request")))
_NEWEST_FIRST = _DEPLOYMENTS.order_by(deployments.c.number.desc()).limit(bindparam("limit"))
_PROVEN = select(func.max(deployments.c.epoch)).where(deployments.c.status == "succeeded")
_ALIVE = select(deployments.c.revision).where(deployments.c.status == "succeeded", deployments.c.revision > 0)
_PLANS = select(deployments.c.plan)
_REQUESTS = select(deployments.c.request)
_CHANGE = update(deployments).where(deployments.c.id == bindparam("which"))


class Deployments:
    def __init__(self, database: Database, clock: Clock) -> None:
        self._database = database
        self._clock = clock

    async def begin(self, begin: BeginInput) -> Deployment:
        now = self._clock()
        return await self._database.strictly(lambda connection: _begin(connection, begin, now))

    async def finish(
        self, deployment_id: str, status: DeploymentStatus, progress: Progress, failure: Failure | None
    ) -> None:
        now = self._clock()

        def work(connection: Connection) -> None:
            deployment = _read(connection, deployment_id)
            if deployment.status == status:
                return
            _refuse_superseded(connection, deployment)
            values = {"status": status, "failure": failure, "finished_at": now}
            _update(connection, deployment_id, progress, **values)
            if deployment.cause == "delete" and status == "succeeded":
                # Together: who knows of the end may make an app of this name, which this must not take along.
                delete_app(connection, deployment.app)

        await self._database.strictly(work)

    async def deployment(self, deployment_id: str) -> Deployment:
        return await self._database.read(lambda connection: _read(connection, deployment_id))

    async def run(self, run_id: str) -> Deployment | None:
        return await self._database.read(lambda connection: _of_run(connection, run_id))

    async def deployments(self, app: str, limit: int = 50) -> list[Deployment]:
        return await self._database.read(lambda c: [_deployment_of(row) for row in _newest(c, app, limit)])

    async def proven(self, app: str) -> int:
        return await self._database.read(lambda connection: find(connection, _PROVEN, app=app).scalar()) or 0

    async def alive(self, app: str) -> set[int]:
        return await self._database.read(lambda connection: {*find(connection, _ALIVE, app=app).scalars()})

    async def save_plan(self, deployment_id: str, plan: Plan) -> None:
        values = {"plan": plan, "revision": plan.revision}

        def work(connection: Connection) -> None:
            if not connection.execute(_CHANGE, {"which": deployment_id, **values}).rowcount:
                raise _no_deployment(deployment_id)

        await self._database.write(work)

    async def plan(self, deployment_id: str) -> Plan | None:
        return await self._database.read(lambda connection: find(connection, _PLANS, id=deployment_id).scalar())

    async def request(self, deployment_id: str) -> ChangeRequest | None:
        return await self._database.read(lambda connection: find(connection, _REQUESTS, id=deployment_id).scalar())


def _begin(connection: Connection, begin: BeginInput, now: datetime) -> Deployment:
    if begun := _of_run(connection, begin.run_id):
        return begun
    app = _app_for(connection, begin, now)
    newest = _newest(connection, begin.app).one_or_none()
    if newest and newest.status == "running":
        _supersede(connection, _deployment_of(newest), now)
    number = newest.number + 1 if newest else 1
    deployment = Deployment(
        id=f"{begin.app}.{number}",
        number=number,
        epoch=app.epoch + 1,
        previous_revision=_to_go_back_to(app, newest),
        started_at=now,
        **begin.model_dump(exclude={"git", "request"}),
    )
    values = {"epoch": deployment.epoch, "status": STATUS.get(begin.cause, "deploying"), "updated_at": now}
    change_app(connection, app.name, values)
    connection.execute(deployments.insert(), {**dict(deployment), "request": begin.request})
    return deployment


def _to_go_back_to(app: App, newest: Row[Any] | None) -> int:
    """What ran when the last change had ended: nothing once it is stopped, also if a start has failed since."""
    if newest is None or newest.status == "succeeded":
        return 0 if newest and newest.cause == "stop" else app.revision
    return int(newest.previous_revision)


def _app_for(connection: Connection, begin: BeginInput, now: datetime) -> App:
    if begin.git is None:
        return read_app(connection, begin.app)
    return create_app(connection, name=begin.app, git=begin.git, title="", now=now)


def _supersede(connection: Connection, deployment: Deployment, now: datetime) -> None:
    progress = Progress(app=deployment.app, deployment_id=deployment.id, status="failed", failure=SUPERSEDED)
    _update(connection, deployment.id, progress, status="failed", failure=SUPERSEDED, finished_at=now)


def _refuse_superseded(connection: Connection, deployment: Deployment) -> None:
    newest = _newest(connection, deployment.app).one()
    if newest.epoch > deployment.epoch:
        raise StaleEpoch(
            f"deployment {deployment.id} was superseded by {newest.id}",
            where=deployment.id,
            hint="look at the newer one; this one has nothing more to say",
        )


def _update(connection: Connection, deployment_id: str, progress: Progress, **values: Any) -> None:
    if progress.revision:
        values["revision"] = progress.revision
    connection.execute(_CHANGE, {"which": deployment_id, "progress": progress, **values})


def _read(connection: Connection, deployment_id: str) -> Deployment:
    row = find(connection, _DEPLOYMENTS, id=deployment_id).one_or_none()
    if row is None:
        raise _no_deployment(deployment_id)
    return _deployment_of(row)


def _of_run(connection: Connection, run_id: str) -> Deployment | None:
    row = find(connection, _DEPLOYMENTS, run_id=run_id).one_or_none()
    return _deployment_of(row) if row else None


def _newest(connection: Connection, app: str, limit: int = 1) -> Result[Any]:
    return find(connection, _NEWEST_FIRST, {"limit": limit}, app=app)


def _deployment_of(row: Row[Any]) -> Deployment:
    return Deployment(**row._mapping)


def _no_deployment(deployment_id: str) -> NotFound:
    return NotFound(
        f"there is no deployment {deployment_id}", where=deployment_id, hint="list the deployments of its app"
    )
