"""A tree as files, for an analyser that reads folders."""

from pathlib import Path

from iarnet.analysis_service.temp_dirs import write_out
from iarnet.models.source import GitSource
from iarnet.sources.git import GitSources
from tests.e2e.repository import repository


async def test_links_are_there_that_stay_inside(tmp_path: Path) -> None:
    code = repository(tmp_path / "code").write("main.py", "print()\n")
    (code.path / "inside").symlink_to("main.py")
    (code.path / "outside").symlink_to("/etc/passwd")
    code.commit()
    git, sources = GitSource(url=code.url), GitSources(tmp_path / "objects", allow_file=True)
    source = await sources.fetch("shop", git, await sources.resolve(git))
    written = tmp_path / "written"
    written.mkdir()
    await write_out(sources, "shop", source.tree, "", written)
    assert {each.name for each in written.iterdir()} == {"main.py", "inside"}
    assert (written / "inside").read_text() == "print()\n"
