"""The domains of previews, which follow the components of each revision."""

from collections.abc import Awaitable, Callable

from iarnet.apps.environments.addresses import plan_preview_domains
from iarnet.models.app import Revision
from iarnet.models.domains import Domain
from iarnet.models.environment import Preview
from iarnet.models.plan import WARNING_PREFIX
from iarnet.store.base import Store


class PreviewDomains:
    """Stores the domains of previews. `on_changed` is called with each host whose certificate needs a check."""

    def __init__(self, store: Store, on_changed: Callable[[str], Awaitable[None]]) -> None:
        self._store = store
        self._on_changed = on_changed

    async def apply(self, revision: Revision) -> tuple[str, ...]:
        """Give a preview the domains of a revision, and return notes for the plan. Other applications get none.

        This precedes the plan, so that variables such as `APP_URL` get the domain, and the gateway learns of it with
        the services.

        Raises:
            AlreadyExists: Another application has the host, or another project has a wildcard that covers it.
        """
        store, app = self._store, revision.app
        if (environment := await store.environments.find(app)) is None or (preview := environment.preview) is None:
            return ()
        existing = await store.domains.list()
        public = {each.component for each in existing if each.app == environment.base and not each.redirect_to}
        label = await self._select_label(app, preview, existing)
        wanted = plan_preview_domains(app, preview, revision.components, public, label=label)
        own = {each.host: each for each in existing if each.app == app}
        for domain in wanted:
            known = own.get(domain.host, domain).model_copy(
                update={"component": domain.component, "port": domain.port}
            )
            if known != own.get(domain.host):
                await store.domains.put(known)
            if known.certificate != "none" and await store.domains.get_certificate(known.host) is None:
                await self._on_changed(known.host)
        for host in own.keys() - {domain.host for domain in wanted}:
            if _is_within(host, label, preview) and not revision.get_component(own[host].component):
                await store.domains.delete(host)
                await self._on_changed(host)
        if not wanted:
            return (f"{WARNING_PREFIX}the preview has no domain, because no component publishes an HTTP port",)
        return tuple(f"{domain.component} has the domain {domain.host}" for domain in wanted)

    async def _select_label(self, app: str, preview: Preview, existing: list[Domain]) -> str:
        """Return the preview's name, unless another project has a host there. A fallback is kept once it is used."""
        fallback = preview.derive_fallback_name(app)
        if any(each.app == app and _is_within(each.host, fallback, preview) for each in existing):
            return fallback
        holders = {each.app for each in existing if _is_within(each.host, app, preview)}
        projects = await self._store.projects.find_projects("app", {app, *holders})
        return fallback if len({*projects.values()}) > 1 else app


def _is_within(host: str, label: str, preview: Preview) -> bool:
    return f".{host}".endswith(f".{label}.{preview.domain}")
