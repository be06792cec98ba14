"""Prisma: programs that use it have no driver; its schema names their database.

https://www.prisma.io/docs/orm/reference/prisma-schema-reference#datasource
"""

import re
from itertools import chain

from iarnet.analysis.base import Files
from iarnet.analysis.ecosystems.code_facts import Seen
from iarnet.analysis.ecosystems.manifests import line_of, matches
from iarnet.analysis.ecosystems.node.manifests import NodeProject
from iarnet.analysis.files import nearest

_PACKAGES = frozenset({"@prisma/client", "prisma"})
_DATASOURCE = re.compile(r"^datasource\s+\w{1,60}\s{0,9}\{([^}]{0,2000})", re.MULTILINE)
_PROVIDER = re.compile(r"\bprovider\s{0,9}=\s{0,9}\"(\w{1,20})\"")
_SETTING = re.compile(r"\benv\(\"(\w{1,100})\"\)")
_DRIVERS = {"postgresql": "pg", "postgres": "pg", "cockroachdb": "pg",
            "mysql": "mysql2", "mongodb": "mongodb", "sqlserver": "mssql"}  # fmt: skip
"""What a program would depend on that reached the same database by itself. SQLite is a file."""


def note_database(files: Files, project: NodeProject, seen: Seen) -> None:
    """Add the driver that its database stands for to what a project reaches, and where it asks for the address to
    what it reads. The schema may be that of another member of the workspace."""
    if not _PACKAGES & (project.reached | project.everything):
        return
    paths = (nearest(files.ending((".prisma",), folder)) for folder in (project.root, project.context))
    for path in chain.from_iterable(paths):
        text = files.text(path) or ""
        for source in matches(_DATASOURCE, text):
            provider = _PROVIDER.search(source[1])
            if driver := _DRIVERS.get(provider[1] if provider else ""):
                project.inherited.add(driver)
            for setting in matches(_SETTING, source[1]):
                seen.read(setting[1], path, line_of(text, setting[0]) or 1, required=True)
            return
