"""Generated sources."""

from pathlib import Path

from iarnet.models.source import GitSource, SourceSnapshot
from iarnet.sources.git import GitSourceStore


async def test_another_worker_derives_the_same_commit(tmp_path: Path) -> None:
    git = GitSource(url="resource:main", declaration="components: {café: {}}\n")
    first = GitSourceStore(tmp_path / "first")
    snapshot = await first.fetch("main", git, await first.resolve(git))

    async def recall(app: str, tree: str) -> SourceSnapshot:
        return SourceSnapshot.model_validate_json(snapshot.model_dump_json())

    tree = await GitSourceStore(tmp_path / "second", recall=recall).tree("main", snapshot.tree)
    try:
        assert (tree.paths(), tree.read("iarnet.yaml")) == (["iarnet.yaml"], git.declaration.encode())
    finally:
        tree.close()
