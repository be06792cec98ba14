"""Pods in a namespace with Pod Security `restricted`, LimitRanges, quotas and an operator's settings."""

from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from iarnet.config.kubernetes import KubernetesOptions
from iarnet.errors import InvalidInput, ProviderRefused
from iarnet.models.component import Volume
from iarnet.models.container import ContainerOptions
from iarnet.models.instance import InstanceSpec
from iarnet.models.resources import GIB, MIB, Resources
from iarnet.models.volume_helper import HELPER_COMPONENT
from iarnet.models.workload import TASK_APP
from iarnet.providers.container_inputs import list_volume_mounts
from iarnet.providers.kubernetes.admission import adapt_pod, find_missing_object_hint
from iarnet.providers.kubernetes.factory import parse_options
from iarnet.providers.kubernetes.gateway_manifests import GatewayManifests
from iarnet.providers.kubernetes.images import PodImage
from iarnet.providers.kubernetes.limit_ranges import NamespaceLimits
from iarnet.providers.kubernetes.names import KubernetesNames
from iarnet.providers.kubernetes.pod_data import PodData
from iarnet.providers.kubernetes.pod_security import restrict_spec
from iarnet.providers.kubernetes.pod_template import build_pod_template
from iarnet.providers.kubernetes.quantities import parse_amount
from iarnet.providers.kubernetes.task_files import add_file_containers
from tests.unit.providers.test_kubernetes_pods import SPEC

NAMES, OPTIONS = KubernetesNames("me"), KubernetesOptions()
ESTIMATED = SPEC.model_copy(
    update={
        "resources": Resources(cpu_millis=250, memory_bytes=256 * MIB),
        "memory_burst": True,
        "memory_headroom_bytes": 2 * GIB,
        "volumes": (Volume(name="data", path="/data"),),
    }
)
TASK = SPEC.model_copy(
    update={"app": TASK_APP, "task_files": True, "resources": Resources(cpu_millis=1000, memory_bytes=256 * MIB)}
)
HELPER = ESTIMATED.model_copy(update={"component": HELPER_COMPONENT, "memory_burst": False})


def limit(kind: str = "Container", **rules: dict[str, str]) -> NamespaceLimits:
    return NamespaceLimits([{"metadata": {"name": "small"}, "spec": {"limits": [{"type": kind, **rules}]}}])


def build_pod(spec: InstanceSpec | None, limits: NamespaceLimits, options: KubernetesOptions = OPTIONS) -> Any:
    """Return the pod of an instance, or the gateway pod."""
    if spec is None:
        template = GatewayManifests("shop", NAMES, options).build_deployment(PodImage("envoy"), ())["spec"][
            "template"
        ]
    else:
        mounts = list_volume_mounts(spec, ())
        template = build_pod_template(
            spec, PodData("data"), image=PodImage("web"), mounts=mounts, names=NAMES, options=options
        )
        if spec.task_files:
            add_file_containers(template, spec, "busybox", "/app")
    adapt_pod(template["spec"], options, limits, spec)
    return template["spec"]


def read(container: Any, resource: str) -> tuple[int, ...]:
    scale = 1000 if resource == "cpu" else 1
    return tuple(parse_amount(container["resources"][key][resource], scale) for key in ("requests", "limits"))


@given(
    spec=st.sampled_from([ESTIMATED, TASK, HELPER, None]),
    resource=st.sampled_from(["cpu", "memory"]),
    low=st.integers(1, 2000),
    span=st.integers(0, 2000),
    ratio=st.integers(1, 20),
)
def test_derived_values_fit_every_limit_range(
    spec: InstanceSpec | None, resource: str, low: int, span: int, ratio: int
) -> None:
    unit, scale = ("m", 1) if resource == "cpu" else ("Mi", MIB)
    rules = {"min": f"{low}{unit}", "max": f"{low + span}{unit}", "maxLimitRequestRatio": str(ratio)}
    pod = build_pod(spec, limit("Container", **{key: {resource: value} for key, value in rules.items()}))
    for container in (*pod["containers"], *pod.get("initContainers", ())):
        request, most = read(container, resource)
        assert low * scale <= request <= most <= min((low + span) * scale, request * ratio)


def test_containers_share_the_maximum_of_a_pod() -> None:
    pod = build_pod(TASK, limit("Pod", max={"cpu": "500m"}))
    assert [read(each, "cpu") for each in pod["containers"]] == [(400, 400), (10, 100)]


@pytest.mark.parametrize(
    ("hard", "expected"),
    [({"limits.cpu": "8", "requests.cpu": "4"}, 500), ({"limits.cpu": "8"}, 250), ({"requests.cpu": "4"}, 1000)],
)
def test_default_cpu_limit_follows_the_quota(hard: dict[str, str], expected: int) -> None:
    limits = NamespaceLimits(quotas=[{"spec": {"hard": hard}}])
    assert read(build_pod(ESTIMATED, limits)["containers"][0], "cpu") == (250, expected)


def test_declared_cpu_limit_is_not_lowered_to_follow_the_quota() -> None:
    quota = {"spec": {"hard": {"requests.cpu": "4", "limits.cpu": "4"}}}
    limits = NamespaceLimits(limit(max={"cpu": "500m"}).ranges, [quota])
    spec = ESTIMATED.model_copy(update={"container": ContainerOptions(cpu_limit_millis=450)})
    assert read(build_pod(spec, limits)["containers"][0], "cpu") == (250, 450)


def test_gateway_gets_the_limit_that_a_quota_requires() -> None:
    limits = NamespaceLimits(quotas=[{"spec": {"hard": {"limits.cpu": "4"}}}])
    assert read(build_pod(None, limits)["containers"][0], "cpu") == (50, 400)


@pytest.mark.parametrize(
    ("fields", "limits", "message"),
    [
        ({"container": ContainerOptions(cpu_limit_millis=600)}, limit(max={"cpu": "500m"}), "at most 500m"),
        ({"container": ContainerOptions(cpu_limit_millis=300)}, limit(min={"cpu": "400m"}), "at least 400m"),
        ({"container": ContainerOptions(cpu_limit_millis=600)}, limit(maxLimitRequestRatio={"cpu": "2"}), "2 times"),
        ({"resources": Resources(cpu_millis=600)}, limit(max={"cpu": "500m"}), "at most 500m"),
        ({"memory_burst": False, "memory_headroom_bytes": 0}, limit(max={"memory": "128Mi"}), "at most 128"),
    ],
)
def test_declared_value_is_refused(fields: dict[str, Any], limits: NamespaceLimits, message: str) -> None:
    with pytest.raises(ProviderRefused, match=f"LimitRange small allows {message}"):
        build_pod(ESTIMATED.model_copy(update=fields), limits)


def test_only_the_default_size_of_a_claim_is_lowered() -> None:
    limits = limit("PersistentVolumeClaim", max={"storage": "2Gi"})
    assert limits.fit_claim(SPEC, "5Gi") == str(2 * GIB)
    with pytest.raises(ProviderRefused, match="LimitRange small"):
        limits.fit_claim(SPEC.model_copy(update={"resources": Resources(storage_bytes=3 * GIB)}), "5Gi")


@pytest.mark.parametrize(
    ("image", "image_user", "user", "expected"),
    [
        ("iarnet/shop:1", "10001", None, "10001"),
        ("postgres:16", "", None, "999:999"),
        ("docker.io/library/postgres:16-alpine", "", None, "70:70"),
        ("postgres:16", "", "1234", "1234"),
        ("example.com/private:1", None, None, None),
    ],
)
def test_user_in_a_restricted_namespace(
    image: str, image_user: str | None, user: str | None, expected: str | None
) -> None:
    spec = SPEC.model_copy(update={"image": image, "user": user, "capabilities": ("CHOWN", "NET_BIND_SERVICE")})
    restricted = restrict_spec(spec, image_user, "team")
    assert (restricted.user, restricted.capabilities) == (expected, ("NET_BIND_SERVICE",))


@pytest.mark.parametrize(
    ("fields", "image_user", "message"),
    [
        ({}, "", "as root"),
        ({"image": "example.com/postgres:16"}, "0:0", "as root"),
        ({"user": "root"}, "1000", "as root"),
        ({}, "node", "as the user node"),
        ({"capabilities": ("NET_ADMIN",)}, "1000", "NET_ADMIN"),
    ],
)
def test_restricted_namespace_refuses(fields: dict[str, Any], image_user: str, message: str) -> None:
    with pytest.raises(ProviderRefused, match=f"{message}.*namespace team"):
        restrict_spec(SPEC.model_copy(update=fields), image_user, "team")


@pytest.mark.parametrize("spec", [SPEC, TASK, HELPER, None])
def test_every_pod_has_the_operators_settings(spec: InstanceSpec | None) -> None:
    pod = build_pod(spec, NamespaceLimits(), parse_options({"service_account": "apps", "priority_class": "low"}))
    assert (pod["serviceAccountName"], pod["priorityClassName"]) == ("apps", "low")
    assert pod["automountServiceAccountToken"] is False


def test_only_replicas_without_volumes_are_spread_over_zones() -> None:
    options = parse_options({"zone_spread": "required"})
    [constraint] = build_pod(SPEC, NamespaceLimits(), options)["topologySpreadConstraints"]
    assert constraint["whenUnsatisfiable"] == "DoNotSchedule"
    assert "topologySpreadConstraints" not in build_pod(ESTIMATED, NamespaceLimits(), options)
    assert "topologySpreadConstraints" not in build_pod(SPEC, NamespaceLimits())


def test_service_account_needs_a_shared_namespace() -> None:
    with pytest.raises(InvalidInput, match="service_account"):
        parse_options({"service_account": "apps", "namespace_per_app": "true"})


def test_only_the_default_service_account_appears_by_itself() -> None:
    assert not find_missing_object_hint("error looking up service account team/default: not found")
    assert find_missing_object_hint("error looking up service account team/default-apps: not found")
