"""Instances on a real cluster: what their pods get, what outlives them, and why they fail to start."""

import asyncio
import subprocess
import time
import uuid
from base64 import b64decode
from collections.abc import AsyncIterator
from datetime import datetime
from functools import partial
from pathlib import Path
from typing import Any

import docker
import pytest

from iarnet.errors import (
    Conflict,
    IarnetError,
    ImageUnavailable,
    InstanceExited,
    InstanceFailed,
    InsufficientCapacity,
    NotReady,
    PrerequisiteMissing,
    ProviderRefused,
    SpecMismatch,
    VolumeUnavailable,
)
from iarnet.models.component import UNPRIVILEGED_CAPABILITIES, EnvVar, HealthCheck, Volume
from iarnet.models.container import ContainerFile, ContainerOptions
from iarnet.models.instance import InstanceSpec, PortBinding
from iarnet.models.registry import RegistryCredential
from iarnet.models.resources import GIB, MIB, Resources
from iarnet.providers.kubernetes import kinds, launcher
from iarnet.providers.kubernetes.cluster import get_condition
from iarnet.providers.kubernetes.images import PodImage
from iarnet.providers.kubernetes.namespaces import ensure_namespace
from iarnet.providers.kubernetes.pull_credentials import PullCredentials, has_pull_secret
from iarnet.providers.kubernetes.pull_secrets import refresh_pull_secrets
from iarnet.providers.kubernetes.workloads import watch_workloads
from iarnet.providers.registries.client import RegistryClient
from iarnet.providers.registries.credentials import RegistryCredentials, format_docker_config
from iarnet.secrets.base import variable_secret_prefix
from iarnet.secrets.encrypted_store import EncryptedSecretStore, MemoryCiphertextStore
from tests.support.providers.docker_engine import IMAGE, engine_url
from tests.support.providers.kubernetes_cluster import KubernetesCluster
from tests.support.providers.kubernetes_harness import CLUSTER_TIMEOUT_S, KubernetesHarness, kubernetes_harness
from tests.support.providers.private_registry import run_private_registry
from tests.support.providers.provider_harness import PORT, PlainSecrets, instance_spec

pytestmark = pytest.mark.needs("docker")

DATA = Volume(name="data", path="/data")
ROOT_CHECK = HealthCheck(type="http", port=PORT)


@pytest.fixture
async def harness(kube: KubernetesCluster) -> AsyncIterator[KubernetesHarness]:
    async with kubernetes_harness(kube) as opened:
        yield opened


def build_spec(harness: Any, component: str = "web", **changes: Any) -> InstanceSpec:
    return instance_spec(harness, component, **({"container": ContainerOptions(drain_timeout_s=0)} | changes))


def rename(spec: InstanceSpec, *, revision: int = 1, replica: int = 0) -> InstanceSpec:
    name = f"iarnet-{spec.app}-{spec.component}-r{revision}-{replica}"
    return spec.model_copy(update={"name": name, "revision": revision, "replica": replica})


async def get_pod(harness: KubernetesHarness, name: str) -> dict[str, Any]:
    return (await harness.wait_for(name, lambda workload: workload.pod)).pod or {}


async def fail_to_deploy(harness: KubernetesHarness, spec: InstanceSpec, kind: type[IarnetError]) -> str:
    """Return the message of a deployment that must fail long before its own timeout, and leave no instance."""
    with pytest.raises(kind) as error:
        await asyncio.wait_for(harness.provider.deploy(spec), CLUSTER_TIMEOUT_S)
    assert (error.value.component, bool(error.value.hint)) == (spec.component, True)
    assert await harness.provider.inspect(spec.name) is None
    return error.value.message


# What a pod gets.


async def test_secrets_reach_the_container_but_not_its_spec(harness: KubernetesHarness) -> None:
    reference = f"__secret_{'a' * 24}__"
    value = f"{variable_secret_prefix(harness.app)}/{'a' * 24}"[::-1]
    script = 'printf "%s\\n" "$0" "$1" > /tmp/arguments; exec sleep 600'
    spec = build_spec(
        harness,
        command=("sh", "-c", script, f"--key={reference}", "$(PLAIN) $$"),
        env=(EnvVar(name="PLAIN", value="$(HOME) $$"), EnvVar(name="URL", value="db://{secret}", secret="drowssap")),
        files=(
            ContainerFile(name="config", path="/etc/app.conf", value="plain\n"),
            ContainerFile(name="key", path="/run/secrets/key", secret="yek-etavirp", mode=0o400),
        ),
        health=HealthCheck(type="command", command=("grep", "-qF", reference, "/tmp/arguments")),
    )
    await harness.provider.deploy(spec)
    await harness.provider.wait_ready(spec, "healthy")
    show = (
        'cat /tmp/arguments /etc/app.conf /run/secrets/key; echo; echo "$PLAIN" "$URL"; stat -Lc %a /run/secrets/key'
    )
    assert (await harness.run(spec.name, "sh", "-c", show)).splitlines() == [
        *(f"--key={value}", "$(PLAIN) $$", "plain", "private-key", "$(HOME) $$ db://password", "400")
    ]
    workload = await harness.wait_for(spec.name, bool)
    visible = str([workload.controller, workload.pod, await harness.client.list(kinds.CONFIG_MAP, harness.namespace)])
    assert [secret for secret in (value, "password", "private-key") if secret in visible] == []

    watches = [await harness.cluster.watch(kind) for kind in (kinds.SECRET, kinds.CONFIG_MAP, kinds.POD)]
    assert [len(watch.list()) for watch in watches] == [1, 1, 1]
    assert not await harness.provider.remove(spec.name, 1), "`sleep` is not PID 1, so the stop signal ends it"
    await harness.cluster.cache.wait_for(lambda: not any(w.list() for w in watches), timeout_s=CLUSTER_TIMEOUT_S)


async def test_container_is_confined(harness: KubernetesHarness) -> None:
    options = ContainerOptions(read_only=True, tmpfs={"/tmp": "size=1m"}, drain_timeout_s=0)
    command = ("httpd", "-f", "-p", "80")
    spec = build_spec(harness, user="1000:2000", command=command, container=options, ports=(PortBinding(port=80),))
    spec = spec.model_copy(update={"health": HealthCheck(type="tcp")})
    await harness.provider.deploy(spec)
    await harness.provider.wait_ready(spec, "healthy")
    status = dict(
        line.split(":\t")
        for line in (await harness.run(spec.name, "cat", "/proc/self/status")).splitlines()
        if ":\t" in line
    )
    assert (status["Uid"].split()[0], status["Gid"].split()[0]) == ("1000", "2000")
    assert (int(status["CapBnd"], 16), status["NoNewPrivs"], status["Seccomp"]) == (0, "1", "2")
    await harness.run(spec.name, "sh", "-c", "touch /tmp/a && grep -q '^[^ ]* / [^ ]* ro,' /proc/mounts")
    await harness.run(spec.name, "sh", "-c", "! grep -q serviceaccount /proc/mounts")


async def test_forced_kill_is_reported(harness: KubernetesHarness) -> None:
    options = ContainerOptions(init=False, stop_grace_period_s=2, drain_timeout_s=0)
    spec = build_spec(harness, command=("sleep", "600"), container=options)
    await harness.provider.deploy(spec)
    assert await harness.provider.remove(spec.name, 1)


async def test_server_accepts_gpus_and_scheduling_options(kube: KubernetesCluster) -> None:
    options = {"node_selector": {"pool": "gpu"}, "tolerations": ("gpu=yes:NoSchedule",), "pull_secrets": ("hub",)}
    async with kubernetes_harness(kube, namespace=kube.create_namespace(), storage_class="", **options) as harness:
        resources = Resources(cpu_millis=1500, memory_bytes=GIB, gpu_millis=1500)
        container = ContainerOptions(drain_timeout_s=0, bandwidth_bps=10**7)
        spec = build_spec(harness, resources=resources, container=container)
        image = PodImage(spec.image, architecture="arm64", docker_config='{"auths": {}}')
        workload = await launcher.create_workload(await watch_workloads(harness.cluster), spec, image, PlainSecrets())
        await launcher.write_pod_data(harness.cluster, workload, spec, image, PlainSecrets())
        await launcher.start_workload(harness.cluster, workload)
        pod, own = (await get_pod(harness, spec.name))["spec"], harness.names.controller(spec.name)
        amounts = {"cpu": "1500m", "memory": str(GIB), "nvidia.com/gpu": "2"}
        assert pod["containers"][0]["resources"] == {"requests": amounts, "limits": amounts}
        annotations = (await get_pod(harness, spec.name))["metadata"]["annotations"]
        assert [annotations[f"kubernetes.io/{each}-bandwidth"] for each in ("ingress", "egress")] == ["10000000"] * 2
        assert pod["nodeSelector"] == {"pool": "gpu", "kubernetes.io/arch": "arm64"}
        assert {"key": "gpu", "operator": "Equal", "value": "yes", "effect": "NoSchedule"} in pod["tolerations"]
        assert pod["imagePullSecrets"] == [{"name": "hub"}, {"name": own}]
        secret = await harness.client.get(kinds.SECRET, harness.namespace, own)
        assert secret
        assert secret["type"] == "kubernetes.io/dockerconfigjson"


async def test_new_login_reaches_only_the_pull_secrets_of_its_project_and_registry(
    harness: KubernetesHarness,
) -> None:
    credentials = RegistryCredentials(EncryptedSecretStore(MemoryCiphertextStore(), bytes(32)))
    old, other = (RegistryCredential(host, "ada", "old") for host in ("one.example", "two.example"))
    for component, credential, project in (("api", old, "red"), ("db", old, "default"), ("web", other, "red")):
        await credentials.save(credential, project)
        spec = build_spec(harness, component, env=(EnvVar(name="KEY", secret="yek"),))
        image = PodImage(spec.image, docker_config=format_docker_config(credential), credential_project=project)
        workload = await launcher.create_workload(await watch_workloads(harness.cluster), spec, image, PlainSecrets())
        await launcher.write_pod_data(harness.cluster, workload, spec, image, PlainSecrets())

    await credentials.save(new := RegistryCredential(old.registry, "ada", "new"), "red", pull_only=True)
    await credentials.save(old, "default", pull_only=True)
    await refresh_pull_secrets(harness.cluster, credentials)
    secrets = await harness.client.list(kinds.SECRET, harness.namespace)
    assert [{b64decode(value).decode() for value in secret["data"].values()} for secret in secrets] == [
        {config, "key"} for config in (*map(format_docker_config, (new, old)), '{"auths": {"two.example": {}}}')
    ]

    await launcher.write_pod_data(harness.cluster, workload, spec, PodImage(spec.image), PlainSecrets())
    assert (await harness.client.list(kinds.SECRET, harness.namespace))[-1]["type"] == "Opaque"


async def test_no_credential_is_needed_for_anonymous_pulls_or_with_the_operators_secret(
    harness: KubernetesHarness, tmp_path: Path
) -> None:
    credentials = RegistryCredentials(EncryptedSecretStore(MemoryCiphertextStore(), bytes(32)))
    options = harness.cluster.options.model_copy(update={"namespace": "default", "pull_secrets": (harness.app,)})
    covers = partial(has_pull_secret, harness.client, options)
    selection = PullCredentials("lab", RegistryClient(credentials), covers, time.monotonic)
    await credentials.save(RegistryCredential(harness.kube.registry, "ada", "can push"))
    assert await selection.select(harness.kube.push_image(IMAGE), "default", trusted=True) is None

    with run_private_registry(tmp_path / "registry") as registry:
        await credentials.save(registry.credential)
        with pytest.raises(PrerequisiteMissing):
            await selection.select(f"{registry.address}/web:1", "default", trusted=True)
        harness.kube.delete_later("secret", harness.app)
        login = (f"--docker-server=http://{registry.address}/v2/", "--docker-username=a", "--docker-password=b")
        harness.kube.kubectl("create", "secret", "docker-registry", harness.app, *login)
        assert await selection.select(f"{registry.address}/web:1", "default", trusted=True) is None


async def test_replicas_prefer_different_nodes(harness: KubernetesHarness) -> None:
    specs = [rename(build_spec(harness, resources=Resources(memory_bytes=32 * MIB)), replica=n) for n in range(2)]
    await asyncio.gather(*map(harness.provider.deploy, specs))
    assert len({(await get_pod(harness, spec.name))["spec"]["nodeName"] for spec in specs}) == 2


async def test_root_path_passes_with_404_but_not_with_503(harness: KubernetesHarness) -> None:
    respond = "printf 'HTTP/1.1 503 Busy\\r\\n\\r\\n'; cat > /dev/null"
    check = ROOT_CHECK.model_copy(update={"start_period_s": 2})
    broken = build_spec(
        harness, "api", command=("nc", "-ll", "-p", str(PORT), "-e", "sh", "-c", respond), health=check
    )
    without_home_page = build_spec(harness, health=ROOT_CHECK)
    await asyncio.gather(*map(harness.provider.deploy, (broken, without_home_page)))
    await harness.provider.wait_ready(without_home_page, "healthy")
    assert "status 404" in (await harness.provider.probe(without_home_page.name, ROOT_CHECK)).detail
    await harness.wait_for(broken.name, lambda workload: workload.is_ready)
    with pytest.raises(NotReady, match="status 503"):
        await harness.provider.wait_ready(broken, "healthy")


async def test_failing_probe_is_reported_in_the_words_of_the_kubelet(harness: KubernetesHarness) -> None:
    spec = build_spec(harness, health=HealthCheck(type="http", path="/health", start_period_s=0.5))
    await harness.provider.deploy(spec)
    events = await harness.cluster.cache.watch(kinds.EVENT, harness.namespace, fields="reason=Unhealthy")
    await events.wait_for(lambda: "404" in str(events.list()), timeout_s=CLUSTER_TIMEOUT_S)
    with pytest.raises(NotReady, match=r"Startup probe failed.*404"):
        await harness.provider.wait_ready(spec, "healthy")


async def test_deleted_pod_comes_back_as_the_same_instance(harness: KubernetesHarness) -> None:
    spec = build_spec(harness, singleton=True)
    first, pod = await harness.provider.deploy(spec), await get_pod(harness, spec.name)
    await harness.cluster.delete(pod)
    again = await harness.wait_for(spec.name, lambda each: each.is_ready and each.run_id[0] != pod["metadata"]["uid"])
    assert (again.instance.id, again.controller["kind"]) == (first.id, "StatefulSet")


# Data.


async def test_postgresql_keeps_the_data_of_its_image_volume(harness: KubernetesHarness) -> None:
    image = await asyncio.to_thread(harness.kube.push_image, "postgres:16")
    first = build_spec(
        harness,
        "db",
        image=image,
        command=None,
        env=(EnvVar(name="POSTGRES_PASSWORD", secret="password"),),
        ports=(PortBinding(port=5432),),
        capabilities=tuple(UNPRIVILEGED_CAPABILITIES),
        resources=Resources(cpu_millis=250, memory_bytes=256 * MIB),
        health=HealthCheck(type="tcp"),
    )

    async def query(spec: InstanceSpec, statement: str) -> str:
        await harness.provider.wait_ready(spec, "healthy")
        return await harness.run(spec.name, "psql", "-U", "postgres", "-Atc", statement)

    (key,) = (await harness.provider.deploy(first)).image_volumes
    await query(first, "create table kept as select 42")
    await harness.provider.remove(first.name, 1)
    await harness.provider.release(harness.app, 1)

    # The registry no longer tells which volumes the image declares.
    second, view = rename(first, revision=2), await watch_workloads(harness.cluster)
    await launcher.create_workload(view, second, PodImage(image, volume_paths=None), PlainSecrets())
    assert (await harness.provider.deploy(second)).volumes == (key,)
    assert await query(second, "table kept") == "42\n"


async def test_nginx_runs_with_the_default_capabilities(harness: KubernetesHarness) -> None:
    image = await asyncio.to_thread(harness.kube.push_image, "nginx:alpine")
    check, capabilities = HealthCheck(type="http"), tuple(UNPRIVILEGED_CAPABILITIES)
    ports = (PortBinding(port=80),)
    spec = build_spec(harness, image=image, command=None, ports=ports, health=check, capabilities=capabilities)
    await harness.provider.deploy(spec)
    await harness.provider.wait_ready(spec, "healthy")
    assert "status 200" in (await harness.provider.probe(spec.name, check)).detail


async def test_shared_volume_gets_the_files_of_the_image_and_outlives_its_pods(harness: KubernetesHarness) -> None:
    owner = build_spec(harness, "api", volumes=(Volume(name="data", path="/etc"),), user="1000")
    reader = build_spec(harness, volumes=(Volume(name="data", path="/data", owner_component="api", read_only=True),))
    await harness.provider.deploy(owner)
    await harness.run(owner.name, "sh", "-c", "echo written >> /etc/passwd")
    await harness.provider.deploy(reader)
    assert len({(await get_pod(harness, spec.name))["spec"]["nodeName"] for spec in (owner, reader)}) == 1
    await harness.provider.stop(owner.name)
    await harness.provider.restart(owner.name)
    lines = (await harness.run(reader.name, "cat", "/data/passwd")).splitlines()
    assert (lines[0].partition(":")[0], lines[-1]) == ("root", "written")
    with pytest.raises(Conflict, match="in use"):
        await harness.provider.release(harness.app, 1, ("api/data",))


async def test_image_without_a_shell_gets_an_empty_volume_and_a_note(harness: KubernetesHarness) -> None:
    dockerfile = f"FROM scratch\nCOPY --from={IMAGE} /bin/busybox /sleep\n"
    image, build = "iarnet-test/no-shell:1", ["docker", "--host", engine_url(), "build", "-q", "-t"]
    await asyncio.to_thread(subprocess.run, [*build, image, "-"], input=dockerfile.encode(), check=True, timeout=120)
    pushed = await asyncio.to_thread(harness.kube.push_image, image)
    instance = await harness.provider.deploy(
        build_spec(harness, image=pushed, command=("/sleep", "600"), volumes=(DATA,))
    )
    assert (instance.state, instance.volumes) == ("running", ("web/data",))
    assert ["has no shell" in note for note in instance.notes] == [True]


async def test_release_keeps_a_namespace_with_foreign_objects(harness: KubernetesHarness) -> None:
    await ensure_namespace(harness.cluster, harness.app)
    metadata = {"name": "notes", "namespace": harness.namespace}
    foreign = await harness.client.create({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata})
    namespaces = await harness.cluster.watch(kinds.NAMESPACE)
    await harness.provider.release(harness.app, 1)
    assert [found["status"]["phase"] for found in namespaces.list()] == ["Active"]
    await harness.cluster.delete(foreign)
    await harness.provider.release(harness.app, 1)
    assert "Active" not in [found["status"]["phase"] for found in namespaces.list()]


# Bad input.


async def test_unschedulable_pod(harness: KubernetesHarness) -> None:
    spec = build_spec(harness, resources=Resources(memory_bytes=4096 * GIB))
    assert "Insufficient memory" in await fail_to_deploy(harness, spec, InsufficientCapacity)


async def test_image_that_cannot_be_pulled(harness: KubernetesHarness) -> None:
    spec = build_spec(harness, image=f"{harness.kube.registry}/missing:1", volumes=(DATA,))
    message = await fail_to_deploy(harness, spec, ImageUnavailable)
    assert "ErrImagePull" in message or "ImagePullBackOff" in message
    assert "failed to resolve reference" in message


async def test_missing_executable(harness: KubernetesHarness) -> None:
    message = await fail_to_deploy(harness, build_spec(harness, command=("no-such-program",)), InstanceFailed)
    assert "executable file not found" in message


async def test_crash_loop(harness: KubernetesHarness) -> None:
    spec = build_spec(
        harness, command=("sh", "-c", "exit 3"), health=ROOT_CHECK.model_copy(update={"start_period_s": 600})
    )
    await harness.provider.deploy(spec)
    with pytest.raises(InstanceExited, match=r"exited with code 3 .*CrashLoopBackOff") as error:
        await asyncio.wait_for(harness.provider.wait_ready(spec, "healthy"), CLUSTER_TIMEOUT_S)
    assert error.value.hint


async def test_kubelet_decides_whether_an_instance_without_a_check_keeps_running(harness: KubernetesHarness) -> None:
    steady = build_spec(harness, health=None)
    crashing = build_spec(harness, "api", command=("sh", "-c", "exit 3"), health=None)
    await asyncio.gather(*map(harness.provider.deploy, (steady, crashing)))
    with pytest.raises(InstanceExited, match="exited with code 3"):
        await harness.provider.wait_ready(crashing, "healthy")
    started_at = (await harness.provider.wait_ready(steady, "healthy")).started_at
    ready_at = datetime.fromisoformat(
        get_condition(await get_pod(harness, steady.name), "Ready")["lastTransitionTime"]
    )
    # Both times are the node's own, and load can only move them further apart.
    assert started_at
    assert (ready_at - started_at).total_seconds() >= 2


async def test_exceeded_quota_for_each_kind_of_controller(harness: KubernetesHarness) -> None:
    metadata = {"name": "small", "namespace": await ensure_namespace(harness.cluster, harness.app)}
    quota = {"apiVersion": "v1", "kind": "ResourceQuota", "metadata": metadata, "spec": {"hard": {"memory": "1Mi"}}}
    await harness.client.create(quota)
    quotas = await harness.cluster.cache.watch(kinds.RESOURCE_QUOTA, harness.namespace)
    await quotas.wait_for(lambda: quotas.list()[0]["status"].get("used"), timeout_s=CLUSTER_TIMEOUT_S)
    specs = [build_spec(harness), build_spec(harness, "db", singleton=True), build_spec(harness, "seed", kind="job")]
    messages = await asyncio.gather(*(fail_to_deploy(harness, spec, InsufficientCapacity) for spec in specs))
    assert ["exceeded quota: small" in message for message in messages] == [True] * 3


async def test_pod_that_violates_the_policy_of_the_namespace(kube: KubernetesCluster) -> None:
    namespace = kube.create_namespace()
    kube.kubectl("label", "namespace", namespace, "pod-security.kubernetes.io/enforce=restricted")
    async with kubernetes_harness(kube, namespace=namespace) as harness:
        assert "as root" in await fail_to_deploy(harness, build_spec(harness), ProviderRefused)
        unsafe = build_spec(harness, user="1000", container=ContainerOptions(sysctls={"net.core.somaxconn": "9"}))
        assert "violates PodSecurity" in await fail_to_deploy(harness, unsafe, ProviderRefused)
        assert (await harness.provider.deploy(build_spec(harness, user="1000", volumes=(DATA,)))).state == "running"


async def test_runtime_class_must_be_allowed_and_exist(kube: KubernetesCluster) -> None:
    namespace = kube.create_namespace()
    kube.delete_later("runtimeclass", namespace)
    runtime = {"apiVersion": "node.k8s.io/v1", "kind": "RuntimeClass", "handler": "runc"}
    kube.apply(runtime | {"metadata": {"name": namespace}})
    async with kubernetes_harness(kube, namespace=namespace, runtime_classes=(namespace, "absent")) as harness:
        allowed, absent, other = (
            build_spec(harness, container=ContainerOptions(runtime=name)) for name in (namespace, "absent", "other")
        )
        for spec, message in ((absent, 'RuntimeClass "absent" not found'), (other, "does not allow")):
            with pytest.raises(ProviderRefused, match=message):
                await harness.provider.check_admission(spec, None)
        await harness.provider.deploy(allowed)
        assert kube.get("pods", "-n", namespace)["items"][0]["spec"]["runtimeClassName"] == namespace


@pytest.mark.parametrize(("storage_class", "reason"), [("", "FailedBinding"), ("absent", "ProvisioningFailed")])
async def test_claim_that_never_binds(kube: KubernetesCluster, storage_class: str, reason: str) -> None:
    async with kubernetes_harness(kube, storage_class=storage_class) as harness:
        size = Resources(memory_bytes=32 * MIB, storage_bytes=1024 * GIB)
        message = await fail_to_deploy(
            harness, build_spec(harness, volumes=(DATA,), resources=size), VolumeUnavailable
        )
        assert f"web/data: {reason}" in message
        assert await harness.has_volume("web", "data")


async def test_terminating_namespace(harness: KubernetesHarness) -> None:
    metadata = {"name": "blocker", "namespace": await ensure_namespace(harness.cluster, harness.app)}
    finalizers = {"finalizers": ["example.com/hold"]}
    await harness.client.create({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata | finalizers})
    await harness.client.delete(kinds.NAMESPACE, None, harness.namespace)
    try:
        shared = harness.restarted(namespace=harness.namespace, namespace_per_app=False)
        with pytest.raises(Conflict, match="being terminated"):
            await shared.deploy(build_spec(harness))
        # The Service of `db` is missing, as it is in any terminating namespace.
        spec = build_spec(harness, gateway_hosts={"db": 0})
        assert "example.com/hold" in await fail_to_deploy(harness, spec, Conflict)
    finally:
        await harness.client.patch(kinds.CONFIG_MAP, harness.namespace, "blocker", {"metadata": {"finalizers": None}})


async def test_names_that_are_no_dns_labels(harness: KubernetesHarness) -> None:
    harness.owner = f"My_Node.example.com-{uuid.uuid4().hex * 2}"
    harness.app = "1" * 40
    provider = harness.restarted()
    harness.kube.delete_later("namespace", provider.cluster.names.namespace(harness.app))
    spec = build_spec(harness, "2" * 40, volumes=(DATA,), env=(EnvVar(name="a.b-c", secret="x"),))
    instance = await provider.deploy(spec)
    assert (instance.name, instance.state) == (spec.name, "running")
    assert await harness.restarted().list_instances(harness.owner, harness.app) == [instance]


@pytest.mark.parametrize("kind", ["Namespace", "Secret", "PersistentVolumeClaim"])
async def test_foreign_object_with_our_name(harness: KubernetesHarness, kind: str) -> None:
    spec = build_spec(harness, volumes=(DATA,), env=(EnvVar(name="KEY", secret="x"),))
    claim = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Pi"}}}
    name, fields = {
        "Namespace": (harness.namespace, {}),
        "Secret": (harness.names.controller(spec.name), {"stringData": {"theirs": "x"}}),
        "PersistentVolumeClaim": (harness.names.claim(harness.app, "web/data"), {"spec": claim}),
    }[kind]
    harness.kube.delete_later("namespace", harness.namespace)
    namespace = None if kind == "Namespace" else await ensure_namespace(harness.cluster, harness.app)
    metadata = {"name": name, "namespace": namespace}
    foreign = await harness.client.create({"apiVersion": "v1", "kind": kind, "metadata": metadata, **fields})
    assert f"{kind} {name}" in await fail_to_deploy(harness, spec, SpecMismatch)
    if kind == "PersistentVolumeClaim":
        with pytest.raises(SpecMismatch):
            await harness.provider.release(harness.app, 1, ("web/data",))
    await harness.provider.release(harness.app, 1)
    assert await harness.client.get(kinds.get_kind(foreign), namespace, name) == foreign


@pytest.mark.parametrize("kind", ["Secret", "PersistentVolumeClaim"])
async def test_object_of_another_application_with_our_name(harness: KubernetesHarness, kind: str) -> None:
    spec = build_spec(harness, volumes=(DATA,), env=(EnvVar(name="KEY", secret="x"),))
    claim = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Pi"}}}
    name, fields = {
        "Secret": (harness.names.controller(spec.name), {"stringData": {"theirs": "x"}}),
        "PersistentVolumeClaim": (harness.names.claim(harness.app, "web/data"), {"spec": claim}),
    }[kind]
    harness.kube.delete_later("namespace", harness.namespace)
    namespace = await ensure_namespace(harness.cluster, harness.app)
    metadata = {"name": name, "namespace": namespace, "labels": harness.names.labels("victim")}
    theirs = await harness.client.create({"apiVersion": "v1", "kind": kind, "metadata": metadata, **fields})
    assert "belongs to another application" in await fail_to_deploy(harness, spec, SpecMismatch)
    assert await harness.client.get(kinds.get_kind(theirs), namespace, name) == theirs
    if kind == "PersistentVolumeClaim":
        await harness.provider.release(harness.app, 1, ("web/data",))
        assert await harness.client.get(kinds.get_kind(theirs), namespace, name) == theirs


async def test_image_on_a_cluster_node_cannot_be_run_by_its_id(harness: KubernetesHarness) -> None:
    await harness.provider.deploy(victim := build_spec(harness))
    node = (await get_pod(harness, victim.name))["spec"]["nodeName"]
    provider = harness.restarted(node_selector={"kubernetes.io/hostname": node})
    with docker.APIClient(engine_url()) as engine:
        id = engine.inspect_image(IMAGE)["Id"]
    for image in (id, id[: len("sha256:") + 4]):
        with pytest.raises(ProviderRefused, match="is an image ID"):
            await provider.deploy(build_spec(harness, "thief", image=image))
