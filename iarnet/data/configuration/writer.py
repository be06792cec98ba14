"""Writing a configuration to the store, without taking anything from another application or project."""

from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field
from datetime import datetime
from typing import cast

from iarnet.analysis.component_names import make_unique_name
from iarnet.data.bindings.connections import build_model_binding, describe_connection
from iarnet.data.configuration.reader import read_configuration
from iarnet.data.resources.catalog import ResourceCatalog
from iarnet.data.resources.creation import build_resource, create_resource
from iarnet.errors import AlreadyExists, Conflict, InvalidComponent, InvalidInput, NotFound
from iarnet.models.access import Action
from iarnet.models.alert_rule import AlertRule, AlertRuleSpec
from iarnet.models.app import Revision
from iarnet.models.app_configuration import AppConfiguration, EnvironmentLink, ResourceSpec
from iarnet.models.autoscaler import ScalingPolicy
from iarnet.models.backup_schedule import BackupSchedule, ScheduleSettings
from iarnet.models.base import Value
from iarnet.models.component import Component
from iarnet.models.domains import Domain, DomainSpec
from iarnet.models.environment import DATABASE_ACTIONS, PreviewPolicy
from iarnet.models.firewall import FirewallRule, FirewallRuleSpec
from iarnet.models.managed_resource import ManagedResource, resource_not_found_error
from iarnet.models.resource_binding import BindingOptions, ResourceBinding
from iarnet.models.service_registry import ServiceConfigUpdate, ServiceId
from iarnet.models.setting_change import SECTION_ACTIONS, Section
from iarnet.models.traffic import Route, RouteSpec
from iarnet.models.webhook import PushSettings, PushTrigger
from iarnet.planning.inheritance import list_variable_names
from iarnet.store.base import Store
from iarnet.traffic.validation import resolve_route, resolve_route_port

_ACTIONS: dict[str, Action] = {"overrides": "app.configure", "service_configs": "service_config.write"}


def list_required_actions(configuration: AppConfiguration) -> set[Action]:
    """Return the permissions that setting the same through the API needs."""
    fields = AppConfiguration.model_fields
    actions = {action for name, action in _ACTIONS.items() if getattr(configuration, name) != fields[name].default}
    entries = configuration.model_copy(update={"resources": {}}).list_entries()
    return actions.union(*(list_entry_actions(key, entry) for key, entry in entries.items()))


def list_entry_actions(key: str, entry: Value | None) -> tuple[Action, ...]:
    """Return the permissions that setting an entry, or with None removing it, needs through the API."""
    databases = DATABASE_ACTIONS[entry.databases] if isinstance(entry, PreviewPolicy) else ()
    models: tuple[Action, ...] = ("model.call",) if isinstance(entry, BindingOptions) and entry.model else ()
    return (*SECTION_ACTIONS[cast(Section, key.partition(".")[0])], *databases, *models)


@dataclass(frozen=True, kw_only=True)
class ConfigurationWriter:
    """Writes the configuration of `app`. A deployment calls `put` and `remove` for the entries that have changed.

    A restore writes all of it, in two steps: the inputs of the revision, and what refers to its components.
    The caller checks `list_required_actions` and the source, and resolves the names of secrets. What is taken or
    cannot apply here is left out and described in `notes`. A restriction is never left out. Without
    `has_certificates`, a domain with an uploaded certificate gets an internal one.
    """

    store: Store
    catalog: ResourceCatalog
    app: str
    project: str
    actor: str
    now: datetime
    allows_wildcards: bool = False
    has_certificates: bool = False
    notes: list[str] = field(default_factory=list)

    async def create(self, configuration: AppConfiguration) -> None:
        """Store the application with its source, overrides and bindings.

        Raises:
            AlreadyExists: The name is taken.
            NotFound: The project lacks a bound resource.
        """
        apps, overrides = self.store.apps, configuration.overrides
        if configuration.environment and await self._link(configuration.environment, overrides.inherited):
            await apps.set_git(self.app, configuration.source)
        else:
            await apps.create(self.app, configuration.source, project=self.project)
            overrides = overrides.model_copy(update={"inherited": ()})
        await apps.set_description(self.app, title=configuration.title, description=configuration.description)
        await apps.set_overrides(self.app, overrides)
        for binding in configuration.bindings:
            await self.put(binding.resource, binding)

    async def complete(self, configuration: AppConfiguration, revision: Revision | None) -> None:
        """Store everything else. Domains and routes must fit `revision`."""
        await self._write_firewall(configuration.firewall_rules)
        for domain in configuration.domains:
            with self._optional(f"The domain {domain.host}"):
                await self._write_domain(domain, revision)
        for id, route in configuration.routes.items():
            with self._optional(f"The route {id}"):
                await self._write_route(id, route, revision)
        for component, policy in configuration.autoscalers.items():
            await self.put(component, policy)
        for name, rule in configuration.alert_rules.items():
            with self._optional(f"The alert rule {name}"):
                await self.put(name, rule)
        await self._write_services(configuration)
        await self._write_triggers(configuration)
        await self.store.apps.set_declared(
            self.app, configuration.declared, (await self.store.apps.get(self.app)).epoch
        )

    async def put(self, name: str, entry: Value) -> None:
        """Create or replace an entry of `AppSettings`. A resource is only recorded, for `DeployResource`. Idempotent.

        Raises:
            AlreadyExists: Another application or project has the name.
            NotFound: The project lacks something that the entry refers to.
        """
        store, app = self.store, self.app
        match entry:
            case ResourceSpec():
                found = await store.resources.find(name)
                if not found or (found.project, found.kind, found.type) != (self.project, "template", entry.type):
                    await create_resource(store, self.build_resource(name, entry))
            case BindingOptions(model=str()):
                binding = build_model_binding(entry, app, actor=self.actor, now=self.now)
                await store.resource_bindings.add(binding, replace=True)
            case BindingOptions():
                stored = await store.resource_bindings.list_bindings(app, name)
                binding = self.build_binding(entry, await store.resources.get(name), stored)
                await store.resource_bindings.add(binding, replace=True)
            case DomainSpec():
                await store.domains.put(Domain(**dict(entry), app=app))
            case RouteSpec():
                await store.traffic.put_route(Route(**dict(entry), id=name, app=app))
            case FirewallRuleSpec():
                if entry.source_app:
                    await self.require_app(entry.source_app)
                await store.firewall.add_rule(self.build_rule(entry), replace=True)
            case ScalingPolicy():
                await store.autoscalers.save_policy(app, name, entry)
            case AlertRuleSpec():
                await self.check_alert_rule(name, entry)
                await store.alerts.save_rule(AlertRule(**dict(entry) | {"app": app}, name=name, project=self.project))
            case ScheduleSettings():
                await store.backup_policies.save_schedule(
                    BackupSchedule(**dict(entry), app=app, project=self.project)
                )
            case PushSettings():
                trigger = await store.pushes.find_trigger(app) or PushTrigger(app=app)
                await store.pushes.save_trigger(trigger.model_copy(update=dict(entry)))
            case PreviewPolicy():
                await store.environments.set_policy(app, entry)

    async def remove(self, key: str) -> None:
        """Remove an entry if the application has it. Resources stay, and a backup schedule is only disabled."""
        store, app = self.store, self.app
        section, _, name = key.partition(".")
        if (entry := (await read_configuration(store, app)).list_entries().get(key)) is None:
            return
        match section:
            case "bindings":
                await store.resource_bindings.delete(app, name)
            case "domains":
                await store.domains.delete(name)
            case "routes":
                await store.traffic.delete_route(name)
            case "firewall_rules":
                await store.firewall.delete_rule(app, name)
            case "autoscalers":
                await store.autoscalers.delete(app, name)
            case "alert_rules":
                await store.alerts.delete_rule(self.project, name)
            case "backup_schedule":
                await self.put(name, entry.model_copy(update={"enabled": False}))
            case "push":
                await store.pushes.delete_trigger(app)
            case "previews":
                await self.put(name, PreviewPolicy())

    def build_resource(self, name: str, spec: ResourceSpec) -> ManagedResource:
        """Return a new resource of the project. Raises `InvalidInput` for an unknown type or setting."""
        return build_resource(
            self.catalog,
            name,
            spec.type,
            spec.settings,
            project=self.project,
            actor=self.actor,
            now=self.now,
            placement=spec.placement,
        )

    def build_binding(
        self, options: BindingOptions, resource: ManagedResource, stored: Sequence[ResourceBinding] = ()
    ) -> ResourceBinding:
        """Return a binding to put in place of `stored`. Raises `NotFound` for a resource of another project."""
        if resource.project != self.project:
            raise resource_not_found_error(resource.name)
        origin = {"app": self.app, "created_at": self.now, "created_by": self.actor}
        return ResourceBinding.model_validate(
            dict(options) | describe_connection(self.catalog, resource, options, stored) | origin
        )

    def build_rule(self, spec: FirewallRuleSpec) -> FirewallRule:
        """Return a firewall rule to store."""
        return FirewallRule(
            **dict(spec), id=spec.derive_id(), app=self.app, created_at=self.now, created_by=self.actor
        )

    async def check_alert_rule(self, name: str, spec: AlertRuleSpec) -> None:
        """Raise `AlreadyExists` or `InvalidInput` unless the rule can be the application's own."""
        rules = await self.store.alerts.list_rules()
        if any((each.project, each.name) == (self.project, name) and each.app != self.app for each in rules):
            raise AlreadyExists("The project has another rule of that name.", hint="Rename the rule.")
        if spec.level != "component":
            raise InvalidInput("Its metric is not measured per application.")

    async def require_app(self, name: str) -> None:
        """Raise `NotFound` unless the project has this application."""
        if not any(each.name == name for each in await self.store.apps.list(frozenset({self.project}))):
            raise NotFound(f"The project has no application {name}.", hint="Check the name, or create it first.")

    async def _link(self, link: EnvironmentLink, inherited: Sequence[str]) -> bool:
        names = list_variable_names(inherited) if link.inherit_variables is None else link.inherit_variables
        if self.app == f"{link.base}-{link.name}":
            with self._optional(f"The link to {link.base}"):
                await self.require_app(link.base)
                environments = self.store.environments
                await environments.create(
                    link.base, link.name, ref=None, inherit_variables=names, inherit_secrets=link.inherit_secrets
                )
                return True
        return False

    async def _write_firewall(self, specs: Sequence[FirewallRuleSpec]) -> None:
        for spec in specs:
            id = spec.derive_id()
            if not spec.source_app:
                await self.put(id, spec)
                continue
            with self._optional(f"The firewall rule {id}"):
                if spec.source_app == self.app or not spec.port:
                    raise InvalidInput("It needs a port, and another application as its source.")
                await self.put(id, spec)

    async def _write_domain(self, spec: DomainSpec, revision: Revision | None) -> None:
        resolve_route_port(_map_components(revision), spec.component, spec.port, "component")
        if spec.is_wildcard and not self.allows_wildcards:
            raise InvalidInput("Only an administrator of the node can add a wildcard.")
        is_uploaded = spec.certificate == "uploaded" and not self.has_certificates
        certificate = {"certificate": "internal"} if is_uploaded else {}
        await self.put(spec.host, spec.model_copy(update=certificate))
        if is_uploaded:
            command = (
                f"iarnet domains create -a {self.app} {spec.host} {spec.component} --replace --cert FILE --key FILE"
            )
            self.notes.append(f"{spec.host} has an internal certificate. Upload its own with `{command}`.")

    async def _write_route(self, id: str, spec: RouteSpec, revision: Revision | None) -> None:
        resolve_route(_map_components(revision), spec)
        revisions = {each.revision for each in spec.to if each.weight}
        if revisions - {None, revision.number if revision else None}:
            raise Conflict("Its backends do not run.")
        taken = {each.id for each in await self.store.traffic.list_routes() if each.app != self.app}
        await self.put(make_unique_name(id, taken), spec)

    async def _write_services(self, configuration: AppConfiguration) -> None:
        for name, values in configuration.service_configs.items():
            id, update = ServiceId(self.project, f"{self.app}.{name}"), ServiceConfigUpdate(values=values)
            await self.store.services.append_config(id, update, actor=self.actor, now=self.now)
        # A key is derived from the node's own, and an address is checked against the networks of running instances.
        for name in configuration.exposed_services:
            self.notes.append(f"{name} needs a new key. Create one with `iarnet services expose {self.app}.{name}`.")
        for each in configuration.external_endpoints:
            self.notes.append(f"Add the external endpoint {each.address} of {each.component} again.")

    async def _write_triggers(self, configuration: AppConfiguration) -> None:
        store, app = self.store, self.app
        if settings := configuration.backup_schedule:
            await self.put("", settings)
        for job in configuration.paused_jobs:
            await store.jobs.update_state(app, job, lambda state: state.model_copy(update={"is_paused": True}))
        if push := configuration.push:
            await store.pushes.save_trigger(
                PushTrigger(**dict(push), app=app, is_paused=configuration.is_push_paused)
            )
        if configuration.previews != PreviewPolicy():
            with self._optional("The policy for previews"):
                await self.put("", configuration.previews)

    @contextmanager
    def _optional(self, subject: str) -> Iterator[None]:
        try:
            yield
        except (AlreadyExists, Conflict, InvalidComponent, InvalidInput, NotFound) as error:
            self.notes.append(f"{subject} was left out. {error.message}")


def _map_components(revision: Revision | None) -> dict[str, Component]:
    return {each.name: each for each in revision.components} if revision else {}
