"""The CA of an admin node: join tokens, registration, renewal and revocation.

All methods are synchronous, so that two registrations cannot both take a token's last use or the same name.
"""

import hmac
import secrets
from collections.abc import Callable
from datetime import datetime, timedelta

from iarnet.errors import (
    AlreadyExists,
    Conflict,
    InvalidInput,
    InvalidJoinToken,
    MembershipRevoked,
    NotFound,
    Unauthorized,
)
from iarnet.models.membership import CreatedJoinToken, JoinTokenInfo, KeptMember, RevokedNode
from iarnet.models.network import Member
from iarnet.network.membership import certificates
from iarnet.network.membership.credentials import REVOKED_HINT, Credentials, format_time
from iarnet.network.membership.encryption import seal_data
from iarnet.network.membership.member_directory import MemberDirectory
from iarnet.network.membership.protocol import (
    AUTHORITY_KEY_CONTEXT,
    AuthorityResponse,
    CertificateResponse,
    RegisterRequest,
    RenewRequest,
    RotationRequest,
    RotationResponse,
    check_clocks,
)
from iarnet.network.membership.state import MembershipFiles, TokenRecord
from iarnet.network.membership.tokens import SECRET_BYTES, JoinToken, derive_token_id, hash_secret

MAX_TOKENS = 1000
# An expired token stays on record, so that its error is precise and an interrupted registration can be repeated.
_TOKEN_RETENTION = timedelta(days=7)
_NEW_TOKEN_HINT = "Create another one with `iarnet network tokens create` on an admin node."


class Issuer:
    """The CA on an admin node.

    `lifetime` applies to the certificates that it issues. `on_registered` gets a sentence about each new member.
    """

    def __init__(
        self,
        files: MembershipFiles,
        credentials: Credentials,
        directory: MemberDirectory,
        *,
        lifetime: timedelta,
        clock: Callable[[], datetime],
        on_registered: Callable[[str], None],
    ) -> None:
        self._files = files
        self._credentials = credentials
        self._directory = directory
        self._lifetime = lifetime
        self._clock = clock
        self._on_registered = on_registered

    def create_token(self, address: str, *, ttl: timedelta, uses: int, admin: bool) -> CreatedJoinToken:
        """Create a token that is redeemed at `address`, and store its hash.

        Raises:
            Conflict: Too many tokens are on record.
        """
        self._require_trusted_issuer()
        tokens = self._list_retained_tokens()
        if len(tokens) >= MAX_TOKENS:
            hint = "Delete some with `iarnet network tokens rm ID`. With --uses, one token admits many nodes."
            raise Conflict(f"This node already has {MAX_TOKENS} join tokens.", where="join tokens", hint=hint)
        secret = secrets.token_bytes(SECRET_BYTES)
        token_id = derive_token_id(secret)
        record = TokenRecord(secret_hash=hash_secret(secret), admin=admin, uses=uses, expires_at=self._clock() + ttl)
        self._files.update_enrollment(tokens=tokens | {token_id: record})
        authority_hash = certificates.hash_authority(self._credentials.authority)
        token = JoinToken(authority_hash, self._credentials.member.id, address, secret)
        info = self._describe_token(token_id, record)
        return CreatedJoinToken(**info.model_dump(), token=token.encode(), join_address=address)

    def list_tokens(self) -> list[JoinTokenInfo]:
        """Return the tokens on record, oldest first."""
        return [self._describe_token(token_id, record) for token_id, record in self._list_retained_tokens().items()]

    def delete_token(self, token_id: str) -> None:
        """Invalidate a token. Nodes that joined with it stay members. Raises `NotFound`."""
        tokens = self._list_retained_tokens()
        if tokens.pop(token_id, None) is None:
            hint = "List the IDs with `iarnet network tokens ls` on the node that issued the token."
            raise NotFound("This node has no join token with that ID.", where="token ID", hint=hint)
        self._files.update_enrollment(tokens=tokens)

    def describe_authority(self) -> AuthorityResponse:
        """Return the CA's certificate and this node's ID and time."""
        return AuthorityResponse(
            time=self._clock(), authority=self._credentials.authority, node_id=self._credentials.member.id
        )

    def describe_rotation(self, request: RotationRequest) -> RotationResponse:
        """Return the latest rotation, which names all members, to a present or former member. Raises like `renew`."""
        self._authenticate(request, allow_retired=True)
        return RotationResponse(rotation=self._credentials.rotation_document)

    def register(self, request: RegisterRequest) -> CertificateResponse:
        """Redeem a token. Repeating a registration with the same key and name takes no further use.

        Raises:
            InvalidJoinToken: The token is unknown, expired or used up.
            Unauthorized: The signature is wrong.
            MembershipRevoked: The key was revoked.
            InvalidInput: The name has the form of a node ID.
            AlreadyExists: Another node has the name.
            ClockSkew: The clocks differ too much.
        """
        check_clocks(admin_time=self._clock(), node_time=request.time)
        public_key = self._verify_key(request)
        node_id, token_id = certificates.derive_node_id(public_key), derive_token_id(request.secret)
        record = self._find_usable_token(request, node_id)
        self._require_trusted_issuer()
        self._require_not_revoked(node_id, request.name)
        certificates.check_member_name(request.name)
        self._require_free_name(request.name, node_id)
        enrollment, registered = self._files.enrollment, {node_id: request.name}
        is_new = node_id not in record.redeemed_by
        record = record.model_copy(update={"redeemed_by": record.redeemed_by | registered})
        self._files.update_enrollment(
            tokens=enrollment.tokens | {token_id: record}, registered_names=enrollment.registered_names | registered
        )
        if is_new:
            role = "an admin node" if record.admin else "a member"
            self._on_registered(f"Registered {request.name} ({node_id}) as {role} with join token {token_id}.")
        response = self._issue(public_key, request.name, admin=record.admin, with_keys=record.admin)
        return response.model_copy(
            update={"recovery_public_key": enrollment.recovery_public_key, "rotation": enrollment.rotation}
        )

    def renew(self, request: RenewRequest) -> CertificateResponse:
        """Issue a new certificate with the key, name and role of the presented one, even if that has expired.

        If the current CA did not issue it, the latest rotation must list the key, and gives the name and role.

        Raises:
            Unauthorized: The certificate is foreign, or the caller does not hold its key.
            MembershipRevoked: The node was revoked.
            ClockSkew: The clocks differ too much.
        """
        member = self._authenticate(request)
        self._require_trusted_issuer()
        self._require_not_revoked(member.id, member.name)
        public_key = certificates.read_public_key(request.certificate)
        with_keys = member.admin and not self._credentials.is_current(request.certificate)
        return self._issue(public_key, member.name, admin=member.admin, with_keys=with_keys)

    def revoke(self, node: str) -> RevokedNode:
        """Revoke the node with this name or ID. An ID need not be known here.

        Raises:
            NotFound: No member has the name.
            Conflict: The name is ambiguous, the node is this one, or the revocation list is full.
        """
        self._require_trusted_issuer()
        node_id = self._resolve_node(node)
        if node_id == self._credentials.member.id:
            hint = "Run `iarnet network leave`, or revoke this node on another admin node."
            raise Conflict("A node cannot revoke itself.", where=node, hint=hint)
        name, is_admin = self._directory.list_names().get(node_id, ""), self._directory.is_admin(node_id)
        revocations = self._credentials.revocation_list.add(node_id, self._load_authority().key)
        self._credentials.add_revocations(revocations.document)
        warnings = []
        if is_admin:
            warnings.append(
                f"{name} was an admin node and still holds the key of the network's CA, with which it can create "
                "new members and revoke others. Replace that key now with `iarnet network rotate-ca`."
            )
        if not name:
            warnings.append("This node knows no member with that ID. Check it with `iarnet network peers`.")
        if not self._directory.list_connected_names(excluding=node_id):
            warnings.append("No other member is connected. Members learn of the revocation when they reconnect.")
        return RevokedNode(id=node_id, name=name, revocation_version=revocations.version, warnings=tuple(warnings))

    def _load_authority(self) -> certificates.Authority:
        return certificates.load_authority(self._files.enrollment.authority_key, self._credentials.authority)

    def _authenticate(self, request: RenewRequest, *, allow_retired: bool = False) -> Member | KeptMember:
        check_clocks(admin_time=self._clock(), node_time=request.time)
        credentials = self._credentials
        data = request.encode_signed_data(credentials.authority)
        if credentials.rotation and not credentials.is_current(request.certificate):
            claimed = certificates.read_member_certificate(request.certificate, None)
            kept = credentials.rotation.members_by_id.get(claimed.member.id)
            if kept and certificates.is_signed_by(claimed.public_key, data, request.signature):
                return kept
        return credentials.verify(request.certificate, data, request.signature, allow_retired=allow_retired)

    def _list_retained_tokens(self) -> dict[str, TokenRecord]:
        oldest = self._clock() - _TOKEN_RETENTION
        return {key: record for key, record in self._files.enrollment.tokens.items() if record.expires_at > oldest}

    def _describe_token(self, token_id: str, record: TokenRecord) -> JoinTokenInfo:
        is_used, is_expired = len(record.redeemed_by) >= record.uses, self._clock() >= record.expires_at
        return JoinTokenInfo(
            id=token_id,
            admin=record.admin,
            uses=record.uses,
            used_by=tuple(record.redeemed_by.values()),
            expires_at=record.expires_at,
            status="used" if is_used else "expired" if is_expired else "active",
        )

    def _verify_key(self, request: RegisterRequest) -> certificates.PublicKey:
        try:
            public_key = certificates.decode_public_key(request.public_key)
        except ValueError as error:
            hint = "Send an ECDSA P-256 key as a DER SubjectPublicKeyInfo."
            raise InvalidInput("The public key is invalid.", where="public_key", hint=hint) from error
        data = request.encode_signed_data(self._credentials.authority)
        if not certificates.is_signed_by(public_key, data, request.signature):
            hint = "Sign the request with the key that is being registered."
            raise Unauthorized("The signature does not match the public key.", where="signature", hint=hint)
        return public_key

    def _find_usable_token(self, request: RegisterRequest, node_id: str) -> TokenRecord:
        token_id = derive_token_id(request.secret)
        record = self._list_retained_tokens().get(token_id)
        if record is None or not hmac.compare_digest(record.secret_hash, hash_secret(request.secret)):
            problem = "is unknown to its issuer: it was deleted, or it expired more than a week ago"
        elif record.redeemed_by.get(node_id) == request.name:
            return record
        elif node_id in record.redeemed_by:
            problem = "was already used by this node under another name"
        elif len(record.redeemed_by) >= record.uses:
            problem = "was already used" + (f" {record.uses} times" if record.uses > 1 else "")
        elif self._clock() >= record.expires_at:
            problem = f"expired at {format_time(record.expires_at)}"
        else:
            return record
        raise InvalidJoinToken(f"The join token {problem}.", where=f"join token {token_id}", hint=_NEW_TOKEN_HINT)

    def _require_trusted_issuer(self) -> None:
        own = self._credentials.member
        if self._credentials.is_revoked(own.id):
            raise Conflict(f"The admin node {own.name} was revoked.", where=own.name, hint="Use another admin node.")
        if not self._files.enrollment.authority_key:
            message = f"The admin node {own.name} has not received the key of the new CA yet."
            raise Conflict(message, where=own.name, hint="Run `iarnet network renew` on it.")

    def _require_not_revoked(self, node_id: str, name: str) -> None:
        if self._credentials.is_revoked(node_id):
            raise MembershipRevoked(f"The membership of node {name} was revoked.", where=name, hint=REVOKED_HINT)

    def _require_free_name(self, name: str, node_id: str) -> None:
        if holders := [other for other in self._directory.find_ids(name) if other != node_id]:
            raise AlreadyExists(
                f"Another node of the network is named {name} (ID {holders[0]}).",
                where="node_name",
                hint="Restart this node with another `node_name`; the token was not used. If it replaces that node, "
                f"run `iarnet network revoke {holders[0]}` on an admin node first.",
            )

    def _resolve_node(self, node: str) -> str:
        if certificates.is_node_id(node):
            return node
        named = [node_id for node_id, name in self._directory.list_names().items() if name == node]
        # Revoking a name twice succeeds, and a revoked node's successor with the same name is not ambiguous.
        found = self._directory.find_ids(node) or named[:1]
        if not found:
            hint = "List the members with `iarnet network peers`, or pass the node's ID."
            raise NotFound(f"No member is named {node}.", where=node, hint=hint)
        if len(found) > 1:
            hint = f"Pass one of their IDs: {', '.join(found)}."
            raise Conflict(f"{len(found)} members are named {node}.", where=node, hint=hint)
        return found[0]

    def _issue(
        self, public_key: certificates.PublicKey, name: str, *, admin: bool, with_keys: bool
    ) -> CertificateResponse:
        enrollment = self._files.enrollment
        keys = (*enrollment.retired_keys, enrollment.authority_key) if with_keys else ()
        node_id = certificates.derive_node_id(public_key)
        return CertificateResponse(
            node_id=node_id,
            certificate=self._load_authority().issue(
                public_key, name, admin=admin, now=self._clock(), lifetime=self._lifetime
            ),
            sealed_keys=tuple(seal_data(public_key, key, AUTHORITY_KEY_CONTEXT) for key in keys),
            revocations=self._credentials.revocations,
            seed_addresses=self._directory.list_seed_addresses(excluding=node_id),
            admin_addresses=self._directory.list_admin_addresses(),
        )
