"""A database that code looks for on its author's machine, with the login that it has there. The one that is made here
has that login, and the generated image looks for it where it is."""

import re
from collections import defaultdict
from collections.abc import Iterator
from dataclasses import dataclass
from posixpath import relpath

from iarnet.analysis.base import Clue, Files
from iarnet.analysis.dockerfiles.changes import changed
from iarnet.analysis.draft import Draft, Findings
from iarnet.analysis.ecosystems.manifests import matches, sources
from iarnet.analysis.logins import admit
from iarnet.analysis.needs import wanted
from iarnet.analysis.passes.schemas import called
from iarnet.analysis.services import role

_CODE = {"javascript": (".js", ".mjs", ".cjs", ".ts", "config.json"), "php": (".php",)}
_CODE |= {"typescript": _CODE["javascript"], "python": (".py",), "go": (".go",), "rust": (".rs",)}
_SPEAKS = {
    "mysql": re.compile(r"(?i)mysql|mariadb|\bnew PDO\b|\bDB_HOST\b"),
    "postgres": re.compile(r"(?i)postgres|pgsql|[\"']pg[\"']|\bpgx\b"),
    "mongo": re.compile(r"mongodb://"),
}
_HERE = r"(?:localhost|127\.0\.0\.1)"
_ASSIGNED = re.compile(
    r"(?:\$|[\"']|\b)(\w{2,30})[\"']?\]?\s{0,20}(?:=>|:=|[:=,])\s{0,20}(?:\"([^\"\n]{0,100})\"|'([^'\n]{0,100})')"
)
"""`host: 'localhost'`, `$host = "localhost"`, `define('DB_HOST', 'localhost')`."""
_IN_ORDER = re.compile(
    rf"\bmysqli(?:_connect)?\(\s{{0,20}}[\"']({_HERE})[\"']\s{{0,9}},\s{{0,9}}[\"'](\w{{0,60}})[\"']\s{{0,9}},"
    r"\s{0,9}[\"']([^\"'\n]{0,100})[\"'](?:\s{0,9},\s{0,9}[\"'](\w{0,60})[\"'])?"
)
_NAMED = re.compile(
    rf"(?:mysql|pgsql):host=({_HERE})[^$]{{0,60}}?dbname=(\w{{1,60}})"
    r"(?:[^$]{0,60}?[\"']\s{0,40},\s{0,40}[\"'](\w{0,60})[\"']\s{0,9},\s{0,40}[\"']([^\"'\n]{0,100})[\"'])?"
)
_SPACED = re.compile(rf"[\"'`](?=[^\"'`\n]{{0,200}}\bhost=({_HERE})\b)([^\"'`\n]{{1,300}})[\"'`]")
_PAIR = re.compile(r"\b(host|user|password|dbname)=([^\s%]{1,100})")
"""`host=localhost user=postgres password=secret dbname=shop`, as PostgreSQL's own library has it."""
_DIALLED = re.compile(rf"[\"`](\w{{1,60}}):([^@\"`\n]{{0,100}})@tcp\(({_HERE})(?::\d+)?\)/(\w{{0,60}})")
"""MySQL's driver for Go."""
_ADDRESS = re.compile(rf"(?:mongodb|mysql|postgres(?:ql)?)://(?:(\w+):([^@/\s]+)@)?({_HERE})(?::\d+)?(?:/(\w+))?")
_PARTS = {
    **dict.fromkeys(("host", "hostname", "server", "servername"), "host"),
    **dict.fromkeys(("user", "username"), "user"),
    **dict.fromkeys(("password", "pass", "pwd", "pw", "passwd"), "password"),
    **dict.fromkeys(("database", "db", "dbname"), "database"),
}


@dataclass
class _Login:
    """`places`: files with the lines that say where the database is."""

    places: dict[str, set[int]]
    parts: dict[str, str]


def log_in(files: Files, findings: Findings) -> None:
    """Not where a setting says where the database is, nor where a compose file says who may log in."""
    present = frozenset(draft.service.key for draft in findings.drafts if draft.service)
    free = [draft for draft in findings.drafts if draft.inferred or ("build" in draft.facts and not findings.whole)]
    made = {draft.service.key: draft for draft in free if draft.service}
    for draft in list(findings.drafts):
        build = draft.build
        for service, _ in wanted(draft, present) if build and build.dockerfile_inline and draft.profile else ():
            told = {role(name, service.prefixes) for name in draft.reads}
            if service.key not in _SPEAKS or service.key not in made or {"url", "host", "address"} & told:
                continue
            login = _read(files, draft, _SPEAKS[service.key])
            if login.places and build:
                given = {"database": called(files)} | login.parts
                if _makes_its_own(files, made[service.key]):
                    del given["database"]
                admit(made[service.key], service.key, given)
                host = made[service.key].name
                for path, lines in login.places.items():
                    draft.write(changed(draft.recipe, relpath(path, build.context), _edits(lines, host)))
                path, lines = next(iter(login.places.items()))
                draft.witness(Clue("database", f"localhost is {made[service.key].name}", path, min(lines)), "written")


def _makes_its_own(files: Files, database: Draft) -> bool:
    """An image of the repository's may come with a script that gives up where the database is there already."""
    own = "build" in database.facts and database.root is not None
    return own and any(True for _ in files.grep(r"\b(?:CREATE DATABASE|create database)\b", database.root or "."))


def _read(files: Files, draft: Draft, speaks: re.Pattern[str]) -> _Login:
    """The first file that says something counts; of a list of environments the last, which is for production."""
    login = _Login(defaultdict(set), {})
    suffixes = _CODE.get(str(draft.facts.get("language")), ())
    for path in sources(files, draft.root or ".", suffixes, ("package.json", "composer.json")):
        text = (files.text(path) or "")[:200_000]
        if not re.search(_HERE, text) or not speaks.search(text):
            continue
        found = list(_said(text))
        for part, value, at in found:
            if part == "host" and re.fullmatch(_HERE, value):
                login.places[path].add(text.count("\n", 0, at) + 1)
        if path in login.places and not login.parts:
            ordered = found if path.endswith(".json") else reversed(found)
            login.parts = {part: value for part, value, _ in ordered}
    return login


def _said(text: str) -> Iterator[tuple[str, str, int]]:
    """Part of a login, its value and where it is."""
    for expression, parts in (
        (_IN_ORDER, ("host", "user", "password", "database")),
        (_NAMED, ("host", "database", "user", "password")),
        (_DIALLED, ("user", "password", "host", "database")),
        (_ADDRESS, ("user", "password", "host", "database")),
    ):
        for found in matches(expression, text):
            yield from ((p, found[i], found.start(i)) for i, p in enumerate(parts, 1) if found[i] is not None)
    for found in matches(_SPACED, text):
        yield from ((_PARTS[pair[1]], pair[2], found.start(2) + pair.start()) for pair in _PAIR.finditer(found[2]))
    assigned = list(_assigned(text))
    logins = [at for part, _, at in assigned if part != "host"]
    for part, value, at in assigned:
        if part != "host" or any(abs(at - other) < _NEAR for other in logins):
            yield part, value, at


_NEAR = 300
"""Characters. Elsewhere a host is where the program itself listens."""


def _assigned(text: str) -> Iterator[tuple[str, str, int]]:
    for found in matches(_ASSIGNED, text):
        name = found[1].lower().replace("_", "")
        plain = re.sub(r"^(?:db|mysql|database)(?=.)", "", name)
        part = "database" if plain == "name" != name else _PARTS.get(name) or _PARTS.get(plain)
        line = text[text.rfind("\n", 0, found.start()) + 1 : found.start()]
        if part and not (part == "host" and (name == "hostname" or _LISTENS.search(line))):
            yield part, found[2] if found[2] is not None else found[3], found.start(1)


_LISTENS = re.compile(r"\b(?:run|listen|serve)\w{0,9}\(")


def _edits(lines: set[int], host: str) -> str:
    return "; ".join(f"{line}s/localhost/{host}/g; {line}s/127[.]0[.]0[.]1/{host}/g" for line in sorted(lines))
