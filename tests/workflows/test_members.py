"""The members of a replicated resource are placed, started, replaced and removed so that no commit is lost."""

from pathlib import Path

from temporalio.client import Client

from iarnet.data.resources.members import MemberReplacer
from iarnet.models.move import MOVE_WORKFLOW, MoveRequest
from iarnet.models.workflow_io import ChangeRequest
from tests.workflows.member_harness import CATALOG, MemberHarness, run_member_harness
from tests.workflows.move_harness import APP
from tests.workflows.release_harness import clock

THREE = ["member-1", "member-2", "member-3"]
STARTS = [f"start {name}" for name in THREE]


def list_replaced(log: list[str]) -> list[str]:
    """Return the members that a log replaces, each completely and before the next."""
    names = [entry.split()[1] for entry in log if entry.startswith("step-down")]
    assert log == [f"{step} {name}" for name in names for step in ("step-down", "remove", "start", "wait")]
    return names


async def get_status(harness: MemberHarness) -> str:
    return (await harness.store.apps.get(APP)).status


async def test_database_grows_changes_and_shrinks_with_its_data(client: Client, tmp_path: Path) -> None:
    async with run_member_harness(client, tmp_path, "ab") as harness:
        assert await harness.create() is None
        home = harness.locations["server"]
        assert "needs 3 machines, one for each member, but only 2 can" in str(await harness.set(replicas=3))
        assert (harness.log, await get_status(harness)) == ([], "running")
        for id in "cde":
            await harness.add_machine(id)

        assert await harness.set(replicas=3) is None
        assert (harness.log[0], sorted(harness.log[1:4]), harness.log[4:]) == ("remove server", STARTS, ["wait"])
        assert (harness.locations["member-1"], harness.get_volume("member-1")) == (home, "server/data")
        assert len({*harness.locations.values()}) == 3
        assert "member-" not in await harness.list_notes()
        assert await harness.set(replace_after="1h") is None
        assert harness.log == ["wait"]
        assert "only while it has one replica" in str(await harness.set(version="17"))

        assert await harness.set(replicas=5) is None
        assert sorted(list_replaced(harness.log[:12])) == THREE
        assert (sorted(harness.log[12:14]), harness.log[14:]) == (["start member-4", "start member-5"], ["wait"])
        assert len({*harness.locations.values()}) == 5

        assert await harness.set(replicas=3) is None
        leaving = [f"{step} member-{n}" for n in (5, 4) for step in ("leave", "remove")]
        assert harness.log[:5] == [f"wait {' '.join(THREE)}", *leaving]
        assert sorted(list_replaced(harness.log[5:-1])) == THREE

        harness.primary, home = "member-2", harness.locations["member-2"]
        assert await harness.set(replicas=1) is None
        assert (harness.log[0], harness.log[3:]) == ("promote member-2", ["remove member-2", "start server"])
        assert (harness.locations, harness.get_volume("server")) == ({"server": home}, "member-2/data")
        kept = {each.key for each in await harness.store.volumes.list(APP)}
        assert len(kept) == 5
        assert "no effect with one replica" in str(await harness.set(synchronous=False))

        assert await harness.set(replicas=3) is None
        volumes = [harness.get_volume(name) for name in THREE]
        assert volumes[0] == "member-2/data"
        assert kept.isdisjoint(volumes[1:])

        assert await harness.change("delete") is None
        assert sorted(harness.log) == [f"remove {name}" for name in THREE]
        assert "is that of 3 members" in str(await harness.set(replicas=1))
        assert await harness.set(replicas=3) is None
        assert [harness.get_volume(name) for name in THREE] == volumes


async def test_failed_changes_leave_the_database_as_it_was(client: Client, tmp_path: Path) -> None:
    async with run_member_harness(client, tmp_path, "abc") as harness:
        assert await harness.create() is None
        single = harness.locations
        harness.failing, harness.primary = {"wait"}, "member-3"
        assert "The test says so." in str(await harness.set(replicas=3))
        assert (harness.log[5], harness.log[-2:]) == ("promote member-1", ["remove member-1", "start server"])
        assert (harness.locations, harness.get_volume("server")) == (single, "server/data")
        assert (await harness.store.resources.get(APP)).settings["replicas"] == 1

        assert await harness.set(replicas=3) is None
        members = harness.locations
        harness.failing = {f"step-down {name}" for name in THREE}
        assert await harness.set(memory="1Gi") is not None
        assert [entry.split()[0] for entry in harness.log] == ["step-down"]

        harness.failing = {"wait member-2"}
        assert await harness.set(memory="1Gi") is not None
        changed = list_replaced(harness.log[:-1])
        assert changed[: len(changed) // 2][-1] == "member-2"
        assert changed == changed[::-1]

        harness.failing = {"promote member-3"}
        assert await harness.set(replicas=1) is not None
        assert harness.log == ["promote member-3"]
        assert (harness.locations, await get_status(harness)) == (members, "running")


async def test_majority_starts_and_a_survivor_recovers(client: Client, tmp_path: Path) -> None:
    async with run_member_harness(client, tmp_path, "abc") as harness:
        assert await harness.create(replicas=3) is None
        assert await harness.change("restart", restart=("server",)) is None
        assert sorted(list_replaced(harness.log[:-1])) == THREE
        lost = harness.locations["member-1"]
        assert await harness.change("stop") is None
        assert sorted(harness.log) == [f"remove {name}" for name in THREE]
        await harness.lose(lost)

        assert await harness.change("start") is None
        assert (sorted(harness.log[:2]), harness.log[2:]) == (STARTS[1:], ["wait member-2 member-3"])
        assert await get_status(harness) == "degraded"

        await harness.lose(harness.locations["member-2"])
        harness.primary = None
        assert await harness.change("heal") is None
        assert harness.log == []
        assert "--replicas 1 --force" in str(await harness.set(force=True))
        assert "--replicas 1 --force" in str(await harness.set(replicas=1))
        assert harness.log == []
        assert await harness.set(replicas=1, force=True) is None
        assert harness.log == ["remove member-3", "start server"]
        assert harness.get_volume("server") == "member-3/data"
        assert "member-3, which may lack the latest commits" in await harness.list_notes()


async def test_member_moves_and_a_lost_one_is_replaced(client: Client, tmp_path: Path) -> None:
    async with run_member_harness(client, tmp_path, "abc") as harness:

        async def converge(request: ChangeRequest) -> bool:
            assert await harness.run("DeployApp", request) is None
            return True

        async def review() -> str:
            await replacer.review(APP)
            return max(await harness.store.events.list(APP), key=lambda event: event.id).message

        replacer = MemberReplacer(harness.store, harness.providers, CATALOG, converge, clock)
        assert await harness.create(replicas=3, replace_after="1h") is None
        first = harness.locations
        move = MoveRequest(app=APP, components=("member-1",), to=first["member-2"])
        assert "its machine already has member-2" in str(await harness.run(MOVE_WORKFLOW, move))
        await harness.add_machine("d")
        assert await harness.run(MOVE_WORKFLOW, move.model_copy(update={"to": "d"})) is None
        assert harness.log[:2] == ["step-down member-1", "remove member-1"]
        assert harness.log[-3:] == ["start member-1", "wait member-1", "wait"]

        harness.primary = "member-2"
        await harness.lose("d")
        assert "member-1 is lost" not in await review()
        assert await harness.set(replace_after="0s") is None
        await harness.store.providers.set_cordoned(first["member-1"], is_cordoned=True)
        assert "no spare machine" in await review()
        await harness.store.providers.set_cordoned(first["member-1"], is_cordoned=False)
        harness.primary = None
        assert "no writable primary" in await review()
        harness.primary = "member-2"
        assert "is replaced" in await review()
        assert (harness.log, harness.locations) == (["start member-1"], first)
        # The move has left an outdated copy on that machine.
        assert harness.get_volume("member-1") != "member-1/data"

        await harness.restore("d")
        assert await harness.change("heal") is None
        assert (harness.log, harness.locations) == (["remove member-1"], first)
        assert await get_status(harness) == "running"
