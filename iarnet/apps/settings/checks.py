"""The checks of the API's routes, applied to the entries of a file before any of them is stored."""

import re
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass

from iarnet.apps.autoscaling.replicas import require_scalable
from iarnet.data.bindings.connections import build_model_binding
from iarnet.data.bindings.validation import check_binding
from iarnet.data.configuration.writer import ConfigurationWriter
from iarnet.data.resource_types.catalog import get_resource_type
from iarnet.data.resource_types.templates import resolve_settings
from iarnet.data.resources.changes import find_resource_app, plan_deployment
from iarnet.data.resources.members import check_new_members
from iarnet.errors import AlreadyExists, Conflict, IarnetError, InvalidInput, PrerequisiteMissing
from iarnet.models.alert_rule import AlertRuleSpec
from iarnet.models.app import App, Revision
from iarnet.models.app_configuration import ResourceSpec
from iarnet.models.autoscaler import ScalingPolicy
from iarnet.models.backup_schedule import ScheduleSettings
from iarnet.models.backup_target import LOCAL_TARGET
from iarnet.models.base import Value
from iarnet.models.component import Component
from iarnet.models.domains import Domain, DomainSpec
from iarnet.models.environment import PreviewPolicy
from iarnet.models.firewall import FirewallRuleSpec
from iarnet.models.resource_binding import BindingOptions, ResourceBinding
from iarnet.models.traffic import Route, RouteSpec
from iarnet.traffic.validation import (
    check_domain_redirect,
    check_duplicate_routes,
    require_component,
    resolve_route,
    resolve_route_port,
    resolve_rule_subject,
)

_OPTION_KEYS = {
    r"pass --replace ([a-z0-9-]+)": r"add `replaces: \1`",
    r"Pass --copy-data": "Run `iarnet resources bind` with --copy-data",
    r"--no-copy-data": "add `copy_data: false`",
    r"--component\b": "`components`",
    r"--read-only": "`read_only`",
    r"--(prefix|path)\b": r"`\1`",
    r"pass --reuse-data": "run `iarnet resources create` with --reuse-data",
}


@contextmanager
def locate_errors(key: str, location: str) -> Iterator[None]:
    """Give an error in the block the entry's key and line, and make its hint name keys instead of options."""
    try:
        yield
    except IarnetError as error:
        hint = error.hint
        for option, replacement in _OPTION_KEYS.items():
            hint = re.sub(option, replacement, hint)
        raise type(error)(f"{key}: {error.message}", where=location, hint=hint) from error


@dataclass(frozen=True, kw_only=True)
class SettingsChecker:
    """Checks entries against the store and against `revision`, which has no bindings. It writes nothing."""

    writer: ConfigurationWriter
    app: App
    revision: Revision
    components: Mapping[str, Component]
    has_gateway: bool

    def resolve(self, entry: Value, current: Value | None) -> Value:
        """Return an entry as it would be stored. Where a default could lose data, an omitted key keeps its value."""
        match entry:
            case ResourceSpec():
                return self._resolve_resource(entry, current if isinstance(current, ResourceSpec) else None)
            case BindingOptions():
                return entry.model_copy(update={"copy_data": None})
            case DomainSpec():
                port = resolve_route_port(self.components, entry.component, entry.port, "component")
                is_uploaded = isinstance(current, DomainSpec) and current.certificate == "uploaded"
                is_kept = is_uploaded and "certificate" not in entry.model_fields_set
                return entry.model_copy(update={"port": port, **({"certificate": "uploaded"} if is_kept else {})})
            case RouteSpec():
                return resolve_route(self.components, entry)
            case FirewallRuleSpec():
                return resolve_rule_subject(self.components, self.app.name, entry)
            case ScheduleSettings() if isinstance(current, ScheduleSettings):
                retention = current.retention.model_copy(update=entry.retention.model_dump(exclude_unset=True))
                given = entry.model_dump(exclude_unset=True) | {"enabled": entry.enabled, "retention": retention}
                return current.model_copy(update=given)
            case PreviewPolicy() if isinstance(current, PreviewPolicy):
                return entry.model_copy(update={"repositories": current.repositories})
        return entry

    async def check(self, name: str, entry: Value, *, domains: Sequence[Domain], routes: Sequence[Route]) -> None:
        """Check a new or changed entry. `domains` and `routes` are those that the application will have."""
        store, app = self.writer.store, self.app.name
        if isinstance(entry, DomainSpec | RouteSpec | PreviewPolicy) and not self.has_gateway:
            hint = "Set `gateway.enabled` to true and restart the node."
            raise PrerequisiteMissing("The gateway is disabled on this node.", hint=hint)
        match entry:
            case ResourceSpec():
                await self._check_resource(name, entry)
            case DomainSpec():
                await store.domains.require_available(Domain(**dict(entry), app=app))
                others = [each for each in await store.domains.list() if each.app != app]
                check_domain_redirect([*others, *domains], entry.host, entry.redirect_to)
            case RouteSpec():
                if any(each.id == name and each.app != app for each in await store.traffic.list_routes()):
                    raise AlreadyExists("Another application has a route of that name.", hint="Rename the route.")
                check_duplicate_routes(Route(**dict(entry), id=name, app=app), routes)
            case FirewallRuleSpec(source_app=str(source)):
                await self.writer.require_app(source)
            case ScalingPolicy():
                require_scalable(app, require_component(self.components, name, name), entry)
            case AlertRuleSpec():
                await self.writer.check_alert_rule(name, entry)
                if entry.component:
                    require_component(self.components, entry.component, "component")
            case ScheduleSettings(enabled=True) if entry.target != LOCAL_TARGET:
                await store.backup_policies.get_target(self.app.project, entry.target)
            case PreviewPolicy(inherit_from=str(parent)):
                await self.writer.require_app(parent)

    async def build_binding(
        self, options: BindingOptions, declared: Value | None, others: Sequence[ResourceBinding]
    ) -> ResourceBinding:
        """Check a new or changed binding beside `others`. `declared` is the file's entry of its resource, if any."""
        store, name = self.writer.store, options.resource
        for stored in await store.resource_bindings.list_bindings(self.app.name, name):
            if stored.phase != "bound":
                raise Conflict(
                    f"A command is changing the binding ({stored.phase}).", hint="Wait until it has ended."
                )
            if stored.replaces and stored.replaces != options.replaces:
                hint = f"Keep `replaces: {stored.replaces}`, or first run `iarnet resources unbind`."
                raise Conflict(f"{stored.replaces} would return with outdated data.", hint=hint)
            if stored.replaces:
                options = options.model_copy(update={"copy_data": False})
        if options.model:
            binding = build_model_binding(options, self.app.name, actor=self.writer.actor, now=self.writer.now)
            await check_binding(store, self.app, self.revision, binding, others)
            return binding
        if isinstance(declared, ResourceSpec) and not await store.resources.find(name):
            resource = self.writer.build_resource(name, declared)
        else:
            resource = await store.resources.get(name)
        binding = self.writer.build_binding(options, resource)
        resource.require_bindable(self.app.name)
        await check_binding(store, self.app, self.revision, binding, others)
        return binding

    async def require_unshared(self, key: str) -> None:
        """Keep a second application from the same repository away from the data of the first."""
        for other in await self.writer.store.apps.list(frozenset({self.app.project})):
            if key in other.declared and key not in self.app.declared:
                hint = "Rename it. To share it, list it only under `bindings`. For a copy, create an environment."
                raise AlreadyExists(f"The application {other.name} already declares this resource.", hint=hint)

    def _resolve_resource(self, spec: ResourceSpec, current: ResourceSpec | None) -> ResourceSpec:
        catalog = self.writer.catalog
        resource_type = get_resource_type(catalog.types, spec.type)
        if resource_type.engine:
            hint = "Run `iarnet models serve`, and list the model under `bindings`."
            raise InvalidInput("A file cannot declare a model server.", hint=hint)
        if catalog.get_kind(spec.type) != "template":
            hint = "Create it with `iarnet resources create`, and list it only under `bindings`."
            raise InvalidInput(f"A file cannot declare a resource of the type {spec.type}.", hint=hint)
        if current and current.type != spec.type:
            raise Conflict(f"It exists with the type {current.type}.", hint="Give the new resource another name.")
        if current and "placement" in spec.model_fields_set and spec.placement != current.placement:
            raise Conflict("Its placement applies only at creation.", hint="Omit `placement`, and move the resource.")
        settings = resolve_settings(resource_type, spec.settings, current.settings if current else None)
        return (current or spec).model_copy(update={"settings": settings})

    async def _check_resource(self, name: str, spec: ResourceSpec) -> None:
        store = self.writer.store
        resource = await store.resources.find(name)
        if resource and (resource.project, resource.kind, resource.preview) == (self.app.project, "template", None):
            if (await plan_deployment(store, self.writer.catalog, name, spec.settings)).upgrade:
                hint = "Upgrade it with `iarnet resources set`, and then change the file."
                raise Conflict("A file cannot start a major upgrade, which converts the data.", hint=hint)
        elif resource or await find_resource_app(store, name):
            raise AlreadyExists("The name is taken.", hint="Choose another name.")
        else:
            await check_new_members(
                store, self.writer.catalog.types[spec.type], self.writer.build_resource(name, spec)
            )
