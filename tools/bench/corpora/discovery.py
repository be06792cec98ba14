"""Discovery of the projects in a directory and of their expected analysis results."""

from collections.abc import Iterator
from pathlib import Path

from iarnet.analysis.declarations.compose.project_loader import COMPOSE_FILE_NAMES
from tools.bench.corpora import alizer, nixpacks, railpack
from tools.bench.corpora.case import CorpusCase


def discover_cases(directory: Path) -> list[CorpusCase]:
    """Return the cases of the known corpora in `directory` or its immediate subdirectories.

    Any other subdirectory is a project without expectations, which is only checked for crashes and hangs.
    """
    known = list(_corpus_cases(directory))
    if known:
        return known
    cases: list[CorpusCase] = []
    for path in sorted(item for item in directory.iterdir() if item.is_dir() and not item.name.startswith(".")):
        cases += list(_corpus_cases(path)) or _projects(path)
    return cases


def _corpus_cases(directory: Path) -> Iterator[CorpusCase]:
    if railpack.is_corpus(directory):
        yield from railpack.load_cases(directory)
    elif nixpacks.is_corpus(directory):
        yield from nixpacks.load_cases(directory)
    elif alizer.is_corpus(directory):
        yield from alizer.load_cases(directory)
    elif alizer.has_repository_list(directory):
        yield from alizer.load_repository_cases(directory)


def _projects(directory: Path) -> list[CorpusCase]:
    """Return the directory as one project, or its subdirectories if it is a collection of Compose projects."""
    compose_projects = [path for path in sorted(directory.iterdir()) if path.is_dir() and _compose_file(path)]
    if len(compose_projects) > 2 and not _compose_file(directory):
        return [
            CorpusCase(directory.name, path.name, path, compose_file=_compose_file(path)) for path in compose_projects
        ]
    return [CorpusCase("projects", directory.name, directory, compose_file=_compose_file(directory))]


def _compose_file(directory: Path) -> str | None:
    return next((name for name in COMPOSE_FILE_NAMES if (directory / name).is_file()), None)
