"""The client of an admin node's join listener."""

import asyncio
import json
import ssl
from collections.abc import Callable, Collection
from dataclasses import dataclass
from datetime import datetime
from typing import Any, TypeVar

import httpx

from iarnet.errors import IarnetError, InvalidJoinToken, NodeUnreachable, error_from_details
from iarnet.models.base import Value
from iarnet.network.addresses import resolve_peer_address
from iarnet.network.compatibility import (
    negotiate_protocol,
)
from iarnet.network.membership import certificates, protocol
from iarnet.network.membership.protocol import CertificateResponse
from iarnet.network.membership.tokens import JoinToken

REQUEST_TIMEOUT_S = 5.0
# A full revocation list and a rotation in base64, and room for the rest.
_MAX_RESPONSE_BYTES = 1024 * 1024
_MAX_RESOLVED_ADDRESSES = 3
_Response = TypeVar("_Response", bound=Value)


@dataclass(frozen=True)
class JoinClient:
    """Gets certificates for this node's key.

    All calls raise `NodeUnreachable`, `ClockSkew`, `ProtocolMismatch`, or the error with which the admin node
    refused. The caller checks the returned certificate.
    """

    key: certificates.PrivateKey
    clock: Callable[[], datetime]

    async def register(self, token: JoinToken, name: str) -> tuple[bytes, CertificateResponse]:
        """Redeem a token, and return the CA's certificate and the response.

        The secret is sent only to the node that issued the token: another member could redeem it for itself.
        """
        address, found = await self._fetch_authority(token.address)
        if certificates.hash_authority(found.authority) != token.authority_hash:
            problem = "belongs to another network than the token, or its CA was rotated since"
        elif found.node_id != token.issuer_id:
            problem = "is not the admin node that issued the token"
        else:
            protocol.check_clocks(admin_time=found.time, node_time=self.clock())
            public_key = certificates.encode_public_key(self.key.public_key())
            request = protocol.RegisterRequest(
                time=self.clock(), name=name, public_key=public_key, secret=token.secret
            )
            response = await self._post(address, token.issuer_id, found.authority, protocol.REGISTER_PATH, request)
            return found.authority, response
        raise InvalidJoinToken(
            f"The node at {token.address} {problem}. The token's secret was not sent.",
            where=token.address,
            hint="Create another token with `iarnet network tokens create` on an admin node of the network to join.",
        )

    async def renew(
        self, admin_id: str, address: str, *, certificate: bytes, authority: bytes
    ) -> CertificateResponse:
        """Exchange a certificate for a new one at the admin node with this join address and ID, if one is given."""
        resolved, found = await self._fetch_authority(address)
        protocol.check_clocks(admin_time=found.time, node_time=self.clock())
        request = protocol.RenewRequest(time=self.clock(), certificate=certificate)
        return await self._post(resolved, admin_id or found.node_id, authority, protocol.RENEW_PATH, request)

    async def fetch_rotation(self, address: str, *, certificate: bytes, known: Collection[bytes]) -> bytes:
        """Return the unverified rotation document of the node at a join address, or nothing if its CA is `known`."""
        resolved, found = await self._fetch_authority(address)
        if found.authority in known:
            return b""
        request = protocol.RotationRequest(time=self.clock(), certificate=certificate).sign(self.key, found.authority)
        # This node cannot verify the server yet. The request holds no secret, and the answer is signed.
        _, fields = await _send(resolved, protocol.ROTATION_PATH, False, body=json.dumps(request.dump_fields()))
        return _parse_response(protocol.RotationResponse, fields, address).rotation

    async def _fetch_authority(self, address: str) -> tuple[str, protocol.AuthorityResponse]:
        """Return the `ip:port` that answered, and its answer, which is not authenticated."""
        *others, last = (await resolve_peer_address(address))[:_MAX_RESOLVED_ADDRESSES]
        for resolved in others:
            try:
                return resolved, await _get_authority(resolved)
            except NodeUnreachable:
                continue
        return last, await _get_authority(last)

    async def _post(
        self, address: str, admin_id: str, authority: bytes, path: str, request: protocol.SignedRequest
    ) -> CertificateResponse:
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.hostname_checks_common_name = False
        context.load_verify_locations(cadata=authority)
        status, fields = await _send(
            address,
            path,
            context,
            server_name=certificates.format_server_name(admin_id),
            body=json.dumps(request.sign(self.key, authority).dump_fields()),
        )
        if status != 200:
            texts = {name: str(fields.get(name, "")) for name in ("code", "message", "where", "hint")}
            raise error_from_details(texts)
        return _parse_response(CertificateResponse, fields, address)


async def _get_authority(address: str) -> protocol.AuthorityResponse:
    _, fields = await _send(address, protocol.AUTHORITY_PATH, False)
    offered = _parse_response(protocol.Versioned, fields, address).protocol_range
    negotiate_protocol(offered, other_name="the admin node", own_name="this node")
    return _parse_response(protocol.AuthorityResponse, fields, address)


async def _send(
    address: str, path: str, verify: ssl.SSLContext | bool, *, server_name: str = "", body: str | None = None
) -> tuple[int, dict[str, Any]]:
    received = b""
    try:
        async with (
            asyncio.timeout(REQUEST_TIMEOUT_S),
            httpx.AsyncClient(verify=verify, timeout=REQUEST_TIMEOUT_S, trust_env=False) as client,
            client.stream(
                "GET" if body is None else "POST",
                f"https://{address}{path}",
                content=body,
                extensions={"sni_hostname": server_name} if server_name else {},
            ) as response,
        ):
            async for chunk in response.aiter_raw():
                if len(received := received + chunk) > _MAX_RESPONSE_BYTES:
                    raise _unexpected_response_error(address)
    except (httpx.HTTPError, OSError) as error:
        raise _connection_error(address, error) from error
    try:
        fields = json.loads(received)
    except (ValueError, RecursionError):
        fields = None
    if not isinstance(fields, dict):
        raise _unexpected_response_error(address)
    return response.status_code, fields


def _parse_response(model: type[_Response], fields: dict[str, Any], address: str) -> _Response:
    try:
        return model.model_validate(fields, extra="ignore")
    except ValueError:
        # The validation error quotes the response, which is untrusted.
        raise _unexpected_response_error(address) from None


def _connection_error(address: str, error: BaseException) -> IarnetError:
    cause: BaseException | None = error
    while cause is not None and not isinstance(cause, ssl.SSLCertVerificationError):
        error, cause = cause, cause.__cause__ or cause.__context__
    if cause is not None:
        return NodeUnreachable(
            f"The server at {address} did not prove that it is the expected admin node: "
            f"{cause.verify_message.rstrip('.')}. Nothing was sent to it.",
            where=address,
            hint="Check `iarnet network show` on the admin node, and that no proxy intercepts the connection.",
        )
    is_timeout = isinstance(error, TimeoutError | asyncio.CancelledError | httpx.TimeoutException)
    reason = f"no answer within {REQUEST_TIMEOUT_S:g} s" if is_timeout else str(error) or "it closed the connection"
    return NodeUnreachable(
        f"Cannot reach the admin node at {address}: {reason}.",
        where=address,
        hint="Check that the node runs and that no firewall blocks the port. If the address is wrong, set "
        "network.advertise_addr on the admin node.",
    )


def _unexpected_response_error(address: str) -> NodeUnreachable:
    return NodeUnreachable(
        f"The server at {address} is not the join listener of an IARNet node.",
        where=address,
        hint="Compare the address with `iarnet network show` on the admin node.",
    )
