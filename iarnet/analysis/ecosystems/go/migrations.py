"""Detection of a Go project's own migration command: a mode of its server, or a separate program."""

import re
from posixpath import basename

from iarnet.analysis.base import RepoFiles
from iarnet.analysis.dockerfiles.go import MIGRATION_BINARY
from iarnet.analysis.ecosystems.go.source_scanner import GoModule

_DOCUMENTED = (
    r"(?:^[ \t$>]{{0,12}}|`)(?:go run (?:\.|(?:\./)?main\.go)|\./{binary}) (-{{0,2}}migrate(?:[ :]up)?) {{0,40}}"
    r"(?:`|#|\r?$)"
)
_EXITING_BRANCH = re.compile(
    r"\n\tif [^\n]{0,60}[mM]igrat[^\n]{0,60}\n(?:\t\t[^\n]{0,200}\n|\r?\n){0,20}\t\t(?:return|os\.Exit)\b"
)
_DESTRUCTIVE = re.compile(r"(?i)drop|truncate|\.Down\(")


def find_go_migration(files: RepoFiles, module: GoModule, main: str, binary: str) -> tuple[str, str]:
    """Return the migration command, and the main package to build as `MIGRATION_BINARY`. Either may be empty.

    `main` is the main package of the server, and `binary` its path in the image's working directory.
    """
    documented = _DOCUMENTED.format(binary=re.escape(basename(binary)))
    for match in files.grep(documented, module.root, ("README.md",), literals=("migrate",)):
        # With a flag, a server may migrate and then keep running.
        if match.groups[0][0] != "-" or any(map(_EXITING_BRANCH.search, module.packages[main].values())):
            return f"./{binary} {match.groups[0]}", ""
    server = (text for directory in module.reachable_packages(main) for text in module.packages[directory].values())
    for directory in () if any("AutoMigrate(" in text for text in server) else module.main_packages():
        text = "\n".join(module.packages[directory].values())
        if directory != main and basename(directory).startswith("migrat"):
            if re.search(r'(?:case|==) "up"', text):
                return f"./{MIGRATION_BINARY} up", directory
            if "AutoMigrate(" in text and not _DESTRUCTIVE.search(text):
                return f"./{MIGRATION_BINARY}", directory
    return "", ""
