"""A node's membership: creating, joining and leaving a network, and keeping the certificate current."""

import asyncio
from collections.abc import Awaitable, Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from datetime import datetime, timedelta
from functools import partial
from pathlib import Path

import structlog

from iarnet.config.network import NetworkSettings, parse_advertised_address
from iarnet.config.sections import SocketAddress, parse_address
from iarnet.errors import (
    ClockSkew,
    ConfirmationRequired,
    Conflict,
    IarnetError,
    NodeUnreachable,
    NotFound,
    StoreUnavailable,
    Unauthorized,
)
from iarnet.models.access import SYSTEM_ACTOR
from iarnet.models.membership import (
    AccessListName,
    CreatedJoinToken,
    JoinTokenInfo,
    KeptMember,
    MembershipProblem,
    MembershipStatus,
    RevokedNode,
    RotationCandidate,
)
from iarnet.models.network import KEY_ID_LENGTH, Peer
from iarnet.network.addresses import filter_peer_addresses, parse_peer_address
from iarnet.network.advertised_address import resolve_advertised_address
from iarnet.network.membership import certificates
from iarnet.network.membership.access_policy import PolicyChanges
from iarnet.network.membership.client import JoinClient
from iarnet.network.membership.credentials import Credentials, format_time
from iarnet.network.membership.encryption import unseal_data
from iarnet.network.membership.hooks import NetworkHooks
from iarnet.network.membership.issuer import Issuer
from iarnet.network.membership.listener import JoinListener
from iarnet.network.membership.member_directory import MAX_ADMIN_ADDRESSES, MemberDirectory
from iarnet.network.membership.problems import list_member_problems
from iarnet.network.membership.protocol import AUTHORITY_KEY_CONTEXT, CertificateResponse, RenewRequest
from iarnet.network.membership.revocations import RevocationList
from iarnet.network.membership.rotation import NEW_RECOVERY_KEY_HINT, derive_public_key, generate_recovery_key
from iarnet.network.membership.rotation_check import RotationCheck
from iarnet.network.membership.rotator import Rotator
from iarnet.network.membership.state import Enrollment, MembershipFiles
from iarnet.network.membership.tokens import hash_token, parse_token

# The longest pause between checks, which also bounds the effect of a suspended machine or a corrected clock.
_CHECK_INTERVAL_S = 30.0
_FIRST_RETRY_S = 0.5
_CONNECTION_POLL_S = 0.05
log = structlog.get_logger()


@dataclass(frozen=True)
class _Member:
    """The parts that exist only while the node is a member. `issuer` is None unless it is an admin node."""

    credentials: Credentials
    directory: MemberDirectory
    rotator: Rotator
    issuer: Issuer | None


class Membership:
    """This node's identity and its membership in at most one network.

    The owner sets `hooks` and keeps `run` running.

    Args:
        directory: Where the key and the membership are stored.
        name: The name that the node asks for when it becomes a member.
        listen_host: The join listener's host if `settings.join_listen_addr` has none.
        on_event: Receives the kind, message and actor of each membership event.
        save: Copies the files in `directory` to the node's store. See `save`.

    Raises:
        InvalidConfig: The stored key or membership is damaged, or they do not belong together.
    """

    def __init__(
        self,
        directory: Path,
        settings: NetworkSettings,
        *,
        name: str,
        listen_host: str,
        clock: Callable[[], datetime],
        on_event: Callable[[str, str, str], None],
        save: Callable[[], Awaitable[None]] | None = None,
    ) -> None:
        self.hooks: NetworkHooks | None = None
        self._save = save
        self._settings = settings
        self._name = name
        self._listen_host = listen_host
        self._clock = clock
        self._on_event = on_event
        self._lifetime = timedelta(seconds=settings.certificate_lifetime_s)
        self._files = MembershipFiles(directory)
        self._files.update(policy_changes=self._files.state.policy_changes.drop_redundant(settings))
        self.node_id = certificates.derive_node_id(self._files.key.public_key())
        self._client = JoinClient(self._files.key, clock)
        self._rotation_check = RotationCheck(self._client, self._notify)
        self._listener: JoinListener | None = None
        self._lock = asyncio.Lock()
        self._wake = asyncio.Event()
        self._has_new_revocations = False
        self._failures: dict[str, IarnetError] = {}
        self._is_token_rejected = False
        try:
            self._member = self._load_member() if self._files.state.enrollment else None
        except (Unauthorized, ValueError) as error:
            raise self._files.create_damage_error(self._files.state_file, str(error)) from error

    @property
    def credentials(self) -> Credentials | None:
        """The credentials, or None if the node is not a member."""
        return self._member.credentials if self._member else None

    @property
    def name(self) -> str:
        """The name in the node's certificate, which is fixed until it leaves; otherwise `node_name`."""
        return self._member.credentials.member.name if self._member else self._name

    @property
    def allow_remote_access(self) -> bool:
        """Whether other nodes may use this node's providers."""
        return self._files.state.policy_changes.resolve_remote_access(self._settings)

    @property
    def join_address(self) -> str:
        """The `host:port` at which this admin node issues certificates, or empty."""
        return self._resolve_join_address(self._listener)

    @property
    def ca_id(self) -> str:
        """The short name of the network's CA once this node has a certificate from it, or empty."""
        credentials = self.credentials
        return credentials.authority_id if credentials and credentials.is_current(credentials.certificate) else ""

    @property
    def recovery_key_id(self) -> str:
        """The short name of the recovery key that this node trusts, or empty."""
        return self._files.enrollment.recovery_public_key[:KEY_ID_LENGTH] if self._member else ""

    @property
    def seed_addresses(self) -> tuple[str, ...]:
        """Peer addresses that an admin node named when this node joined or last renewed."""
        return self._files.enrollment.seed_addresses if self._member else ()

    def is_revoked(self, node_id: str) -> bool:
        """Return whether this node knows that a node's membership was revoked."""
        return self.credentials is not None and self.credentials.is_revoked(node_id)

    def is_trusted_with_secrets(self, node_id: str, name: str) -> bool:
        """Return whether a member may receive this node's secrets. `name` must be the one in its certificate."""
        return not self._files.state.policy_changes.resolve_lists(self._settings).trust.isdisjoint((node_id, name))

    def describe(self) -> MembershipStatus:
        """Return the node's identity, membership and problems."""
        lists = self._files.state.policy_changes.resolve_lists(self._settings)
        status = MembershipStatus(
            node_id=self.node_id,
            name=self.name,
            role="none",
            address=self._get_address(),
            allow_remote_access=self.allow_remote_access,
            allow=tuple(sorted(lists.allow)),
            deny=tuple(sorted(lists.deny)),
            trust=tuple(sorted(lists.trust)),
            problems=tuple(
                MembershipProblem(code=error.code, message=error.message, where=error.where, hint=error.hint)
                for error in self._list_problems()
            ),
        )
        if self._member is None:
            return status
        credentials = self._member.credentials
        return status.model_copy(
            update={
                "role": "admin" if self._member.issuer else "member",
                "network_id": certificates.hash_authority(credentials.authorities[0]).hex(),
                "recovery_public_key": self._files.enrollment.recovery_public_key,
                "ca_rotated_at": credentials.rotation.created_at if credentials.rotation else None,
                "pending_rotation": tuple(self._member.rotator.list_pending_names(self._list_peers())),
                "certificate_expires_at": credentials.member.expires_at,
                "certificate_renews_at": credentials.renews_at,
                "join_address": self.join_address,
                "connected_peers": tuple(self._member.directory.list_connected_names()),
                "revoked": tuple(credentials.list_revoked()),
                "revocation_version": credentials.revocation_list.version,
            }
        )

    async def run(self) -> None:
        """Run the join listener, join with `network.join_token`, and renew the certificate, until cancelled."""
        retry_s = _FIRST_RETRY_S
        try:
            while True:
                self._wake.clear()
                try:
                    async with self._lock:
                        is_done = await self._maintain()
                    await self.save()
                except StoreUnavailable:
                    is_done = False
                except Exception:
                    # Without this loop, the certificate would expire unnoticed.
                    log.exception("membership maintenance failed")
                    is_done = False
                pause_s = self._time_until_next_check() if is_done else retry_s
                retry_s = _FIRST_RETRY_S if is_done else min(2 * retry_s, _CHECK_INTERVAL_S)
                with suppress(TimeoutError):
                    async with asyncio.timeout(pause_s):
                        await self._wake.wait()
        finally:
            await self._rotation_check.aclose()
            await self._close_listener()

    async def save(self) -> None:
        """Make all changes so far available to the node's next leader. Call it before reporting one as done.

        Raises:
            StoreUnavailable: The changes are in effect only in this process. `run` keeps trying to save them.
        """
        try:
            if self._save:
                await self._save()
        except StoreUnavailable as error:
            self._record_failure("store", "The membership is not saved in the store yet.", error)
            raise self._failures["store"] from error
        self._failures.pop("store", None)

    async def create_network(self, *, actor: str = SYSTEM_ACTOR) -> str:
        """Create a network with this node as its first admin node, and return the recovery key, which is not stored.

        Raises:
            Conflict: The node is already a member, or the join listener's port is in use.
            InvalidInput: The node's name has the form of a node ID.
        """
        async with self._lock:
            self._require_no_member()
            certificates.check_member_name(self._name)
            # Bound first, so that a port conflict leaves the node unchanged.
            listener = self._bind_listener()
            now = self._clock()
            authority = certificates.create_authority(now)
            recovery_key = generate_recovery_key()
            enrollment = Enrollment(
                recovery_public_key=derive_public_key(recovery_key),
                authority=authority.certificate,
                authority_key=certificates.encode_private_key(authority.key),
                certificate=authority.issue(
                    self._files.key.public_key(), self._name, admin=True, now=now, lifetime=self._lifetime
                ),
            )
            try:
                self._files.update(enrollment=enrollment)
            except StoreUnavailable:
                if listener:
                    await listener.aclose()
                raise
            await self._become_member(listener)
        self._record_event("network.created", "Created a network.", actor)
        return recovery_key

    async def join(self, token: str, *, timeout_s: float, actor: str = SYSTEM_ACTOR) -> None:
        """Redeem a token, then wait up to `timeout_s` seconds for a link to a member.

        Raises:
            Conflict: The node is already a member.
            IarnetError: The registration failed, and nothing changed. See `Issuer.register` and `JoinClient`.
            NodeUnreachable: The admin node is unreachable, or this node became a member but has no link yet.
        """
        async with self._lock:
            self._require_no_member()
            await self._register(token, actor)
            member = self._require_member()
        with suppress(TimeoutError):
            async with asyncio.timeout(timeout_s):
                while not member.directory.list_connected_names():  # noqa: ASYNC110
                    await asyncio.sleep(_CONNECTION_POLL_S)
                return
        reasons = await self._explain_missing_link()
        if not member.directory.list_connected_names():
            raise NodeUnreachable(
                f"This node is now a member, but is not connected to any other member. {reasons}",
                where="peer address",
                hint="The node keeps trying, and needs no new token. Fix the cause, then check `iarnet network "
                "show`. Other nodes dial a member at its network.advertise_addr.",
            )

    async def leave(self, *, force: bool, actor: str = SYSTEM_ACTOR) -> None:
        """Leave the network and delete the certificate and the CA's key. The node keeps its key and ID.

        Raises:
            Conflict: The node is not a member.
            ConfirmationRequired: No other admin node is running, and `force` is false.
        """
        async with self._lock:
            member = self._require_member()
            is_needed = member.issuer and not member.credentials.is_revoked(self.node_id)
            if is_needed and not force and not member.directory.list_running_admins():
                raise ConfirmationRequired(
                    "No other admin node is running. If this is the last one, leaving deletes the key of the "
                    "network's CA: no node can join, renew its certificate or be revoked afterwards.",
                    where=self.name,
                    hint="Invite another admin node with `iarnet network tokens create --admin`, or pass --force to "
                    "delete this node's copy of the CA's key. Applications and volumes are kept.",
                )
            if self.hooks:
                await self.hooks.announce_departure()
            await self._close_listener()
            try:
                self._files.update(enrollment=None, spent_tokens=self._add_spent_token(self._join_token))
            except StoreUnavailable:
                # The node is still a member. New credentials restart gossip, which takes back the announcement.
                await self._become_member()
                raise
            self._member = None
            self._failures.clear()
            await self._notify()
        self._record_event("network.left", "Left the network.", actor)

    async def renew(self, *, address: str = "", actor: str = SYSTEM_ACTOR) -> None:
        """Get a new certificate now, from this node's own CA key or from any admin node.

        It first asks for a rotation of the CA. `address` is a join address to use instead of the known ones.

        Raises:
            Conflict: The node is not a member.
            IarnetError: No admin node issued a certificate. The old one stays in use.
        """
        member, address = self._require_member(), address and str(parse_peer_address(address))
        sources = [address] if address else member.directory.list_rotation_sources()
        await self._rotation_check.run(member.credentials, sources)
        async with self._lock:
            await self._renew(self._require_member(), actor, address)
        self._wake.set()

    def list_rotation_candidates(self, stored_peers: Sequence[Peer] = ()) -> list[RotationCandidate]:
        """Return the other nodes that a rotation can keep. Raises `Conflict` unless this node is a member.

        `stored_peers` adds the offline nodes that gossip has forgotten in a restart.
        """
        return self._require_member().rotator.list_candidates([*stored_peers, *self._list_peers()])

    async def rotate_authority(
        self,
        recovery_key: str,
        others: Sequence[KeptMember],
        stored_peers: Sequence[Peer] = (),
        *,
        actor: str = SYSTEM_ACTOR,
    ) -> None:
        """Replace the network's CA. This node becomes an admin node, `others` stay members, and the rest is revoked.

        Raises:
            Conflict: The node is not a member, or has no join address.
            IarnetError: See `Rotator.check_request`. Nothing has changed.
        """
        async with self._lock:
            member, peers = self._require_member(), [*stored_peers, *self._list_peers()]
            member.rotator.check_request(recovery_key, others, peers)
            revoked = member.credentials.list_revoked()
            bound = None if self._listener else self._bind_listener()
            try:
                if not (address := self._resolve_join_address(self._listener or bound)):
                    raise Conflict(
                        "This node has no join address, so no member could get a new certificate.",
                        where="network.join_listen_addr",
                        hint="Rotate the CA on a node whose join port all members can reach.",
                    )
                member.rotator.rotate(
                    recovery_key, others, peers, join_address=address, now=self._clock(), lifetime=self._lifetime
                )
            except IarnetError:
                if bound:
                    await bound.aclose()
                raise
            self._record_rotation(member, revoked, actor)
            await self._apply_certificate(member, bound)

    async def trust_recovery_key(self, public_key: str, *, actor: str = SYSTEM_ACTOR) -> None:
        """Let only this key authorize rotations on this node. Raises `Conflict` unless the node is a member."""
        member = self._require_member()
        self._files.update_enrollment(recovery_public_key=public_key)
        self._failures.pop("rotation", None)
        self._record_event("network.recovery_key_changed", f"Trusted the recovery key {public_key}.", actor)
        await self._notify()
        await self._rotation_check.run(member.credentials, member.directory.list_rotation_sources())

    def create_token(self, *, ttl: timedelta, uses: int, admin: bool, actor: str = SYSTEM_ACTOR) -> CreatedJoinToken:
        """Create a join token that is redeemed at this node.

        Raises:
            Conflict: The node is not an admin node, or has no join address.
        """
        issuer = self._require_issuer()
        if not self.join_address:
            raise self._failures.get("listener") or Conflict(
                "This node has no join address, so nobody could redeem a token.",
                where="network.join_listen_addr",
                hint="Set network.join_listen_addr and network.join_advertise_addr, or use another admin node.",
            )
        created = issuer.create_token(str(parse_peer_address(self.join_address)), ttl=ttl, uses=uses, admin=admin)
        message = f"Created {'admin ' if admin else ''}join token {created.id} for {uses} node(s)."
        self._record_event("network.token_created", message, actor)
        return created

    def list_tokens(self) -> list[JoinTokenInfo]:
        """Return the tokens that this admin node issued. Raises `Conflict` on other nodes."""
        return self._require_issuer().list_tokens()

    def delete_token(self, token_id: str, *, actor: str = SYSTEM_ACTOR) -> None:
        """Invalidate a token. Raises `NotFound`, or like `list_tokens`."""
        self._require_issuer().delete_token(token_id)
        self._record_event("network.token_deleted", f"Deleted join token {token_id}.", actor)

    async def revoke(self, node: str, *, actor: str = SYSTEM_ACTOR) -> RevokedNode:
        """Revoke a member by name or ID. Raises like `Issuer.revoke` and `list_tokens`."""
        revoked = self._require_issuer().revoke(node)
        await self._notify()
        self._record_event("network.node_revoked", f"Revoked {revoked.name or 'a node'} ({revoked.id}).", actor)
        return revoked

    async def change_list(
        self,
        list_name: AccessListName,
        *,
        add: Sequence[str] = (),
        remove: Sequence[str] = (),
        actor: str = SYSTEM_ACTOR,
    ) -> None:
        """Change the allow, deny or trust list, and close the links that are no longer admitted.

        Raises:
            NotFound: An entry in `remove` is not on the list. Nothing is changed.
        """
        changes = self._files.state.policy_changes
        listed = getattr(changes.resolve_lists(self._settings), list_name)
        if missing := [node for node in remove if node not in listed]:
            hint = "Use the name or ID that `iarnet network show` shows."
            raise NotFound(f"{missing[0]} is not on the {list_name} list.", where=missing[0], hint=hint)
        changes = changes.set_entries(list_name, remove, is_listed=False)
        await self._change_policy(changes.set_entries(list_name, add, is_listed=True))
        for nodes, verb in ((remove, "Removed {} from"), (add, "Added {} to")):
            if nodes:
                message = f"{verb.format(', '.join(nodes))} the {list_name} list."
                self._record_event("network.access_list_changed", message, actor)

    async def set_remote_access(self, is_allowed: bool, *, actor: str = SYSTEM_ACTOR) -> None:
        """Switch remote access on or off."""
        changes = self._files.state.policy_changes
        await self._change_policy(changes.model_copy(update={"allow_remote_access": is_allowed}))
        self._record_event(
            "network.remote_access_changed", f"Turned remote access {'on' if is_allowed else 'off'}.", actor
        )

    def _record_event(self, kind: str, message: str, actor: str = SYSTEM_ACTOR) -> None:
        log.info("membership changed", kind=kind, detail=message, actor=actor)
        self._on_event(kind, message, actor)

    def _load_member(self) -> _Member:
        credentials: Credentials = Credentials(
            self._files.key,
            self._files.enrollment,
            self._clock,
            accept_rotation=lambda document: self._accept_rotation(credentials, document),
            store_revocations=lambda revocations: self._store_revocations(credentials, revocations),
        )
        credentials.access_lists = self._files.state.policy_changes.resolve_lists(self._settings)
        directory = MemberDirectory(
            self._files,
            credentials,
            list_peers=self._list_peers,
            get_address=self._get_address,
            get_join_address=lambda: self.join_address,
        )
        rotator = Rotator(self._files, credentials, directory)
        return _Member(credentials, directory, rotator, self._create_issuer(credentials, directory))

    def _create_issuer(self, credentials: Credentials, directory: MemberDirectory) -> Issuer | None:
        if not credentials.member.admin:
            return None
        return Issuer(
            self._files,
            credentials,
            directory,
            lifetime=self._lifetime,
            clock=self._clock,
            on_registered=partial(self._record_event, "network.node_registered"),
        )

    def _list_peers(self) -> Sequence[Peer]:
        return self.hooks.list_peers() if self.hooks else ()

    def _accept_rotation(self, credentials: Credentials, document: bytes) -> bool:
        if self._member is None or credentials is not self.credentials:
            return False
        revoked = credentials.list_revoked()
        try:
            is_new = self._member.rotator.accept(document)
        except IarnetError as error:
            self._record_failure("rotation", "", error)
            raise
        if is_new:
            self._record_rotation(self._member, revoked, SYSTEM_ACTOR)
            self._has_new_revocations = True
            self._wake.set()
        return is_new

    def _record_rotation(self, member: _Member, revoked_before: Sequence[str], actor: str) -> None:
        self._failures.pop("rotation", None)
        message = f"Switched to the new CA {member.credentials.authority_id}."
        if reinstated := [node_id for node_id in revoked_before if not member.credentials.is_revoked(node_id)]:
            message += f" These nodes are no longer revoked: {', '.join(reinstated)}."
        self._record_event("network.ca_rotated", message, actor)

    def _store_revocations(self, credentials: Credentials, revocations: RevocationList) -> None:
        # Gossip may still hold the credentials of a network that the node has left.
        if credentials is self.credentials:
            self._files.update_enrollment(revocations=revocations.document)
            self._has_new_revocations = True
            self._wake.set()

    def _get_address(self) -> str:
        return self.hooks.advertised_address if self.hooks else ""

    async def _notify(self) -> None:
        self._has_new_revocations = False
        if self.hooks:
            await self.hooks.apply_membership()

    async def _change_policy(self, changes: PolicyChanges) -> None:
        self._files.update(policy_changes=changes.drop_redundant(self._settings))
        if self._member:
            self._member.credentials.access_lists = changes.resolve_lists(self._settings)
        await self._notify()

    async def _maintain(self) -> bool:
        """Do what is due, and return whether nothing needs a retry."""
        if self._member is None:
            return await self._join_with_configured_token()
        member = self._member
        is_done, directory = True, member.directory
        sources = directory.list_rotation_sources()
        is_cut_off = not directory.list_running_admins() or bool(directory.list_peer_problems())
        self._rotation_check.start_if_due(member.credentials, sources, is_urgent=is_cut_off)
        if member.credentials.is_renewal_due and not member.credentials.is_revoked(self.node_id):
            try:
                await self._renew(member, SYSTEM_ACTOR)
            except IarnetError as error:
                self._record_failure("renewal", "The certificate could not be renewed.", error)
                is_done = False
        if self._listener is None and self._open_listener():
            await self._notify()
        if self._has_new_revocations:
            await self._notify()
        with suppress(StoreUnavailable):  # the next check tries again
            self._files.update_enrollment(
                admin_addresses=directory.list_admin_addresses(),
                rotation_sources=directory.list_rotation_sources()[:MAX_ADMIN_ADDRESSES],
            )
        return is_done and "listener" not in self._failures

    def _time_until_next_check(self) -> float:
        if self._member is None or self._member.credentials.is_revoked(self.node_id):
            return _CHECK_INTERVAL_S
        remaining_s = (self._member.credentials.renews_at - self._clock()).total_seconds()
        return min(max(remaining_s, _FIRST_RETRY_S), _CHECK_INTERVAL_S)

    def _record_failure(self, kind: str, summary: str, error: IarnetError) -> None:
        failure = type(error)(f"{summary} {error.message}".strip(), where=error.where, hint=error.hint)
        previous, self._failures[kind] = self._failures.get(kind), failure
        if previous is None or previous.code != failure.code:
            log.warning(f"network {kind} failed", code=error.code, reason=error.message, hint=error.hint)

    async def _join_with_configured_token(self) -> bool:
        token = self._get_unused_token()
        if not token or self._is_token_rejected:
            return True
        try:
            await self._register(token, SYSTEM_ACTOR)
        except (NodeUnreachable, ClockSkew, StoreUnavailable) as error:
            self._record_failure("join", "Joining with network.join_token failed and is being retried.", error)
            return False
        except IarnetError as error:
            self._record_failure("join", "Joining with network.join_token failed.", error)
            self._is_token_rejected = True
        return True

    async def _register(self, text: str, actor: str) -> None:
        token = parse_token(text)
        authority, response = await self._client.register(token, self._name)
        enrollment = Enrollment(
            authority=authority,
            certificate=response.certificate,
            recovery_public_key=response.recovery_public_key,
            rotation=response.rotation,
            revocations=response.revocations,
            seed_addresses=tuple(filter_peer_addresses(response.seed_addresses)),
            admin_addresses=response.admin_addresses | {token.issuer_id: token.address},
        )
        enrollment = self._complete_enrollment(enrollment, response, token.address)
        self._files.update(enrollment=enrollment, spent_tokens=self._add_spent_token(text))
        await self._become_member()
        role = "an admin node" if enrollment.authority_key else "a member"
        self._record_event("network.joined", f"Joined a network as {role}, at {token.address}.", actor)

    def _complete_enrollment(self, enrollment: Enrollment, response: CertificateResponse, address: str) -> Enrollment:
        """Add the CA's keys from a response, and refuse to store what the node could not load at its next start."""
        try:
            if response.sealed_keys:
                *retired, key = (unseal_data(self._files.key, k, AUTHORITY_KEY_CONTEXT) for k in response.sealed_keys)
                retired_keys = tuple(dict.fromkeys((*enrollment.retired_keys, *retired)))
                enrollment = enrollment.model_copy(update={"authority_key": key, "retired_keys": retired_keys})
            # The CA may have been rotated while the request was under way.
            certificates.read_member_certificate(enrollment.certificate, enrollment.authority)
            Credentials(self._files.key, enrollment, self._clock)
        except (Unauthorized, ValueError) as error:
            hint = "Check `iarnet network show` on the admin node."
            raise Conflict(f"The admin node sent unusable credentials: {error}", where=address, hint=hint) from error
        return enrollment

    def _add_spent_token(self, token: str) -> tuple[str, ...]:
        return tuple(sorted({*self._files.state.spent_tokens, *([hash_token(token)] if token else [])}))

    @property
    def _join_token(self) -> str:
        return self._settings.join_token.get_secret_value() if self._settings.join_token else ""

    def _get_unused_token(self) -> str:
        token = self._join_token
        return "" if hash_token(token) in self._files.state.spent_tokens else token

    async def _become_member(self, listener: JoinListener | None = None) -> None:
        self._member = self._load_member()
        self._failures.clear()
        self._open_listener(listener)
        self._wake.set()
        await self._notify()

    async def _explain_missing_link(self) -> str:
        hooks = self.hooks
        if hooks is None or not self.seed_addresses:
            return "The admin node knows no member that accepts connections."
        results = await asyncio.gather(*map(hooks.probe_address, self.seed_addresses), return_exceptions=True)
        reasons = [
            f"{address}: {result or 'It accepts connections, but has not answered yet.'}"
            for address, result in zip(self.seed_addresses, results, strict=True)
        ]
        return " ".join([*(error.message for error in hooks.list_problems()), *reasons])

    async def _renew(self, member: _Member, actor: str, address: str = "") -> None:
        credentials = member.credentials
        if member.issuer and self._files.enrollment.authority_key and not address:
            request = RenewRequest(time=self._clock(), certificate=credentials.certificate)
            response = member.issuer.renew(request.sign(self._files.key, credentials.authority))
            self._use_renewal(credentials, response, self.name)
        else:
            await self._renew_at_admin_node(member, [("", address)] if address else member.directory.list_issuers())
        await self._apply_certificate(member)
        expiry = format_time(credentials.member.expires_at)
        self._record_event("network.certificate_renewed", f"Renewed the certificate until {expiry}.", actor)

    async def _renew_at_admin_node(self, member: _Member, issuers: Sequence[tuple[str, str]]) -> None:
        credentials = member.credentials
        errors: list[IarnetError] = []
        for admin_id, address in issuers:
            try:
                response = await self._client.renew(
                    admin_id, address, certificate=credentials.certificate, authority=credentials.authority
                )
                return self._use_renewal(credentials, response, address)
            except IarnetError as error:
                errors.append(error)
        # A refusal says more than an admin node that is down.
        errors.sort(key=lambda error: isinstance(error, NodeUnreachable))
        hint = "Start an admin node, or leave and join again with a new token."
        raise errors[0] if errors else NodeUnreachable("No admin node is known.", where="admin nodes", hint=hint)

    def _use_renewal(self, credentials: Credentials, response: CertificateResponse, address: str) -> None:
        credentials.add_revocations(response.revocations)
        enrollment = self._files.enrollment
        seeds = filter_peer_addresses((*response.seed_addresses, *enrollment.seed_addresses), limit=16)
        changes = {
            "certificate": response.certificate,
            "seed_addresses": tuple(seeds),
            "admin_addresses": enrollment.admin_addresses | response.admin_addresses,
        }
        enrollment = self._complete_enrollment(enrollment.model_copy(update=changes), response, address)
        self._files.update(enrollment=enrollment)
        credentials.load(enrollment)

    async def _apply_certificate(self, member: _Member, listener: JoinListener | None = None) -> None:
        """Serve and advertise a new certificate, whose role a rotation may have changed."""
        self._failures.pop("renewal", None)
        self._member = replace(member, issuer=self._create_issuer(member.credentials, member.directory))
        if self._member.issuer is None:
            await self._close_listener()
        elif self._listener:
            self._listener.use_certificate(member.credentials.tls.certificate, self._files.key_file)
        else:
            self._open_listener(listener)
        await self._notify()

    def _resolve_join_address(self, listener: JoinListener | None) -> str:
        if listener is None:
            return ""
        configured = self._settings.join_advertise_addr
        if not configured and self._settings.advertise_addr:
            # Only the host carries over; `none` does too.
            configured = str(parse_advertised_address(self._settings.advertise_addr)).rpartition(":")[0]
        return resolve_advertised_address(configured, listener.address)

    def _bind_listener(self) -> JoinListener | None:
        if self._settings.join_listen_addr == "none":
            return None
        host, port = parse_address(self._settings.join_listen_addr)
        return JoinListener(SocketAddress(host or self._listen_host, port))

    def _open_listener(self, listener: JoinListener | None = None) -> bool:
        """Start the join listener of an admin node, and return whether it runs."""
        member = self._require_member()
        if member.issuer is None:
            return False
        try:
            listener = listener or self._bind_listener()
        except IarnetError as error:
            self._record_failure("listener", "", error)
            return False
        if listener is None:
            return False
        listener.use_certificate(member.credentials.tls.certificate, self._files.key_file)
        listener.start(member.issuer, self.save)
        self._listener = listener
        self._failures.pop("listener", None)
        log.info("join listener started", address=str(listener.address))
        return True

    async def _close_listener(self) -> None:
        listener, self._listener = self._listener, None
        if listener:
            await listener.aclose()

    def _require_no_member(self) -> None:
        if self._member:
            hint = "Run `iarnet network leave` first."
            raise Conflict("This node is already a member of a network.", where=self.name, hint=hint)

    def _require_member(self) -> _Member:
        if self._member is None:
            hint = "Create one with `iarnet network create`, or run `iarnet network join TOKEN`."
            raise Conflict("This node is not a member of a network.", where=self.name, hint=hint)
        return self._member

    def _require_issuer(self) -> Issuer:
        member = self._require_member()
        if member.issuer is None:
            admins = ", ".join(member.directory.list_running_admins()) or "none is known to be running"
            hint = f"Run the command on an admin node ({admins})."
            raise Conflict("This node is not an admin node.", where=self.name, hint=hint)
        return member.issuer

    def _list_problems(self) -> list[IarnetError]:
        problems = [*self._failures.values(), *(self.hooks.list_problems() if self.hooks else ())]
        if self._member is None:
            return problems
        if not self.recovery_key_id:
            message = "This node trusts no recovery key, so the network's CA cannot be rotated."
            problems.append(Conflict(message, where="recovery key", hint=NEW_RECOVERY_KEY_HINT))
        return problems + list_member_problems(
            self._member.credentials,
            self._member.directory,
            node_name=self._name,
            unused_token=self._get_unused_token(),
            now=self._clock(),
        )
