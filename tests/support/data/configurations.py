"""A configuration in which every section is set."""

from iarnet.models.app_configuration import AppConfiguration

CONFIGURATION = AppConfiguration.model_validate(
    {
        "title": "Shop",
        "description": "Sells things.",
        "source": {"url": "https://git.example.org/shop.git", "ref": "main", "credential": "credentials/git"},
        "overrides": {"values": {"web.replicas": "2"}, "secrets": {"web.env.KEY": "payments/key"}},
        "environment": {
            "base": "base",
            "name": "staging",
            "inherit_variables": ["TITLE"],
            "inherit_secrets": ["KEY"],
        },
        "declared": {"push": "digest"},
        "bindings": [{"resource": "main", "prefix": "MAIN_"}],
        "domains": [{"host": "shop.example.org", "component": "web", "port": 80, "certificate": "acme"}],
        "routes": {"beta": {"component": "web", "port": 80, "path": "/beta", "to": [{"component": "web"}]}},
        "external_endpoints": [{"component": "web", "address": "203.0.113.7"}],
        "firewall_rules": [
            {"kind": "allow-app", "source_app": "base", "component": "web", "port": 80},
            {"kind": "restrict-sources", "sources": ["203.0.113.0/24"]},
        ],
        "autoscalers": {"web": {"max_replicas": 4, "cpu_percent": 70}},
        "alert_rules": {"slow": {"condition": {"type": "threshold", "metric": "p95_s", "above": 1}}},
        "service_configs": {"web": {"batch": 16}},
        "exposed_services": ["web"],
        "backup_schedule": {"every_hours": 6},
        "paused_jobs": ["report"],
        "push": {"poll_interval_s": 60},
        "is_push_paused": True,
        "previews": {"pull_requests": True},
    }
)
