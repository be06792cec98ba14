"""Client providers: those that serve an application through tunnels for the sources of its rules (decision 0184).

Only a change of the application adds or removes one, so this module requests changes and never touches a gateway.
"""

import asyncio
import time
from collections.abc import Awaitable, Callable, Iterable
from contextlib import suppress

from iarnet.errors import NotFound
from iarnet.models.app import App
from iarnet.models.firewall import FirewallRule
from iarnet.models.provider import ProviderInfo
from iarnet.models.workflow_io import ChangeRequest
from iarnet.planning.drift import CHANGING_STATUSES
from iarnet.store.base import Store
from iarnet.traffic.firewall.layout import AppLayout, load_layout
from iarnet.traffic.published_ports import load_entry_providers

StartChange = Callable[[ChangeRequest], Awaitable[bool]]
"""Starts a change, or returns False if another one holds the application's lock."""

_WAIT_TIMEOUT_S = 180.0
_POLL_INTERVAL_S = 0.5
_FIRST_RETRY_DELAY_S, _MAX_RETRY_DELAY_S = 30.0, 3600.0


async def list_unadopted_clients(store: Store, app: str) -> list[str]:
    """Return the applications that were bound to an adopted resource, and that this node has not adopted."""
    found = []
    for entry in (each for each in await store.controls.list(app) if each.is_adopted_here):
        for name in entry.bound_apps:
            adoptions = (e for e in await store.controls.list(name) if e.role == "controller" and e.claim.epoch)
            if all(each.pending_import for each in adoptions):
                found.append(name)
    return found


async def list_client_providers(store: Store, app: str, rules: Iterable[FirewallRule]) -> frozenset[str]:
    """Return the IDs of the providers on which the sources of an application's rules need to reach it."""
    found: set[str] = set()
    if await list_unadopted_clients(store, app):  # they may run wherever the previous controller has served it
        found |= {service.provider_id for service in await store.traffic.list_services(app)}
    for source in {rule.source_app for rule in rules if rule.source_app}:
        found |= {instance.provider_id for instance in await store.instances.list(app=source)}
        with suppress(NotFound):
            # A change that stops an instance before it starts the next has none for a moment.
            if (await store.apps.get(source)).status == "deploying":
                found |= {service.provider_id for service in await store.traffic.list_services(app)}
    return frozenset(found)


async def serves_without_instances(store: Store, app: str, provider_id: str) -> bool:
    """Return whether a provider keeps an application's services even if none of its instances runs there.

    That holds for an entry or a client provider, on a witness, and for the domains on an adopter's own machine.
    """
    entries = await load_entry_providers(store, app, await store.traffic.list_services(app))
    if provider_id in {
        *entries.values(),
        *await list_client_providers(store, app, await store.firewall.list_rules(app)),
    }:
        return True
    node_ids: set[str] = set()
    with suppress(NotFound):
        if (revision := await store.revisions.get(app, (await store.apps.get(app)).revision)) and revision.witnesses:
            node_ids = {"", *(each.id for each in revision.witnesses)}
    if await store.domains.list(app):
        node_ids |= {each.claim.controller_id for each in await store.controls.list(app) if each.is_adopted_here}
    states = await store.providers.list_states() if node_ids else []
    return any(each.info.id == provider_id and each.info.node_id in node_ids for each in states)


class ClientProviders:
    """Requests the changes that keep the client providers of applications in step with their sources."""

    def __init__(self, store: Store, start_change: StartChange) -> None:
        self._store = store
        self._start_change = start_change
        self._retries: dict[tuple[str, str], tuple[float, float]] = {}

    async def await_services(self, app: str, provider: ProviderInfo) -> None:
        """Have an application served on a provider where one of its sources starts, and wait for that.

        It returns without the services if the change has ended without them, or after three minutes.
        """
        if not await self._is_missing(app, provider):
            return
        requested_at: int | None = None
        with suppress(TimeoutError):
            async with asyncio.timeout(_WAIT_TIMEOUT_S):
                while True:
                    state = await self._store.apps.get(app)
                    if state.status not in CHANGING_STATUSES:
                        has_run = requested_at is not None and state.epoch > requested_at
                        if has_run or not state.revision or not await self._is_missing(app, provider):
                            return
                        if requested_at is None and await self._request_change(state):
                            requested_at = state.epoch
                    await asyncio.sleep(_POLL_INTERVAL_S)

    async def review(self, app: str, provider: ProviderInfo) -> bool:
        """Request a change if a provider lacks an application's services, or has them in vain.

        Returns:
            Whether the provider is as it should be. Otherwise, call this again later.
        """
        key = (app, provider.id)
        with suppress(NotFound):
            if await self._is_missing(app, provider) or await self._is_unused(app, provider.id):
                state = await self._store.apps.get(app)
                due, delay_s = self._retries.get(key, (0.0, _FIRST_RETRY_DELAY_S))
                is_idle = state.revision and state.status not in CHANGING_STATUSES
                if is_idle and time.monotonic() >= due and await self._request_change(state):
                    self._retries[key] = (time.monotonic() + delay_s, min(2 * delay_s, _MAX_RETRY_DELAY_S))
                return False
        self._retries.pop(key, None)
        return True

    async def _request_change(self, app: App) -> bool:
        return await self._start_change(ChangeRequest(app=app.name, cause="heal", fetch=False))

    async def _is_missing(self, app: str, provider: ProviderInfo) -> bool:
        rules = await self._store.firewall.list_rules(app)
        layout = await load_layout(self._store, app, rules)
        return provider.id not in layout.hosts and any(_needs_services(layout, rule, provider) for rule in rules)

    async def _is_unused(self, app: str, provider_id: str) -> bool:
        store = self._store
        instances, services = await store.instances.list(app=app), await store.traffic.list_services(app)
        if not instances or provider_id not in {s.provider_id for s in services} - {i.provider_id for i in instances}:
            return False
        return not await serves_without_instances(store, app, provider_id)


def _needs_services(layout: AppLayout, rule: FirewallRule, provider: ProviderInfo) -> bool:
    is_needed = bool(rule.source_app) and provider.id in layout.list_providers(rule)
    return is_needed and not layout.find_obstacle(rule, provider)
