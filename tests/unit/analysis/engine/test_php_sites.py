"""PHP sites in a subdirectory that include files from sibling directories."""

import pytest

from iarnet.analysis.engine import analyze
from iarnet.analysis.in_memory_source_tree import InMemorySourceTree

SIBLINGS = {"php/db.php": "<?php $db = new mysqli('localhost', 'root', '', 'jobs');\n", "css/style.css": "a {}\n"}


@pytest.mark.parametrize(
    ("page", "document_root", "redirects"),
    [
        ("<?php require_once '../php/db.php'; ?><link href='/css/style.css'>", "/app", True),
        ("<?php require_once '../php/db.php'; ?><a href='more.php'>", "/app/main", False),
    ],
)
def test_document_root_follows_the_links(page: str, document_root: str, redirects: bool) -> None:
    components = analyze(InMemorySourceTree({**SIBLINGS, "main/index.php": page})).components
    web = next(component for component in components if component.build)
    dockerfile = (web.build.dockerfile_inline if web.build else None) or ""
    assert [component.kind for component in components] == ["web", "database"]
    assert f"s!/var/www/html!{document_root}!g" in dockerfile
    assert ("RedirectMatch ^/$ /main/" in dockerfile) == redirects


def test_warns_about_missing_include() -> None:
    page = "<?php require __DIR__ . '/config/login.php'; include 'parts/Head.php'; require 'vendor/autoload.php';"
    page += " if (file_exists('down.php')) { require 'down.php'; }"
    [warning] = analyze(InMemorySourceTree({"index.php": page, "other/Head.php": "<?php"})).warnings
    assert (warning.code, warning.file, warning.line) == ("missing-file", "index.php", 1)
    assert "index.php includes config/login.php" in warning.message


def test_ignores_commented_out_database() -> None:
    lines = ["dsn = 'sqlite:notes'", ";dsn = 'mysql:host=localhost;dbname=notes'", " * 'pgsql:host=localhost'"]
    names = [c.name for c in analyze(InMemorySourceTree({"index.php": "<?php\n" + "\n".join(lines)})).components]
    assert names == ["web"]
