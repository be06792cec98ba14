"""The one model of everything that users configure for an application (decision 0261).

It names neither the application nor its project, and holds no secret value, so it can be applied anywhere.
"""

from typing import Literal

from iarnet.models.alert_rule import AlertRuleSpec, RuleName
from iarnet.models.app import AppOverrides
from iarnet.models.autoscaler import ScalingPolicy
from iarnet.models.backup_schedule import ScheduleSettings
from iarnet.models.base import AppName, ComponentName, PlainText, Value
from iarnet.models.domains import DomainSpec
from iarnet.models.environment import NamePatterns, PreviewPolicy
from iarnet.models.firewall import FirewallRuleSpec
from iarnet.models.job import JobName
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


class AppConfiguration(Value):
    """An application's configuration. `version` increases when a field is removed or changes its meaning.

    Attributes:
        overrides: Settings, variables and scheduled jobs, and the stored names of secrets.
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
    bindings: tuple[BindingOptions, ...] = ()
    domains: tuple[DomainSpec, ...] = ()
    routes: dict[RouteId, RouteSpec] = {}
    external_endpoints: tuple[ExternalEndpoint, ...] = ()
    firewall_rules: tuple[FirewallRuleSpec, ...] = ()
    autoscalers: dict[ComponentName, ScalingPolicy] = {}
    alert_rules: dict[RuleName, AlertRuleSpec] = {}
    service_configs: dict[PlainText, ServiceConfigValues] = {}
    exposed_services: tuple[PlainText, ...] = ()
    backup_schedule: ScheduleSettings | None = None
    paused_jobs: tuple[JobName, ...] = ()
    push: PushSettings | None = None
    is_push_paused: bool = False
    previews: PreviewPolicy = PreviewPolicy()
