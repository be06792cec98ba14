"""Network sizing for the peak number of instances."""

from iarnet.models.instance import InstanceSpec
from iarnet.models.plan import KeptInstance, Operation
from iarnet.planning.network_size import assign_network_sizes


def test_counts_kept_new_and_old_instances_per_provider() -> None:
    plan = [
        Operation(id="serve.a", kind="serve", provider_id="a"),
        _deploy("web", "a"),
        Operation(id="ready.web", kind="ready", provider_id="a"),
        Operation(id="remove.old", kind="remove", provider_id="a"),
        _deploy("api", "b"),
        Operation(id="commit", kind="commit"),
    ]
    found = assign_network_sizes(plan, [KeptInstance(instance="db", component="db", provider_id="a")])
    assert [op.id for op in found] == [op.id for op in plan]
    assert {
        op.id: op.network_size or (op.spec and op.spec.network_size) for op in found if op.network_size or op.spec
    } == {
        "serve.a": 3,
        "deploy.web": 3,
        "deploy.api": 1,
    }


def test_network_size_does_not_affect_spec_hash() -> None:
    spec = _deploy("web", "a").spec
    assert spec
    assert spec.model_copy(update={"network_size": 9}).spec_hash == spec.spec_hash


def _deploy(name: str, provider: str) -> Operation:
    spec = InstanceSpec(
        name=name, app="shop", component=name, kind="web", owner="o", revision=1, replica=0, epoch=0, image="i"
    )
    return Operation(id=f"deploy.{name}", kind="deploy", provider_id=provider, spec=spec)
