"""Routes that list, add and remove the firewall rules of an application."""

import asyncio
from collections.abc import Callable
from contextlib import suppress
from typing import Annotated

from fastapi import Body, Path, Query, Request
from pydantic import Field

from api.deps import ContextDep
from api.errors import error_responses
from api.permissions import PrincipalDep, authorize_resource, require
from api.router import Router
from api.validation.resource_apps import require_not_upgrading
from api.validation.routes import load_components
from iarnet.errors import AlreadyExists, Conflict, InvalidComponent, NotFound
from iarnet.models.access import Resource
from iarnet.models.base import AppName, Value
from iarnet.models.firewall import RULE_ID_PATTERN, FirewallRule, FirewallRuleSpec
from iarnet.store.base import Store
from iarnet.traffic.firewall.status import AppFirewall, FirewallRuleStatus, load_app_firewall
from iarnet.traffic.validation import resolve_rule_subject

router = Router(prefix="/api/v1/apps/{app}/firewall", tags=["firewall"])

_CONFIRMATION_TIMEOUT_S = 15.0
_POLL_INTERVAL_S = 0.2
_EXAMPLES = [
    {"kind": "restrict-sources", "component": "web", "sources": ["203.0.113.0/24"]},
    {"kind": "allow-app", "source_app": "billing", "component": "db", "port": 5432},
    {"kind": "deny-egress"},
]


class FirewallRuleList(Value):
    """The rules of an application, ordered by ID."""

    rules: list[FirewallRuleStatus]


class FirewallRuleRemoval(Value):
    """A removed rule. It may remain in force on `pending_providers` until they respond."""

    id: str = Field(examples=["deny-egress"])
    pending_providers: list[str]


@router.get(
    "",
    operation_id="listFirewallRules",
    summary="List firewall rules",
    responses=error_responses(NotFound),
    dependencies=[require("firewall.read", "app")],
)
async def list_rules(app: AppName, context: ContextDep) -> FirewallRuleList:
    """Return the application's rules, and whether each is in force."""
    firewall = await load_app_firewall(context.store, app)
    return FirewallRuleList(rules=[firewall.describe(rule) for rule in firewall.rules])


@router.post(
    "",
    operation_id="addFirewallRule",
    summary="Add a firewall rule",
    status_code=201,
    responses=error_responses(NotFound, AlreadyExists, Conflict, InvalidComponent),
    dependencies=[require("firewall.write", "app")],
)
async def add_rule(
    app: AppName,
    body: Annotated[FirewallRuleSpec, Body(examples=_EXAMPLES)],
    request: Request,
    context: ContextDep,
    principal: PrincipalDep,
    replace: Annotated[bool, Query(description="Replace the rule with the same subject, without a gap.")] = False,
) -> FirewallRuleStatus:
    """Store a rule, wait up to 15 seconds for the providers to confirm it, and return its status.

    A rule is refused if a provider on which the application runs cannot enforce it. An `allow-app` rule also needs
    the permission `firewall.write` on its source. Its `port` may be omitted if the component has only one.
    """
    store = context.store
    await store.apps.get(app)
    if body.source_app:
        await authorize_resource(request, "firewall.write", Resource(kind="app", name=body.source_app))
        await store.apps.get(body.source_app)
        await require_not_upgrading(store, app)
    spec = resolve_rule_subject(await load_components(store, app) if body.component else {}, app, body)
    rule = FirewallRule(
        **dict(spec), id=spec.derive_id(), app=app, created_at=context.clock(), created_by=principal.name
    )
    (await load_app_firewall(store, app, rule)).require_enforceable(rule)
    rule = await store.firewall.add_rule(rule, replace=replace)
    firewall = await _wait_until(store, app, lambda found: found.describe(rule).state != "pending", rule)
    return firewall.describe(rule)


@router.delete(
    "/{rule_id}",
    operation_id="removeFirewallRule",
    summary="Remove a firewall rule",
    responses=error_responses(NotFound, Conflict),
    dependencies=[require("firewall.write", "app")],
)
async def remove_rule(
    app: AppName, rule_id: Annotated[str, Path(pattern=RULE_ID_PATTERN)], context: ContextDep
) -> FirewallRuleRemoval:
    """Delete a rule, and wait up to 15 seconds for the providers to lift it."""
    await context.store.apps.get(app)
    await context.store.firewall.delete_rule(app, rule_id)
    firewall = await _wait_until(context.store, app, lambda found: not found.list_holders(rule_id))
    return FirewallRuleRemoval(id=rule_id, pending_providers=firewall.list_holders(rule_id))


async def _wait_until(
    store: Store, app: str, is_done: Callable[[AppFirewall], bool], *new: FirewallRule
) -> AppFirewall:
    """Return the application's firewall once `is_done` accepts it, or as it is after the timeout."""
    firewall = await load_app_firewall(store, app, *new)
    with suppress(TimeoutError):
        async with asyncio.timeout(_CONFIRMATION_TIMEOUT_S):
            while not is_done(firewall):  # the controller may run in another process
                await asyncio.sleep(_POLL_INTERVAL_S)
                firewall = await load_app_firewall(store, app, *new)
    return firewall
