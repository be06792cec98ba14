"""Automatic adoption by a standby, and the majority of witnesses that a controller needs (decision 0296).

The majority only avoids needless takeovers and repeated jobs. Safety comes from the owners, which refuse old epochs.
The same call tells an owner that has rebooted about forced replacements (decision 0299).
"""

import asyncio
from collections.abc import AsyncGenerator, Collection, Sequence
from contextlib import aclosing, suppress
from functools import partial

from pydantic import ValidationError

from iarnet.errors import Conflict, IarnetError
from iarnet.federation.adoption.adoption import AdoptionService
from iarnet.federation.adoption.context import ControlContext
from iarnet.federation.adoption.exchange import RecordExchange
from iarnet.federation.adoption.returning_members import can_use_member
from iarnet.models.app import AppEvent
from iarnet.models.control import ASK_WITNESS, ControlClaim, ControlEntry, Replacement, WitnessQuery, WitnessReply
from iarnet.models.network import LIVE_STATUSES, UPGRADE_GRACE_S, Member, NodeInfo, Peer
from iarnet.network.base import PeerMethods
from iarnet.network.compatibility import (
    encode_request,
    parse_request,
)
from iarnet.runtime.controllers import Controller, KeyedPass
from iarnet.runtime.local_health import loop_time

GRACE_S = 15.0
"""How long a controller must be lost before its first standby adopts. A restart of its node takes less."""

_CALL_TIMEOUT_S = 5.0
_RECORD_TIMEOUT_S = 3.0
_RETRY_S = 2.0
_PROVIDER_WAIT_S = 30.0
_REVIEW_INTERVAL_S = 30.0
_NO_RECORD = "It has not received the application's state yet."


class StandbyService:
    """Plays this node's three parts in high availability: controller, witness and standby."""

    def __init__(self, context: ControlContext, exchange: RecordExchange, adoption: AdoptionService) -> None:
        self._context = context
        self._exchange = exchange
        self._adoption = adoption
        self._lost_at: dict[tuple[str, str], float] = {}
        self._failures: dict[tuple[str, str], str] = {}
        self._alive: set[str] = set()
        self._asked: set[tuple[str, str]] = set()
        self._confirmed: set[tuple[str, str]] = set()
        self._returned_at: dict[str, float] = {}

    def register(self, methods: PeerMethods) -> None:
        """Offer the method to members."""
        methods.add_call(ASK_WITNESS, self.answer, needs_remote_access=False)

    def list_members(self) -> Sequence[Peer]:
        """Return this node, and then the other members. Empty outside a network."""
        if (credentials := self._context.host.get_credentials()) is None:
            return ()
        member = credentials.member
        info = NodeInfo(id=member.id, name=member.name, mode="Master" if member.admin else "Slave")
        return [Peer(info=info, status="alive", last_seen=self._context.clock()), *self._context.host.list_peers()]

    async def answer(self, member: Member, _: str, payload: bytes) -> bytes:
        """Answer a `WitnessQuery` with a `WitnessReply`. Adoptions are sent to every member, so none is a secret."""
        query = parse_request(WitnessQuery, payload, "The question to a witness")
        entry = self._context.table.find((query.origin_id, query.app))
        is_from_controller = entry is not None and entry.claim.controller_id == member.id
        refusal, models = _NO_RECORD, list[str]()
        if entry and is_from_controller and query.checks_standby:
            refusal = await self._find_refusal(entry)
            models = [] if refusal else self._adoption.list_unavailable_models(entry.record)
        reply = WitnessReply(
            sees_controller=self.is_running(query.controller_id),
            adoption=entry.record.omit_state() if entry and entry.claim.epoch else None,
            refusal=refusal,
            unavailable_models=tuple(models),
            replacements=entry.claim.replacements if entry else (),
        )
        return reply.model_dump_json().encode()

    async def require_majority(self, app: str) -> None:
        """Check that this node may act on an application by itself. It always may on one without witnesses.

        The witnesses are asked each time: a node that has just started does not know yet that it was replaced.

        Raises:
            Conflict: Too few witnesses answer, or another node has adopted the application or one of its resources.
        """
        claim = self._find_own_claim(app)
        if not (claim and claim.witness_ids):
            await self.confirm_control(app)
        elif resources := await self._exchange.list_yielded_resources(app):
            message = f"Another node has adopted {resources[0]}, and adopts {app} too, because it is bound to that."
            raise Conflict(message, where=app, hint="See `iarnet apps adoptable` on that node.")
        elif not await self._has_majority(claim, sees_controller=None):
            raise _build_minority_error(app)

    async def confirm_control(self, app: str, owner_id: str = "", *, needs_majority: bool = False) -> None:
        """Check, once after this node's start, that no other node has adopted an application in the meantime.

        Args:
            owner_id: The owner of the provider in question. Only this node's own need the check, because other owners
                refuse a former controller themselves.
            needs_majority: Require a majority of the witnesses, if there are any. Otherwise silence is consent.

        Raises:
            Conflict: Another node has adopted the application, or may have.
        """
        claim = self._find_own_claim(app)
        if claim is None or claim.key in self._confirmed or owner_id not in ("", claim.controller_id):
            return
        await self._context.host.wait_for_network()
        if needs_majority and claim.witness_ids:
            if not await self._has_majority(claim, sees_controller=None):
                raise _build_minority_error(app)
        elif claim.key not in self._asked and (entry := self._context.table.find(claim.key)):
            async with aclosing(self._ask(claim, entry.holders, timeout_s=_RECORD_TIMEOUT_S)) as replies:
                async for _, reply in replies:
                    if await self._learn_adoption(claim, reply):
                        hint = "Manage it on that node."
                        raise Conflict(f"Another node has adopted {app}.", where=app, hint=hint)
            self._asked.add(claim.key)

    async def list_replacements(self, claim: ControlClaim) -> list[Replacement] | None:
        """Return the forced replacements that the controller or a majority knows of; None if neither answers."""
        found: list[Replacement] = []
        answered: set[str] = set()
        async with aclosing(self._ask(claim, {claim.controller_id, *claim.voter_ids})) as replies:
            async for id, reply in replies:
                if await self._learn_adoption(claim, reply):
                    return None
                found += reply.replacements
                answered.add(id)
                if id == claim.controller_id or _is_majority(answered, claim.voter_ids):
                    return found
        return None

    async def record_replacements(self, app: str, replacements: Collection[Replacement]) -> bool:
        """Tell an application's voters about forced replacements, and return whether no reboot can undo them."""
        if (claim := self._find_own_claim(app)) is None:
            return True  # without a record, an owner restarts nothing after a reboot
        if (claim := await self._exchange.add_replacements(claim.key, replacements)) is None:
            return False
        with suppress(TimeoutError):
            async with asyncio.timeout(_RECORD_TIMEOUT_S):
                await self._exchange.deliver(claim.key)
        replies = self._ask(claim, [*filter(self.is_running, claim.voter_ids)], timeout_s=_RECORD_TIMEOUT_S)
        informed = {id async for id, reply in replies if {*replacements} <= {*reply.replacements}}
        # Without witnesses, a former controller that reaches nobody starts its own instances.
        return _is_majority(informed, claim.voter_ids) and bool(claim.witness_ids or not claim.epoch)

    def is_running(self, node_id: str) -> bool:
        """Return whether gossip lists a member as running."""
        members = self.list_members() or self._context.host.list_peers()
        return any(peer.info.id == node_id and peer.status in LIVE_STATUSES for peer in members)

    @property
    def controller(self) -> Controller:
        """The controller that checks the standbys of this node's applications, and adopts those of lost nodes."""
        return Controller(
            "standby",
            self._list_passes,
            interval_s=1.0,
            wake_on={"app", "peer"},
            wakeup=self._context.table.changed,
            expected_errors=(IarnetError,),
        )

    async def _list_passes(self) -> dict[str, KeyedPass]:
        members = self.list_members()
        alive = {peer.info.id for peer in members[1:] if peer.status in LIVE_STATUSES}
        self._returned_at |= dict.fromkeys(alive - self._alive, loop_time())
        self._alive = alive
        passes: dict[str, KeyedPass] = {f"use {id}": partial(self._use_member, id) for id in self._returned_at}
        lost: set[tuple[str, str]] = set()
        entries = self._context.table.list_entries() if members else ()
        clients = {name for e in entries if e.is_adopted_here and not e.pending_import for name in e.bound_apps}
        for entry in entries:
            claim, name = entry.claim, "/".join(entry.claim.key)
            if claim.app in clients and claim.controller_id != members[0].info.id and not claim.is_deleted:
                passes[f"follow {name} {claim.epoch}"] = partial(self._follow_resource, claim.key)
            if claim.is_deleted or not claim.witness_ids:
                continue
            standbys = _list_standbys(claim, members)
            if entry.role == "controller":
                # A change of the key starts the pass anew.
                passes[f"check {name} {claim.version} {standbys}"] = partial(self._check_standbys, claim, standbys)
            elif members[0].info.id in standbys and not self.is_running(claim.controller_id):
                lost.add(claim.key)
                passes[f"adopt {name} {claim.epoch}"] = partial(self._take_over, claim)
        self._lost_at = {key: self._lost_at.get(key, loop_time()) for key in lost}
        self._failures = {key: text for key, text in self._failures.items() if key in lost or key[1] in clients}
        self._asked = set(filter(self._context.table.find, self._asked))
        self._confirmed = set(filter(self._context.table.find, self._confirmed))
        return passes

    async def _use_member(self, node_id: str) -> float | None:
        """Heal the applications that a member's return can improve. Its providers' watches know only those on it."""
        store = self._context.store
        apps = [each.claim.app for each in self._context.table.list_entries() if each.role == "controller"]
        if apps and node_id in self._returned_at:
            states = {state.info.id: state for state in await store.providers.list_states()}
            own = [state for state in states.values() if state.info.node_id == node_id]
            is_ready = own and all(state.status == "active" for state in own)
            if not is_ready and loop_time() < self._returned_at[node_id] + _PROVIDER_WAIT_S:
                return _RETRY_S
            for app in await store.apps.list():
                if app.name in apps and await can_use_member(store, app, node_id, states):
                    await self._context.host.request_healing(app.name)
        self._returned_at.pop(node_id, None)
        return None

    async def _check_standbys(self, claim: ControlClaim, standbys: Collection[str]) -> float:
        """Store which of the running standbys could adopt the application, and why the others could not."""
        if claim.key not in self._confirmed:  # now, so that a later partition does not keep a singleton from healing
            await self._has_majority(claim, sees_controller=None)
        replies = {id: reply async for id, reply in self._ask(claim, standbys, checks_standby=True)}
        found = {id: reply.refusal for id, reply in replies.items()}
        models = {id: reply.unavailable_models for id, reply in replies.items() if reply.unavailable_models}
        async with self._context.table.lock:
            entry = self._context.table.find(claim.key)
            if entry and entry.role == "controller" and (entry.standbys, entry.standby_models) != (found, models):
                await self._context.table.save(entry.model_copy(update={"standbys": found, "standby_models": models}))
        is_pending = len(found) < len(standbys) or _NO_RECORD in found.values()
        return _RETRY_S if is_pending else _REVIEW_INTERVAL_S

    async def _take_over(self, claim: ControlClaim) -> float:
        """Adopt the application once the grace period is over and a majority finds its controller lost."""
        members = self.list_members()
        standbys = _list_standbys(claim, members)
        if claim.key not in self._lost_at or not members or members[0].info.id not in standbys:
            return _RETRY_S
        entry = self._context.table.find(claim.key)
        grace_s = max(GRACE_S, self._adoption.read_patience_s(entry.record) if entry else 0)
        if any(peer.info.id == claim.controller_id and peer.info.is_upgrading for peer in members):
            grace_s = max(grace_s, UPGRADE_GRACE_S)
        # Each standby leaves the one before it time to succeed.
        delay_s = grace_s + GRACE_S * standbys.index(members[0].info.id)
        if (remaining_s := self._lost_at[claim.key] + delay_s - loop_time()) > 0:
            return min(remaining_s, _RETRY_S)
        if not await self._has_majority(claim, sees_controller=False):
            return _RETRY_S
        return await self._adopt(claim, f"Node {claim.controller_name} is lost")

    async def _follow_resource(self, key: tuple[str, str]) -> float:
        """Adopt an application that is bound to a resource which this node has adopted."""
        entry = self._context.table.find(key)
        if not (entry and self._adoption.follows_resource(entry.record)):
            return _REVIEW_INTERVAL_S
        return await self._adopt(entry.claim, f"A resource of {entry.claim.app} was adopted")

    async def _adopt(self, claim: ControlClaim, occasion: str) -> float:
        """Run an adoption or report its failure, and return the seconds until the next attempt."""
        try:
            if (entry := self._context.table.find(claim.key)) and (refusal := await self._find_refusal(entry)):
                raise Conflict(refusal)
            await self._context.host.run_adoption(claim)
        except IarnetError as error:
            if (entry := self._context.table.find(claim.key)) and entry.claim != claim:
                return _RETRY_S
            await self._report_failure(claim, occasion, f"{error.message} {error.hint}".strip())
            return _REVIEW_INTERVAL_S
        return _RETRY_S

    async def _find_refusal(self, entry: ControlEntry) -> str:
        """Return why this node would not adopt an application by itself, with the next step; empty if it would."""
        # Otherwise any member could make this node run its application, by naming it and leaving.
        if not self._adoption.trusts_controller(entry.claim):
            name = entry.claim.controller_name
            return f"It does not trust {name}. Run `iarnet network trust add {name}` there."
        if not entry.record.sealed_state:
            return _NO_RECORD
        try:
            await self._adoption.check_record(entry.record)
        except IarnetError as error:
            return f"{error.message} {error.hint}".strip()
        return ""

    async def _has_majority(self, claim: ControlClaim, *, sees_controller: bool | None) -> bool:
        """Return whether most witnesses answer, with this opinion if one is given, and none knows of an adoption."""
        votes, witnesses = 0, [id for id in claim.witness_ids if self.is_running(id)]
        async with aclosing(self._ask(claim, witnesses)) as replies:
            async for _, reply in replies:
                if await self._learn_adoption(claim, reply):
                    return False
                votes += sees_controller in (None, reply.sees_controller)
                if votes > len(claim.witness_ids) / 2:
                    self._confirmed.add(claim.key)
                    return True
        return False

    async def _learn_adoption(self, claim: ControlClaim, reply: WitnessReply) -> bool:
        """Accept the record in a reply if it is that of a later adoption, and return whether it is."""
        newer = reply.adoption
        if newer is None or newer.claim.key != claim.key or newer.claim.epoch <= claim.epoch:
            return False
        await self._exchange.accept(newer)
        return True

    async def _ask(
        self,
        claim: ControlClaim,
        node_ids: Collection[str],
        *,
        checks_standby: bool = False,
        timeout_s: float = _CALL_TIMEOUT_S,
    ) -> AsyncGenerator[tuple[str, WitnessReply], None]:
        """Yield the replies of members as they arrive. One that fails is left out."""
        query = WitnessQuery(
            origin_id=claim.origin_id, app=claim.app, controller_id=claim.controller_id, checks_standby=checks_standby
        )

        async def ask(id: str) -> tuple[str, WitnessReply | None]:
            try:
                payload = encode_request(query)
                reply = await self._context.calls.call(id, ASK_WITNESS, payload, timeout_s=timeout_s)
                return id, WitnessReply.model_validate_json(reply, extra="ignore")
            except (IarnetError, ValidationError):
                return id, None

        calls = [asyncio.create_task(ask(id)) for id in node_ids]
        try:
            for call in asyncio.as_completed(calls):
                id, reply = await call
                if reply:
                    yield id, reply
        finally:
            for call in calls:
                call.cancel()

    async def _report_failure(self, claim: ControlClaim, occasion: str, reason: str) -> None:
        if self._failures.get(claim.key) != reason:
            self._failures[claim.key] = reason
            message = f"{occasion}, but this node cannot adopt {claim.app}. {reason}"
            event = AppEvent(time=self._context.clock(), app="", kind="adoption.failed", message=message)
            await self._context.store.events.add(event)

    def _find_own_claim(self, app: str) -> ControlClaim | None:
        entries = (each for each in self._context.table.list_entries() if each.claim.app == app)
        return next((each.claim for each in entries if each.role == "controller" and not each.claim.is_deleted), None)


def _is_majority(node_ids: Collection[str], voter_ids: Collection[str]) -> bool:
    return len({*node_ids} & {*voter_ids}) > len(voter_ids) / 2


def _build_minority_error(app: str) -> Conflict:
    return Conflict(
        f"This node reaches no majority of the witnesses of {app}, so its standby may have adopted it.",
        where=app,
        hint="See `iarnet network peers ls`. Automatic changes continue once a majority is connected.",
    )


def _list_standbys(claim: ControlClaim, members: Sequence[Peer]) -> list[str]:
    """Return the IDs of the running admin nodes among the other witnesses, in the order in which they adopt."""
    running = {peer.info.id for peer in members if peer.info.is_admin and peer.status in LIVE_STATUSES}
    return [id for id in claim.witness_ids if id in running and id != claim.controller_id]
