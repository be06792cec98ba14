"""Writing a configuration to the store, without taking anything from another application or project."""

from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field
from datetime import datetime

from iarnet.analysis.component_names import make_unique_name
from iarnet.data.bindings.connections import describe_connection
from iarnet.data.resources.catalog import ResourceCatalog
from iarnet.errors import AlreadyExists, Conflict, InvalidComponent, InvalidInput, NotFound
from iarnet.models.access import Action
from iarnet.models.alert_rule import AlertRule
from iarnet.models.app import Revision
from iarnet.models.app_configuration import AppConfiguration, EnvironmentLink
from iarnet.models.backup_schedule import BackupSchedule
from iarnet.models.domains import Domain, DomainSpec
from iarnet.models.environment import DATABASE_ACTIONS, PreviewPolicy
from iarnet.models.firewall import FirewallRule, FirewallRuleSpec
from iarnet.models.managed_resource import resource_not_found_error
from iarnet.models.resource_binding import BindingOptions, ResourceBinding
from iarnet.models.service_registry import ServiceConfigUpdate, ServiceId
from iarnet.models.traffic import HTTP_PROTOCOLS, Route, RouteSpec
from iarnet.models.webhook import PushTrigger
from iarnet.planning.inheritance import list_variable_names
from iarnet.store.base import Store

_ACTIONS: dict[str, Action] = {
    "overrides": "app.configure",
    "bindings": "resource.bind",
    "domains": "traffic.write",
    "routes": "traffic.write",
    "firewall_rules": "firewall.write",
    "autoscalers": "app.operate",
    "alert_rules": "alert.manage",
    "service_configs": "service_config.write",
    "backup_schedule": "backup.manage",
    "push": "app.deploy",
    "previews": "app.deploy",
}


def list_required_actions(configuration: AppConfiguration) -> set[Action]:
    """Return the permissions that setting the same through the API needs."""
    fields = AppConfiguration.model_fields
    actions = {action for name, action in _ACTIONS.items() if getattr(configuration, name) != fields[name].default}
    return actions.union(DATABASE_ACTIONS[configuration.previews.databases])


@dataclass(frozen=True, kw_only=True)
class ConfigurationWriter:
    """Creates the application `app`, in two steps: the inputs of its revision, and what refers to its components.

    The caller checks `list_required_actions` and the source, and resolves the names of secrets. What is taken or
    cannot apply here is left out and described in `notes`. A restriction is never left out.
    """

    store: Store
    catalog: ResourceCatalog
    app: str
    project: str
    actor: str
    now: datetime
    allows_wildcards: bool = False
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
            await self._bind(binding)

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
            await self.store.autoscalers.save_policy(self.app, component, policy)
        await self._write_alert_rules(configuration)
        await self._write_services(configuration)
        await self._write_triggers(configuration)

    async def _link(self, link: EnvironmentLink, inherited: Sequence[str]) -> bool:
        names = list_variable_names(inherited) if link.inherit_variables is None else link.inherit_variables
        if self.app == f"{link.base}-{link.name}":
            with self._optional(f"The link to {link.base}"):
                await self._require_app(link.base)
                environments = self.store.environments
                await environments.create(
                    link.base, link.name, ref=None, inherit_variables=names, inherit_secrets=link.inherit_secrets
                )
                return True
        return False

    async def _bind(self, options: BindingOptions) -> None:
        resource = await self.store.resources.get(options.resource)
        if resource.project != self.project:
            raise resource_not_found_error(resource.name)
        origin = {"app": self.app, "created_at": self.now, "created_by": self.actor}
        connection = describe_connection(self.catalog, resource, options)
        await self.store.resource_bindings.add(ResourceBinding.model_validate(dict(options) | connection | origin))

    async def _write_firewall(self, specs: Sequence[FirewallRuleSpec]) -> None:
        for spec in specs:
            id = spec.derive_id()
            rule = FirewallRule(**dict(spec), id=id, app=self.app, created_at=self.now, created_by=self.actor)
            if not spec.source_app:
                await self.store.firewall.add_rule(rule, replace=True)
                continue
            with self._optional(f"The firewall rule {id}"):
                await self._require_app(spec.source_app)
                if spec.source_app == self.app or not spec.port:
                    raise InvalidInput("It needs a port, and another application as its source.")
                await self.store.firewall.add_rule(rule, replace=True)

    async def _write_domain(self, spec: DomainSpec, revision: Revision | None) -> None:
        _require_port(revision, spec.component, spec.port)
        if spec.is_wildcard and not self.allows_wildcards:
            raise InvalidInput("Only an administrator of the node can add a wildcard.")
        is_uploaded = spec.certificate == "uploaded"
        certificate = {"certificate": "internal"} if is_uploaded else {}
        await self.store.domains.put(Domain(**dict(spec) | certificate, app=self.app))
        if is_uploaded:
            command = (
                f"iarnet domains create -a {self.app} {spec.host} {spec.component} --replace --cert FILE --key FILE"
            )
            self.notes.append(f"{spec.host} has an internal certificate. Upload its own with `{command}`.")

    async def _write_route(self, id: str, spec: RouteSpec, revision: Revision | None) -> None:
        targets = [(spec.component, spec.port), *((each.component, each.port) for each in spec.to)]
        for component, port in (*targets, *([(spec.mirror, 0)] if spec.mirror else [])):
            _require_port(revision, component, port)
        revisions = {each.revision for each in spec.to if each.weight}
        if not revisions or revisions - {None, revision.number if revision else None}:
            raise Conflict("Its backends do not run.")
        taken = {each.id for each in await self.store.traffic.list_routes()}
        await self.store.traffic.put_route(Route(**dict(spec), id=make_unique_name(id, taken), app=self.app))

    async def _write_alert_rules(self, configuration: AppConfiguration) -> None:
        rules = await self.store.alerts.list_rules()
        taken = {each.name for each in rules if each.project == self.project and each.app != self.app}
        for name, spec in configuration.alert_rules.items():
            with self._optional(f"The alert rule {name}"):
                if name in taken:
                    raise AlreadyExists("The project has another rule of that name.")
                if spec.level != "component":
                    raise InvalidInput("Its metric is not measured per application.")
                rule = AlertRule(**dict(spec) | {"app": self.app}, name=name, project=self.project)
                await self.store.alerts.save_rule(rule)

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
            await store.backup_policies.save_schedule(BackupSchedule(**dict(settings), app=app, project=self.project))
        for job in configuration.paused_jobs:
            await store.jobs.update_state(app, job, lambda state: state.model_copy(update={"is_paused": True}))
        if push := configuration.push:
            await store.pushes.save_trigger(
                PushTrigger(**dict(push), app=app, is_paused=configuration.is_push_paused)
            )
        if configuration.previews != PreviewPolicy():
            with self._optional("The policy for previews"):
                await store.environments.set_policy(app, configuration.previews)

    async def _require_app(self, name: str) -> None:
        if not any(each.name == name for each in await self.store.apps.list(frozenset({self.project}))):
            raise NotFound(f"The project has no application {name}.")

    @contextmanager
    def _optional(self, subject: str) -> Iterator[None]:
        try:
            yield
        except (AlreadyExists, Conflict, InvalidComponent, InvalidInput, NotFound) as error:
            self.notes.append(f"{subject} was left out. {error.message}")


def _require_port(revision: Revision | None, name: str, port: int) -> None:
    component = revision.get_component(name) if revision else None
    if not (component and any(p.protocol in HTTP_PROTOCOLS and port in (0, p.port) for p in component.ports)):
        raise InvalidComponent(f"{name} has no such HTTP port.")
