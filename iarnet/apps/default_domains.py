"""Default domains, which the node gives to previews and, with a base domain, to every published application."""

from collections.abc import Awaitable, Callable, Collection, Sequence
from dataclasses import dataclass
from ipaddress import ip_address
from urllib.parse import urlsplit

from iarnet.models.app import Revision
from iarnet.models.component import Component, Port
from iarnet.models.domains import BaseDomain, Domain
from iarnet.models.environment import LOCAL_PREVIEW_DOMAIN, append_digest
from iarnet.models.traffic import HTTP_PROTOCOLS
from iarnet.store.base import Store

_FRONT_END_KINDS = ("web", "static")
_ROUTABLE_KINDS = (*_FRONT_END_KINDS, "api", "worker")


@dataclass(frozen=True)
class DefaultDomains:
    """Keeps default domains in step with revisions. `on_changed` gets each host whose certificate needs a check."""

    store: Store
    on_changed: Callable[[str], Awaitable[None]]
    base: BaseDomain | None = None

    async def plan(self, revision: Revision) -> list[Domain]:
        """Return the default domains of a revision, except for hosts that a user has added to any application."""
        store, app, base = self.store, revision.app, self.base
        environment = await store.environments.find(app)
        preview = environment.preview if environment else None
        if preview and not (base and preview.domain == LOCAL_PREVIEW_DOMAIN):
            base = BaseDomain(name=preview.domain, certificate=preview.certificate)
        has_urls, is_adopted = base is self.base, any(each.is_adopted_here for each in await store.controls.list(app))
        if is_adopted and (inherited := [each for each in await store.domains.list(app) if each.is_default]):
            # DNS and links still name the base domain of the first controller.
            main = min(inherited, key=lambda each: len(each.host))
            port, has_urls = urlsplit(main.url).port or 443, bool(main.url)
            base = BaseDomain(name=main.host.partition(".")[2], certificate=main.certificate, https_port=port)
        if base is None:
            return []
        existing = await store.domains.list(with_console=True)
        own = {each.host: each.component for each in existing if each.app == app and each.is_default}
        salt = preview.id if preview else (await store.apps.get(app)).created_at.isoformat()
        hosts = [f"{label}.{base.name}" for label in (app, append_digest(app, salt))]
        is_taken = any(each.app != app and _is_within(each.host, hosts[0]) for each in existing)
        parent = next((host for host in hosts if any(_is_within(each, host) for each in own)), hosts[is_taken])
        origin = environment.base if environment and preview else None
        public = {each.component for each in existing if each.app == origin and not each.redirect_to}
        targets = assign_hosts(parent, revision.components, public, main=own.get(parent, ""))
        added = {each.host for each in existing} - own.keys()
        return [
            Domain(
                host=host,
                app=app,
                component=component,
                port=port,
                certificate=base.certificate,
                is_default=True,
                url=base.format_url(host) if has_urls else "",
            )
            for host, (component, port) in targets.items()
            if host not in added
        ]

    async def add(self, app: str, domains: Sequence[Domain]) -> None:
        """Store the new ones of the planned domains, so that their certificates are issued during the deployment.

        Raises:
            AlreadyExists: Another project has a wildcard that covers a host.
        """
        stored = {each.host for each in await self.store.domains.list(app)}
        for domain in domains:
            if domain.host not in stored:
                await self.store.domains.put(domain)
            if domain.certificate != "none" and await self.store.domains.get_certificate(domain.host) is None:
                await self.store.domains.set_problem(domain.host, "")
                await self.on_changed(domain.host)

    async def settle(self, app: str) -> bool:
        """Update or delete the default domains that do not fit the running revision. Return whether any changed."""
        store = self.store
        stored = [each for each in await store.domains.list(app) if each.is_default]
        if not (stored and (revision := await store.revisions.get(app, (await store.apps.get(app)).revision))):
            return False
        wanted = {each.host: each for each in await self.plan(revision)}
        stale = [each.host for each in stored if each.model_copy(update={"problem": ""}) != wanted.get(each.host)]
        for host in stale:
            await (store.domains.put(wanted[host]) if host in wanted else store.domains.delete(host))
            await self.on_changed(host)
        return bool(stale)


def assign_hosts(
    parent: str, components: Sequence[Component], public: Collection[str], *, main: str = ""
) -> dict[str, tuple[str, int]]:
    """Return the name and the port of each component that serves HTTP to the outside, by its host.

    Those are the `public` ones, and those with a published port that is not limited to one address. `main`, or else
    the first front end, gets `parent`, and each of the others `COMPONENT.parent`.
    """
    hosts: dict[str, tuple[str, int]] = {}
    for component in sorted(components, key=lambda c: (c.name != main, c.kind not in _FRONT_END_KINDS)):
        ports = [p for p in component.ports if p.protocol in HTTP_PROTOCOLS and component.kind in _ROUTABLE_KINDS]
        if ports := [p for p in ports if _is_public(p)] or (ports if component.name in public else []):
            hosts[f"{component.name}.{parent}" if hosts else parent] = component.name, ports[0].port
    return hosts


def _is_public(port: Port) -> bool:
    return port.publish != "no" and (port.host_ip is None or ip_address(port.host_ip).is_unspecified)


def _is_within(host: str, parent: str) -> bool:
    return f".{host}".endswith(f".{parent}")
