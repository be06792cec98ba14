"""Activities of `CertificateWatch`: read a certificate's status, issue one, and record errors."""

from collections.abc import Callable, Mapping
from functools import partial

from temporalio import activity
from temporalio.client import Client
from temporalio.common import WorkflowIDConflictPolicy, WorkflowIDReusePolicy

from activities.heartbeat import auto_heartbeat
from activities.options import SHARED_TASK_QUEUE
from iarnet.errors import Conflict, GatewayError, GatewayRefused, NotFound, RateLimited
from iarnet.models.activity_io import CertificateStatus, DomainProblem, IssueCertificateInput, IssueCertificateResult
from iarnet.models.app import AppEvent
from iarnet.models.domains import AcmeChallenge, Certificate, CertificateKind, Domain
from iarnet.models.traffic import is_served_natively
from iarnet.models.watch_state import CertificateWatchState
from iarnet.runtime import fault_injection
from iarnet.secrets.base import SecretStore
from iarnet.store.base import Clock, Store
from iarnet.traffic.certificates.base import CertificateIssuer, IssuedCertificate
from iarnet.traffic.gateway.base import Gateway


async def ensure_certificate_watch(
    client: Client, host: str, *, changed: bool = False, issued_as: CertificateKind | None = None
) -> None:
    """Start the `certificate.{host}` workflow unless it is running.

    With `changed`, also signal it to recheck the domain immediately, which may have been removed. A new workflow
    replaces the stored certificate at once, unless `issued_as` says that it is of the domain's kind.
    """
    await client.start_workflow(
        "CertificateWatch",
        CertificateWatchState(host=host, kind=issued_as or ""),
        id=f"certificate.{host}",
        task_queue=SHARED_TASK_QUEUE,
        id_conflict_policy=WorkflowIDConflictPolicy.USE_EXISTING,
        id_reuse_policy=WorkflowIDReusePolicy.ALLOW_DUPLICATE,
        start_signal="changed" if changed else None,
        static_summary=f"renew the certificate of {host}",
    )


class CertificateActivities:
    """Activities that manage TLS certificates. `issuers` maps a certificate kind to its issuer.

    `get_local_gateway` returns the only one that the console's domain needs, so that a lost provider does not block
    its renewal. A gateway container exists only while its engine is attached.
    """

    def __init__(
        self,
        store: Store,
        secrets: SecretStore,
        gateway: Gateway,
        issuers: Mapping[str, CertificateIssuer],
        clock: Clock,
        get_local_gateway: Callable[[], Gateway] | None = None,
    ) -> None:
        self._get_local_gateway = get_local_gateway or (lambda: gateway)
        self._store = store
        self._secrets = secrets
        self._gateway = gateway
        self._issuers = issuers
        self._clock = clock

    @activity.defn
    async def get_certificate_status(self, host: str) -> CertificateStatus:
        """Return a domain's certificate kind and dates, or an empty status if it was removed."""
        try:
            domain = await self._store.domains.get(host)
        except NotFound:
            return CertificateStatus()
        certificate = await self._store.domains.get_certificate(host)
        is_delegated: bool | None = False
        if domain.app and domain.certificate == "acme":
            services = await self._store.traffic.list_services(domain.app)
            is_delegated = is_served_natively(services) if services else None
        return CertificateStatus(
            is_delegated=is_delegated,
            from_acme=bool(certificate and certificate.from_acme),
            app=domain.app,
            kind=domain.certificate,
            renew_at=certificate.renew_at if certificate else None,
            expires_at=certificate.not_after if certificate else None,
        )

    @activity.defn
    async def issue_certificate(self, request: IssueCertificateInput) -> IssueCertificateResult:
        """Obtain a certificate, store it, and load it into the gateway.

        Errors from the issuer propagate, except that a rate limit is returned in the result.

        Raises:
            NotFound: The domain was removed.
            Conflict: The domain's certificate kind changed during issuance.
            GatewayError: The gateway could not serve the challenge.
        """
        async with auto_heartbeat():
            app = (await self._store.domains.get(request.host)).app
            try:
                pair = await self._issuers[request.kind].issue(request.host, partial(self._serve_challenge, app))
            except RateLimited as error:
                return IssueCertificateResult(problem=error.message, retry_after_s=error.retry_after_s)
            finally:
                await self._store.domains.delete_challenges(request.host)
            domain = await self._store.domains.get(request.host)
            if domain.certificate != request.kind:
                raise Conflict(
                    f"Domain {request.host} changed while its certificate was being issued.", where=request.host
                )
            await self._save(pair, request.kind)
            await self._add_event(
                domain, "certificate.issued", f"certificate for {domain.host} issued{_describe_issuance(pair)}"
            )
            try:
                await self._refresh(app)
            except GatewayRefused as error:
                # Not recorded on the domain, where it would go stale: the gateway reports its own bind errors.
                activity.logger.warning(
                    "certificate issued, but the gateway rejected its configuration: %s", error.message
                )
            except GatewayError as error:
                # The certificate is stored and loads with the next refresh. Issuing another would not help.
                return IssueCertificateResult(renew_at=pair.certificate.renew_at, problem=error.message)
            await self._delete_old_keys(pair.certificate)
            return IssueCertificateResult(renew_at=pair.certificate.renew_at)

    @activity.defn
    async def set_domain_error(self, report: DomainProblem) -> None:
        """Set or clear a domain's error, and emit an event if it is new. Ignores removed domains."""
        try:
            domain = await self._store.domains.get(report.host)
        except NotFound:
            return
        if domain.problem == report.problem:
            return
        await self._store.domains.set_problem(report.host, report.problem)
        if report.problem:
            await self._add_event(domain, "certificate.failed", f"{domain.host}: {report.problem}")

    @activity.defn
    async def delete_certificate_keys(self, host: str) -> None:
        """Delete the private keys of a removed domain.

        The keys are listed before the domain is checked, because it may be added again meanwhile with a new key.
        """
        key_names = await self._secrets.names(f"tls/{host}")
        try:
            await self._store.domains.get(host)
        except NotFound:
            for name in key_names:
                await self._secrets.delete(name)

    async def _serve_challenge(self, app: str, challenge: AcmeChallenge) -> None:
        await self._store.domains.put_challenge(challenge)
        await self._refresh(app)

    async def _refresh(self, app: str) -> None:
        await (self._gateway if app else self._get_local_gateway()).refresh(app)

    async def _save(self, pair: IssuedCertificate, kind: CertificateKind) -> None:
        await self._secrets.put(pair.certificate.key, pair.key)
        fault_injection.crash_if_fault_armed("key.stored")
        await self._store.domains.put_certificate(pair.certificate.model_copy(update={"from_acme": kind == "acme"}))
        fault_injection.crash_if_fault_armed("certificate.recorded")

    async def _delete_old_keys(self, certificate: Certificate) -> None:
        """Delete the previous certificate's key and any keys orphaned by a crash."""
        for name in await self._secrets.names(f"tls/{certificate.host}"):
            if name != certificate.key:
                await self._secrets.delete(name)

    async def _add_event(self, domain: Domain, kind: str, message: str) -> None:
        if not domain.app:
            activity.logger.info(message)
            return
        await self._store.events.add(
            AppEvent(time=self._clock(), app=domain.app, component=domain.component, kind=kind, message=message)
        )


def _describe_issuance(pair: IssuedCertificate) -> str:
    return f" by {pair.certificate.issuer}, valid until {pair.certificate.not_after:%Y-%m-%d %H:%M} UTC"
