"""Construction of the request that retries an earlier change."""

from collections.abc import Collection, Iterable

from iarnet.models.access import SYSTEM_ACTOR
from iarnet.models.app import App
from iarnet.models.deployment import Deployment
from iarnet.models.variables import ALL_COMPONENTS
from iarnet.models.workflow_io import ChangeRequest

INVALID_INPUT_CODES = ("InvalidInput", "InvalidComponent")
_MAX_STORED_REQUEST_BYTES = 1_500_000


def trim_oversized_request(request: ChangeRequest) -> ChangeRequest:
    """Return the request to store with its deployment.

    Overrides that no plan can hold are dropped, so that the deployment and its failure can still be recorded.
    """
    fits = len(request.model_dump_json().encode()) <= _MAX_STORED_REQUEST_BYTES
    return request if fits else _without_overrides(request)


def trim_request_for_retry(request: ChangeRequest, deployment: Deployment) -> ChangeRequest:
    """Return the part of a deployment's request that a retry repeats.

    Overrides are repeated if the request targets an existing revision, which does not record them, or if it was
    valid but refused before it had a plan. Otherwise they are already stored with the application, or were invalid
    or cancelled.
    """
    failure = deployment.failure
    refused = failure and not deployment.revision and failure.code not in INVALID_INPUT_CODES
    return request if request.revision or refused else _without_overrides(request)


def _without_overrides(request: ChangeRequest) -> ChangeRequest:
    return request.model_copy(update={"settings": {}, "secrets": {}, "empty_settings": ()})


def is_failed_deployment_held(app: App, newest_first: Iterable[Deployment]) -> bool:
    """Return whether the instances of a failed deployment are kept for a retry."""
    last = next((d for d in newest_first if d.revision), None)
    return last is not None and last.status == "failed" and last.revision != app.revision


def build_retry_request(
    previous: ChangeRequest, retry: ChangeRequest, superseded: Collection[str] = ()
) -> ChangeRequest:
    """Return `retry` completed with the revision, components, restarts, overrides and failure policy of `previous`.

    A component for which the retry sets an override is added to the selected components. Overrides in
    `superseded` were stored after `previous`, and are not repeated.
    """
    overridden = {*retry.settings, *retry.secrets}
    components = sorted({key.partition(".")[0] for key in overridden} - {ALL_COMPONENTS})

    def merge(old: dict[str, str], new: dict[str, str]) -> dict[str, str]:
        return {k: v for k, v in old.items() if k not in overridden and k not in superseded} | new

    return retry.model_copy(
        update={
            "revision": previous.revision,
            "commit": "" if retry.fetch else previous.commit,
            "promotion": None if retry.fetch else previous.promotion,
            "empty_settings": (*(k for k in previous.empty_settings if k not in overridden), *retry.empty_settings),
            "restart": previous.restart,
            "restore_files": previous.restore_files,
            # A change may need both confirmations, which it asks for one after the other.
            "keep_containers": retry.keep_containers or previous.keep_containers,
            "skip_rollout": previous.skip_rollout,
            "run_jobs": previous.run_jobs,
            "rerun_release": previous.rerun_release,
            "strict": previous.strict,
            "pull": previous.pull,
            "no_cache": previous.no_cache,
            "force_recreate": previous.force_recreate,
            "components": tuple(dict.fromkeys((*previous.components, *components))) if previous.components else (),
            "settings": merge(previous.settings, retry.settings),
            "secrets": merge(previous.secrets, retry.secrets),
            "on_failure": previous.on_failure if retry.on_failure == "auto" else retry.on_failure,
        }
    )


def build_reset_request(request: ChangeRequest, failed: Deployment, superseded: Collection[str]) -> ChangeRequest:
    """Return the request of a failed deployment, for the commit that it had fetched.

    Overrides in `superseded` were stored after the request, and are not repeated. Neither is `force`, which confirmed
    the loss of what was unreachable at the time.
    """
    commit = failed.progress.commit if failed.progress else ""
    return request.model_copy(
        update={
            "cause": "retry" if request.cause == "deploy" else request.cause,
            "settings": {key: value for key, value in request.settings.items() if key not in superseded},
            "secrets": {key: value for key, value in request.secrets.items() if key not in superseded},
            "force": False,
            **({"git": None, "fetch": False, "commit": commit} if commit else {}),
        }
    )


def is_maintenance(change: Deployment) -> bool:
    """Return whether the node made a change by itself, to keep the running revision available."""
    return change.actor == SYSTEM_ACTOR and change.cause in ("heal", "recover", "migrate", "autoscale")
