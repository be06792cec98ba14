"""The commands of the `iarnet` CLI, and the sections of its help.

Each top-level command imports its modules only when it is used (decision 0206).
"""

from iarnet.cli.command_groups import Command, Group, OptionsFirst

HELP_SECTIONS = {
    "Start": ("up", "down", "doctor", "login", "logout", "context"),
    "Every day": (
        "init",
        "analyze",
        "plan",
        "deploy",
        "retry",
        "rollback",
        "status",
        "logs",
        "exec",
        "scale",
        "open",
        "run",
    ),
    "Applications": ("apps", "deployments", "env", "environments", "domains", "services", "alerts"),
    "Data": ("resources", "volumes", "backups"),
    "Compute": ("tasks", "claims", "models"),
    "Operate": ("providers", "network", "admin", "node"),
}


def _load_up() -> Command:
    from iarnet.cli.commands import node

    return node.start_node


def _load_down() -> Command:
    from iarnet.cli.commands import down

    return down.stop_node


def _load_doctor() -> Command:
    from iarnet.cli.commands import doctor

    return doctor.run_doctor


def _load_login() -> Command:
    from iarnet.cli.commands import login

    return login.log_in


def _load_logout() -> Command:
    from iarnet.cli.commands import login

    return login.log_out


def _load_context() -> Command:
    from iarnet.cli.commands import contexts, login

    return Group(
        "List and select the nodes that you are signed in to.", {**contexts.COMMANDS, "show": login.show_caller}
    )


def _load_init() -> Command:
    from iarnet.cli.commands import init

    return init.write_starter_file


def _load_analyze() -> Command:
    from iarnet.cli.commands import analyze

    return analyze.analyze


def _load_plan() -> Command:
    from iarnet.cli.commands import apps

    return apps.show_plan


def _load_deploy() -> Command:
    from iarnet.cli.commands import changes

    return changes.deploy_app


def _load_retry() -> Command:
    from iarnet.cli.commands import changes

    return changes.retry_app


def _load_rollback() -> Command:
    from iarnet.cli.commands import changes

    return changes.roll_back_app


def _load_status() -> Command:
    from iarnet.cli.commands import apps

    return apps.show_status


def _load_logs() -> Command:
    from iarnet.cli.commands import logs

    return logs.show_logs


def _load_exec() -> Command:
    from iarnet.cli.commands import exec

    return OptionsFirst(exec.exec_command, argument_index=1)


def _load_scale() -> Command:
    from iarnet.cli.commands import changes

    return changes.scale_app


def _load_open() -> Command:
    from iarnet.cli.commands import console

    return console.open_app


def _load_run() -> Command:
    from iarnet.cli.commands import run

    return OptionsFirst(run.run_task)


def _load_apps() -> Command:
    from iarnet.cli.commands import (
        adopt,
        app_details,
        apps,
        autoscale,
        availability,
        changes,
        code,
        events,
        moves,
        port_forward,
        repository,
        usage,
    )

    return Group(
        "List, inspect, start, stop and delete applications.",
        {
            "ls": apps.list_apps,
            "show": apps.show_status,
            "set": app_details.edit_app,
            "rm": changes.delete_app,
            "import": apps.import_app,
            "branches": repository.list_branches,
            "export": repository.export_app,
            "start": changes.start_app,
            "stop": changes.stop_app,
            "restart": changes.restart_app,
            "move": moves.move_components,
            "adopt": adopt.adopt_app,
            "adoptable": adopt.list_adoptable_apps,
            "events": events.show_events,
            "metrics": usage.show_usage,
            "availability": availability.show_availability,
            "port-forward": port_forward.forward_ports,
            "autoscale": Group("Scale components by their load or by schedule.", autoscale.COMMANDS),
            "code": Group(
                "Browse, edit and deploy source code.",
                {
                    "ls": code.list_files,
                    "show": code.print_file,
                    "diff": code.show_diff,
                    "save": code.save_files,
                    "log": code.list_edits,
                    "deploy": code.deploy_edits,
                    "patch": code.print_patch,
                    "reset": code.discard_edits,
                },
            ),
        },
    )


def _load_deployments() -> Command:
    from iarnet.cli.commands import app_details, apps, changes, node, push, rollouts, why

    return Group(
        "Inspect deployments, steer rollouts and deploy on push.",
        {
            "ls": apps.list_deployments,
            "show": apps.show_deployment,
            "revisions": apps.list_revisions,
            "diff": app_details.diff_revisions,
            "cancel": changes.cancel_change,
            "replay": node.replay_run,
            "why": why.explain_app,
            "rollouts": Group("Follow, promote and abort canary, blue-green and A/B rollouts.", rollouts.COMMANDS),
            "on-push": Group("Deploy on push, by webhook or by polling.", push.COMMANDS),
        },
    )


def _load_env() -> Command:
    from iarnet.cli.commands import env, secrets

    return Group(
        "Manage environment variables and secrets.",
        {
            "ls": env.list_variables,
            "set": env.set_variables,
            "rm": env.unset_variables,
            "import": env.import_variables,
            "secrets": Group(
                "List and manage secrets.",
                {"ls": secrets.list_secrets, "set": secrets.set_secret, "rm": secrets.delete_secret},
            ),
        },
    )


def _load_environments() -> Command:
    from iarnet.cli.commands import environments

    return Group(
        "Manage environments, such as staging, and previews.",
        {
            "ls": environments.list_environments,
            "create": environments.create_environment,
            "rm": environments.remove_environment,
            "promote": environments.promote_environment,
            "previews": Group(
                "Manage the previews of branches and pull requests.",
                {
                    "ls": environments.list_previews,
                    "create": environments.create_preview,
                    "renew": environments.extend_preview,
                    "rm": environments.remove_preview,
                },
            ),
            "preview-policy": Group(
                "Show and set which previews are made, and how.",
                {"show": environments.show_preview_policy, "set": environments.configure_previews},
            ),
        },
    )


def _load_domains() -> Command:
    from iarnet.cli.commands import ca, domains, traffic

    return Group(
        "Manage domains, their certificates and routes.",
        {
            "ls": domains.list_domains,
            "create": domains.add_domain,
            "rm": domains.remove_domain,
            "ca": ca.print_ca_certificate,
            "routes": Group(
                "List and manage traffic routes.",
                {"ls": traffic.list_routes, "create": traffic.add_route, "rm": traffic.remove_route},
            ),
        },
    )


def _load_services() -> Command:
    from iarnet.cli.commands import firewall, services, traffic

    return Group(
        "Manage services, their endpoints and firewall rules.",
        {
            "ls": services.list_services,
            "show": services.show_service,
            "create": services.register_service,
            "renew": services.renew_service,
            "rm": services.remove_service,
            "call": services.call_service,
            "expose": services.expose_service,
            "unexpose": services.unexpose_service,
            "endpoints": traffic.list_endpoints,
            "config": Group(
                "Show and set a service's configuration.",
                {"show": services.show_config, "set": services.set_config, "history": services.list_config_versions},
            ),
            "firewall": Group(
                "List and manage firewall rules.",
                {
                    "ls": firewall.list_rules,
                    "allow": firewall.allow_app,
                    "restrict": firewall.restrict_sources,
                    "deny-egress": firewall.deny_egress,
                    "rm": firewall.remove_rule,
                },
            ),
        },
    )


def _load_alerts() -> Command:
    from iarnet.cli.commands import alert_rules, alerts

    return Group(
        "List alerts, and manage their rules, silences and receivers.",
        {
            "ls": alerts.list_alerts,
            "rules": Group(
                "List and manage alert rules.",
                {
                    "ls": alert_rules.list_rules,
                    "set": alert_rules.set_rule,
                    "enable": alert_rules.enable_rule,
                    "disable": alert_rules.disable_rule,
                    "rm": alert_rules.remove_rule,
                },
            ),
            "silences": Group(
                "List and manage silences.",
                {"ls": alerts.list_silences, "create": alerts.add_silence, "rm": alerts.remove_silence},
            ),
            "receivers": Group(
                "List and manage the receivers of notifications.",
                {
                    "ls": alerts.list_receivers,
                    "set": alerts.set_receiver,
                    "test": alerts.send_test_notification,
                    "rm": alerts.remove_receiver,
                },
            ),
        },
    )


def _load_resources() -> Command:
    from iarnet.cli.commands import bindings, resources

    return Group(
        "Create and bind databases and stores (alias: db).",
        {
            "ls": resources.list_resources,
            "types": resources.list_types,
            "show": resources.show_resource,
            "connect": resources.connect_resource,
            "create": resources.create_resource,
            "import": resources.register_resource,
            "set": resources.update_resource,
            "rm": resources.delete_resource,
            "bind": bindings.bind_resource,
            "unbind": bindings.unbind_resource,
            "bindings": bindings.list_bindings,
            "rotate": bindings.rotate_credentials,
        },
    )


def _load_volumes() -> Command:
    from iarnet.cli.commands import moves, volumes

    return Group(
        "List, create, copy and delete volumes.",
        {
            "ls": volumes.list_volumes,
            "create": volumes.create_volumes,
            "cp": volumes.copy_files,
            "rm": volumes.delete_volume,
            "confirm": volumes.confirm_volumes,
            "files": Group(
                "List, download and delete the saved files of removed instances.",
                {
                    "ls": volumes.list_saved_files,
                    "download": volumes.download_saved_files,
                    "rm": volumes.delete_saved_files,
                },
            ),
            "moves": Group(
                "List, confirm and cancel moves.",
                {"ls": moves.list_moves, "confirm": moves.confirm_move, "cancel": moves.cancel_move},
            ),
        },
    )


def _load_backups() -> Command:
    from iarnet.cli.commands import backup_policies, backups

    return Group(
        "Back up and restore data.",
        {
            "ls": backups.list_backups,
            "show": backups.show_backup,
            "create": backups.create_backup,
            "verify": backups.verify_backup,
            "restore": backups.restore_backup,
            "rm": backups.delete_backup,
            "targets": Group(
                "List and manage backup targets.",
                {
                    "ls": backup_policies.list_targets,
                    "create": backup_policies.add_target,
                    "key": backup_policies.show_key,
                    "rm": backup_policies.remove_target,
                },
            ),
            "schedules": Group(
                "List and manage backup schedules.",
                {
                    "ls": backup_policies.list_schedules,
                    "set": backup_policies.set_schedule,
                    "rm": backup_policies.remove_schedule,
                },
            ),
        },
    )


def _load_tasks() -> Command:
    from iarnet.cli.commands import jobs, task_files, task_templates, tasks, why

    return Group(
        "Manage tasks, their templates and scheduled jobs.",
        {
            "ls": tasks.list_tasks,
            "show": tasks.show_task,
            "logs": tasks.show_task_logs,
            "files": task_files.list_task_files,
            "download": task_files.download_task_files,
            "queue": tasks.show_queue,
            "create": tasks.submit_tasks,
            "wait": tasks.wait_for_tasks,
            "stop": tasks.stop_tasks,
            "rm": tasks.remove_tasks,
            "templates": Group(
                "List and manage task templates.",
                {
                    "ls": task_templates.list_templates,
                    "show": task_templates.show_template,
                    "set": task_templates.set_template,
                    "rm": task_templates.delete_template,
                },
            ),
            "why": why.explain_task,
            "jobs": Group(
                "Manage scheduled jobs, and run one-off commands.",
                {
                    "ls": jobs.list_jobs,
                    "history": jobs.list_runs,
                    "trigger": jobs.trigger_job,
                    "pause": jobs.pause_job,
                    "resume": jobs.resume_job,
                    "run": OptionsFirst(jobs.run_command, argument_index=1),
                },
            ),
        },
    )


def _load_claims() -> Command:
    from iarnet.cli.commands import claims

    return Group(
        "Claim GPU workstations, which are kept running.",
        {
            "ls": claims.list_claims,
            "show": claims.show_claim,
            "logs": claims.show_claim_logs,
            "exec": OptionsFirst(claims.exec_in_claim, argument_index=1),
            "ssh": OptionsFirst(claims.ssh_to_claim, argument_index=1),
            "stop": claims.stop_claims,
            "start": claims.start_claim,
            "rm": claims.remove_claims,
            "create": OptionsFirst(claims.create_claim),
        },
    )


def _load_models() -> Command:
    from iarnet.cli.commands import model_servers, models

    return Group(
        "Serve AI models, and list those of the network.",
        {
            "ls": models.list_models,
            "show": models.show_model,
            "serve": model_servers.serve_model,
            "attach": models.attach_server,
            "rm": model_servers.remove_model,
        },
    )


def _load_providers() -> Command:
    from iarnet.cli.commands import allocations, drain, gpus, pools, providers, scheduler, simulate

    return Group(
        "Manage providers, GPUs, pools and placement.",
        {
            "ls": providers.list_providers,
            "create": providers.add_provider,
            "set": providers.edit_provider,
            "test": providers.check_provider,
            "refresh": providers.refresh_provider,
            "cordon": drain.cordon_provider,
            "uncordon": drain.uncordon_provider,
            "drain": drain.drain_provider,
            "rm": providers.remove_provider,
            "gpus": gpus.list_gpus,
            "simulate": simulate.simulate_scenario,
            "pools": Group(
                "List and manage pools of nodes and providers.",
                {
                    "ls": pools.list_pools,
                    "show": pools.show_pool,
                    "create": pools.create_pool,
                    "set": pools.edit_pool,
                    "rm": pools.delete_pool,
                },
            ),
            "allocations": Group(
                "List, reserve and release capacity.",
                {
                    "ls": allocations.list_allocations,
                    "show": allocations.show_allocation,
                    "create": allocations.create_allocation,
                    "renew": allocations.renew_allocation,
                    "release": allocations.release_allocation,
                },
            ),
            "policies": Group(
                "Show and set the placement policy.",
                {"ls": scheduler.list_policies, "set": scheduler.set_policy, "reset": scheduler.reset_policy},
            ),
        },
    )


def _load_network() -> Command:
    from iarnet.cli.commands import events, groups, leases, network, peers

    return Group(
        "Create, join and manage a network of nodes.",
        {
            **network.COMMANDS,
            "events": events.show_peer_events,
            "peers": Group(
                "List, add and test the other nodes.",
                {"ls": peers.list_peers, "add": peers.add_peer, "test": peers.check_peer, "rm": peers.remove_peer},
            ),
            "groups": Group("List and manage groups of nodes that share a queue.", groups.COMMANDS),
            "leases": Group(
                "List and evict other members' applications.",
                {
                    "ls": leases.list_leases,
                    "evict": leases.evict_lease,
                    "readmit": leases.readmit_lease,
                    "purge": leases.purge_lease,
                },
            ),
        },
    )


def _load_admin() -> Command:
    from iarnet.cli.commands import audit, costs, projects, quotas, registries, roles, tokens, users

    return Group(
        "Manage users, projects, quotas, costs and registries.",
        {
            "users": Group("List and manage users.", users.COMMANDS),
            "tokens": Group("List and manage API tokens.", tokens.COMMANDS),
            "roles": Group(
                "List roles, and grant them to users and teams.",
                {
                    "ls": roles.list_roles,
                    "grants": roles.list_bindings,
                    "grant": roles.grant_role,
                    "revoke": roles.revoke_role,
                },
            ),
            "projects": Group(
                "List and manage projects.",
                {
                    "ls": projects.list_projects,
                    "create": projects.create_project,
                    "set": projects.edit_project,
                    "rm": projects.delete_project,
                },
            ),
            "quotas": Group(
                "Show and set the quotas of projects.",
                {
                    "ls": quotas.list_quotas,
                    "show": quotas.show_quota,
                    "set": quotas.set_quota,
                    "rm": quotas.delete_quota,
                },
            ),
            "costs": Group("Report metered usage and its cost.", costs.COMMANDS),
            "audit": Group("List, export and verify the audit log.", audit.COMMANDS),
            "registries": Group(
                "List and manage registry credentials.",
                {"ls": registries.list_registries, "set": registries.log_in, "rm": registries.log_out},
            ),
        },
    )


def _load_node() -> Command:
    from iarnet.cli.commands import (
        host,
        install,
        mcp,
        node,
        node_backups,
        node_migration,
        prune,
        reconcile,
        temporal,
        temporal_rebuild,
        top,
        upgrade,
    )

    return Group(
        "Install, inspect, maintain and back up a node.",
        {
            "install": install.install_node,
            "upgrade": upgrade.upgrade_nodes,
            "uninstall": install.uninstall_node,
            "show": host.show_node_info,
            "logs": host.show_node_logs,
            "config": node.show_config,
            "top": top.show_top,
            "prune": prune.prune_node,
            "reconcile": reconcile.reconcile_providers,
            "migrate": node_migration.migrate_node,
            "api": node.start_api_server,
            "worker": node.start_worker,
            "mcp": mcp.serve_mcp,
            "backup": Group(
                "Back up and restore the node's store and keys.",
                {
                    "ls": node_backups.list_node_backups,
                    "create": node_backups.back_up_node,
                    "restore": node_backups.restore_node,
                },
            ),
            "temporal": Group(
                "Use Temporal's own tools with this node.",
                {
                    "setup": temporal.set_up_temporal,
                    "ui": temporal.open_web_ui,
                    "rebuild": temporal_rebuild.rebuild_temporal,
                },
            ),
        },
    )


COMMANDS = {
    "up": _load_up,
    "down": _load_down,
    "doctor": _load_doctor,
    "login": _load_login,
    "logout": _load_logout,
    "context": _load_context,
    "init": _load_init,
    "analyze": _load_analyze,
    "plan": _load_plan,
    "deploy": _load_deploy,
    "retry": _load_retry,
    "rollback": _load_rollback,
    "status": _load_status,
    "logs": _load_logs,
    "exec": _load_exec,
    "scale": _load_scale,
    "open": _load_open,
    "run": _load_run,
    "apps": _load_apps,
    "deployments": _load_deployments,
    "env": _load_env,
    "environments": _load_environments,
    "domains": _load_domains,
    "services": _load_services,
    "alerts": _load_alerts,
    "resources": _load_resources,
    "volumes": _load_volumes,
    "backups": _load_backups,
    "tasks": _load_tasks,
    "claims": _load_claims,
    "models": _load_models,
    "providers": _load_providers,
    "network": _load_network,
    "admin": _load_admin,
    "node": _load_node,
}
