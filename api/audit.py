"""The audit record of a request, which the layers that handle the request fill in; see decision 0173."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import dataclass, field

import structlog
from starlette.requests import HTTPConnection

from api.context import ApiContext
from iarnet.access.audit.log import AuditLog
from iarnet.errors import Forbidden, IarnetError, TooManyRequests, Unauthorized
from iarnet.models.access import ANONYMOUS, Action, Resource
from iarnet.models.audit import AuditEntry, AuditFilter, AuditOutcome
from iarnet.secrets.base import split_secret_name

SCOPE_KEY = "iarnet.audit"
LOGIN_ACTION = "auth.login"
_DENIAL_CODES = frozenset(kind.__name__ for kind in (Unauthorized, Forbidden, TooManyRequests))
UNRECORDED_ACTIONS = frozenset({"account.read", "model.call", "placement.simulate", "service.renew"})
"""These need POST, but change nothing or only an expiry time, and tools repeat them often.

`account.read` admits a GraphQL request, whose mutations are recorded as the REST requests that they send. Calls of
models are metered instead.
"""

log = structlog.get_logger("api")


@dataclass
class RequestAudit:
    """The facts about one request, which are recorded if it is a change or is denied.

    Attributes:
        error: The code of the error that the request ended with.
        missing: The permission of the last check, if the caller lacks it.
        is_denied: Set if the client gets another error, such as 404, in place of a denial.
        is_done: Set once the result is recorded, or is known to need no record.
    """

    log: AuditLog
    source: str
    actor: str = ANONYMOUS.name
    action: str = "auth.authenticate"
    target_kind: str = ""
    target: str = ""
    project: str = ""
    details: dict[str, str] = field(default_factory=dict)
    error: str = ""
    missing: tuple[Action, Resource] | None = None
    is_denied: bool = False
    is_done: bool = False
    _intent: int | None = None
    _intent_project: str = ""

    @property
    def is_change(self) -> bool:
        """Whether `begin_change` has stored the intent."""
        return self._intent is not None

    def describe(self, action: str, resource: Resource) -> None:
        """Set the action and its target."""
        self.action, self.target_kind, self.target = action, resource.kind, resource.name
        self.project = resource.project or self.project

    def note_credential(self, stored: str, *destinations: str) -> None:
        """Add a credential that the request uses or changes, and its destinations, which must hold no secret."""
        names = {*self.details.get("credential", "").split(), split_secret_name(stored)[1]}
        self.details |= {"credential": " ".join(sorted(names)), "destination": " ".join(destinations)}

    async def begin_change(self) -> None:
        """Store the intent, so that a crash cannot leave the change unrecorded.

        Raises:
            StoreUnavailable: The intent was not stored, so the change must not be made.
        """
        if self._intent is None or self._intent_project != self.project:
            self._intent = await self.log.record_intent(self.to_entry("unknown"), self._intent)
            self._intent_project = self.project

    async def finish(self, outcome: AuditOutcome | None = None) -> None:
        """Record the result, once. If that fails, the log has the entry, and the intent of a change remains."""
        is_denied = self.is_denied or self.error in _DENIAL_CODES
        was_done, self.is_done = self.is_done, True
        if was_done or not (is_denied or self.is_change):
            return
        is_unbounded = self.actor == ANONYMOUS.name or self.error == TooManyRequests.__name__
        if is_unbounded and not self.is_change and not self.log.admit_bounded(self.source):
            return
        entry = self.to_entry(outcome or ("denied" if is_denied else "failed" if self.error else "succeeded"))
        try:
            await self.log.record(entry, self._intent)
        except IarnetError as error:
            summary = entry.model_dump(include={"actor", "source", "action", "outcome"})
            log.error("writing an audit record failed", reason=error.message, **summary)

    def to_entry(self, outcome: AuditOutcome) -> AuditEntry:
        """Return the entry as it stands."""
        extra = {"error": self.error, "request_id": structlog.contextvars.get_contextvars().get("request_id", "")}
        return AuditEntry(
            time=self.log.clock(),
            actor=self.actor,
            source=self.source,
            project=self.project,
            action=self.action,
            target_kind=self.target_kind,
            target=self.target,
            outcome=outcome,
            details={key: value for key, value in (self.details | extra).items() if value},
        )


@dataclass
class SignInAttempt:
    """Set `user` as soon as the name is known to be a user's, also if the credential then turns out to be wrong.

    Never set it to a name that was only typed, because that may be a password.
    """

    user: str = ""


def get_request_audit(connection: HTTPConnection) -> RequestAudit:
    """Return the record that `AuditMiddleware` has created for the request."""
    audit: RequestAudit = connection.scope[SCOPE_KEY]
    return audit


def note_check(connection: HTTPConnection, action: Action, resource: Resource) -> None:
    """Note a permission check. The first one names the record, unless the request is denied by a later one."""
    audit = get_request_audit(connection)
    if not audit.target_kind:
        audit.describe(action, resource)
    elif resource.name and resource.name != audit.target:
        audit.details.setdefault(resource.kind, resource.name)
    audit.project = audit.project or resource.project or ""
    audit.missing = None if connection.user.is_allowed(action, resource.project) else (action, resource)


async def record_intent(connection: HTTPConnection) -> None:
    """Store the intent of an authorized request if it is a change. Call it again once its project is known.

    Raises:
        StoreUnavailable: The intent was not stored, so the change must not be made.
    """
    audit = get_request_audit(connection)
    if connection.scope["type"] == "websocket":
        is_change = not audit.action.endswith(".read")
    else:
        is_change = connection.scope["method"] not in ("GET", "HEAD") and audit.action not in UNRECORDED_ACTIONS
    if is_change:
        describe_operation(audit, connection)
        await audit.begin_change()


def describe_operation(audit: RequestAudit, connection: HTTPConnection) -> None:
    """Add the method, the route and its path parameters. Any other path is left out: it may be a secret."""
    route = connection.scope.get("route")
    audit.details.setdefault(
        "operation", f"{connection.scope.get('method', 'WebSocket')} {getattr(route, 'path', '')}".strip()
    )
    audit.details |= {name: str(value) for name, value in connection.path_params.items() if value != audit.target}


@asynccontextmanager
async def audit_sign_in(
    connection: HTTPConnection, action: str, *, account: str | None = None
) -> AsyncIterator[SignInAttempt]:
    """Apply the sign-in rate limits to the block, and record its result. The block raises to refuse the caller.

    Args:
        connection: The request.
        action: `auth.login` for every method, or another such as `auth.refresh` or `auth.logout`.
        account: The user name, if the block checks a password. It is counted, but not recorded.

    Raises:
        TooManyRequests: A limit is exceeded, and the block does not run.
        StoreUnavailable: The success was not recorded, so the caller must not get the tokens.
    """
    context: ApiContext = connection.app.state.context
    audit, attempt, limiter = get_request_audit(connection), SignInAttempt(), context.rate_limiter
    audit.action, audit.target_kind = action, "user"
    describe_operation(audit, connection)
    try:
        if action == LOGIN_ACTION or account is not None:
            limiter.admit_sign_in(audit.source)
        if account is not None:
            account = account.strip().lower()
            is_known = await _has_signed_in(context, account, audit.source)
            limiter.admit_password(account, audit.source, is_known_address=is_known)
        yield attempt
    except IarnetError as error:
        audit.is_denied = error.status < 500
        raise
    finally:
        audit.target = attempt.user
    if account is not None:
        limiter.refund_password(account, audit.source, is_known_address=is_known)
    if attempt.user and not audit.is_change:
        audit.actor, audit.is_done = attempt.user, True
        await context.audit.record(audit.to_entry("succeeded"))


async def _has_signed_in(context: ApiContext, account: str, source: str) -> bool:
    if not account.isprintable():
        return False
    earlier = AuditFilter(actor=account, source=source, action=LOGIN_ACTION, outcome="succeeded")
    return bool(await context.audit.list_records(earlier, limit=1))
