"""Routes for alerts, their rules and their silences."""

from datetime import timedelta
from secrets import token_hex
from typing import Annotated

from fastapi import Body, Query
from pydantic import Field

from api.alert_scope import AlertScopeDep, VisibleScopesDep
from api.deps import ContextDep
from api.errors import error_responses
from api.permissions import PrincipalDep, require
from api.router import Router
from iarnet.errors import Conflict, InvalidInput, NotFound
from iarnet.models.access import Resource
from iarnet.models.alert import Alert, AlertId, Silence, SilenceMatchers
from iarnet.models.alert_rule import AlertRule, AlertRuleSpec, RuleName, rule_not_found_error
from iarnet.models.base import STRICT_NUMBER, AppName, StrictBoolean, Value
from iarnet.models.project import is_visible
from iarnet.monitoring.alerts.rules import RuleSet
from iarnet.store.base import Store

router = Router(prefix="/api/v1", tags=["alerts"])

_NODE_HINT = "Pass --all-projects, or the query parameter `all_projects`."
_RULE_EXAMPLES = [
    {"app": "shop", "condition": {"type": "threshold", "metric": "p95_s", "above": 0.5, "for_s": 300}},
    {"condition": {"type": "anomaly", "metric": "requests_per_s", "direction": "below", "for_s": 600}},
    {"severity": "info", "condition": {"type": "event", "events": ["autoscaler.*"]}},
]


class AlertView(Alert):
    """An alert, and whether a silence holds back its notifications."""

    is_silenced: bool


class AlertList(Value):
    """Alerts, newest first."""

    alerts: list[AlertView]


class AlertRuleList(Value):
    """Alert rules, ordered by name and project."""

    rules: list[AlertRule]


class RuleSwitch(Value):
    """Whether a rule is evaluated."""

    enabled: StrictBoolean


class NewSilence(SilenceMatchers):
    """A silence that begins now."""

    duration_s: Annotated[float, Field(ge=1, le=365 * 86_400), STRICT_NUMBER]


class SilenceList(Value):
    """The silences that have not ended, ordered by their end."""

    silences: list[Silence]


@router.get(
    "/alerts",
    operation_id="listAlerts",
    summary="List alerts",
    responses=error_responses(NotFound),
    dependencies=[require("alert.read", "alert")],
)
async def list_alerts(
    context: ContextDep,
    scopes: VisibleScopesDep,
    app: AppName | None = None,
    resolved: Annotated[bool, Query(description="List the alerts that were resolved in the last 30 days.")] = False,
    limit: Annotated[int, Query(ge=1, le=1000)] = 200,
) -> AlertList:
    """Return the pending and firing alerts. Those of the node need the permission in all projects."""
    records = await context.store.alerts.list_alerts(scopes, is_open=not resolved, app=app, limit=limit)
    silences = [] if resolved else await context.store.alerts.list_silences()
    alerts = (each.alert for each in records)
    return AlertList(alerts=[AlertView(**dict(a), is_silenced=any(s.matches(a) for s in silences)) for a in alerts])


@router.get(
    "/alert-rules",
    operation_id="listAlertRules",
    summary="List alert rules",
    responses=error_responses(NotFound),
    dependencies=[require("alert.read", "alert")],
)
async def list_rules(context: ContextDep, scopes: VisibleScopesDep) -> AlertRuleList:
    """Return the rules of the projects, and the built-in and the node's rules that apply to them."""
    rules = RuleSet(await context.store.alerts.list_rules()).list_rules()
    apps = await context.store.projects.map_app_names(scopes)

    def applies_to_caller(rule: AlertRule) -> bool:
        return rule.project is None and rule.level != "node" and (rule.app is None or rule.app in apps)

    return AlertRuleList(rules=[r for r in rules if is_visible(r.project or "", scopes) or applies_to_caller(r)])


@router.put(
    "/alert-rules/{name}",
    operation_id="setAlertRule",
    summary="Create or replace an alert rule",
    responses=error_responses(NotFound, Conflict),
    dependencies=[require("alert.manage", "alert")],
)
async def set_rule(
    name: RuleName,
    body: Annotated[AlertRuleSpec, Body(examples=_RULE_EXAMPLES)],
    context: ContextDep,
    project: AlertScopeDep,
) -> AlertRule:
    """Store a rule. With the name of a built-in rule, it takes that rule's place."""
    return await _save_rule(context.store, AlertRule(**dict(body), name=name, project=project))


@router.patch(
    "/alert-rules/{name}",
    operation_id="switchAlertRule",
    summary="Enable or disable an alert rule",
    responses=error_responses(NotFound, Conflict),
    dependencies=[require("alert.manage", "alert")],
)
async def switch_rule(
    name: RuleName,
    body: Annotated[RuleSwitch, Body(examples=[{"enabled": False}])],
    context: ContextDep,
    project: AlertScopeDep,
) -> AlertRule:
    """Enable or disable a rule. For a built-in rule or one of the node, this stores a copy that takes its place."""
    if not (rule := RuleSet(await context.store.alerts.list_rules()).find(project, name)):
        raise rule_not_found_error(name)
    if (
        project
        and rule.app
        and await context.store.projects.find_project(Resource(kind="app", name=rule.app)) != project
    ):
        raise rule_not_found_error(name)
    changes = {"enabled": body.enabled, "project": project, "is_builtin": False}
    return await _save_rule(context.store, rule.model_copy(update=changes))


@router.delete(
    "/alert-rules/{name}",
    operation_id="removeAlertRule",
    summary="Remove an alert rule",
    status_code=204,
    responses=error_responses(NotFound),
    dependencies=[require("alert.manage", "alert")],
)
async def remove_rule(name: RuleName, context: ContextDep, project: AlertScopeDep) -> None:
    """Remove a rule, which resolves its alerts. A built-in rule that it has replaced applies again."""
    await context.store.alerts.delete_rule(project, name)


@router.get(
    "/alert-silences",
    operation_id="listAlertSilences",
    summary="List silences",
    responses=error_responses(NotFound),
    dependencies=[require("alert.read", "alert")],
)
async def list_silences(context: ContextDep, scopes: VisibleScopesDep) -> SilenceList:
    """Return the silences that have not ended."""
    silences = await context.store.alerts.list_silences()
    return SilenceList(silences=[each for each in silences if is_visible(each.project or "", scopes)])


@router.post(
    "/alert-silences",
    operation_id="addAlertSilence",
    summary="Silence alerts",
    status_code=201,
    responses=error_responses(NotFound, Conflict),
    dependencies=[require("alert.silence", "alert")],
)
async def add_silence(
    body: Annotated[NewSilence, Body(examples=[{"app": "shop", "duration_s": 7200, "comment": "maintenance"}])],
    context: ContextDep,
    principal: PrincipalDep,
    project: AlertScopeDep,
) -> Silence:
    """Hold back the notifications of matching alerts. Those that still fire when the silence ends are sent then."""
    rules = RuleSet(await context.store.alerts.list_rules()).list_rules()
    named = [r for r in rules if r.name == body.rule and (project is None or r.project in (None, project))]
    if body.rule and not named:
        raise rule_not_found_error(body.rule)
    if project and named and all(rule.level == "node" for rule in named):
        raise InvalidInput(f"The alerts of {body.rule} belong to the node.", where="rule", hint=_NODE_HINT)
    silence = Silence(
        **body.model_dump(exclude={"duration_s"}),
        id=token_hex(6),
        project=project,
        actor=principal.name,
        ends_at=context.clock() + timedelta(seconds=body.duration_s),
    )
    await context.store.alerts.add_silence(silence)
    return silence


@router.delete(
    "/alert-silences/{silence_id}",
    operation_id="removeAlertSilence",
    summary="End a silence",
    status_code=204,
    responses=error_responses(NotFound),
    dependencies=[require("alert.silence", "alert")],
)
async def remove_silence(silence_id: AlertId, context: ContextDep, project: AlertScopeDep) -> None:
    """End a silence now."""
    await context.store.alerts.delete_silence(project, silence_id)


async def _save_rule(store: Store, rule: AlertRule) -> AlertRule:
    if rule.project and rule.level == "node":
        raise InvalidInput(f"{rule.source} is a metric of the node.", where="condition.metric", hint=_NODE_HINT)
    await store.alerts.save_rule(rule)
    return rule
