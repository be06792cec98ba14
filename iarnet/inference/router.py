"""Routes each request to the replica with the fewest open requests, on this node or a trusted member."""

import random
from collections import Counter, defaultdict
from collections.abc import AsyncIterator, Hashable, Iterator, Sequence
from contextlib import AsyncExitStack, aclosing, asynccontextmanager, contextmanager
from dataclasses import dataclass
from functools import partial
from typing import Protocol

import structlog

from iarnet.errors import (
    Forbidden,
    IarnetError,
    NodeUnreachable,
    NotFound,
    ProviderError,
    ServiceError,
    ServiceUnavailable,
    TooManyRequests,
)
from iarnet.inference.base import EngineResponse, LocalReplicas, TokenMeter
from iarnet.inference.remote_replicas import CALL_MODEL, OwnerLoad, parse_payload, respond_to_member, send_to_owner
from iarnet.inference.requests import ModelRequest
from iarnet.inference.responses import ResponseRelay
from iarnet.models.inference import ModelCaller, ModelReplica
from iarnet.models.network import LIVE_STATUSES, Member, NodeInfo, Peer
from iarnet.network.base import PeerCalls, PeerMethods, PeerStream
from iarnet.runtime.local_health import loop_time

EVENT_STREAM = "text/event-stream"

_MAX_ATTEMPTS = 5
# Long enough for gossip or the next check to confirm the failure.
_AVOID_AFTER_FAILURE_S = 30.0
_LOAD_LIFETIME_S = 10.0
# Every replica would reject the request. Engines respond with 501 to a route that their model does not support.
_REJECTION_STATUSES = {400: 400, 413: 413, 422: 422, 501: 400}
_MAX_REASONS = 5
_MAX_KNOWN_MODELS = 10_000

log = structlog.get_logger()


class MemberDirectory(Protocol):
    """This node's view of its network."""

    def get_node_id(self) -> str:
        """Return this node's ID."""

    def list_peers(self) -> Sequence[Peer]:
        """Return the members that gossip knows."""

    def is_trusted_with_secrets(self, node_id: str, name: str) -> bool:
        """Look a member up in the trust list."""


@dataclass(frozen=True)
class _Target:
    """A replica of this node, or a member with its replicas. A doubtful one is tried only after the others."""

    model: str
    owner: str
    place: ModelReplica | NodeInfo
    is_doubtful: bool = False

    @property
    def key(self) -> tuple[str, str]:
        return self.model, self.place.id if isinstance(self.place, NodeInfo) else f"server {self.place.server}"


@dataclass(frozen=True)
class _Reason:
    """Why a target has not answered. It holds no exception, whose traceback would keep a connection open."""

    kind: type[IarnetError]
    message: str
    hint: str
    retry_after_s: int = 0


class ModelRouter:
    """Sends requests for this node's clients, and answers those of members. See decision 0333."""

    def __init__(
        self,
        *,
        node: str,
        replicas: LocalReplicas,
        meter: TokenMeter,
        members: MemberDirectory,
        calls: PeerCalls,
    ) -> None:
        self._node = node
        self._replicas = replicas
        self._meter = meter
        self._members = members
        self._calls = calls
        self._open = Counter[Hashable]()
        self._avoided_until: dict[Hashable, float] = {}
        self._loads: dict[Hashable, tuple[OwnerLoad, float]] = {}
        # Gossip lists only the models that answer, so without this a failing model would look like an unknown one.
        self._known_owners: defaultdict[str, set[str]] = defaultdict(set)

    def register(self, methods: PeerMethods) -> None:
        """Offer this node's replicas to members."""
        methods.add_stream(CALL_MODEL, self._answer_member)

    def list_models(self) -> dict[str, list[str]]:
        """Return the names of the owners of each model that a request can be sent to now."""
        if len(self._known_owners) > _MAX_KNOWN_MODELS:
            self._known_owners.clear()
        owners = defaultdict[str, set[str]](set)
        for replica in self._replicas.list_replicas():
            if replica.status == "ready":
                owners[replica.model].add(self._node)
        for peer in self._list_members():
            for model in peer.info.supported_models:
                self._known_owners[model].add(peer.info.id)
                if not self._find_obstacle(peer):
                    owners[model].add(peer.info.name)
        return {model: sorted(names) for model, names in sorted(owners.items())}

    @asynccontextmanager
    async def send(self, caller: ModelCaller, request: ModelRequest) -> AsyncIterator[EngineResponse]:
        """Send a request, and enter the block once a replica has sent the first part of its answer.

        Until then, a failed request is repeated elsewhere. There is no deadline. Leaving the block cancels the
        generation, and records the tokens. A member's request goes only to this node's replicas.

        Raises:
            NotFound: The model is unknown.
            Forbidden: Its owners are not trusted, or refuse this node.
            TooManyRequests: A limit of this node or of an owner is exceeded, or the replicas are busy.
            ServiceUnavailable: No replica has answered.
        """
        targets, obstacles = self._find_targets(caller, request.model)
        if targets:
            await self._meter.admit(caller, request.model)
        failures: dict[Hashable, _Reason] = {}
        while targets and len(failures) < _MAX_ATTEMPTS:
            target = min(targets, key=self._rank)
            async with AsyncExitStack() as stack:
                try:
                    response = await self._start_attempt(stack, caller, target, request)
                except IarnetError as error:
                    failures[target.key] = self._note_failure(target, error)
                else:
                    self._avoided_until.pop(target.key, None)
                    self._avoided_until.pop(target.key[1], None)
                    yield response
                    return
            targets, obstacles = self._find_targets(caller, request.model)
            targets = [each for each in targets if each.key not in failures]
        raise self._explain(caller, request.model, [*failures.values(), *obstacles])

    async def _answer_member(self, member: Member, _provider_id: str, payload: bytes, stream: PeerStream) -> None:
        request = parse_payload(payload)
        caller, key = ModelCaller(name=member.name, node=member.name), ("member", member.id, request.model)

        def measure_load() -> OwnerLoad:
            ready = [r for r in self._replicas.list_replicas() if r.model == request.model and r.status == "ready"]
            others = sum(each.open_requests for each in ready) - self._open[key]
            return OwnerLoad(replicas=max(1, len(ready)), other_requests=max(0, others))

        with self._count_open(key):
            await respond_to_member(stream, self.send(caller, request), measure_load)

    def _list_members(self) -> list[Peer]:
        own_id = self._members.get_node_id()
        return [p for p in self._members.list_peers() if p.verified and p.status != "revoked" and p.info.id != own_id]

    def _find_targets(self, caller: ModelCaller, model: str) -> tuple[list[_Target], list[_Reason]]:
        """Return where a request may go, and why it may not go to the model's other replicas."""
        targets, obstacles = [], []
        for replica in self._replicas.list_replicas() if not caller.node or self._replicas.is_offered(model) else ():
            if replica.model == model and replica.status == "ready":
                targets.append(_Target(model, self._node, replica))
            elif replica.model == model:
                message = f"The server {replica.server} is {replica.status}."
                obstacles.append(_Reason(ServiceUnavailable, message, _format_show_hint(model)))
        for peer in () if caller.node else self._list_members():
            if is_listed := model in peer.info.supported_models:
                self._known_owners[model].add(peer.info.id)
            elif peer.info.id not in self._known_owners.get(model, ()):
                continue
            if obstacle := self._find_obstacle(peer):
                obstacles.append(obstacle)
            else:
                targets.append(_Target(model, peer.info.name, peer.info, not is_listed or peer.status != "alive"))
        return targets, obstacles

    def _find_obstacle(self, peer: Peer) -> _Reason | None:
        name = peer.info.name
        if not self._members.is_trusted_with_secrets(peer.info.id, name):
            hint = f"If {name} may read prompts and secrets, run `iarnet network trust add {name}`."
            return _Reason(Forbidden, f"The node {name} is not trusted with prompts.", hint)
        if peer.status not in LIVE_STATUSES:
            return _Reason(NodeUnreachable, f"The node {name} is not running.", "See `iarnet network peers`.")
        if not peer.info.allow_remote_access:
            hint = f"Run `iarnet network remote-access on` on {name}."
            return _Reason(Forbidden, f"Remote access is off on the node {name}.", hint)
        return None

    def _rank(self, target: _Target) -> tuple[bool, float, float]:
        now, key = loop_time(), target.key
        is_avoided = any(self._avoided_until.get(each, 0) > now for each in (key, key[1]))
        if isinstance(target.place, ModelReplica):
            open_requests: float = max(target.place.open_requests, self._open[key])
        else:
            load, reported_at = self._loads.get(key, (OwnerLoad(), now))
            others = load.other_requests if now - reported_at < _LOAD_LIFETIME_S else 0
            open_requests = (self._open[key] + others) // load.replicas
        return is_avoided or target.is_doubtful, open_requests, random.random()

    async def _start_attempt(
        self, stack: AsyncExitStack, caller: ModelCaller, target: _Target, request: ModelRequest
    ) -> EngineResponse:
        """Return a response whose first part has arrived. Raises `IarnetError` if another target should be tried."""
        relay = ResponseRelay(request, partial(self._meter.record, caller, request.model, target.owner))
        stack.callback(relay.finish)
        stack.enter_context(self._count_open(target.key))
        try:
            response = await stack.enter_async_context(
                self._replicas.send(target.place, request.route, request.document)
                if isinstance(target.place, ModelReplica)
                else send_to_owner(self._calls, target.place, request, partial(self._note_load, target))
            )
            status, content_type = _REJECTION_STATUSES.get(response.status, response.status), "application/json"
            if response.status in _REJECTION_STATUSES:
                body = relay.relay_rejection(response.body)
            elif status != 200:
                raise _create_status_error(target, status)
            elif request.is_stream:
                body, content_type = relay.relay_events(response.body), EVENT_STREAM
            else:
                body = relay.relay_document(response.body)
            await stack.enter_async_context(aclosing(body))
            return EngineResponse(status, content_type, _prepend(await anext(body), body))
        except IarnetError:
            relay.discard()
            raise

    @contextmanager
    def _count_open(self, key: Hashable) -> Iterator[None]:
        self._open[key] += 1
        try:
            yield
        finally:
            self._open[key] -= 1
            if not self._open[key]:
                del self._open[key]

    def _note_load(self, target: _Target, load: OwnerLoad) -> None:
        self._loads[target.key] = load, loop_time()

    def _note_failure(self, target: _Target, error: IarnetError) -> _Reason:
        # A plain `ProviderError` means that this node has too many open streams on the member.
        retry_after_s = (
            error.retry_after_s if isinstance(error, TooManyRequests) else int(type(error) is ProviderError)
        )
        # A node that cannot be reached is avoided for all of its models.
        key, now = target.key[1] if isinstance(error, NodeUnreachable) else target.key, loop_time()
        if self._avoided_until.get(key, 0) <= now and not retry_after_s:
            log.warning("model request failed", model=target.model, owner=target.owner, error=error.code)
        self._avoided_until[key] = now + min(retry_after_s or _AVOID_AFTER_FAILURE_S, _AVOID_AFTER_FAILURE_S)
        if isinstance(error, NotFound):
            self._known_owners[target.model].discard(target.key[1])
        name = target.owner if isinstance(target.place, NodeInfo) else target.place.server
        message = error.message if name in error.message else f"{name}: {error.message}"
        return _Reason(type(error), message, error.hint or _format_show_hint(target.model), retry_after_s)

    def _explain(self, caller: ModelCaller, model: str, found: Sequence[_Reason]) -> IarnetError:
        if limits := [each for each in found if each.retry_after_s]:
            first = min(limits, key=lambda each: each.retry_after_s)
            error = TooManyRequests(first.message, where="model", hint=first.hint)
            error.retry_after_s = first.retry_after_s
            return error
        if not (reasons := [each for each in found if each.kind is not NotFound][:_MAX_REASONS]):
            closed = [] if caller.node else [p for p in self._list_members() if not p.info.allow_remote_access]
            return create_unknown_model_error(model, [peer.info.name for peer in closed[:_MAX_REASONS]])
        if caller.node:
            # The errors of a server may name its address.
            hint = f"Run `iarnet models show {model}` on {self._node}."
            return ServiceUnavailable(f"No replica on the node {self._node} answers.", where="model", hint=hint)
        details = " ".join(dict.fromkeys(each.message for each in reasons))
        hint = " ".join(dict.fromkeys(each.hint for each in reasons))
        if all(each.kind is Forbidden for each in reasons):
            return Forbidden(f"This node may not call the model {model!r}. {details}", where="model", hint=hint)
        return ServiceUnavailable(f"The model {model!r} has no healthy replica. {details}", where="model", hint=hint)


def create_unknown_model_error(model: str, closed_nodes: Sequence[str] = ()) -> NotFound:
    """Return the error for a model that nobody offers. `closed_nodes` names the members without remote access."""
    note = f" Remote access is off on {', '.join(closed_nodes)}, which may have it." if closed_nodes else ""
    hint = "List the models with `iarnet models ls`."
    return NotFound(f"The model {model!r} is not offered to this node.{note}", where="model", hint=hint)


async def _prepend(first: bytes, rest: AsyncIterator[bytes]) -> AsyncIterator[bytes]:
    yield first
    async for chunk in rest:
        yield chunk


def _create_status_error(target: _Target, status: int) -> IarnetError:
    if status == TooManyRequests.status:
        return TooManyRequests("The model's server is busy.", where=target.model, hint="Retry in 1 s.")
    message = f"The model's server responded with status {status}."
    return ServiceError(message, where=target.model, hint=_format_show_hint(target.model))


def _format_show_hint(model: str) -> str:
    return f"See `iarnet models show {model}`."
