"""The files of a model on the client's machine."""

import hashlib
import os
import posixpath
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from pathlib import Path

from iarnet.cli.output import ConsoleOutput
from iarnet.cli.transfers import show_progress
from iarnet.errors import InvalidInput
from iarnet.models.model_serving import ModelFile, ModelWeights
from iarnet.models.model_weights import HEADER_BYTES, find_shape_file, parse_shape, select_files
from iarnet.runtime.transfer_agent import Tree


class ModelTree(Tree):
    """Selected files below a directory. Their links are followed, as those of a Hugging Face cache must be."""

    def __init__(self, directory: Path, paths: Sequence[str]) -> None:
        super().__init__("/")
        self._files: Mapping[str, Path] = {path: directory / path for path in paths}
        self._directory = directory

    def resolve(self, path: str) -> list[str]:
        """Return the names of the root, which is all that can be sent."""
        return []

    def stat(self, names: Sequence[str]) -> os.stat_result:
        """Return the status of a file or a directory."""
        return self._directory.joinpath(*names).stat()

    def list_directory(self, names: Sequence[str]) -> list[tuple[str, os.stat_result]]:
        """Return the entries of a directory that are or hold selected files."""
        prefix = "".join(f"{name}/" for name in names)
        entries = {path.removeprefix(prefix).partition("/")[0] for path in self._files if path.startswith(prefix)}
        return [(entry, self.stat([*names, entry])) for entry in sorted(entries)]

    @contextmanager
    def open_file(self, names: Sequence[str]) -> Iterator[int]:
        """Yield the descriptor of a selected file."""
        with self._files[posixpath.join(*names)].open("rb") as file:
            yield file.fileno()


def read_local_model(path: Path, output: ConsoleOutput, *, with_code: bool) -> tuple[ModelWeights, ModelTree]:
    """Describe the model in a directory or a GGUF file. This reads all its files. Raises `InvalidInput`."""
    try:
        directory, variant = (path, "") if path.is_dir() else (path.parent, path.name)
        if variant and not (path.is_file() and variant.endswith(".gguf")):
            hint = "Name a GGUF file, or the directory that has config.json and the safetensors files."
            raise InvalidInput(f"{path} is neither a directory nor a GGUF file.", where=str(path), hint=hint)
        found = [*directory.iterdir(), *(() if variant else directory.glob("*/*"))]
        candidates = [each.relative_to(directory).as_posix() for each in found if each.is_file()]
        paths = select_files(candidates, str(directory), variant=variant, with_code=with_code)
        with (directory / find_shape_file(paths)).open("rb") as file:
            shape = parse_shape(paths, file.read(HEADER_BYTES), str(directory))
        files = tuple(_describe_file(directory, each, output) for each in paths)
    except OSError as error:
        message = f"Cannot read {error.filename or path}: {error.strerror}."
        raise InvalidInput(message, where=str(path), hint="Check the path and its permissions.") from error
    return ModelWeights(files=files, shape=shape), ModelTree(directory, paths)


def _describe_file(directory: Path, path: str, output: ConsoleOutput) -> ModelFile:
    digest, size = hashlib.sha256(), (directory / path).stat().st_size
    with (directory / path).open("rb") as file, show_progress(output, f"Reading {path}", size) as advance:
        while data := file.read(HEADER_BYTES):
            digest.update(data)
            advance(len(data))
    return ModelFile(path=path, size_bytes=size, checksum=digest.hexdigest())
