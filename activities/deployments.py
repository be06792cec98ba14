"""The beginning and the end of a change, in the store."""

from collections.abc import Awaitable, Callable

from temporalio import activity

from activities.node_selection import Carrier
from activities.prepare.revisions import as_before
from iarnet.analysis_service.base import is_current
from iarnet.errors import GatewayError, NotFound
from iarnet.gateway.base import Gateway
from iarnet.gateway.noop import Direct
from iarnet.models.activity_io import FinishInput
from iarnet.models.app import AppOverrides, AppStatus, Event
from iarnet.models.instance import Instance
from iarnet.models.traffic import HTTP_PROTOCOLS, Service
from iarnet.models.workflow_io import AnalyzeRequest, BeginInput, ChangeResult, Deployment
from iarnet.observability.tracing import trace_id
from iarnet.runtime import fault_injection
from iarnet.store.base import Clock, Store


class Recording:
    """`carrier` says which node carries a change out, `publish_host` is what a person types to reach a port that is
    published here.

    `unnamed` hears of each host that was a domain of an app that is gone; `gateway` is asked what it can't open.
    """

    def __init__(
        self,
        store: Store,
        carrier: Carrier,
        publish_host: str,
        clock: Clock,
        unnamed: Callable[[str], Awaitable[None]],
        gateway: Gateway | None = None,
    ) -> None:
        self._store = store
        self._carrier = carrier
        self._host = publish_host
        self._clock = clock
        self._unnamed = unnamed
        self._gateway = gateway or Direct()

    @activity.defn
    async def begin_change(self, begin: BeginInput) -> Deployment:
        """Raise the app's epoch and record the deployment; the same run gets the same one again."""
        node = await self._carrier(begin.app)
        deployment = await self._store.facts.begin(begin.model_copy(update={"node": node, "trace": trace_id()}))
        fault_injection.reached("deployment.begun")
        await self._tell(deployment, "change.begun", f"{begin.cause}: deployment {deployment.id} began")
        return deployment

    @activity.defn
    async def get_analyzed_commit(self, request: AnalyzeRequest) -> str:
        """The commit, or without one the newest, if it is known what is in it; else nothing."""
        source = await self._store.facts.source(request.app, request.commit)
        analysis = await self._store.facts.analysis(request.app, source.part) if source else None
        return source.commit if source and analysis and is_current(analysis) else ""

    @activity.defn
    async def finish_change(self, outcome: FinishInput) -> ChangeResult:
        """Record what runs now, how it ended, and who may forget what.

        In this order: whoever reads that it has ended may ask for the next change of what runs.
        """
        deployment = outcome.deployment
        is_deleted = outcome.kind == "delete" and outcome.status == "succeeded"
        domains = await self._store.domains.list(deployment.app)
        running = await self._store.instances.list(app=deployment.app)
        if stays := not is_deleted and await self._is_there(deployment.app):
            await self._settle(outcome, running)
        await self._store.facts.finish(deployment.id, outcome.status, outcome.progress, outcome.failure)
        fault_injection.reached("deployment.finished")
        if stays:
            await self._give_back(outcome, running)
        if is_deleted:
            fault_injection.reached("app.deleted")
            for domain in domains:
                await self._unnamed(domain.host)
        why = f": {outcome.failure.message}" if outcome.failure else ""
        if left := outcome.progress.rollback_leftovers:
            why += f"; not undone: {'; '.join(left)}"
        await self._tell(deployment, f"change.{outcome.status}", f"deployment {deployment.id} {outcome.status}{why}")
        return ChangeResult(
            app=deployment.app,
            deployment_id=deployment.id,
            revision=outcome.progress.revision,
            status=outcome.status,
            addresses=self._addresses(running, await self._store.traffic.services(deployment.app)),
            duration_s=outcome.duration_s,
            notes=(*outcome.notes, *await self._closed(deployment.app)),
        )

    async def _is_there(self, name: str) -> bool:
        """One that was made for an import goes with that when it fails."""
        try:
            return bool(await self._store.apps.get(name))
        except NotFound:
            return False

    async def _closed(self, app: str) -> list[str]:
        """Who asks at these addresses may get another's answer."""
        try:
            return [f"{service}: {why}" for service, why in (await self._gateway.closed(app)).items()]
        except GatewayError:
            return []  # a change that needs it has failed over that

    async def _give_back(self, outcome: FinishInput, running: list[Instance]) -> None:
        """What was reserved for this change, or one before it that was cut short, and never used; and what is held by
        what is gone. An app that ran once keeps its ports, stopped or not."""
        deployment = outcome.deployment
        there = {instance.name for instance in running}
        leases = await self._store.ledger.leases(app=deployment.app)
        unused = [x.id for x in leases if x.state == "reserved" and x.epoch <= deployment.epoch]
        left = [x.id for x in leases if x.state == "active" and x.instance not in there]
        if unused or left:
            await self._store.ledger.release([*unused, *left])
        if outcome.status == "succeeded":
            return
        app = await self._store.apps.get(deployment.app)
        if not (running or app.revision):
            await self._store.ledger.release_ports(deployment.app)

    async def _settle(self, outcome: FinishInput, running: list[Instance]) -> None:
        deployment = outcome.deployment
        apps = self._store.apps
        if outcome.status == "succeeded" and outcome.kind == "deploy":
            revision = await self._store.facts.revision(deployment.app, outcome.progress.revision)
            assert revision is not None, "a deployed revision is stored"
            await apps.set_running(deployment.app, revision.number, revision.commit, deployment.epoch)
            fault_injection.reached("revision.running")
        else:
            await apps.set_status(deployment.app, _status(outcome, running), deployment.epoch)
        if outcome.reverted_overrides:
            app = await apps.get(deployment.app)
            last = await self._store.facts.revision(app.name, app.revision)
            before = last.settings if last else AppOverrides()
            await apps.set_settings(app.name, as_before(app.settings, before, outcome.reverted_overrides))

    def _addresses(self, running: list[Instance], services: list[Service]) -> dict[str, str]:
        """Of what the instances publish themselves, and of what the gateway does for them."""
        direct = [(i.component, "http", port.host_port) for i in running for port in i.ports]
        there = {i.component for i in running}
        served = [
            (s.component, "http" if s.protocol in HTTP_PROTOCOLS else s.protocol, s.host_port)
            for s in services
            if s.component in there
        ]
        return {
            component: f"{scheme}://{self._host}:{port}" for component, scheme, port in (*direct, *served) if port
        }

    async def _tell(self, deployment: Deployment, kind: str, message: str) -> None:
        data = {"trace": deployment.trace} if deployment.trace else {}
        event = Event(time=self._clock(), app=deployment.app, kind=kind, message=message, data=data)
        await self._store.facts.add_event(event)


def _status(outcome: FinishInput, running: list[Instance]) -> AppStatus:
    if outcome.status == "succeeded":
        return "stopped" if outcome.kind == "stop" else "running"
    if outcome.status == "failed":
        return "failed"
    if outcome.deployment.previous_revision:
        return "running" if running else "stopped"
    # It never ran. What the change had made goes, if need be when its provider is back; what was there before stays.
    return "failed" if running and not outcome.progress.revision else "stopped"
