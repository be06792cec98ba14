"""Files that code calls by another name than they have."""

from itertools import pairwise

from iarnet.analysis.engine import analyze
from iarnet.analysis.memory import MemoryTree

EXPRESS = '{"dependencies": {"express": "4"}}'
SERVER = "const users = require('./Routes/Users')\nrequire('express')().listen(3000)\n"


def copied(files: dict[str, str]) -> str:
    """The line after the one that copies the sources."""
    [component] = analyze(MemoryTree(files)).components
    assert component.build
    lines = (component.build.dockerfile_inline or "").split("\n")
    return next(after for line, after in pairwise(lines) if line.endswith(" . ."))


def test_a_file_in_other_letters_has_both_names() -> None:
    files = {"package.json": EXPRESS, "server.js": SERVER, "routes/users.js": "module.exports = 1\n"}
    assert copied(files) == "RUN mkdir -p Routes && ln -s ../routes/users.js Routes/Users.js"


def test_what_is_there_as_it_is_called_needs_no_other_name() -> None:
    files = {"package.json": EXPRESS, "server.js": SERVER, "Routes/Users/index.js": "", "routes/users.js": ""}
    assert not copied(files).startswith("RUN")


def test_windows_reads_backslashes() -> None:
    files = {
        "index.php": "<?php require_once 'lib\\\\Page.php'; include 'lib/page.php';\n",
        "lib/page.php": "<?php\n",
    }
    assert copied(files) == r"RUN ln -s lib/page.php 'lib\Page.php'"
