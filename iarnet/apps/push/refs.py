"""Whether an event concerns an application's ref, and whether the ref's commit is new (decision 0204)."""

from iarnet.models.app import App
from iarnet.models.webhook import PushEvent, WebhookEvent
from iarnet.sources.refs import candidate_ref_names
from iarnet.store.base import Store


def may_move_ref(app: App, event: WebhookEvent) -> bool:
    """Return whether an event may concern the application's ref. Any branch may be the default branch."""
    if not isinstance(event, PushEvent):
        return False
    if app.git.ref in ("", "HEAD"):
        return event.branch is not None
    return event.ref in candidate_ref_names(app.git.ref)


def describe_ref(app: App) -> str:
    """Return the application's ref for use in a sentence."""
    return app.git.ref or "the default branch"


async def find_seen_commit(store: Store, app: str) -> str:
    """Return the commit at which a delivery or a fetching deployment last found the ref, or "".

    It is not the running commit: a rollback, an edit or a failed deployment must last until the ref moves.
    """
    check = await store.pushes.find_last_check(app)
    for deployment in await store.deployments.list(app, cause="deploy"):
        if check and check.checked_at and deployment.started_at < check.checked_at:
            break
        request = await store.deployments.get_request(deployment.id)
        commit = deployment.progress.commit if deployment.progress else ""
        if commit and request and request.fetch and not request.components:
            return commit
    return check.commit if check else ""


async def is_last_deployed(store: Store, app: str, commit: str) -> bool:
    """Return whether the latest deployment that was requested has deployed all components of this commit."""
    for deployment in await store.deployments.list(app, limit=1, cause="deploy"):
        if deployment.status == "succeeded" and deployment.progress and deployment.progress.commit == commit:
            request = await store.deployments.get_request(deployment.id)
            return not (request and request.components)
    return False
