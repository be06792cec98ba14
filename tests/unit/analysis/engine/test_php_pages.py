"""Pages of PHP in a folder that need those beside it."""

import pytest

from iarnet.analysis.engine import analyze
from iarnet.analysis.memory import MemoryTree

BESIDE = {"php/db.php": "<?php $db = new mysqli('localhost', 'root', '', 'jobs');\n", "css/style.css": "a {}\n"}


@pytest.mark.parametrize(
    ("page", "shown", "led"),
    [
        ("<?php require_once '../php/db.php'; ?><link href='/css/style.css'>", "/app", True),
        ("<?php require_once '../php/db.php'; ?><a href='more.php'>", "/app/main", False),
    ],
)
def test_the_whole_is_served_from_where_their_links_begin(page: str, shown: str, led: bool) -> None:
    components = analyze(MemoryTree({**BESIDE, "main/index.php": page})).components
    web = next(component for component in components if component.build)
    recipe = (web.build.dockerfile_inline if web.build else None) or ""
    assert [component.kind for component in components] == ["web", "database"]
    assert f"s!/var/www/html!{shown}!g" in recipe
    assert ("RedirectMatch ^/$ /main/" in recipe) == led


def test_a_file_that_no_clone_has_is_told() -> None:
    page = "<?php require __DIR__ . '/config/login.php'; include 'parts/Head.php'; require 'vendor/autoload.php';"
    page += " if (file_exists('down.php')) { require 'down.php'; }"
    [warning] = analyze(MemoryTree({"index.php": page, "other/Head.php": "<?php"})).warnings
    assert (warning.code, warning.file, warning.line) == ("missing-file", "index.php", 1)
    assert "index.php includes config/login.php" in warning.message


def test_a_database_in_a_comment_is_only_an_example() -> None:
    lines = ["dsn = 'sqlite:notes'", ";dsn = 'mysql:host=localhost;dbname=notes'", " * 'pgsql:host=localhost'"]
    names = [c.name for c in analyze(MemoryTree({"index.php": "<?php\n" + "\n".join(lines)})).components]
    assert names == ["web"]
