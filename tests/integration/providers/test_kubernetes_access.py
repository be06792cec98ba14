"""Credentials and permissions on a real cluster."""

import json
from collections.abc import Iterable
from contextlib import aclosing
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from iarnet.config.kubernetes import KubernetesOptions
from iarnet.config.settings import Settings
from iarnet.errors import ProviderRefused
from iarnet.models.provider import ProviderRegistration
from iarnet.providers.capabilities import check_provider_access
from iarnet.providers.kubernetes.client import KubernetesClient
from iarnet.providers.kubernetes.cluster import Cluster
from iarnet.providers.kubernetes.credentials import ServiceAccount, TrustedKubeconfig
from iarnet.providers.kubernetes.kubeconfig import parse_kubeconfig
from iarnet.providers.kubernetes.permission_check import check_access
from iarnet.providers.kubernetes.permissions import RULES, Rule
from iarnet.providers.kubernetes.port_forwarding import connect_pod
from iarnet.providers.kubernetes.usage import UsageReader
from iarnet.providers.registry import registered_provider_info
from iarnet.secrets.encrypted_store import EncryptedSecretStore, MemoryCiphertextStore
from tests.support.providers.kubernetes_cluster import KubernetesCluster
from workers.adapters.kubernetes import NodeClusters


def to_manifests(rules: Iterable[Rule]) -> list[dict[str, Any]]:
    return [{"apiGroups": [rule.group], "resources": [rule.resource], "verbs": list(rule.verbs)} for rule in rules]


async def read_user(client: KubernetesClient) -> str:
    path, review = "/apis/authentication.k8s.io/v1/selfsubjectreviews", {"kind": "SelfSubjectReview"}
    answer = await client.request("POST", path, body=review, action="identify the account")
    return str(answer["status"]["userInfo"]["username"]).rpartition(":")[2]


async def test_names_each_missing_verb(kube: KubernetesCluster) -> None:
    namespace = kube.create_namespace()
    withheld = {"deployments": ("patch", "delete"), "pods/exec": ("create",)}
    granted = [
        replace(rule, verbs=tuple(verb for verb in rule.verbs if verb not in withheld.get(rule.resource, ())))
        for rule in RULES
        if not rule.is_cluster_wide
    ]
    account = kube.create_service_account(namespace, rules=to_manifests(granted))
    async with aclosing(KubernetesClient("lab", TrustedKubeconfig(account.kubeconfig).load_configuration)) as client:
        health = await check_access(client, KubernetesOptions(namespace=namespace))
    assert not health.reachable
    assert health.problem.endswith(
        f"in namespace {namespace}: patch, delete on deployments.apps; create on pods/exec."
    )
    assert ("nodes", "cluster-wide") in {(p.resource, p.scope) for p in health.missing_permissions if p.feature}


async def test_follows_rotation_of_the_service_account_token(kube: KubernetesCluster, tmp_path: Path) -> None:
    namespace = kube.create_namespace()
    first, second = kube.create_service_account(namespace), kube.create_service_account(namespace)
    (tmp_path / "ca.crt").write_text(
        parse_kubeconfig(first.kubeconfig.read_text()).decode("certificate-authority-data")
    )
    (tmp_path / "token").write_text(first.token)
    account = ServiceAccount(kube.server, tmp_path, refresh_s=0)
    async with aclosing(KubernetesClient("lab", account.load_configuration)) as client:
        assert await read_user(client) == first.name
        (tmp_path / "token").write_text(second.token)
        assert await read_user(client) == second.name


async def test_own_kubeconfig_may_run_a_credential_plugin(kube: KubernetesCluster, tmp_path: Path) -> None:
    account = kube.create_service_account(kube.create_namespace())
    version = "client.authentication.k8s.io/v1"
    credential = json.dumps({"apiVersion": version, "kind": "ExecCredential", "status": {"token": account.token}})
    document = json.loads(account.kubeconfig.read_text())
    document["users"][0]["user"] = {"exec": {"apiVersion": version, "command": "echo", "args": [credential]}}
    (tmp_path / "config").write_text(json.dumps(document))
    async with aclosing(KubernetesClient("lab", TrustedKubeconfig(tmp_path / "config").load_configuration)) as client:
        assert await read_user(client) == account.name


async def test_registers_the_service_account_of_the_pod(kube: KubernetesCluster, tmp_path: Path) -> None:
    namespace = kube.create_namespace()
    account = kube.create_service_account(namespace, rules=to_manifests(RULES))
    authority = parse_kubeconfig(account.kubeconfig.read_text()).decode("certificate-authority-data")
    for name, text in {"ca.crt": authority, "token": account.token, "namespace": namespace}.items():
        (tmp_path / name).write_text(text)
    secrets = EncryptedSecretStore(MemoryCiphertextStore(), b"k" * 32)
    clusters = NodeClusters(Settings(data_dir=tmp_path), "here", secrets, ServiceAccount(kube.server, tmp_path))
    request = ProviderRegistration(id="own", name="own", type="kubernetes", config={"in_cluster": "true"})
    registration = await clusters.resolve_registration(request)
    assert (registration.config["namespace"], registration.secrets) == (namespace, {})
    info = registered_provider_info(registration, "here")
    async with aclosing(await clusters.create_registered(info, registration, tmp_path)) as provider:
        assert (await check_provider_access(provider)).reachable


async def test_account_without_optional_permissions_has_no_forwarding_and_no_usage(kube: KubernetesCluster) -> None:
    namespace = kube.create_namespace()
    account = kube.create_service_account(namespace, rules=to_manifests(rule for rule in RULES if not rule.feature))
    client = KubernetesClient("lab", TrustedKubeconfig(account.kubeconfig).load_configuration)
    async with aclosing(Cluster(client, "here", KubernetesOptions(namespace=namespace))) as cluster:
        with pytest.raises(ProviderRefused, match="pods/portforward") as refused:
            async with connect_pod(client, {"metadata": {"namespace": namespace, "name": "web"}}, 80):
                pass
        assert "iarnet providers test lab" in refused.value.hint
        await (usage := UsageReader(cluster)).detect_source()
        assert usage.source == "none"
