"""Every table states why it does not grow without a bound."""

from iarnet.store.tables import metadata

# A row for each thing that exists or is configured, which is deleted with it.
CURRENT_STATE = """
    alert_receivers alert_rules app_controls app_meshes apps autoscalers backup_schedules backup_targets
    borrowed_traffic build_logs certificates challenges discovered_providers domains edit_branches endpoints
    environments firewall_rules firewall_states instances job_states last_placements leases managed_resources
    model_bindings node_processes open_usage_records paused_instances peer_addresses peer_leases peers pools ports
    preview_policies projects provider_cordons provider_registrations provider_states push_triggers quotas
    resource_bindings role_bindings routes scheduler_policies secrets service_keys service_registrations services
    swarm_groups task_templates users volume_copies volume_helpers volumes
"""
ONE_ROW = "alert_cursor installation leader_lease peer_feeds traffic_version"
# Rows are deleted by age or by count, or once they have been processed.
EXPIRING = """
    alert_notifications alert_silences alerts analyses app_availability app_logs app_usage audit_queue backups
    change_log credentials deployments events file_sets host_usage idempotency_keys peer_changes placement_decisions
    provider_usage push_deliveries revisions rollouts saved_files service_configs signing_keys sources tasks
    upload_chunks uploads usage_reports
"""
# Each is deleted with a row of this table.
OWNERS = {
    "file_set_references": "tasks",
    "job_runs": "tasks",
    "moves": "apps",
    "restores": "backups",
    "saved_file_chunks": "saved_files",
    "task_dependencies": "tasks",
    "task_logs": "tasks",
}
PERMANENT = {
    "app_names": "One short row for each name, so that its epochs never repeat.",
    "audit_records": "A hash chain (decision 0173).",
    "lent_record_numbers": "One row for each borrower, so that its records' numbers never repeat.",
    "monthly_spend": "One row for each project and month.",
    "owner_usage_records": "Cost records (decision 0175).",
    "token_usage": "Cost records, summed by the hour.",
    "usage_records": "Cost records (decision 0175).",
}


def test_every_table_has_one_stated_bound():
    stated = [*CURRENT_STATE.split(), *ONE_ROW.split(), *EXPIRING.split(), *OWNERS, *PERMANENT]
    assert sorted(stated) == sorted(metadata.tables)


def test_owners_delete_their_rows():
    for table, owner in OWNERS.items():
        keys = metadata.tables[table].foreign_key_constraints
        assert (owner, "CASCADE") in {(key.referred_table.name, key.ondelete) for key in keys}, table
