"""Plans from `diff_instances`, checked by simulating them in any order that they allow."""

import random
from collections.abc import Sequence
from dataclasses import dataclass
from graphlib import TopologicalSorter

from hypothesis import given
from hypothesis import strategies as st

from iarnet.models.component import BuildSpec, Volume
from iarnet.models.edge import Edge
from iarnet.models.image import BuildRequest
from iarnet.models.instance import Instance, InstanceSpec, PortBinding
from iarnet.models.plan import Operation
from iarnet.planning.diff import DesiredInstance, InstanceDiffInput, diff_instances


def spec(component: str, revision: int = 1, image: str = "a", replica: int = 0, **fields: object) -> InstanceSpec:
    kind = fields.pop("kind", "web")
    return InstanceSpec(
        name=f"iarnet-app-{component}-r{revision}-{replica}",
        app="app",
        component=component,
        kind=kind,
        owner="me",
        revision=revision,
        replica=replica,
        epoch=revision,
        image=image,
        **fields,
    )


def running(
    s: InstanceSpec, provider: str = "p", state: str = "running", exit_code: int | None = None, epoch: int = 0
) -> Instance:
    return Instance(
        name=s.name,
        app=s.app,
        component=s.component,
        replica=s.replica,
        revision=s.revision,
        epoch=epoch,
        provider_id=provider,
        spec_hash=s.spec_hash,
        state=state,
        exit_code=exit_code,
        ports=s.ports,
    )


def ids(operations: tuple[Operation, ...]) -> list[str]:
    return [op.id for op in operations]


def op(operations: tuple[Operation, ...], id: str) -> Operation:
    return next(o for o in operations if o.id == id)


def test_force_replace_replaces_unchanged_instance() -> None:
    old, new = spec("web", 1), spec("web", 2)
    done = running(spec("migrate", kind="job"), state="exited", exit_code=0)
    desired = [DesiredInstance(new, "p"), DesiredInstance(spec("migrate", 2, kind="job"), "p")]
    operations, kept = diff_instances(
        InstanceDiffInput(desired=desired, actual=[running(old), done], force_replace={"web", "migrate"})
    )
    assert ids(operations) == ["deploy.web.0", "commit", f"remove.{old.name}"]
    assert op(operations, "deploy.web.0").reason == "a dependency's address changed"
    assert [k.instance for k in kept] == [done.name], "a finished job is not rerun"


def test_keeps_unchanged_instances_of_any_revision() -> None:
    old, new = spec("web", 1), spec("web", 2)
    operations, kept = diff_instances(InstanceDiffInput(desired=[DesiredInstance(new, "p")], actual=[running(old)]))
    assert operations == ()
    assert [k.instance for k in kept] == [old.name]


def test_awaits_unconfirmed_instance_before_removing_old_one() -> None:
    old, unconfirmed = spec("web", 1), spec("web", 2, image="b")
    operations, kept = diff_instances(
        InstanceDiffInput(
            desired=[DesiredInstance(unconfirmed, "p")], actual=[running(old), running(unconfirmed, epoch=5)]
        )
    )
    assert ids(operations) == ["deploy.web.0", "commit", f"remove.{old.name}"]
    assert op(operations, f"remove.{old.name}").after == ("commit",)
    assert op(operations, "deploy.web.0").reason == "started by an earlier attempt"
    assert kept == ()
    state = InstanceDiffInput(
        desired=[DesiredInstance(unconfirmed, "p")],
        actual=[running(old), running(unconfirmed, epoch=5)],
        last_successful_epoch=5,
    )
    assert [k.instance for k in diff_instances(state)[1]] == [unconfirmed.name]


def test_unconfirmed_instance_keeps_its_name_in_later_revision() -> None:
    unconfirmed = spec("web", 2)
    operations, _ = diff_instances(
        InstanceDiffInput(desired=[DesiredInstance(spec("web", 3), "p")], actual=[running(unconfirmed, epoch=5)])
    )
    assert [(o.id, o.instance) for o in operations] == [("deploy.web.0", unconfirmed.name)]
    assert operations[0].spec
    assert (operations[0].spec.name, operations[0].spec.revision) == (unconfirmed.name, 2)


def test_lost_instance_is_adopted_under_its_name() -> None:
    """A new name would create a duplicate and leave the old record behind, and a job would run twice."""
    known = [spec("web"), spec("migrate", kind="job"), spec("gone")]
    desired = [DesiredInstance(spec("web", 3), "p"), DesiredInstance(spec("migrate", 3, kind="job"), "p")]
    operations, kept = diff_instances(
        InstanceDiffInput(desired=desired, actual=[running(s, state="lost") for s in known], last_successful_epoch=5)
    )
    assert [(o.id, o.instance) for o in operations if o.kind == "deploy"] == [
        ("deploy.web.0", known[0].name),
        ("deploy.migrate.0", known[1].name),
    ]
    assert [o.instance for o in operations if o.kind == "remove"] == [known[2].name]
    assert op(operations, "deploy.web.0").reason == "was lost"
    assert kept == ()


def test_dependents_wait_for_running_job() -> None:
    job, web = spec("migrate", kind="job"), spec("web")
    edges = [Edge(from_="web", to="migrate", condition="completed")]
    state = InstanceDiffInput(
        desired=[DesiredInstance(job, "p"), DesiredInstance(web, "p")], actual=[running(job, epoch=5)], edges=edges
    )
    operations, _ = diff_instances(state)
    assert op(operations, "deploy.migrate.0").until == "completed"
    assert op(operations, "deploy.web.0").after == ("deploy.migrate.0",)


def test_removes_old_instances_after_all_new_ones_are_ready() -> None:
    desired = [DesiredInstance(spec("web", 2, "b"), "p"), DesiredInstance(spec("other", 2, "b"), "p")]
    operations, _ = diff_instances(
        InstanceDiffInput(desired=desired, actual=[running(spec("web")), running(spec("gone"))])
    )
    assert op(operations, "commit").after == ("deploy.web.0", "deploy.other.0")
    assert op(operations, "remove.iarnet-app-web-r1-0").after == ("commit",)
    assert op(operations, "remove.iarnet-app-gone-r1-0").after == ("commit",)
    assert op(operations, "deploy.web.0").after == ()


def test_rollback_removes_in_reverse_order() -> None:
    """`web` failed after `api` and `db` had started, and the old `db` had been removed."""
    volumes = (Volume(name="data", path="/data"),)
    edges = [Edge(from_="web", to="api"), Edge(from_="api", to="db")]
    old = [spec("db", volumes=volumes), spec("api"), spec("web")]
    new = [spec("db", 2, "b", volumes=volumes), spec("api", 2, "b"), spec("web", 2, "b")]
    operations, kept = diff_instances(
        InstanceDiffInput(
            desired=[DesiredInstance(s, "p") for s in old],
            actual=[running(s) for s in (*old[1:], *new)],
            edges=edges,
            old_edges=edges,
            rolling_back=True,
        )
    )
    assert [k.component for k in kept] == ["api", "web"]
    order = list(TopologicalSorter({o.id: o.after for o in operations}).static_order())
    assert order == [*(f"remove.iarnet-app-{name}-r2-0" for name in ("web", "api", "db")), "deploy.db.0"]


def test_finished_job_does_not_block_replacement_and_stays_until_commit() -> None:
    volumes = (Volume(name="data", path="/data"),)
    done = running(spec("migrate", kind="job", volumes=volumes), state="exited", exit_code=0)
    desired = [DesiredInstance(spec("migrate", 2, "b", kind="job", volumes=volumes), "p")]
    operations, _ = diff_instances(InstanceDiffInput(desired=desired, actual=[done]))
    assert ids(operations) == ["deploy.migrate.0", "commit", f"remove.{done.name}"]


def test_host_port_holder_is_removed_first_but_after_build() -> None:
    ports = (PortBinding(port=80, host_port=8080),)
    build = BuildRequest(app="app", component="web", tree="t", build=BuildSpec(), image="b")
    operations, _ = diff_instances(
        InstanceDiffInput(
            desired=[DesiredInstance(spec("web", 2, "b", ports=ports), "p", build)],
            actual=[running(spec("web", ports=ports))],
        )
    )
    assert op(operations, "remove.iarnet-app-web-r1-0").after == ("build.web",)
    assert "remove.iarnet-app-web-r1-0" in op(operations, "deploy.web.0").after


def test_a_volume_has_one_writer() -> None:
    volumes = (Volume(name="data", path="/data"),)
    operations, _ = diff_instances(
        InstanceDiffInput(
            desired=[DesiredInstance(spec("db", 2, "b", volumes=volumes), "p")],
            actual=[running(spec("db", volumes=volumes))],
        )
    )
    assert op(operations, "deploy.db.0").after == ("remove.iarnet-app-db-r1-0",)


def test_started_is_earlier_than_healthy() -> None:
    edges = [
        Edge(from_="web", to="db", condition="started"),
        Edge(from_="api", to="db", condition="healthy"),
    ]
    desired = [DesiredInstance(spec(name), "p") for name in ("db", "web", "api")]
    operations, _ = diff_instances(InstanceDiffInput(desired=desired, actual=[], edges=edges))
    assert op(operations, "deploy.db.0").until == "started"
    assert op(operations, "deploy.web.0").after == ("deploy.db.0",)
    assert op(operations, "deploy.api.0").after == ("ready.db.0",)


def test_successful_job_is_not_rerun() -> None:
    job = spec("migrate", kind="job")
    operations, kept = diff_instances(
        InstanceDiffInput(desired=[DesiredInstance(job, "p")], actual=[running(job, state="exited", exit_code=0)])
    )
    assert operations == ()
    assert kept
    operations, _ = diff_instances(
        InstanceDiffInput(desired=[DesiredInstance(job, "p")], actual=[running(job, state="exited", exit_code=1)])
    )
    assert op(operations, "deploy.migrate.0").until == "completed"


def test_scale_down_keeps_responsive_instance() -> None:
    two = [running(spec("web", replica=replica)) for replica in (0, 1)]
    one = [DesiredInstance(spec("web", 2), "p")]
    operations, _ = diff_instances(InstanceDiffInput(desired=one, actual=two, suspended={two[1].name}))
    assert ids(operations) == ["remove.iarnet-app-web-r1-1"]
    operations, kept = diff_instances(InstanceDiffInput(desired=one, actual=two, suspended={two[0].name}))
    assert (op(operations, "deploy.web.0").reason, kept) == ("not responding", ())
    assert op(operations, "commit").after == ("deploy.web.0",)
    assert all(op(operations, f"remove.{instance.name}").after == ("commit",) for instance in two)


def test_stop_removes_dependents_first() -> None:
    edges = [Edge(from_="web", to="api"), Edge(from_="api", to="db")]
    actual = [running(spec(name)) for name in ("db", "api", "web")]
    operations, _ = diff_instances(InstanceDiffInput(desired=[], actual=actual, old_edges=edges, release={"p": ()}))
    order = list(TopologicalSorter({o.id: o.after for o in operations}).static_order())
    assert order == [
        "remove.iarnet-app-web-r1-0",
        "remove.iarnet-app-api-r1-0",
        "remove.iarnet-app-db-r1-0",
        "release.p",
    ]


def test_an_unreachable_provider_is_not_called() -> None:
    operations, _ = diff_instances(
        InstanceDiffInput(
            desired=[DesiredInstance(spec("web", 2), "q")], actual=[running(spec("web"), "p")], unreachable={"p"}
        )
    )
    assert ids(operations) == ["deploy.web.0"]


def test_scope_leaves_other_components_unchanged() -> None:
    desired = [DesiredInstance(spec("web", 2, "b"), "p")]
    actual = [running(spec("web")), running(spec("api"))]
    operations, kept = diff_instances(InstanceDiffInput(desired=desired, actual=actual, scope={"web"}))
    assert {o.component for o in operations} == {"web", ""}, "the commit operation has no component"
    assert [k.component for k in kept] == ["api"]


NAMES = ["a", "b", "c", "d", "e"]


@dataclass(frozen=True)
class Release:
    """A change from the instances `before` to those that `state` desires."""

    before: list[DesiredInstance]
    state: InstanceDiffInput


@st.composite
def releases(draw: st.DrawFn) -> Release:
    def some_edges() -> list[Edge]:
        order = draw(st.permutations(NAMES))
        pairs = [(x, y) for i, x in enumerate(order) for y in order[:i]]
        chosen = draw(st.lists(st.sampled_from(pairs), max_size=6, unique=True))
        return [Edge(from_=x, to=y, condition=draw(st.sampled_from(["started", "healthy"]))) for x, y in chosen]

    def some_specs(revision: int) -> list[InstanceSpec]:
        specs = []
        for name in draw(st.lists(st.sampled_from(NAMES), unique=True)):
            image = draw(st.sampled_from(["x", "y"]))
            volumes = (Volume(name="data", path="/data"),) if draw(st.booleans()) else ()
            specs += [
                spec(name, revision, image, replica, volumes=volumes)
                for replica in range(1 if volumes else draw(st.integers(1, 3)))
            ]
        return specs

    build = draw(st.booleans())
    desired = [
        DesiredInstance(
            s,
            draw(st.sampled_from(["p", "q"])),
            BuildRequest(app="app", component=s.component, tree="t", build=BuildSpec(), image=s.image)
            if build
            else None,
        )
        for s in some_specs(2)
    ]
    before = [DesiredInstance(s, draw(st.sampled_from(["p", "q"]))) for s in some_specs(1)]
    # Some instances were never confirmed by a successful change.
    actual = [running(w.spec, w.provider_id, epoch=draw(st.sampled_from([0, 1]))) for w in before]
    suspended = [i.name for i in actual if draw(st.booleans())]
    return Release(
        before,
        InstanceDiffInput(
            desired=desired, actual=actual, edges=some_edges(), old_edges=some_edges(), suspended=suspended
        ),
    )


class PlanSimulation:
    """Simulates up to `steps` operations of a plan in a random valid order."""

    def __init__(self, state: InstanceDiffInput, rng: random.Random, steps: int = 1000) -> None:
        self.operations, self.kept = diff_instances(state)
        self._by_id = {o.id: o for o in self.operations}
        assert len(self._by_id) == len(self.operations)
        self.instances = {(i.provider_id, i.name): i for i in state.actual}
        sorter = TopologicalSorter({o.id: o.after for o in self.operations})
        sorter.prepare()
        ready: list[str] = []
        while sorter.is_active() and steps:
            steps -= 1
            ready += sorter.get_ready()
            rng.shuffle(ready)
            operation = self._by_id[ready.pop()]
            self._apply(operation)
            sorter.done(operation.id)

    def _apply(self, operation: Operation) -> None:
        if operation.kind == "remove":
            del self.instances[(operation.provider_id, operation.instance)]
        if operation.kind == "deploy":
            assert operation.spec
            if operation.spec.volumes:
                at = operation.provider_id, operation.instance
                here = [i for key, i in self.instances.items() if key[0] == at[0] and key != at]
                assert operation.component not in {i.component for i in here}, "two writers of one volume"
            instance = running(operation.spec, operation.provider_id)
            self.instances[(operation.provider_id, operation.instance)] = instance

    @property
    def final(self) -> list[tuple[str, int, str, str]]:
        return sorted((i.component, i.replica, p, i.spec_hash) for (p, _), i in self.instances.items())

    def before(self, ids: set[str]) -> set[str]:
        """Return the operations that must have finished before the last of `ids` starts, in every order."""
        found: set[str] = set()
        left = [need for id in ids for need in self._by_id[id].after]
        while left:
            if (id := left.pop()) not in found:
                found.add(id)
                left += self._by_id[id].after
        return found


def summarize(desired: Sequence[DesiredInstance]) -> list[tuple[str, int, str, str]]:
    return sorted((w.spec.component, w.spec.replica, w.provider_id, w.spec.spec_hash) for w in desired)


def assert_no_downtime(simulation: PlanSimulation, state: InstanceDiffInput) -> None:
    """Assert that a desired component that was responsive has a healthy instance at every step of every order.

    The worst case is when its removals have started and only their prerequisites are done. Components whose instances
    cannot overlap are exempt.
    """
    removals = [o for o in simulation.operations if o.kind == "remove" and o.instance not in state.suspended]
    for name in {w.spec.component for w in state.desired} & {o.component for o in removals}:
        if name in {k.component for k in simulation.kept if k.instance not in state.suspended} or any(
            o.hold for o in removals if o.component == name
        ):
            continue
        ended = simulation.before({o.id for o in removals if o.component == name})
        healthy = {o.id for o in simulation.operations if o.component == name and o.spec and o.until == "healthy"}
        assert ended & healthy, f"{name} would have no healthy instance"


@given(releases(), st.randoms(use_true_random=False))
def test_every_valid_order_reaches_desired_state(release: Release, rng: random.Random) -> None:
    simulation = PlanSimulation(release.state, rng)
    assert simulation.final == summarize(release.state.desired)
    assert {k.instance for k in simulation.kept} <= {i.name for i in release.state.actual}


@given(releases())
def test_last_healthy_instance_is_never_removed_first(release: Release) -> None:
    assert_no_downtime(PlanSimulation(release.state, random.Random(0)), release.state)


@given(releases(), st.randoms(use_true_random=False), st.integers(0, 30))
def test_rollback_from_any_step_restores_previous_state(release: Release, rng: random.Random, steps: int) -> None:
    forward = PlanSimulation(release.state, rng, steps)
    rollback = InstanceDiffInput(
        desired=release.before,
        actual=list(forward.instances.values()),
        edges=release.state.old_edges,
        old_edges=release.state.edges,
        rolling_back=True,
    )
    simulation = PlanSimulation(rollback, rng)
    assert simulation.final == summarize(release.before)
    assert_no_downtime(simulation, rollback)


def test_replicas_with_image_volumes_stop_before_their_successors_one_at_a_time() -> None:
    old = [running(spec("db", replica=n)).model_copy(update={"volumes": (f"db/image.{n}.data-0",)}) for n in range(3)]
    desired = [DesiredInstance(spec("db", 2, "b", replica=n), "p") for n in range(2)]
    operations, _ = diff_instances(InstanceDiffInput(desired=desired, actual=old))
    order = TopologicalSorter({each.id: each.after for each in operations}).static_order()
    first, second, surplus = (f"remove.{instance.name}" for instance in old)
    assert list(order) == [first, "deploy.db.0", second, "deploy.db.1", "commit", surplus]
    assert op(operations, second).after == ("deploy.db.0",)


def test_namesake_on_another_provider_does_not_stand_in_for_the_holder_of_a_volume() -> None:
    volumes = (Volume(name="data", path="/data"),)
    old, new = spec("db", volumes=volumes), spec("db", 2, "b", volumes=volumes)
    actual = [running(old), running(old, "peer", "lost")]
    operations, _ = diff_instances(InstanceDiffInput(desired=[DesiredInstance(new, "p")], actual=actual))
    by_id = {operation.id: operation for operation in operations}
    assert len(by_id) == len(operations)
    assert [(by_id[id].kind, by_id[id].provider_id) for id in by_id["deploy.db.0"].after] == [("remove", "p")]
