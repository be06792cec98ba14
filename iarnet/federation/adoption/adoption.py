"""Finding the applications of lost controllers, and taking control of one (decision 0110)."""

import asyncio
from collections.abc import Iterable, Iterator
from contextlib import suppress

from pydantic import ValidationError

from iarnet.errors import AlreadyExists, Conflict, Forbidden, IarnetError, NotFound, StaleEpoch
from iarnet.federation.adoption.app_state import list_git_credentials, list_secret_names, translate_state
from iarnet.federation.adoption.context import ControlContext
from iarnet.federation.adoption.exchange import RecordExchange
from iarnet.federation.adoption.records import open_record, sign_record, verify_record
from iarnet.models.access import Resource
from iarnet.models.app import AppEvent
from iarnet.models.control import (
    LIST_RECORDS,
    AdoptableApp,
    AdoptRequest,
    AdoptResult,
    AppState,
    ControlClaim,
    ControlEntry,
    ControlRecord,
    RecordedProvider,
    RecordList,
    RecordQuery,
    derive_adoption_epoch,
)
from iarnet.models.deployment import Deployment
from iarnet.models.network import LIVE_STATUSES
from iarnet.models.peer_workloads import find_component_refusal
from iarnet.models.provider import ProviderHealth, ProviderInfo, ProviderState
from iarnet.models.resources import ProviderLimits
from iarnet.network.base import SealingCredentials
from iarnet.providers.peer.candidates import describe_adopted_provider
from iarnet.providers.peer.secrets import list_secret_names as list_spec_secrets
from iarnet.secrets.base import (
    app_secret_prefix,
    find_secret_app,
    is_reserved_secret,
    qualify_secret_name,
    split_secret_name,
)

_CALL_TIMEOUT_S = 10.0
_MAX_CONCURRENT_CALLS = 32
_PROVIDER_TIMEOUT_S = 20.0
_PROVIDER_POLL_INTERVAL_S = 0.2


class AdoptionService:
    """Adopts applications on the node `node`, whose owner label is `owner`."""

    def __init__(self, context: ControlContext, exchange: RecordExchange, *, node: str, owner: str) -> None:
        self._context = context
        self._exchange = exchange
        self._node = node
        self._owner = owner

    async def list_apps(self) -> list[AdoptableApp]:
        """Ask the live members for the applications of other controllers. Raises `Forbidden` on a non-admin node."""
        credentials = self._require_admin()
        claims = (record.claim for record in await self._collect_records(credentials, RecordQuery()))
        return [
            AdoptableApp(
                app=claim.app,
                origin=claim.origin_name,
                origin_id=claim.origin_id,
                controller=claim.controller_name,
                revision=claim.revision,
                is_adoptable=not self._is_live(claim.controller_id),
            )
            for claim in claims
            if not claim.is_deleted and claim.controller_id != credentials.member.id
        ]

    async def adopt(self, request: AdoptRequest, *, actor: str, run_id: str) -> AdoptResult:
        """Store an application as this node's, and tell the members. A repeated call completes an interrupted one.

        Raises:
            Forbidden: This node is not an admin node.
            NotFound: No live member has a record of the application.
            AlreadyExists: This node has an application, a volume or a secret with a name that it needs.
            Conflict: The controller is alive, the name is ambiguous, or the application could not be healed here.
            StaleEpoch: Another admin node has adopted it at the same time.
        """
        await self._context.host.wait_for_network()
        credentials = self._require_admin()
        entries = (each for each in self._context.table.list_entries() if each.is_adopted_here)
        entry = next((each for each in entries if _is_selected(each.claim, request)), None)
        if entry is None or not await self._has_app(request.app):
            entry = await self._import(credentials, request, actor, run_id)
        claim = entry.claim
        await self._context.leases.transfer(claim)
        await self._exchange.deliver(claim.key)
        if (current := self._context.table.find(claim.key)) and not current.is_adopted_here:
            winner = current.claim.controller_name
            message = f"{claim.app} was adopted by node {winner} at the same time."
            raise StaleEpoch(message, where=claim.app, hint=f"Manage it on {winner}.")
        await self._context.host.attach_providers(claim.origin_id)
        await self._wait_for_providers(claim.app, credentials.member.id)
        return AdoptResult(
            app=claim.app,
            origin=claim.origin_name,
            revision=claim.revision,
            source=(await self._context.store.apps.get(claim.app)).git.url,
            missing_secrets=entry.missing_secrets,
            notes=entry.notes,
        )

    async def check_record(self, record: ControlRecord) -> None:
        """Raise the error with which the adoption of a record's application would be refused."""
        credentials = self._require_admin()
        await self._require_free_name(record.claim.app)
        self._require_healable(open_record(credentials, record), credentials.member.id)

    async def _import(
        self, credentials: SealingCredentials, request: AdoptRequest, actor: str, run_id: str
    ) -> ControlEntry:
        member = credentials.member
        await self._require_free_name(request.app)
        record = await self._find_record(credentials, request)
        previous, recorded = record.claim, open_record(credentials, record)
        self._require_healable(recorded, member.id)
        last = next(iter(await self._context.store.deployments.list(request.app, limit=1)), None)
        epoch = derive_adoption_epoch(max(previous.epoch, recorded.app.epoch, last.epoch if last else 0), member.id)
        known = [state.info for state in await self._context.store.providers.list_states()]
        providers = {
            each.state.info.id: self._describe_provider(each, previous.origin_id, member.id, known)
            for each in recorded.providers
        }
        state = translate_state(recorded, providers, owner=self._owner, epoch=epoch)
        project = await self._select_project(request)
        missing = {*await self._restore_secrets(recorded, previous, project), *list_git_credentials(recorded)}
        claim = previous.model_copy(
            update={"controller_id": member.id, "controller_name": member.name, "epoch": epoch, "version": 0}
        )
        entry = ControlEntry(
            record=sign_record(credentials, claim, state),
            role="controller",
            is_origin=claim.origin_id == member.id,
            holders=tuple(sorted({*(each.node_id for each in state.providers), *claim.witness_ids} - {member.id})),
            aliases=state.aliases,
            missing_secrets=tuple(sorted(missing)),
            notes=tuple(_describe_losses(recorded)),
        )
        now, number = self._context.clock(), last.number + 1 if last else 1
        deployment = Deployment(
            id=f"{claim.app}.{number}",
            app=claim.app,
            number=number,
            epoch=epoch,
            cause="stop" if state.app.status == "stopped" else "recover",
            workflow_id=f"adopt.{claim.app}",
            run_id=run_id,
            node=self._node,
            actor=actor,
            status="succeeded",
            revision=state.app.revision,
            previous_revision=state.app.revision,
            started_at=now,
            finished_at=now,
        )
        async with self._context.table.lock:
            if (current := self._context.table.find(claim.key)) and current.claim.supersedes(previous):
                message = f"Node {current.claim.controller_name} has changed the control of {claim.app} meanwhile."
                raise StaleEpoch(message, where=claim.app, hint="See `iarnet apps adoptable`.")
            await self._context.store.controls.import_app(entry, state, deployment, project)
            await self._context.table.save(entry)
        message = f"adopted revision {claim.revision} from node {previous.controller_name}"
        await self._context.store.events.add(
            AppEvent(time=now, app=claim.app, kind="app.adopted", actor=actor, message=message)
        )
        return entry

    async def _wait_for_providers(self, app: str, own_id: str) -> None:
        """Wait a while for the providers of live members. Healing would move their instances if they seemed lost."""
        used = {instance.provider_id for instance in await self._context.store.instances.list(app=app)}
        with suppress(TimeoutError):
            async with asyncio.timeout(_PROVIDER_TIMEOUT_S):
                while any(  # noqa: ASYNC110 - the monitors write to the store
                    state.info.id in used
                    and state.status != "active"
                    and (state.info.node_id == own_id or self._is_live(state.info.node_id))
                    for state in await self._context.store.providers.list_states()
                ):
                    await asyncio.sleep(_PROVIDER_POLL_INTERVAL_S)

    async def _find_record(self, credentials: SealingCredentials, request: AdoptRequest) -> ControlRecord:
        """Return the application's newest record with its state, if its controller is lost."""
        app = request.app
        found = (record.claim for record in await self._collect_records(credentials, RecordQuery(app=app)))
        claims = [claim for claim in found if _is_selected(claim, request) and not claim.is_deleted]
        if len(claims) > 1:
            origins = ", ".join(sorted(claim.origin_name for claim in claims))
            message = f"Several nodes have deployed an application named {app}: {origins}."
            raise Conflict(message, where=app, hint=f"Run `iarnet apps adopt {app} --origin NODE`.")
        query = RecordQuery(app=app, origin_id=claims[0].origin_id) if claims else None
        record = next(iter(await self._collect_records(credentials, query)), None) if query else None
        if record and self._is_live(record.claim.controller_id):
            name = record.claim.controller_name
            raise Conflict(
                f"Node {name} controls {app} and is running.",
                where=app,
                hint=f"Manage it there. If {name} has just failed, "
                "wait until `iarnet network peers ls` lists it as dead.",
            )
        if record is None or not record.sealed_state:
            raise NotFound(
                f"No running member has the state of an application named {app}.",
                where=app,
                hint="See `iarnet apps adoptable`. Only the members on which an application runs keep its state.",
            )
        return record

    async def _collect_records(self, credentials: SealingCredentials, query: RecordQuery) -> list[ControlRecord]:
        """Return the newest authentic record of each application. A member that fails or lies is ignored."""
        slots, payload = asyncio.Semaphore(_MAX_CONCURRENT_CALLS), query.model_dump_json().encode()

        async def ask(node_id: str) -> tuple[ControlRecord, ...]:
            with suppress(IarnetError, ValidationError):
                async with slots:
                    reply = await self._context.calls.call(node_id, LIST_RECORDS, payload, timeout_s=_CALL_TIMEOUT_S)
                return RecordList.model_validate_json(reply).records
            return ()

        members = [peer.info.id for peer in self._context.host.list_peers() if peer.status == "alive"]
        newest: dict[tuple[str, str], ControlRecord] = {}
        for records in await asyncio.gather(*map(ask, [credentials.member.id, *members])):
            for record in records:
                claim, known = record.claim, newest.get(record.claim.key)
                is_asked = query.app in (None, claim.app) and query.origin_id in (None, claim.origin_id)
                if is_asked and (known is None or _is_better(record, known)):
                    with suppress(IarnetError):
                        # The applications of an excluded node are the ones that need a new controller.
                        verify_record(credentials, record, allow_retired=True)
                        newest[claim.key] = record
        return sorted(newest.values(), key=lambda record: (record.claim.app, record.claim.origin_name))

    async def _require_free_name(self, app: str) -> None:
        if await self._has_app(app):
            hint = f"Delete it first, or adopt {app} on another admin node."
            raise AlreadyExists(f"This node already has an application named {app}.", where=app, hint=hint)
        if await self._context.store.resources.find(app):
            hint = f"Delete it with `iarnet resources rm {app}`, or adopt {app} on another admin node."
            raise AlreadyExists(f"This node already has a resource named {app}.", where=app, hint=hint)
        if await self._context.store.volumes.list(app):
            raise AlreadyExists(
                f"This node keeps volumes of an earlier application named {app}.",
                where=app,
                hint=f"Delete them first (see `iarnet volumes ls`), or adopt {app} on another admin node.",
            )

    def _require_healable(self, state: AppState, own_id: str) -> None:
        """Refuse an application that the first healing change would fail on or rearrange."""
        app, components = state.app.name, {c.name: c for c in state.revision.components}
        for component in components.values():
            if refusal := find_component_refusal(component):
                raise Conflict(
                    f"{component.name} needs {refusal.request}, which only the node that deployed {app} may run.",
                    where=f"{component.name}.{refusal.field}",
                    hint="Restore that node, or deploy the application anew.",
                )
        uses_secrets = {name for name, component in components.items() if component.secret_names}
        used = {each.instance.provider_id for each in state.instances if each.spec.component in uses_secrets}
        owners = (p for p in state.providers if p.state.info.id in used and p.node_id != own_id)
        if untrusted := sorted({p.node_name for p in owners if not self._is_trusted(p, own_id)}):
            raise Conflict(
                f"{app} uses secrets on nodes that this node does not trust with secrets: {', '.join(untrusted)}.",
                where="network.trust",
                hint=f"Run `iarnet network trust add {untrusted[0]}` first.",
            )

    async def _restore_secrets(self, state: AppState, claim: ControlClaim, project: str) -> list[str]:
        """Store the recorded secrets, and return the names of those without a value.

        This node's own secrets are never replaced, and a record cannot gain access to one by naming it.
        """
        app = state.app.name
        names = list_secret_names(state.app, state.revision)
        names |= {name for each in state.instances for name in list_spec_secrets(each.spec)}
        names |= {name for name in state.secrets if name.startswith(f"{app_secret_prefix(app)}/")}
        # Even one that does not exist yet: this node would later use the record's value, or disclose its own.
        if reserved := sorted(name for name in names if is_reserved_secret(name, app)):
            raise Conflict(
                f"{app} uses a secret named {reserved[0]}, and that name is reserved on this node.",
                where=reserved[0],
                hint="Restore the controller, or deploy the application anew.",
            )
        self._require_project_secrets(app, project, names)
        known = self._context.table.find(claim.key)
        yielded = known is not None and known.role == "yielded"
        for name in sorted(names):
            secret, is_own = state.secrets.get(name), name.startswith(f"{app_secret_prefix(app)}/")
            exists = await self._context.secrets.get_version(name) and not (is_own and yielded)
            if exists and not (secret and secret.value == await self._context.secrets.get(name)):
                raise AlreadyExists(
                    f"{app} uses a secret named {name}, and this node has a different one with that name.",
                    where=name,
                    hint=f"Remove it with `iarnet env secrets rm {name}`, or adopt {app} on another admin node.",
                )
        for name in sorted(names):
            if (secret := state.secrets.get(name)) and (
                name.startswith(f"{app_secret_prefix(app)}/") or not await self._context.secrets.get_version(name)
            ):
                await self._context.secrets.restore(name, secret.value, secret.version)
        return [name for name in names if not state.secrets.get(name)]

    async def _select_project(self, request: AdoptRequest) -> str:
        """Return the project that the application joins. The old controller has no say in that."""
        projects = self._context.store.projects
        owner = await projects.find_project(Resource(kind="app", name=request.app))
        return owner or (await projects.get(request.project)).name

    def _require_project_secrets(self, app: str, project: str, names: Iterable[str]) -> None:
        """Refuse secrets outside the project that the application joins. Renaming one would replace its instances."""
        for stored in sorted(each for each in names if find_secret_app(each) is None):
            owner, name = split_secret_name(stored)
            if owner != project or qualify_secret_name(owner, name) != stored:
                raise Conflict(
                    f"{app} uses the secret {name} of the project {owner}, but would join the project {project}.",
                    where=name,
                    hint="Create that project here if necessary, "
                    f"and run `iarnet apps adopt {app} --project {owner}`.",
                )

    def _describe_provider(
        self, provider: RecordedProvider, origin_id: str, own_id: str, known: list[ProviderInfo]
    ) -> ProviderState:
        """Return a provider's state until its monitor has measured it."""
        info = provider.state.info.model_copy(
            update={"home": self._node, "trusted_with_secrets": self._is_trusted(provider, own_id)}
        )
        info = describe_adopted_provider(
            info, provider.node_id, provider.node_name, provider.provider_id, origin_id=origin_id, known=known
        )
        is_live = provider.node_id == own_id or self._is_live(provider.node_id)
        health = ProviderHealth(reachable=is_live, problem="" if is_live else f"Node {provider.node_name} is lost.")
        changes = {"info": info, "status": "active" if is_live else "unreachable", "health": health}
        return provider.state.model_copy(
            update=changes | {"limits": ProviderLimits(), "seen_at": self._context.clock(), "is_advertised": False}
        )

    def _is_trusted(self, provider: RecordedProvider, own_id: str) -> bool:
        names = (peer.info.name for peer in self._context.host.list_peers() if peer.info.id == provider.node_id)
        name = next(names, provider.node_name)
        return provider.node_id == own_id or self._context.host.is_trusted_with_secrets(provider.node_id, name)

    def _is_live(self, node_id: str) -> bool:
        return any(
            peer.info.id == node_id and peer.status in LIVE_STATUSES for peer in self._context.host.list_peers()
        )

    async def _has_app(self, name: str) -> bool:
        with suppress(NotFound):
            return bool(await self._context.store.apps.get(name))
        return False

    def _require_admin(self) -> SealingCredentials:
        credentials = self._context.host.get_credentials()
        if credentials is None or not credentials.member.admin:
            raise Forbidden(
                f"Node {self._node} is not an admin node of a network, so it cannot adopt applications.",
                where=self._node,
                hint="Use the node that created the network, "
                "or one that joined with `iarnet network tokens create --admin`.",
            )
        if not self._exchange.publishes:
            message = f"Node {self._node} shares its database with other nodes, so it cannot adopt applications."
            raise Conflict(message, where=self._node, hint="Use an admin node with a database of its own.")
        return credentials


def _is_selected(claim: ControlClaim, request: AdoptRequest) -> bool:
    return claim.app == request.app and request.origin in ("", claim.origin_id, claim.origin_name)


def _is_better(record: ControlRecord, known: ControlRecord) -> bool:
    return record.claim.supersedes(known.claim) or (record.claim == known.claim and bool(record.sealed_state))


def _describe_losses(state: AppState) -> Iterator[str]:
    if state.app.git.declaration:
        yield (
            f"{state.app.name} was a resource, and is an ordinary application here. Its type, bindings and backups "
            f"are not recovered. Schedule backups with `iarnet backups schedules set {state.app.name}`."
        )
    if state.app.git.is_upload:
        yield f"The uploaded code is not recovered. Upload it again with `iarnet deploy . -a {state.app.name}`."
    for host in state.domains:
        yield f"The domain {host} was served by the lost controller, and is not recovered."
    if any(endpoint.revision is None for endpoint in state.endpoints):
        yield "External endpoints are not recovered."
    if any(source.edit for source in state.sources):
        app = state.app.name
        yield (
            f"{app} runs edits that are not in its Git repository, and the next deployment replaces them. "
            f"Export them with `iarnet apps code patch {app} --at deployed`."
        )
    if state.undeployed_edit:
        yield f"The edits up to commit {state.undeployed_edit[:12]} are not recovered, unless they were deployed."
    if credentials := sorted(list_git_credentials(state)):
        yield f"To fetch the source, store {credentials[0]} and pass --credential to the next deployment."
