"""Notes of a plan that depend on the provider."""

from iarnet.models.instance import InstanceSpec
from iarnet.models.plan import Operation
from iarnet.models.resources import Resources
from iarnet.planning.plan_notes import downtime_notes


def test_cluster_is_not_said_to_hold_requests() -> None:
    identity = {"name": "iarnet-shop-db-r2-0", "app": "shop", "component": "db", "kind": "web", "owner": "here"}
    spec = InstanceSpec.model_validate(
        identity
        | {
            "revision": 2,
            "replica": 0,
            "epoch": 2,
            "image": "db",
            "resources": Resources(),
            "gateway_hosts": {"db": 0},
        }
    )
    operations = [
        Operation(id="old", kind="remove", component="db", provider_id="lab"),
        Operation(id="new", kind="deploy", component="db", provider_id="lab", spec=spec, after=("old",)),
    ]
    assert "holds new requests" in downtime_notes(operations, ())[0]
    assert "holds new requests" not in downtime_notes(operations, {"lab"})[0]
