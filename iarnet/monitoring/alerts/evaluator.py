"""The loop that evaluates the alert rules and queues their notifications (decision 0217)."""

from iarnet.monitoring.alerts.evaluation import evaluate_rules, plan_notifications
from iarnet.monitoring.alerts.rules import RuleSet
from iarnet.monitoring.alerts.samples import Observer
from iarnet.runtime import fault_injection
from iarnet.runtime.controllers import Controller
from iarnet.secrets.base import SecretStore
from iarnet.store.base import Store

_EVENTS_PER_EVALUATION = 2000


class AlertEvaluator:
    """Evaluates the rules. Several nodes may do so on one store; of two concurrent results, one is discarded."""

    def __init__(self, store: Store, observer: Observer, secrets: SecretStore) -> None:
        self._store = store
        self._observer = observer
        self._secrets = secrets
        self._has_begun = False

    def create_controller(self, interval_s: float) -> Controller:
        """Return the controller that evaluates the rules. Each process knows only its own host and controllers."""
        return Controller(
            "alert-evaluation",
            self._run_pass,
            interval_s=interval_s,
            on_notices=self._observer.on_notices,
            starts_at_once=True,
        )

    async def evaluate(self) -> None:
        """Evaluate all rules once, and store the alerts, their notifications and the last event ID together."""
        store = self._store
        state = await store.alerts.load_state()
        rules = RuleSet(await store.alerts.list_rules())
        receivers = await store.alert_receivers.list_receivers()
        events = await store.events.list(after=state.event_id, limit=_EVENTS_PER_EVALUATION)
        redactors = {app: await self._secrets.load_app_redactor(app) for app in {each.app for each in events}}
        events = [each.model_copy(update={"message": redactors[each.app](each.message)}) for each in events]
        observation = await self._observer.observe(rules, events, receivers)
        records = evaluate_rules(rules, state.records, observation)
        silences = await store.alerts.list_silences() if records else []
        records, notifications = plan_notifications(records, receivers, silences, observation.time)
        if not events and set(records) == set(state.records):
            return
        event_id = events[-1].id if events else state.event_id
        if await store.alerts.save_state(state, event_id, records, notifications) and notifications:
            fault_injection.crash_if_fault_armed("alert.queued")

    async def _run_pass(self) -> None:
        # At first only the position in the event log is fixed, because a starting node has more urgent work.
        await (self.evaluate() if self._has_begun else self._store.alerts.load_state())
        self._has_begun = True
