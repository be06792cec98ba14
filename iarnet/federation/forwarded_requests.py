"""Carries API requests from an admin node to the controller of an application (decision 0304)."""

from collections.abc import AsyncIterator, Awaitable, Callable, Sequence
from contextlib import asynccontextmanager, suppress
from typing import Protocol

from pydantic import ValidationError

from iarnet.errors import Forbidden, IarnetError, NodeUnreachable, PayloadTooLarge, ProviderError
from iarnet.federation.adoption.records import open_record
from iarnet.federation.sharing.controllers import ControlTable
from iarnet.models.app import App
from iarnet.models.control import ControlClaim, ControlRecord
from iarnet.models.forwarded_requests import (
    CHANGE_ACTIONS,
    FORWARD_REQUEST,
    READ_ACTIONS,
    ForwardedPrincipal,
    ForwardedRequest,
    ResponseStart,
)
from iarnet.models.network import LIVE_STATUSES, Member, Peer
from iarnet.network.base import PeerCalls, PeerMethods, PeerStream, SealingCredentials
from iarnet.network.compatibility import (
    VERSION_HINT,
    encode_request,
    parse_request,
)

_MAX_RESPONSE_BYTES = 64 * 1024 * 1024

RequestHandler = Callable[[ForwardedPrincipal, ForwardedRequest, PeerStream], Awaitable[None]]
"""Handles a request, and sends a `ResponseStart` and then the body."""


class ForwardingHost(Protocol):
    """The node's membership."""

    def get_credentials(self) -> SealingCredentials | None:
        """Return the node's credentials, or None while it is not a member."""

    def list_peers(self) -> Sequence[Peer]:
        """Return the other members."""

    def is_trusted_with_secrets(self, node_id: str, name: str) -> bool:
        """Return whether a member is on the trust list."""


class ApiForwarding:
    """Both ends of forwarding on the node named `node`.

    Attributes:
        handler: The node's API. None until that has started.
    """

    def __init__(self, table: ControlTable, calls: PeerCalls, host: ForwardingHost, node: str) -> None:
        self.handler: RequestHandler | None = None
        self._table = table
        self._calls = calls
        self._host = host
        self._node = node

    def register(self, methods: PeerMethods) -> None:
        """Accept the requests of admin nodes, while remote access is on."""
        methods.add_stream(FORWARD_REQUEST, self._serve)

    def list_records(self) -> list[ControlRecord]:
        """Return the records of other controllers' applications, or nothing unless this is an admin node."""
        credentials = self._host.get_credentials()
        if credentials is None or not credentials.member.admin:
            return []
        records = (entry.record for entry in self._table.list_entries())
        return [r for r in records if not r.claim.is_deleted and r.claim.controller_id != credentials.member.id]

    def read_app(self, record: ControlRecord) -> App | None:
        """Return the application as its controller last recorded it, or None if the record has no readable state."""
        if credentials := self._host.get_credentials():
            with suppress(IarnetError):
                return open_record(credentials, record).app
        return None

    @asynccontextmanager
    async def send(
        self, claim: ControlClaim, request: ForwardedRequest
    ) -> AsyncIterator[tuple[ResponseStart, PeerStream]]:
        """Send a request to a claim's controller, and yield the start of the response and its body.

        Raises:
            NodeUnreachable: The controller is lost, or does not answer. In the second case, it may have acted.
            Forbidden: The controller refuses this node.
        """
        name = claim.controller_name
        if self.is_lost(claim):
            raise create_lost_error(claim)
        payload = encode_request(request)
        async with self._calls.open_stream(claim.controller_id, FORWARD_REQUEST, payload) as stream:
            try:
                start = ResponseStart.model_validate_json(await stream.receive() or b"", extra="ignore")
            except ValidationError:
                raise create_malformed_error(name) from None
            yield start, stream

    def is_lost(self, claim: ControlClaim) -> bool:
        """Return whether gossip no longer lists a claim's controller as running."""
        peers = self._host.list_peers()
        return not any(peer.info.id == claim.controller_id and peer.status in LIVE_STATUSES for peer in peers)

    async def _serve(self, caller: Member, _: str, payload: bytes, stream: PeerStream) -> None:
        if not caller.admin:
            message = f"{self._node} accepts forwarded requests only from admin nodes, and {caller.name} is not one."
            raise Forbidden(message, where=caller.name, hint=f"Run the command on {self._node}, or on an admin node.")
        if self.handler is None:
            raise NodeUnreachable(f"{self._node} is starting.", where=self._node, hint="Retry in a few seconds.")
        request = parse_request(ForwardedRequest, payload, "The forwarded request")
        is_trusted = self._host.is_trusted_with_secrets(caller.id, caller.name)
        principal = ForwardedPrincipal(
            name=f"{request.user} via {caller.name}",
            actions=READ_ACTIONS | CHANGE_ACTIONS if is_trusted else READ_ACTIONS,
            node=caller.name,
            controller=self._node,
        )
        await self.handler(principal, request, stream)


async def read_response(chunks: PeerStream, controller: str) -> bytes:
    """Return the whole body of a response. Raises `PayloadTooLarge`, or as `PeerStream.receive`."""
    body = bytearray()
    async for chunk in chunks:
        body += chunk
        if len(body) > _MAX_RESPONSE_BYTES:
            hint = f"Ask for less, or run the command on {controller}."
            raise PayloadTooLarge(f"The response of {controller} is too large.", where=controller, hint=hint)
    return bytes(body)


def create_lost_error(claim: ControlClaim) -> NodeUnreachable:
    """Return the error for an application whose controller is lost."""
    name = claim.controller_name
    return NodeUnreachable(
        f"{name}, which controls {claim.app}, is lost. Instances on other machines may still run.",
        where=name,
        hint=f"Start {name}, or take over with `iarnet apps adopt {claim.app}`.",
    )


def create_malformed_error(controller: str) -> ProviderError:
    """Return the error for a response that this node cannot pass on."""
    return ProviderError(f"The response of {controller} is malformed.", where=controller, hint=VERSION_HINT)
