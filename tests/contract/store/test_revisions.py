"""Contract of the revision repository: source snapshots, analyses and revisions."""

import asyncio

import pytest

from iarnet.errors import Conflict
from iarnet.models.analysis import Analysis, Evidence
from iarnet.models.source import SourceEdit
from iarnet.store.sql import SqlStore
from tests.contract.store.builders import (
    COMMIT,
    GIT,
    TREE,
    ManualClock,
    component,
    revision,
    source,
)


async def test_the_newest_source_is_the_one_fetched_last(store: SqlStore, clock: ManualClock) -> None:
    await store.apps.create("shop", GIT)
    assert await store.revisions.get_source("shop") is None
    first = source(clock.now)
    clock.advance(1)
    second = source(clock.now, commit="c" * 40)
    for one in (second, first, first):
        await store.revisions.save_source(one)
    assert await store.revisions.get_source("shop") == second
    assert await store.revisions.get_source("shop", COMMIT) == first
    clock.advance(1)
    await store.revisions.save_source(source(clock.now))
    assert await store.revisions.get_source("shop") == source(clock.now)
    assert await store.revisions.find_source_by_tree("shop", TREE) == source(clock.now), (
        "the newest snapshot with that tree"
    )
    assert await store.revisions.find_source_by_tree("shop", "f" * 40) is None
    assert await store.revisions.find_source_by_tree("other", TREE) is None


async def test_the_branch_of_edits_moves_only_from_its_head(store: SqlStore, clock: ManualClock) -> None:
    await store.apps.create("shop", GIT)
    imported, parent = source(clock.now), COMMIT
    await store.revisions.save_source(imported)
    clock.advance(1)
    edit = {"edit": SourceEdit(base=COMMIT, pack="")}
    for digits in ("123", "456"):
        edits = [source(clock.now, commit=digit * 40).model_copy(update=edit) for digit in digits]
        appends = (store.revisions.append_edit(each, parent) for each in edits)
        results = await asyncio.gather(*appends, return_exceptions=True)
        assert sum(isinstance(result, Conflict) for result in results) == 2
        winner = edits[results.index(None)]
        assert await store.revisions.get_edit_head("shop") == winner
        assert [each for each in edits if await store.revisions.get_source("shop", each.commit)] == [winner]
        parent = winner.commit
    assert await store.revisions.get_source("shop") == imported, "an edit is not an import"
    with pytest.raises(Conflict):
        await store.revisions.discard_edits("shop", COMMIT)
    await store.revisions.discard_edits("shop", parent)
    assert await store.revisions.get_edit_head("shop") is None
    assert await store.revisions.get_source("shop", parent) == winner


async def test_an_analysis_is_found_by_its_tree(store: SqlStore) -> None:
    await store.apps.create("shop", GIT)
    evidence = Evidence(fact="web.port", value="80", file="Dockerfile", line=3)
    analysis = Analysis(tree=TREE, components=(component("web"),), evidence=(evidence,))
    await store.revisions.save_analysis("shop", Analysis(tree=TREE))
    await store.revisions.save_analysis("shop", analysis)
    assert await store.revisions.get_analysis("shop", TREE) == analysis
    assert await store.revisions.get_analysis("shop", "c" * 40) is None
    assert await store.revisions.get_analysis("other", TREE) is None


async def test_a_revision_never_changes(store: SqlStore, clock: ManualClock) -> None:
    await store.apps.create("shop", GIT)
    first = revision(clock.now)
    await store.revisions.save(first)
    clock.advance(1)
    await store.revisions.save(revision(clock.now))
    with pytest.raises(Conflict, match="Revision 1 of shop") as raised:
        await store.revisions.save(revision(clock.now, images={"web": "other"}))
    assert raised.value.hint
    await store.revisions.save(revision(clock.now, 2))
    assert await store.revisions.get("shop", 1) == first
    assert await store.revisions.get("shop", 3) is None
    assert [r.number for r in await store.revisions.list("shop")] == [2, 1]
    assert [r.number for r in await store.revisions.list("shop", limit=1)] == [2]
