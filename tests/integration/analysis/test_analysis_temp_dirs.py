"""Extraction of a Git tree into a directory, for analyzers that read from disk."""

from pathlib import Path

from iarnet.analysis.service.temp_dirs import extract_git_tree
from iarnet.models.source import GitSource
from iarnet.sources.git import GitSourceStore
from tests.support.node.repository import repository


async def test_extracts_only_symlinks_that_stay_inside(tmp_path: Path) -> None:
    code = repository(tmp_path / "code").write("main.py", "print()\n")
    (code.path / "inside").symlink_to("main.py")
    (code.path / "outside").symlink_to("/etc/passwd")
    code.commit()
    git, sources = GitSource(url=code.url), GitSourceStore(tmp_path / "objects", allow_file=True)
    source = await sources.fetch("shop", git, await sources.resolve(git))
    checkout = tmp_path / "checkout"
    checkout.mkdir()
    await extract_git_tree(sources, "shop", source.tree, "", checkout)
    assert {each.name for each in checkout.iterdir()} == {"main.py", "inside"}
    assert (checkout / "inside").read_text() == "print()\n"
