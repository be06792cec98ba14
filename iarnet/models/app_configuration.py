"""The one model of everything that users configure for an application (decision 0261).

It names neither the application nor its project, and holds no secret value, so it can be applied anywhere.
"""

from collections.abc import Iterator
from typing import Any, Literal

from iarnet.models.alert_rule import AlertRuleSpec, RuleName
from iarnet.models.app import AppOverrides
from iarnet.models.autoscaler import ScalingPolicy
from iarnet.models.backup_schedule import ScheduleSettings
from iarnet.models.base import AppName, ComponentName, PlainText, Value
from iarnet.models.domains import DomainSpec
from iarnet.models.environment import NamePatterns, PreviewPolicy
from iarnet.models.firewall import FirewallRuleSpec
from iarnet.models.job import JobName
from iarnet.models.managed_resource import ResourceConfig, ResourcePlacement
from iarnet.models.resource_binding import BindingOptions
from iarnet.models.service_registry import ServiceConfigValues
from iarnet.models.source import GitSource
from iarnet.models.traffic import RouteId, RouteSpec
from iarnet.models.webhook import PushSettings


class EnvironmentLink(Value):
    """The application of which this one is the permanent environment `name`."""

    base: AppName
    name: AppName
    inherit_variables: tuple[str, ...] | None = None  # null stands for those that the overrides have inherited
    inherit_secrets: NamePatterns = ()


class ExternalEndpoint(Value):
    """A server outside IARNet that gets a share of a component's requests."""

    component: ComponentName
    address: PlainText
    weight: int = 100


class ResourceSpec(Value):
    """A database or a store that IARNet runs. `placement` applies when it is created."""

    type: PlainText
    settings: ResourceConfig = {}
    placement: ResourcePlacement = ResourcePlacement()


class AppSettings(Value):
    """The sections of a configuration that `iarnet.yaml` can declare, under the same names."""

    resources: dict[AppName, ResourceSpec] = {}
    bindings: tuple[BindingOptions, ...] = ()
    domains: tuple[DomainSpec, ...] = ()
    routes: dict[RouteId, RouteSpec] = {}
    firewall_rules: tuple[FirewallRuleSpec, ...] = ()
    autoscalers: dict[ComponentName, ScalingPolicy] = {}
    alert_rules: dict[RuleName, AlertRuleSpec] = {}
    backup_schedule: ScheduleSettings | None = None
    push: PushSettings | None = None
    previews: PreviewPolicy = PreviewPolicy()

    @property
    def bound_resources(self) -> list[str]:
        """The names of the bound resources, without models."""
        return [each.resource for each in self.bindings if not each.model]

    def list_entries(self) -> dict[str, Value]:
        """Return the entries by keys such as `domains.shop.example.org`, `autoscalers.web` and `push`."""
        return {key: entry for key, _, entry in self.iterate_entries()}

    def iterate_entries(self) -> Iterator[tuple[str, tuple[str | int, ...], Value]]:
        """Yield each entry after its key and its position in the document."""
        for section, field in AppSettings.model_fields.items():
            value = getattr(self, section)
            if isinstance(value, dict):
                yield from ((f"{section}.{name}", (section, name), each) for name, each in value.items())
            elif isinstance(value, tuple):
                yield from ((f"{section}.{_name_entry(each)}", (section, i), each) for i, each in enumerate(value))
            elif value != field.default:
                yield section, (section,), value


class AppConfiguration(AppSettings):
    """An application's configuration. `version` increases when a field is removed or changes its meaning.

    Attributes:
        overrides: Settings, variables and scheduled jobs, and the stored names of secrets.
        resources: Those that are bound or declared. A restore creates them from their own backups.
        declared: See `App.declared`.
        firewall_rules: Without those that follow from bindings.
        service_configs: The values of each service, by its name after `APP.`.
        exposed_services: The services that have a key, named in the same way.
    """

    version: Literal[1] = 1
    title: PlainText = ""
    description: PlainText = ""
    source: GitSource
    overrides: AppOverrides = AppOverrides()
    environment: EnvironmentLink | None = None
    external_endpoints: tuple[ExternalEndpoint, ...] = ()
    service_configs: dict[PlainText, ServiceConfigValues] = {}
    exposed_services: tuple[PlainText, ...] = ()
    paused_jobs: tuple[JobName, ...] = ()
    is_push_paused: bool = False
    declared: dict[str, str] = {}


def dump_entry(entry: Value) -> dict[str, Any]:
    """Return an entry as `iarnet.yaml` has it, without default values."""
    derived = {"resource"} if isinstance(entry, BindingOptions) and entry.model else None
    return entry.model_dump(mode="json", exclude_defaults=True, exclude=derived)


def parse_entry(key: str, values: dict[str, Any] | None) -> Value | None:
    """Return the entry for a result of `dump_entry`, or None for None."""
    return None if values is None else AppSettings.model_validate(nest_entries({key: values})).list_entries()[key]


def nest_entries(entries: dict[str, dict[str, Any]]) -> dict[str, Any]:
    """Arrange results of `dump_entry`, given by key, in the sections of a document."""
    document: dict[str, Any] = {}
    for key, values in entries.items():
        section, _, name = key.partition(".")
        if isinstance(AppSettings.model_fields[section].default, tuple):
            document.setdefault(section, []).append(values)
        else:
            document.setdefault(section, {}).update({name: values} if name else values)
    return document


def _name_entry(entry: BindingOptions | DomainSpec | FirewallRuleSpec) -> str:
    if isinstance(entry, FirewallRuleSpec):
        return entry.derive_id()
    return entry.host if isinstance(entry, DomainSpec) else entry.resource
