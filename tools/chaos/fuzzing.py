"""`python -m tools.chaos.fuzzing [SECONDS]`: coverage-guided fuzzing of the analyzer with mutated repositories.

Every input must produce an analysis or an error with a message, within 10 s and 2 GiB. The first input that doesn't
ends the run with a non-zero status and is saved to a file whose name is printed. The seed corpus consists of the
projects in the examples and the tests.
"""

import sys
import tempfile
from collections.abc import Iterator, Mapping
from pathlib import Path

import atheris

with atheris.instrument_imports(include=["iarnet.analysis"], enable_loader_override=False):
    from iarnet.analysis.engine import analyze
    from iarnet.analysis.in_memory_source_tree import InMemorySourceTree
    from iarnet.analysis.json_output import analysis_to_json
from iarnet.errors import IarnetError
from tests.unit.analysis.ecosystems.test_detector_registry import PROJECTS
from tests.unit.analysis.ecosystems.test_generated_dockerfiles import BUILD_SAMPLES
from tests.unit.analysis.engine.test_hostile_input import GOOD

_EXAMPLES = Path(__file__).parents[2] / "examples"
_DEFAULT_SECONDS = 60
_LIMITS = ("-timeout=10", "-rss_limit_mb=2048", "-max_len=20000", "-verbosity=0", "-print_final_stats=1")
_MAX_SEED_FILE_BYTES = 8_000
_FILE_SEPARATOR = b"\0\0"


def main() -> None:
    seconds = int(sys.argv[1]) if len(sys.argv) > 1 else _DEFAULT_SECONDS
    with tempfile.TemporaryDirectory(prefix="iarnet-fuzzing-") as directory:
        for number, files in enumerate(_seed_corpus()):
            (Path(directory) / f"{number}").write_bytes(_encode_files(files))
        atheris.Setup([sys.argv[0], directory, f"-max_total_time={seconds}", *_LIMITS], _test_one_input)
        atheris.Fuzz()


def _test_one_input(data: bytes) -> None:
    try:
        analysis_to_json(analyze(InMemorySourceTree(_decode_files(data))))
    except IarnetError as error:
        if not error.message:
            raise AssertionError("the error has no message") from error


def _decode_files(data: bytes) -> dict[str, bytes]:
    """Decode fuzzer input into files, dropping paths that a tree can't contain."""
    files = (part.partition(b"\n") for part in data.split(_FILE_SEPARATOR))
    named = ((name.decode(errors="replace").strip("/"), content) for name, _, content in files)
    return {name: content for name, content in named if name and ".." not in name and "\0" not in name}


def _encode_files(files: Mapping[str, bytes]) -> bytes:
    return _FILE_SEPARATOR.join(name.encode() + b"\n" + content for name, content in files.items())


def _seed_corpus() -> Iterator[dict[str, bytes]]:
    for project in (*BUILD_SAMPLES.values(), *(each.files for each in PROJECTS.values()), GOOD):
        yield {name: content.encode() for name, content in project.items()}
    for example in sorted(_EXAMPLES.iterdir()):
        small = (path for path in example.rglob("*") if path.is_file() and path.stat().st_size < _MAX_SEED_FILE_BYTES)
        yield {path.relative_to(example).as_posix(): path.read_bytes() for path in small}


if __name__ == "__main__":
    main()
