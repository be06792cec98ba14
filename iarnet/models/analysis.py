"""The result of analyzing a source tree."""

from typing import Literal

from pydantic import Field

from iarnet.models.base import Value
from iarnet.models.component import Component
from iarnet.models.edge import Edge

_PORT_DECLARING_DETECTORS = ("iarnet.yaml", "compose", "dockerfile", "kubernetes", "platforms", "kamal")


class Evidence(Value):
    """The source of an analysis fact. `fact` is `component`, `component.field` or `from->to`."""

    fact: str
    value: str
    file: str
    line: int | None = Field(default=None, ge=1)
    confidence: float = Field(default=1.0, ge=0, le=1)
    detector: str = ""

    @property
    def location(self) -> str:
        """The file and line, such as `compose.yaml:12`."""
        return format_location(self.file, self.line)


def format_location(file: str, line: int | None) -> str:
    """Format a source location as `file:line`, or as `file` if the line is unknown."""
    return f"{file}:{line}" if line else file


OVERRIDE_MERGED_WARNING = "override-merged"
"""Code of the warning that a Compose override file was merged by default."""

SAMPLE_VARIABLES_WARNING = "sample-variables"
"""Code of the warning that Compose variables have their values from a sample such as `.env.example`."""

SCHEDULE_NOT_RUN_WARNING = "schedule-not-run"
"""Code of the warning that a schedule in a platform's file has not become a scheduled job."""

LEFT_OUT_WARNING = "left-out"
"""Code of the warning that something which looks like part of the application does not run."""

REWRITE_WARNING, REWRITE_OFF_WARNING = "source-rewrite", "source-rewrite-off"
"""Codes of the entries that describe a source rewrite that is on, and one that is off."""

COMMITTED_KEY_WARNING = "committed-key"
"""Code of the warning that a signing key is fixed in the repository."""

KEY_REPLACED_WARNING = "placeholder-replaced"
"""Code of the notice that a generated key takes the place of the repository's value."""

PLAN_NOTE_WARNINGS = (
    LEFT_OUT_WARNING,
    OVERRIDE_MERGED_WARNING,
    SAMPLE_VARIABLES_WARNING,
    SCHEDULE_NOT_RUN_WARNING,
    REWRITE_WARNING,
    REWRITE_OFF_WARNING,
)
"""Codes of the warnings that every plan and deployment shows as notes."""


class AnalysisWarning(Value):
    """A finding that the user should review, such as a conflict, an assumption or unsupported syntax."""

    code: str
    message: str
    file: str | None = None
    line: int | None = None
    severity: Literal["info", "warning"] = "warning"


class RequiredVariable(Value):
    """A variable that a Compose file requires (`${NAME:?message}`), and the place where it does."""

    name: str
    message: str = ""
    file: str
    line: int


class ComposeVariables(Value):
    """How a Compose project uses the application variables.

    The project itself decides which of its `components` get the variables in `used`. `missing` lists the required
    variables that have no value; the analysis cannot be deployed then, and may have no components.
    """

    components: tuple[str, ...] = ()
    used: tuple[str, ...] = ()
    missing: tuple[RequiredVariable, ...] = ()


class Analysis(Value):
    """Components and dependencies detected in a source tree.

    `tree` identifies the analyzed Git tree. The same tree, `variables_digest` and `analyzer_digest` always produce
    the same result.
    """

    tree: str
    components: tuple[Component, ...] = ()
    edges: tuple[Edge, ...] = ()
    evidence: tuple[Evidence, ...] = ()
    warnings: tuple[AnalysisWarning, ...] = ()
    version: int = 1
    analyzer_digest: str = ""
    variables_digest: str = ""
    compose_variables: ComposeVariables = ComposeVariables()

    @property
    def has_published_port(self) -> bool:
        """Whether the application has an address outside its own network."""
        return any(port.publish != "no" for component in self.components for port in component.ports)

    def find_port_declaration(self, name: str) -> Evidence | None:
        """Return where the repository declares a component's port, or None if it is inferred or there is none."""
        if not any(component.name == name and component.ports for component in self.components):
            return None
        sources = (each for each in self.evidence if each.fact == f"{name}.ports" and each.confidence == 1)
        return next((each for each in sources if each.detector in _PORT_DECLARING_DETECTORS), None)
