"""`deploy/kubernetes/` and the Helm chart grant exactly the provider's permissions, and configure a valid node."""

import re
from collections.abc import Iterable
from importlib.metadata import version
from pathlib import Path
from typing import Any

import yaml

from iarnet.config.settings import load_settings
from iarnet.providers.kubernetes.permissions import NAMESPACE_RULE, RULES, Rule
from tests.support.node.topology import ROOT

CHART = ROOT / "deploy" / "helm" / "iarnet"
MANIFESTS = {
    manifest["kind"]: manifest
    for file in sorted((ROOT / "deploy" / "kubernetes").glob("*.yaml"))
    for manifest in yaml.safe_load_all(file.read_text())
}
NAMESPACED = [rule for rule in RULES if not rule.is_cluster_wide]
CLUSTER_WIDE = [rule for rule in RULES if rule.is_cluster_wide]


def format_rules(rules: Iterable[Rule]) -> list[dict[str, Any]]:
    return [{"apiGroups": [rule.group], "resources": [rule.resource], "verbs": list(rule.verbs)} for rule in rules]


def test_manifests_grant_exactly_the_used_permissions() -> None:
    assert MANIFESTS["Role"]["rules"] == format_rules(NAMESPACED)
    assert MANIFESTS["ClusterRole"]["rules"] == format_rules(CLUSTER_WIDE)


def test_chart_grants_exactly_the_used_permissions() -> None:
    lines = re.findall(r"- (\{apiGroups: .*)", (CHART / "templates" / "rbac.yaml").read_text())
    assert [yaml.safe_load(line) for line in lines] == format_rules([*NAMESPACED, *CLUSTER_WIDE, NAMESPACE_RULE])


def test_manifests_configure_a_valid_node(tmp_path: Path) -> None:
    (tmp_path / "config.yaml").write_text(MANIFESTS["ConfigMap"]["data"]["config.yaml"])
    [container] = MANIFESTS["Deployment"]["spec"]["template"]["spec"]["containers"]
    environ = {variable["name"]: variable.get("value", "192.0.2.1") for variable in container["env"]}
    assert load_settings(tmp_path / "config.yaml", environ, {}).settings.mode == "k8s"


def test_chart_has_the_version_of_the_project() -> None:
    assert yaml.safe_load((CHART / "Chart.yaml").read_text())["appVersion"] == version("iarnet")
