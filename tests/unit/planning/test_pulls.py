"""An image is there before anything waits for it, or has gone for it."""

from collections.abc import Sequence

from iarnet.models.component import Build, Volume
from iarnet.models.edge import Edge
from iarnet.models.image import BuildRequest
from iarnet.models.instance import Instance
from iarnet.planning.diff import Wanted, World, diff
from iarnet.planning.pulls import with_pulls
from tests.unit.planning.test_diff import running, spec

DATA = (Volume(name="data", path="/data"),)
NEEDS = (Edge(from_="web", to="db"),)


def planned(*wanted: Wanted, actual: Sequence[Instance] = (), builders: Sequence[str] = ()) -> dict[str, set[str]]:
    edges = NEEDS if len(wanted) > 1 else ()
    operations, _ = diff(World(wanted=wanted, actual=actual, edges=edges))
    return {op.id: {*op.after} for op in with_pulls(operations, actual, builders)}


def test_what_has_to_wait_gets_its_image_meanwhile() -> None:
    assert planned(Wanted(spec("db", image="db"), "p"), Wanted(spec("web", image="web"), "p")) == {
        "pull.web": set(),
        "deploy.db.0": set(),
        "deploy.web.0": {"deploy.db.0", "pull.web"},
    }


def test_what_gives_way_goes_when_the_image_of_its_successor_is_there() -> None:
    old = running(spec("db", 1, image="db:1", volumes=DATA)).model_copy(update={"image": "db:1"})
    found = planned(Wanted(spec("db", 2, image="db:2", volumes=DATA), "p"), actual=[old])
    assert (found["pull.db"], found[f"remove.{old.name}"]) == (set(), {"pull.db"})


def test_what_runs_there_is_there() -> None:
    old = running(spec("db", 1, image="db", volumes=DATA)).model_copy(update={"image": "db"})
    assert "pull.db" not in planned(Wanted(spec("db", 2, image="db", volumes=DATA, user="other"), "p"), actual=[old])


def test_what_is_built_is_carried_behind_its_build_unless_it_is_built_there() -> None:
    build = BuildRequest(app="app", component="web", tree="t", build=Build(dockerfile="Dockerfile"), image="web")
    wanted = Wanted(spec("db", image="db"), "p"), Wanted(spec("web", image="web"), "p", build)
    assert planned(*wanted)["pull.web"] == {"build.web"}
    assert "pull.web" not in planned(*wanted, builders=["p"])
