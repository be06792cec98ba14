"""Kubeconfigs, credentials and options of a Kubernetes provider. Nothing here contacts a cluster."""

import base64
import json
from pathlib import Path
from typing import Any

import pytest

from iarnet.config.kubernetes import KubernetesOptions
from iarnet.errors import InvalidInput
from iarnet.models.provider import ProviderInfo, ProviderRegistration
from iarnet.providers.base import Provider
from iarnet.providers.kubernetes.client import KubernetesClient
from iarnet.providers.kubernetes.credentials import ServiceAccount, find_service_account
from iarnet.providers.kubernetes.factory import KubernetesProviderFactory, parse_options
from iarnet.providers.kubernetes.kubeconfig import inline_kubeconfig, parse_kubeconfig
from iarnet.secrets.encrypted_store import EncryptedSecretStore, MemoryCiphertextStore

SERVER = "https://cluster.invalid:6443"
STORED = "credentials/provider-lab"


def build_kubeconfig(cluster: dict[str, Any] | None = None, **user: Any) -> str:
    """Return a kubeconfig whose second context, which is not the current one, uses a credential plugin."""
    return json.dumps(
        {
            "current-context": "lab",
            "contexts": [
                {"name": "lab", "context": {"cluster": "lab", "user": "lab", "namespace": "apps"}},
                {"name": "cloud", "context": {"cluster": "lab", "user": "cloud"}},
            ],
            "clusters": [{"name": "lab", "cluster": {"server": SERVER, **(cluster or {})}}],
            "users": [{"name": "lab", "user": user}, {"name": "cloud", "user": {"exec": {"command": "hunter2"}}}],
        }
    )


def encode(text: str) -> str:
    return base64.b64encode(text.encode()).decode()


async def resolve(url: str = "", config: dict[str, str] | None = None, **credentials: str) -> ProviderRegistration:
    def construct(info: ProviderInfo, client: KubernetesClient, options: KubernetesOptions) -> Provider:
        raise AssertionError("resolving creates no provider")

    secrets = EncryptedSecretStore(MemoryCiphertextStore(), b"k" * 32)
    names = {
        key: value if value.startswith("credentials/") else f"{STORED}/{key}" for key, value in credentials.items()
    }
    for key, value in credentials.items():
        await secrets.put(names[key], value)
    registration = ProviderRegistration(
        id="lab", name="lab", type="kubernetes", url=url, config=config or {}, secrets=names
    )
    return await KubernetesProviderFactory(construct, secrets).resolve_registration(registration)


@pytest.mark.parametrize(
    ("text", "context", "problem"),
    [
        (build_kubeconfig(), "cloud", r"credential plugin \(exec\)"),
        (build_kubeconfig(**{"auth-provider": {"name": "hunter2"}}), "", r"credential plugin \(auth-provider\)"),
        (build_kubeconfig(tokenFile="/hunter2"), "", r"names a file \(tokenFile\)"),
        (build_kubeconfig(**{"client-key": "/hunter2"}), "", r"names a file \(client-key\)"),
        (build_kubeconfig(**{"client-certificate": "/hunter2"}), "", r"names a file \(client-certificate\)"),
        (build_kubeconfig({"certificate-authority": "/hunter2"}), "", r"names a file \(certificate-authority\)"),
        (build_kubeconfig({"proxy-url": "http://hunter2"}), "", "'proxy-url' is not supported"),
        (build_kubeconfig(**{"as": "hunter2"}), "", "'as' is not supported"),
        (build_kubeconfig(token=["hunter2"]), "", "wrong type"),
        (build_kubeconfig({"server": 1}), "", "no valid server"),
        (build_kubeconfig(), "typo", "has no context 'typo'"),
        ("clusters: []", "", "no current context"),
        ("clusters: 1\ncurrent-context: a\ncontexts: [1, {name: [a]}]", "", "has no context 'a'"),
        ("a: b\ntoken: hunter2: [", "", "not valid YAML at line 2"),
        ("token: !!bool hunter2", "", "not valid YAML"),
        ("token: !!timestamp hunter2", "", "not valid YAML"),
        ("a: &a {b: hunter2}\nclusters: {<<: *a}", "", "aliases"),
        ("/home/hunter2/.kube/config", "", "lists no clusters"),
    ],
    ids=lambda value: value if len(value) < 45 else "kubeconfig",
)
def test_rejects_kubeconfig_without_quoting_it(text: str, context: str, problem: str) -> None:
    with pytest.raises(InvalidInput, match=problem) as raised:
        parse_kubeconfig(text, context)
    assert raised.value.hint
    assert "hunter2" not in raised.value.message + raised.value.hint


def test_inlining_embeds_files_and_drops_other_contexts(tmp_path: Path) -> None:
    (tmp_path / "ca.pem").write_text("authority")
    (tmp_path / "token").write_text("secret\n")
    (tmp_path / "config").write_text(build_kubeconfig({"certificate-authority": "ca.pem"}, tokenFile="token"))
    inlined = inline_kubeconfig(tmp_path / "config")
    selected = parse_kubeconfig(inlined)
    assert (selected.namespace, selected.user) == ("apps", {"token": "secret"})
    assert selected.decode("certificate-authority-data") == "authority"
    assert "hunter2" not in inlined


async def test_registration_keeps_the_server_and_namespace_of_its_kubeconfig() -> None:
    resolved = await resolve(kubeconfig=build_kubeconfig(token="t"))
    assert (resolved.url, resolved.config) == (SERVER, {"namespace": "apps", "namespace_per_app": "false"})


ENCRYPTED = {"client-certificate-data": encode("c"), "client-key-data": encode("-----BEGIN ENCRYPTED PRIVATE KEY")}


@pytest.mark.parametrize(
    ("url", "config", "credentials", "where"),
    [
        (SERVER, {}, {}, "config"),
        (SERVER, {}, {"token": "t", "kubeconfig": build_kubeconfig()}, "config"),
        (SERVER, {}, {"password": "t"}, "secrets"),
        (SERVER, {}, {"token": "credentials/provider-other/token"}, "secrets.token"),
        (SERVER, {}, {"token": "a\r\nHost: b"}, "token"),
        ("", {}, {"token": "t"}, "url"),
        ("http://cluster.invalid", {}, {"token": "t"}, "url"),
        ("https://ann:pw@cluster.invalid", {}, {"token": "t"}, "url"),
        ("https://cluster..invalid", {}, {"token": "t"}, "url"),
        ("https://cluster.invalid:port", {}, {"token": "t"}, "url"),
        (SERVER, {"context": "lab"}, {"token": "t"}, "config.context"),
        (SERVER, {"in_cluster": "true"}, {}, "config.in_cluster"),
        ("", {"in_cluster": "true"}, {}, "config.in_cluster"),
        ("", {}, {"kubeconfig": build_kubeconfig(**ENCRYPTED)}, "kubeconfig"),
        ("", {}, {"kubeconfig": build_kubeconfig({"certificate-authority-data": "?"})}, "kubeconfig"),
        (SERVER, {"namespce": "a"}, {"token": "t"}, "config.namespce"),
        (SERVER, {"namespace": "My Apps"}, {"token": "t"}, "config.namespace"),
        (SERVER, {"service_type": "ClusterIP"}, {"token": "t"}, "config.service_type"),
        (SERVER, {"tolerations": "gpu:Never"}, {"token": "t"}, "config.tolerations"),
    ],
)
async def test_rejects_registration(
    url: str, config: dict[str, str], credentials: dict[str, str], where: str
) -> None:
    with pytest.raises(InvalidInput) as raised:
        await resolve(url, config, **credentials)
    assert raised.value.where == where


def test_parses_lists_and_mappings() -> None:
    options = parse_options({"node_selector": "disk=ssd, a.io/b=c", "tolerations": "gpu=a100:NoSchedule,spot"})
    assert options.node_selector == {"disk": "ssd", "a.io/b": "c"}
    assert options.pod_tolerations == [
        {"key": "gpu", "operator": "Equal", "value": "a100", "effect": "NoSchedule"},
        {"key": "spot", "operator": "Exists"},
    ]


def test_service_account_needs_token_and_address(tmp_path: Path) -> None:
    pod = {"KUBERNETES_SERVICE_HOST": "fd00::1", "KUBERNETES_SERVICE_PORT": "6443"}
    assert find_service_account(pod, tmp_path) is None
    (tmp_path / "token").write_text("t")
    assert find_service_account({}, tmp_path) is None
    assert find_service_account(pod, tmp_path) == ServiceAccount("https://[fd00::1]:6443", tmp_path)
