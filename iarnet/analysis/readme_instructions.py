"""Run instructions in a project's README: `docker run` commands, Compose snippets and localhost URLs."""

import re
import shlex
from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass
from posixpath import basename

from iarnet.analysis.base import RepoFiles
from iarnet.analysis.component_names import split_into_word_set
from iarnet.analysis.ecosystems.manifests import list_parents
from iarnet.analysis.image_source_dirs import find_image_source_dir

_MAX_README_LENGTH = 100_000
_DOCKER_RUN = re.compile(r"\b(?:docker|podman)\s{1,9}(?:container\s{1,9})?run\s((?:[^\n\\]|\\.){1,2000})", re.DOTALL)
_COMMAND_SUBSTITUTION = re.compile(r"\$\([^()\n]{0,200}\)|`[^`\n]{0,200}`")
"""Shell command substitutions, which may contain spaces."""
_YAML_BLOCK = re.compile(r"^```ya?ml[^\n]{0,80}\n(.{1,5000}?)^```", re.MULTILINE | re.DOTALL)
_IMAGE = re.compile(r"^\s{0,40}image:\s{0,9}[\"']?([\w./:@-]{1,200})", re.MULTILINE)
_LIST_ITEM = re.compile(r"^\s{0,40}-\s{1,9}[\"']?([^\s:\"']{1,200}:[^\s\"']{1,200})", re.MULTILINE)
_OPTION_WITHOUT_ARGUMENT = re.compile(
    r"-[ditP]+|--[\w-]+=.*|--(?:rm|detach|interactive|tty|init|privileged|read-only|publish-all)"
)
_VOLUME_OPTIONS, _PORT_OPTIONS = split_into_word_set("-v --volume"), split_into_word_set("-p --publish")
_LOCALHOST_URL = re.compile(r"https?://(?:localhost|127\.0\.0\.1|0\.0\.0\.0):([1-9]\d{1,4})(?!\d)")


@dataclass(frozen=True)
class ReadmeRunInstructions:
    """How a README says to run an image.

    Attributes:
        mount_paths: Container paths of the mounted directories.
        ports: Container ports.
        arguments: The arguments after the image name.
        file: Path of the README.
    """

    mount_paths: tuple[str, ...] = ()
    ports: tuple[int, ...] = ()
    arguments: tuple[str, ...] = ()
    file: str = ""


def find_readme_run_instructions(files: RepoFiles, root: str, component: str) -> ReadmeRunInstructions:
    """Return the README's first instructions for the image built from `root`; empty if there are none."""
    path, text = read_readme(files, root)
    for image, found in (*_parse_docker_run(text), *_parse_compose_blocks(text)):
        if find_image_source_dir(files, image, component) == root:
            return ReadmeRunInstructions(_mounted_directories(found.mount_paths), found.ports, found.arguments, path)
    return ReadmeRunInstructions()


def read_readme(files: RepoFiles, root: str) -> tuple[str, str]:
    """Return the path and text of a project's README, if any. That of the base directory may be above it."""
    directories = (root, *(list_parents(root) if root == files.base else ()))
    paths = (path for directory in directories for path in files.paths(directory, 1))
    path = next((path for path in paths if basename(path).lower().startswith("readme")), "")
    return path, (files.text(path) or "")[:_MAX_README_LENGTH]


def _parse_docker_run(text: str) -> Iterator[tuple[str, ReadmeRunInstructions]]:
    for found in _DOCKER_RUN.finditer(text):
        try:
            tokens = shlex.split(
                _COMMAND_SUBSTITUTION.sub("here", found[1].replace("\\\n", " ").partition("\n")[0]), comments=True
            )
        except ValueError:
            continue
        options: list[tuple[str, str]] = []
        while tokens and tokens[0].startswith("-"):
            option = tokens.pop(0)
            name, has_value, value = option.partition("=")
            options.append(
                (
                    name,
                    value if has_value or _OPTION_WITHOUT_ARGUMENT.fullmatch(option) or not tokens else tokens.pop(0),
                )
            )
        if tokens:
            mounts = tuple(value for name, value in options if name in _VOLUME_OPTIONS)
            ports = tuple(value for name, value in options if name in _PORT_OPTIONS)
            arguments = tuple(tokens[1:]) if all(re.fullmatch(r"[\w./:=-]+", word) for word in tokens[1:]) else ()
            yield tokens[0], ReadmeRunInstructions(mounts, _container_ports(ports), arguments)


def _parse_compose_blocks(text: str) -> Iterator[tuple[str, ReadmeRunInstructions]]:
    """Yield instructions from YAML blocks with exactly one image; with several, mounts are ambiguous."""
    for block in _YAML_BLOCK.findall(text):
        images, items = _IMAGE.findall(block), _LIST_ITEM.findall(block)
        if len(images) == 1:
            yield (
                images[0],
                ReadmeRunInstructions(tuple(item for item in items if ":/" in item), _container_ports(items)),
            )


def _container_ports(mappings: tuple[str, ...] | list[str]) -> tuple[int, ...]:
    found = (re.fullmatch(r"(?:[\w.$}{-]+:)*\d+:([1-9]\d{1,4})(?:/tcp)?", text) for text in mappings)
    return tuple(int(match[1]) for match in found if match and int(match[1]) < 65536)


def _mounted_directories(mounts: tuple[str, ...]) -> tuple[str, ...]:
    """Return the container paths of directory mounts, skipping single files and host resources such as sockets."""
    found = (re.fullmatch(r"[^:]+:(/[\w./-]*[\w-])/?(?::\w+)?", text) for text in mounts)
    return tuple(match[1] for match in found if match and not re.search(r"\.\w{2,5}$", match[1]))


def find_readme_port(files: RepoFiles, root: str) -> int | None:
    """Return the most frequent port among the README's localhost URLs, for when the code does not reveal one."""
    found = _LOCALHOST_URL.findall(read_readme(files, root)[1])
    port = int(Counter(found).most_common(1)[0][0]) if found else 0
    return port if 0 < port < 65536 else None
