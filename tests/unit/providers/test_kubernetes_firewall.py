"""The NetworkPolicies that let another application through a gateway pod. The test cluster enforces none."""

from iarnet.config.kubernetes import KubernetesOptions
from iarnet.providers.kubernetes.names import KubernetesNames
from iarnet.providers.kubernetes.traffic_manifests import TrafficManifests
from tests.contract.store.test_firewall import build_rule

NAMES = KubernetesNames("me")
ALLOW = build_rule("main", kind="allow-app", source_app="shop", component="server", port=5432)
PORTS = {ALLOW: [(12345, "tcp")]}


def test_only_the_rules_port_of_the_gateway_pod_is_opened_on_both_sides() -> None:
    target, source = (TrafficManifests(app, "k8s", NAMES, KubernetesOptions()) for app in ("main", "shop"))
    gateway, ports = {"matchLabels": NAMES.gateway_selector("main")}, [{"port": 12345, "protocol": "TCP"}]

    _, ingress = (each["spec"] for each in target.build_firewall_policies([ALLOW], [], PORTS))
    (rule,) = ingress["ingress"]
    assert (ingress["podSelector"], rule["ports"]) == (gateway, ports)
    assert [peer["podSelector"] for peer in rule["from"]] == [{"matchLabels": NAMES.selector("shop")}]

    (egress,) = source.build_firewall_policies([build_rule(kind="deny-egress")], [ALLOW], PORTS)
    rules = egress["spec"]["egress"]
    assert [each["ports"] for each in rules if each["to"][0].get("podSelector") == gateway] == [ports]
