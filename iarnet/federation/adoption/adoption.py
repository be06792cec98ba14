"""Finding the applications of lost controllers, and taking control of one (decision 0110)."""

import asyncio
import re
from collections.abc import Collection
from contextlib import suppress

from pydantic import ValidationError

from iarnet.data.resources.members import read_replacement_delay_s
from iarnet.errors import AlreadyExists, Conflict, Forbidden, IarnetError, InvalidInput, NotFound, StaleEpoch
from iarnet.federation.adoption.app_state import (
    list_bound_models,
    list_missing_git_credentials,
    omit_model_bindings,
    translate_state,
)
from iarnet.federation.adoption.context import ControlContext
from iarnet.federation.adoption.exchange import RecordExchange
from iarnet.federation.adoption.losses import list_losses
from iarnet.federation.adoption.records import open_record, sign_record, verify_record
from iarnet.federation.adoption.state_import import StateImport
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
    RecordedResource,
    RecordList,
    RecordQuery,
    derive_adoption_epoch,
)
from iarnet.models.deployment import Deployment
from iarnet.models.inference import ModelReplica
from iarnet.models.network import LIVE_STATUSES
from iarnet.models.peer_workloads import find_component_refusal
from iarnet.models.project import DEFAULT_PROJECT, PROJECT_NAME_PATTERN
from iarnet.models.provider import ProviderHealth, ProviderInfo, ProviderState
from iarnet.models.resources import ProviderLimits
from iarnet.network.base import SealingCredentials
from iarnet.network.compatibility import (
    encode_request,
)
from iarnet.planning.model_availability import select_unavailable_models
from iarnet.providers.peer.candidates import describe_adopted_provider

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
        others = (claim for claim in claims if not claim.is_deleted and claim.controller_id != credentials.member.id)
        return [await self._describe_app(credentials, claim) for claim in others]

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
        if entry.pending_import:
            entry = await self._complete_import(credentials, entry, actor)
        await self._context.leases.transfer(claim)
        await self._exchange.deliver(claim.key)
        if (current := self._context.table.find(claim.key)) and not current.is_adopted_here:
            winner = current.claim.controller_name
            message = f"{claim.app} was adopted by node {winner} at the same time."
            raise StaleEpoch(message, where=claim.app, hint=f"Manage it on {winner}.")
        await self._context.host.attach_providers(claim.origin_id)
        await self._context.host.watch_certificates(await self._context.store.domains.list(claim.app))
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
        await self._prepare_import(self._require_admin(), record)

    def read_patience_s(self, record: ControlRecord) -> float:
        """Return for how many seconds an application needs no controller: a database's members fail over alone."""
        with suppress(IarnetError):  # the adoption reports it
            if record.sealed_state and (resource := open_record(self._require_admin(), record).resource):
                return read_replacement_delay_s(self._context.catalog.get_type_of(resource), resource)
        return 0

    def follows_resource(self, record: ControlRecord) -> bool:
        """Return whether an application belongs with a resource that this node has adopted.

        A binding works only while one node controls both sides. That also holds for a client's other resources.
        """
        if not record.sealed_state or record.claim.is_deleted:
            return False
        credentials, entries = self._require_admin(), self._context.table.list_entries()
        adopted = {each.claim.key for each in entries if each.is_adopted_here and not each.claim.is_deleted}
        state = open_record(credentials, record)
        clients = (each.record for each in entries if each.claim.app in state.bound_apps and each.record.sealed_state)
        others = (_list_resource_keys(open_record(credentials, each)) for each in clients)
        siblings = {key for keys in others if record.claim.key in keys for key in keys} - {record.claim.key}
        return bool(adopted & (_list_resource_keys(state) | siblings))

    def list_unavailable_models(self, record: ControlRecord) -> list[str]:
        """Return the bound models of a record's application that this node could not call without its controller."""
        state = open_record(self._require_admin(), record)
        return select_unavailable_models(list_bound_models(state), self._list_remaining_replicas(record.claim))

    def trusts_controller(self, claim: ControlClaim) -> bool:
        """Return whether the signer of a claim is an admin node, or one that this node trusts with secrets."""
        host = self._context.host
        is_admin = any(peer.info.id == claim.controller_id and peer.info.is_admin for peer in host.list_peers())
        return bool(
            claim.epoch or is_admin or host.is_trusted_with_secrets(claim.controller_id, claim.controller_name)
        )

    def select_inherited_trust(self, nodes: Collection[str]) -> set[str]:
        """Select the node names and IDs that an earlier controller of an adopted application has trusted."""
        inherited = {id for entry in self._context.table.list_entries() for id in entry.trusted_nodes}
        return {node for node in nodes if self._resolve_nodes([node]) & inherited}

    async def withdraw_trust(self, nodes: Collection[str]) -> None:
        """Stop trusting members, given by name or ID, with the secrets of the adopted applications."""
        ids = self._resolve_nodes(nodes)
        async with self._context.table.lock:
            for entry in (each for each in self._context.table.list_entries() if ids & {*each.trusted_nodes}):
                kept = tuple(id for id in entry.trusted_nodes if id not in ids)
                await self._context.table.save(entry.model_copy(update={"trusted_nodes": kept}))

    def _list_losses(self, claim: ControlClaim, state: AppState) -> tuple[str, ...]:
        return list_losses(state, self._list_remaining_replicas(claim), is_trusted=self.trusts_controller(claim))

    def _list_remaining_replicas(self, claim: ControlClaim) -> list[ModelReplica]:
        return [each for each in self._context.host.list_replicas() if each.node != claim.controller_name]

    def _resolve_nodes(self, nodes: Collection[str]) -> set[str]:
        return {*nodes, *(peer.info.id for peer in self._context.host.list_peers() if peer.info.name in nodes)}

    async def _describe_app(self, credentials: SealingCredentials, claim: ControlClaim) -> AdoptableApp:
        refusal, notes, is_adoptable = "", tuple[str, ...](), not self._is_live(claim.controller_id)
        try:
            record = await self._fetch_record(credentials, claim.key)
            is_adoptable = is_adoptable or self.follows_resource(record)
            notes = self._list_losses(claim, open_record(credentials, record))
            await self._prepare_import(credentials, record)
        except IarnetError as error:
            refusal = f"{error.message} {error.hint}".strip()
        return AdoptableApp(
            app=claim.app,
            origin=claim.origin_name,
            origin_id=claim.origin_id,
            controller=claim.controller_name,
            revision=claim.revision,
            is_adoptable=is_adoptable,
            refusal=refusal,
            notes=notes,
        )

    async def _prepare_import(
        self, credentials: SealingCredentials, record: ControlRecord, selected: str | None = None
    ) -> tuple[StateImport, list[ControlClaim]]:
        """Make all checks of an adoption. Return its import, and the bound resources that must be adopted first."""
        claim, store = record.claim, self._context.store
        await self._require_free_name(claim.app)
        state = open_record(credentials, record)
        self._require_healable(state, credentials.member.id)
        for name in (each.spec.name for each in state.instances):
            if await store.instances.get_spec(name):
                hint = f"Delete its application first, or adopt {claim.app} on another admin node."
                raise AlreadyExists(f"This node already has an instance named {name}.", where=claim.app, hint=hint)
        known = self._context.table.find(claim.key)
        prepared = StateImport(
            self._context,
            state,
            await self._select_project(claim, state, selected),
            is_trusted=self.trusts_controller(claim),
            has_yielded=known is not None and known.role == "yielded",
        )
        await prepared.check()
        running = (each for each in state.bound_resources if each.resource.kind == "template")
        found = [await self._check_resource(credentials, claim, each, prepared.project, selected) for each in running]
        return prepared, [*filter(None, found)]

    async def _check_resource(
        self,
        credentials: SealingCredentials,
        claim: ControlClaim,
        bound: RecordedResource,
        project: str,
        selected: str | None,
    ) -> ControlClaim | None:
        """Check that a bound resource is or can be adopted into `project`. Return its claim if it is not yet."""
        name, key = bound.resource.name, (bound.origin_id, bound.resource.name)
        if not (claim.epoch or bound.origin_id == claim.origin_id):
            message = f"The recorded state of {claim.app} is bound to another node's resource."
            raise InvalidInput(message, where=name, hint="Check the node that sent the record.")
        entry, pending = self._context.table.find(key), None
        if entry and entry.is_adopted_here:
            joined = (await self._context.store.resources.get(name)).project
        else:
            record = await self._fetch_record(credentials, key)
            if record.claim.controller_id != claim.controller_id:
                controller = record.claim.controller_name
                message = f"{claim.app} is bound to {name}, which node {controller} controls."
                raise Conflict(message, where=name, hint=f"Adopt {claim.app} on {controller}.")
            if not (state := open_record(credentials, record)).resource or state.bound_resources:
                message = f"The recorded state of {claim.app} is bound to {name}, which is not a resource."
                raise InvalidInput(message, where=name, hint="Check the node that sent the record.")
            joined, pending = (await self._prepare_import(credentials, record, selected))[0].project, record.claim
        if joined != project:
            message = f"{claim.app} would join the project {project}, but its resource {name} the project {joined}."
            raise Conflict(message, where=name, hint=f"Run `iarnet apps adopt {claim.app} --project {joined}`.")
        return pending

    async def _import(
        self, credentials: SealingCredentials, request: AdoptRequest, actor: str, run_id: str
    ) -> ControlEntry:
        member = credentials.member
        await self._require_free_name(request.app)
        record = await self._find_record(credentials, request)
        prepared, resources = await self._prepare_import(credentials, record, request.project)
        project = prepared.project
        with suppress(AlreadyExists):
            await self._context.store.projects.create(project)
        for resource in resources:
            await self._context.host.run_adoption(resource, project)
        if resources:  # the controller may have returned meanwhile, and changed the application
            record = await self._find_record(credentials, request)
            prepared, _ = await self._prepare_import(credentials, record, project)
        previous, recorded = record.claim, prepared.state
        last = next(iter(await self._context.store.deployments.list(request.app, limit=1)), None)
        epoch = derive_adoption_epoch(max(previous.epoch, recorded.app.epoch, last.epoch if last else 0), member.id)
        known = [state.info for state in await self._context.store.providers.list_states()]
        providers = {
            each.state.info.id: self._describe_provider(each, recorded, previous.origin_id, member.id, known)
            for each in recorded.providers
        }
        state = translate_state(recorded, providers, owner=self._owner, epoch=epoch, project=project)
        if not prepared.is_trusted:  # before this node signs the state, because the next adopter trusts its signature
            state = omit_model_bindings(state)
        missing = {*await prepared.store_secrets(), *list_missing_git_credentials(recorded)}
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
            notes=self._list_losses(previous, recorded),
            trusted_nodes=recorded.trusted_nodes,
            environment_of=recorded.environment_of,
            bound_apps=recorded.bound_apps,
            pending_import="trusted" if prepared.is_trusted else "untrusted",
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

    async def _complete_import(
        self, credentials: SealingCredentials, entry: ControlEntry, actor: str
    ) -> ControlEntry:
        """Write the configuration. Only then is the adoption announced, so that no gateway sees a part of it."""
        async with self._context.table.lock:
            if self._context.table.find(entry.claim.key) != entry:  # another node has adopted it
                return entry
            project = (await self._context.store.apps.get(entry.claim.app)).project
            state = open_record(credentials, entry.record)
            pending = StateImport(self._context, state, project, is_trusted=entry.pending_import == "trusted")
            notes = (*entry.notes, *await pending.store_configuration(actor))
            entry = entry.model_copy(update={"notes": notes, "pending_import": None})
            await self._context.table.save(entry)
        now, app = self._context.clock(), entry.claim.app
        for note in notes:  # nobody reads the result of a standby's adoption
            await self._context.store.events.add(
                AppEvent(time=now, app=app, kind="adoption.loss", actor=actor, message=note)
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
        """Return the application's newest record with its state, if it may be taken from its controller."""
        app = request.app
        found = (record.claim for record in await self._collect_records(credentials, RecordQuery(app=app)))
        claims = [claim for claim in found if _is_selected(claim, request) and not claim.is_deleted]
        if len(claims) > 1:
            origins = ", ".join(sorted(claim.origin_name for claim in claims))
            message = f"Several nodes have deployed an application named {app}: {origins}."
            raise Conflict(message, where=app, hint=f"Run `iarnet apps adopt {app} --origin NODE`.")
        query = RecordQuery(app=app, origin_id=claims[0].origin_id) if claims else None
        record = next(iter(await self._collect_records(credentials, query)), None) if query else None
        if record and self._is_live(record.claim.controller_id) and not self.follows_resource(record):
            name = record.claim.controller_name
            raise Conflict(
                f"Node {name} controls {app} and is running.",
                where=app,
                hint=f"Manage it there. If {name} has just failed, "
                "wait until `iarnet network peers ls` lists it as dead.",
            )
        if record is None or not record.sealed_state:
            raise _build_missing_state_error(app)
        return record

    async def _fetch_record(self, credentials: SealingCredentials, key: tuple[str, str]) -> ControlRecord:
        """Return this node's copy of a record with its state, or else that of a member."""
        if (entry := self._context.table.find(key)) and entry.record.sealed_state:
            return entry.record
        for record in await self._collect_records(credentials, RecordQuery(origin_id=key[0], app=key[1])):
            if record.sealed_state:
                return record
        raise _build_missing_state_error(key[1])

    async def _collect_records(self, credentials: SealingCredentials, query: RecordQuery) -> list[ControlRecord]:
        """Return the newest authentic record of each application. A member that fails or lies is ignored."""
        slots, payload = asyncio.Semaphore(_MAX_CONCURRENT_CALLS), encode_request(query)

        async def ask(node_id: str) -> tuple[ControlRecord, ...]:
            with suppress(IarnetError, ValidationError):
                async with slots:
                    reply = await self._context.calls.call(node_id, LIST_RECORDS, payload, timeout_s=_CALL_TIMEOUT_S)
                return RecordList.model_validate_json(reply, extra="ignore").records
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
        for mount in filter(None, (each.binding.mount for each in state.revision.bindings)):
            raise Conflict(
                f"{app} mounts the files of {mount.resource}, which only the node that deployed it may do.",
                where=mount.resource,
                hint="Restore that node, or restore a backup here.",
            )
        if {*state.configuration.bound_resources} != {b.resource.name for b in state.bound_resources}:
            message = f"The recorded state of {app} does not describe its bound resources."
            raise InvalidInput(message, where=app, hint="Check the node that sent the record.")
        uses_secrets = {name for name, component in components.items() if component.secret_names}
        used = {each.instance.provider_id for each in state.instances if each.spec.component in uses_secrets}
        owners = (p for p in state.providers if p.state.info.id in used and p.node_id != own_id)
        if untrusted := sorted({p.node_name for p in owners if not self._is_trusted(p, state, own_id)}):
            raise Conflict(
                f"{app} uses secrets on nodes that this node does not trust with secrets: {', '.join(untrusted)}.",
                where="network.trust",
                hint=f"Run `iarnet network trust add {untrusted[0]}` first.",
            )

    async def _select_project(self, claim: ControlClaim, state: AppState, selected: str | None) -> str:
        """Return the project that an application joins, as `AdoptRequest` describes."""
        projects, recorded = self._context.store.projects, state.app.project
        if owner := await projects.find_project(Resource(kind="app", name=claim.app)):
            return owner
        if selected:
            return (await projects.get(selected)).name
        is_accepted = self.trusts_controller(claim) and re.fullmatch(PROJECT_NAME_PATTERN, recorded)
        return recorded if is_accepted else DEFAULT_PROJECT

    def _describe_provider(
        self, provider: RecordedProvider, state: AppState, origin_id: str, own_id: str, known: list[ProviderInfo]
    ) -> ProviderState:
        """Return a provider's state until its monitor has measured it."""
        info = provider.state.info.model_copy(
            update={"home": self._node, "trusted_with_secrets": self._is_trusted(provider, state, own_id)}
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

    def _is_trusted(self, provider: RecordedProvider, state: AppState, own_id: str) -> bool:
        names = (peer.info.name for peer in self._context.host.list_peers() if peer.info.id == provider.node_id)
        name = next(names, provider.node_name)
        is_inherited = provider.node_id in (own_id, *state.trusted_nodes)
        return is_inherited or self._context.host.is_trusted_with_secrets(provider.node_id, name)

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
        return credentials


def _build_missing_state_error(app: str) -> NotFound:
    hint = "See `iarnet apps adoptable`. The admin nodes and the members on which an application runs keep its state."
    return NotFound(f"No running member has the state of an application named {app}.", where=app, hint=hint)


def _list_resource_keys(state: AppState) -> set[tuple[str, str]]:
    """Return the keys of the records of the bound resources that IARNet runs."""
    return {
        (each.origin_id, each.resource.name) for each in state.bound_resources if each.resource.kind == "template"
    }


def _is_selected(claim: ControlClaim, request: AdoptRequest) -> bool:
    return claim.app == request.app and request.origin in ("", claim.origin_id, claim.origin_name)


def _is_better(record: ControlRecord, known: ControlRecord) -> bool:
    return record.claim.supersedes(known.claim) or (record.claim == known.claim and bool(record.sealed_state))
