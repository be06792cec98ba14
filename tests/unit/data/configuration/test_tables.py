"""Every table that belongs to an application is part of its configuration, or is known to be runtime state."""

from iarnet.models.app_configuration import AppConfiguration
from iarnet.store.tables import metadata

SECTIONS = {
    "apps": {"title", "description", "source", "overrides", "declared"},
    "alert_rules": {"alert_rules"},
    "autoscalers": {"autoscalers"},
    "backup_schedules": {"backup_schedule"},
    "domains": {"domains"},
    "endpoints": {"external_endpoints"},
    "environments": {"environment"},
    "firewall_rules": {"firewall_rules"},
    "job_states": {"paused_jobs"},
    "model_bindings": {"bindings"},
    "preview_policies": {"previews"},
    "push_triggers": {"push", "is_push_paused"},
    "resource_bindings": {"bindings", "resources"},
    "routes": {"routes"},
    "service_configs": {"service_configs"},
    "service_keys": {"exposed_services"},
}
RUNTIME_STATE = {
    # What a deployment derives from the configuration.
    *("analyses", "app_controls", "app_meshes", "certificates", "challenges", "firewall_states", "instances"),
    *("leases", "ports", "revisions", "services", "sources", "volumes"),
    # Work in progress.
    *("alert_silences", "edit_branches", "moves", "paused_instances", "rollouts"),
    # History and measurements.
    *("alerts", "app_availability", "app_logs", "app_usage", "backups", "build_logs", "deployments", "events"),
    *("job_runs", "open_usage_records", "push_deliveries", "restores", "saved_files", "saved_file_chunks"),
}


def test_every_table_of_an_application_is_configuration_or_runtime_state() -> None:
    owned = {"apps"}
    for table in metadata.sorted_tables:
        if "app" in table.c or any(key.column.table.name in owned for key in table.foreign_keys):
            owned.add(table.name)
    assert owned == SECTIONS.keys() | RUNTIME_STATE, "Add it to AppConfiguration, with its reader and its writer."


def test_every_section_has_a_table() -> None:
    assert {"version"}.union(*SECTIONS.values()) == AppConfiguration.model_fields.keys()
