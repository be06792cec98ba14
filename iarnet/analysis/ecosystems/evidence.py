"""Collection of the evidence and warnings that a detector produces."""

from dataclasses import dataclass, field

from iarnet.analysis.base import FieldEvidence
from iarnet.models.analysis import AnalysisWarning


@dataclass
class EvidenceCollector:
    """Accumulates the evidence and warnings of one detection run."""

    entries: list[FieldEvidence] = field(default_factory=list)
    warnings: list[AnalysisWarning] = field(default_factory=list)

    def add(self, name: str, value: object, file: str, line: int | None = None, confidence: float = 1.0) -> None:
        """Record that `file` and `line` support `value` for the component field `name`; confidence is 0 to 1."""
        self.entries.append(FieldEvidence(name, str(value), file, line, confidence))

    def warn(self, code: str, message: str, file: str | None = None, line: int | None = None) -> None:
        """Record a warning with its code and location."""
        self.warnings.append(AnalysisWarning(code=code, message=message, file=file, line=line))

    def note(self, code: str, message: str, file: str | None = None, line: int | None = None) -> None:
        """Record a warning of severity `info`, which needs no action."""
        self.warnings.append(AnalysisWarning(code=code, message=message, file=file, line=line, severity="info"))
