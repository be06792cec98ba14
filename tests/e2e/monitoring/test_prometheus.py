"""A real Prometheus with the files in `deploy/prometheus`."""

import json
import shutil
import subprocess
import sys
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Any

import httpx
import pytest
import yaml

from tests.conftest import skip_missing
from tests.support.monitoring.monitoring_files import ROOT, list_dashboard_queries
from tests.support.node.harness import HTTP, NodeProcess, until
from tests.support.node.repository import repository
from tests.support.ports import find_free_address
from tests.support.providers.docker_engine import IMAGE

APP = f"""components:
  web: {{kind: web, image: "{IMAGE}", command: httpd -f -p 8080 -h /etc, ports: [8080], publish: true,
        health: {{path: /hostname}}, stop_grace_period: 0s}}
"""
# For each alert: series that must raise it within two hours.
FAILURES: dict[str, dict[str, str]] = {
    "IarnetNodeDown": {'up{job="iarnet"}': "0x120"},
    "IarnetStoreDown": {"iarnet_store_up": "0x120"},
    "IarnetGatewayDown": {"iarnet_gateway_up": "1 0x120"},
    "IarnetDiskAlmostFull": {
        'iarnet_data_disk_bytes{kind="available"}': "5x120",
        'iarnet_data_disk_bytes{kind="total"}': "100x120",
    },
    "IarnetProviderUnreachable": {'iarnet_provider_up{origin="external"}': "0x120"},
    "IarnetProviderMemoryLow": {
        'iarnet_provider_memory_bytes{kind="free"}': "5x120",
        'iarnet_provider_memory_bytes{kind="total"}': "100x120",
    },
    "IarnetReplicasMissing": {
        'iarnet_component_running_replicas{app="a"}': "1x120",
        'iarnet_component_desired_replicas{app="a"}': "2x120",
    },
    "IarnetCrashLoop": {"iarnet_instance_restarts_total": "0+1x120"},
    "IarnetDeploymentFailed": {'iarnet_last_deployment_status{status="rolled-back"}': "1x120"},
    "IarnetDeploymentStuck": {
        'iarnet_last_deployment_status{app="a", status="running"}': "1x120",
        'iarnet_last_deployment_start_timestamp_seconds{app="a"}': "0x120",
    },
    "IarnetHighErrorRate": {
        'iarnet_errors_total{app="a"}': "0+10x120",
        'iarnet_requests_total{app="a", code_class="2xx"}': "0+100x120",
    },
    "IarnetQueueStalled": {"iarnet_queue_oldest_age_seconds": "0+60x120"},
    "IarnetPeerDown": {"iarnet_gossip_peer_up": "0x120"},
}


@pytest.fixture(scope="module")
def programs() -> Path:
    command = [sys.executable, str(ROOT / "tools" / "setup" / "machine.py"), "prometheus"]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    if done.returncode:
        skip_missing(f"Prometheus ({done.stderr.strip()[-300:]})")
    return Path(done.stdout.splitlines()[-1])


@pytest.fixture
def directory(tmp_path: Path) -> Path:
    return Path(shutil.copytree(ROOT / "deploy" / "prometheus", tmp_path / "prometheus"))


def run_promtool(programs: Path, *words: str | Path, stdin: str = "") -> None:
    done = subprocess.run([programs / "promtool", *words], input=stdin, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr


def test_each_alert_fires_for_its_failure(programs: Path, directory: Path) -> None:
    run_promtool(programs, "check", "rules", directory / "alerts.yml")
    (group,) = yaml.safe_load((directory / "alerts.yml").read_text())["groups"]
    assert {rule["alert"] for rule in group["rules"]} == FAILURES.keys()
    tests = [
        {
            "interval": "1m",
            "input_series": [{"series": name, "values": values} for name, values in series.items()],
            "promql_expr_test": [
                {
                    "expr": 'count by (alertname) (ALERTS{alertstate="firing"})',
                    "eval_time": "2h",
                    "exp_samples": [{"labels": f'{{alertname="{alert}"}}', "value": 1}],
                }
            ],
        }
        for alert, series in FAILURES.items()
    ]
    (directory / "tests.yml").write_text(json.dumps({"rule_files": ["alerts.yml"], "tests": tests}))
    run_promtool(programs, "test", "rules", directory / "tests.yml")


def test_prometheus_scrapes_the_node(
    programs: Path, directory: Path, running: NodeProcess, repositories: Path
) -> None:
    running.ok("deploy", repository(repositories / "scraped", iarnet_DOT_yaml=APP).url, "--name", "scraped")
    HTTP.get(f"{running.address('scraped')}/hostname").raise_for_status()
    run_promtool(programs, "check", "metrics", stdin=running.api("GET", "/metrics").text)

    # The commands of the guide.
    running.ok("admin", "users", "create", "prometheus", "--no-password")
    running.ok("admin", "roles", "grant", "viewer", "--user", "prometheus", "--all-projects")
    options = ("--user", "prometheus", "--all-projects", "--ttl", "366d")
    (directory / "iarnet.token").write_text(running.ok("admin", "tokens", "create", "scraping", *options).out)
    config, address = directory / "prometheus.yml", find_free_address()
    run_promtool(programs, "check", "config", config)
    target = running.url.removeprefix("http://")
    config.write_text(config.read_text().replace("localhost:8083", target).replace("15s", "2s"))

    def query(expression: str) -> list[Any]:
        with suppress(httpx.TransportError):
            response = HTTP.get(f"http://{address}/api/v1/query", params={"query": expression})
            if response.status_code != httpx.codes.SERVICE_UNAVAILABLE:
                assert response.is_success, f"{expression}: {response.text}"
                return list(response.json()["data"]["result"])
        return []

    flags = (
        f"--config.file={config}",
        f"--storage.tsdb.path={directory / 'data'}",
        f"--web.listen-address={address}",
    )
    with subprocess.Popen([programs / "prometheus", *flags]) as server:
        try:
            until(lambda: query('up{job="iarnet"} == 1'), "Prometheus scrapes the node")
            for expression in (
                'iarnet_provider_up{provider="local-docker"} == 1',
                'iarnet_provider_memory_bytes{provider="local-docker", kind="reserved"} == 256 * 1024^2',
                'iarnet_instances{app="scraped", state="running"} == 1',
                'iarnet_last_deployment_status{app="scraped", status="succeeded"} == 1',
                'iarnet_queue_length{kind="task"} == 0',
                'iarnet_gossip_peers{status="alive"} == 0',
                'iarnet_requests_total{app="scraped"} > 0',
            ):
                until(partial(query, expression), expression)
            for expression in list_dashboard_queries():
                query(expression.replace("$__rate_interval", "1m").replace("$node", ".*").replace("$app", ".*"))
            assert query('ALERTS{severity="critical"}') == []
        finally:
            server.kill()
