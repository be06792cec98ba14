"""The choice of specific devices, and what placement and the queue make of it."""

from typing import Any

import pytest
from pydantic import ValidationError

from iarnet.errors import InsufficientCapacity
from iarnet.models.devices import Device, DeviceGrant, DeviceNeeds
from iarnet.models.instance import Instance
from iarnet.models.placement import PlacementDemand
from iarnet.models.provider import ProviderState
from iarnet.models.resources import GIB, MIB, ProviderLimits, Resources
from iarnet.models.task import TaskResources, TaskSpec
from iarnet.models.task_queue import ProviderRefusal
from iarnet.scheduling.placement.capacity import add_reservation, limit_capacity
from iarnet.scheduling.placement.devices import DeviceAllocator, release_instance_devices
from iarnet.scheduling.placement.filters import filter_by_resources
from iarnet.scheduling.queue.task_lifecycle import begin_attempt
from iarnet.scheduling.queue.task_queue import require_possible_fit
from tests.unit.scheduling.placement.test_scheduler import provider
from tests.unit.scheduling.queue.test_task_queue import NOW, build_tasks, plan

FPGA = Device(id="fpga0", kind="fpga")
ONE_FPGA = DeviceNeeds(counts={"fpga": 1})


def build_gpu(id: str, model: str = "NVIDIA A100-SXM4-40GB", gib: int = 40, **fields: Any) -> Device:
    return Device(id=id, model=model, memory_bytes=gib * GIB, **fields)


def build_host(*devices: Device, id: str = "box", **granted: int) -> ProviderState:
    """Return a provider with devices. `granted` has the thousandths that leases hold, by GPU."""
    state = provider(id, reserved=Resources(gpu_millis=sum(granted.values())))
    total = state.capacity.total + Resources(gpu_millis=1000 * sum(each.kind == "gpu" for each in devices))
    capacity = state.capacity.model_copy(update={"total": total, "available": total, "devices": devices})
    grants = tuple(DeviceGrant(device_id=id, millis=millis) for id, millis in granted.items())
    return state.model_copy(update={"capacity": capacity, "granted": grants})


def lend(state: ProviderState, gpu_millis: int, **limits: int) -> ProviderState:
    limit = state.capacity.total.model_copy(update={"gpu_millis": gpu_millis})
    info = state.info.model_copy(update={"node_id": "far", "peer_limit": limit, "peer_device_limits": limits})
    return state.model_copy(update={"info": info})


def build_gpu_spec(gpu_millis: int, **needs: Any) -> TaskSpec:
    resources = TaskResources(cpu_millis=10, memory_bytes=10 * MIB, gpu_millis=gpu_millis)
    return TaskSpec(image="busybox", resources=resources, devices=DeviceNeeds(**needs))


def find_shortage(state: ProviderState, gpu_millis: int, replicas: int = 1, **needs: Any) -> str | None:
    resources, devices = Resources(gpu_millis=gpu_millis), DeviceNeeds(**needs)
    return filter_by_resources(
        [PlacementDemand(component="web", resources=resources, devices=devices, replicas=replicas)], state
    )


def allocate(allocator: DeviceAllocator, gpu_millis: int, **needs: Any) -> list[str] | None:
    grants = allocator.allocate(gpu_millis, DeviceNeeds(**needs))
    return None if grants is None else [grant.device_id for grant in grants]


def test_shares_fill_one_gpu_and_small_gpus_are_taken_first() -> None:
    allocator = DeviceAllocator([build_gpu("big", gib=80), build_gpu("small", gib=16), build_gpu("medium")])
    chosen = [allocate(allocator, millis) for millis in (500, 750, 250, 500, 2000, 1000, 1)]
    assert chosen == [["small"], ["medium"], ["medium"], ["small"], None, ["big"], None]


def test_failed_allocation_takes_nothing() -> None:
    allocator = DeviceAllocator([build_gpu("a"), FPGA])
    assert allocate(allocator, 1000, counts={"fpga": 2}) is None
    assert allocate(allocator, 1000, counts={"fpga": 1}) == ["a", "fpga0"]


@pytest.mark.parametrize(
    ("model", "matches"), [("a100", True), ("A100 SXM4", True), ("A10", False), ("H100", False), ("-", False)]
)
def test_models_match_by_whole_words(model: str, matches: bool) -> None:
    assert DeviceNeeds(gpu_models=(model,)).accepts_gpu(build_gpu("a")) is matches


def test_mig_instances_are_granted_only_one_at_a_time() -> None:
    allocator = DeviceAllocator([build_gpu(id, gib=5, parent_id="a") for id in ("m0", "m1")])
    assert [allocate(allocator, millis) for millis in (2000, 1000)] == [None, ["m0"]]


def test_rejections_name_the_obstacle() -> None:
    two = build_gpu("a"), build_gpu("b")
    broken = build_gpu("a", health="unhealthy", problem="It is gone.")
    assert [
        find_shortage(build_host(*two, a=500, b=500), 1000),
        find_shortage(build_host(*two), 600, replicas=3),
        find_shortage(build_host(*two), 1000, gpu_models=["H100"], gpu_memory_bytes=80 * GIB),
        find_shortage(build_host(*two), 1500),
        find_shortage(build_host(*two), 0, counts={"fpga": 1}),
        find_shortage(build_host(broken, two[1]), 2000),
        find_shortage(lend(build_host(*two), 0), 1000),
        find_shortage(lend(build_host(FPGA), 0), 0, counts={"fpga": 1}),
    ] == [
        "gpu 1 requested, 2 x 0.5 free on different GPUs",
        "gpu 0.6 requested, 2 x 0.4 free on different GPUs: 2 of 3 replicas of web fit",
        "gpu 1 of model H100 with at least 80Gi requested, provider has 2 x NVIDIA A100-SXM4-40GB with 40Gi",
        "gpu 1.5 requested, but more than one GPU must be a whole number",
        "fpga 1 requested, provider has none",
        "gpu 2 requested, 1 free (a is unhealthy: It is gone)",
        "gpu 1 requested, but its owner lends none (sharing.gpu)",
        "fpga 1 requested, but its owner lends none (sharing.devices)",
    ]


def test_holder_of_an_unhealthy_gpu_does_not_block_a_healthy_one() -> None:
    assert find_shortage(build_host(build_gpu("a", health="unhealthy"), build_gpu("b"), a=1000), 1000) is None


def test_gpu_limit_bounds_the_sum_of_grants() -> None:
    host, limits = build_host(build_gpu("a"), build_gpu("b")), ProviderLimits(gpu_millis=1000)
    limited = host.model_copy(update={"capacity": limit_capacity(host.capacity, Resources(), limits, Resources())})
    assert find_shortage(limited, 1000) is None
    assert find_shortage(add_reservation(limited, [Resources(gpu_millis=1000)]), 500) == "gpu 0.5 requested, 0 free"


def test_provider_that_only_counts_gpus_refuses_shares_and_models() -> None:
    host = build_host(build_gpu("a"), build_gpu("b"))
    cluster = host.model_copy(update={"capacity": host.capacity.model_copy(update={"devices": ()})})
    assert find_shortage(cluster, 2000) is None
    assert "only whole GPUs" in str(find_shortage(cluster, 500))
    assert "lists no GPUs" in str(find_shortage(cluster, 1000, gpu_models=["A100"]))


@pytest.mark.parametrize("is_peer", [False, True])
def test_application_that_is_placed_again_may_use_its_own_gpu(is_peer: bool) -> None:
    used = lend(build_host(build_gpu("a", used_millis=1000)), 1000)
    state = used if is_peer else build_host(build_gpu("a"), a=1000).model_copy(update={"reserved": Resources()})
    fields: Any = {"app": "shop", "component": "web", "spec_hash": "", "state": "running"}
    instance = Instance(name="web", provider_id="box", devices=(DeviceGrant(device_id="a"),), **fields)
    assert find_shortage(state, 1000)
    assert find_shortage(release_instance_devices(state, [instance]), 1000) is None


def test_only_what_no_idle_and_healthy_provider_has_is_refused() -> None:
    states = [build_host(id="a-plain"), build_host(build_gpu("a", health="unhealthy"), build_gpu("b"), FPGA, b=1000)]
    require_possible_fit(build_gpu_spec(2000, counts={"fpga": 1}), states)
    for spec, text in (
        (build_gpu_spec(3000), "gpu 3 requested, 2 free"),
        (build_gpu_spec(1000, gpu_models=["H100"]), "provider has 2 x NVIDIA A100"),
        (build_gpu_spec(0, counts={"fpga": 2}), "fpga 2 requested, 1 free"),
    ):
        with pytest.raises(InsufficientCapacity, match=f"nearest fit is box.*{text}"):
            require_possible_fit(spec, states)


def test_one_pass_grants_no_device_twice() -> None:
    queued = build_tasks(*[build_gpu_spec(600)] * 3)
    decisions = plan(queued, [build_host(build_gpu("a"), build_gpu("b"))])
    assert [each.provider_id for each in decisions] == ["box", "box", ""]
    assert "2 x 0.4 free on different GPUs" in decisions[2].reason


def test_shares_do_not_starve_a_task_that_needs_the_whole_gpu() -> None:
    (running,) = build_tasks(build_gpu_spec(500), key="earlier")
    state = build_host(build_gpu("a"), a=500)
    active = [begin_attempt(running, "box", NOW).update_attempt(devices=state.granted)]
    decisions = plan(build_tasks(build_gpu_spec(1000), build_gpu_spec(500)), [state], active=active)
    assert [each.provider_id for each in decisions] == ["", ""]


def test_refusal_of_one_device_does_not_cover_other_tasks() -> None:
    refusal = ProviderRefusal("box", "It is taken.", Resources(memory_bytes=MIB), ONE_FPGA)
    plain = TaskSpec(image="busybox")
    same = TaskSpec(image="busybox", devices=ONE_FPGA)
    assert (refusal.covers(same), refusal.covers(plain)) == (True, False)
    assert ProviderRefusal("box", "It is paused.").covers(same)


@pytest.mark.parametrize(
    ("fields", "text"),
    [
        ({"resources": {"gpu_millis": 1500}}, "whole number of GPUs"),
        ({"devices": {"gpu_models": ["A100"]}}, "no GPU is requested"),
        ({"devices": {"counts": {"gpu": 1}}}, "resources.gpu_millis"),
        ({"type": "vm", "resources": {"gpu_millis": 1000}}, "run it as a container"),
        ({"type": "process", "image": "", "command": ["id"], "devices": ONE_FPGA}, "run it as a container"),
    ],
)
def test_spec_that_cannot_be_honored_is_invalid(fields: dict[str, Any], text: str) -> None:
    with pytest.raises(ValidationError, match=text):
        TaskSpec.model_validate({"image": "busybox"} | fields)


@pytest.mark.parametrize("usage", [{"utilization": 1.0}, {"utilization": 0.0, "used_memory_bytes": 30 * GIB}])
def test_gpu_that_another_program_occupies_is_granted_last(usage: dict[str, float]) -> None:
    gpus = [build_gpu("a", **usage), build_gpu("b", utilization=0.0, used_memory_bytes=GIB // 2)]
    allocator = DeviceAllocator(gpus)
    assert [grant.device_id for _ in gpus for grant in allocator.allocate(1000, DeviceNeeds()) or ()] == ["b", "a"]
    shared = DeviceAllocator(gpus, [DeviceGrant(device_id="a", millis=500)])
    assert shared.allocate(500, DeviceNeeds()) == (DeviceGrant(device_id="a", millis=500),)
