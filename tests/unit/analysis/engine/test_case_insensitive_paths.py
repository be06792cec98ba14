"""File references that differ from the actual path in case or separator."""

from itertools import pairwise

from iarnet.analysis.engine import analyze
from iarnet.analysis.in_memory_source_tree import InMemorySourceTree

EXPRESS = '{"dependencies": {"express": "4"}}'
SERVER = "const users = require('./Routes/Users')\nrequire('express')().listen(3000)\n"


def line_after_copy(files: dict[str, str]) -> str:
    """Return the Dockerfile line that follows the `COPY` of the sources."""
    [component] = analyze(InMemorySourceTree(files)).components
    assert component.build
    lines = (component.build.dockerfile_inline or "").split("\n")
    return next(after for line, after in pairwise(lines) if line.endswith(" . ."))


def test_links_miscased_file() -> None:
    files = {"package.json": EXPRESS, "server.js": SERVER, "routes/users.js": "module.exports = 1\n"}
    assert line_after_copy(files) == "RUN mkdir -p Routes && ln -s ../routes/users.js Routes/Users.js"


def test_correct_reference_needs_no_link() -> None:
    files = {"package.json": EXPRESS, "server.js": SERVER, "Routes/Users/index.js": "", "routes/users.js": ""}
    assert not line_after_copy(files).startswith("RUN")


def test_links_path_with_backslashes() -> None:
    files = {
        "index.php": "<?php require_once 'lib\\\\Page.php'; include 'lib/page.php';\n",
        "lib/page.php": "<?php\n",
    }
    assert line_after_copy(files) == r"RUN ln -s lib/page.php 'lib\Page.php'"
