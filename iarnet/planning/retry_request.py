"""Construction of the request that retries an earlier change."""

from iarnet.models.workflow_io import ChangeRequest


def trim_request_for_retry(request: ChangeRequest) -> ChangeRequest:
    """Return the part of a request that is stored for a later retry.

    Overrides are kept only if the request targets an existing revision, which does not record them. Otherwise they
    are saved with the application, unless they were rejected or the change was cancelled.
    """
    return request if request.revision else request.model_copy(update={"settings": {}, "secrets": {}})


def build_retry_request(previous: ChangeRequest, retry: ChangeRequest) -> ChangeRequest:
    """Return `retry` completed with the revision, components, overrides and failure policy of `previous`.

    A component for which the retry sets an override is added to the selected components.
    """
    overridden = {*retry.settings, *retry.secrets}
    components = sorted({key.partition(".")[0] for key in overridden})

    def merge(old: dict[str, str], new: dict[str, str]) -> dict[str, str]:
        return {k: v for k, v in old.items() if k not in overridden} | new

    return retry.model_copy(
        update={
            "revision": previous.revision,
            "components": tuple(dict.fromkeys((*previous.components, *components))) if previous.components else (),
            "settings": merge(previous.settings, retry.settings),
            "secrets": merge(previous.secrets, retry.secrets),
            "on_failure": previous.on_failure if retry.on_failure == "auto" else retry.on_failure,
        }
    )
