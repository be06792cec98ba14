"""Keeps the control records of a node and of its peers up to date, and makes a superseded controller yield."""

import asyncio
from collections.abc import Collection
from contextlib import suppress
from dataclasses import dataclass, field
from functools import partial
from typing import NamedTuple

import structlog
from pydantic import ValidationError

from iarnet.errors import AlreadyExists, Forbidden, IarnetError, NotFound
from iarnet.federation.adoption.app_state import find_upload, pack_upload, read_app_state, read_credentials
from iarnet.federation.adoption.context import ControlContext
from iarnet.federation.adoption.domains import read_certificates
from iarnet.federation.adoption.records import sign_record, sign_sealed_record, verify_record
from iarnet.federation.adoption.voters import update_restart_terms
from iarnet.models.app import App
from iarnet.models.control import (
    EXCHANGE_RECORD,
    LIST_RECORDS,
    AppState,
    ControlClaim,
    ControlEntry,
    ControlRecord,
    ExchangeResponse,
    RecordList,
    RecordQuery,
    Replacement,
)
from iarnet.models.network import Member
from iarnet.network.base import PeerMethods, SealingCredentials
from iarnet.network.compatibility import (
    encode_request,
    parse_request,
)
from iarnet.planning.drift import CHANGING_STATUSES
from iarnet.runtime.controllers import IDLE_S, Controller
from iarnet.runtime.local_health import loop_time

_POLL_INTERVAL_S = 0.5
_APP_NOTICES = ("app", "backup", "resource")
_PROJECT_NOTICES = ("alert", "backup_target", "service", "resource")
_CALL_TIMEOUT_S = 10.0
_RETRY_DELAY_S = 2.0
_RESOURCE_WAIT_S, _RESOURCE_POLL_INTERVAL_S = 3.0, 0.1
_MAX_CONCURRENT_CALLS = 16
_MAX_LISTED_RECORDS = 2000
# What one member can store on a node on which it has no leases.
_MAX_RECORDS_PER_ORIGIN, _MAX_CHARS_PER_ORIGIN = 256, 32 * 1024 * 1024

log = structlog.get_logger()


class _Audience(NamedTuple):
    """The facts that select the recipients and the content of records. A change publishes all of them again."""

    rotation: bytes = b""
    admin_ids: frozenset[str] = frozenset()
    trusted_ids: frozenset[str] = frozenset()
    is_shared: bool = False


@dataclass
class _Publication:
    """The progress of one application's record. `delivered` has the claim that each member has answered."""

    state: AppState | None = None
    delivered: dict[str, ControlClaim] = field(default_factory=dict)
    sending: dict[str, asyncio.Task[None]] = field(default_factory=dict)


class RecordExchange:
    """Sends the records of this node's applications to their owners and the admin nodes, and answers others'."""

    def __init__(self, context: ControlContext) -> None:
        self._context = context
        self._publications: dict[tuple[str, str], _Publication] = {}
        self._reviewed: dict[str, App] = {}
        self._review_at = 0.0
        self._changed: set[str] | None = set()
        self._audience = _Audience()
        self._wakeup = asyncio.Event()
        self._slots = asyncio.Semaphore(_MAX_CONCURRENT_CALLS)
        self._yield_lock = asyncio.Lock()

    def register(self, methods: PeerMethods) -> None:
        """Offer the methods to members. A controller must learn that it has lost control, whatever it shares."""
        methods.add_call(EXCHANGE_RECORD, self.answer_exchange, needs_remote_access=False)
        methods.add_call(LIST_RECORDS, self.answer_list, needs_remote_access=False)

    async def answer_exchange(self, member: Member, _: str, payload: bytes) -> bytes:
        """Accept a controller's `ControlRecord` unless this node has a newer one. Return an `ExchangeResponse`."""
        record = parse_request(ControlRecord, payload, "The control record")
        claim = record.claim
        if claim.controller_id != member.id:
            raise Forbidden("Only a controller may send its record.", where=claim.app, hint="Check the caller.")
        await self.accept(record)
        known = self._context.table.find(claim.key)
        newer = known.record.omit_state() if known and known.claim != claim else None
        leases = [] if newer else await self._context.leases.list_app_leases(*claim.key)
        response = ExchangeResponse(newer=newer, provider_ids=tuple(each.scope.provider_id for each in leases))
        return response.model_dump_json().encode()

    async def answer_list(self, member: Member, _: str, payload: bytes) -> bytes:
        """Answer an admin node's `RecordQuery` with a `RecordList`."""
        if not member.admin:
            message = f"Node {member.name} is not an admin node, so it cannot list control records."
            raise Forbidden(message, where=member.name, hint="Run `iarnet apps adopt` on an admin node.")
        query = parse_request(RecordQuery, payload, "The request for control records")
        records = [each.record for each in self._context.table.list_entries() if query.app in (None, each.claim.app)]
        if query.origin_id:
            records = [record for record in records if record.claim.key == (query.origin_id, query.app)]
        else:
            records = [record.omit_state() for record in records[:_MAX_LISTED_RECORDS]]
        return RecordList(records=tuple(records)).model_dump_json().encode()

    async def accept(self, record: ControlRecord) -> None:
        """Store another node's record if it is newer, and yield if it ends this node's control.

        Raises:
            Unauthorized: The record is forged.
            Forbidden: Its signer may not control the application.
            AlreadyExists: This node is the origin, and has used the name again.
        """
        credentials, claim = self._require_credentials(), record.claim
        verify_record(credentials, record)
        if claim.controller_id == credentials.member.id:
            return
        await self._await_bound_resources(claim)
        async with self._context.table.lock:
            known = self._context.table.find(claim.key)
            completes = known is not None and known.claim == claim and bool(record.sealed_state)
            if known and not (claim.supersedes(known.claim) or completes):
                return
            if claim.epoch == 0 and (claim.is_deleted or not await self._is_holder(record)):
                if known:
                    await self._context.table.delete(claim.key)
                return
            is_origin = claim.origin_id == credentials.member.id
            was_controller = known.role != "owner" and known.claim.created_at == claim.created_at if known else False
            if is_origin and not was_controller and await self._find_app(claim.app):
                if claim.is_deleted:
                    return
                message = f"Node {credentials.member.name} now has another application named {claim.app}."
                raise AlreadyExists(message, where=claim.app, hint="Delete one of the two.")
            entry = ControlEntry(record=record, role="yielded" if was_controller else "owner", is_origin=is_origin)
            changes_hands = claim.epoch > (known.claim.epoch if known else 0)
            if changes_hands or (entry.role == "yielded" and known and known.role == "controller"):
                self._context.table.yielding.add(claim.key)
            if claim.epoch:
                await self._context.leases.transfer(claim)
            await self._context.table.save(entry)
        self._wakeup.set()
        await self._finish_yield(claim.key)

    async def deliver(self, key: tuple[str, str]) -> None:
        """Send an application's record to the members that lack it, and wait for the first attempts."""
        if (entry := self._context.table.find(key)) and entry.role == "controller":
            self._start_deliveries(entry)
            self._wakeup.set()
            if tasks := list(self._publications[key].sending.values()):
                await asyncio.wait(tasks, timeout=_CALL_TIMEOUT_S)

    async def publish(self, name: str) -> None:
        """Publish the state of an application now, and wait for the first attempts to deliver it."""
        if (credentials := self._context.host.get_credentials()) is None:
            return
        async with self._context.table.lock:
            self._update_audience(credentials)
            if (app := await self._find_app(name)) and app.status not in CHANGING_STATUSES:
                await self._publish_state(credentials, app)
        for entry in self._context.table.list_entries():
            if entry.claim.app == name:
                await self.deliver(entry.claim.key)

    async def list_yielded_resources(self, app: str) -> list[str]:
        """Return the resources that an application's revision is bound to, and that another node has adopted."""
        entries = self._context.table.list_entries()
        yielded = {each.claim.app for each in entries if each.is_adopted_from_here}
        found = await self._find_app(app) if yielded else None
        revision = await self._context.store.revisions.get(app, found.revision) if found else None
        return sorted(yielded & {each.binding.resource for each in revision.bindings}) if revision else []

    async def add_replacements(self, key: tuple[str, str], added: Collection[Replacement]) -> ControlClaim | None:
        """Sign an application's record again with more replacements, and return its claim if this node controls it.

        The state stays as it is, because a change is running.
        """
        async with self._context.table.lock:
            if (entry := self._context.table.find(key)) is None or entry.role != "controller":
                return None
            newest = {(each.component, each.node_id): each for each in (*entry.claim.replacements, *added)}
            changes = {"replacements": tuple(newest.values()), "version": self._next_version(entry.claim)}
            claim = entry.claim.model_copy(update=changes)
            record = sign_sealed_record(self._require_credentials(), claim, entry.record.sealed_state)
            await self._context.table.save(entry.model_copy(update={"record": record}))
            return record.claim

    @property
    def controller(self) -> Controller:
        """The controller that publishes changes and resumes interrupted work."""
        return Controller(
            "control-records",
            self._run_pass,
            interval_s=_POLL_INTERVAL_S,
            wake_on={"peer", *_APP_NOTICES, *_PROJECT_NOTICES},
            on_notices=self._note_changes,
            wakeup=self._wakeup,
            starts_at_once=True,
            close=self._cancel_deliveries,
        )

    def _note_changes(self, notices: Collection[tuple[str, str]] | None) -> None:
        if notices is None or any(kind in _PROJECT_NOTICES for kind, _ in notices):
            self._changed = None
        elif self._changed is not None:
            self._changed |= {name for kind, name in notices if kind in _APP_NOTICES}

    async def _run_pass(self) -> float | None:
        # A secret changes without a notice, so all states are also compared after each idle pause.
        if reviews_all := self._review_at <= loop_time():
            self._review_at = loop_time() + IDLE_S
        changed, self._changed = self._changed, set()
        self._reviewed = {
            name: app
            for name, app in self._reviewed.items()
            if not (reviews_all or changed is None or name in changed)
        }
        if (credentials := self._context.host.get_credentials()) is None:
            return None if self._context.table.list_entries() else IDLE_S
        await self._poll(credentials, reviews_all=reviews_all)
        return None if self._context.table.yielding else max(self._review_at - loop_time(), _POLL_INTERVAL_S)

    async def _cancel_deliveries(self) -> None:
        for publication in self._publications.values():
            for task in publication.sending.values():
                task.cancel()

    async def _poll(self, credentials: SealingCredentials, *, reviews_all: bool) -> None:
        for key in list(self._context.table.yielding):
            await self._finish_yield(key)
        if reviews_all:
            await self._delete_unused_entries()
        async with self._context.table.lock:
            self._update_audience(credentials)
            apps = {app.name: app for app in await self._context.store.apps.list()}
            for entry in self._context.table.list_entries():
                app = apps.get(entry.claim.app)
                if entry.role == "controller" and not (app and app.created_at == entry.claim.created_at):
                    await self._publish_deletion(credentials, entry)
            for app in apps.values():
                if app.status not in CHANGING_STATUSES and self._reviewed.get(app.name) != app:
                    await self._publish_state(credentials, app)
                    self._reviewed[app.name] = app
        for entry in self._context.table.list_entries():
            if entry.role == "controller":
                self._start_deliveries(entry)

    def _update_audience(self, credentials: SealingCredentials) -> None:
        host = self._context.host
        peers = [peer.info for peer in host.list_peers() if peer.status != "revoked"]
        audience = _Audience(
            credentials.rotation_document,  # the copies are encrypted to the CA's key
            frozenset(each.id for each in peers if each.is_admin),
            frozenset(each.id for each in peers if host.is_trusted_with_secrets(each.id, each.name)),
            host.allows_remote_access(),
        )
        if audience != self._audience:
            self._audience = audience
            self._reviewed.clear()
            for publication in self._publications.values():
                publication.state = None

    async def _publish_state(self, credentials: SealingCredentials, app: App) -> None:
        member, audience = credentials.member, self._audience
        entries = [
            each for each in self._context.table.list_entries() if each.claim.app == app.name and each.role != "owner"
        ]
        entry = next((each for each in entries if each.claim.created_at == app.created_at), None)
        if entry and (entry.role == "yielded" or entry.pending_import):
            return
        if entry is None and not self._context.host.list_peers():
            return
        claim = entry.claim if entry else _create_claim(app, member)
        state = await self._read_state(member, app, entry)
        if state is None or await self._find_app(app.name) != app:
            return  # a change has started, and its end is published
        if await self.list_yielded_resources(app.name):
            return  # the state has lost their bindings, which their adopter takes from the earlier record
        is_local = all(each.node_id == member.id for each in state.providers) and not state.revision.witnesses
        if is_local and not (claim.epoch or audience.is_shared):
            if entry:
                await self._publish_deletion(credentials, entry)
            return
        publication = self._publications.setdefault(claim.key, _Publication())
        claim = update_restart_terms(claim, state, self._context.host.list_peers())
        is_same_state = publication.state and _omit_load(state) == _omit_load(publication.state)
        if entry and is_same_state and claim == entry.claim and not claim.is_deleted:
            return
        witness_ids = tuple(each.id for each in state.revision.witnesses)
        claim = claim.model_copy(
            update={
                "version": self._next_version(claim),
                "revision": state.revision.number,
                "witness_ids": witness_ids,
                "is_deleted": False,
            }
        )
        try:
            record = sign_record(credentials, claim, state)
        except IarnetError as error:
            log.warning("application cannot be adopted", app=app.name, problem=error.message)
            record = sign_record(credentials, claim, None)
        owners = {*(each.node_id for each in state.providers), *claim.voter_ids, *audience.admin_ids} - {member.id}
        entry = entry or ControlEntry(record=record, role="controller", is_origin=True)
        holders = tuple(sorted({*entry.holders, *owners}))
        await self._context.table.save(entry.model_copy(update={"record": record, "holders": holders}))
        publication.state = state

    async def _read_state(self, member: Member, app: App, entry: ControlEntry | None) -> AppState | None:
        context, audience = self._context, self._audience
        names = {peer.info.id: peer.info.name for peer in context.host.list_peers()}
        try:
            state = await read_app_state(context.store, context.secrets, app, member=member, names=names, entry=entry)
        except NotFound:  # it is being deleted or unbound, which causes another notice
            return None
        if state is None:
            return None
        upload, publication = "", self._publications.get(entry.claim.key) if entry else None
        if source := find_upload(state):
            before = publication.state if publication else None
            is_packed = before and before.revision.commit == source.commit
            upload = before.upload if before and is_packed else await pack_upload(context.sources, source)
        # A credential opens more than this application, and every admin node can read the record.
        is_confided = member.admin or audience.admin_ids <= audience.trusted_ids
        update = {
            "credentials": await read_credentials(context.secrets, state) if is_confided else {},
            "certificates": await read_certificates(context, app.name, member.id) if is_confided else {},
            "trusted_nodes": tuple(
                sorted({member.id, *audience.trusted_ids, *(entry.trusted_nodes if entry else ())})
            ),
            "upload": upload,
        }
        return state.model_copy(update=update)

    async def _publish_deletion(self, credentials: SealingCredentials, entry: ControlEntry) -> None:
        claim = entry.claim
        if not claim.is_deleted:
            claim = claim.model_copy(update={"version": self._next_version(claim), "is_deleted": True})
            if claim.epoch:
                await self._context.leases.transfer(claim)
                # Kept volumes are left to their owners: this node can no longer reach them.
                for volume in await self._context.store.volumes.list(claim.app):
                    await self._context.store.volumes.delete(claim.app, volume.provider_id, [volume.key])
            await self._context.table.save(entry.model_copy(update={"record": sign_record(credentials, claim, None)}))
        elif not claim.epoch and not self._list_recipients(entry, entry.holders):
            await self._context.table.delete(claim.key)
            self._publications.pop(claim.key, None)

    async def _find_app(self, name: str) -> App | None:
        with suppress(NotFound):
            return await self._context.store.apps.get(name)
        return None

    def _next_version(self, claim: ControlClaim) -> int:
        """Return a version that also grows if this node's store was restored from a backup."""
        return max(claim.version + 1, int(self._context.clock().timestamp() * 1000))

    def _list_recipients(self, entry: ControlEntry, node_ids: Collection[str]) -> list[str]:
        """Return the members that need the record. Those that are no holders need only to know its controller."""
        claim, delivered = entry.claim, self._publications.setdefault(entry.claim.key, _Publication()).delivered

        def is_informed(id: str) -> bool:
            known = delivered.get(id)
            if known is None or id in entry.holders:
                return known == claim
            return not claim.epoch or (known.epoch, known.is_deleted) == (claim.epoch, claim.is_deleted)

        return [id for id in node_ids if not is_informed(id)]

    def _start_deliveries(self, entry: ControlEntry) -> None:
        """Send the record to its holders, and an adoption to every member, which may become an owner at any time."""
        alive = {peer.info.id for peer in self._context.host.list_peers() if peer.status == "alive"}
        alive = set() if entry.pending_import else alive
        recipients = self._list_recipients(entry, alive if entry.claim.epoch else alive & {*entry.holders})
        sending = self._publications[entry.claim.key].sending
        for id in recipients:
            if id not in sending:
                sending[id] = asyncio.create_task(self._send(entry, id))
                sending[id].add_done_callback(partial(self._end_delivery, sending, id))

    def _end_delivery(self, sending: dict[str, asyncio.Task[None]], node_id: str, task: asyncio.Task[None]) -> None:
        """Have the next pass repeat a delivery that has failed, or follow it with a newer record."""
        del sending[node_id]
        if not task.cancelled():
            task.result()  # a defect is logged, and not repeated without a pause
            self._wakeup.set()

    async def _send(self, entry: ControlEntry, node_id: str) -> None:
        claim, publication = entry.claim, self._publications[entry.claim.key]
        record = entry.record if node_id in entry.holders else entry.record.omit_state()
        try:
            async with self._slots:
                payload = encode_request(record)
                reply = await self._context.calls.call(node_id, EXCHANGE_RECORD, payload, timeout_s=_CALL_TIMEOUT_S)
            response = ExchangeResponse.model_validate_json(reply, extra="ignore")
            if response.newer and response.newer.claim.key == claim.key:
                await self.accept(response.newer)
            elif claim.is_adopted and response.provider_ids:
                # The previous controller may have used providers after its last record.
                await self._context.host.attach_providers(claim.origin_id, node_id, response.provider_ids)
            publication.delivered[node_id] = claim
        except (IarnetError, ValidationError) as error:
            log.debug("sending a control record failed", app=claim.app, node=node_id, problem=str(error))
            await asyncio.sleep(_RETRY_DELAY_S)

    async def _await_bound_resources(self, claim: ControlClaim) -> None:
        """Wait briefly until this node has yielded the resources of an application that it is about to yield.

        They were adopted first, so their records are on the way. Yielding the client first would close its paths.
        """
        known, store = self._context.table.find(claim.key), self._context.store
        if known and known.role == "controller" and claim.epoch > known.claim.epoch:
            with suppress(TimeoutError):
                async with asyncio.timeout(_RESOURCE_WAIT_S):
                    while any(each.is_binding for each in await store.firewall.list_rules(source_app=claim.app)):  # noqa: ASYNC110 - another call yields them
                        await asyncio.sleep(_RESOURCE_POLL_INTERVAL_S)

    async def _finish_yield(self, key: tuple[str, str]) -> None:
        if key not in self._context.table.yielding:
            return
        async with self._yield_lock:
            entry = self._context.table.find(key)
            if key not in self._context.table.yielding or entry is None:
                return
            if entry.role == "yielded":
                await self._context.host.release_app(entry.claim, is_origin=entry.is_origin)
            # The adopter must see the instances that its predecessor's last calls are still creating.
            if await self._context.leases.is_app_idle(*key):
                # `accept` marks an application before it stores the new entry, which this call may not have seen.
                async with self._context.table.lock:
                    if self._context.table.find(key) is entry:
                        self._context.table.yielding.discard(key)

    async def _delete_unused_entries(self) -> None:
        async with self._context.table.lock:
            for entry in self._context.table.list_entries():
                is_copy = entry.role == "owner" and not entry.claim.epoch
                if is_copy and not await self._is_holder(entry.record):
                    await self._context.table.delete(entry.claim.key)

    async def _is_holder(self, record: ControlRecord) -> bool:
        """Return whether this node keeps the record of an application that was never adopted.

        Anybody can be an origin, so a record without leases is kept only within limits: by an admin node, or for
        its replacements. An owner may ask any node that was once a voter about those.
        """
        claim, credentials = record.claim, self._context.host.get_credentials()
        if await self._context.leases.list_app_leases(*claim.key):
            return True
        if not (claim.replacements or (credentials and credentials.member.admin)):
            return False
        same_origin = (each for each in self._context.table.list_entries() if each.claim.origin_id == claim.origin_id)
        sizes = [len(each.record.sealed_state) for each in same_origin if each.claim.app != claim.app]
        fits = len(sizes) < _MAX_RECORDS_PER_ORIGIN and sum(sizes, len(record.sealed_state)) <= _MAX_CHARS_PER_ORIGIN
        if not fits:
            log.warning("too many control records of one member", app=claim.app, node=claim.origin_name)
        return fits

    def _require_credentials(self) -> SealingCredentials:
        if (credentials := self._context.host.get_credentials()) is None:
            raise Forbidden("This node is not a member of a network.", where="network", hint="Try again.")
        return credentials


def _create_claim(app: App, member: Member) -> ControlClaim:
    return ControlClaim(
        origin_id=member.id,
        origin_name=member.name,
        app=app.name,
        created_at=app.created_at,
        controller_id=member.id,
        controller_name=member.name,
    )


def _omit_load(state: AppState) -> AppState:
    """Return the state without the providers' measurements, which change all the time."""
    return state.model_copy(update={"providers": tuple(each.state.info for each in state.providers)})
