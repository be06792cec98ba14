"""The dispatcher, which turns stored deliveries into deployments (decision 0204)."""

from collections.abc import Awaitable, Callable, Sequence
from contextlib import suppress
from datetime import timedelta
from functools import partial
from typing import Any

from iarnet.apps.base import Changes
from iarnet.apps.push.refs import describe_ref, find_seen_commit, is_last_deployed, may_move_ref
from iarnet.errors import ChangeInProgress, IarnetError, NotFound
from iarnet.models.app import App, AppEvent
from iarnet.models.deployment import Deployment
from iarnet.models.webhook import MAX_DELIVERIES, Delivery, PullRequestEvent, WebhookEvent
from iarnet.models.workflow_io import ChangeRequest
from iarnet.runtime import fault_injection
from iarnet.runtime.controllers import Controller, KeyedPass
from iarnet.sources.base import SourceStore
from iarnet.store.base import Clock, Store

EventHandler = Callable[[App, WebhookEvent], Awaitable[str | None]]
"""Reacts to an event of an application's repository, and returns a sentence about what it did, or None.

It must be idempotent and must not wait for a change to end. `ChangeInProgress` makes the dispatcher call it again a
moment later, and so does a retryable error, up to a limit. It gets no pull request event that is older than another
one of that pull request. Push events can be late or replayed, so it must check the repository before it deletes
anything.
"""

MAX_ATTEMPTS = 10
RETRY_DELAY = timedelta(seconds=30)
_INTERVAL_S = 1.0


class PushDispatcher:
    """Works through the open deliveries of each application. All of its state is in the store."""

    def __init__(
        self,
        store: Store,
        sources: SourceStore,
        starter: Changes,
        clock: Clock,
        handlers: Sequence[EventHandler] = (),
    ) -> None:
        self._store = store
        self._sources = sources
        self._starter = starter
        self._clock = clock
        self._handlers = handlers

    @property
    def controller(self) -> Controller:
        """The controller that dispatches each application separately, so that a slow Git server delays no other."""
        return Controller("push-dispatch", self._list_passes, interval_s=_INTERVAL_S / 2, wake_on={"app"})

    async def dispatch(self, name: str) -> None:
        """Advance an application's open deliveries as far as possible without waiting. Raises `NotFound`."""
        # Read first: a change that has released the lock has also recorded its result.
        is_locked = await self._starter.is_locked(name)
        app = await self._store.apps.get(name)
        pushes = []
        for delivery in await self._store.pushes.list_open_deliveries(name):
            deployment = await self._find_deployment(delivery)
            if deployment or delivery.status == "deploying":
                await self._follow_deployment(delivery, deployment, is_locked=is_locked)
                continue
            is_due = delivery.retry_at is None or delivery.retry_at <= self._clock()
            if not is_due or (handled := await self._call_handlers(app, delivery)) is None:
                continue
            if handled.source == "poll" or any(may_move_ref(app, event) for event in handled.events):
                pushes.append(handled)
            else:
                await self._close(handled, f"The application follows {describe_ref(app)}.")
        if pushes and not is_locked:
            await self._deploy_newest(app, pushes)

    async def _list_passes(self) -> dict[str, KeyedPass]:
        return {
            each.app: partial(self._run_pass, each.app) for each in await self._store.pushes.list_open_deliveries()
        }

    async def _run_pass(self, app: str) -> float:
        with suppress(NotFound):  # its deliveries were deleted with it
            await self.dispatch(app)
        return _INTERVAL_S

    async def _find_deployment(self, delivery: Delivery) -> Deployment | None:
        """Return the deployment of a delivery, also if the node crashed before it could record the start."""
        deployments = self._store.deployments
        if delivery.deployment_id:
            with suppress(NotFound):
                return await deployments.get(delivery.deployment_id)
        for each in await deployments.list(delivery.app, cause="deploy") if delivery.notes is not None else ():
            if each.actor == _get_actor(delivery):
                request = await deployments.get_request(each.id)
                if request and request.request_id == _get_request_id(delivery):
                    return each
        return None

    async def _follow_deployment(self, delivery: Delivery, deployment: Deployment | None, *, is_locked: bool) -> None:
        if deployment is None:
            if not is_locked:
                await self._fail(delivery, f"The deployment did not start. Run `iarnet deploy {delivery.app}`.")
            return
        commit = (deployment.progress and deployment.progress.commit) or delivery.commit
        linked = delivery.model_copy(update={"deployment_id": deployment.id, "commit": commit})
        if deployment.status == "running":
            if not delivery.deployment_id:
                await self._update(linked, status="deploying")
        elif deployment.status == "succeeded":
            await self._update(linked, status="succeeded", message=f"Deployed commit {commit[:12]}.")
        elif failure := deployment.failure:
            await self._fail(linked, f"Deployment {deployment.id} failed: {failure.message} {failure.hint}")
        else:
            await self._update(linked, status="ignored", message=f"Deployment {deployment.id} was cancelled.")

    async def _call_handlers(self, app: App, delivery: Delivery) -> Delivery | None:
        """Pass the events to the handlers, and return the delivery with their notes. None means later or never."""
        if delivery.notes is not None:
            return delivery
        if await self._is_outdated(delivery):
            await self._update(delivery, status="superseded", message="The pull request has a newer event.")
            return None
        notes = []
        for event, handler in ((event, handler) for event in delivery.events for handler in self._handlers):
            try:
                notes.append(await handler(app, event))
            except ChangeInProgress:
                return None
            except IarnetError as error:
                if await self._postpone(delivery, error):
                    return None
                if not may_move_ref(app, event):
                    await self._fail(delivery, f"{error.message} {error.hint}")
                    return None
                # The application's own deployment does not depend on its handlers.
                notes.append(error.message)
                await self._report_failure(delivery, f"{error.message} {error.hint}")
        handled = delivery.model_copy(update={"notes": tuple(filter(None, notes)), "attempts": 0})
        return handled if await self._store.pushes.update_delivery(handled) else None

    async def _is_outdated(self, delivery: Delivery) -> bool:
        """Check whether a later event of the same pull request has arrived. Hosts often count only whole seconds."""
        event = next(iter(delivery.events), None)
        if not isinstance(event, PullRequestEvent):
            return False
        return any(
            (other.updated_at, other.action == "closed") > (event.updated_at, event.action == "closed")
            for each in await self._store.pushes.list_deliveries(delivery.app, MAX_DELIVERIES)
            for other in each.events
            if isinstance(other, PullRequestEvent) and other.number == event.number
        )

    async def _deploy_newest(self, app: App, deliveries: Sequence[Delivery]) -> None:
        """Ask the repository once for all deliveries, and deploy the ref if it has moved."""
        *older, newest = deliveries
        try:
            await self._deploy_ref(app, newest)
        except ChangeInProgress:
            return
        except IarnetError as error:
            if not await self._postpone(newest, error):
                await self._fail(newest, f"{error.message} {error.hint}")
        for each in older:
            await self._update(each, status="superseded", message="A later delivery covers this one.")

    async def _deploy_ref(self, app: App, delivery: Delivery) -> None:
        commit = await self._sources.resolve(app.git)
        checked = delivery.model_copy(update={"commit": commit, "checked_at": self._clock()})
        # The repository may have taken long to respond.
        current = await self._store.apps.get(app.name)
        if current.epoch != app.epoch or delivery.id not in await self._list_open_ids(app.name):
            raise ChangeInProgress(f"{app.name} has changed.", where=app.name)
        if current.status in ("stopped", "stopping", "deleting"):
            return await self._close(delivery, f"{app.name} is stopped. Start it with `iarnet deploy {app.name}`.")
        is_seen = commit == await find_seen_commit(self._store, app.name)
        if is_seen or await is_last_deployed(self._store, app.name, commit):
            return await self._close(checked, f"No new commit: {describe_ref(app)} is at {commit[:12]}.")
        request = ChangeRequest(app=app.name, request_id=_get_request_id(delivery))
        await self._starter.submit(request, initiator="system", actor=_get_actor(delivery))
        fault_injection.crash_if_fault_armed("push.started")
        return await self._update(checked, status="deploying", message=f"Deploying commit {commit[:12]}.")

    async def _list_open_ids(self, app: str) -> set[str]:
        return {each.id for each in await self._store.pushes.list_open_deliveries(app)}

    async def _postpone(self, delivery: Delivery, error: IarnetError) -> bool:
        """Schedule another attempt after a temporary error, and return whether there is one."""
        if not error.retryable or delivery.attempts + 1 >= MAX_ATTEMPTS:
            return False
        retry_at = self._clock() + RETRY_DELAY
        await self._update(delivery, attempts=delivery.attempts + 1, retry_at=retry_at, message=error.message)
        return True

    async def _close(self, delivery: Delivery, reason: str) -> None:
        """Finish a delivery that deploys nothing itself."""
        message = " ".join(delivery.notes or (reason,))
        await self._update(delivery, status="succeeded" if delivery.notes else "ignored", message=message)

    async def _fail(self, delivery: Delivery, message: str) -> None:
        failed = delivery.model_copy(update={"status": "failed", "message": message.strip()})
        if await self._store.pushes.update_delivery(failed):
            await self._report_failure(failed, message)

    async def _report_failure(self, delivery: Delivery, message: str) -> None:
        data = {"delivery": delivery.id, "commit": delivery.commit, "deployment": delivery.deployment_id}
        event = AppEvent(
            time=self._clock(),
            app=delivery.app,
            kind="push.failed",
            actor=_get_actor(delivery),
            message=f"deploy on push failed: {message.strip()}",
            data={key: value for key, value in data.items() if value},
        )
        await self._store.events.add(event)

    async def _update(self, delivery: Delivery, **changes: Any) -> None:
        await self._store.pushes.update_delivery(delivery.model_copy(update=changes))


def _get_actor(delivery: Delivery) -> str:
    return f"push:{delivery.source}"


def _get_request_id(delivery: Delivery) -> str:
    """Return an ID that differs if the delivery is received again after it was pruned."""
    return f"push.{delivery.id}.{delivery.received_at.timestamp()}"
