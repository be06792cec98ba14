"""Classification of directories: project roots, and auxiliary directories such as tests, examples and tools."""

import re

from iarnet.analysis.base import RepoFiles
from iarnet.analysis.component_names import split_into_word_set

AUXILIARY_DIRS = split_into_word_set(
    "example examples sample samples demo demos test tests spec specs e2e doc docs documentation fixtures benchmark "
    "benchmarks bench scripts script tools hack contrib templates template static assets seed seed-data load-test "
    "loadtest load-gen load-generator loadgenerator genproto themes archive archived packaging storybook cypress "
    "playwright dev develop development ci wwwroot infra infrastructure terraform extra extras windows setup"
)
_EXAMPLE_WORDS = split_into_word_set("example examples")
_TEST_WORDS = split_into_word_set("test tests testing e2e spec specs fixtures benchmark benchmarks fuzz")
"""Words that mark a test directory wherever they appear in its name."""
DEPLOYMENT_DIRS = split_into_word_set(
    "docker .docker dockerfile dockerfiles docker-compose compose deploy deployment deployments container containers "
    "ops"
)
"""Directories that hold packaging and deployment files for code that lives elsewhere."""
MANIFEST_NAMES = split_into_word_set(
    "package.json project.json tsconfig.app.json pyproject.toml requirements.txt Pipfile setup.py environment.yml "
    "manage.py go.mod Cargo.toml pom.xml build.gradle build.gradle.kts composer.json Gemfile mix.exs deno.json "
    "deno.jsonc Procfile CMakeLists.txt meson.build gleam.toml Package.swift build.zig shard.yml pubspec.yaml "
    "stack.yaml build.sbt project.clj deps.edn"
)
DOTNET_PROJECT_SUFFIXES = (".csproj", ".fsproj", ".vbproj")


def is_auxiliary_dir(path: str) -> bool:
    """Return whether a directory holds development material (tests, examples, tools) and not deployable code."""
    return rank_auxiliary_dir(path) > 0


def rank_auxiliary_dir(path: str) -> int:
    """Rank how unlikely a directory is to be deployed.

    Returns:
        0 for ordinary directories, 1 for examples and tools, 2 for tests and hidden directories.
    """
    parts = [part for part in path.split("/") if part not in (".", "")]
    if any(part[0] == "." or _is_test_name(part) for part in parts):
        return 2
    names = {part.lower() for part in parts} | {
        word for part in parts for word in part.lower().split("-")
    } & _EXAMPLE_WORDS
    return 0 if AUXILIARY_DIRS.isdisjoint(names) else 1


def _is_test_name(part: str) -> bool:
    found = [*_WORD.findall(part), *re.split(r"[-_.]", part)]
    return not _TEST_WORDS.isdisjoint(word.lower() for word in found)


_WORD = re.compile(r"[A-Z]+(?![a-z])|[A-Z]?[a-z]+|\d+")


def has_manifest(files: RepoFiles, directory: str) -> bool:
    """Return whether a directory directly contains a project manifest."""
    return bool(find_manifests(files, directory, 1))


def find_manifests(files: RepoFiles, root: str | None, depth: int) -> list[str]:
    """Return the paths of the project manifests under `root`, down to `depth` levels."""
    return [
        *files.find_by_name(MANIFEST_NAMES, root, depth),
        *files.find_by_suffix(DOTNET_PROJECT_SUFFIXES, root, depth),
    ]
