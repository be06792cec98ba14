"""Listing, reading and searching files within the limits."""

from iarnet.analysis.base import GrepMatch
from iarnet.analysis.engine import analyze
from iarnet.analysis.in_memory_source_tree import InMemorySourceTree
from iarnet.analysis.repo_files import CachedRepoFiles, decode_text

TREE = InMemorySourceTree(
    {
        "a.py": "x = 1\ny = 2 # x = 3\n",
        "src/b.py": "x = 4\n",
        "src/deep/c.js": "x = 5\n",
        "src-more/d.py": "",
        "node_modules/e.py": "x = 6\n",
        "src/vendor/modules.txt": "m",
    }
)


def test_generated_directories_are_readable_but_not_listed() -> None:
    files = CachedRepoFiles(TREE)
    assert files.paths() == ["a.py", "src-more/d.py", "src/b.py", "src/deep/c.js"]
    assert files.exists("src/vendor/modules.txt")
    assert files.text("src/vendor/modules.txt") == "m"


def test_paths_by_root_and_depth() -> None:
    files = CachedRepoFiles(TREE)
    assert files.paths("src") == ["src/b.py", "src/deep/c.js"]
    assert files.paths("src", depth=1) == ["src/b.py"]
    assert files.paths(depth=1) == ["a.py"]
    assert files.paths("nowhere") == []


def test_grep_finds_every_match_with_its_line() -> None:
    found = list(CachedRepoFiles(TREE).grep(r"x = (\d)", suffixes=(".py",)))
    assert found == [
        GrepMatch("a.py", 1, "x = 1", ("1",), "a.py"),
        GrepMatch("a.py", 2, "y = 2 # x = 3", ("3",), "a.py"),
        GrepMatch("src/b.py", 1, "x = 4", ("4",), "src/b.py"),
    ]


def test_grep_searches_only_lines_that_contain_a_literal() -> None:
    files = CachedRepoFiles(InMemorySourceTree({"a.py": "b1\nc2\na3 b4\n", "b.py": "c5\n"}))
    found = files.grep(r"\w(\d)", literals=("a", "b"))
    assert [(match.line, match.groups) for match in found] == [(1, ("1",)), (3, ("3",)), (3, ("4",))]


def test_grep_skips_huge_lines_and_files() -> None:
    files = CachedRepoFiles(
        InMemorySourceTree({"a.js": "needle" + "x" * 3000 + "\nneedle\n", "b.js": "needle\n" + " " * 400_000})
    )
    assert [(match.path, match.line) for match in files.grep("needle")] == [("a.js", 2)]


def test_lines_are_counted_as_editors_do() -> None:
    files = CachedRepoFiles(InMemorySourceTree({"a.py": "one\r\ntwo\u2028still two\nthree\x0c\nneedle\r\n"}))
    assert [(match.line, match.text) for match in files.grep("needle$")] == [(4, "needle")]


def test_stops_reading_when_budget_is_spent() -> None:
    files = CachedRepoFiles(InMemorySourceTree({"a": "1234", "b": "5678", "c": "9"}), budget=5)
    assert [files.text(name) for name in "abc"] == ["1234", "5678", None]
    assert files.exhausted
    assert files.text("a") == "1234"


def test_decodes_text_and_rejects_binary() -> None:
    assert decode_text(b"\xef\xbb\xbfhi") == "hi"
    assert decode_text("hä".encode("utf-16")) == "hä"
    assert decode_text(b"h\xff") == "h�"
    assert decode_text(b"\x7fELF\x00") is None
    assert CachedRepoFiles(TREE).text("nothing") is None


def test_grep_prefers_shallow_files_in_huge_directory() -> None:
    many = {f"a/b/{number}.py": "needle" for number in range(3000)}
    found = list(CachedRepoFiles(InMemorySourceTree(many | {"z.py": "needle"})).grep("needle"))
    assert len(found) == 2000
    assert found[-1].path == "z.py"


def test_lists_nested_directories_to_a_depth() -> None:
    files = CachedRepoFiles(
        InMemorySourceTree(dict.fromkeys(("a.txt", "b/c.txt", "b/d/e/f.txt", "b-2/g.txt", "node_modules/h.js"), ""))
    )
    assert files.paths(depth=1) == ["a.txt"]
    assert files.paths(depth=2) == ["a.txt", "b-2/g.txt", "b/c.txt"]
    assert files.paths("b", 2) == ["b/c.txt"]
    assert files.paths("b/d", 2) == ["b/d/e/f.txt"]
    assert files.paths("b") == ["b/c.txt", "b/d/e/f.txt"]
    assert files.paths("none", 3) == []
    assert files.paths(depth=9) == files.paths()


def test_prefers_directories_with_a_manifest_when_there_are_too_many() -> None:
    tree = {f"a{n}/x.txt": "" for n in range(400)} | {
        "z/go.mod": "module z\n",
        "z/main.go": "package main\nfunc main() {\n}\n",
    }
    assert [component.root for component in analyze(InMemorySourceTree(tree)).components] == ["z"]
