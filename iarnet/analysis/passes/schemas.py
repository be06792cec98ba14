"""Tables of a new database that a repository has as SQL, for people to load by hand before the first start."""

import re
from collections.abc import Iterator
from posixpath import basename, dirname

from iarnet.analysis.base import Clue, Files
from iarnet.analysis.draft import Draft, Findings
from iarnet.analysis.ecosystems.migration_commands import makes_tables
from iarnet.analysis.folders import aside
from iarnet.analysis.names import component_name
from iarnet.models.container import MAX_FILE_BYTES, File

DEPTH = 4
_FOLDER = "/docker-entrypoint-initdb.d"
_GO_ON = File(name="go-on", path="/etc/mysql/conf.d/go-on.cnf", value="[mysql]\nforce\n")
"""An image gives up at the first error, and its next start has half a database that lets nobody in."""
_CODE = (
    ".py",
    ".js",
    ".mjs",
    ".cjs",
    ".ts",
    ".go",
    ".java",
    ".kt",
    ".rb",
    ".php",
    ".rs",
    ".cs",
    ".yml",
    ".properties",
)
_TABLE = re.compile(r"(?i)\bCREATE TABLE (?:IF NOT EXISTS )?([\w.\"`]{1,80})")
_NOT_FIRST = re.compile(r"(?i)migration|backup|update|upgrade|drop|\btest|sample|old|down\.sql$")
_ELSEWHERE = re.compile(
    r"^[ \t]{0,9}(?:(?:CREATE|DROP|ALTER) (?:DATABASE|SCHEMA|USER|ROLE)|USE|GRANT|FLUSH)\b[^;]{0,2000};"
    r"|^\\c(?:onnect)?\b.{0,200}$",
    re.IGNORECASE | re.MULTILINE,
)
"""The database is there already, and who may log in."""


def load(files: Files, findings: Findings) -> None:
    """The image of a database that is made here runs them while it has no data. Not beside migrations."""
    if findings.whole not in ("", "compose") or any(_migrates(draft) for draft in findings.drafts):
        return
    for database in findings.drafts:
        key = database.service.key if database.service and database.inferred else ""
        fitted = {"mysql": _for_mysql, "postgres": _for_postgres}.get(key)
        for number, (path, text) in enumerate(_scripts(files)) if fitted else ():
            name = f"{number:02}-{component_name(basename(path)[:-4])}.sql"
            file = File(name=name, path=f"{_FOLDER}/{name}", value=fitted(text) if fitted else text)
            database.add_file(file)
            database.witness(Clue("files", name, path), "schemas")
        if key == "mysql" and len(database.facts.get("files", ())) > 0:
            database.add_file(_GO_ON)


def called(files: Files) -> str:
    """The name that the scripts give their database."""
    names = (found[1] for path in _able(files) if (found := _NAME.search(files.text(path) or "")))
    return next(names, "")


_NAME = re.compile(r"(?im)^\s{0,9}(?:USE|CREATE DATABASE(?: IF NOT EXISTS)?)\s{1,9}[`\"]?(\w{1,60})")


def _migrates(draft: Draft) -> bool:
    build = draft.build
    start = ((build and build.dockerfile_inline) or "").rpartition("CMD ")[2]
    return makes_tables(start) or bool(draft.profile and draft.profile.tables)


def _scripts(files: Files) -> Iterator[tuple[str, str]]:
    """The first that make each table, and what fills them beside these."""
    texts = {path: text for path in _able(files) if (text := files.text(path)) and len(text) < MAX_FILE_BYTES * 0.9}
    for path in [path for path in texts if any(files.grep(re.escape(basename(path)), ".", _CODE))]:
        del texts[path]  # the program runs it
    made: set[str] = set()
    folders = set()
    for path in sorted(texts, key=lambda path: (path.count("/"), path)):
        tables = {name.strip('`"').lower() for name in _TABLE.findall(texts[path])}
        if tables and made.isdisjoint(tables):
            made |= tables
            folders.add(dirname(path))
            yield path, texts[path]
    for path, text in texts.items():
        if dirname(path) in folders and not _TABLE.search(text) and re.search(r"(?i)\bINSERT INTO\b", text):
            yield path, text


def _able(files: Files) -> list[str]:
    return [p for p in files.ending((".sql",), depth=DEPTH) if not _NOT_FIRST.search(p) and not aside(dirname(p))]


def _for_mysql(text: str) -> str:
    text = re.sub(r"(?i)\bCREATE TABLE (?!IF NOT EXISTS)", "CREATE TABLE IF NOT EXISTS ", _ELSEWHERE.sub("", text))
    return "SET FOREIGN_KEY_CHECKS = 0;\n" + re.sub(r"(?im)^(\s{0,9})INSERT INTO\b", r"\1INSERT IGNORE INTO", text)


def _for_postgres(text: str) -> str:
    return "\\set ON_ERROR_STOP off\n" + _ELSEWHERE.sub("", text)
