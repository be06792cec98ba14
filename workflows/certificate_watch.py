"""The `CertificateWatch` workflow. Workflow ID: `certificate.{host}`.

It runs as long as the domain exists and needs a certificate.
"""

from datetime import datetime, timedelta

from temporalio import workflow
from temporalio.exceptions import ActivityError, ApplicationError, is_cancelled_exception

from activities.certificates import CertificateActivities
from activities.errors import to_deployment_failure
from activities.node_selection import NodeSelectionActivities
from activities.options import (
    ISSUE_CERTIFICATE_OPTIONS,
    LOCAL_ACTIVITY_OPTIONS,
    SHARED_TASK_QUEUE,
    WATCH_OPTIONS,
    node_task_queue,
)
from iarnet.models.activity_io import CertificateStatus, DomainProblem, IssueCertificateInput, IssueCertificateResult
from iarnet.models.domains import CertificateKind
from iarnet.models.watch_state import CertificateWatchState
from workflows.runtime.activity_calls import execute_on_node
from workflows.runtime.interceptor import single_input_workflow_init
from workflows.runtime.search_attributes import set_search_attributes
from workflows.runtime.workflow_id import require_workflow_id

# Backoff of 1, 3, 9, 27, 81 minutes: CAs allow about five failed validations per hostname and hour.
_INITIAL_BACKOFF_S = 60.0
_MAX_BACKOFF_S = 6 * 3600.0
# Prevents a renewal loop when clock skew makes a new certificate look due already.
_MIN_RENEWAL_INTERVAL = timedelta(seconds=60)
# Bounds the delay if a `changed` signal is lost because its sender crashed.
_MAX_CHECK_INTERVAL = timedelta(days=1)
# No signal announces that an application has left its cluster.
_DELEGATION_CHECK_INTERVAL = timedelta(seconds=30)


@workflow.defn
class CertificateWatch:
    """Workflow that obtains a domain's certificate and renews it after two thirds of its lifetime.

    A failure is recorded on the domain and retried with exponential backoff, or immediately when the domain changes.
    While a cluster's Ingress serves an ACME domain, the workflow leaves its certificate to cert-manager.
    """

    @single_input_workflow_init
    def __init__(self, state: CertificateWatchState) -> None:
        self._state = state
        self._problem = ""
        self._changed = False

    @workflow.run
    async def run(self, state: CertificateWatchState) -> None:
        """Keep the certificate valid until the domain is removed or no longer uses TLS."""
        require_workflow_id(f"certificate.{state.host}")
        while True:
            force, self._changed = self._changed, False
            status = await self._get_status()
            set_search_attributes(app=status.app)
            if not status.kind or status.kind == "none":
                await self._delete_keys_if_removed(status)
                if not self._changed:
                    return
            else:
                await self._sleep(status.kind, await self._renew_if_due(status, status.kind, force=force))
            # A pending `changed` signal would be lost by continue-as-new.
            if not self._changed and workflow.info().is_continue_as_new_suggested():
                workflow.continue_as_new(self._state)

    @workflow.signal
    def changed(self) -> None:
        """Signal that the domain was changed or removed, or that a user requested an immediate retry."""
        self._changed = True

    @workflow.query
    def state(self) -> CertificateWatchState:
        """Return the certificate kind and the retry state."""
        return self._state

    async def _get_status(self) -> CertificateStatus:
        return await workflow.execute_activity_method(
            CertificateActivities.get_certificate_status,
            self._state.host,
            task_queue=SHARED_TASK_QUEUE,
            **WATCH_OPTIONS,
        )

    async def _delete_keys_if_removed(self, status: CertificateStatus) -> None:
        if not status.kind:
            await workflow.execute_activity_method(
                CertificateActivities.delete_certificate_keys,
                self._state.host,
                task_queue=SHARED_TASK_QUEUE,
                **WATCH_OPTIONS,
            )

    async def _renew_if_due(
        self, status: CertificateStatus, kind: CertificateKind, *, force: bool
    ) -> datetime | None:
        """Renew the certificate if it is due. Return when to check again, or None to wait for a signal."""
        if status.is_delegated or self._state.is_delegated:
            is_delegated = status.is_delegated is not False
            issued_as = "acme" if status.from_acme else ""
            self._state = CertificateWatchState(host=self._state.host, kind=issued_as, is_delegated=is_delegated)
            if is_delegated:
                return await self._leave_to_cluster(status)
        if kind == "uploaded":
            return await self._report_expiry(status.expires_at)
        if status.renew_at and kind == self._state.kind and workflow.now() < status.renew_at:
            return status.renew_at
        if self._state.retry_at and workflow.now() < self._state.retry_at and not force:
            return self._state.retry_at
        return await self._renew(status, kind)

    async def _leave_to_cluster(self, status: CertificateStatus) -> datetime:
        """Clear this node's last failure, and return when it would have to take over if the application moved."""
        await self._set_problem("")
        soon = workflow.now() + _DELEGATION_CHECK_INTERVAL
        return max(status.renew_at, soon) if status.renew_at and status.from_acme else soon

    async def _report_expiry(self, expires_at: datetime | None) -> datetime | None:
        if expires_at is None or workflow.now() < expires_at:
            await self._set_problem("")
            return expires_at
        await self._set_problem(f"The certificate expired on {expires_at:%Y-%m-%d %H:%M} UTC. Upload a new one.")
        return None

    async def _renew(self, status: CertificateStatus, kind: CertificateKind) -> datetime:
        issued = await self._issue(kind)
        if issued.renew_at:
            self._state = CertificateWatchState(host=self._state.host, kind=kind)
            await self._set_problem(issued.problem)
            return max(issued.renew_at, workflow.now() + _MIN_RENEWAL_INTERVAL)
        backoff_s = min(_INITIAL_BACKOFF_S * 3 ** min(self._state.failures, 9), _MAX_BACKOFF_S)
        retry_at = workflow.now() + timedelta(seconds=max(backoff_s, issued.retry_after_s))
        self._state = self._state.model_copy(update={"failures": self._state.failures + 1, "retry_at": retry_at})
        await self._set_problem(issued.problem + _describe_validity(status.expires_at))
        return retry_at

    async def _issue(self, kind: CertificateKind) -> IssueCertificateResult:
        try:
            node = await workflow.execute_local_activity_method(
                NodeSelectionActivities.select_node, **LOCAL_ACTIVITY_OPTIONS
            )
            return await execute_on_node(
                node_task_queue(node),
                CertificateActivities.issue_certificate,
                IssueCertificateInput(host=self._state.host, kind=kind),
                summary=f"issue certificate ({kind})",
                options=ISSUE_CERTIFICATE_OPTIONS,
            )
        except (ActivityError, ApplicationError) as error:
            if is_cancelled_exception(error):
                raise
            failure = to_deployment_failure(error)
            return IssueCertificateResult(problem=f"{failure.message.removesuffix('.')}. {failure.hint}".strip())

    async def _set_problem(self, problem: str) -> None:
        """Record the problem on the domain, unless the domain has changed and the result is stale."""
        self._problem = problem
        if not self._changed:
            domain_problem = DomainProblem(host=self._state.host, problem=problem)
            await workflow.execute_activity_method(
                CertificateActivities.set_domain_error, domain_problem, task_queue=SHARED_TASK_QUEUE, **WATCH_OPTIONS
            )

    async def _sleep(self, kind: CertificateKind, until: datetime | None) -> None:
        workflow.set_current_details(self._render_details(kind, until))
        timeout = min(until - workflow.now(), _MAX_CHECK_INTERVAL) if until else _MAX_CHECK_INTERVAL
        try:
            await workflow.wait_condition(lambda: self._changed, timeout=timeout, timeout_summary="next check")
        except TimeoutError:
            return

    def _render_details(self, kind: CertificateKind, until: datetime | None) -> str:
        """Render the workflow's current details as Markdown for the Temporal web UI."""
        when = f"at {until:%Y-%m-%d %H:%M:%S} UTC" if until else "when the domain changes"
        return f"**{self._state.host}** ({kind}): next check {when}\n\n{self._problem}".strip()


def _describe_validity(expires_at: datetime | None) -> str:
    return f" The current certificate is valid until {expires_at:%Y-%m-%d %H:%M} UTC." if expires_at else ""
