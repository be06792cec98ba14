"""Reading an application's configuration from the store."""

from collections.abc import Iterable
from typing import TypeVar

from iarnet.models.alert_rule import AlertRuleSpec
from iarnet.models.app_configuration import AppConfiguration, EnvironmentLink, ExternalEndpoint, ResourceSpec
from iarnet.models.backup_schedule import ScheduleSettings
from iarnet.models.base import Value
from iarnet.models.domains import DomainSpec
from iarnet.models.firewall import FirewallRuleSpec
from iarnet.models.resource_binding import BindingOptions
from iarnet.models.traffic import RouteSpec
from iarnet.models.webhook import PushSettings
from iarnet.store.base import Store

_Spec = TypeVar("_Spec", bound=Value)


async def read_configuration(store: Store, name: str, keys: Iterable[str] = ()) -> AppConfiguration:
    """Return the configuration of an application, or of a resource that runs as one. Raises `NotFound`.

    It includes the project's resources that `keys` name as `resources.NAME`.
    """
    app = await store.apps.get(name)
    link, push = await store.environments.find(name), await store.pushes.find_trigger(name)
    bindings = await store.resource_bindings.list_bindings(name)
    endpoints = (each for each in await store.traffic.list_endpoints(name) if each.revision is None)
    rules = (each for each in await store.firewall.list_rules(name) if not each.is_binding)
    alerts = (each for each in await store.alerts.list_rules() if (each.app, each.project) == (name, app.project))
    services = [id for id in await store.services.map_config_versions(frozenset({app.project})) if id.owner == name]
    exposed = (id for id in await store.services.map_key_salts() if id.owner == name)
    schedules = await store.backup_policies.list_schedules(app=name)
    used = {*keys, *app.declared, *(f"resources.{each.resource}" for each in bindings)}
    resources = await store.resources.list_resources(frozenset({app.project}))
    return AppConfiguration(
        resources={
            each.name: _extract(ResourceSpec, each)
            for each in resources
            if each.kind == "template" and f"resources.{each.name}" in used
        },
        declared=app.declared,
        title=app.title,
        description=app.description,
        source=app.git,
        overrides=app.settings,
        environment=_extract(EnvironmentLink, link) if link and not link.preview else None,
        bindings=tuple(_extract(BindingOptions, each, "copy_data") for each in bindings if each.phase == "bound"),
        domains=tuple(_extract(DomainSpec, each) for each in await store.domains.list(name) if not each.is_default),
        routes={each.id: _extract(RouteSpec, each) for each in await store.traffic.list_routes(name)},
        external_endpoints=tuple(dict.fromkeys(_extract(ExternalEndpoint, each) for each in endpoints)),
        firewall_rules=tuple(_extract(FirewallRuleSpec, each) for each in rules),
        autoscalers={each.component: each.policy for each in await store.autoscalers.list_autoscalers(name)},
        alert_rules={each.name: _extract(AlertRuleSpec, each, "app") for each in alerts},
        service_configs={
            id.name.partition(".")[2]: config.values
            for id in services
            for config in await store.services.list_configs(id, limit=1)
        },
        exposed_services=tuple(sorted(id.name.partition(".")[2] for id in exposed)),
        backup_schedule=_extract(ScheduleSettings, schedules[0]) if schedules else None,
        paused_jobs=tuple(sorted(each.name for each in await store.jobs.list_states(name) if each.is_paused)),
        push=_extract(PushSettings, push) if push else None,
        is_push_paused=bool(push and push.is_paused),
        previews=await store.environments.get_policy(name),
    )


def _extract(kind: type[_Spec], record: Value, *omitted: str) -> _Spec:
    return kind.model_validate({key: getattr(record, key) for key in kind.model_fields if key not in omitted})
