"""Detection of the database in a Prisma schema; projects that use Prisma depend on no database driver.

https://www.prisma.io/docs/orm/reference/prisma-schema-reference#datasource
"""

import re
from itertools import chain

from iarnet.analysis.base import RepoFiles
from iarnet.analysis.ecosystems.manifests import find_line_number, find_regex_matches
from iarnet.analysis.ecosystems.node.manifests import NodeProject
from iarnet.analysis.ecosystems.scan_results import SourceScanResult
from iarnet.analysis.repo_files import sort_by_depth

_PACKAGES = frozenset({"@prisma/client", "prisma"})
_DATASOURCE = re.compile(r"^datasource\s+\w{1,60}\s{0,9}\{([^}]{0,2000})", re.MULTILINE)
_PROVIDER = re.compile(r"\bprovider\s{0,9}=\s{0,9}\"(\w{1,20})\"")
_ENV_CALL = re.compile(r"\benv\(\"(\w{1,100})\"\)")
_DRIVERS = {"postgresql": "pg", "postgres": "pg", "cockroachdb": "pg",
            "mysql": "mysql2", "mongodb": "mongodb", "sqlserver": "mssql"}  # fmt: skip
"""The driver package that is equivalent to each provider. SQLite needs no server."""


def scan_prisma_datasource(files: RepoFiles, project: NodeProject, facts: SourceScanResult) -> None:
    """Add the datasource's equivalent driver to `project`, and its URL variable to `facts`.

    The schema may belong to another member of the workspace.
    """
    if not _PACKAGES & (project.runtime_dependencies | project.all_dependencies):
        return
    paths = (
        sort_by_depth(files.find_by_suffix((".prisma",), directory)) for directory in (project.root, project.context)
    )
    for path in chain.from_iterable(paths):
        text = files.text(path) or ""
        for source in find_regex_matches(_DATASOURCE, text):
            provider = _PROVIDER.search(source[1])
            if driver := _DRIVERS.get(provider[1] if provider else ""):
                project.inherited.add(driver)
            for variable in find_regex_matches(_ENV_CALL, source[1]):
                facts.record_env(variable[1], path, find_line_number(text, variable[0]) or 1, required=True)
            return
