"""The Prometheus rules and the Grafana dashboard in `deploy/`."""

import json
from pathlib import Path

ROOT = Path(__file__).parents[3]
RULES = ROOT / "deploy" / "prometheus" / "alerts.yml"
DASHBOARD = ROOT / "deploy" / "grafana" / "iarnet.json"


def list_dashboard_queries() -> list[str]:
    """Return the PromQL expressions of all panels."""
    panels = json.loads(DASHBOARD.read_text())["panels"]
    return [target["expr"] for panel in panels for target in panel.get("targets", ())]
