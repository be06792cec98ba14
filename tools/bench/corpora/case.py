"""A test case for the analysis benchmark."""

from dataclasses import dataclass
from pathlib import Path


@dataclass(frozen=True)
class CorpusCase:
    """A project and the analysis results that a third party expects for it. None means no expectation.

    All `ports` must be detected. `components` is the expected number of components. `compose_file`, relative to
    `path`, is first read and then hidden.
    """

    corpus: str
    name: str
    path: Path
    language: str | None = None
    framework: str | None = None
    start: str | None = None
    ports: tuple[int, ...] | None = None
    components: int | None = None
    compose_file: str | None = None
