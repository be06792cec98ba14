"""Detection of Procfiles. Each process type is a component, except `release`, which is the release command."""

import posixpath
import re

from iarnet.analysis.base import DeclarationResult, DeclaredComponent, FieldEvidence, RepoFiles
from iarnet.analysis.component_names import make_unique_name, to_component_name
from iarnet.errors import InvalidComponent
from iarnet.models.analysis import AnalysisWarning

_MAX_DEPTH = 3
_LINE = re.compile(r"([A-Za-z0-9_-]+):\s*(.+)")
_DEVELOPMENT_PROCESS = re.compile(
    r"(?:exec )?(?:elasticsearch|mailcatcher|mailhog|memcached|mongod|mysqld|postgres|redis-server)\b"
    r"|.{0,200}(?::watch|\s--watch)(?![\w-])"
)
"""Development-only processes: backing services run from their own images, and watchers have nothing to watch."""


class ProcfileReader:
    """Reads the process types of the repository's Procfiles."""

    name = "procfile"
    describes_whole_app = False

    def read(self, files: RepoFiles) -> DeclarationResult | None:
        """Return one component per process type, or None if there is no Procfile."""
        declaration = DeclarationResult()
        for path in files.find_by_name(("Procfile",), depth=_MAX_DEPTH):
            _read_procfile(declaration, files, path)
        return declaration if declaration.components or declaration.warnings else None


def _read_procfile(declaration: DeclarationResult, files: RepoFiles, path: str) -> None:
    text = files.text(path)
    if text is None:
        raise InvalidComponent(f"{path} is not a text file.", where=path, hint="Save it as UTF-8.")
    directory = posixpath.dirname(path) or "."
    for number, line in enumerate(text.splitlines(), start=1):
        found = _LINE.fullmatch(line.strip())
        if not found:
            if line.strip() and not line.lstrip().startswith("#"):
                declaration.warnings.append(_invalid_line_warning(path, number, line))
            continue
        if _DEVELOPMENT_PROCESS.match(found[2]):
            message = f"{found[1]} is skipped: it is a development-only process."
            warning = AnalysisWarning(code="skipped", message=message, file=path, line=number, severity="info")
            declaration.warnings.append(warning)
            continue
        if found[1] == "release":
            evidence = [FieldEvidence("pre_deploy_command", found[2], path, number)]
            declared = DeclaredComponent("", directory, {"pre_deploy_command": found[2]}, evidence, hint=True)
        else:
            declared = _process(found[1], found[2], directory, path, number, declaration)
        declaration.components.append(declared)


def _process(
    kind: str, command: str, directory: str, path: str, line: int, declaration: DeclarationResult
) -> DeclaredComponent:
    taken = [component.name for component in declaration.components]
    process_name = to_component_name(kind)
    prefixed = (
        process_name if directory == "." else to_component_name(f"{posixpath.basename(directory)}-{process_name}")
    )
    kind = "web" if kind == "web" else "worker"
    facts = {"kind": kind, "start_command": command}
    evidence = [FieldEvidence("kind", kind, path, line), FieldEvidence("start_command", command, path, line)]
    return DeclaredComponent(make_unique_name(prefixed, taken), directory, facts, evidence)


def _invalid_line_warning(path: str, line: int, text: str) -> AnalysisWarning:
    message = f"{text.strip()[:80]!r} does not have the form `process: command`."
    return AnalysisWarning(code="not-understood", message=message, file=path, line=line)
