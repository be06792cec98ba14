"""Collects the responses and logs of the components of a deployment, and diagnoses them."""

import asyncio
from collections.abc import Mapping, Sequence
from dataclasses import replace
from functools import partial

import httpx

from iarnet.analysis.service.cache import find_analysis
from iarnet.apps.smoke_test.diagnosis import Observation, diagnose, speaks_http
from iarnet.apps.smoke_test.transport import Connector, SingleServerTransport, connect_address
from iarnet.apps.smoke_test.visit import Fetched, visit_site
from iarnet.errors import IarnetError, ProviderRefused
from iarnet.models.activity_io import SmokeTestInput, SmokeTestResult
from iarnet.models.analysis import AnalysisWarning
from iarnet.models.app import Revision
from iarnet.models.component import Component
from iarnet.models.instance import Instance, LogQuery
from iarnet.models.problem import Problem
from iarnet.models.variables import get_analysis_variables
from iarnet.planning.instance_problems import list_instance_problems
from iarnet.planning.public_urls import https_urls_by_port
from iarnet.providers.base import Providers
from iarnet.providers.capabilities import require_port_forwarding
from iarnet.secrets.base import SecretStore
from iarnet.store.base import Clock, Store
from iarnet.traffic.published_ports import PublishedPort, load_published_ports

_CONCURRENCY = 8
_LOG_LINES = 500
_LOG_TIMEOUT_S = 10.0
# A server that has not answered HTTP before may speak another protocol, and never answer.
_RESPONSE_TIMEOUT_S, _UNKNOWN_PROTOCOL_TIMEOUT_S = 20.0, 3.0
# A worker counts as healthy after a second, before a task queue has imported its code.
_WORKER_UPTIME_S = 5.0
_SIGN_IN_PATHS = {"django": "/admin/login/"}


class SmokeTester:
    """Requests the first pages of new instances, and reads their logs."""

    def __init__(
        self, store: Store, providers: Providers, secrets: SecretStore, clock: Clock, https_port: int
    ) -> None:
        self._store = store
        self._providers = providers
        self._secrets = secrets
        self._clock = clock
        self._https_port = https_port

    async def run(self, test: SmokeTestInput) -> SmokeTestResult:
        """Test one instance of each component. One that cannot be tested gets a note, and keeps its problems."""
        app = test.deployment.app
        revision = await self._store.revisions.get(app, test.revision)
        assert revision is not None, "a deployed revision is stored"
        instances = sorted(await self._store.instances.list(app=app), key=lambda i: (i.revision, -i.replica))
        newest = {each.component: each for each in instances if each.state == "running"}
        ports = [each for each in await load_published_ports(self._store, app) if each.scheme == "http"]
        known, limit = (await self._store.apps.get(app)).problems, asyncio.Semaphore(_CONCURRENCY)
        observe = partial(
            Observation,
            revision=revision,
            addresses=[httpx.URL(each.url) for each in ports],
            warnings=await self._load_warnings(revision),
            redact=await self._secrets.load_app_redactor(app),
        )

        async def examine(component: Component) -> tuple[Sequence[Problem], str]:
            async with limit:
                problems, note = await self._examine(observe(component=component), newest, ports, test)
            return problems or [each for each in known if note and each.component == component.name], note

        tested = [each for each in revision.components if each.name in test.components and each.name in newest]
        results = await asyncio.gather(*map(examine, tested))
        return SmokeTestResult(
            problems=tuple(problem for problems, _ in results for problem in problems),
            instance_problems=tuple(list_instance_problems(revision, await self._store.instances.list(app=app))),
            notes=tuple(note for _, note in results if note),
        )

    async def _load_warnings(self, revision: Revision) -> Sequence[AnalysisWarning]:
        source = await self._store.revisions.get_source(revision.app, revision.commit)
        analysis = source and await find_analysis(self._store, source, get_analysis_variables(revision.settings))
        return analysis.warnings if analysis else ()

    async def _examine(
        self, seen: Observation, newest: Mapping[str, Instance], ports: Sequence[PublishedPort], test: SmokeTestInput
    ) -> tuple[list[Problem], str]:
        """Return a component's problems, and a note if its pages or its log could not be read."""
        component, instance, note = seen.component, newest[seen.component.name], ""
        if component.kind == "worker" and component.framework and instance.started_at:
            uptime_s = (self._clock() - instance.started_at).total_seconds()
            await asyncio.sleep(_WORKER_UPTIME_S - min(max(uptime_s, 0), _WORKER_UPTIME_S))
        try:
            seen = replace(seen, pages=await self._visit(component, instance, ports))
        except (IarnetError, httpx.RequestError) as error:
            note = f"The smoke test could not request the pages of {component.name}: {error}"
        try:
            async with asyncio.timeout(_LOG_TIMEOUT_S):
                provider = self._providers.get(instance.provider_id)
                lines = [line async for line in provider.logs(instance.name, LogQuery(tail=_LOG_LINES))]
        except (IarnetError, TimeoutError) as error:
            lines, note = (
                [],
                f"The smoke test could not read the log of {component.name}: {str(error) or 'timed out'}",
            )
        if test.has_changes and instance.epoch < test.deployment.epoch:
            outdated = [each for each in lines if each.time and each.time < test.deployment.started_at]
            seen = replace(seen, outdated_lines=len(outdated))
        seen = replace(seen, log=seen.redact("\n".join(each.text for each in lines)).split("\n"))
        return await asyncio.to_thread(diagnose, seen), seen.redact(note)

    async def _visit(self, component: Component, instance: Instance, ports: Sequence[PublishedPort]) -> list[Fetched]:
        """Request the pages of a component that has an address. Raises `httpx.RequestError` if it is out of reach."""
        timeout_s = _RESPONSE_TIMEOUT_S if speaks_http(component) else _UNKNOWN_PROTOCOL_TIMEOUT_S
        sign_in_path = _SIGN_IN_PATHS.get(component.framework or "", "/login")
        pages: list[Fetched] = []
        for url, connect in await self._locate(component, instance, ports):
            transport = SingleServerTransport(connect, timeout_s=timeout_s)
            pages = await visit_site(transport, url, sign_in_path=sign_in_path)
            if not isinstance(pages[0].error, httpx.ConnectError):
                break
        error = pages[0].error if pages else None
        if error and speaks_http(component) and not isinstance(error, httpx.TimeoutException):
            raise error
        return pages

    async def _locate(
        self, component: Component, instance: Instance, ports: Sequence[PublishedPort]
    ) -> list[tuple[str, Connector]]:
        """Return the URL that a component's users have with each way to its new instance, the best one first."""
        http = [each for each in component.ports if each.protocol == "http"]
        urls = https_urls_by_port(component, await self._store.domains.list(instance.app), self._https_port)
        published = next((each for each in ports if each.component == component.name), None)
        provider = self._providers.get(instance.provider_id)
        sites: list[tuple[str, Connector]] = []
        for port in http if provider.info.capabilities.port_forwarding else ():
            if url := urls.get(port.port) or (published.url if published and port.publish != "no" else ""):
                # Unlike the gateway, this leads to the new revision in a rollout, and past NAT and firewall rules.
                sites.append((url, partial(require_port_forwarding(provider).connect, instance.name, port.port)))
                break
        # A cluster may deny forwarding, which also misses a server that listens only on its pod's address.
        if not (http and published and published.provider) or (
            sites and not provider.info.capabilities.native_services
        ):
            return sites
        # A peer chooses its own address, which could lead these requests anywhere.
        if not published.provider.node_id:
            host = published.host_ip or published.provider.host
            sites.append((published.url, partial(connect_address, host, published.port)))
        if not sites:
            raise ProviderRefused(f"{instance.provider_id} cannot forward ports.")
        return sites
