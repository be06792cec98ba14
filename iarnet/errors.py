"""The error hierarchy. Each error says what went wrong (`message`), where, and what to do next (`hint`).

The number is the HTTP status; a class without one inherits it.

IarnetError
├── BadRequest 400
│   ├── InvalidInput
│   │   └── InvalidCertificate 422, InvalidJoinToken
│   ├── InvalidConfig, InvalidUrl, InvalidComponent, WrongWorkflowId
│   ├── NothingToRun 422, DependencyCycle 422, MissingVariable 422, IdempotencyKeyReused 422
│   └── PayloadTooLarge 413
├── Unauthorized 401
│   └── CertificateRetired
├── Forbidden 403
├── NotFound 404
├── TooManyRequests 429
├── Conflict 409
│   └── AlreadyExists, ChangeInProgress, PortTaken, SpecMismatch, StaleEpoch, VolumeUnavailable,
│       StopUnconfirmed, ConfirmationRequired, ClockSkew, ProtocolMismatch, MembershipRevoked, RunOverlap,
│       RolloutRefused, ResetRefused, RequestInProgress, RequestOutcomeUnknown, VolumeFull
├── SourceError 502 (retryable)
│   └── RepositoryNotFound 404, RefNotFound 404, AccessDenied 403, SourceTooLarge 413
├── BuildFailed 422
├── InsufficientCapacity 409
│   └── QuotaExceeded
├── ProviderError 502 (retryable)
│   ├── ProviderUnavailable 503 (retryable)
│   ├── NodeUnreachable 503
│   │   └── LeaderUnavailable (retryable)
│   └── ImageUnavailable, ProviderRefused
├── InstanceFailed 422
│   └── InstanceExited, NotReady, WrongPort, SmokeTestFailed
├── GatewayError 502
│   └── GatewayUnavailable 503 (retryable), GatewayRefused 422
├── ServiceError 502
│   └── ServiceUnavailable 503, ServiceTimeout 504
├── AuthorityError 502
│   └── AuthorityUnavailable 503, AuthorityRefused 422, RateLimited 429
├── BackupError 502
│   └── BackupTargetUnavailable 503 (retryable), BackupTargetFull 507, WrongBackupKey 422, BackupCorrupt 422,
│       BackupTooNew 422
├── DeliveryFailed 502
├── DiscoveryFailed 502 (retryable)
├── IdentityProviderError 502
├── Cancelled 409
├── Incident 500
├── UpgradeFailed 500
├── StoreUnavailable 503 (retryable)
└── PrerequisiteMissing 503
"""

from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from typing import Any, ClassVar


class IarnetError(Exception):
    """Base class of all IARNet errors.

    Attributes:
        where: The location of the problem, such as a file and line, a component or a configuration key.
        hint: What the user can do about it.
        log: The last lines of relevant output.
        observed: Overrides that would match the observed behavior.
        variables: The required variables that have no value, each with the fields of `UnsetVariable`.
    """

    status: ClassVar[int] = 500
    retryable: ClassVar[bool] = False

    def __init__(
        self,
        message: str,
        *,
        where: str = "",
        hint: str = "",
        component: str = "",
        log: tuple[str, ...] = (),
        observed: dict[str, str] | None = None,
        variables: tuple[Mapping[str, Any], ...] = (),
    ) -> None:
        super().__init__(message)
        self.message = message
        self.where = where
        self.hint = hint
        self.component = component
        self.log = log
        self.observed = observed or {}
        self.variables = variables

    @property
    def code(self) -> str:
        """The stable error code, which is the class name, such as `ChangeInProgress`."""
        return type(self).__name__

    def details(self) -> dict[str, Any]:
        """Return the error as a JSON-compatible dictionary, for Temporal, HTTP and gRPC."""
        return {
            "code": self.code,
            "message": self.message,
            "where": self.where,
            "hint": self.hint,
            "component": self.component,
            "log": list(self.log),
            **({"observed": self.observed} if self.observed else {}),
            **({"variables": list(self.variables)} if self.variables else {}),
        }


class BadRequest(IarnetError):
    """The request cannot be executed as written."""

    status = 400


class InvalidInput(BadRequest):
    """A value is malformed."""


class InvalidCertificate(InvalidInput):
    """A certificate is unusable or does not cover the domain."""

    status = 422


class InvalidJoinToken(InvalidInput):
    """A join token is malformed, expired, used up, or not known to the node that it names."""


class InvalidConfig(BadRequest):
    """A configuration key or value is invalid."""


class InvalidUrl(BadRequest):
    """The URL of a repository, a download or a registry is not allowed."""


class InvalidComponent(BadRequest):
    """A component definition is inconsistent."""


class NothingToRun(BadRequest):
    """The analysis found no component in the repository."""

    status = 422


class DependencyCycle(BadRequest):
    """The dependencies between components form a cycle."""

    status = 422


class MissingVariable(BadRequest):
    """A required environment variable is not set."""

    status = 422


class IdempotencyKeyReused(BadRequest):
    """An idempotency key was used for a different request."""

    status = 422


class WrongWorkflowId(BadRequest):
    """A workflow was started without the ID that serves as its lock."""


class PayloadTooLarge(BadRequest):
    """A value exceeds the size limit of workflow payloads."""

    status = 413


class Unauthorized(IarnetError):
    """The token is missing or invalid."""

    status = 401


class CertificateRetired(Unauthorized):
    """The network's CA was rotated, and the certificate's node was not kept."""


class Forbidden(IarnetError):
    """The principal lacks a permission, or the request's Host or Origin header is not allowed."""

    status = 403


class NotFound(IarnetError):
    """The app, component, provider, revision, deployment or other resource does not exist."""

    status = 404


class TooManyRequests(IarnetError):
    """The caller has exceeded a rate limit of the API. Retry after `retry_after_s` seconds."""

    status = 429
    retry_after_s: int = 1


class Conflict(IarnetError):
    """The request conflicts with the current state."""

    status = 409


class AlreadyExists(Conflict):
    """The name is already in use."""


class ChangeInProgress(Conflict):
    """Another change of the app is running."""


class RequestInProgress(Conflict):
    """The first request with an idempotency key has not finished."""


class RequestOutcomeUnknown(Conflict):
    """The first request with an idempotency key failed or was interrupted, and may have taken effect."""


class RunOverlap(Conflict):
    """An earlier run of the job has not finished."""


class PortTaken(Conflict):
    """The host port is already in use."""


class VolumeFull(Conflict):
    """A provider has no space for the data of a volume."""


class VolumeUnavailable(Conflict):
    """A component's data is on a provider that cannot be used now."""


class StopUnconfirmed(Conflict):
    """A singleton cannot be replaced, because its instance may still run on an unreachable provider."""


class ConfirmationRequired(Conflict):
    """An operation would leave data behind or destroy it, and the request does not confirm that."""


class RolloutRefused(Conflict):
    """A revision cannot follow its rollout strategy, or a change cannot run during a rollout."""


class ResetRefused(Conflict):
    """A reset in Temporal would repeat or undo a change."""


class ClockSkew(Conflict):
    """The clocks of two nodes differ too much."""


class MembershipRevoked(Conflict):
    """An admin node has revoked the node's membership in the network."""


class ProtocolMismatch(Conflict):
    """Two nodes, or the CLI and a node, have versions that cannot work together for this operation."""


class SpecMismatch(Conflict):
    """A resource with this name exists, but has another owner or another spec."""


class StaleEpoch(Conflict):
    """A newer change has superseded this one."""


class SourceError(IarnetError):
    """The repository could not be fetched."""

    status = 502
    retryable = True


class RepositoryNotFound(SourceError):
    """The repository does not exist."""

    status = 404
    retryable = False


class RefNotFound(SourceError):
    """The branch, tag or commit does not exist."""

    status = 404
    retryable = False


class AccessDenied(SourceError):
    """The Git server requires credentials or rejected them."""

    status = 403
    retryable = False


class SourceTooLarge(SourceError):
    """The repository exceeds the configured limits."""

    status = 413
    retryable = False


class BuildFailed(IarnetError):
    """An image build failed."""

    status = 422


class InsufficientCapacity(IarnetError):
    """No provider can run a component, or a disk is too full for a build."""

    status = 409


class QuotaExceeded(InsufficientCapacity):
    """A project's quota does not admit a workload."""


class ProviderError(IarnetError):
    """A provider returned an error."""

    status = 502
    retryable = True


class ProviderUnavailable(ProviderError):
    """The provider is unreachable.

    Attributes:
        answered_at: Monotonic time on this machine at which it was last known to work; 0 if unknown.
    """

    status = 503
    answered_at: float = 0.0


class NodeUnreachable(ProviderError):
    """The node that owns the provider does not respond."""

    status = 503
    retryable = False


class LeaderUnavailable(NodeUnreachable):
    """A process has found no leader to which it could forward a request. The request has had no effect."""

    retryable = True


class ImageUnavailable(ProviderError):
    """An image could not be pulled or transferred."""

    retryable = False


class ProviderRefused(ProviderError):
    """The provider rejected the request; a retry would fail as well."""

    retryable = False


class InstanceFailed(IarnetError):
    """An instance exited or never became ready."""

    status = 422


class InstanceExited(InstanceFailed):
    """An instance exited unexpectedly."""


class NotReady(InstanceFailed):
    """An instance did not pass its health check in time."""


class WrongPort(InstanceFailed):
    """An instance listens on another port or address than the configured one."""


class SmokeTestFailed(InstanceFailed):
    """An application runs with problems, and the deployment was strict."""


class GatewayError(IarnetError):
    """The gateway that routes traffic to instances failed."""

    status = 502


class GatewayUnavailable(GatewayError):
    """The gateway does not respond."""

    status = 503
    retryable = True


class GatewayRefused(GatewayError):
    """The gateway rejected a configuration and keeps the last accepted one."""

    status = 422


class ServiceError(IarnetError):
    """A registered service sent no usable response. The request may have reached it."""

    status = 502


class ServiceUnavailable(ServiceError):
    """A registered service has no endpoint that takes a call. The request has reached none."""

    status = 503


class ServiceTimeout(ServiceError):
    """A registered service did not respond in time."""

    status = 504


class AuthorityError(IarnetError):
    """The certificate authority issued no certificate.

    Not retried immediately: attempts count against the CA's rate limit, and the cause rarely goes away by itself.
    """

    status = 502


class AuthorityUnavailable(AuthorityError):
    """The certificate authority does not respond."""

    status = 503


class AuthorityRefused(AuthorityError):
    """The certificate authority rejected the request or could not validate the domain."""

    status = 422


class RateLimited(AuthorityError):
    """The certificate authority's rate limit was exceeded. Retry after `retry_after_s` seconds."""

    status = 429
    retry_after_s: float = 3600.0


class BackupError(IarnetError):
    """Data could not be backed up or restored."""

    status = 502


class BackupTargetUnavailable(BackupError):
    """A backup target is unreachable or locked."""

    status = 503
    retryable = True


class BackupTargetFull(BackupError):
    """A backup target has no space left."""

    status = 507


class WrongBackupKey(BackupError):
    """The key does not open the repository of a backup target."""

    status = 422


class BackupTooNew(BackupError):
    """A backup was made by a newer version."""

    status = 422


class BackupCorrupt(BackupError):
    """A part of a backup is missing, or differs from what was stored."""

    status = 422


class DeliveryFailed(IarnetError):
    """An alert receiver did not accept a notification."""

    status = 502


class DiscoveryFailed(IarnetError):
    """A source of peer addresses is unreachable, refused a request or sent a malformed response."""

    status = 502
    retryable = True


class IdentityProviderError(IarnetError):
    """The OpenID Connect provider is unreachable, rejected the node's client or sent a malformed response."""

    status = 502


class Cancelled(IarnetError):
    """The operation was cancelled."""

    status = 409


class Incident(IarnetError):
    """An unexpected internal error. `where` is the incident ID under which the node logged the traceback."""


class UpgradeFailed(IarnetError):
    """A node does not run the version that it was to be upgraded to."""


class StoreUnavailable(IarnetError):
    """The database does not respond."""

    status = 503
    retryable = True


class PrerequisiteMissing(IarnetError):
    """A required program, file or service is not available."""

    status = 503


def error_from_details(details: Mapping[str, Any]) -> IarnetError:
    """Rebuild an error from the result of `details()`. An unknown code yields the base class."""
    kinds = {"IarnetError": IarnetError} | {k.__name__: k for k in _descendants(IarnetError)}
    kind = kinds.get(str(details.get("code")), IarnetError)
    return kind(
        str(details.get("message", "")),
        where=str(details.get("where", "")),
        hint=str(details.get("hint", "")),
        component=str(details.get("component", "")),
        log=tuple(str(line) for line in details.get("log", ())),
        observed={str(key): str(value) for key, value in details.get("observed", {}).items()},
        variables=tuple(details.get("variables", ())),
    )


@contextmanager
def translate_gateway_errors(*, timeout_message: str, where: str, timeout_hint: str) -> Iterator[None]:
    """Raise the block's errors as those of the `Gateway` contract. The arguments describe a `TimeoutError`."""
    try:
        yield
    except GatewayError:
        raise
    except IarnetError as error:
        raised = GatewayUnavailable if error.retryable else GatewayRefused
        raise raised(error.message, where=error.where, hint=error.hint, log=error.log) from error
    except TimeoutError:
        raise GatewayUnavailable(timeout_message, where=where, hint=timeout_hint) from None


def _descendants(kind: type[IarnetError]) -> list[type[IarnetError]]:
    return [d for child in kind.__subclasses__() for d in (child, *_descendants(child))]
