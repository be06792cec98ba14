"""Activities that record the start and the result of a change in the store."""

import asyncio
from collections.abc import Awaitable, Callable
from contextlib import suppress

from temporalio import activity

from activities.rollouts import settle_rollout
from iarnet.analysis.service.base import is_analysis_current
from iarnet.analysis.service.cache import find_analysis
from iarnet.apps.default_domains import DefaultDomains
from iarnet.apps.environments.preview_databases import needs_databases
from iarnet.apps.prepare.revisions import revert_overrides
from iarnet.data.resources.hints import adapt_failure
from iarnet.errors import (
    ConfirmationRequired,
    GatewayError,
    NotFound,
    ProviderUnavailable,
    QuotaExceeded,
    ResetRefused,
    RolloutRefused,
    StopUnconfirmed,
    VolumeUnavailable,
)
from iarnet.models.activity_io import BeginChangeInput, FinishChangeInput
from iarnet.models.app import AppEvent, AppOverrides, AppStatus, Revision
from iarnet.models.deployment import Deployment, DeploymentFailure, StartedDeployment
from iarnet.models.domains import BaseDomain
from iarnet.models.instance import Instance
from iarnet.models.plan import WARNING_PREFIX
from iarnet.models.problem import Problem
from iarnet.models.workflow_io import AnalyzeRequest, ChangeRequest, ChangeResult
from iarnet.monitoring.waiting_components import load_waiting_components
from iarnet.planning.instance_problems import list_app_problems
from iarnet.planning.override_merge import get_requested_variables
from iarnet.planning.retry_request import build_reset_request, is_maintenance
from iarnet.runtime import fault_injection
from iarnet.runtime.tracing import get_trace_id
from iarnet.store.base import Clock, Store
from iarnet.traffic.gateway.base import Gateway
from iarnet.traffic.gateway.noop import NoopGateway
from iarnet.traffic.published_ports import (
    PublishedPort,
    PublishedPortChecker,
    load_entry_providers,
    load_published_ports,
)

_CERTIFICATE_WAIT_S = 10.0
_REPLICATION_WAIT_S = 3.0
_REFUSAL_CODES = (QuotaExceeded.__name__, RolloutRefused.__name__)


class DeploymentRecordActivities:
    """Activities that maintain deployment records.

    Args:
        node: The node's name.
        on_domain_removed: Called with each domain of a deleted application.
        gateway: Queried for the ports that it failed to bind.
        diagnose: Returns the problems in the log of a failed instance.
        replicate: Sends the state of the named application to the nodes that could adopt it.
    """

    def __init__(
        self,
        store: Store,
        node: str,
        clock: Clock,
        on_domain_removed: Callable[[str], Awaitable[None]],
        gateway: Gateway | None = None,
        base_domain: BaseDomain | None = None,
        diagnose: Callable[[Revision, DeploymentFailure], tuple[Problem, ...]] = lambda *_: (),
        replicate: Callable[[str], Awaitable[None]] | None = None,
    ) -> None:
        self._replicate = replicate
        self._diagnose = diagnose
        self._default_domains = DefaultDomains(store, on_domain_removed, base_domain)
        self._store = store
        self._node = node
        self._port_checker = PublishedPortChecker()
        self._clock = clock
        self._on_domain_removed = on_domain_removed
        self._gateway = gateway or NoopGateway()

    @activity.defn
    async def begin_change(self, begin: BeginChangeInput) -> StartedDeployment:
        """Increment the application's epoch and record the deployment. Idempotent per workflow run."""
        deployment = await self._store.deployments.begin(
            begin.model_copy(update={"node": self._node, "trace": get_trace_id()})
        )
        fault_injection.crash_if_fault_armed("deployment.begun")
        await self._add_event(deployment, "change.started", f"{begin.cause}: deployment {deployment.id} started")
        is_needed = not deployment.previous_revision and await needs_databases(self._store, begin.app)
        return StartedDeployment(**dict(deployment), needs_databases=is_needed)

    @activity.defn
    async def plan_retry(self, run_id: str) -> ChangeRequest:
        """Return the request that retries the deployment of a run which was reset.

        Raises:
            ResetRefused: The run has no failed deployment, or a retry would undo a later change.
        """
        deployments = self._store.deployments
        failed = await deployments.find_by_run(run_id)
        request = await deployments.get_request(failed.id) if failed else None
        if failed is None or request is None:
            raise ResetRefused("The node has no deployment of this run.", where=run_id, hint="Run `iarnet deploy`.")
        app = failed.app
        hint = f"See `iarnet deployments ls {app}`, then run `iarnet retry {app}` or `iarnet deploy {app}`."
        if failed.status == "succeeded":
            raise ResetRefused(f"Deployment {failed.id} succeeded, so it needs no retry.", where=app, hint=hint)
        pending = (await self._store.apps.get(app)).settings.pending if await self._app_exists(app) else ()
        retry = build_reset_request(request, failed, pending)
        (newest,) = await deployments.list(app, limit=1)
        for later in await deployments.list(app, limit=newest.number - failed.number):
            if later.number <= failed.number or (is_maintenance(later) and not is_maintenance(failed)):
                continue
            if later.status == "succeeded" or await deployments.get_request(later.id) != retry:
                message = f"A retry of deployment {failed.id} would undo the later change {later.id} ({later.cause})."
                raise ResetRefused(message, where=app, hint=hint)
        return retry

    @activity.defn
    async def get_analyzed_commit(self, request: AnalyzeRequest) -> str:
        """Return the requested commit (default: the latest) if its analysis is current, else ""."""
        source = await self._store.revisions.get_source(request.app, request.commit)
        if source is None:
            return ""
        variables = get_requested_variables((await self._store.apps.get(request.app)).settings, request)
        analysis = await find_analysis(self._store, source, variables)
        return source.commit if analysis and is_analysis_current(analysis) else ""

    @activity.defn
    async def finish_change(self, finish: FinishChangeInput) -> ChangeResult:
        """Record the application's state, then the deployment's result, then release unused resources.

        The order matters: a client that sees the result may immediately start a change based on the application's
        state.
        """
        deployment = finish.deployment
        if finish.failure and finish.kind == "deploy" and await self._store.resources.find(deployment.app):
            failure = adapt_failure(finish.failure, deployment.app)
            progress = finish.progress.model_copy(update={"failure": failure})
            finish = finish.model_copy(update={"failure": failure, "progress": progress})
        is_deleted = finish.kind == "delete" and finish.status == "succeeded"
        domains = await self._store.domains.list(deployment.app)
        running = await self._store.instances.list(app=deployment.app)
        is_deployed = (finish.kind, finish.status) == ("deploy", "succeeded")
        if is_deployed and any(each.url for each in domains):
            await self._wait_for_certificates(deployment.app)
        rollout = ""
        if app_exists := not is_deleted and await self._app_exists(deployment.app):
            await self._update_app(finish, running)
            rollout = await settle_rollout(self._store, self._gateway, finish, self._clock)
            if any(each.is_default for each in domains) and await self._default_domains.settle(deployment.app):
                with suppress(GatewayError, ProviderUnavailable):  # it catches up when it returns
                    await self._gateway.refresh(deployment.app)
        problems = await (self._record_problems(finish, running) if is_deployed else self._explain_failure(finish))
        progress = finish.progress.model_copy(update={"problems": problems})
        await self._store.deployments.finish(deployment.id, finish.status, progress, finish.failure)
        fault_injection.crash_if_fault_armed("deployment.finished")
        if app_exists:
            await self._release_unused(finish, running)
            await self._wait_for_replication(finish, running)
        if is_deleted:
            fault_injection.crash_if_fault_armed("app.deleted")
            for domain in domains:
                await self._on_domain_removed(domain.host)
        detail = f": {finish.failure.message}" if finish.failure else ""
        if problems and is_deployed:
            detail = ", with problems: " + " ".join(f"{each.component}: {each.message}" for each in problems)
        if leftovers := finish.progress.rollback_leftovers:
            detail += f"; not rolled back: {'; '.join(leftovers)}"
        await self._add_event(
            deployment, f"change.{finish.status}", f"deployment {deployment.id} {finish.status}{detail}"
        )
        published, address_notes = await self._select_addresses(deployment.app)
        urls, domain_notes = await self._select_urls(deployment.app) if domains and published else ({}, [])
        domain_notes += [
            f"{name} also answers without TLS at {p.url}" for name, p in published.items() if name in urls
        ]
        return ChangeResult(
            app=deployment.app,
            deployment_id=deployment.id,
            revision=finish.progress.revision,
            status=finish.status,
            addresses={component: urls.get(component, port.url) for component, port in published.items()},
            on_all_interfaces=tuple(port.url for port in published.values() if port.host_ip is None),
            duration_s=finish.duration_s,
            notes=(*finish.notes, *address_notes, *domain_notes, *await self._bind_error_notes(deployment.app)),
            problems=problems,
            rollout=rollout,
        )

    async def _wait_for_replication(self, finish: FinishChangeInput, running: list[Instance]) -> None:
        """Give other nodes a moment to receive a change before it is reported as done.

        Without its record, a standby would undo it, and an owner could not restart its instances after a reboot.
        """
        if self._replicate is None:
            return
        app = await self._store.apps.get(finish.deployment.app)
        revision = await self._store.revisions.get(app.name, app.revision)
        peers = {state.info.id for state in await self._store.providers.list_states() if state.info.node_id}
        if (revision and revision.witnesses) or any(each.provider_id in peers for each in running):
            with suppress(TimeoutError):
                async with asyncio.timeout(_REPLICATION_WAIT_S):
                    await self._replicate(app.name)

    async def _record_problems(self, finish: FinishChangeInput, running: list[Instance]) -> tuple[Problem, ...]:
        """Store the result of a successful deployment's smoke test, and return all of the application's problems."""
        app = await self._store.apps.get(finish.deployment.app)
        if finish.smoke_test and finish.smoke_test.problems != app.problems:
            await self._store.apps.set_problems(app.name, finish.smoke_test.problems, finish.deployment.epoch)
            app = app.model_copy(update={"problems": finish.smoke_test.problems})
        revision = await self._store.revisions.get(app.name, finish.progress.revision)
        return list_app_problems(app, revision, running) if revision else ()

    async def _explain_failure(self, finish: FinishChangeInput) -> tuple[Problem, ...]:
        """Return the problems that a strict deployment has failed on, or that the failed instance's log shows."""
        if finish.progress.problems or not (finish.failure and finish.failure.log):
            return finish.progress.problems
        revision = await self._store.revisions.get(finish.deployment.app, finish.progress.revision)
        return self._diagnose(revision, finish.failure) if revision else ()

    async def _wait_for_certificates(self, app: str) -> None:
        """Give new default domains a moment, so that the result can name them."""
        domains, deadline = self._store.domains, asyncio.get_running_loop().time() + _CERTIFICATE_WAIT_S
        while asyncio.get_running_loop().time() < deadline:
            hosts = [each.host for each in await domains.list(app) if each.url and not each.problem]
            if all([await domains.get_certificate(host) for host in hosts]):
                return
            await asyncio.sleep(0.25)

    async def _select_urls(self, app: str) -> tuple[dict[str, str], list[str]]:
        """Return the URL of each component under the base domain, and warnings about those that do not work."""
        urls, notes = {}, []
        for domain in (each for each in await self._store.domains.list(app) if each.url):
            problem = domain.problem or "Its certificate is still being issued."
            if await self._store.domains.get_certificate(domain.host):
                try:
                    problem = " ".join((await self._gateway.ingress_bind_errors()).values())
                except GatewayError as error:
                    problem = error.message
            if problem:
                notes.append(f"{WARNING_PREFIX}{domain.url} is not ready. {problem} See `iarnet domains ls`.")
            else:
                urls[domain.component] = domain.url
        return urls, notes

    async def _app_exists(self, name: str) -> bool:
        """Check whether the application exists. One created by an import is deleted if the import fails."""
        try:
            return bool(await self._store.apps.get(name))
        except NotFound:
            return False

    async def _bind_error_notes(self, app: str) -> list[str]:
        """List the addresses that the gateway failed to bind. Another process may respond there."""
        try:
            return [
                f"{service}: {error}" for service, error in (await self._gateway.service_bind_errors(app)).items()
            ]
        except GatewayError:
            return []  # a change that needs the gateway has already failed with this error

    async def _release_unused(self, finish: FinishChangeInput, running: list[Instance]) -> None:
        """Release unused reservations of this and interrupted earlier changes, and leases of removed instances.

        An application that has run before keeps its host ports, even while stopped.
        """
        deployment = finish.deployment
        existing = {instance.name for instance in running}
        leases = await self._store.ledger.list_leases(app=deployment.app)
        unused = [x.id for x in leases if x.state == "reserved" and x.epoch <= deployment.epoch]
        orphaned = [x.id for x in leases if x.state == "active" and x.instance not in existing]
        if unused or orphaned:
            await self._store.ledger.release([*unused, *orphaned])
        if finish.status == "succeeded":
            await self._release_moved_ports(deployment.app, running)
            return
        app = await self._store.apps.get(deployment.app)
        if not (running or app.revision):
            await self._store.ledger.release_ports(deployment.app)

    async def _release_moved_ports(self, app: str, running: list[Instance]) -> None:
        """Release the host ports of components on the providers that neither run nor publish them any longer."""
        claims = await self._store.ledger.list_app_ports(app)
        services = await self._store.traffic.list_services(app)
        entries = await load_entry_providers(self._store, app, services)
        locations = {(instance.provider_id, instance.component) for instance in running}
        components = {component for _, component in locations}
        locations |= {(provider_id, component) for component, provider_id in entries.items()}
        locations |= {(service.provider_id, service.component) for service in services if service.host_port}
        holders = {(provider_id, key): (provider_id, key.partition("/")[0]) for provider_id, key in claims}
        moved = {claim for claim, holder in holders.items() if holder not in locations and holder[1] in components}
        if moved:
            await self._store.ledger.release_ports(app, keep=claims.keys() - moved)

    async def _update_app(self, finish: FinishChangeInput, running: list[Instance]) -> None:
        deployment = finish.deployment
        apps = self._store.apps
        if finish.status == "succeeded" and finish.kind == "deploy":
            revision = await self._store.revisions.get(deployment.app, finish.progress.revision)
            assert revision is not None, "a deployed revision is stored"
            await apps.set_running(deployment.app, revision.number, revision.commit, deployment.epoch)
            fault_injection.crash_if_fault_armed("revision.running")
        else:
            await apps.set_status(deployment.app, _app_status(finish, running), deployment.epoch)
            await self._record_added_volumes(finish, running)
        await self._report_waiting_components(finish)
        if finish.reverted_overrides:
            app = await apps.get(deployment.app)
            last = await self._store.revisions.get(app.name, app.revision)
            before = last.settings if last else AppOverrides()
            await apps.set_overrides(app.name, revert_overrides(app.settings, before, finish.reverted_overrides))

    async def _record_added_volumes(self, finish: FinishChangeInput, running: list[Instance]) -> None:
        """Record the revision that a rollback has deployed, if that is a copy with volumes for written data."""
        deployment, revisions = finish.deployment, self._store.revisions
        number = max((each.revision for each in running if each.epoch == deployment.epoch), default=0)
        if finish.status != "failed" and number > max(finish.progress.revision, deployment.previous_revision):
            copy = await revisions.get(deployment.app, number)
            previous = await revisions.get(deployment.app, deployment.previous_revision)
            if copy and previous and copy.components != previous.components:
                await self._store.apps.set_revision(deployment.app, number, deployment.epoch)

    async def _report_waiting_components(self, finish: FinishChangeInput) -> None:
        """Mark a deployed application as degraded if components wait for a provider, and say for which."""
        deployment = finish.deployment
        app = await self._store.apps.get(deployment.app)
        if finish.kind != "deploy" or app.status == "stopped":
            return
        waiting = await load_waiting_components(self._store, app.name, app.revision)
        if waiting:
            await self._store.apps.set_status(app.name, "degraded", deployment.epoch)
        for each in waiting:
            await self._add_event(deployment, "app.degraded", each.description)

    async def _select_addresses(self, app: str) -> tuple[dict[str, PublishedPort], list[str]]:
        """Return one published port per component, preferably one that works here, and notes on those that don't."""
        ports = await load_published_ports(self._store, app)
        problems = await self._port_checker.explain_unreachable(app, ports, self._gateway)
        worst_first = sorted(ports, key=lambda port: (port not in problems, port.is_entry, port.is_local))
        best = {port.component: port for port in worst_first}
        selected = {port.component: best[port.component] for port in ports}
        return selected, [problems[port] for port in selected.values() if port in problems]

    async def _add_event(self, deployment: Deployment, kind: str, message: str) -> None:
        data = {"trace": deployment.trace} if deployment.trace else {}
        event = AppEvent(
            time=self._clock(), app=deployment.app, kind=kind, actor=deployment.actor, message=message, data=data
        )
        await self._store.events.add(event)


def _app_status(finish: FinishChangeInput, running: list[Instance]) -> AppStatus:
    if finish.status == "succeeded":
        return "stopped" if finish.kind == "stop" else "running"
    is_unconfirmed = finish.failure is not None and finish.failure.code == ConfirmationRequired.__name__
    # Without a plan, nothing was changed.
    has_refusal = finish.failure is not None and finish.failure.code in _REFUSAL_CODES
    is_refused = (has_refusal or finish.deployment.cause == "autoscale") and not finish.progress.revision
    if finish.status == "failed" and not (is_unconfirmed or is_refused):
        # The instances stay with their data, and the health watch heals the application when the provider is back.
        codes = (VolumeUnavailable.__name__, StopUnconfirmed.__name__)
        is_waiting = finish.failure is not None and finish.failure.code in codes
        return "degraded" if is_waiting and running and finish.deployment.previous_revision else "failed"
    if finish.deployment.previous_revision:
        return "running" if running else "stopped"
    # The application never ran. Instances from this change are removed, at the latest when their provider is back.
    # Instances from before it remain.
    return "failed" if running and not finish.progress.revision else "stopped"
