"""The `ProviderWatch` workflow. Workflow ID: `provider.{id}`. It runs while the provider is registered."""

from temporalio import workflow
from temporalio.exceptions import ApplicationError

from activities.options import FOLLOW_PROVIDER_OPTIONS, SHARED_TASK_QUEUE, WATCH_OPTIONS, provider_watch_task_queue
from activities.watches import WatchActivities
from iarnet.models.activity_io import FollowProviderInput, ProviderEventBatch
from iarnet.models.watch_state import ProviderWatchState
from workflows.runtime.interceptor import single_input_workflow_init
from workflows.runtime.search_attributes import set_search_attributes
from workflows.runtime.workflow_id import require_workflow_id


@workflow.defn
class ProviderWatch:
    """Workflow that forwards a provider monitor's event batches to the affected applications' health watches."""

    @single_input_workflow_init
    def __init__(self, state: ProviderWatchState) -> None:
        self._state = state
        self._latest_cursor = state.cursor
        self._inbox: list[ProviderEventBatch] = []
        self._ended = False
        self._moved = False

    @workflow.run
    async def run(self, state: ProviderWatchState) -> None:
        """Follow the provider's events. Continue as new when the history grows or the node is renamed."""
        require_workflow_id(f"provider.{state.provider_id}")
        set_search_attributes(node=state.home)
        self._update_details()
        follower = workflow.start_activity_method(
            WatchActivities.follow_provider,
            FollowProviderInput(provider_id=state.provider_id, session=workflow.info().run_id, cursor=state.cursor),
            task_queue=provider_watch_task_queue(state.home),
            summary=f"follow {state.provider_id}",
            **FOLLOW_PROVIDER_OPTIONS,
        )
        while self._should_follow() and not workflow.info().is_continue_as_new_suggested():
            # No timeout: a watch waits for work for as long as its provider exists.
            await workflow.wait_condition(lambda: bool(self._inbox) or not self._should_follow() or follower.done())
            await self._drain_inbox()
            if follower.done() and self._should_follow():
                await follower  # it can only fail; a watch without events must not appear healthy
        follower.cancel()
        # No timeout: the activity ends at its next heartbeat, or when that is overdue.
        await workflow.wait([follower])
        await self._drain_inbox()
        if not self._ended:
            workflow.continue_as_new(self._state)

    @workflow.signal
    def provider_events(self, batch: ProviderEventBatch) -> None:
        """Queue an event batch. Duplicates, sent when the activity is retried, are dropped by cursor."""
        if batch.cursor > self._latest_cursor:
            self._latest_cursor = batch.cursor
            self._inbox.append(batch)

    @workflow.signal
    def set_home_node(self, home: str) -> None:
        """Signal that node `home` attached the provider, possibly after a move or a removal."""
        self._moved = self._moved or self._ended or home != self._state.home
        self._ended = False
        self._state = self._state.model_copy(update={"home": home})

    @workflow.signal
    def end(self) -> None:
        """Signal that the provider is no longer registered."""
        self._ended = True

    @workflow.query
    def state(self) -> ProviderWatchState:
        """Return the provider's node, status and event cursor."""
        return self._state

    def _should_follow(self) -> bool:
        return not (self._ended or self._moved)

    async def _drain_inbox(self) -> None:
        while self._inbox:
            await self._forward(self._inbox.pop(0))

    async def _forward(self, batch: ProviderEventBatch) -> None:
        apps = {event.instance.app for event in batch.events}
        changed = batch.status is not None and batch.status != self._state.status
        if changed:
            apps |= set(await self._list_apps())
        for app in sorted(apps):
            events = tuple(e for e in batch.events if e.instance.app == app)
            app_batch = batch.model_copy(update={"events": events, "status": batch.status if changed else None})
            await self._signal_health_watch(app, app_batch)
        status = batch.status or self._state.status
        self._state = self._state.model_copy(update={"cursor": batch.cursor, "status": status})
        self._update_details()

    def _update_details(self) -> None:
        """Update the workflow's current details in the Temporal web UI."""
        state = self._state
        workflow.set_current_details(f"**{state.provider_id}** is {state.status}; event cursor {state.cursor}")

    async def _list_apps(self) -> list[str]:
        return await workflow.execute_activity_method(
            WatchActivities.list_provider_apps, self._state.provider_id, task_queue=SHARED_TASK_QUEUE, **WATCH_OPTIONS
        )

    async def _signal_health_watch(self, app: str, app_batch: ProviderEventBatch) -> None:
        try:
            await workflow.get_external_workflow_handle(f"watch.{app}").signal("provider_events", app_batch)
        except ApplicationError as error:
            workflow.logger.debug("no health watch for %s: %s", app, error)
