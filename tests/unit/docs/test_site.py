"""The documentation site builds in strict mode, and needs no other host."""

import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[3]
EXTERNAL_ASSET = re.compile(r"""<(?:script|link|img|iframe)\b[^>]*\b(?:src|href)="(?:https?:)?//[^"]*""")


def build_site(config: Path, site: Path) -> subprocess.CompletedProcess[str]:
    command = [sys.executable, "-m", "mkdocs", "build", f"--config-file={config}", f"--site-dir={site}"]
    return subprocess.run(command, capture_output=True, text=True, timeout=280, check=False)


@pytest.fixture(scope="module")
def site(tmp_path_factory: pytest.TempPathFactory) -> Path:
    done = build_site(ROOT / "mkdocs.yml", site := tmp_path_factory.mktemp("site"))
    assert done.returncode == 0, done.stderr
    return site


def test_pages_load_nothing_from_another_host(site: Path) -> None:
    pages = [page.read_text() for page in site.rglob("*.html")]
    assert len(pages) > 200
    assert [asset for page in pages for asset in EXTERNAL_ASSET.findall(page)] == []
    assert not any('class="mermaid"' in page for page in pages), "the theme would download Mermaid"


def test_links_reach_files_outside_of_docs(site: Path) -> None:
    assert 'href="repository/SECURITY.html#open-gaps"' in (site / "features.html").read_text()
    assert 'href="../how-to/existing-temporal.html"' in (site / "repository" / "SECURITY.html").read_text()
    assert "ExchangePeers" in (site / "repository" / "proto" / "peer.proto.html").read_text()


def test_pipe_in_a_table_is_not_escaped(site: Path) -> None:
    assert "<code>iarnet deploy APP|URL</code>" in (site / "cli.html").read_text()


def test_unlisted_page_and_broken_links_fail_the_build(tmp_path: Path) -> None:
    (tmp_path / "docs").mkdir()
    (tmp_path / "tools" / "setup").mkdir(parents=True)
    shutil.copy(ROOT / "tools" / "setup" / "docs_site.py", tmp_path / "tools" / "setup")
    config = (ROOT / "mkdocs.yml").read_text().partition("\nnav:")[0]
    (tmp_path / "mkdocs.yml").write_text(f"{config}\nnav: [index.md]\n")
    (tmp_path / "NOTES.md").write_text("# Notes\n\n## `a.b`: c & d\n")
    (tmp_path / "docs" / "unlisted.md").write_text("# Unlisted\n")
    (tmp_path / "docs" / "index.md").write_text("[1](../NOTES.md#ab-c--d) [2](../NOTES.md#absent) [3](../gone.py)\n")

    done = build_site(tmp_path / "mkdocs.yml", tmp_path / "site")

    assert (done.returncode, "3 warnings" in done.stdout + done.stderr) == (1, True), done.stderr
    assert [problem for problem in ("unlisted.md", "#absent", "gone.py") if problem not in done.stderr] == []


def test_home_page_links_every_guide_in_the_navigation() -> None:
    guides = re.findall(r"^ +- (how-to/\S+)$", (ROOT / "mkdocs.yml").read_text(), re.MULTILINE)
    assert len(guides) > 50
    assert re.findall(r"\]\((how-to/\S+)\)", (ROOT / "docs" / "index.md").read_text()) == guides
