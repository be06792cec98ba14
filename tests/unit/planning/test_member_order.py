"""The order in which plans start and stop the members of a quorum."""

from collections.abc import Sequence

from iarnet.models.component import QuorumMember
from iarnet.models.instance import Instance, InstanceSpec
from iarnet.models.plan import Operation
from iarnet.planning.diff import DesiredInstance, InstanceDiffInput, diff_instances
from iarnet.planning.member_order import Membership, delay_handover, order_members

COMMANDS = QuorumMember(
    group="server", status=("status",), wait=("wait",), step_down=("down",), leave=("leave",), promote=("promote",)
)
THREE = ("a", "b", "c")


def run(name: str) -> Instance:
    return Instance(name=f"old-{name}", app="db", component=name, provider_id=name, spec_hash="old", state="running")


def plan(before: Sequence[str], after: Sequence[str], membership: Membership) -> tuple[Operation, ...]:
    """Plan the replacement of all instances, with a build and a change of routes."""
    specs = [
        InstanceSpec(
            name=f"new-{name}",
            app="db",
            component=name,
            kind="database",
            owner="me",
            revision=2,
            replica=0,
            epoch=2,
            image="new",
        )
        for name in after
    ]
    desired = [DesiredInstance(spec, spec.component) for spec in specs]
    operations, kept = diff_instances(InstanceDiffInput(desired, [*map(run, before)], singletons=after))
    ordered = order_members(operations, kept, membership)
    routed = (
        op.model_copy(update={"after": (*op.after, "serve")}) if op.kind in ("deploy", "remove") else op
        for op in ordered
    )
    others = (Operation(id="build", kind="build"), Operation(id="serve", kind="serve"))
    return delay_handover((*others, *routed), membership)


def list_stages(operations: Sequence[Operation]) -> list[str]:
    """Return the operations by the length of their longest chain of dependencies. Each must follow those."""
    depths: dict[str, int] = {}
    for op in operations:
        depths[op.id] = max((depths[id] + 1 for id in op.after), default=0)
    depths.pop("commit", None)
    return [" ".join(sorted(id for id in depths if depths[id] == n)) for n in sorted({*depths.values()})]


def test_server_keeps_its_address_until_the_members_can_start() -> None:
    membership = Membership(COMMANDS, THREE, predecessors=frozenset({"old-server"}), awaits_cluster=True)
    assert list_stages(plan(["server"], THREE, membership)) == [
        *("build", "serve", "remove.old-server", "deploy.a.0 deploy.b.0 deploy.c.0", "wait.all")
    ]


def test_stopped_member_starts_before_the_others_are_replaced_one_at_a_time() -> None:
    membership = Membership(COMMANDS, THREE, {name: run(name) for name in "ab"}, frozenset(THREE))
    assert list_stages(plan("ab", THREE, membership)) == [
        *("build serve", "deploy.c.0", "wait.started"),
        *("step-down.b", "remove.old-b", "deploy.b.0", "wait.b"),
        *("step-down.a", "remove.old-a", "deploy.a.0", "wait.a", "wait.all"),
    ]


def test_member_that_is_kept_becomes_the_primary_and_stops_last() -> None:
    running = {name: run(name) for name in THREE}
    names = frozenset(each.name for each in running.values())
    membership = Membership(COMMANDS, running=running, predecessors=names, successor="b")
    assert list_stages(plan(THREE, ["server"], membership)) == [
        *("build", "promote", "serve", "remove.old-a remove.old-c", "remove.old-b", "deploy.server.0")
    ]
