"""Images are pulled while their instances wait, and before conflicting instances are removed."""

from collections.abc import Sequence

from iarnet.models.component import BuildSpec, Volume
from iarnet.models.edge import Edge
from iarnet.models.image import BuildRequest
from iarnet.models.instance import Instance
from iarnet.planning.diff import DesiredInstance, InstanceDiffInput, diff_instances
from iarnet.planning.image_pulls import add_image_pull_operations
from tests.unit.planning.test_diff import running, spec

DATA = (Volume(name="data", path="/data"),)
NEEDS = (Edge(from_="web", to="db"),)


def plan_dependencies(
    *wanted: DesiredInstance, actual: Sequence[Instance] = (), builders: Sequence[str] = ()
) -> dict[str, set[str]]:
    edges = NEEDS if len(wanted) > 1 else ()
    operations, _ = diff_instances(InstanceDiffInput(desired=wanted, actual=actual, edges=edges))
    return {op.id: {*op.after} for op in add_image_pull_operations(operations, actual, builders)}


def test_pulls_image_while_instance_waits() -> None:
    assert plan_dependencies(
        DesiredInstance(spec("db", image="db"), "p"), DesiredInstance(spec("web", image="web"), "p")
    ) == {
        "pull.web": set(),
        "deploy.db.0": set(),
        "deploy.web.0": {"deploy.db.0", "pull.web"},
    }


def test_conflicting_instance_is_removed_after_pull() -> None:
    old = running(spec("db", 1, image="db:1", volumes=DATA)).model_copy(update={"image": "db:1"})
    found = plan_dependencies(DesiredInstance(spec("db", 2, image="db:2", volumes=DATA), "p"), actual=[old])
    assert (found["pull.db"], found[f"remove.{old.name}"]) == (set(), {"pull.db"})


def test_no_pull_for_image_in_use() -> None:
    old = running(spec("db", 1, image="db", volumes=DATA)).model_copy(update={"image": "db"})
    assert "pull.db" not in plan_dependencies(
        DesiredInstance(spec("db", 2, image="db", volumes=DATA, user="other"), "p"), actual=[old]
    )


def test_built_image_is_transferred_after_build_unless_built_on_provider() -> None:
    build = BuildRequest(app="app", component="web", tree="t", build=BuildSpec(dockerfile="Dockerfile"), image="web")
    wanted = DesiredInstance(spec("db", image="db"), "p"), DesiredInstance(spec("web", image="web"), "p", build)
    assert plan_dependencies(*wanted)["pull.web"] == {"build.web"}
    assert "pull.web" not in plan_dependencies(*wanted, builders=["p"])
