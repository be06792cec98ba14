"""The effects of webhooks and polls on previews (decision 0209)."""

from iarnet.apps.environments.previews import close_preview, open_preview
from iarnet.apps.push.refs import may_move_ref
from iarnet.errors import ChangeInProgress, IarnetError
from iarnet.models.access import SYSTEM_ACTOR
from iarnet.models.app import App, AppEvent
from iarnet.models.environment import Environment, PreviewSource
from iarnet.models.source import RemoteRefs
from iarnet.models.webhook import PullRequestEvent, PushEvent, WebhookEvent
from iarnet.sources.base import SourceStore
from iarnet.store.base import Clock, Store


class PreviewTriggers:
    """Creates, updates and closes previews. An event is a hint: the repository says where a branch is now."""

    def __init__(self, store: Store, sources: SourceStore, clock: Clock) -> None:
        self._store = store
        self._sources = sources
        self._clock = clock

    async def handle_event(self, app: App, event: WebhookEvent) -> str | None:
        """React to an event of a webhook, as an `EventHandler` of the dispatcher."""
        if isinstance(event, PullRequestEvent):
            return await self._handle_pull_request(app, event)
        return await self._handle_push(app, event)

    async def poll(self, app: App) -> None:
        """Update the previews whose branch has moved or is gone, and create those of branches that have moved.

        The first poll only records the branches. Otherwise old ones would use up the limit.
        """
        environments = self._store.environments
        policy, previews = await environments.get_policy(app.name), await self._list_previews(app)
        if not (policy.branches or previews):
            return
        refs = await self._sources.list_refs(app.git)
        await self._follow_branches(previews, refs)
        seen = await environments.get_polled_heads(app.name)
        heads = {branch: commit for branch, commit in refs.heads.items() if policy.matches_branch(branch)}
        if not policy.branches or heads == seen:
            return
        for branch in [] if seen is None else sorted(name for name, _ in heads.items() - seen.items()):
            try:
                await self._preview_branch(app, branch, refs)
            except IarnetError as error:
                if error.retryable:
                    raise
                message = f"branch {branch} got no preview: {error.message} {error.hint}"
                await self._store.events.add(
                    AppEvent(time=self._clock(), app=app.name, kind="push.failed", message=message)
                )
        await environments.set_polled_heads(app.name, heads)

    async def _handle_pull_request(self, app: App, event: PullRequestEvent) -> str | None:
        source = PreviewSource(branch=event.branch, pull_request=event.number)
        existing = await self._find_preview(app, source)
        if event.action == "closed":
            return await self._close(existing, f"{source.description} was closed") if existing else None
        if not (await self._store.environments.get_policy(app.name)).pull_requests:
            return None
        if event.is_fork:
            return f"Pull request #{event.number} comes from a fork, so it gets no preview."
        _wait_for_deletion(existing)
        if head := (await self._sources.list_refs(app.git)).heads.get(event.branch):
            return await self._open(app.name, source, head)
        return f"The repository has no branch {event.branch}, so {source.description} gets no preview."

    async def _handle_push(self, app: App, event: PushEvent) -> str | None:
        if (branch := event.branch) is None:
            return None
        previews = [p for p in await self._list_previews(app) if p.preview and p.preview.source.branch == branch]
        is_wanted = (await self._store.environments.get_policy(app.name)).matches_branch(branch)
        if not (previews or is_wanted):
            return None
        # Waiting would delay the application's own deployment.
        if is_wanted and not (event.is_deleted or may_move_ref(app, event)):
            _wait_for_deletion(await self._find_preview(app, PreviewSource(branch=branch)))
        refs = await self._sources.list_refs(app.git)
        notes = await self._follow_branches(previews, refs)
        if is_wanted and branch in refs.heads:
            notes.append(await self._preview_branch(app, branch, refs))
        return " ".join(dict.fromkeys(filter(None, notes))) or None

    async def _follow_branches(self, previews: list[Environment], refs: RemoteRefs) -> list[str]:
        notes = []
        # A server that lists no branch at all is more likely broken than empty.
        for each in previews if refs.heads else ():
            if (preview := each.preview) is None or preview.is_deleting:
                continue
            if (head := refs.heads.get(preview.source.branch)) is None:
                notes.append(await self._close(each, f"branch {preview.source.branch} was deleted"))
            elif head != preview.head:
                notes.append(await self._open(each.base, preview.source, head))
        return notes

    async def _preview_branch(self, app: App, branch: str, refs: RemoteRefs) -> str:
        """Create the preview of a branch, unless the application or a permanent environment follows that branch."""
        names = [each.app for each in await self._store.environments.list_environments(app.name) if not each.preview]
        followed = [app.git.ref, *[(await self._store.apps.get(name)).git.ref for name in names]]
        if branch in (refs.default_branch if r in ("", "HEAD") else r.removeprefix("refs/heads/") for r in followed):
            return ""
        return await self._open(app.name, PreviewSource(branch=branch), refs.heads[branch])

    async def _open(self, base: str, source: PreviewSource, head: str) -> str:
        now = self._clock()
        opened = await open_preview(self._store, base, source, head, now, actor=SYSTEM_ACTOR, request_deployment=True)
        return f"The preview {opened.app} gets commit {head[:12]}."

    async def _close(self, environment: Environment, reason: str) -> str:
        await close_preview(self._store, environment, self._clock(), actor=SYSTEM_ACTOR, reason=reason)
        return f"The preview {environment.app} is deleted."

    async def _list_previews(self, app: App) -> list[Environment]:
        return [each for each in await self._store.environments.list_environments(app.name) if each.preview]

    async def _find_preview(self, app: App, source: PreviewSource) -> Environment | None:
        return next((each for each in await self._list_previews(app) if each.is_preview_of(source)), None)


def _wait_for_deletion(environment: Environment | None) -> None:
    """Make the dispatcher call again later if an earlier preview still has the name."""
    if environment and environment.preview and environment.preview.is_deleting:
        raise ChangeInProgress(f"The preview {environment.app} is being deleted.", where=environment.app)
